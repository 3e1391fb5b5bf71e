//! Share groups and streams groups move from Apache Kafka, and back to it. The README of the
//! fixtures describes `4.4.0-queues`.

use std::collections::BTreeSet;
use std::{fs, slice};

use bytes::Bytes;
use client::admin::{Committed, CommittedOffset, GroupType, NewTopic};
use client::share::AcknowledgeType::{Reject, Release};
use engine::machine::fields::Encoded;
use engine::{group, share};
use protocol::batch::batches;
use protocol::ids::{Offset, TopicName};
use sapwood_tests::peers::KafkaRelease;
use sapwood_tests::process::{Properties, Sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition};
use tempfile::TempDir;

use super::live::return_to_kafka;
use super::{LIMIT, adopt, fixture_path, node_with, server};
use crate::moving_groups::{
    COUNTER, Counter, EARLIEST, WORKERS, Worker, prepare, set, setting, write,
};

const FIXTURE: &str = "4.4.0-queues";

/// Returns the exit code and the output of a dry run of the release.
fn dry_release(node: &Properties, kafka: &str) -> (Option<i32>, String) {
    let output = server("release", node, &["--kafka", kafka, "--dry-run"]);
    (output.code, output.out + &output.err)
}

/// Starts a broker with the topic `jobs`, which has eight records for the share group.
async fn with_jobs() -> (Sapwood, TestClient, TopicName) {
    let broker = Sapwood::start_with(prepare).expect("a broker");
    let client = TestClient::to(broker.address());
    let jobs = client.create(NewTopic::new("jobs").partitions(1)).await.expect("a topic");
    set(&client, WORKERS, EARLIEST).await;
    write(&client, &jobs, 8).await;
    (broker, client, jobs)
}

#[test]
fn the_records_of_kafka_4_4_decode_and_encode_to_the_same_bytes() {
    let kinds = |topic: &str, recode: fn(Bytes, Option<Bytes>) -> Option<Encoded>| {
        let segment = fixture_path(FIXTURE).join(format!("{topic}-0/00000000000000000000.log"));
        let mut kinds = BTreeSet::new();
        for batch in batches(fs::read(segment).expect("the segment").into()) {
            for record in batch.expect("a batch").records().expect("records") {
                let record = record.expect("a record");
                let key = record.key.expect("a key");
                let again = recode(key.clone(), record.value.clone()).expect("a known record");
                assert_eq!((&again.key, &again.value), (&key, &record.value));
                kinds.insert(key[1]);
            }
        }
        Vec::from_iter(kinds)
    };
    let of_groups = |key, value| Some(group::Record::decode(key, value).ok()??.encode());
    let expected = [1, 10, 11, 12, 13, 14, 15, 17, 19, 20, 21, 22, 23];
    assert_eq!(kinds(TopicName::CONSUMER_OFFSETS, of_groups), expected);
    let of_states = |key, value| Some(share::Record::decode(key, value).ok()??.encode());
    assert_eq!(kinds(TopicName::SHARE_GROUP_STATE, of_states), [0, 1]);
}

#[tokio::test]
async fn adopted_groups_continue_where_kafka_left_them() {
    let dir = TempDir::new().expect("a directory");
    let node = node_with(FIXTURE, dir.path());
    adopt(&node, &[]);
    let mut broker = Sapwood::start_from(node.clone()).expect("a broker");
    let client = TestClient::to(broker.address());
    let [jobs, dead_letters] =
        ["jobs", "dlq.jobs"].map(|name| TopicName::new(name).expect("a name"));

    let worker = Worker::acquire(&client, &jobs, &[3, 7]).await;
    assert!(worker.held.iter().all(|it| it.count == 2), "{:?}", worker.held);
    let counter = client.admin().describe_any_group(COUNTER).await.expect("the group");
    let GroupType::Streams(counter) = counter.group_type else { panic!("{counter:?}") };
    let subtopologies = counter.topology.and_then(|it| it.subtopologies).expect("a topology");
    assert_eq!(
        subtopologies[0].state_changelog_topics[0].name.as_str(),
        "counter-counts-changelog"
    );
    assert_eq!(Counter::offset(&client, &jobs).await, Some(8));
    let delay = setting(&client, COUNTER, "streams.initial.rebalance.delay.ms").await;
    assert_eq!(delay.as_deref(), Some("0"));

    worker.leave(Reject, &[7]).await;
    let has_both =
        async || client.offset_bounds(&partition(&dead_letters, 0)).await.is_ok_and(|it| it.1 == 2);
    wait::until_async("Kafka's dead letter and ours", LIMIT, has_both).await.expect("in time");
    broker.stop().expect("a clean shutdown");
}

#[tokio::test]
async fn a_release_lists_the_lost_features_and_refuses_a_kafka_that_cannot_continue_the_groups() {
    let (mut broker, client, jobs) = with_jobs().await;
    // The topic does not exist, so the dead letter waits.
    set(&client, WORKERS, ("errors.deadletterqueue.topic.name", "dlq.missing")).await;
    Worker::acquire(&client, &jobs, &[0, 1, 2, 3, 4, 5, 6, 7]).await.leave(Reject, &[2]).await;
    Counter::join(broker.address(), &jobs).leave_at(1);
    set(&client, WORKERS, ("share.key.order", "true")).await;
    set(&client, WORKERS, ("share.delivery.delay.ms", "1000")).await;
    broker.stop().expect("a clean shutdown");
    for (kafka, code, expected) in [
        ("3.9", 1, r#"cannot load share groups or streams groups: "counter", "workers""#),
        ("4.3", 1, r#"are waiting for one: "workers""#),
        ("4.4", 0, r#"omitted           share.key.order of group "workers""#),
        ("4.4", 0, "warning           key order ends"),
        ("4.4", 0, "warning           delayed delivery ends"),
    ] {
        let found = dry_release(broker.properties(), kafka);
        assert!(found.0 == Some(code) && found.1.contains(expected), "{kafka}: {found:?}");
    }

    broker.restart().expect("a restart");
    let admin = TestClient::to(broker.address()).admin();
    admin.delete_groups(&[WORKERS, COUNTER]).await.expect("a response");
    broker.stop().expect("a clean shutdown");
    let found = dry_release(broker.properties(), "4.3");
    assert!(found.0 == Some(0) && found.1.contains("dead letters end"), "{found:?}");
    for (kafka, code) in [("3.9", 0), ("4.0", 1), ("4.1", 1), ("4.2", 0)] {
        let found = dry_release(broker.properties(), kafka);
        assert_eq!(found.0, Some(code), "the records of the deleted groups, {kafka}: {found:?}");
    }
}

#[tokio::test]
#[ignore = "slow: starts Kafka twice"]
async fn kafka_continues_both_types_of_groups_and_hands_them_back() {
    let (mut broker, client, jobs) = with_jobs().await;
    let node = broker.properties().clone();
    set(&client, WORKERS, ("share.delivery.count.limit", "10")).await;
    set(&client, WORKERS, ("share.record.ttl.ms", "86400000")).await;
    let mut expected_offsets = Vec::from_iter(0..8);
    let mut end = 8;
    // Each program releases the second record that it gets, and adds three.
    let mut run_clients = async || {
        let client = TestClient::to(node.address());
        Worker::acquire(&client, &jobs, &expected_offsets)
            .await
            .leave(Release, &expected_offsets[1..2])
            .await;
        assert_eq!(Counter::offset(&client, &jobs).await, (end > 8).then_some(end - 3));
        Counter::join(node.address(), &jobs).leave_at(end);
        write(&client, &jobs, 3).await;
        (expected_offsets, end) = (vec![expected_offsets[1], end, end + 1, end + 2], end + 3);
    };
    run_clients().await;
    for release in ["4.4.0", "4.3.1"] {
        broker.stop().expect("a clean shutdown");
        let kafka = KafkaRelease::install(release).expect("Kafka's jars");
        let mut running = return_to_kafka(&kafka, slice::from_ref(&node), release);
        run_clients().await;
        running[0].stop(LIMIT).expect("Kafka stops");
        adopt(&node, &[]);
        broker.restart().expect("a restart");
        run_clients().await;
    }
}

/// The records of deleted groups stay in `__consumer_offsets` until it is compacted.
#[tokio::test]
#[ignore = "slow: starts Kafka"]
async fn kafka_3_loads_the_offsets_once_such_groups_are_deleted() {
    let release = "3.9.1";
    let (mut broker, client, jobs) = with_jobs().await;
    Worker::acquire(&client, &jobs, &[0, 1, 2, 3, 4, 5, 6, 7]).await.leave(Release, &[]).await;
    Counter::join(broker.address(), &jobs).leave_at(1);
    client.admin().delete_groups(&[WORKERS, COUNTER]).await.expect("a response");
    let offsets = Committed::from([(partition(&jobs, 0), CommittedOffset::at(Offset(5)))]);
    for group in [WORKERS, COUNTER] {
        client.admin().commit_offsets(group, &offsets).await.expect("a commit");
    }
    broker.stop().expect("a clean shutdown");
    let kafka = KafkaRelease::install(release).expect("Kafka's jars");
    let running = return_to_kafka(&kafka, slice::from_ref(broker.properties()), release);
    for group in [WORKERS, COUNTER] {
        let found = TestClient::to(broker.address()).admin().committed_offsets(group).await;
        let found = found.map(|all| all.into_values().flatten().map(|it| it.offset).collect());
        assert_eq!(found.ok(), Some(vec![Offset(5)]), "{}", running[0].output_tail());
    }
}
