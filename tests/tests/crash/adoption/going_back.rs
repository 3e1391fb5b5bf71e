//! `sapwood server release` on a single node: undoing an adoption, and an application that continues on earlier releases of Kafka.

use super::live::run_round;
use super::{LIMIT, adopt, contents, node_with, secure, server};
use sapwood_tests::peers::{KafkaRelease, apache};
use sapwood_tests::process::{Properties, Sapwood, run_sapwood, wait_until_serving};
use std::fs;
use std::path::Path;
use std::slice;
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

/// Runs the application and a group with the consumer protocol on Sapwood, and releases the node. Returns the report.
fn use_and_release(node: &Properties, kafka: &str) -> String {
    let mut broker = Sapwood::start_from(node.clone()).expect("a broker");
    run_round(0, slice::from_ref(node), true);
    let consume = format!(
        "--bootstrap-server {} --topic numbers --group modern --from-beginning --max-messages 5 --command-property group.protocol=consumer",
        node.address()
    );
    let words: Vec<&str> = consume.split(' ').collect();
    apache::run_tool("org.apache.kafka.tools.consumer.ConsoleConsumer", &words).expect("records");
    broker.stop().expect("a clean shutdown");
    release(node, kafka)
}

fn continues_on(version: &str) {
    let kafka = KafkaRelease::install(version).expect("Kafka's jars");
    let dir = TempDir::new().expect("a directory");
    let mut node = Properties::alone(dir.path());
    secure(&mut node);
    if version < "3.9" {
        let voter = format!("1@{}", node.get("controller.quorum.bootstrap.servers"));
        node.set("controller.quorum.voters", &voter).remove("controller.quorum.bootstrap.servers");
    }
    let report = use_and_release(&node, version);

    let snapshot = report.lines().find_map(|line| line.strip_prefix("snapshot")).expect("a path");
    let (snapshot, pending) = (Path::new(snapshot.trim()), format!("{}.release", snapshot.trim()));
    fs::rename(snapshot, pending).expect("the last step is undone");
    let mut early = kafka.launch(&node).expect("Java");
    early.wait(LIMIT).expect("Kafka refuses a half-released node");
    assert!(early.output().contains("Inconsistent snapshot state"), "{}", early.output_tail());
    assert!(release(&node, version).contains("An earlier release was interrupted"));

    let child = kafka.launch(&node).expect("Java");
    assert!(wait_until_serving(node.address(), LIMIT).is_ok(), "{}", child.output_tail());
    run_round(1, slice::from_ref(&node), true);
    let group = run_sapwood(&node.address().to_string(), "group describe modern");
    assert!(group.as_ref().is_ok_and(|group| group.contains("numbers")), "{group:?}");
}

#[test]
#[ignore = "slow: runs Kafka 3.6"]
fn an_application_continues_on_kafka_3_6() {
    continues_on("3.6.2");
}

#[test]
#[ignore = "slow: runs Kafka 3.9"]
fn an_application_continues_on_kafka_3_9() {
    continues_on("3.9.1");
}

#[test]
#[ignore = "slow: runs Kafka 4.0"]
fn an_application_continues_on_kafka_4_0() {
    continues_on("4.0.1");
}

#[test]
#[ignore = "slow: runs Kafka 4.3"]
fn an_application_continues_on_kafka_4_3() {
    continues_on("4.3.1");
}
