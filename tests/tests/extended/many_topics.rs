//! The cost of a change does not depend on the broker's number of partitions.

use std::fs;
use std::time::Duration;

use client::admin::{ConfigChange, NewTopic, Resource};
use client::producer::Record;
use protocol::ids::{TimestampMs, TopicName};
use sapwood_tests::process::{Sapwood, wait};
use sapwood_tests::test_client::TestClient;
use storage::checkpoint::{Checkpoint, appendable, offsets};

const LIMIT: Duration = Duration::from_secs(60);
const PARTITIONS: i32 = 200;

fn recovery_points(broker: &Sapwood) -> Vec<u8> {
    let path = broker.properties().log_dir().join(Checkpoint::RecoveryPoint.file_name());
    fs::read(path).unwrap_or_default()
}

fn lists(broker: &Sapwood, topic: &str) -> bool {
    let points = offsets::parse(&recovery_points(broker)).expect("an intact checkpoint");
    points.keys().any(|partition| partition.topic.as_str() == topic)
}

async fn create_written(broker: &Sapwood, topic: NewTopic) -> TopicName {
    let client = TestClient::to(broker.address());
    let topic = client.create(topic).await.expect("the topic");
    client.write([Record::new(topic.clone(), "first")]).await.expect("the record is written");
    topic
}

/// Returns a broker with many partitions that has just replaced its checkpoints.
async fn start_with_many_partitions() -> Sapwood {
    let mut broker = Sapwood::start().expect("a broker");
    create_written(&broker, NewTopic::new("wide").partitions(PARTITIONS)).await;
    broker.stop().expect("a clean shutdown");
    for checkpoint in Checkpoint::ALL {
        let content = fs::read(broker.properties().log_dir().join(checkpoint.file_name()));
        assert!(
            content.is_err() || content.is_ok_and(|it| it.starts_with(b"0\n")),
            "{checkpoint:?}"
        );
    }
    broker.restart().expect("the broker restarts");
    let is_replaced = || recovery_points(&broker).starts_with(appendable::HEAD.as_bytes());
    wait::until("the first checkpoint", LIMIT, || is_replaced().then_some(())).expect("in time");
    broker
}

#[tokio::test]
async fn creating_and_deleting_a_topic_appends_a_few_bytes_to_the_checkpoints() {
    let broker = start_with_many_partitions().await;
    let before = recovery_points(&broker);
    let topic = create_written(&broker, NewTopic::new("brief").partitions(1)).await;
    assert!(lists(&broker, "brief"));
    let admin = TestClient::to(broker.address()).admin();
    admin.delete_topics(&[topic]).await.expect("the topic is deleted");
    let is_gone = || (!lists(&broker, "brief")).then_some(());
    wait::until("the checkpoint to drop the topic", LIMIT, is_gone).expect("in time");
    let after = recovery_points(&broker);
    let appended = after.strip_prefix(before.as_slice()).expect("the file was not replaced");
    assert!(appended.len() < 100, "{}", String::from_utf8_lossy(appended));
}

#[tokio::test]
async fn a_lost_directory_is_noticed_if_only_an_appended_block_lists_it() {
    let mut broker = start_with_many_partitions().await;
    create_written(&broker, NewTopic::new("lost").partitions(1)).await;
    broker.kill();
    fs::remove_dir_all(broker.properties().log_dir().join("lost-0")).expect("the directory");
    broker.restart().expect("the broker restarts");
    let output = broker.child().output();
    assert!(output.contains("records of these replicas are missing"), "{output}");
}

#[tokio::test]
async fn an_idle_broker_replaces_a_damaged_checkpoint() {
    let broker = Sapwood::start_with(|properties| {
        properties.set("log.flush.offset.checkpoint.interval.ms", "10");
    });
    let broker = broker.expect("a broker");
    create_written(&broker, NewTopic::new("idle").partitions(1)).await;
    let path = broker.properties().log_dir().join(Checkpoint::RecoveryPoint.file_name());
    // The record can explain only one replacement.
    for _ in 0..3 {
        fs::write(&path, "damaged").expect("it is written");
        let is_intact =
            || offsets::parse(&recovery_points(&broker)).ok().filter(|it| !it.is_empty());
        wait::until("an intact checkpoint", LIMIT, is_intact).expect("in time");
    }
}

#[tokio::test]
async fn a_broker_key_reaches_topics_with_and_without_overrides() {
    let broker = Sapwood::start().expect("a broker");
    let plain = create_written(&broker, NewTopic::new("plain").partitions(1)).await;
    let own = NewTopic::new("own").partitions(1).config("retention.ms", "86400000");
    let own = create_written(&broker, own).await;
    let client = TestClient::to(broker.address());
    let admin = client.admin();
    // The first key changes the settings of logs, and the second does not.
    for (key, value) in [("message.max.bytes", "1"), ("log.message.timestamp.before.max.ms", "0")] {
        let refusal = ConfigChange::Set(value.into());
        for (change, is_accepted) in [(refusal, false), (ConfigChange::Delete, true)] {
            let changes = [(key.to_owned(), change)];
            admin.alter_configs(&Resource::Broker(None), &changes, false).await.expect("it is set");
            for topic in [&plain, &own] {
                let old = || Record::new(topic.clone(), "old").timestamp(TimestampMs(1));
                let applies = async || client.write([old()]).await.is_ok() == is_accepted;
                wait::until_async("the key to apply", LIMIT, applies).await.expect(key);
            }
        }
    }
}
