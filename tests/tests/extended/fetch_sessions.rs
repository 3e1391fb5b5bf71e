//! A fetch session skips its idle partitions, and still reports everything that happens to them.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use protocol::ErrorCode;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{FetchRequest, TopicName};
use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::fixtures::logins::add_logins;
use sapwood_tests::fixtures::replicas::{LOGS, create, nodes, until};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Cluster, Properties, Sapwood, free_port, run_sapwood, signal, wait};
use sapwood_tests::raw_client::{RawClient, one_record_of};
use sapwood_tests::raw_producer::RawProducer;
use sapwood_tests::test_client::{TestClient, partition};

const LIMIT: Duration = Duration::from_secs(60);
const VERSION: i16 = 12;
const IDLE: i32 = 200;
const PARTITION_CHECKS: &str = "sapwood_fetch_partition_checks_total";

/// A consumer's session with the first partitions of the topic `logs`.
struct Session {
    client: RawClient,
    /// The next fetch, without partitions.
    next: FetchRequest,
}

impl Session {
    /// Opens a session as soon as all partitions are served.
    fn open(mut client: RawClient, partitions: i32, request: FetchRequest) -> Self {
        let all = (0..partitions).map(|index| at(index, 0)).collect();
        let full = request.clone().with_session_epoch(0).with_topics(vec![topic(all)]);
        let opened = wait::until("a session", LIMIT, || {
            let response = client.call(VERSION, &full);
            let mut results = response.responses.iter().flat_map(|topic| &topic.partitions);
            let is_served = results.all(|result| result.error_code == 0);
            (is_served && response.session_id != 0).then_some(response.session_id)
        });
        let id = opened.expect("the partitions are served");
        Self { client, next: request.with_session_id(id).with_session_epoch(1) }
    }

    fn of(broker: &Sapwood, partitions: i32) -> Self {
        Self::open(RawClient::connect(broker.address()), partitions, FetchRequest::default())
    }

    fn send(&mut self, change: impl FnOnce(FetchRequest) -> FetchRequest) -> Vec<PartitionData> {
        let response = self.client.call(VERSION, &change(self.next.clone()));
        assert_eq!(response.error_code, 0);
        self.next.session_epoch += 1;
        response.responses.into_iter().flat_map(|topic| topic.partitions).collect()
    }

    /// Fetches without naming a partition.
    fn poll(&mut self) -> Vec<PartitionData> {
        self.send(|request| request)
    }

    fn name(&mut self, partition: FetchPartition) -> Vec<PartitionData> {
        self.send(|request| request.with_topics(vec![topic(vec![partition])]))
    }

    /// Fetches until a result matches.
    fn until(&mut self, is_met: impl Fn(&PartitionData) -> bool) -> PartitionData {
        let found = wait::until("a result", LIMIT, || self.poll().into_iter().find(&is_met));
        found.expect("the session reports the change")
    }
}

fn topic(partitions: Vec<FetchPartition>) -> FetchTopic {
    FetchTopic::default().with_topic(TopicName(LOGS.into())).with_partitions(partitions)
}

fn at(index: i32, offset: i64) -> FetchPartition {
    let partition = FetchPartition::default().with_partition(index);
    partition.with_fetch_offset(offset).with_partition_max_bytes(1 << 20)
}

fn has_records(result: &PartitionData) -> bool {
    result.records.as_ref().is_some_and(|records| !records.is_empty())
}

/// Returns the partitions that have records.
fn served(results: &[PartitionData]) -> Vec<i32> {
    results.iter().filter(|result| has_records(result)).map(|it| it.partition_index).collect()
}

/// Writes a record with `acks=all`, as soon as the broker accepts it.
fn write(broker: &Sapwood, index: i32, value: &[u8]) {
    let mut request = one_record_of(LOGS, value, 30_000);
    request.topic_data[0].partition_data[0].index = index;
    let mut client = RawClient::connect(broker.address());
    let written = wait::until("a write", LIMIT, || {
        (client.call(9, &request).responses[0].partition_responses[0].error_code == 0).then_some(())
    });
    written.expect("the record is acknowledged");
}

fn run(broker: &Sapwood, words: &str) {
    run_sapwood(&broker.address().to_string(), words).expect("the command succeeds");
}

fn with_metrics(properties: &mut Properties) {
    let http = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
    properties.set("http.listener", &http.to_string());
}

fn metric(broker: &Sapwood, name: &str) -> f64 {
    let http = broker.properties().get("http.listener").parse().expect("an address");
    Samples::of(http).expect("the metrics").get(name).expect("the metric")
}

fn start(partitions: i32) -> Sapwood {
    let broker = Sapwood::start_with(with_metrics).expect("a broker");
    run(&broker, &format!("topic create {LOGS} -p {partitions}"));
    broker
}

#[test]
fn a_fetch_session_reads_only_the_partitions_that_change() {
    let broker = start(IDLE + 1);
    let mut session = Session::of(&broker, IDLE + 1);
    let before = metric(&broker, PARTITION_CHECKS);
    assert!(session.send(|request| request.with_min_bytes(1).with_max_wait_ms(10)).is_empty());
    assert_eq!(metric(&broker, PARTITION_CHECKS), before);
    for end in 1..=10 {
        write(&broker, 77, b"x");
        assert_eq!(served(&session.poll()), [77]);
        assert!(session.name(at(77, end)).is_empty());
    }
    assert_eq!(metric(&broker, PARTITION_CHECKS), before + 20.0);
}

#[tokio::test]
async fn a_replicated_record_causes_few_partition_reads_beside_idle_partitions() {
    const RECORDS: i32 = 20;
    let cluster = Cluster::start_with(3, |_, it| with_metrics(it)).expect("three brokers");
    let leader = &cluster.brokers[0];
    create(&TestClient::to(leader.address()), IDLE as usize + 1, &[1, 2, 3], 3).await;
    // Afterwards, both followers have every partition in their sessions.
    for index in 0..=IDLE {
        write(leader, index, b"x");
    }
    let before = metric(leader, PARTITION_CHECKS);
    for _ in 0..RECORDS {
        write(leader, 0, b"x");
    }
    let checks_per_record = (metric(leader, PARTITION_CHECKS) - before) / f64::from(RECORDS);
    assert!(checks_per_record < 40.0, "{checks_per_record} checks for each record");
}

#[tokio::test]
async fn the_isr_of_an_idle_partition_is_not_checked_until_it_gets_a_record() {
    const CHECKS: &str = "sapwood_isr_checks_total";
    let cluster = Cluster::start_with(3, |_, properties| {
        with_metrics(properties);
        // The follower must leave for its lag, and not because it is fenced.
        properties
            .set("replica.lag.time.max.ms", "2000")
            .set("broker.session.timeout.ms", "600000");
    });
    let cluster = cluster.expect("three brokers");
    let leader = &cluster.brokers[0];
    let client = TestClient::to(cluster.brokers[0].address());
    let logs = create(&client, IDLE as usize + 1, &[1, 2, 3], 2).await;
    let are_skipped = wait::until("checks without the idle partitions", LIMIT, || {
        let before = metric(leader, CHECKS);
        // The busy partition counts at most twice in each period.
        let checks = wait::until("two periodic checks", LIMIT, || {
            write(leader, 0, b"x");
            Some(metric(leader, CHECKS) - before).filter(|checks| *checks >= 5.0)
        });
        (checks.expect("a busy partition is checked") < f64::from(IDLE)).then_some(())
    });
    are_skipped.expect("idle partitions are skipped");

    signal::freeze(cluster.brokers[2].pid());
    // The record is acknowledged only once the follower has left the ISR.
    write(leader, 1, b"x");
    signal::thaw(cluster.brokers[2].pid());
    until(&client, &logs, |_, in_sync| in_sync.len() == 3).await;
}

#[test]
fn a_record_wakes_a_fetch_that_waits_on_idle_partitions() {
    let broker = start(3);
    let mut session = Session::of(&broker, 3);
    std::thread::scope(|scope| {
        let waiting =
            scope.spawn(|| session.send(|it| it.with_min_bytes(1).with_max_wait_ms(3_600_000)));
        let waits = || (metric(&broker, "sapwood_waiting_fetch_requests") > 0.0).then_some(());
        wait::until("the fetch to wait", LIMIT, waits).expect("it waits");
        write(&broker, 1, b"x");
        assert_eq!(served(&waiting.join().expect("a response")), [1]);
    });
}

#[test]
fn partitions_that_do_not_fit_are_served_round_robin_and_not_read_meanwhile() {
    let broker = start(20);
    let request = FetchRequest::default().with_max_bytes(1);
    let mut session = Session::open(RawClient::connect(broker.address()), 20, request);
    for index in 0..20 {
        write(&broker, index, b"x");
    }
    assert_eq!(served(&session.poll()), [0]);
    let before = metric(&broker, PARTITION_CHECKS);
    // The consumer never advances, so every partition always has records.
    let served_order: Vec<i32> = (0..20).flat_map(|_| served(&session.poll())).collect();
    assert_eq!(served_order, Vec::from_iter((1..20).chain([0])));
    assert_eq!(metric(&broker, PARTITION_CHECKS), before + 40.0);
}

#[test]
fn small_batches_do_not_starve_a_large_one_between_them() {
    let broker = start(3);
    let request = FetchRequest::default().with_max_bytes(1_000);
    let mut session = Session::open(RawClient::connect(broker.address()), 3, request);
    for (index, bytes) in [(0, 1), (1, 2_000), (2, 1)] {
        write(&broker, index, &vec![b'x'; bytes]);
    }
    assert_eq!(served(&session.poll()), [0, 2]);
    assert_eq!(served(&session.poll()), [1]);
}

#[test]
fn forgetting_a_partition_removes_only_that_one() {
    let broker = start(3);
    let mut session = Session::of(&broker, 3);
    let first = ForgottenTopic::default().with_topic(TopicName(LOGS.into()));
    let forgotten = vec![first.with_partitions(vec![0])];
    assert!(session.send(|request| request.with_forgotten_topics_data(forgotten)).is_empty());
    write(&broker, 0, b"x");
    write(&broker, 2, b"x");
    assert_eq!(served(&session.poll()), [2]);
}

#[test]
fn an_idle_partition_reports_its_log_start_and_its_deletion() {
    let broker = start(1);
    let mut session = Session::of(&broker, 1);
    write(&broker, 0, b"x");
    session.name(at(0, 1));
    assert!(session.poll().is_empty());
    run(&broker, "topic trim logs --offset 1 --yes");
    session.until(|result| result.log_start_offset == 1);
    run(&broker, "topic delete logs --yes");
    session.until(|result| result.error_code == ErrorCode::UnknownTopicOrPartition.code());
    assert_eq!(session.poll().len(), 1, "an error is repeated");

    run(&broker, "topic create logs -p 1");
    write(&broker, 0, b"x");
    session.name(at(0, 1));
    assert!(session.poll().is_empty());
    write(&broker, 0, b"x");
    assert_eq!(served(&session.poll()), [0], "the session follows the new topic");
}

#[test]
fn a_divergence_is_repeated_until_the_consumer_reacts() {
    let broker = start(1);
    let mut session = Session::of(&broker, 1);
    write(&broker, 0, b"x");
    assert_eq!(session.name(at(0, 5).with_last_fetched_epoch(0))[0].diverging_epoch.end_offset, 1);
    assert_eq!(session.poll()[0].diverging_epoch.end_offset, 1);
    assert!(session.name(at(0, 1).with_last_fetched_epoch(0)).is_empty());
}

/// A follower ignores the offsets in a diverging response. Only followers send a log start offset.
#[test]
fn the_high_watermark_is_repeated_after_a_follower_has_truncated() {
    let broker = start(1);
    let mut session = Session::of(&broker, 1);
    write(&broker, 0, b"x");
    let ending_at = |offset| at(0, offset).with_last_fetched_epoch(0).with_log_start_offset(0);
    assert_eq!(session.name(ending_at(5))[0].diverging_epoch.end_offset, 1);
    let repeated = session.name(ending_at(1));
    assert_eq!(Vec::from_iter(repeated.iter().map(|it| it.high_watermark)), [1]);
    assert!(session.poll().is_empty());
}

#[test]
fn the_end_of_a_transaction_releases_its_records() {
    let broker = start(1);
    let committed = FetchRequest::default().with_isolation_level(1);
    let mut session = Session::open(RawClient::connect(broker.address()), 1, committed);
    let mut producer = RawProducer::connect(broker.address(), "writer", LOGS);
    let identity = producer.init(60_000);
    assert_eq!(producer.write(identity, 0), ErrorCode::None);
    let open = session.until(|result| result.high_watermark == 1);
    assert_eq!((open.last_stable_offset, has_records(&open)), (0, false));
    assert!(session.poll().is_empty());
    producer.end(identity, true).expect("the transaction commits");
    assert_eq!(session.until(has_records).last_stable_offset, 2);
}

#[test]
fn records_that_a_quota_has_withheld_arrive_without_another_change() {
    let broker = start(2);
    let mut session = Session::of(&broker, 2);
    run(&broker, "quota set --topic logs --fetch 1KB");
    write(&broker, 0, &vec![b'x'; 500_000]);
    assert_eq!(served(&session.poll()), [0]);
    write(&broker, 1, b"x");
    assert!(served(&session.name(at(0, 1))).is_empty());
    run(&broker, "quota set --topic logs --fetch 1GB");
    assert_eq!(session.until(has_records).partition_index, 1);
}

#[test]
fn an_idle_partition_reports_a_revoked_permission() {
    let mut sasl_address = String::new();
    let broker = Sapwood::start_with(|properties| {
        sasl_address = add_logins(properties);
        properties.set("authorizer.class.name", AUTHORIZER).set("super.users", "User:ANONYMOUS");
    });
    let broker = broker.expect("a broker");
    run(&broker, "topic create logs -p 1");
    run(&broker, "user create ada --password known");
    run(&broker, "acl create --allow ada --operation all --topic logs");
    let ada = RawClient::log_in(sasl_address.parse().expect("an address"), "ada", "known");
    let mut session = Session::open(ada, 1, FetchRequest::default());
    assert!(session.poll().is_empty());
    run(&broker, "acl delete --user ada -y");
    session.until(|result| result.error_code == ErrorCode::TopicAuthorizationFailed.code());
}

#[tokio::test]
async fn an_idle_partition_reports_a_nearer_replica_and_a_new_leader() {
    let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    let cluster = Cluster::start_with(3, |id, properties| {
        properties.set("broker.rack", &format!("r{id}")).set("replica.selector.class", selector);
    });
    let cluster = cluster.expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let logs = create(&client, 1, &[1], 1).await;
    let in_rack = FetchRequest::default().with_rack_id("r2".into());
    let mut session = Session::open(RawClient::connect(cluster.brokers[0].address()), 1, in_rack);
    assert!(session.poll().is_empty());

    let moves = |replicas: &[i32]| vec![(partition(&logs, 0), nodes(replicas))];
    client.admin().reassign(&moves(&[1, 2])).await.expect("a replica is added");
    session.until(|result| result.preferred_read_replica.0 == 2);

    let mut session = Session::of(&cluster.brokers[0], 1);
    client.admin().reassign(&moves(&[3])).await.expect("the partition moves");
    session.until(|result| result.error_code == ErrorCode::NotLeaderOrFollower.code());
}
