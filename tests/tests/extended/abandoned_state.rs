//! A tenant is charged for the groups, transactions, producers and names that it leaves behind, and
//! takes no memory from another.

use std::net::SocketAddr;
use std::time::Duration;

use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::extension::DescribePipelines;
use protocol::fields::text;
use protocol::ids::{Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::share::ShareGroupHeartbeatRequest;
use protocol::messages::{
    AddPartitionsToTxnRequest, DeleteGroupsRequest, DeleteTopicsRequest, FindCoordinatorRequest,
    IncrementalAlterConfigsRequest, InitProducerIdRequest, InitProducerIdResponse,
    JoinGroupRequest, OffsetCommitRequest, ProduceRequest,
};
use protocol::{ErrorCode, StrBytes, codec};
use sapwood_tests::fixtures::doctor::{await_finding, follow_advice};
use sapwood_tests::fixtures::logins::add_logins;
use sapwood_tests::process::{Sapwood, run_sapwood, wait};
use sapwood_tests::raw_client::{RawClient, member, one_record};
use sapwood_tests::raw_producer::RawProducer;

const LIMIT: Duration = Duration::from_secs(60);
const PARTITIONS: i32 = 50;
const BUDGET: usize = 16 << 20;

/// A request that creates the state with this number. Returns its error code.
type Create = fn(&mut RawClient, usize) -> i16;

/// A broker with a small budget, an anonymous client and a user.
struct Tenants {
    broker: Sapwood,
    logins: SocketAddr,
    eve: RawClient,
    ada: RawClient,
}

impl Tenants {
    fn start() -> Self {
        let mut logins = String::new();
        let broker = Sapwood::start_with(|properties| {
            logins = add_logins(properties);
            properties
                .set("client.memory.max.bytes", &BUDGET.to_string())
                .set("offsets.topic.num.partitions", "1")
                .set("transaction.state.log.num.partitions", "1");
        });
        let broker = broker.expect("a broker");
        let run = |words: &str| run_sapwood(&broker.address().to_string(), words).expect(words);
        run("user create ada --password hers");
        run(&format!("topic create logs -p {PARTITIONS}"));
        let logins: SocketAddr = logins.parse().expect("an address");
        let eve = RawClient::connect(broker.address());
        Self { broker, logins, eve, ada: RawClient::log_in(logins, "ada", "hers") }
    }

    fn restart(&mut self) {
        self.broker.stop().expect("it stops");
        self.broker.restart().expect("it starts again");
        self.eve = RawClient::connect(self.broker.address());
        self.ada = RawClient::log_in(self.logins, "ada", "hers");
    }

    fn run(&self, words: &str) -> String {
        run_sapwood(&self.broker.address().to_string(), words).expect(words)
    }

    /// Lets Eve create state until she gets an error that clients retry, and checks that Ada still
    /// can. Returns the refused number.
    fn exhaust(&mut self, create: Create, count_max: usize) -> usize {
        self.exhaust_until(ErrorCode::CoordinatorLoadInProgress, create, count_max)
    }

    fn exhaust_until(&mut self, error: ErrorCode, create: Create, count_max: usize) -> usize {
        await_success(&mut self.eve, create, 0);
        let attempt = |number| Some((number, create(&mut self.eve, number))).filter(|it| it.1 != 0);
        let (refused, code) = (1..count_max).find_map(attempt).expect("the state has a limit");
        assert_eq!(code, error.code());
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
    wait::until_slowly("an accepted request", LIMIT, succeeds).expect("there is headroom");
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
    commit_in(client, number, "logs", &"x".repeat(4_000))
}

fn commit_in(client: &mut RawClient, number: usize, topic: &str, metadata: &str) -> i16 {
    let offset = |index| {
        OffsetCommitRequestPartition::default()
            .with_partition_index(index)
            .with_committed_metadata(Some(text(metadata)))
    };
    let topic = OffsetCommitRequestTopic::default()
        .with_name(text(topic).into())
        .with_partitions((0..PARTITIONS).map(offset).collect());
    let request = OffsetCommitRequest::default()
        .with_group_id(group(number).into())
        .with_generation_id_or_member_epoch(-1)
        .with_topics(vec![topic]);
    client.call(8, &request).topics[0].partitions[0].error_code
}

#[test]
fn a_tenant_without_headroom_keeps_committing_and_gets_headroom_by_deleting_groups() {
    let mut tenants = Tenants::start();
    let refused = tenants.exhaust(commit, 100);
    assert_eq!(commit(&mut tenants.eve, 0), 0, "it adds nothing");
    let groups = (0..refused).map(|number| group(number).into()).collect();
    tenants.eve.call(2, &DeleteGroupsRequest::default().with_groups_names(groups));
    await_success(&mut tenants.eve, commit, refused);
}

#[test]
fn doctor_warns_before_the_limit_and_then_names_a_remedy_without_a_restart() {
    let mut tenants = Tenants::start();
    let bootstrap = tenants.broker.address().to_string();
    use_most_of_the_headroom(&mut tenants.eve);
    await_finding(&bootstrap, "will soon refuse new groups");
    let refused = tenants.exhaust(commit, 100);
    let finding = await_finding(&bootstrap, "has refused new groups");
    follow_advice(&bootstrap, &finding);
    await_success(&mut tenants.eve, commit, refused);
}

/// Fills about 95 % of a tenant's memory pool with offsets, which are never evicted.
fn use_most_of_the_headroom(client: &mut RawClient) {
    await_success(client, commit, 0);
    for number in 1..54 {
        assert_eq!(commit(client, number), 0);
    }
}

#[test]
fn a_tenant_is_charged_for_pending_member_ids() {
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
fn a_tenant_is_charged_for_the_subscriptions_of_consumers() {
    let join: Create = |client, number| {
        let request = member("")
            .with_group_id(group(number).into())
            .with_subscribed_topic_regex(None)
            .with_subscribed_topic_names(Some(long_names().map(Into::into).collect()));
        client.call(1, &request).error_code
    };
    Tenants::start().exhaust(join, 100);
}

/// Adds ever smaller members to one group, until the tenant has less than 6 kB of its margin.
fn fill_memory_pool(client: &mut RawClient) {
    for names in [1_000, 100, 10] {
        let is_refused = |number: usize| {
            let request = member("")
                .with_group_id(text("filler").into())
                .with_member_id(text(&format!("{names}-{number}")))
                .with_subscribed_topic_regex(None)
                .with_subscribed_topic_names(Some(
                    long_names().take(names).map(Into::into).collect(),
                ));
            client.call(1, &request).error_code == ErrorCode::CoordinatorLoadInProgress.code()
        };
        assert!((0..1_000).any(is_refused), "the members have a limit");
    }
}

#[test]
fn a_removed_member_is_told_so_although_its_tenant_has_no_headroom() {
    let mut tenants = Tenants::start();
    await_success(&mut tenants.eve, commit, 0);
    fill_memory_pool(&mut tenants.eve);
    let unknown = ErrorCode::UnknownMemberId.code();
    let consumer = member("").with_group_id(group(1).into()).with_member_epoch(1);
    assert_eq!(tenants.eve.call(1, &consumer).error_code, unknown);
    let share_heartbeat = ShareGroupHeartbeatRequest {
        group_id: group(2),
        member_id: text("member"),
        member_epoch: 1,
        rack_id: None,
        subscribed_topic_names: None,
    };
    assert_eq!(tenants.eve.call(1, &share_heartbeat).error_code, unknown);
}

#[test]
fn a_member_stays_if_a_new_topic_of_its_pattern_finds_no_headroom() {
    let mut tenants = Tenants::start();
    await_success(&mut tenants.eve, commit, 0);
    let join = member("pattern").with_subscribed_topic_regex(Some(text("logs.*")));
    let joined = tenants.eve.call(1, &join);
    assert_eq!(joined.error_code, 0);
    fill_memory_pool(&mut tenants.eve);
    tenants.run("topic create logs-new -p 100");
    let heartbeat = join.with_member_epoch(joined.member_epoch).with_subscribed_topic_regex(None);
    assert_eq!(tenants.eve.call(1, &heartbeat).error_code, 0);
}

#[test]
fn a_tenant_is_charged_for_the_members_of_share_groups() {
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
fn a_tenant_that_configures_invented_groups_leaves_capacity_for_another() {
    let configure: Create = |client, number| {
        let timeout = AlterableConfig::default()
            .with_name(text("consumer.session.timeout.ms"))
            .with_value(Some(text("50000")));
        let resource = |at| {
            AlterConfigsResource::default()
                .with_resource_type(32)
                .with_resource_name(text(&format!("{number}-{at:x<1000}")))
                .with_configs(vec![timeout.clone()])
        };
        let resources = (0..200_usize).map(resource).collect();
        let request = IncrementalAlterConfigsRequest::default().with_resources(resources);
        let responses = client.call(1, &request).responses;
        responses.iter().map(|response| response.error_code).find(|code| *code != 0).unwrap_or(0)
    };
    Tenants::start().exhaust_until(ErrorCode::PolicyViolation, configure, 50);
}

#[test]
fn a_tenant_is_charged_for_transactional_ids() {
    let init: Create = |client, number| {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(text(&format!("{number:x<30000}")).into()))
            .with_transaction_timeout_ms(60_000);
        client.call(4, &request).error_code
    };
    Tenants::start().exhaust(init, 500);
}

/// Before, no tenant was charged for the groups that a coordinator had loaded.
#[test]
fn restarts_do_not_let_groups_outgrow_the_budget() {
    let mut tenants = Tenants::start();
    let mut count = 1;
    for _ in 0..5 {
        await_success(&mut tenants.eve, commit, 0);
        let refused = (count..1_000).find(|number| commit(&mut tenants.eve, *number) != 0);
        count = refused.expect("the state has a limit");
        tenants.restart();
    }
    // Stored state has 1.5 times the budget, and small tenants a sixteenth of that on top.
    assert!(count * 200_000 < BUDGET / 10 * 16, "Eve has {count} groups");
    await_success(&mut tenants.eve, commit, count - 1);
    let newcomer = member("small");
    assert_eq!(tenants.ada.call(1, &newcomer).error_code, 0, "a small tenant still has headroom");
}

#[test]
fn a_tenant_is_charged_for_the_states_of_share_partitions() {
    let join: Create = |client, number| {
        let request = ShareGroupHeartbeatRequest {
            group_id: text(&format!("{number:x<1000}")),
            member_id: text("member"),
            member_epoch: 0,
            rack_id: None,
            subscribed_topic_names: Some(vec![text("logs")]),
        };
        client.call(1, &request).error_code
    };
    Tenants::start().exhaust(join, 200);
}

fn init_producer(client: &mut RawClient, number: usize) -> InitProducerIdResponse {
    let request = InitProducerIdRequest::default()
        .with_transactional_id(Some(text(&format!("id-{number}")).into()))
        .with_transaction_timeout_ms(900_000);
    client.call(4, &request)
}

/// Begins a transaction in 300 partitions of the topic `wide`.
fn begin_transaction(client: &mut RawClient, number: usize) -> i16 {
    let producer = init_producer(client, number);
    if producer.error_code != 0 {
        return producer.error_code;
    }
    let topic = AddPartitionsToTxnTopic::default()
        .with_name(text("wide").into())
        .with_partitions((0..300).collect());
    let request = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(text(&format!("id-{number}")).into())
        .with_v3_and_below_producer_id(producer.producer_id)
        .with_v3_and_below_producer_epoch(producer.producer_epoch)
        .with_v3_and_below_topics(vec![topic]);
    let response = client.call(3, &request);
    response.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
}

#[test]
fn a_tenant_is_charged_for_the_partitions_of_open_transactions() {
    let mut tenants = Tenants::start();
    tenants.run("topic create wide -p 300");
    tenants.exhaust(begin_transaction, 600);
}

#[test]
fn existing_groups_and_transactional_ids_keep_working_when_new_ones_are_refused() {
    let mut tenants = Tenants::start();
    await_success(&mut tenants.eve, commit, 0);
    await_success(&mut tenants.eve, |client, number| init_producer(client, number).error_code, 0);
    let join = member("static").with_instance_id(Some(text("instance")));
    assert_eq!(tenants.eve.call(1, &join).error_code, 0);
    tenants.run("topic create wide -p 300");
    tenants.exhaust(commit, 100);
    let small: Create = |client, number| commit_in(client, 100 + number, "logs", "");
    let smallest: Create = |client, number| init_producer(client, 1 + number).error_code;
    for create in [small, smallest] {
        assert!((0..1_000).any(|number| create(&mut tenants.eve, number) != 0));
    }
    fill_memory_pool(&mut tenants.ada);

    let eve = &mut tenants.eve;
    let pool_exhausted = ErrorCode::CoordinatorLoadInProgress.code();
    assert_eq!(eve.call(1, &member("new")).error_code, pool_exhausted);
    assert_eq!(init_producer(eve, 1_001).error_code, pool_exhausted);

    assert_eq!(commit_in(eve, 0, "wide", ""), 0, "the first offsets in a topic");
    assert_eq!(commit_in(eve, 0, "wide", "longer"), 0, "longer metadata");
    assert_eq!(begin_transaction(eve, 0), 0);
    assert_eq!(eve.call(1, &join.clone().with_member_epoch(-2)).error_code, 0);
    let restarted = join.with_member_id(text("restarted"));
    assert_eq!(eve.call(1, &restarted).error_code, 0, "a new id, and a new topic of its pattern");
}

/// Sends one batch of an invented producer to the first partitions of a topic. Returns the first
/// error code.
fn produce(
    client: &mut RawClient,
    (topic, partitions): (&str, i32),
    id: usize,
    sequence: i32,
) -> i16 {
    let mut batch = BatchBuilder::new(BatchOptions {
        producer_id: ProducerId(id as i64),
        producer_epoch: ProducerEpoch(0),
        base_sequence: Sequence(sequence),
        ..BatchOptions::default()
    });
    batch.append(TimestampMs(0), None, Some(b"x"), &[]);
    let batch = batch.build(Offset::ZERO).expect("a batch").into_bytes();
    let partition =
        |index| PartitionProduceData::default().with_index(index).with_records(Some(batch.clone()));
    let data = TopicProduceData::default()
        .with_name(text(topic).into())
        .with_partition_data((0..partitions).map(partition).collect());
    let request =
        ProduceRequest::default().with_acks(1).with_timeout_ms(30_000).with_topic_data(vec![data]);
    let response = client.call(9, &request);
    let mut codes =
        response.responses[0].partition_responses.iter().map(|response| response.error_code);
    codes.find(|code| *code != 0).unwrap_or(0)
}

#[test]
fn a_tenant_is_charged_for_its_producers_and_a_refusal_keeps_their_order() {
    const LOGS: (&str, i32) = ("logs", PARTITIONS);
    const OTHER: (&str, i32) = ("other", 1);
    let pool_exhausted = ErrorCode::KafkaStorageError;
    let begin: Create = |client, id| produce(client, LOGS, id, 0);
    let mut tenants = Tenants::start();
    tenants.run("topic create other -p 1");
    await_success(&mut tenants.eve, |client, id| produce(client, OTHER, id, 0), 0);
    // The remaining headroom holds fewer than the 100 newest ids of each partition, which are not
    // evicted.
    use_most_of_the_headroom(&mut tenants.eve);
    let refused = tenants.exhaust_until(pool_exhausted, begin, 2_000);
    assert_eq!(produce(&mut tenants.eve, LOGS, 0, 1), 0, "a known producer continues");
    assert_eq!(produce(&mut tenants.eve, OTHER, refused, 0), pool_exhausted.code());

    let delete = DeleteTopicsRequest::default().with_topic_names(vec![text("logs").into()]);
    tenants.eve.call(4, &delete.with_timeout_ms(30_000));
    tenants.run(&format!("topic create logs -p {PARTITIONS}"));
    await_success(&mut tenants.eve, begin, refused);
    assert_eq!(
        produce(&mut tenants.eve, OTHER, refused, 1),
        pool_exhausted.code(),
        "it would overtake"
    );
    assert_eq!(produce(&mut tenants.eve, OTHER, refused, 0), 0);
    assert_eq!(produce(&mut tenants.eve, OTHER, refused, 1), 0);
}

/// A job that starts once a minute got every new producer of its host refused within a day.
#[test]
fn idle_producers_are_evicted_but_active_and_transactional_ones_stay() {
    const LOGS: (&str, i32) = ("logs", PARTITIONS);
    const ACTIVE: usize = 1_000_000;
    let mut tenants = Tenants::start();
    await_success(&mut tenants.eve, |client, _| produce(client, LOGS, ACTIVE, 0), 0);
    let mut transactional = RawProducer::connect(tenants.broker.address(), "open", "logs");
    let identity = transactional.init(900_000);
    assert_eq!(transactional.write(identity, 0), ErrorCode::None);

    // The memory pool holds about 900 jobs, and an id must be idle for five seconds.
    let mut sequence = 0;
    for job in 0..1_500 {
        assert_eq!(produce(&mut tenants.eve, LOGS, 1_000 + job, 0), 0, "job {job}");
        if job % 20 == 0 {
            sequence += 1;
            assert_eq!(produce(&mut tenants.eve, LOGS, ACTIVE, sequence), 0);
        }
        wait::pause(Duration::from_millis(8));
    }
    let out_of_order = ErrorCode::OutOfOrderSequenceNumber;
    assert_eq!(produce(&mut tenants.eve, LOGS, ACTIVE, sequence + 2), out_of_order.code());
    assert_eq!(transactional.write(identity, 2), out_of_order);
    assert_eq!(produce(&mut tenants.eve, LOGS, 1_000, 7), 0, "an evicted producer may continue");

    // A replay of the log brings back evicted ids, which must not use that memory again.
    tenants.broker.kill();
    tenants.broker.restart().expect("it starts again");
    let mut eve = RawClient::connect(tenants.broker.address());
    await_success(&mut eve, |client, id| produce(client, LOGS, id, 0), 5_000);
    assert_eq!(produce(&mut eve, LOGS, ACTIVE, sequence + 2), out_of_order.code());
}

/// Before, the names of one client used up the memory of all users at its address.
#[test]
fn a_tenant_that_invents_names_hides_no_other_client_or_writer() {
    let Tenants { broker, mut eve, mut ada, .. } = Tenants::start();
    let record = one_record("logs", 30_000).with_acks(1);
    for number in 0..1_000 {
        let frame = codec::encode_request(9, 0, Some(&format!("invented-{number}")), &record);
        eve.send(&frame.expect("a frame").into_bytes());
    }
    let client_id = Some("honest");
    ada.send(&codec::encode_request(9, 0, client_id, &record).expect("a frame").into_bytes());

    let facts =
        eve.call(0, &DescribePipelines::default()).content.expect("the response has content");
    let writes = facts.topics.iter().find(|topic| topic.topic == "logs").expect("it has writes");
    assert!(writes.writers.iter().any(|writer| writer.client.client_id == "honest"));
    assert!(writes.has_untracked_writers, "Eve has no headroom for all her names");
    let clients = run_sapwood(&broker.address().to_string(), "client list --all -o name");
    assert!(clients.expect("a list").contains("honest"));
}
