//! The ZooKeeper service, on the wire. The numbers are those of ZooKeeper's protocol.

mod hostile;
mod log;

use std::process::Command;

use client::admin::{CommittedOffset, NewTopic};
use protocol::ids::{Offset, TopicName};
use sapwood_tests::peers::FakeClock;
use sapwood_tests::process::lab::Lab;
use sapwood_tests::process::{Cluster, CmdOutput, Sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition};
use sapwood_tests::zookeeper::{EPHEMERAL, LIMIT, SEQUENTIAL, Session, ZkClient, address, enable};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::moving_groups::Counter;

const BAD_ARGUMENTS: i32 = -8;
const NO_NODE: i32 = -101;
const NO_AUTH: i32 = -102;
const BAD_VERSION: i32 = -103;
const NO_CHILDREN_FOR_EPHEMERALS: i32 = -108;
const NODE_EXISTS: i32 = -110;
const NOT_EMPTY: i32 = -111;

const CREATED: i32 = 1;
const DELETED: i32 = 2;
const DATA_CHANGED: i32 = 3;
const CHILDREN_CHANGED: i32 = 4;

fn broker() -> Sapwood {
    Sapwood::start_with(|properties| enable(properties.set("zookeeper.chroot", "/kafka")))
        .expect("a broker")
}

fn document(client: &mut ZkClient, path: &str) -> Value {
    serde_json::from_str(&client.get(path, false).expect(path)).expect("JSON")
}

#[test]
fn nodes_sessions_and_watches_follow_zookeepers_rules() {
    let broker = broker();
    let mut owner = ZkClient::to(&broker);
    let mut other = ZkClient::to(&broker);
    assert_eq!(owner.create("/a/b", "", 0), Err(NO_NODE));
    assert_eq!(other.exists("/a", true), Err(NO_NODE));
    assert_eq!(owner.create("/a", "one", 0), Ok("/a".into()));
    assert_eq!(other.event(), (CREATED, "/a".into()));
    assert_eq!(other.create("/a", "", 0), Err(NODE_EXISTS));

    assert_eq!(other.get("/kafka/a", true), Ok("one".into()));
    assert_eq!(owner.set("/a", "two", 1), Err(BAD_VERSION));
    assert_eq!(owner.set("/a", "two", 0), Ok(()));
    assert_eq!(owner.set("/a", "three", 1), Ok(()));
    assert_eq!(other.get("/a", false), Ok("three".into()));
    let events: Vec<_> = other.events.drain(..).collect();
    assert_eq!(events, [(DATA_CHANGED, "/kafka/a".to_owned())], "once, and before the new data");

    assert_eq!(owner.create("/a/n", "", EPHEMERAL | SEQUENTIAL), Ok("/a/n0000000000".into()));
    assert_eq!(owner.create("/kafka/a/", "", SEQUENTIAL), Ok("/kafka/a/0000000001".into()));
    assert_eq!(owner.create("/a/n0000000000/c", "", 0), Err(NO_CHILDREN_FOR_EPHEMERALS));
    assert_eq!(other.delete("/a"), Err(NOT_EMPTY));
    assert_eq!(other.children("/a", true), Ok("0000000001 n0000000000".into()));

    let session = owner.session.clone();
    let guessed = Session { password: vec![0; 16], ..session.clone() };
    assert!(ZkClient::attach(&broker, &guessed, 40_000).is_none());
    owner.close();
    assert_eq!(other.event(), (CHILDREN_CHANGED, "/a".into()));
    assert_eq!(other.children("/a", false), Ok("0000000001".into()));
    assert!(ZkClient::attach(&broker, &session, 40_000).is_none());
}

#[tokio::test]
async fn topics_and_offsets_are_those_of_the_cluster() {
    let broker = broker();
    let mut client = ZkClient::to(&broker);
    assert_eq!(document(&mut client, "/brokers/ids/1")["port"], broker.address().port());
    assert_eq!(client.children("/brokers/topics", true), Ok(String::new()));

    let config = r#"{"config":{"retention.ms":"777"}}"#;
    let one = r#"{"partitions":{"0":[1]}}"#;
    assert_eq!(client.create("/brokers/topics/t", one, 0), Err(BAD_ARGUMENTS));
    assert_eq!(client.set("/config/topics/t", config, -1), Err(NO_NODE));
    client.create("/config/topics/t", config, 0).expect("the settings");
    client.create("/brokers/topics/t", one, 0).expect("the topic");
    assert_eq!(client.event(), (CHILDREN_CHANGED, "/brokers/topics".into()));
    assert_eq!(document(&mut client, "/config/topics/t")["config"], json!({"retention.ms": "777"}));
    let two = r#"{"partitions":{"0":[1],"1":[1]}}"#;
    client.set("/brokers/topics/t", two, -1).expect("another partition");
    assert_eq!(document(&mut client, "/brokers/topics/t/partitions/1/state")["leader"], 1);

    let admin = TestClient::to(broker.address()).admin();
    let path = "/consumers/g/offsets/t/1";
    assert_eq!(client.get(path, false), Err(NO_NODE));
    assert_eq!(client.set(path, "many", -1), Err(BAD_ARGUMENTS));
    client.set(path, "42", -1).expect("a commit");
    let topic_partition = partition(&TopicName::new("t").expect("a name"), 1);
    let mut offsets = admin.committed_offsets("g").await.expect("offsets");
    let mut committed = offsets.remove(&topic_partition).flatten().expect("an offset");
    assert_eq!(committed.offset.get(), 42);
    committed.offset = committed.offset.next();
    admin.commit_offsets("g", &[(topic_partition, committed)].into()).await.expect("a commit");
    assert_eq!(client.get(path, false), Ok("43".into()));
    client.create("/consumers/g/ids", "", 0).expect("a node beside the offsets");
    assert_eq!(client.children("/consumers/g", false), Ok("ids offsets".into()));

    client.delete("/consumers/g/ids").expect("the node");
    assert_eq!(client.delete("/consumers/g"), Err(NOT_EMPTY));

    assert_eq!(client.create("/kafka-acl", "", 0), Err(NO_AUTH), "Kafka's ACLs are not stored");
    assert_eq!(client.delete("/brokers/topics/t"), Err(NO_AUTH));
    client.exists("/brokers/topics/t", true).expect("the topic");
    client.create("/admin/delete_topics/t", "", 0).expect("a deletion");
    assert_eq!(client.event(), (DELETED, "/brokers/topics/t".into()));
    assert_eq!(client.set(path, "44", -1), Ok(()), "a consumer outlives its topic");
}

#[tokio::test]
async fn share_groups_and_streams_groups_are_not_listed_as_consumers() {
    let broker = broker();
    let kafka = TestClient::to(broker.address());
    let mut client = ZkClient::to(&broker);
    let topic = kafka.create(NewTopic::new("t").partitions(1)).await.expect("a topic");
    let start = [(partition(&topic, 0), Offset::ZERO)].into();
    kafka.admin().alter_share_offsets("workers", &start).await.expect("a share group");
    Counter::join(broker.address(), &topic).leave_at(0);
    client.set("/consumers/old/offsets/t/0", "0", -1).expect("a commit");
    assert_eq!(client.children("/consumers", false), Ok("old".into()));
    assert_eq!(client.get("/consumers/workers/offsets/t/0", false), Err(NO_NODE));
    assert!(client.set("/consumers/workers/offsets/t/0", "1", -1).is_err());
}

/// Burrow discards offsets that seem old, and previously found no consumers, because all times
/// were 0.
#[tokio::test]
async fn an_offset_has_the_time_of_its_commit() {
    let broker = broker();
    let mut client = ZkClient::to(&broker);
    let admin = TestClient::to(broker.address()).admin();
    client.create("/config/topics/t", r#"{"config":{}}"#, 0).expect("the settings");
    client.create("/brokers/topics/t", r#"{"partitions":{"0":[1]}}"#, 0).expect("the topic");
    let path = "/consumers/g/offsets/t/0";
    // The first two times in a Stat are ctime and mtime.
    let times = |client: &mut ZkClient, path: &str| {
        let stat = client.call(3, |to| to.string(path).flag(false)).expect(path);
        [16, 24].map(|at| i64::from_be_bytes(stat[at..at + 8].try_into().expect("eight bytes")))
    };
    let now = |client: &mut ZkClient| {
        let created = client.create("/clock", "", SEQUENTIAL).expect("a stored node");
        times(client, &created)[1]
    };
    let topic_partition = partition(&TopicName::new("t").expect("a name"), 0);
    for is_current_client in [false, true] {
        let before = now(&mut client);
        if is_current_client {
            let offsets = [(topic_partition.clone(), CommittedOffset::at(Offset(2)))].into();
            admin.commit_offsets("g", &offsets).await.expect("a commit");
        } else {
            client.set(path, "1", -1).expect("a commit");
        }
        let after = now(&mut client);
        let [created, modified] = times(&mut client, path);
        assert!((before..=after).contains(&modified), "{modified} is not in {before}..={after}");
        assert_eq!(created, modified);
    }
}

#[test]
fn the_tutorials_command_creates_a_topic() {
    let broker = broker();
    let dir = TempDir::new().expect("a directory");
    CmdOutput::by_sapwood(&["install-shims", &dir.path().display().to_string()]).expect("shims");
    let port = address(&broker).port();
    let line = format!(
        "--create --zookeeper localhost:{port} --replication-factor 1 --partitions 8 --topic user1"
    );
    let mut script = Command::new(dir.path().join("kafka-topics.sh"));
    let printed = CmdOutput::by(script.args(line.split(' '))).expect("the script runs");
    assert_eq!(printed.out, "Created topic user1.\n", "{}", printed.err);
    let partitions = ZkClient::to(&broker).children("/brokers/topics/user1/partitions", false);
    assert_eq!(partitions, Ok("0 1 2 3 4 5 6 7".into()));
}

#[test]
#[ignore = "slow: needs a network namespace for the default ports"]
fn the_tutorials_command_works_as_typed_with_and_without_the_service() {
    let lab = Lab::start(1, |host, properties| {
        let everywhere = properties.get("listeners").replace(&host.ip().to_string(), "0.0.0.0");
        properties.set("listeners", &everywhere).set("zookeeper.listener", "0.0.0.0:2181");
    });
    let mut lab = lab.expect("the cluster starts");
    let machine = &mut lab.machines[0];
    let dir = TempDir::new().expect("a directory");
    CmdOutput::by_sapwood(&["install-shims", &dir.path().display().to_string()]).expect("shims");
    let mut script = Command::new(dir.path().join("kafka-topics.sh"));
    let line =
        "--create --zookeeper localhost:2181 --replication-factor 1 --partitions 8 --topic user1";
    script.args(line.split(' '));
    let printed = machine.run(|| CmdOutput::by(&mut script)).expect("the script runs");
    assert_eq!((printed.out.as_str(), printed.err.as_str()), ("Created topic user1.\n", ""));

    machine.kill().expect("the broker ends");
    machine.broker.configure(|properties| _ = properties.remove("zookeeper.listener"));
    machine.restart().expect("the broker returns");
    let printed = machine.run(|| CmdOutput::by(&mut script)).expect("the script runs");
    assert!(printed.err.contains("using --bootstrap-server localhost:9092"), "{}", printed.err);
    assert!(printed.out.contains("Topic 'user1' already exists."), "{}", printed.out);
}

#[tokio::test]
#[ignore = "slow: waits for offsets to expire"]
async fn offsets_from_zookeeper_clients_do_not_expire() {
    let clock = FakeClock::new().expect("a clock");
    let broker = Sapwood::start_in(clock.environment(), |properties| {
        properties.set("offsets.retention.minutes", "1");
        enable(properties.set("offsets.retention.check.interval.ms", "1000"));
    });
    let broker = broker.expect("a broker");
    let kafka = TestClient::to(broker.address());
    let topic = kafka.create(NewTopic::new("t").partitions(2)).await.expect("a topic");
    ZkClient::to(&broker).set("/consumers/g/offsets/t/0", "7", -1).expect("a commit");
    let ordinary = [(partition(&topic, 1), CommittedOffset::at(Offset(8)))].into();
    kafka.admin().commit_offsets("g", &ordinary).await.expect("a commit");

    clock.set(120).expect("the clock moves");
    let mut client = ZkClient::to(&broker);
    let is_gone = || (client.get("/consumers/g/offsets/t/1", false) == Err(NO_NODE)).then_some(());
    wait::until("the ordinary offset to expire", LIMIT, is_gone).expect("an expiry");
    assert_eq!(client.get("/consumers/g/offsets/t/0", false), Ok("7".into()));
}

#[test]
#[ignore = "slow: waits for a session to expire, and for a broker to fail"]
fn sessions_span_the_cluster_and_survive_the_loss_of_each_broker() {
    let mut cluster =
        Cluster::start_with(3, |_, properties| enable(properties)).expect("a cluster");
    let mut owner = ZkClient::to(&cluster.brokers[0]);
    owner.create("/owner", "first", EPHEMERAL).expect("a node");
    for lost in 0..3 {
        cluster.brokers[lost].kill();
        let next = &cluster.brokers[(lost + 1) % 3];
        owner = ZkClient::attach(next, &owner.session, 40_000).expect("the session lives");
        let mut rival = ZkClient::to(&cluster.brokers[(lost + 2) % 3]);
        assert_eq!(rival.create("/owner", "second", EPHEMERAL), Err(NODE_EXISTS));
        cluster.brokers[lost].restart().expect("the broker returns");
    }

    // A watch that was set on one broker fires on another for a change that the client has missed.
    owner.get("/owner", true).expect("the node");
    ZkClient::to(&cluster.brokers[1]).set("/owner", "changed", -1).expect("a change");
    let zxid = owner.session.zxid;
    owner = ZkClient::attach(&cluster.brokers[2], &owner.session, 40_000).expect("the session");
    owner.call(101, |to| to.long(zxid).int(1).string("/owner").int(0).int(0)).expect("the watch");
    assert_eq!(owner.event(), (DATA_CHANGED, "/owner".into()));

    let silent = ZkClient::attach(&cluster.brokers[0], &Session::default(), 4000);
    let mut silent = silent.expect("a session");
    silent.create("/silent", "", EPHEMERAL).expect("a node");
    owner.sync();
    owner.exists("/silent", true).expect("the node");
    assert_eq!(owner.event(), (DELETED, "/silent".into()));
    assert!(ZkClient::attach(&cluster.brokers[1], &silent.session, 4000).is_none());
}

#[tokio::test]
#[ignore = "slow: restarts a broker"]
async fn the_log_is_shortened_and_a_restart_restores_the_tree_from_its_snapshot() {
    let mut broker = broker();
    let mut client = ZkClient::to(&broker);
    client.create("/early", "kept", EPHEMERAL).expect("a node");
    client.create("/busy", "", 0).expect("a node");
    for _ in 0..30 {
        client.set("/busy", &"x".repeat(60_000), -1).expect("a change");
    }
    let log = partition(&TopicName::new("__zookeeper").expect("a name"), 0);
    let kafka = TestClient::to(broker.address());
    let is_short = async || kafka.offset_bounds(&log).await.is_ok_and(|(start, _)| start > 0);
    wait::until_async("a snapshot", LIMIT, is_short).await.expect("the log is shortened");
    client.set("/busy", "last", 30).expect("a change after the snapshot");

    broker.kill();
    broker.restart().expect("the broker returns");
    let mut client = ZkClient::attach(&broker, &client.session, 40_000).expect("the session");
    assert_eq!(client.get("/early", false), Ok("kept".into()));
    assert_eq!(client.get("/busy", false), Ok("last".into()));
}
