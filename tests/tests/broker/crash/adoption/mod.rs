//! `sapwood server adopt`, on directories that Apache Kafka has written. The soak tests in [`live`]
//! run Kafka itself.

mod checks;
mod kills;
mod live;
mod queues;
mod records;
mod release;

use super::apache_kafka::copy;
use super::restart::{contents, refused};
use sapwood_tests::process::{
    CmdOutput, Properties, Sapwood, free_port, has_each_number_once, run_sapwood, wait, workspace,
    write_numbers,
};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(120);
const METADATA: &str = "__cluster_metadata-0";
const KEPT: &str = "__cluster_metadata-0.kafka";
/// The id of the cluster in the fixture `4.4.0-cluster`.
const CLUSTER_ID: &str = "c2Fwd29vZC1hZG9wdGlvbg";

/// Copies a fixture, and returns the settings of a single node with it.
fn node_with(fixture: &str, home: &Path) -> Properties {
    fs::create_dir_all(home).expect("a directory");
    let mut properties = Properties::alone(home);
    copy(&fixture_path(fixture), &properties.log_dir());
    // The records of the fixtures age, and must not expire.
    properties.set("offsets.retention.minutes", "52560000");
    properties
}

fn fixture_path(name: &str) -> PathBuf {
    workspace().join("storage/tests/fixtures/kafka-dirs").join(name)
}

/// Returns the nodes of a Kafka 4.4.0 cluster whose topic `numbers` has the numbers below 30. Node
/// 1 was stopped before the others.
fn three_nodes(dir: &TempDir) -> [Properties; 3] {
    let controllers = [1, 2, 3].map(|id| (id, free_port()));
    let voters = controllers.map(|(id, port)| format!("{id}@127.0.0.1:{port}")).join(",");
    controllers.map(|(id, port)| {
        let home = dir.path().join(format!("node-{id}"));
        let mut node = node_with(&format!("4.4.0-cluster/node-{id}"), &home);
        let listeners = format!("PLAINTEXT://{},CONTROLLER://127.0.0.1:{port}", node.address());
        node.set("node.id", &id.to_string())
            .set("listeners", &listeners)
            .set("controller.quorum.bootstrap.servers", "")
            .set("controller.quorum.voters", &voters);
        node.enable_scram_and_acls();
        node
    })
}

/// Replaces `controller.quorum.voters` with `controller.quorum.bootstrap.servers`.
fn use_bootstrap_servers(node: &mut Properties) {
    let voters = node.get("controller.quorum.voters").split(',');
    let servers: Vec<&str> = voters.filter_map(|voter| voter.split('@').nth(1)).collect();
    let servers = servers.join(",");
    node.remove("controller.quorum.voters").set("controller.quorum.bootstrap.servers", &servers);
}

/// Runs `sapwood server COMMAND` with the node's configuration.
fn server(command: &str, node: &Properties, flags: &[&str]) -> CmdOutput {
    let file = node.write().expect("server.properties").display().to_string();
    let words = [&["server", command, "--config", &file], flags].concat();
    CmdOutput::by_sapwood(&words).expect("sapwood runs")
}

fn adopt(node: &Properties, flags: &[&str]) {
    let output = server("adopt", node, flags);
    assert_eq!(output.code, Some(0), "{}{}", output.out, output.err);
    assert!(output.out.contains("This node is adopted"), "{}", output.out);
}

/// Starts the nodes together, and waits until the brokers among them have all their replicas in
/// sync.
fn start_all(nodes: &[Properties]) -> Vec<Sapwood> {
    let started = std::thread::scope(|scope| {
        let start = |node: &Properties| {
            let node = node.clone();
            scope.spawn(move || Sapwood::start_from(node))
        };
        let threads: Vec<_> = nodes.iter().map(start).collect();
        threads.into_iter().map(|thread| thread.join().expect("no panic")).collect::<Vec<_>>()
    });
    let brokers: Vec<Sapwood> = started.into_iter().map(|one| one.expect("it starts")).collect();
    let address = brokers[0].address().to_string();
    wait::until_slowly("a healthy cluster", LIMIT, || run_sapwood(&address, "cluster health").ok())
        .expect("all replicas catch up");
    brokers
}

fn json(address: &str, words: &str) -> Value {
    let output = run_sapwood(address, &format!("{words} -o json")).expect("the command succeeds");
    serde_json::from_str(&output).expect("JSON")
}

/// Returns the contents of the files in a directory, in the order of their names.
fn files(dir: &Path) -> Vec<Vec<u8>> {
    contents(dir).into_values().collect()
}

#[test]
fn three_adopted_nodes_keep_records_offsets_passwords_and_permissions() {
    let dir = TempDir::new().expect("a directory");
    let nodes = three_nodes(&dir);
    for node in nodes.iter() {
        adopt(node, &[]);
    }
    let _brokers = start_all(&nodes);
    assert_keeps_everything(&nodes);
    for (node, id) in nodes.iter().zip(1..) {
        let kafkas = fixture_path(&format!("4.4.0-cluster/node-{id}")).join(METADATA);
        assert!(files(&node.log_dir().join(KEPT)) == files(&kafkas), "Kafka's log has changed");
    }
}

/// Checks a running cluster that was adopted from [`three_nodes`].
fn assert_keeps_everything(nodes: &[Properties]) {
    let address = nodes[0].address().to_string();

    // The topic also has a record of an aborted transaction.
    write_numbers(&address, "numbers", 30..60).expect("the old topic accepts records");
    wait::until("all numbers", LIMIT, || has_each_number_once(&address, "numbers", 60).ok())
        .expect("Kafka's records and the new ones");
    let group = json(&address, "group describe readers");
    let partitions = group[0]["partitions"].as_array().expect("partitions");
    let offsets: Vec<_> = partitions.iter().map(|one| one["committed_offset"].as_i64()).collect();
    assert_eq!(offsets, [Some(13), Some(11), Some(11)], "{group}");
    assert!(json(&address, "quota list").to_string().contains("ada"));

    let as_ada = |password: &str, words: &str| {
        let login = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=ada";
        run_sapwood(
            nodes[1].scram_address(),
            &format!("{words} {login} -X sasl.password={password}"),
        )
    };
    assert!(as_ada("hers", "topic list -o name").expect("she logs in").contains("numbers"));
    as_ada("his", "topic list").expect_err("the password is wrong");
    as_ada("hers", "acl list").expect_err("she has no rights on the cluster");
}

#[test]
#[ignore = "slow: starts three nodes"]
fn a_majority_forms_the_cluster_if_the_disk_with_the_longest_log_is_lost() {
    let dir = TempDir::new().expect("a directory");
    let mut nodes = three_nodes(&dir);
    nodes.iter_mut().for_each(use_bootstrap_servers);
    for node in nodes[..2].iter() {
        adopt(node, &[]);
    }
    fs::remove_dir_all(nodes[2].log_dir()).expect("the disk is lost");
    let _brokers = start_all(&nodes);
    assert_keeps_everything(&nodes);
}

#[test]
fn a_separate_metadata_dir_is_adopted() {
    let dir = TempDir::new().expect("a directory");
    let mut node = node_with("4.4.0-stopped", dir.path());
    let data = node.log_dir();
    let separate = dir.path().join("metadata");
    fs::create_dir(&separate).expect("a directory");
    fs::rename(data.join(METADATA), separate.join(METADATA)).expect("a rename");
    // Kafka before 3.7 writes no directory id.
    let identity = fs::read_to_string(data.join("meta.properties")).expect("the file");
    let lines = identity.split_inclusive('\n').filter(|line| !line.starts_with("directory.id"));
    fs::write(separate.join("meta.properties"), lines.collect::<String>()).expect("the file");
    assert!(server("adopt", &node, &[]).out.contains("has no metadata log"));

    node.set("metadata.log.dir", &separate.display().to_string());
    adopt(&node, &[]);
    assert!(separate.join(KEPT).is_dir() && !data.join(METADATA).exists());
    Sapwood::start_from(node.clone()).expect("it starts").stop().expect("a clean shutdown");
    let output = refused(node.remove("metadata.log.dir"));
    assert!(output.contains("the metadata log that was last in"), "{output}");
}

#[test]
fn a_single_node_keeps_its_cluster_id_and_is_adopted_only_once() {
    for fixture in ["3.9.1-stopped", "4.4.0-stopped"] {
        let dir = TempDir::new().expect("a directory");
        let node = node_with(fixture, dir.path());
        let identity = fs::read(node.log_dir().join("meta.properties")).expect("the file");
        adopt(&node, &[]);
        let mut broker = Sapwood::start_from(node.clone()).expect("it starts");
        run_sapwood(&broker.address().to_string(), "topic create numbers").expect("a topic");
        broker.stop().expect("a clean shutdown");
        assert_eq!(fs::read(node.log_dir().join("meta.properties")).expect("the file"), identity);

        let again = server("adopt", &node, &[]);
        assert_eq!(again.code, Some(1));
        assert!(again.out.contains("already belongs to Sapwood"), "{}", again.out);
        broker.restart().expect("it starts again");
        let topics = run_sapwood(&broker.address().to_string(), "topic list -o name");
        assert_eq!(topics.expect("the topics"), "numbers\n");
        broker.stop().expect("a clean shutdown");

        // Kafka's metadata is outdated now, and must not replace a lost log.
        fs::remove_dir_all(node.log_dir().join(METADATA)).expect("the log is removed");
        assert_eq!(server("adopt", &node, &[]).code, Some(1));
    }
}

/// The tests of `storage` cut the power at every step. This one checks what the operator sees.
#[test]
fn an_interrupted_adoption_prevents_a_start_until_it_is_repeated() {
    let dir = TempDir::new().expect("a directory");
    let node = node_with("4.4.0-stopped", dir.path());
    fs::rename(node.log_dir().join(METADATA), node.log_dir().join(KEPT)).expect("a rename");
    let output = refused(&node);
    assert!(output.contains("unfinished adoption"), "{output}");
    adopt(&node, &[]);
    adopt(&node, &[]);
    Sapwood::start_from(node).expect("it starts");
}

#[test]
fn an_adopted_broker_does_not_give_up_its_partitions_to_an_empty_cluster() {
    let controller = Sapwood::start_with(|node| {
        node.set("node.id", "9").set("cluster.id", CLUSTER_ID);
    });
    let controller = controller.expect("a new cluster");
    let dir = TempDir::new().expect("a directory");
    let mut node = node_with("4.4.0-cluster/node-1", dir.path());
    let key = "controller.quorum.bootstrap.servers";
    let listener = format!("PLAINTEXT://{}", node.address());
    node.set("process.roles", "broker")
        .set("listeners", &listener)
        .set(key, controller.properties().get(key));
    adopt(&node, &[]);
    let output = refused(&node);
    assert!(output.contains("none of the topics that this node has adopted"), "{output}");
    assert!(node.log_dir().join("numbers-0").is_dir());
}
