//! The checks before the first change, and the dry run.

use super::records::{append, append_metadata, append_voters};
use super::{CLUSTER_ID, METADATA, adopt, contents, copy, node_with, server, three_nodes};
use protocol::kraft::{
    DelegationTokenRecord, MetadataRecord, PartitionRecord, TopicRecord, ZkMigrationStateRecord,
};
use sapwood_tests::process::{Properties, Sapwood, run_sapwood, write_numbers};
use serde_json::{Value, json};
use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::{chown, symlink};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use storage::disk::AnyDisk;
use tempfile::TempDir;
use uuid::Uuid;

/// Does a dry run, checks that it changes nothing, and returns its report.
fn dry_run(node: &Properties) -> Value {
    let before = contents(&node.log_dir());
    let output = server("adopt", node, &["--dry-run", "-o", "json"]);
    assert!(contents(&node.log_dir()) == before, "the dry run has changed the directory");
    let report: Value = serde_json::from_str(&output.out).expect("JSON");
    assert_eq!(output.code, Some(i32::from(report["ok"] == false)), "{report:#}");
    assert_eq!(report["adopted"], false);
    report
}

#[track_caller]
fn assert_finds(report: &Value, severity: &str, text: &str) {
    let problems = report["problems"].as_array().expect("a list");
    let is_match = |one: &Value| one["severity"] == severity && one.to_string().contains(text);
    assert!(problems.iter().any(is_match), "no {severity} with {text:?} in {report:#}");
}

/// Returns a message of format 1 without a key or a value.
fn old_message() -> Vec<u8> {
    let mut message = vec![0; 34];
    (message[11], message[16]) = (22, 1);
    message[12..16].copy_from_slice(&0xcc2f_79d9_u32.to_be_bytes());
    message[26..].fill(0xff);
    message
}

#[test]
fn a_dry_run_describes_the_node() {
    let dir = TempDir::new().expect("a directory");
    let [node, ..] = three_nodes(&dir);
    let report = dry_run(&node);
    assert_eq!(report["ok"], true, "{report:#}");
    let expected = json!({
        "metadata_version": "4.4-IV2", "cluster_id": CLUSTER_ID, "node_id": 1, "nodes": 3, "state": "stopped cleanly", "topics": 4,
        "partitions": 6, "local_partitions": 6, "local_groups": 1, "users": 1, "acls": 3, "quotas": 1,
    });
    for (key, value) in expected.as_object().expect("an object") {
        assert_eq!(&report["kafka"][key], value, "{key}");
    }
    let text = server("adopt", &node, &["--dry-run"]).out;
    let kept = "kept        4 topics, 6 partitions, 1 user, 3 ACLs, 1 quota, 0 delegation tokens\n";
    assert!(text.contains(kept) && text.contains("Nothing is copied"), "{text}");
}

#[test]
fn all_blockers_are_listed_at_once_and_a_real_run_changes_nothing() {
    let dir = TempDir::new().expect("a directory");
    let [_, mut node, _] = three_nodes(&dir);
    let data = node.log_dir();
    let _kafka = storage::dir::lock(&AnyDisk::OS, &data).expect("the lock");
    fs::write(data.join("rounds-0/00000000000000000000.log"), old_message()).expect("a segment");
    fs::rename(data.join("numbers-1"), data.join("numbers-1.0123-stray")).expect("a rename");
    node.set("principal.builder.class", "com.example.Builder")
        .set("metric.reporters", "com.example.Reporter")
        .set("storage.min.free.bytes", &i64::MAX.to_string());

    let report = dry_run(&node);
    assert_finds(&report, "refused", &format!("process {} holds its lock", std::process::id()));
    assert_finds(&report, "refused", "message format 0 or 1: rounds");
    assert_finds(&report, "refused", "ssl.principal.mapping.rules");
    assert_finds(&report, "refused", "is nearly full");
    assert_finds(&report, "warning", "metric.reporters");
    assert_finds(&report, "warning", "not replicas of this node: numbers-1.0123-stray");
    assert_finds(&report, "warning", "not in any log dir: numbers-1");
    let before = contents(&data);
    assert_eq!(server("adopt", &node, &["--yes"]).code, Some(1));
    assert!(contents(&data) == before, "a refused run has changed the directory");
}

/// Regression: the checks read only the first batch of a segment, and recovery truncated a later
/// message as damage.
#[test]
fn an_old_message_in_the_middle_of_a_segment_is_not_truncated() {
    let mut broker = Sapwood::start().expect("a broker");
    let address = broker.address().to_string();
    run_sapwood(&address, "topic create numbers --partitions 3").expect("a topic");
    write_numbers(&address, "numbers", 0..3).expect("a record in each partition");
    broker.stop().expect("a clean shutdown");
    let segment = broker.properties().log_dir().join("numbers-0/00000000000000000000.log");
    let bytes = [fs::read(&segment).expect("the segment"), old_message()].concat();
    fs::write(&segment, &bytes).expect("the segment");

    broker.restart().expect("it starts");
    broker.stop().expect("a clean shutdown");
    assert_eq!(fs::read(&segment).expect("the segment"), bytes);
    let output = broker.child().output();
    assert!(output.contains("records of message format 1 from offset 1 on"), "{output}");
}

#[test]
fn a_warning_needs_confirmation() {
    let dir = TempDir::new().expect("a directory");
    let [node, ..] = three_nodes(&dir);
    fs::remove_file(node.log_dir().join(".kafka_cleanshutdown")).expect("the marker");
    assert_finds(&dry_run(&node), "warning", "did not shut down cleanly");
    let unconfirmed = server("adopt", &node, &[]);
    assert_eq!(unconfirmed.code, Some(1));
    assert!(unconfirmed.err.contains("--yes"), "{}", unconfirmed.err);
    adopt(&node, &["--yes"]);
}

#[test]
fn a_directory_of_another_node_or_of_zookeeper_is_refused() {
    let dir = TempDir::new().expect("a directory");
    let node = node_with("4.4.0-stopped", dir.path());
    let with = |key: &str, value: &str| dry_run(node.clone().set(key, value));
    assert_finds(&with("node.id", "2"), "refused", "belongs to node 1, but node.id is 2");
    assert_finds(&with("cluster.id", "other"), "refused", "this node belongs to other");

    let file = node.log_dir().join("meta.properties");
    let identity = fs::read_to_string(&file).expect("the file");
    let replaced = format!("{identity}directory.id=4_4QedThQ2iamiPueYyk8Q\n");
    fs::write(&file, replaced).expect("the file");
    assert_finds(&dry_run(&node), "refused", "the log dir with directory.id=");
    fs::write(&file, "version=0\nbroker.id=1\n").expect("the file");
    assert_finds(&dry_run(&node), "refused", "ZooKeeper");

    let unused = node_with("4.4.0-formatted", &dir.path().join("unused"));
    assert_finds(&dry_run(&unused), "refused", "Kafka has never run with this directory");
}

#[test]
fn blockers_in_the_metadata_are_found_and_all_groups_are_counted() {
    let dir = TempDir::new().expect("a directory");
    let [_, _, node] = three_nodes(&dir);
    let topic_id = Uuid::from_u128(7 << 64);
    let partition = |partition_id, replicas: &[i32], isr: &[i32]| {
        let replicas = replicas.to_vec();
        let isr = isr.to_vec();
        MetadataRecord::Partition(PartitionRecord {
            topic_id,
            partition_id,
            replicas,
            isr,
            ..PartitionRecord::default()
        })
    };
    let token = DelegationTokenRecord {
        owner: "User:ada".into(),
        requester: "User:ada".into(),
        token_id: "token".into(),
        ..DelegationTokenRecord::default()
    };
    let records = [
        MetadataRecord::Topic(TopicRecord { name: "absent".into(), topic_id }),
        partition(0, &[3], &[3]),
        partition(1, &[9], &[9]),
        MetadataRecord::DelegationToken(token),
        MetadataRecord::ZkMigrationState(ZkMigrationStateRecord { zk_migration_state: 1 }),
    ];
    append_metadata(&node, &records);
    // The keys of a share group's and a streams group's metadata.
    let groups: [(&[u8], &[u8]); 2] =
        [(b"\0\x0b\0\x05share", b"\0"), (b"\0\x11\0\x07streams", b"\0")];
    append(&node.log_dir().join("__consumer_offsets-0"), false, &groups);

    let report = dry_run(&node);
    assert_finds(&report, "refused", "the migration from ZooKeeper is not finished");
    assert_finds(&report, "refused", "only in-sync replica is not in any log dir: absent-0");
    assert_finds(&report, "warning", "without an in-sync replica: absent-1");
    assert_finds(&report, "warning", "delegation.token.secret.key is not set");
    assert_eq!(report["kafka"]["local_groups"], 3);
    assert_eq!(report["kafka"]["delegation_tokens"], 1);
}

#[test]
fn blockers_in_the_directories_are_found() {
    let dir = TempDir::new().expect("a directory");
    let [mut node, ..] = three_nodes(&dir);
    let data = node.log_dir();
    let second = dir.path().join("second");
    fs::create_dir(&second).expect("a directory");
    copy(&data.join("numbers-2"), &second.join("numbers-2"));
    let identity = format!("version=1\nnode.id=1\ncluster.id={CLUSTER_ID}\n");
    fs::write(second.join("meta.properties"), identity).expect("the file");
    // Only root can change a file's owner. For any other user, the root directory is foreign.
    if chown(second.join("numbers-2"), Some(54_321), None).is_err() {
        symlink("/", second.join("foreign")).expect("a link");
    }
    // A controller of Kafka 3.3 takes no lock.
    let mut kafka = java_with(dir.path(), &data.join(METADATA).join("quorum-state"));
    node.set("log.dirs", &format!("{},{}", data.display(), second.display()));

    let output = server("adopt", &node, &["--dry-run", "-o", "json"]);
    let report: Value = serde_json::from_str(&output.out).expect("JSON");
    assert_finds(&report, "refused", "partitions in two log dirs: numbers-2");
    assert_finds(&report, "refused", "belongs to user");
    assert_finds(&report, "refused", &format!("process {} has opened a file in it", kafka.id()));
    kafka.wait().expect("it ends with its input");
}

/// Starts a shell under the name `java`, which keeps a file open until its input is closed.
fn java_with(dir: &Path, file: &Path) -> Child {
    symlink("/bin/sh", dir.join("java")).expect("a link");
    let mut java = Command::new(dir.join("java"));
    java.arg0("sh").args(["-c", "echo; read line"]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut java = java.stderr(File::open(file).expect("the file")).spawn().expect("a shell");
    java.stdout.as_mut().expect("a pipe").read_exact(&mut [0]).expect("it is running");
    java
}

/// A controller that knew no other one would bootstrap a cluster of its own, with a copy of the log
/// that may be outdated.
#[test]
fn a_controller_must_be_configured_with_all_voters() {
    let dir = TempDir::new().expect("a directory");
    let [mut node, ..] = three_nodes(&dir);
    node.remove("controller.quorum.voters")
        .set("controller.quorum.bootstrap.servers", "127.0.0.1:1");
    assert_finds(&dry_run(&node), "refused", "has 3 voters, but the configuration has 1");
    append_voters(&node, &[1, 2, 3, 4, 5]);
    assert_finds(&dry_run(&node), "refused", "has 5 voters, but the configuration has 1");
}

/// Sapwood would mistake Kafka's `.log.swap` for a swap whose old segments are gone, and keep these
/// segments and their indexes.
#[test]
fn an_interrupted_compaction_is_refused() {
    let dir = TempDir::new().expect("a directory");
    let [node, ..] = three_nodes(&dir);
    let segment = node.log_dir().join("rounds-0/00000000000000000000.log");
    fs::copy(&segment, segment.with_extension("log.swap")).expect("a copy");
    assert_finds(&dry_run(&node), "refused", "an interrupted compaction: rounds-0");
}
