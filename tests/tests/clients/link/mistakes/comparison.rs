//! Each step first compares both clusters, and refuses while a problem is known.

use client::producer::Record;
use protocol::ids::TopicName;
use sapwood_tests::process::{Properties, wait};
use sapwood_tests::test_client::TestClient;

use super::super::migration::LIMIT;
use super::{ClusterCli, Pair};

const WRITER: &str = "producers have written to the source since the switch";
const COMPACTED: &str = "topic create states -p 1 -c cleanup.policy=compact -c segment.ms=100 -c delete.retention.ms=100 \
                         -c min.cleanable.dirty.ratio=0";

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn a_topic_that_the_source_has_just_created_moves_with_the_link() {
    let pair = Pair::start().link();
    pair.source.run("topic create late -p 1");
    pair.source.write("late", "there");
    // The link has not seen the topic yet.
    pair.target.switch();
    pair.target.write("late", "here");
    pair.target.run("link finish kafka --yes");
    assert_eq!(pair.target.read("late"), "there here");
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn a_producer_that_stays_at_the_source_prevents_the_finish() {
    let mut pair = Pair::start().link();
    pair.target.switch();
    pair.source.write("orders", "late");
    pair.target.refuses("link finish kafka --yes", WRITER);
    // A transaction makes the log here the longer one.
    pair.target.write("orders --txn t", "transactional");
    pair.broker.kill();
    pair.broker.restart().expect("a restart");
    pair.target.refuses("link finish kafka --yes", WRITER);
    pair.target.awaits("link describe kafka", WRITER);
    let lost = pair.target.run("link finish kafka --yes --force");
    assert!(lost.contains(&format!("lost: {WRITER}: orders-0")), "{lost}");
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn a_setting_that_was_changed_just_before_the_switch_is_copied() {
    let pair = Pair::start().link();
    for value in ["123456789", "-1"] {
        pair.source.run(&format!("topic alter orders -c retention.ms={value}"));
        if value != "-1" {
            // The next periodic comparison is now ten seconds away.
            pair.target.awaits("topic config list orders", value);
        }
    }
    pair.target.switch();
    assert!(!pair.target.run("topic config list orders").contains("123456789"));
}

fn compact_often(properties: &mut Properties) {
    properties.set("log.cleaner.backoff.ms", "100");
}

/// Overwrites one key until compaction has removed everything below `offset`, markers included.
fn compact_beyond(side: &ClusterCli, offset: i64) -> bool {
    side.write("states --key filler", "filler");
    let first = side.run("topic consume states -o start -n 1 -q -f %o");
    first.parse::<i64>().expect("an offset") >= offset
}

#[tokio::test]
#[ignore = "slow: starts Apache Kafka"]
async fn a_copy_stops_if_compaction_has_removed_a_marker_that_it_lacks() {
    let pair = Pair::start_with(compact_often, |_| ());
    pair.source.run(COMPACTED);
    let mut pair = pair.link();
    let source = TestClient::to(pair.kafka.properties().address());
    let record = |value| Record::new(TopicName::new("states").expect("a name"), value).key(value);
    let producer = source.leave_open("t", record("aborted")).await.expect("a transaction");
    pair.target.awaits("topic offsets states -o json", ": 1");
    pair.broker.kill();
    producer.abort_transaction().await.expect("an abort");
    // Kafka needs one pass to remove the records, one to mark the marker, and one to remove it.
    for _ in 0..4 {
        let end = source
            .offset_bounds(&sapwood_tests::test_client::partition(&record("").topic, 0))
            .await
            .expect("the end")
            .1;
        wait::until_slowly("compaction", LIMIT, || compact_beyond(&pair.source, end).then_some(()))
            .expect("in time");
    }
    producer.begin_transaction().expect("a transaction");
    producer.write(record("committed")).await.expect("a record");
    producer.commit_transaction().await.expect("a commit");
    pair.broker.restart().expect("a restart");
    let has_settled = || {
        let read = super::output(
            &pair.target.0,
            "topic consume states -o start -e -q --read-committed --timeout 2s",
        );
        assert!(!read.out.contains("aborted"), "{read:#?}");
        pair.target
            .run("link describe kafka")
            .contains("the source has compacted partition 0")
            .then_some(())
    };
    wait::until_slowly("the copy to stop", LIMIT, has_settled).expect("in time");
    pair.target.refuses("link switch kafka", "copies have stopped");
}
