//! The high-level consumer and the tools of Kafka 0.8.2, which find everything through ZooKeeper.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;
use std::time::Duration;

use client::admin::NewTopic;
use client::producer::Record;
use protocol::ids::{PartitionIndex, TopicName};
use sapwood_tests::peers::maven;
use sapwood_tests::process::{Child, Cluster, Sapwood, ran, wait};
use sapwood_tests::test_client::TestClient;
use sapwood_tests::zookeeper::{ZkClient, address, enable};
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(120);

/// Returns the command that runs a class of Kafka 0.8.2 with `--zookeeper` and these arguments.
fn tool(class: &str, broker: &Sapwood, arguments: &str) -> Command {
    let jars = maven("kafka-0.8.2-zookeeper", &["org.apache.kafka:kafka_2.11:0.8.2.2"]);
    let mut java = Command::new("java");
    java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp"]);
    java.arg(format!("{}/*", jars.expect("Kafka's jars").display())).arg(class);
    java.arg("--zookeeper").arg(address(broker).to_string()).args(arguments.split(' '));
    java
}

#[test]
#[ignore = "slow: starts a JVM for each command"]
fn the_topic_tool_of_kafka_0_8_administers_topics() {
    let broker = Sapwood::start_with(enable).expect("a broker");
    let topics = |arguments: &str| {
        let mut command = tool("kafka.admin.TopicCommand", &broker, arguments);
        ran("TopicCommand", &mut command, LIMIT).expect(arguments)
    };
    let created =
        topics("--create --replication-factor 1 --partitions 8 --topic user1 --config flush.ms=9");
    assert!(created.contains("Created topic \"user1\"."), "{created}");
    topics("--alter --topic user1 --partitions 9 --config retention.ms=777");
    let described = topics("--describe --topic user1");
    for part in ["PartitionCount:9", "flush.ms=9", "retention.ms=777", "Partition: 8\tLeader: 1"] {
        assert!(described.contains(part), "{described}");
    }
    topics("--delete --topic user1");
    let listed = topics("--list");
    assert!(!listed.contains("user1"), "{listed}");
}

/// Writes ten numbers to the four partitions of a topic.
async fn write(kafka: &TestClient, topic: &TopicName, first: i32) {
    let record = |number: i32| {
        Record::new(topic.clone(), format!("n{number}")).partition(PartitionIndex(number % 4))
    };
    kafka.write((first..first + 10).map(record)).await.expect("the records are written");
}

/// Returns the numbers that a console consumer has printed.
fn numbers(consumer: &Child) -> Vec<i32> {
    consumer.output().lines().filter_map(|line| line.strip_prefix('n')?.parse().ok()).collect()
}

#[tokio::test]
#[ignore = "slow: runs two JVMs and three brokers"]
async fn high_level_consumers_of_kafka_0_8_share_a_topic_and_commit_to_the_group() {
    let cluster = Cluster::start_with(3, |_, properties| enable(properties)).expect("a cluster");
    let kafka = TestClient::to(cluster.brokers[0].address());
    let topic = kafka.create(NewTopic::new("logs").partitions(4)).await.expect("a topic");
    let dir = TempDir::new().expect("a directory");
    let config = dir.path().join("consumer.properties");
    fs::write(&config, "group.id=old\nauto.commit.interval.ms=200\n").expect("a file");
    let start = |index: usize| {
        let arguments = format!("--topic logs --consumer.config {}", config.display());
        let mut command = tool("kafka.tools.ConsoleConsumer", &cluster.brokers[index], &arguments);
        Child::start("a consumer", &mut command, &dir.path().join(format!("{index}.log")))
    };
    // The group starts from offsets that a current client has committed.
    let from_start = sapwood_tests::test_client::partitions_of(&topic, 4)
        .map(|of| (of, client::admin::CommittedOffset::at(protocol::ids::Offset::ZERO)));
    kafka.admin().commit_offsets("old", &from_start.collect()).await.expect("a commit");

    let (mut first, second) = (start(0).expect("a consumer"), start(1).expect("a consumer"));
    let owners = || {
        let mut observer = ZkClient::to(&cluster.brokers[2]);
        let mut owner = |index| observer.get(&format!("/consumers/old/owners/logs/{index}"), false);
        let owners: Result<BTreeSet<String>, i32> = (0..4).map(&mut owner).collect();
        observer.close();
        owners.is_ok_and(|owners| owners.len() == 2).then_some(())
    };
    wait::until("both consumers to own partitions", LIMIT, owners).expect("a rebalance");
    let has_committed = async |total: i64| {
        let offsets = kafka.admin().committed_offsets("old").await.unwrap_or_default();
        offsets.into_values().flatten().map(|one| one.offset.get()).sum::<i64>() == total
    };
    write(&kafka, &topic, 0).await;
    wait::until_async("commits", LIMIT, async || has_committed(10).await).await.expect("offsets");

    // The session of the killed consumer expires, and the other one continues from its offsets.
    first.kill();
    write(&kafka, &topic, 10).await;
    wait::until_async("commits", LIMIT, async || has_committed(20).await).await.expect("offsets");
    let mut read = [numbers(&first), numbers(&second)].concat();
    read.sort_unstable();
    assert_eq!(read, (0..20).collect::<Vec<_>>(), "{}", second.output_tail());
}
