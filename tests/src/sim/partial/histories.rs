//! Histories after which a replica once made the others lose records, or never rejoined them.

use std::time::Duration;

use anyhow::{Result, ensure};
use client::admin::{ConfigChange, Election, NewTopic, Resource};
use client::producer::{Acks, ProducerOptions, Record};
use protocol::ids::{NodeId, Offset, PartitionIndex, TopicName, TopicPartition};
use rand::RngExt;
use storage::disk::Work;
use tokio::time::sleep;

use super::damage::damage_oldest_segment;
use super::harness::{EXPLICIT, Harness, PROMPTLY, SESSION, TIMEOUT};
use crate::sim::network::{Flow, PacketFault};
use crate::sim::process::Crash;
use crate::sim::saved::SavedLogs;
use crate::sim::shape::Role::{Broker, Controller};
use crate::sim::topics::topic;
use crate::sim::world::PORT;

const NAMES: [&str; 7] = [
    "an empty log beyond the leader's",
    "a lost page cache",
    "a missed tombstone",
    "a log start inside a batch",
    "a restart below the minimum ISR",
    "a coordinator with a damaged log",
    "a shutdown before a removal",
];
pub(super) const CASES: usize = NAMES.len();

const FIRST: NodeId = NodeId(1);
const SECOND: NodeId = NodeId(2);
const BOTH: &[NodeId] = &[FIRST, SECOND];

pub(super) async fn run(harness: &mut Harness, case: usize) -> Result<()> {
    let settings = [if case == 5 { "log.roll.ms=900" } else { "log.cleaner.backoff.ms=500" }];
    // The histories need `acks=1`, or a minimum of two on two replicas.
    harness.replication = EXPLICIT;
    harness.start(NAMES[case], (&[Broker, Broker, Controller], 1), &settings).await?;
    let logs = NewTopic::new("logs");
    let lenient = logs.clone().config("min.insync.replicas", "1");
    match case {
        0 => empty_log(harness, lenient).await,
        1 => lost_page_cache(harness, logs).await,
        2 => missed_tombstone(harness, lenient).await,
        3 => start_inside_batch(harness, lenient).await,
        4 => restart_below_minimum(harness, logs).await,
        5 => damaged_coordinator(harness, logs).await,
        _ => shutdown_before_removal(harness, lenient).await,
    }
}

async fn empty_log(harness: &mut Harness, topic: NewTopic) -> Result<()> {
    let topic_partition = harness.create(topic, BOTH).await?;
    harness.write(&topic_partition, (2, 100), TIMEOUT).await?;
    let kept = harness.acknowledged.clone();
    harness.node(SECOND).stop().await;
    harness.write(&topic_partition, (10, 100), TIMEOUT).await?;
    harness.admin().delete_records(&[(topic_partition.clone(), None)].into()).await?;
    harness.node(FIRST).stop().await;
    harness.node(SECOND).start().await;
    harness
        .admin()
        .elect_leaders(Election::Unclean, Some(std::slice::from_ref(&topic_partition)))
        .await?;
    harness.acknowledged = kept;
    let count = harness.rng.random_range(1..20);
    harness.write(&topic_partition, (count, 100), TIMEOUT).await?;
    return_and_lead(harness, &topic_partition).await
}

async fn lost_page_cache(harness: &mut Harness, topic: NewTopic) -> Result<()> {
    let topic_partition = harness.create(topic.config("write.caching", "true"), BOTH).await?;
    harness.write(&topic_partition, (20, 1_000), TIMEOUT).await?;
    let synced = SavedLogs::default().read(&harness.world, FIRST, &topic_partition).0.end();
    ensure!(synced < Some(Offset(10)), "the leader syncs each append despite write.caching");
    harness.node(SECOND).stop().await;
    harness.node(FIRST).die(Crash::PowerCut);
    harness.node(FIRST).start().await;
    // A clean restart must not end the verification.
    harness.node(FIRST).stop().await;
    harness.node(FIRST).start().await;
    sleep(3 * SESSION).await;
    // A power cut does not always lose records, but the controller cannot know that.
    ensure!(harness.partition(&topic_partition).leader.is_none(), "the crashed replica leads");
    return_and_lead(harness, &topic_partition).await?;
    flush_when_idle(harness, &topic_partition).await
}

/// Checks that a new `flush.ms` also applies to the records that a topic with `write.caching`
/// already has.
async fn flush_when_idle(harness: &mut Harness, topic_partition: &TopicPartition) -> Result<()> {
    harness.write(topic_partition, (5, 100), TIMEOUT).await?;
    let last = harness.read(topic_partition).await?.pop_last().map(|(offset, _)| offset);
    let change = [("flush.ms".to_owned(), ConfigChange::Set("1".to_owned()))];
    harness
        .admin()
        .alter_configs(&Resource::Topic(topic_partition.topic.to_string()), &change, false)
        .await?;
    sleep(Duration::from_secs(5)).await;
    let synced = SavedLogs::default().read(&harness.world, FIRST, topic_partition).0.end();
    ensure!(synced > last, "an idle partition ignores a new flush.ms");
    Ok(())
}

async fn missed_tombstone(harness: &mut Harness, topic: NewTopic) -> Result<()> {
    let topic = topic.config("cleanup.policy", "compact").config("delete.retention.ms", "1000");
    let topic = topic.config("segment.ms", "500").config("min.cleanable.dirty.ratio", "0");
    let topic_partition = harness.create(topic, BOTH).await?;
    let producer = harness.producer(ProducerOptions::default())?;
    let record = Record::new(topic_partition.topic.clone(), "value").key("deleted");
    producer.send(record.clone()).await?.await?;
    harness.node(FIRST).stop().await;
    producer.send(Record { value: None, ..record }).await?.await?;
    write_slowly(harness, &topic_partition).await?;
    return_and_lead(harness, &topic_partition).await?;
    write_slowly(harness, &topic_partition).await?;
    let first = harness.read(&topic_partition).await?.pop_first();
    ensure!(first >= Some((Offset(2), None)), "the deleted key is still there: {first:?}");
    Ok(())
}

/// Writes for long enough that a tombstone expires.
async fn write_slowly(harness: &mut Harness, topic_partition: &TopicPartition) -> Result<()> {
    for _ in 0..10 {
        harness.write(topic_partition, (1, 100), TIMEOUT).await?;
        sleep(Duration::from_secs(1)).await;
    }
    Ok(())
}

async fn start_inside_batch(harness: &mut Harness, topic: NewTopic) -> Result<()> {
    let topic_partition = harness.create(topic, BOTH).await?;
    harness.write(&topic_partition, (2, 100), TIMEOUT).await?;
    let flow = Flow::to_port(&harness.world.host(FIRST), &harness.world.host(SECOND), PORT);
    harness.world.network.add_fault(&[flow], PacketFault::Blackhole);
    let options = ProducerOptions { acks: Acks::Leader, idempotent: false, ..Default::default() };
    let producer = harness.producer(options)?;
    let record = Record::new(topic_partition.topic.clone(), "tail");
    for _ in 0..5 {
        producer.send(record.clone()).await?.await?;
    }
    harness.node(FIRST).die(Crash::Killed);
    harness.world.network.heal_all();
    harness.until(&topic_partition, "another leader", |now| *now.isr == [SECOND]).await?;
    let options = ProducerOptions { linger: PROMPTLY, ..ProducerOptions::default() };
    let producer = harness.producer(options)?;
    for _ in 0..10 {
        drop(producer.send(record.clone()).await?);
    }
    producer.flush().await;
    harness.admin().delete_records(&[(topic_partition.clone(), Some(Offset(5)))].into()).await?;
    harness.acknowledged.clear();
    return_and_lead(harness, &topic_partition).await
}

async fn restart_below_minimum(harness: &mut Harness, topic: NewTopic) -> Result<()> {
    let topic_partition = harness.create(topic, BOTH).await?;
    harness.write(&topic_partition, (5, 100), TIMEOUT).await?;
    harness.node(SECOND).stop().await;
    sleep(Duration::from_millis(500)).await;
    harness.node(FIRST).die(Crash::Killed);
    harness.node(FIRST).start().await;
    harness.read(&topic_partition).await.map(drop)
}

async fn damaged_coordinator(harness: &mut Harness, first: NewTopic) -> Result<()> {
    for new in [first, NewTopic::new("other")] {
        harness.commit(&harness.create(new, BOTH).await?, TIMEOUT).await?;
        sleep(Duration::from_secs(1)).await;
    }
    let committed = harness.committed().await?;
    for partition in (0..3).map(PartitionIndex) {
        let topic_partition =
            TopicPartition { topic: topic(TopicName::CONSUMER_OFFSETS), partition };
        damage_oldest_segment(harness, &topic_partition)?;
    }
    harness.node(SECOND).stop().await;
    harness.start_stopped().await?;
    ensure!(harness.committed().await? == committed, "a committed offset has changed");
    Ok(())
}

async fn shutdown_before_removal(harness: &mut Harness, new: NewTopic) -> Result<()> {
    let other = NewTopic { assignment: vec![BOTH.to_vec(); 30], ..NewTopic::new("other") };
    harness.admin().create_topics(&[other], false).await?;
    let topic_partition = harness.create(new.config("write.caching", "true"), BOTH).await?;
    harness.write(&topic_partition, (20, 1_000), TIMEOUT).await?;
    // The removal of the other topic takes seconds, and delays that of the replica.
    harness.world.disk(SECOND).set_latency(Work::Sync, Duration::from_millis(100));
    harness.admin().delete_topics(&[topic("other")]).await?;
    sleep(Duration::from_millis(300)).await;
    harness.admin().reassign(&[(topic_partition.clone(), vec![FIRST])]).await?;
    sleep(Duration::from_millis(500)).await;
    harness.world.disk(SECOND).set_latency(Work::Sync, Duration::ZERO);
    harness.node(SECOND).stop().await;
    let synced = SavedLogs::default().read(&harness.world, SECOND, &topic_partition).0.end();
    ensure!(synced == Some(Offset(20)), "a clean shutdown has synced the log up to {synced:?}");
    harness.admin().reassign(&[(topic_partition.clone(), BOTH.to_vec())]).await?;
    return_and_lead(harness, &topic_partition).await
}

/// Starts the stopped broker, and checks that the first one has all records when it leads.
async fn return_and_lead(harness: &mut Harness, topic_partition: &TopicPartition) -> Result<()> {
    harness.start_stopped().await?;
    harness.write(topic_partition, (2, 100), TIMEOUT).await?;
    harness.elect_preferred(topic_partition).await?;
    harness.read(topic_partition).await.map(drop)
}
