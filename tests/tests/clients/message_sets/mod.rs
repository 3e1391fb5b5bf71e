//! The record formats and request versions from before Kafka 0.11.

mod hostile;

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use bytes::Bytes;
use protocol::batch::{BatchBuilder, BatchOptions, Compression};
use protocol::ids::{Offset, TimestampMs};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use protocol::messages::produce_request::PartitionProduceData;
use protocol::messages::{
    BrokerId, FetchRequest, GroupId, OffsetCommitRequest, OffsetFetchRequest, ProduceRequest,
    TopicName,
};
use protocol::{ErrorCode, StrBytes};
use sapwood_tests::metrics::Samples;
use sapwood_tests::peers::{CONFLUENT_KAFKA, old_python_with};
use sapwood_tests::process::{
    Cluster, Sapwood, free_port, run_checked, run_sapwood, wait, workspace,
};
use sapwood_tests::raw_client::{RawClient, one_record};

use self::hostile::message;

const LIMIT: Duration = Duration::from_secs(300);

/// Runs a scenario of `message_sets.py` against a new broker, and returns the broker.
fn run(scenario: &str) -> Sapwood {
    let broker = Sapwood::start().expect("a broker");
    let packages = [
        "kafka-python==2.0.2",
        CONFLUENT_KAFKA,
        "python-snappy==0.7.3",
        "lz4==4.4.5",
        "xxhash==3.5.0",
    ];
    let mut python = old_python_with("message-sets", &packages).expect("the clients");
    python.arg(workspace().join("tests/peers/python/message_sets.py"));
    python.args([&broker.address().to_string(), scenario]);
    run_checked("message_sets.py", &mut python, LIMIT).expect(scenario);
    broker
}

/// A broker, and a connection to it.
struct Fixture {
    broker: Sapwood,
    http: SocketAddr,
    client: RawClient,
}

impl Fixture {
    /// Starts a broker, and creates a topic with these arguments of `sapwood topic create`.
    fn with_topic(arguments: &str) -> Self {
        let http = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let broker = Sapwood::start_with(|properties| {
            properties
                .set("http.listener", &http.to_string())
                .set("client.memory.max.bytes", "268435456")
                // The records of these tests are from 1970.
                .set("log.retention.ms", "-1");
        });
        let broker = broker.expect("a broker");
        let fixture = Self { client: RawClient::connect(broker.address()), broker, http };
        fixture.run(&format!("topic create {arguments}"));
        fixture
    }

    fn run(&self, command: &str) {
        run_sapwood(&self.broker.address().to_string(), command).expect(command);
    }

    fn metric(&self, sample: &str) -> f64 {
        Samples::of(self.http).expect("the metrics").get(sample).unwrap_or(0.0)
    }

    fn write(&mut self, version: i16, request: &ProduceRequest) {
        let response = self.client.call(version, request);
        let results = &response.responses[0].partition_responses;
        assert!(results.iter().all(|one| one.error_code == 0), "{results:?}");
    }

    /// Returns the records or the error of the first partition.
    fn read(&mut self, version: i16, request: &FetchRequest) -> Result<Bytes, i16> {
        let response = self.client.call(version, request);
        let first = &response.responses[0].partitions[0];
        match first.error_code {
            0 => Ok(first.records.clone().unwrap_or_default()),
            code => Err(code),
        }
    }
}

/// Returns a request with these partitions and records.
fn produce(topic: &'static str, data: impl IntoIterator<Item = (i32, Bytes)>) -> ProduceRequest {
    let data = data.into_iter().map(|(index, records)| {
        PartitionProduceData::default().with_index(index).with_records(Some(records))
    });
    let mut request = one_record(topic, 120_000);
    request.topic_data[0].partition_data = data.collect();
    request
}

/// Returns a batch with one record of `len` zeros.
fn zeros(compression: Compression, len: usize) -> Bytes {
    let mut batch = BatchBuilder::new(BatchOptions { compression, ..BatchOptions::default() });
    batch.append(TimestampMs(0), None, Some(&vec![0; len]), &[]);
    batch.build(Offset::ZERO).expect("a batch").into_bytes()
}

fn fetch(topic: &'static str, offset: i64, bytes_max: i32) -> FetchRequest {
    let partition =
        FetchPartition::default().with_fetch_offset(offset).with_partition_max_bytes(bytes_max);
    let topic =
        FetchTopic::default().with_topic(TopicName(topic.into())).with_partitions(vec![partition]);
    let request = FetchRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![topic]);
    request.with_min_bytes(1).with_max_wait_ms(200)
}

#[test]
fn old_and_current_clients_read_each_others_records() {
    run("exchange");
}

/// The topic has a record at offset 0, a marker, a record at offset 2, and another marker.
#[test]
#[expect(clippy::disallowed_methods, reason = "the broker waits in real time")]
fn an_old_consumer_advances_past_transaction_markers() {
    let broker = run("transactions");
    let mut client = RawClient::connect(broker.address());
    let mut read = |version, offset| {
        let response = client.call(version, &fetch("marked", offset, 1));
        response.responses[0].partitions[0].records.clone().expect("a message set")
    };
    for version in 0..=3 {
        assert_eq!(read(version, 1)[..8], 2_i64.to_be_bytes(), "version {version}");
        let sent_at = Instant::now();
        assert!(read(version, 3).is_empty());
        assert!(sent_at.elapsed() >= Duration::from_millis(200), "the consumer would spin");
    }
}

#[test]
fn a_large_batch_is_converted_and_a_huge_one_gets_an_error() {
    let mut fixture = Fixture::with_topic("large -p 1");
    for len in [9 << 20, 65 << 20] {
        fixture.write(9, &produce("large", [(0, zeros(Compression::Zstd, len))]));
    }
    assert!(!fixture.read(2, &fetch("large", 0, 1 << 20)).expect("no error").is_empty());
    let refused = Err(ErrorCode::UnsupportedForMessageFormat.code());
    assert_eq!(fixture.read(2, &fetch("large", 1, 1 << 20)), refused);
}

/// Consumers before Fetch 3 always list their partitions in the same order.
#[test]
fn no_partition_starves_if_a_response_cannot_have_records_of_all() {
    const PARTITIONS: i32 = 12;
    let mut fixture = Fixture::with_topic(&format!("busy -p {PARTITIONS}"));
    let batch = zeros(Compression::None, 1_000_000);
    fixture.write(9, &produce("busy", (0..PARTITIONS).map(|index| (index, batch.clone()))));
    // The batches also exceed the fetch size.
    let mut request = fetch("busy", 0, 1000);
    let first = request.topics[0].partitions[0].clone();
    let all = (0..PARTITIONS).map(|index| first.clone().with_partition(index));
    request.topics[0].partitions = all.collect();
    let mut starved: BTreeSet<i32> = (0..PARTITIONS).collect();
    let served = wait::until("records of every partition", LIMIT, || {
        let response = fixture.client.call(0, &request);
        let results = &response.responses[0].partitions;
        assert!(results.iter().map(|one| one.partition_index).eq(0..PARTITIONS));
        let served = results.iter().filter(|one| one.records.iter().any(|set| !set.is_empty()));
        let served: BTreeSet<i32> = served.map(|one| one.partition_index).collect();
        assert!(served.len() < results.len(), "the response has no limit");
        starved.retain(|index| !served.contains(index));
        starved.is_empty().then_some(())
    });
    served.expect("each partition is served");
}

#[test]
fn conversions_are_counted_and_can_be_disabled_for_consumers() {
    let mut fixture = Fixture::with_topic("counted -p 1");
    let two = produce("counted", [(0, message(Compression::None, b"value").repeat(2).into())]);
    fixture.write(0, &two);
    fixture.write(9, &one_record("counted", 120_000));
    let all = fetch("counted", 0, 1000);
    for version in [3, 4] {
        fixture.read(version, &all).expect("no error");
    }
    let counts = ["produce", "fetch"].map(|api| {
        let name = format!("kafka_server_brokertopicmetrics_{api}messageconversions_total");
        fixture.metric(&format!("{name}{{topic=\"counted\"}}"))
    });
    assert_eq!(counts, [2.0, 3.0]);

    fixture.run("topic config set counted message.downconversion.enable=false");
    let code = wait::until("the setting to apply", LIMIT, || fixture.read(3, &all).err());
    assert_eq!(code.expect("an error"), ErrorCode::UnsupportedVersion.code());
    fixture.read(4, &all).expect("current consumers are not affected");
    fixture.write(0, &two);
}

/// Kafka kept these offsets in ZooKeeper, so clients neither look for a coordinator nor retry.
#[test]
fn every_broker_serves_version_0_of_the_offset_apis() {
    let cluster = Cluster::start(3).expect("three brokers");
    run_sapwood(&cluster.bootstrap(), "topic create read -p 2").expect("the topic");
    let group = GroupId("old".into());
    let name = TopicName("read".into());
    let connect = |broker: &Sapwood| RawClient::connect(broker.address());
    let mut clients: Vec<_> = cluster.brokers.iter().map(connect).collect();
    for client in &mut clients {
        let unknown = ErrorCode::UnknownTopicOrPartition.code();
        let request = fetch("read", 0, 1);
        let mut knows =
            || client.call(4, &request).responses[0].partitions[0].error_code != unknown;
        wait::until("the topic", LIMIT, || knows().then_some(())).expect("the broker knows it");
    }
    let topic = OffsetFetchRequestTopic::default().with_name(name.clone());
    let topics = Some(vec![topic.with_partition_indexes(vec![0, 1])]);
    let query = OffsetFetchRequest::default().with_group_id(group.clone()).with_topics(topics);
    for (offset, writer) in (10..).zip(0..clients.len()) {
        let partition = OffsetCommitRequestPartition::default().with_committed_offset(offset);
        let topic = OffsetCommitRequestTopic::default().with_name(name.clone());
        let commit = OffsetCommitRequest::default().with_group_id(group.clone());
        let commit = commit.with_topics(vec![topic.with_partitions(vec![partition])]);
        assert_eq!(clients[writer].call(0, &commit).topics[0].partitions[0].error_code, 0);
        for reader in &mut clients {
            let response = reader.call(0, &query);
            let found = response.topics[0].partitions.iter();
            let found: Vec<_> = found.map(|one| (one.committed_offset, one.error_code)).collect();
            assert_eq!(found, [(offset, 0), (-1, ErrorCode::UnknownTopicOrPartition.code())]);
        }
    }
    let metadata = Some(StrBytes::from_string("x".repeat(4000)));
    let partition = OffsetCommitRequestPartition::default().with_committed_metadata(metadata);
    let topic = OffsetCommitRequestTopic::default().with_name(name);
    let topics = vec![topic.with_partitions(vec![partition; 300])];
    let huge = OffsetCommitRequest::default().with_group_id(group).with_topics(topics);
    let code = clients[0].call(0, &huge).topics[0].partitions[0].error_code;
    assert_eq!(code, ErrorCode::InvalidRequest.code(), "it is too large to forward");
}
