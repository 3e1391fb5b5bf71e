//! A group or a transactional id changes clusters only in a handover.

use client::producer::{ProducerOptions, Record};
use protocol::ids::TopicName;
use sapwood_tests::test_client::TestClient;

use super::Pair;

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn a_stopped_copy_prevents_the_switch_and_its_deletion_moves_no_offset() {
    let pair = Pair::start();
    pair.source.run("topic create doomed -p 1");
    ["a", "b", "c"].iter().for_each(|value| pair.source.write("orders", value));
    pair.source.commit("readers", "orders", 1);
    let pair = pair.link(&["join"]);
    pair.source.run("topic delete doomed -y");
    pair.here.refuses("link switch kafka --topic orders", "");
    pair.here.refuses("link switch kafka", "doomed");
    pair.here.awaits("link describe kafka", "the topic was");
    pair.here.commit("readers", "orders", 3);
    pair.here.commit("newer", "orders", 2);
    pair.here.run("topic delete doomed -y");
    pair.here.change("switch");
    assert_eq!(
        ["readers", "newer"].map(|group| pair.here.committed(group, "orders")),
        [Some(3), Some(2)]
    );
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn a_join_does_not_hide_the_offsets_of_a_local_group_without_members() {
    let pair = Pair::start().link(&[]);
    pair.here.run("topic create local -p 1");
    pair.here.write("local", "a");
    pair.here.commit("assigners", "local", 1);
    pair.here.refuses("link join kafka", "\"assigners\" in local");
    pair.here.run("link update kafka --exclude-group assigners");
    pair.here.change("join");
    assert_eq!(pair.here.committed("assigners", "local"), Some(1));
}

#[tokio::test]
#[ignore = "slow: starts Apache Kafka"]
async fn a_switch_back_does_not_revive_a_fenced_producer() {
    let pair = Pair::start().link(&["join"]);
    let here = TestClient::to(pair.broker.address());
    let start = async || {
        let options =
            ProducerOptions { transactional_id: Some("t".into()), ..ProducerOptions::default() };
        let producer = here.producer(options).expect("a producer");
        producer.init_transactions().await.expect("a producer id");
        producer
    };
    let _fenced = start().await;
    pair.here.change("switch");
    let current = start().await;
    pair.here.refuses("link switch-back kafka", "does not know their producers: \"t\"");
    current.begin_transaction().expect("a transaction");
    current
        .write(Record::new(TopicName::new("orders").expect("a name"), "a"))
        .await
        .expect("a record");
    current.commit_transaction().await.expect("the current instance is not fenced");
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn the_switch_warns_that_transactions_rule_out_switching_back() {
    let pair = Pair::start().link(&["join"]);
    pair.here.write("orders --txn t", "a");
    pair.here.awaits("topic consume orders -o start -e -q --read-committed", "a");
    let checks = pair.here.run("link switch kafka --dry-run --wait 1m");
    assert!(checks.contains("the link cannot switch back once"), "{checks}");
}
