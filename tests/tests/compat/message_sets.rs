//! The record formats and request versions from before Kafka 0.11.

use std::process::Command;
use std::time::{Duration, Instant};

use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, BatchOptions, Compression};
use protocol::ids::{Offset, TimestampMs};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{BrokerId, FetchRequest, MetadataRequest, TopicName, metadata_request};
use sapwood_tests::peers::python_packages;
use sapwood_tests::process::{Sapwood, ran, wait, workspace};
use sapwood_tests::raw_client::{RawClient, one_record};

const LIMIT: Duration = Duration::from_secs(300);

/// Runs a scenario of `message_sets.py` against a new broker, and returns the broker.
fn run(scenario: &str) -> Sapwood {
    let broker = Sapwood::start().expect("a broker");
    let packages = [
        "kafka-python==2.0.2",
        "confluent-kafka==2.16.1",
        "python-snappy==0.7.3",
        "lz4==4.4.5",
        "xxhash==3.5.0",
    ];
    let packages = python_packages("message-sets", &packages).expect("the clients");
    let mut python = Command::new("python3");
    python.arg(workspace().join("tests/peers/python/message_sets.py")).env("PYTHONPATH", packages);
    python.args([&broker.address().to_string(), scenario]);
    ran("message_sets.py", &mut python, LIMIT).expect(scenario);
    broker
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
        let response = client.ask(version, &fetch("marked", offset, 1));
        response.responses[0].partitions[0].records.clone().expect("a message set")
    };
    for version in 0..=3 {
        assert_eq!(read(version, 1)[..8], 2_i64.to_be_bytes(), "version {version}");
        let asked = Instant::now();
        assert!(read(version, 3).is_empty());
        assert!(asked.elapsed() >= Duration::from_millis(200), "the consumer would spin");
    }
}

#[test]
fn a_batch_that_is_too_large_to_convert_gets_an_error() {
    let broker = Sapwood::start().expect("a broker");
    let mut client = RawClient::connect(broker.address());
    let topic = metadata_request::MetadataRequestTopic::default();
    let topics = vec![topic.with_name(Some(TopicName("bomb".into())))];
    client.ask(1, &MetadataRequest::default().with_topics(Some(topics)));
    let options = BatchOptions { compression: Compression::Zstd, ..BatchOptions::default() };
    let mut batch = BatchBuilder::new(options);
    batch.append(TimestampMs(0), None, Some(&vec![0; 65 << 20]), &[]);
    let mut request = one_record("bomb", 10_000);
    request.topic_data[0].partition_data[0].records =
        Some(batch.build(Offset::ZERO).expect("a batch").into_bytes());
    let mut is_stored =
        || client.ask(9, &request).responses[0].partition_responses[0].error_code == 0;
    wait::until("the topic", LIMIT, || is_stored().then_some(())).expect("the batch is stored");
    let code = client.ask(2, &fetch("bomb", 0, 1 << 20)).responses[0].partitions[0].error_code;
    assert_eq!(code, ErrorCode::UnsupportedForMessageFormat.code());
}
