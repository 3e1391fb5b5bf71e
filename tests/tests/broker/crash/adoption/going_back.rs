//! `sapwood server release` on a node that was just adopted, and after an interruption. [`super::live`] has the round trips.

use super::live::{go_back, run_round};
use super::{LIMIT, adopt, contents, node_with, server};
use sapwood_tests::peers::KafkaRelease;
use sapwood_tests::process::{Properties, Sapwood};
use std::{fs, slice};
use tempfile::TempDir;

/// Releases a node, and returns the report.
fn release(node: &Properties, kafka: &str) -> String {
    let output = server("release", node, &["--kafka", kafka]);
    assert_eq!(output.code, Some(0), "{}{}", output.out, output.err);
    output.out
}

#[test]
fn releasing_a_node_that_has_not_run_since_its_adoption_restores_every_file() {
    let dir = TempDir::new().expect("a directory");
    let node = node_with("4.4.0-stopped", dir.path());
    fs::write(node.log_dir().join(".lock"), "").expect("the lock file");
    let before = contents(&node.log_dir());
    adopt(&node, &[]);
    assert!(release(&node, "4.4").contains("Kafka's own metadata log applies"));
    assert_eq!(contents(&node.log_dir()), before);
}

/// The application has a group with the consumer protocol, so `__consumer_offsets` has records that this release does not know.
#[test]
#[ignore = "slow: runs Kafka 3.8"]
fn an_older_kafka_refuses_a_half_released_node_and_serves_it_once_the_release_is_repeated() {
    let kafka = KafkaRelease::install("3.8.1").expect("Kafka's jars");
    let dir = TempDir::new().expect("a directory");
    let mut node = Properties::alone(dir.path());
    let voter = format!("1@{}", node.get("controller.quorum.bootstrap.servers"));
    node.set("controller.quorum.voters", &voter)
        .remove("controller.quorum.bootstrap.servers")
        .enable_scram_and_acls();
    let nodes = slice::from_ref(&node);
    let mut broker = Sapwood::start_from(node.clone()).expect("a broker");
    run_round(0, nodes, "4.4");
    broker.stop().expect("a clean shutdown");

    let report = release(&node, "3.8");
    let snapshot = report.lines().find_map(|line| line.strip_prefix("snapshot"));
    let snapshot = snapshot.expect("a path").trim();
    fs::rename(snapshot, format!("{snapshot}.release")).expect("the last step is undone");
    let mut early = kafka.launch(&node).expect("Java");
    early.wait(LIMIT).expect("Kafka exits");
    assert!(early.output().contains("Inconsistent snapshot state"), "{}", early.output_tail());

    let _killed_when_dropped = go_back(&kafka, nodes, "3.8");
    run_round(1, nodes, "3.8");
}
