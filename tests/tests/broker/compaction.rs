//! Compaction, checked over the wire and on disk: the last record of every key is kept, and the
//! others are removed.

use client::admin::{Admin, ConfigChange, NewTopic, Resource};
use client::cluster::{Cluster, ClusterOptions};
use client::consumer::{Consumer, ConsumerOptions};
use client::offsets::{Committed, CommittedOffset, OffsetAt};
use client::producer::{Producer, ProducerOptions, Record};
use protocol::ids::{Offset, PartitionIndex, TopicName, TopicPartition};
use sapwood_tests::process::{Properties, Sapwood, wait};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

/// Starts a broker that compacts as soon as there is anything to compact.
fn eager() -> Sapwood {
    let change = |properties: &mut Properties| {
        properties
            .set("log.cleaner.backoff.ms", "100")
            .set("log.cleaner.min.cleanable.ratio", "0.01")
            .set("log.segment.delete.delay.ms", "0")
            .set("log.retention.check.interval.ms", "200")
            .set("offsets.topic.num.partitions", "1")
            .set("offsets.topic.segment.bytes", "1048576");
    };
    Sapwood::start_with(change).expect("a broker")
}

async fn cluster(broker: &Sapwood) -> Cluster {
    let bootstrap = vec![broker.address().to_string().parse().expect("an address")];
    Cluster::connect(ClusterOptions::new(bootstrap)).await.expect("a broker that answers")
}

fn topic() -> TopicName {
    TopicName::new("settings").expect("a topic name")
}

fn partition() -> TopicPartition {
    TopicPartition { topic: topic(), partition: PartitionIndex(0) }
}

async fn create(admin: &Admin, topic: NewTopic) {
    for (_, outcome) in admin.create_topics(&[topic], false).await.expect("the broker answers") {
        outcome.expect("the topic is created");
    }
}

/// The total size of the `.log` files of a partition.
fn log_bytes(subdir: &Path) -> u64 {
    let entries = std::fs::read_dir(subdir).expect("the partition's directory").flatten();
    let logs = entries.filter(|entry| entry.path().extension().is_some_and(|kind| kind == "log"));
    logs.filter_map(|entry| entry.metadata().ok()).map(|metadata| metadata.len()).sum()
}

/// Writes `versions` values of 1 KB for each of `keys` keys, and returns the last value of each key.
async fn write(cluster: &Cluster, keys: u32, versions: u32) -> BTreeMap<String, String> {
    let producer = Producer::new(cluster.clone(), ProducerOptions::default()).expect("a producer");
    let mut last = BTreeMap::new();
    for version in 0..versions {
        for key in 0..keys {
            let key = format!("key-{key}");
            let value = format!("{version:>1000}");
            let record = Record::new(topic(), value.clone()).key(key.clone());
            drop(producer.send(record).await.expect("accepted"));
            last.insert(key, value);
        }
    }
    producer.close().await;
    last
}

/// Reads all records from the beginning, in order.
async fn read(cluster: &Cluster) -> Vec<(Offset, String, Option<String>)> {
    let options = ConsumerOptions { reset: Some(OffsetAt::Start), ..ConsumerOptions::default() };
    let mut consumer = Consumer::new(cluster.clone(), options);
    consumer.assign([partition()]);
    let text = |bytes: Option<bytes::Bytes>| {
        bytes.map(|bytes| String::from_utf8(bytes.to_vec()).expect("text"))
    };
    let mut seen = Vec::new();
    loop {
        for record in consumer.poll(Duration::from_secs(1)).await.expect("readable") {
            seen.push((record.offset, text(record.key).expect("a key"), text(record.value)));
        }
        let end = consumer.end(&partition());
        if end.is_some() && end == consumer.position(&partition()) {
            return seen;
        }
    }
}

fn last_of(seen: &[(Offset, String, Option<String>)]) -> BTreeMap<String, String> {
    let mut last = BTreeMap::new();
    for (_, key, value) in seen {
        match value {
            Some(value) => last.insert(key.clone(), value.clone()),
            None => last.remove(key),
        };
    }
    last
}

#[tokio::test]
async fn the_last_record_of_every_key_survives_compaction_a_kill_and_a_policy_change() {
    let mut broker = eager();
    let subdir = broker.properties().log_dir().join("settings-0");
    let cluster = cluster(&broker).await;
    let new_topic = NewTopic::new("settings")
        .partitions(1)
        .config("cleanup.policy", "compact")
        .config("segment.bytes", "1048576")
        .config("delete.retention.ms", "0");
    let admin = Admin::new(cluster.clone());
    create(&admin, new_topic).await;
    let mut last = write(&cluster, 100, 100).await;
    wait::until("10 MB to shrink", LIMIT, || (log_bytes(&subdir) < 3 << 20).then_some(()))
        .expect("the log is compacted");
    let producer = Producer::new(cluster.clone(), ProducerOptions::default()).expect("a producer");
    producer.write(Record::tombstone(topic()).key("key-7")).await.expect("written");
    producer.close().await;
    last.remove("key-7");
    let more = write(&cluster, 7, 500).await;
    last.extend(more);
    wait::until("the tombstone's segment to be compacted", LIMIT, || {
        (log_bytes(&subdir) < 3 << 20).then_some(())
    })
    .expect("the log is compacted");
    broker.kill();
    broker.restart().expect("the broker restarts");
    let seen = read(&cluster).await;
    assert!(seen.is_sorted_by_key(|(offset, ..)| *offset), "offsets must stay in order");
    assert_eq!(last_of(&seen), last);
    assert!(seen.len() < 4000, "{} of 13,501 records are left", seen.len());

    let end = seen.last().expect("the log has records").0;
    let change = ("cleanup.policy".to_owned(), ConfigChange::Set("delete".to_owned()));
    let topic = Resource::Topic("settings".to_owned());
    admin.alter_configs(&topic, &[change], false).await.expect("the policy is changed");
    broker.kill();
    broker.restart().expect("the broker restarts");
    let after = read(&cluster).await;
    assert_eq!(after.last().map(|(offset, ..)| *offset), Some(end), "gaps are not damage");
    assert_eq!(last_of(&after), last);
}

#[tokio::test]
async fn the_offsets_topic_stays_small_and_keeps_committed_offsets() {
    let mut broker = eager();
    let cluster = cluster(&broker).await;
    let admin = Admin::new(cluster.clone());
    create(&admin, NewTopic::new("settings").partitions(1)).await;
    let subdir = broker.properties().log_dir().join("__consumer_offsets-0");
    let metadata_text = "n".repeat(4000);
    let commit = |at: i64| {
        let commit =
            CommittedOffset { metadata: metadata_text.clone(), ..CommittedOffset::at(Offset(at)) };
        Committed::from([(partition(), commit)])
    };
    for at in 0..1500 {
        admin.commit_offsets("readers", &commit(at)).await.expect("committed");
    }
    wait::until("6 MB of commits to shrink", LIMIT, || {
        (log_bytes(&subdir) < 5 << 19).then_some(())
    })
    .expect("the log is compacted");
    broker.kill();
    broker.restart().expect("the broker restarts");
    let committed = admin.committed_offsets("readers").await.expect("the group exists");
    let last = commit(1499).into_iter().map(|(topic_partition, at)| (topic_partition, Some(at)));
    assert_eq!(committed, last.collect());
}
