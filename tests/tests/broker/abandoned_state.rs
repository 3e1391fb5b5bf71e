//! A tenant pays for the groups, transactional ids and names that it leaves behind, and takes no room from another.

use std::net::SocketAddr;
use std::time::Duration;

use protocol::extension::DescribePipelines;
use protocol::fields::text;
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::share::ShareGroupHeartbeatRequest;
use protocol::messages::{
    DeleteGroupsRequest, FindCoordinatorRequest, InitProducerIdRequest, JoinGroupRequest,
    OffsetCommitRequest,
};
use protocol::{ErrorCode, StrBytes, codec};
use sapwood_tests::fixtures::logins::add_logins;
use sapwood_tests::process::{Sapwood, run_sapwood, wait};
use sapwood_tests::raw_client::{RawClient, member, one_record};

const LIMIT: Duration = Duration::from_secs(60);
const PARTITIONS: i32 = 50;

/// A request that creates the state with this number. Returns its error code.
type Create = fn(&mut RawClient, usize) -> i16;

/// A broker with a small budget, an anonymous client and a user.
struct Tenants {
    broker: Sapwood,
    eve: RawClient,
    ada: RawClient,
}

impl Tenants {
    fn start() -> Self {
        let mut logins = String::new();
        let broker = Sapwood::start_with(|properties| {
            logins = add_logins(properties);
            properties
                .set("client.memory.max.bytes", "16777216")
                .set("offsets.topic.num.partitions", "1")
                .set("transaction.state.log.num.partitions", "1");
        });
        let broker = broker.expect("a broker");
        let run = |words: &str| run_sapwood(&broker.address().to_string(), words).expect(words);
        run("user create ada --password hers");
        run(&format!("topic create logs -p {PARTITIONS}"));
        let logins: SocketAddr = logins.parse().expect("an address");
        let eve = RawClient::connect(broker.address());
        Self { broker, eve, ada: RawClient::log_in(logins, "ada", "hers") }
    }

    /// Lets Eve create state until she gets an error that clients retry, and checks that Ada still can. Returns the refused number.
    fn exhaust(&mut self, create: Create, count_max: usize) -> usize {
        await_success(&mut self.eve, create, 0);
        let attempt = |number| Some((number, create(&mut self.eve, number))).filter(|it| it.1 != 0);
        let (refused, code) = (1..count_max).find_map(attempt).expect("the state has a limit");
        assert_eq!(code, ErrorCode::CoordinatorLoadInProgress.code());
        assert!(refused > 5, "only {refused} were accepted");
        assert_eq!(create(&mut self.ada, count_max), 0);
        refused
    }
}

fn await_success(client: &mut RawClient, create: Create, number: usize) {
    let succeeds = || {
        for key_type in [0, 1] {
            let find = FindCoordinatorRequest::default().with_key(text("any"));
            client.call(3, &find.with_key_type(key_type));
        }
        (create(client, number) == 0).then_some(())
    };
    wait::until_slowly("an accepted request", LIMIT, succeeds).expect("there is room");
}

fn group(number: usize) -> StrBytes {
    text(&format!("group-{number}"))
}

/// Returns topic names of 200 kB in all.
fn long_names() -> impl Iterator<Item = StrBytes> {
    (0..1_000).map(|number| text(&format!("{number:x<200}")))
}

/// Commits offsets with 200 kB of metadata.
fn commit(client: &mut RawClient, number: usize) -> i16 {
    let offset = |index| {
        OffsetCommitRequestPartition::default()
            .with_partition_index(index)
            .with_committed_metadata(Some(text(&"x".repeat(4_000))))
    };
    let topic = OffsetCommitRequestTopic::default()
        .with_name(text("logs").into())
        .with_partitions((0..PARTITIONS).map(offset).collect());
    let request = OffsetCommitRequest::default()
        .with_group_id(group(number).into())
        .with_generation_id_or_member_epoch(-1)
        .with_topics(vec![topic]);
    client.call(8, &request).topics[0].partitions[0].error_code
}

#[test]
fn a_tenant_without_room_keeps_committing_and_gets_room_by_deleting_groups() {
    let mut tenants = Tenants::start();
    let refused = tenants.exhaust(commit, 100);
    assert_eq!(commit(&mut tenants.eve, 0), 0, "it adds nothing");
    let groups = (0..refused).map(|number| group(number).into()).collect();
    tenants.eve.call(2, &DeleteGroupsRequest::default().with_groups_names(groups));
    await_success(&mut tenants.eve, commit, refused);
}

#[test]
fn a_tenant_pays_for_pending_member_ids() {
    let join: Create = |client, number| {
        let protocol = JoinGroupRequestProtocol::default().with_name(text("range"));
        let request = JoinGroupRequest::default()
            .with_group_id(group(number).into())
            .with_session_timeout_ms(300_000)
            .with_protocol_type(text("consumer"))
            .with_protocols(vec![protocol]);
        let code = client.call(5, &request).error_code;
        if code == ErrorCode::MemberIdRequired.code() { 0 } else { code }
    };
    Tenants::start().exhaust(join, 10_000);
}

#[test]
fn a_tenant_pays_for_the_subscriptions_of_consumers() {
    let join: Create = |client, number| {
        let request = member("")
            .with_group_id(group(number).into())
            .with_subscribed_topic_regex(None)
            .with_subscribed_topic_names(Some(long_names().map(Into::into).collect()));
        client.call(1, &request).error_code
    };
    Tenants::start().exhaust(join, 100);
}

#[test]
fn a_tenant_pays_for_the_members_of_share_groups() {
    let join: Create = |client, number| {
        let request = ShareGroupHeartbeatRequest {
            group_id: group(number),
            member_id: text("member"),
            member_epoch: 0,
            rack_id: None,
            subscribed_topic_names: Some(long_names().take(300).collect()),
        };
        client.call(1, &request).error_code
    };
    Tenants::start().exhaust(join, 100);
}

#[test]
fn a_tenant_pays_for_transactional_ids() {
    let init: Create = |client, number| {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(text(&format!("{number:x<30000}")).into()))
            .with_transaction_timeout_ms(60_000);
        client.call(4, &request).error_code
    };
    Tenants::start().exhaust(init, 500);
}

/// Before, the names of one client took the room of all users at its address.
#[test]
fn a_tenant_that_invents_names_hides_no_other_client_or_writer() {
    let Tenants { broker, mut eve, mut ada } = Tenants::start();
    let record = one_record("logs", 30_000).with_acks(1);
    for number in 0..1_000 {
        let frame = codec::encode_request(9, 0, Some(&format!("invented-{number}")), &record);
        eve.send(&frame.expect("a frame").into_bytes());
    }
    let client_id = Some("honest");
    ada.send(&codec::encode_request(9, 0, client_id, &record).expect("a frame").into_bytes());

    let facts = eve.call(0, &DescribePipelines::default()).content.expect("the facts");
    let writes = facts.topics.iter().find(|it| it.topic == "logs").expect("it has writes");
    assert!(writes.writers.iter().any(|it| it.client.client_id == "honest"));
    assert!(writes.is_crowded, "Eve has no room for all her names");
    let clients = run_sapwood(&broker.address().to_string(), "client list --all -o name");
    assert!(clients.expect("a list").contains("honest"));
}
