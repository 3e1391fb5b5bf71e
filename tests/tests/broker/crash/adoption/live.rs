//! Clusters that real releases of Kafka have just run, with an application that continues where it
//! left off.

use super::{LIMIT, adopt, server, start_all, use_bootstrap_servers};
use sapwood_tests::peers::{KafkaRelease, apache, java_classes};
use sapwood_tests::process::{
    Child, Properties, free_port, is_serving, run_checked, run_sapwood, wait,
};
use std::fs;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

const COMBINED: &str = "broker,controller";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Quorum {
    Static,
    Dynamic,
}

/// Returns the settings of nodes with these roles and a static quorum.
fn configure(dir: &Path, roles: &[&str]) -> Vec<Properties> {
    let brokers = roles.iter().filter(|role| role.contains("broker")).count();
    let replicas = brokers.to_string();
    let majority = brokers.div_ceil(2).to_string();
    let mut nodes = Vec::new();
    let mut voters = Vec::new();
    for (role, id) in roles.iter().zip(1..) {
        let home = dir.join(format!("node-{id}"));
        fs::create_dir(&home).expect("a directory");
        let mut node = Properties::alone(&home);
        let first = node.address().to_string();
        let second = format!("127.0.0.1:{}", free_port());
        match *role {
            "broker" => node.set("listeners", &format!("PLAINTEXT://{first}")),
            "controller" => {
                voters.push(format!("{id}@{first}"));
                node.set("listeners", &format!("CONTROLLER://{first}"))
                    .remove("advertised.listeners")
            }
            _ => {
                voters.push(format!("{id}@{second}"));
                node.set("listeners", &format!("PLAINTEXT://{first},CONTROLLER://{second}"))
            }
        };
        node.set("node.id", &id.to_string())
            .set("process.roles", role)
            .set("default.replication.factor", &replicas)
            .set("offsets.topic.replication.factor", &replicas)
            .set("transaction.state.log.replication.factor", &replicas)
            .set("min.insync.replicas", &majority)
            .set("log.cleaner.backoff.ms", "300")
            .set("log.cleaner.dedupe.buffer.size", "2097152")
            .set("metadata.log.max.record.bytes.between.snapshots", "2048")
            // The last of three controllers has no quorum, so Kafka would wait for five minutes.
            .set("controlled.shutdown.enable", &(id < 3).to_string())
            .remove("controller.quorum.bootstrap.servers")
            .enable_scram_and_acls();
        nodes.push(node);
    }
    for node in &mut nodes {
        node.set("controller.quorum.voters", &voters.join(","));
    }
    nodes
}

fn format_storage(kafka: &KafkaRelease, node: &mut Properties, quorum: Quorum) {
    if quorum == Quorum::Static {
        return kafka.format(node, &[]).expect("Kafka formats the node");
    }
    let voters = node.get("controller.quorum.voters").split(',').zip(["MQ", "Mg", "Mw"]);
    let voters: Vec<String> =
        voters.map(|(voter, id)| format!("{voter}:c2Fwd29vZC1kaXItMDAw{id}")).collect();
    use_bootstrap_servers(node);
    kafka
        .format(node, &["--initial-controllers", &voters.join(",")])
        .expect("Kafka formats the node");
}

fn brokers(nodes: &[Properties]) -> impl Iterator<Item = &Properties> {
    nodes.iter().filter(|node| node.get("process.roles").contains("broker"))
}

/// Starts Kafka, and waits until each broker lists itself.
fn start_kafka(kafka: &KafkaRelease, nodes: &[Properties]) -> Vec<Child> {
    let mut children: Vec<Child> =
        nodes.iter().map(|node| kafka.launch(node).expect("Java starts")).collect();
    let is_listed = |node: &Properties| {
        let listed = run_sapwood(&node.address().to_string(), "cluster brokers -o name");
        listed.is_ok_and(|listed| listed.lines().any(|id| id == node.get("node.id")))
    };
    let served = wait::until_slowly("Kafka to serve", 3 * LIMIT, || {
        assert!(children.iter_mut().all(|child| child.ended().is_none()), "Kafka has exited");
        brokers(nodes).all(|node| is_serving(node.address()) && is_listed(node)).then_some(())
    });
    served.expect("Kafka serves");
    children
}

/// Runs a round of `Application.java`, which checks its own results. It uses the features of the
/// cluster's first release.
pub(super) fn run_round(round: usize, nodes: &[Properties], release: &str) {
    let jars = apache::jars().expect("Kafka's jars");
    let classes = java_classes("adoption", "adoption", "Application", &jars).expect("it compiles");
    let mut java = Command::new("java");
    java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", &classes, "Application"]);
    java.arg(round.to_string()).arg(if release >= "4.0" { "classic,consumer" } else { "classic" });
    java.arg(nodes[0].address().to_string());
    if release >= "3.5" {
        java.arg(brokers(nodes).map(Properties::scram_address).collect::<Vec<_>>().join(","));
    }
    let output = run_checked("the application", &mut java, 2 * LIMIT);
    output.unwrap_or_else(|error| panic!("round {round}: {error:#}"));
}

/// Follows the steps of `docs/migrating/going-back.md`, and returns the processes of Kafka.
pub(super) fn return_to_kafka(
    kafka: &KafkaRelease,
    nodes: &[Properties],
    release: &str,
) -> Vec<Child> {
    let snapshot_name = |node: &Properties| {
        let output = server("release", node, &["--kafka", release]);
        assert_eq!(output.code, Some(0), "{}{}", output.out, output.err);
        let mut words = output.out.split(['/', ' ', '\n']);
        words.find(|word| word.contains(".checkpoint")).expect("a snapshot").to_owned()
    };
    let mut released: Vec<_> =
        nodes.iter().map(|node| (snapshot_name(node), node.clone())).collect();
    released.sort_by(|(one, _), (other, _)| other.cmp(one));
    let latest_first: Vec<Properties> = released.into_iter().map(|(_, node)| node).collect();
    latest_first.chunks(2).flat_map(|majority| start_kafka(kafka, majority)).collect()
}

/// Moves a cluster from Kafka to Sapwood and back, twice. Kafka is shut down before the first
/// adoption, and killed before the second.
fn there_and_back_twice(release: &str, roles: &[&str], quorum: Quorum) {
    let dir = TempDir::new().expect("a directory");
    let mut nodes = configure(dir.path(), roles);
    let kafka = KafkaRelease::install(release).expect("Kafka's jars");
    for node in nodes.iter_mut() {
        format_storage(&kafka, node, quorum);
    }
    let mut running = start_kafka(&kafka, &nodes);
    run_round(0, &nodes, release);
    for node in &nodes {
        let report = server("adopt", node, &["--dry-run"]).out;
        assert!(report.contains("is in use: process") && report.contains(" 4 topics"), "{report}");
    }
    for child in &mut running {
        child.stop(LIMIT).expect("Kafka stops");
    }

    for node in nodes.iter() {
        adopt(node, &[]);
    }
    let mut by_mistake = kafka.launch(&nodes[0]).expect("Java starts");
    by_mistake.wait(LIMIT).expect("Kafka exits");
    assert!(by_mistake.output().contains("owned-by-sapwood"), "{}", by_mistake.output_tail());

    // `sapwood server release` needs Kafka 3.6 or later.
    let later = release.max("3.6.2");
    let kafka = KafkaRelease::install(later).expect("Kafka's jars");
    for round in [1, 3] {
        for node in nodes.iter() {
            adopt(node, &["--yes"]);
        }
        let mut started = start_all(&nodes);
        run_round(round, &nodes, release);
        for node in &mut started {
            node.stop().expect("a clean shutdown");
        }
        let _killed_when_dropped = return_to_kafka(&kafka, &nodes, later);
        run_round(round + 1, &nodes, release);
    }
}

#[test]
#[ignore = "slow: starts Kafka three times"]
fn one_node_of_kafka_3_3_is_adopted_and_released_twice() {
    there_and_back_twice("3.3.2", &[COMBINED], Quorum::Static);
}

#[test]
#[ignore = "slow: starts Kafka three times"]
fn one_node_of_kafka_3_9_is_adopted_and_released_twice() {
    there_and_back_twice("3.9.1", &[COMBINED], Quorum::Dynamic);
}

#[test]
#[ignore = "slow: starts Kafka three times"]
fn one_node_of_kafka_4_0_is_adopted_and_released_twice() {
    there_and_back_twice("4.0.1", &[COMBINED], Quorum::Static);
}

#[test]
#[ignore = "slow: starts Kafka three times"]
fn one_node_of_kafka_4_3_is_adopted_and_released_twice() {
    there_and_back_twice("4.3.1", &[COMBINED], Quorum::Dynamic);
}

#[test]
#[ignore = "slow: starts Kafka three times"]
fn one_node_of_kafka_4_4_is_adopted_and_released_twice() {
    there_and_back_twice("4.4.0", &[COMBINED], Quorum::Dynamic);
}

#[test]
#[ignore = "slow: starts three nodes of Kafka three times"]
fn three_nodes_of_kafka_3_3_are_adopted_and_released_twice() {
    there_and_back_twice("3.3.2", &["broker", "broker", "controller"], Quorum::Static);
}

#[test]
#[ignore = "slow: starts three nodes of Kafka three times"]
fn three_nodes_of_kafka_3_9_are_adopted_and_released_twice() {
    there_and_back_twice("3.9.1", &[COMBINED; 3], Quorum::Static);
}

#[test]
#[ignore = "slow: starts three nodes of Kafka three times"]
fn three_nodes_of_kafka_4_0_are_adopted_and_released_twice() {
    there_and_back_twice("4.0.1", &["broker", "broker", "controller"], Quorum::Dynamic);
}

#[test]
#[ignore = "slow: starts three nodes of Kafka three times"]
fn three_nodes_of_kafka_4_3_are_adopted_and_released_twice() {
    there_and_back_twice("4.3.1", &[COMBINED; 3], Quorum::Dynamic);
}
