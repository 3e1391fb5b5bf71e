//! Starting after a clean shutdown, after a crash, with a torn tail, and on a directory that
//! belongs to another cluster or node.

use client::admin::NewTopic;
use client::producer::Record;
use protocol::ids::PartitionIndex;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use protocol::messages::{ListOffsetsRequest, OffsetForLeaderEpochRequest};
use protocol::{ErrorCode, StrBytes};
use sapwood_tests::process::{Properties, Sapwood, binary};
use sapwood_tests::test_client::TestClient;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
/// The exit code of a broker that could not start, as documented in the README.
const COULD_NOT_START: i32 = 1;

/// Starts a broker that must refuse to serve, and returns its output.
pub(super) fn refused(properties: &Properties) -> String {
    let mut child = Sapwood::launch(properties, Command::new(binary().expect("the binary")))
        .expect("sapwood starts");
    let status = child.wait(LIMIT).expect("sapwood exits by itself");
    assert_eq!(status.code(), Some(COULD_NOT_START), "it must not start: {}", child.output());
    child.output()
}

#[test]
fn a_second_broker_with_the_same_log_dir_refuses_to_start() {
    let mut broker = Sapwood::start().expect("a broker");
    let other = tempfile::tempdir().expect("a directory");
    let mut properties = Properties::alone(other.path());
    let log_dir = broker.properties().log_dir().display().to_string();
    properties.set("log.dirs", &log_dir);
    let output = refused(&properties);
    assert!(output.contains(&log_dir), "the directory is not named: {output}");
    broker.stop().expect("a clean shutdown of the first broker");
}

#[test]
fn a_broker_refuses_to_start_without_a_log_dir_but_finds_it_at_another_path() {
    let dir = tempfile::tempdir().expect("a directory");
    let at = |name: &str| dir.path().join(name).display().to_string();
    let mut properties = Properties::alone(dir.path());
    properties.set("log.dirs", &format!("{},{}", at("a"), at("b")));
    let mut broker = Sapwood::start_from(properties.clone()).expect("a broker with two log dirs");
    broker.stop().expect("a clean shutdown");
    properties.set("log.dirs", &at("a"));
    let output = refused(&properties);
    assert!(output.contains(&at("b")) && output.contains("log.dirs.lost="), "{output}");
    let id = output.split("log.dirs.lost=").nth(1).and_then(|rest| rest.split(' ').next());
    fs::rename(at("b"), at("c")).expect("move the log dir");
    properties.set("log.dirs", &format!("{},{}", at("a"), at("c")));
    let mut broker = Sapwood::start_from(properties.clone()).expect("the moved log dir is found");
    broker.stop().expect("a clean shutdown");
    properties.set("log.dirs.lost", id.expect("the id of the missing log dir"));
    let output = refused(&properties);
    assert!(output.contains("that log dir is present"), "{output}");
    properties.set("log.dirs", &at("a"));
    let mut broker = Sapwood::start_from(properties).expect("a broker with one log dir");
    broker.stop().expect("a clean shutdown");
}

/// Previously, the broker looked for the metadata in the wrong directory, found no topics, and set
/// all partitions aside as strays.
#[tokio::test]
async fn log_dirs_can_be_reordered_but_a_broker_refuses_to_start_without_its_metadata() {
    let dir = tempfile::tempdir().expect("a directory");
    let at = |name: &str| dir.path().join(name).display().to_string();
    let mut properties = Properties::alone(dir.path());
    properties.set("log.dirs", &format!("{},{}", at("a"), at("b")));
    let mut broker = Sapwood::start_from(properties.clone()).expect("a broker with two log dirs");
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("kept").partitions(2)).await.expect("the topic");
    client.write([Record::new(topic.clone(), "x")]).await.expect("a record");
    broker.stop().expect("a clean shutdown");
    // Reverse the order, and put an empty directory first.
    properties.set("log.dirs", &format!("{},{},{}", at("c"), at("b"), at("a")));
    let mut broker = Sapwood::start_from(properties.clone()).expect("any order of log dirs");
    let read =
        TestClient::to(broker.address()).read_all(&topic, 2).await.expect("the topic is read");
    assert_eq!(read.values().map(Vec::len).sum::<usize>(), 1);
    broker.stop().expect("a clean shutdown");
    properties.set("metadata.log.dir", &at("b"));
    let output = refused(&properties);
    assert!(output.contains(&at("a")) && output.contains("metadata.log.dir"), "{output}");
    assert!(dir.path().join("a/kept-0").exists() || dir.path().join("b/kept-0").exists());
}

#[tokio::test]
async fn the_partitions_of_a_new_topic_are_spread_over_the_log_dirs() {
    let dir = tempfile::tempdir().expect("a directory");
    let dirs = ["a", "b", "c"].map(|name| dir.path().join(name).display().to_string());
    let mut properties = Properties::alone(dir.path());
    properties.set("log.dirs", &dirs.join(","));
    let broker = Sapwood::start_from(properties).expect("a broker with three log dirs");
    let client = TestClient::to(broker.address());
    client.create(NewTopic::new("spread").partitions(6)).await.expect("the topic");
    let partitions = |log_dir: &String| {
        let subdirs = fs::read_dir(log_dir).expect("the directory").flatten();
        let names = subdirs.map(|subdir| subdir.file_name());
        names.filter(|name| name.to_string_lossy().starts_with("spread-")).count()
    };
    assert_eq!(dirs.each_ref().map(partitions), [2, 2, 2]);
}

#[tokio::test]
async fn a_partition_that_could_not_be_opened_is_not_reported_as_unknown() {
    let mut broker = Sapwood::start().expect("a broker");
    let client = TestClient::to(broker.address());
    client.create(NewTopic::new("shut").partitions(1)).await.expect("the topic");
    broker.stop().expect("a clean shutdown");
    let log = broker.properties().log_dir().join("shut-0/00000000000000000000.log");
    fs::remove_file(&log).expect("the segment's file");
    fs::create_dir(&log).expect("put a directory in its place");
    broker.restart().expect("the broker starts without the broken log");
    let client = TestClient::to(broker.address());
    let answer = |topic, index| earliest(&client, topic, index);
    assert_eq!(answer("shut", 0).await, ErrorCode::NotLeaderOrFollower.code());
    assert_eq!(answer("shut", 1).await, ErrorCode::UnknownTopicOrPartition.code());
    assert_eq!(answer("never", 0).await, ErrorCode::UnknownTopicOrPartition.code());
}

/// A consumer at the end of an idle partition sends OffsetForLeaderEpoch after a restart.
/// Previously, it mistook an "unknown" response for log truncation, and reset its position to the
/// end, skipping new records.
#[tokio::test]
async fn an_epoch_without_records_ends_at_the_log_end_offset() {
    const LATEST: i64 = -1;
    let mut broker = Sapwood::start().expect("a broker");
    let topic = TestClient::to(broker.address()).create(NewTopic::new("quiet").partitions(2)).await;
    let record = Record::new(topic.expect("the topic"), "x").partition(PartitionIndex(0));
    TestClient::to(broker.address()).write([record]).await.expect("one partition has a record");
    for _ in 0..2 {
        broker.stop().expect("a clean shutdown");
        broker.restart().expect("the broker restarts in a new epoch");
    }
    let client = TestClient::to(broker.address());
    for (index, end) in [(0, 1), (1, 0)] {
        let epoch = listed(&client, "quiet", index, LATEST).await.leader_epoch - 1;
        let wanted = OffsetForLeaderPartition::default()
            .with_partition(index)
            .with_current_leader_epoch(-1)
            .with_leader_epoch(epoch);
        let topic = OffsetForLeaderTopic::default()
            .with_topic(StrBytes::from_static_str("quiet").into())
            .with_partitions(vec![wanted]);
        let request = OffsetForLeaderEpochRequest::default().with_topics(vec![topic]);
        let connection = client.cluster().any().await.expect("a connection");
        let answer = connection.call(&request).await.expect("an answer");
        let answer = &answer.topics[0].partitions[0];
        assert!(answer.leader_epoch <= epoch && answer.end_offset == end, "{epoch}: {answer:?}");
    }
}

/// The error code of a request for a partition's first offset.
async fn earliest(client: &TestClient, topic: &'static str, index: i32) -> i16 {
    const EARLIEST: i64 = -2;
    listed(client, topic, index, EARLIEST).await.error_code
}

/// The ListOffsets response for a partition.
async fn listed(
    client: &TestClient,
    topic: &'static str,
    index: i32,
    timestamp: i64,
) -> ListOffsetsPartitionResponse {
    let partition = ListOffsetsPartition::default()
        .with_partition_index(index)
        .with_current_leader_epoch(-1)
        .with_timestamp(timestamp);
    let topic = ListOffsetsTopic::default()
        .with_name(StrBytes::from_static_str(topic).into())
        .with_partitions(vec![partition]);
    let request =
        ListOffsetsRequest::default().with_replica_id((-1).into()).with_topics(vec![topic]);
    let connection = client.cluster().any().await.expect("a connection");
    let mut answer = connection.call(&request).await.expect("an answer");
    answer.topics.remove(0).partitions.remove(0)
}

/// The contents of all files below a directory.
pub(super) fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(dir).expect("the directory").flatten() {
        let path = entry.path();
        if path.is_dir() {
            files.extend(contents(&path))
        } else {
            files.insert(path.clone(), fs::read(&path).expect("read the file"));
        }
    }
    files
}

/// A broker that was shut down cleanly, and its settings.
fn stopped() -> (Sapwood, Properties) {
    let mut broker = Sapwood::start().expect("a broker");
    let properties = broker.properties().clone();
    broker.stop().expect("a clean shutdown");
    (broker, properties)
}

#[test]
fn a_log_dir_of_another_cluster_is_refused_and_left_unchanged() {
    let (mut broker, mut properties) = stopped();
    let log_dir = properties.log_dir();
    let before = contents(&log_dir);
    let meta = String::from_utf8_lossy(&before[&log_dir.join("meta.properties")]).into_owned();
    let ours = meta.lines().find_map(|line| line.strip_prefix("cluster.id="));
    let ours = ours.expect("meta.properties names the cluster");
    properties.set("cluster.id", "another-cluster");
    let output = refused(&properties);
    for named in [ours, "another-cluster", &log_dir.display().to_string()] {
        assert!(output.contains(named), "{named} is not named: {output}");
    }
    assert_eq!(contents(&log_dir), before, "files of the other cluster were changed");
    broker.restart().expect("the owner of the directory starts");
}

#[test]
fn a_log_dir_of_another_node_is_refused_and_left_unchanged() {
    let (_dir, mut properties) = stopped();
    let before = contents(&properties.log_dir());
    properties.set("node.id", "77");
    let output = refused(&properties);
    assert!(output.contains("77"), "the other node is not named: {output}");
    assert_eq!(contents(&properties.log_dir()), before, "files of the other node were changed");
}
