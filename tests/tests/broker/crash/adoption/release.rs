//! `sapwood server release` on a node that was just adopted, and after an interruption.
//! [`super::live`] has the round trips.

use super::live::{return_to_kafka, run_round};
use super::{LIMIT, adopt, contents, node_with, server, start_all, three_nodes};
use client::admin::NewTopic;
use client::producer::Record;
use protocol::ids::{PartitionIndex, TimestampMs};
use sapwood_tests::peers::KafkaRelease;
use sapwood_tests::peers::apache::ApacheKafka;
use sapwood_tests::process::{Properties, Sapwood, run_sapwood, sapwood_command, wait};
use sapwood_tests::raw_client::{RawClient, member};
use sapwood_tests::test_client::TestClient;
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

#[test]
fn a_release_keeps_the_schemas_and_asks_for_another_registry() {
    let mut broker = Sapwood::start().expect("a broker");
    let at = broker.address().to_string();
    let schema = broker.properties().dir().join("a.avsc");
    fs::write(&schema, r#"{"type": "fixed", "name": "Key", "size": 8}"#).expect("a file");
    run_sapwood(&at, "cluster config set schema.registry.enable=true").expect("a registry");
    run_sapwood(&at, &format!("schema register orders-key {}", schema.display())).expect("an id");
    broker.stop().expect("a clean shutdown");
    let segment = broker.properties().log_dir().join("_schemas-0/00000000000000000000.log");
    let before = fs::read(&segment).expect("the segment");
    let key = r#"{"keytype":"SCHEMA","subject":"orders-key","version":1,"magic":1}"#;
    assert!(String::from_utf8_lossy(&before).contains(key), "the key has Confluent's format");

    let report = release(broker.properties(), "4.3");
    for (label, text) in [
        ("omitted", "schema.registry.enable"),
        ("warning", "start another one on the topic _schemas"),
    ] {
        assert!(report.lines().any(|it| it.starts_with(label) && it.contains(text)), "{report}");
    }
    assert_eq!(fs::read(&segment).expect("the segment"), before);
}

/// ext4 commits the length of a file before its data, so a power cut leaves zeros in an index.
#[tokio::test]
async fn a_release_leaves_no_index_that_a_power_cut_has_damaged() {
    type Corruption = fn(&mut Vec<u8>);
    let corruptions: [(&str, Corruption); 8] = [
        ("timeindex", |_| ()),
        ("timeindex", |bytes| bytes.fill(0)),
        ("timeindex", |bytes| *bytes = vec![0; 12]),
        ("timeindex", |bytes| bytes[24..48].fill(0)),
        ("timeindex", |bytes| bytes.truncate(24)),
        ("timeindex", Vec::clear),
        ("index", |bytes| bytes.fill(0)),
        ("index", |bytes| bytes.extend([0; 8])),
    ];
    let mut broker = Sapwood::start().expect("a broker");
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("logs").partitions(8)).await.expect("a topic");
    for time in (wait::wall_ms()..).take(8) {
        let record = |index| Record {
            timestamp: Some(TimestampMs(time)),
            ..Record::new(topic.clone(), "x".repeat(5000)).partition(PartitionIndex(index))
        };
        client.write((0..8).map(record)).await.expect("the records are written");
    }
    broker.stop().expect("a clean shutdown");
    let dir = broker.properties().log_dir();
    let path = |index, kind| dir.join(format!("logs-{index}/00000000000000000000.{kind}"));
    for (index, (kind, corrupt)) in corruptions.iter().enumerate() {
        let mut bytes = fs::read(path(index, *kind)).expect("the index");
        corrupt(&mut bytes);
        fs::write(path(index, *kind), bytes).expect("the index");
    }
    let report = release(broker.properties(), "4.3");
    for index in 0..8 {
        let kept = ["index", "timeindex"].map(|kind| path(index, kind).exists());
        assert_eq!(kept, [index == 0; 2], "partition {index}");
    }
    assert!(report.contains("the incomplete indexes of 7 segments"), "{report}");
}

#[test]
#[ignore = "slow: starts three nodes twice"]
fn a_node_that_was_released_alone_is_not_told_to_empty_its_disk() {
    let dir = TempDir::new().expect("a directory");
    let nodes = three_nodes(&dir);
    for node in nodes.iter() {
        adopt(node, &[]);
    }
    let mut brokers = start_all(&nodes);
    for broker in brokers.iter_mut() {
        _ = broker.stop().expect("a clean shutdown");
    }
    release(&nodes[0], "4.4");
    adopt(&nodes[0], &["--yes"]);
    let _others = [1, 2].map(|at| {
        Sapwood::launch(&nodes[at], sapwood_command().expect("the binary")).expect("a node")
    });
    let mut alone =
        Sapwood::launch(&nodes[0], sapwood_command().expect("the binary")).expect("a node");
    alone.wait(LIMIT).expect("the node exits");
    // The first start may have waited for the others, as a node with an empty disk.
    let output = alone.output();
    let (_, output) = output.rsplit_once("SIGTERM").expect("the first start has ended");
    assert!(output.contains("keep this disk") && !output.contains("empty disk"), "{output}");
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn a_member_of_the_consumer_protocol_survives_the_adoption() {
    let mut kafka = ApacheKafka::start_with(|properties| {
        properties.set("offsets.topic.num.partitions", "1");
    });
    let kafka = kafka.as_mut().expect("Apache Kafka");
    let address = kafka.properties().address();
    assert_eq!(
        RawClient::connect(address)
            .join(&member("readers").with_rack_id(Some("a-rack".into())))
            .error_code,
        0
    );
    kafka.stop().expect("a clean shutdown");
    adopt(kafka.properties(), &[]);
    let mut broker = Sapwood::start_from(kafka.properties().clone()).expect("a broker");
    let group = super::json(&address.to_string(), "group describe readers");
    assert_eq!(group[0]["member_count"], 1, "{group:#}");
    assert!(!broker.child().output().contains("skip"), "{}", broker.child().output());
}

/// The application has a group with the consumer protocol, so `__consumer_offsets` has records that
/// this release does not know.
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

    let _killed_when_dropped = return_to_kafka(&kafka, nodes, "3.8");
    run_round(1, nodes, "3.8");
}
