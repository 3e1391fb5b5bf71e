//! Limits on the cost of a single request. On a broker with 100 topics, a worst-case request of one
//! megabyte, in any version of any API, must delay other clients by less than 100 ms of the
//! broker's processor time. The memory that it uses and the size of its response may each be up to
//! forty times the size of the request.
//!
//! [`recipes`] has one recipe for each API: a function that builds the request. The test fails if
//! the broker announces an API without a recipe, so new APIs cannot be forgotten. [`unauthorized`]
//! uses the same recipes to check what a user without permissions can learn, and [`many_topics`] to
//! check that a request about one item does not grow with the broker's topics.
//!
//! [`tenant`] measures the hostile tenant, whose requests are generated from their schemas, with
//! the allocator in [`heap`]. [`hot_paths`] limits the allocations and system calls of the most
//! frequent requests.

mod attacks;
mod fixture;
mod footprints;
mod group_growth;
mod group_writes;
mod heap;
mod hot_paths;
mod items;
mod latency_probe;
mod lookups;
mod many_topics;
mod prober;
mod recipes;
mod tenant;
mod unauthorized;
mod workloads;

use attacks::{AttackTarget, Attacker, Versions};
use parking_lot::RwLock;
use protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use protocol::messages::{GroupId, OffsetFetchRequest};
use protocol::{ErrorCode, StrBytes};
use sapwood_tests::process::Sapwood;
use sapwood_tests::raw_client::RawClient;

/// This process. A test that measures its heap and its processor time locks it for writing, and all
/// others for reading.
static PROCESS: RwLock<()> = RwLock::new(());

/// The attackers run one after the other, so that they do not disturb each other's measurements.
fn attack(versions: Versions) {
    let _shared = PROCESS.read();
    for attacker in [Attacker::SuperUser, Attacker::Unauthorized, Attacker::Unauthenticated] {
        let mut target = AttackTarget::begin(attacker, versions);
        recipes::all(&mut target);
        target.end();
    }
}

#[test]
#[ignore = "soak tier: measures the processor time of an optimized broker"]
fn no_request_delays_others_or_costs_many_times_its_size() {
    attack(Versions::Newest);
}

#[test]
#[ignore = "slow: sends every older version of every request"]
fn no_older_request_delays_others_or_costs_many_times_its_size() {
    attack(Versions::Older);
}

/// Regression: a request for 110,000 groups took ten times the processor time of any other request
/// of its size.
#[test]
fn offset_fetch_has_the_same_limit_on_groups_as_describe_groups() {
    let _shared = PROCESS.read();
    let broker = Sapwood::start().expect("a broker");
    let mut client = RawClient::connect(broker.address());
    let mut errors = |count: usize| -> Vec<i16> {
        let ids = (0..count).map(|number| GroupId(StrBytes::from_string(format!("g{number}"))));
        let groups = ids.map(|id| OffsetFetchRequestGroup::default().with_group_id(id));
        let response = client.call(8, &OffsetFetchRequest::default().with_groups(groups.collect()));
        response.groups.iter().map(|group| group.error_code).collect()
    };
    assert_eq!(errors(20_000).len(), 20_000);
    assert_eq!(errors(20_001), [ErrorCode::PolicyViolation.code()]);
}
