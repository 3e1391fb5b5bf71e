//! The consumers and tools that find everything through ZooKeeper: those of Kafka 0.8.2 and 2.8,
//! Logstash's old input, and Storm's spout.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::ops::Range;
use std::process::Command;
use std::time::Duration;

use client::admin::{CommittedOffset, NewTopic};
use client::producer::Record;
use protocol::ids::{Offset, PartitionIndex, TopicName};
use sapwood_tests::peers::{Peer, apache, maven};
use sapwood_tests::process::{Child, Cluster, Sapwood, run_checked, wait};
use sapwood_tests::test_client::{TestClient, partitions_of};
use sapwood_tests::zookeeper::{ZkClient, address, enable};
use tempfile::{NamedTempFile, TempDir};

const LIMIT: Duration = Duration::from_secs(120);
const KAFKA_0_8: &str = "kafka_2.11:0.8.2.2";
const KAFKA_2_8: &str = "kafka_2.13:2.8.2";

/// Returns the command that runs a class of this release. The line has the class and its arguments.
fn tool(release: &str, line: &str) -> Command {
    let name = format!("zookeeper-{}", release.replace(':', "-"));
    let jars = maven(&name, &[&format!("org.apache.kafka:{release}")]).expect("Kafka's jars");
    let mut java = Command::new("java");
    java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp"]);
    java.arg(format!("{}/*", jars.display())).args(line.split(' '));
    java
}

/// Runs an admin tool with `--zookeeper`, and returns its output.
fn administer(release: &str, zookeeper: &str, line: &str) -> String {
    let mut command = tool(release, &format!("kafka.admin.{line} --zookeeper {zookeeper}"));
    run_checked(line, &mut command, LIMIT).expect(line)
}

fn assert_has(output: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| output.contains(part)), "{parts:?} in {output}");
}

#[test]
#[ignore = "slow: starts a JVM for each command"]
fn the_topic_tools_of_kafka_0_8_and_2_8_administer_topics() {
    let broker = Sapwood::start_with(|it| enable(it.set("zookeeper.chroot", "/kafka")));
    let broker = broker.expect("a broker");
    for (release, chroot) in [(KAFKA_0_8, ""), (KAFKA_2_8, "/kafka")] {
        let zookeeper = format!("localhost:{}{chroot}", address(&broker).port());
        let topics = |line: &str| administer(release, &zookeeper, &format!("TopicCommand {line}"));
        let create = "--create --replication-factor 1 --partitions 8 --topic user1";
        assert_has(&topics(&format!("{create} --config flush.ms=9")), &["Created topic"]);
        topics("--alter --topic user1 --partitions 9 --config retention.ms=777");
        let described = topics("--describe --topic user1");
        assert_has(&described, &["flush.ms=9", "retention.ms=777", "Partition: 8\tLeader: 1"]);
        assert_has(&topics("--delete --topic user1"), &["is marked for deletion"]);
        let listed = topics("--list");
        assert!(!listed.contains("user1") && !listed.contains("__zookeeper"), "{listed}");
    }
}

#[tokio::test]
#[ignore = "slow: starts a JVM for each command"]
async fn the_tools_of_kafka_2_8_move_replicas_elect_leaders_and_change_settings() {
    let cluster = Cluster::start_with(3, |_, properties| enable(properties)).expect("a cluster");
    let zookeeper = address(&cluster.brokers[1]).to_string();
    let run = |line: &str| administer(KAFKA_2_8, &zookeeper, line);
    run("TopicCommand --create --topic t --replica-assignment 1:2");
    run("ConfigCommand --alter --entity-type topics --entity-name t --add-config flush.ms=9");

    let plan = NamedTempFile::new().expect("a file");
    let moves = r#"{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[3,1]}]}"#;
    fs::write(&plan, moves).expect("the plan");
    let reassign =
        format!("ReassignPartitionsCommand --reassignment-json-file {}", plan.path().display());
    run(&format!("{reassign} --execute"));
    let is_moved =
        || run(&format!("{reassign} --verify")).contains("t-0 is complete").then_some(());
    wait::until("the reassignment", LIMIT, is_moved).expect("the replicas move");
    run("PreferredReplicaLeaderElectionCommand");
    let described = run("TopicCommand --describe --topic t");
    assert_has(&described, &["flush.ms=9", "Leader: 3\tReplicas: 3,1"]);
}

/// Writes these numbers to the four partitions of a topic.
async fn write(kafka: &TestClient, topic: &TopicName, numbers: Range<i32>) {
    let record = |number: i32| {
        Record::new(topic.clone(), format!("n{number}")).partition(PartitionIndex(number % 4))
    };
    kafka.write(numbers.map(record)).await.expect("the records are written");
}

/// Returns the numbers that consumers have printed, sorted.
fn numbers(output: &str) -> Vec<i32> {
    let numbers = output.lines().filter_map(|line| line.strip_prefix('n')?.parse().ok());
    let mut numbers: Vec<i32> = numbers.collect();
    numbers.sort_unstable();
    numbers
}

/// Waits until the offsets of a group add up to `total`.
async fn await_commits(kafka: &TestClient, group: &str, total: i64) {
    let has_committed = async || {
        let offsets = kafka.admin().committed_offsets(group).await.unwrap_or_default();
        offsets.into_values().flatten().map(|one| one.offset.get()).sum::<i64>() == total
    };
    wait::until_async("commits", LIMIT, has_committed).await.expect("the offsets are committed");
}

/// Starts a high-level consumer of the group `old`.
fn old_consumer(dir: &TempDir, name: &str, zookeeper: &str, options: &str) -> Child {
    let config = dir.path().join(format!("{name}.properties"));
    // The longer timeout keeps the session alive on a busy machine.
    let settings =
        "group.id=old\nauto.commit.interval.ms=200\nzookeeper.session.timeout.ms=15000\n";
    fs::write(&config, settings).expect("a file");
    let line = format!(
        "kafka.tools.ConsoleConsumer --zookeeper {zookeeper} --consumer.config {} {options}",
        config.display()
    );
    Child::start(name, &mut tool(KAFKA_0_8, &line), &dir.path().join(name)).expect("a consumer")
}

#[tokio::test]
#[ignore = "slow: starts five JVMs"]
async fn a_high_level_consumer_and_a_current_java_client_read_a_topic_that_both_releases_wrote() {
    let broker = Sapwood::start_with(enable);
    let dir = TempDir::new().expect("a directory");
    let broker = broker.expect("a broker");
    let kafka = TestClient::to(broker.address());
    let bootstrap = broker.address().to_string();
    let topic = kafka.create(NewTopic::new("logs").partitions(4)).await.expect("a topic");
    let current = |class: &str, line: &str| {
        let mut command = apache::tool(&format!("org.apache.kafka.tools.{class}")).expect("a tool");
        command.args(["--bootstrap-server", &bootstrap, "--topic", "logs"]).args(line.split(' '));
        command
    };
    let old = format!("kafka.tools.ConsoleProducer --broker-list {bootstrap} --topic logs");
    let producers = [
        (
            tool(KAFKA_0_8, &format!("{old} --request-required-acks 1 --compression-codec gzip")),
            0..50,
        ),
        (current("ConsoleProducer", "--compression-codec lz4"), 50..100),
    ];
    for (mut producer, numbers) in producers {
        let file = dir.path().join("lines");
        let lines = numbers.map(|number| format!("n{number}\n"));
        fs::write(&file, lines.collect::<String>()).expect("a file");
        let ended = producer.stdin(File::open(file).expect("the file")).output().expect("java");
        assert!(ended.status.success(), "{ended:?}");
    }
    let read_with_current_client = |line: &str| {
        let output =
            run_checked("a consumer", &mut current("consumer.ConsoleConsumer", line), LIMIT);
        numbers(&output.expect("the consumer ends"))
    };
    let zookeeper = address(&broker).to_string();
    let mut consumer = old_consumer(&dir, "first", &zookeeper, "--topic logs --from-beginning");
    assert_eq!(
        read_with_current_client("--from-beginning --max-messages 100"),
        Vec::from_iter(0..100)
    );
    await_commits(&kafka, "old", 100).await;
    consumer.stop(LIMIT).expect("the consumer ends");
    assert_eq!(numbers(&consumer.output()), Vec::from_iter(0..100));

    // A current consumer takes over the group.
    write(&kafka, &topic, 100..110).await;
    let line = "--group old --from-beginning --max-messages 10";
    assert_eq!(read_with_current_client(line), Vec::from_iter(100..110));
}

#[tokio::test]
#[ignore = "slow: runs two JVMs and three brokers"]
async fn high_level_consumers_share_a_topic_while_each_broker_and_one_of_them_fails() {
    let mut cluster = Cluster::start_with(3, |_, it| enable(it)).expect("a cluster");
    let kafka = TestClient::to(cluster.brokers[0].address());
    let dir = TempDir::new().expect("a dir");
    let topic =
        kafka.create(NewTopic::new("logs").partitions(4).replicas(3)).await.expect("a topic");
    let all: Vec<_> = cluster.brokers.iter().map(|broker| address(broker).to_string()).collect();
    // The group starts from offsets that a current client has committed.
    let from_start =
        partitions_of(&topic, 4).map(|partition| (partition, CommittedOffset::at(Offset::ZERO)));
    kafka.admin().commit_offsets("old", &from_start.collect()).await.expect("a commit");
    let start = |name| old_consumer(&dir, name, &all.join(","), "--topic logs");
    let mut first = start("first");
    let second = start("second");
    let owners = || {
        let mut observer = ZkClient::to(&cluster.brokers[2]);
        let mut owner = |index| observer.get(&format!("/consumers/old/owners/logs/{index}"), false);
        let owners: Result<BTreeSet<String>, i32> = (0..4).map(&mut owner).collect();
        observer.close();
        owners.is_ok_and(|owners| owners.len() == 2).then_some(())
    };
    wait::until("both consumers to own partitions", LIMIT, owners).expect("a rebalance");

    for (lost, end) in [(0, 10), (1, 20), (2, 30)] {
        cluster.brokers[lost].kill();
        let kafka = TestClient::to(cluster.brokers[(lost + 1) % 3].address());
        write(&kafka, &topic, end - 10..end).await;
        await_commits(&kafka, "old", end.into()).await;
        cluster.brokers[lost].restart().expect("the broker returns");
    }

    // The session of the killed consumer expires, and the other one continues from its offsets.
    first.kill();
    write(&kafka, &topic, 30..40).await;
    await_commits(&kafka, "old", 40).await;
    assert_eq!(numbers(&(first.output() + &second.output())), Vec::from_iter(0..40));
}

#[tokio::test]
#[ignore = "slow: starts three JVMs"]
async fn the_consumer_of_logstashs_old_input_reads_resumes_and_resets() {
    let broker = Sapwood::start_with(enable).expect("a broker");
    let kafka = TestClient::to(broker.address());
    let logs = kafka.create(NewTopic::new("logs").partitions(4)).await.expect("a topic");
    let other = kafka.create(NewTopic::new("other").partitions(4)).await.expect("a topic");
    write(&kafka, &other, 100..110).await;
    // The first session creates the log, which may exceed the plugin's timeout on a busy machine.
    ZkClient::to(&broker).close();
    let runs = [
        ("topic_id logs 3 false", 0..20, 0..20),
        ("white_list log.* 2 false", 20..30, 20..30),
        ("black_list other 3 true", 30..40, 0..40),
    ];
    for (options, written, expected) in runs {
        write(&kafka, &logs, written).await;
        let mut input = Peer::old_logstash_input().expect("the consumer").into_command();
        input.arg(address(&broker).to_string()).args(options.split(' '));
        input.arg(expected.len().to_string());
        let output = run_checked(options, &mut input, LIMIT).expect("the consumer ends");
        assert_eq!(numbers(&output), Vec::from_iter(expected.clone()), "{options}: {output}");
        await_commits(&kafka, "logstash", expected.end.into()).await;
    }
}

#[tokio::test]
#[ignore = "slow: starts two JVMs"]
async fn storms_spout_continues_from_the_offsets_that_it_has_stored() {
    let mut broker = Sapwood::start_with(enable).expect("a broker");
    let kafka = TestClient::to(broker.address());
    let topic = kafka.create(NewTopic::new("logs").partitions(4)).await.expect("a topic");
    for written in [0..20, 20..40] {
        write(&kafka, &topic, written.clone()).await;
        let mut spout = Peer::storm_spout().expect("Storm").into_command();
        spout.args(["127.0.0.1", &address(&broker).port().to_string(), "logs", "20"]);
        let output = run_checked("the spout", &mut spout, LIMIT).expect("the spout ends");
        assert_eq!(numbers(&output), Vec::from_iter(written), "{output}");
        broker.kill();
        broker.restart().expect("the broker returns");
    }
}
