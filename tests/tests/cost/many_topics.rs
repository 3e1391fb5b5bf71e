//! A request about one item allocates no more with many topics than with few, in any API.
//!
//! The broker runs in this process, so that its heap can be counted. A scan that allocates nothing
//! goes unnoticed here; the part `apis` of `bench/compare growth` measures processor time.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::ops::Range;
use std::thread;
use std::time::Duration;

use broker::process::Running;
use protocol::codec::RequestBody;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::{CreateTopicsRequest, TopicName};
use protocol::{ApiKey, StrBytes};
use sapwood_tests::process::{Properties, binary};
use sapwood_tests::raw_client::{Advertised, RawClient, frame};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use uuid::Uuid;

use super::fixture::populate;
use super::items::{Items, Kind};
use super::recipes::{self, Sender};
use super::tenant::settings;
use super::{PROCESS, heap};

/// The smaller number of topics. It fills the chunks of the image's maps, which a change copies.
const FEW: usize = 200;
const MANY: usize = 2_200;
/// The bytes that a request may allocate for each further topic: half a pointer.
const BYTES_PER_TOPIC: usize = 4;
/// The broker's other work can only add to a measurement, so the test uses the lowest of several.
const ATTEMPTS: usize = 3;
/// The attempts for a request that exceeds its limit, and the pause between them, in which that
/// other work may end.
const ATTEMPTS_MAX: usize = 30;
const PAUSE: Duration = Duration::from_millis(100);
/// The APIs whose recipes list all topics.
const LISTINGS: [ApiKey; 1] = [ApiKey::ListConfigResources];

#[test]
fn no_request_about_one_item_allocates_more_beside_many_topics() {
    let _alone = PROCESS.write();
    heap::ignore_this_thread();
    // This also raises the limit on open files.
    binary().expect("the command line");
    let dir = TempDir::new().expect("a directory");
    let properties = Properties::alone(dir.path());
    let runtime = Runtime::new().expect("a runtime");
    let running = runtime.block_on(Box::pin(Running::start(settings(&properties))));
    let running = running.expect("the broker starts");
    let address = properties.address();
    let ids = populate(&mut RawClient::connect(address), 1, 1);

    // The first requests create the remaining internal topics, and the groups.
    measure(address, &ids, &Costs::new());
    create_topics(address, 0..FEW);
    let mut limits = measure(address, &ids, &Costs::new());
    for bytes in limits.values_mut() {
        *bytes += (MANY - FEW) * BYTES_PER_TOPIC;
    }
    create_topics(address, FEW..MANY);
    let mut costs = measure(address, &ids, &limits);
    runtime.block_on(Box::pin(running.stop()));

    costs.retain(|api, bytes| *bytes > limits[api]);
    limits.retain(|api, _| costs.contains_key(api));
    assert!(costs.is_empty(), "the bytes {costs:?} exceed the limits {limits:?}");
}

/// The bytes that the broker allocates for a request, by the name of the API.
type Costs = BTreeMap<String, usize>;

fn measure(address: SocketAddr, ids: &BTreeMap<String, Uuid>, limits: &Costs) -> Costs {
    let mut client = RawClient::connect(address);
    let advertised = Advertised::by(&mut client);
    let mut recorder =
        CostRecorder { address, client, advertised, ids, limits, costs: Costs::new() };
    recipes::all(&mut recorder);
    assert_eq!(recorder.advertised.rest(), [0_i16; 0], "these APIs are advertised but not covered");
    recorder.costs
}

fn create_topics(address: SocketAddr, numbers: Range<usize>) {
    let topic = |number: usize| {
        CreatableTopic::default()
            .with_name(TopicName(StrBytes::from_string(format!("idle-{number}"))))
            .with_num_partitions(1)
            .with_replication_factor(1)
    };
    let mut client = RawClient::connect(address);
    // A response waits only a few seconds for the logs of its topics, so each request has few.
    for first in numbers.step_by(FEW) {
        let topics = (first..first + FEW).map(topic).collect();
        let request = CreateTopicsRequest::default().with_topics(topics).with_timeout_ms(60_000);
        assert!(client.call(5, &request).topics.iter().all(|topic| topic.error_code == 0));
    }
}

struct CostRecorder<'a> {
    address: SocketAddr,
    client: RawClient,
    advertised: Advertised,
    ids: &'a BTreeMap<String, Uuid>,
    limits: &'a Costs,
    costs: Costs,
}

impl CostRecorder<'_> {
    /// Sends a request, and returns the bytes that the broker has allocated until its response.
    fn send(&mut self, frame: &[u8]) -> usize {
        let before = heap::allocated();
        let response = self.client.try_send(frame);
        let bytes = heap::allocated() - before;
        if response.is_none() {
            self.client = RawClient::connect(self.address);
        }
        bytes
    }
}

impl Sender for CostRecorder<'_> {
    #[expect(clippy::disallowed_methods, reason = "the pause lets the broker finish other work")]
    fn every<R: RequestBody<Response: Debug>>(&mut self, request: impl Fn(i16, Items<'_>) -> R) {
        let version = *self.advertised.take(R::KEY).end();
        if LISTINGS.contains(&R::KEY) {
            return;
        }
        let items = Items { kind: Kind::Resources, size: 1, ids: self.ids };
        let api = format!("{:?}", R::KEY);
        let frame = frame(version, &request(version, items));
        let limit = self.limits.get(&api).copied().unwrap_or(usize::MAX);
        let mut lowest = usize::MAX;
        for attempt in 1..=ATTEMPTS_MAX {
            lowest = lowest.min(self.send(&frame));
            if attempt >= ATTEMPTS {
                if lowest <= limit {
                    break;
                }
                thread::sleep(PAUSE);
            }
        }
        self.costs.insert(api, lowest);
    }
}
