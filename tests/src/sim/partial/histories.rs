//! Histories after which a replica once cost the others records, or never rejoined them.

use std::time::Duration;

use anyhow::{Result, ensure};
use client::admin::{ConfigChange, Election, NewTopic, Resource};
use client::producer::{Acks, ProducerOptions, Record};
use protocol::ids::{NodeId, Offset, PartitionIndex, TopicName, TopicPartition};
use rand::RngExt;
use storage::disk::Work;
use tokio::time::sleep;

use super::damage::damage_oldest_segment;
use super::stage::{PROMPTLY, SESSION, Stage, TIMEOUT};
use crate::sim::network::{Trouble, Way};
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

pub(super) async fn run(stage: &mut Stage, case: usize) -> Result<()> {
    let settings = [if case == 5 { "log.roll.ms=900" } else { "log.cleaner.backoff.ms=500" }];
    stage.start(NAMES[case], (&[Broker, Broker, Controller], 1), &settings).await?;
    let logs = NewTopic::new("logs");
    let lenient = logs.clone().config("min.insync.replicas", "1");
    match case {
        0 => empty_log(stage, lenient).await,
        1 => lost_page_cache(stage, logs).await,
        2 => missed_tombstone(stage, lenient).await,
        3 => start_inside_batch(stage, lenient).await,
        4 => restart_below_minimum(stage, logs).await,
        5 => damaged_coordinator(stage, logs).await,
        _ => shutdown_before_removal(stage, lenient).await,
    }
}

async fn empty_log(stage: &mut Stage, topic: NewTopic) -> Result<()> {
    let of = stage.create(topic, BOTH).await?;
    stage.write(&of, (2, 100), TIMEOUT).await?;
    let kept = stage.acknowledged.clone();
    stage.node(SECOND).stop().await;
    stage.write(&of, (10, 100), TIMEOUT).await?;
    stage.admin().delete_records(&[(of.clone(), None)].into()).await?;
    stage.node(FIRST).stop().await;
    stage.node(SECOND).start().await;
    stage.admin().elect_leaders(Election::Unclean, Some(std::slice::from_ref(&of))).await?;
    stage.acknowledged = kept;
    let count = stage.rng.random_range(1..20);
    stage.write(&of, (count, 100), TIMEOUT).await?;
    return_and_lead(stage, &of).await
}

async fn lost_page_cache(stage: &mut Stage, topic: NewTopic) -> Result<()> {
    let of = stage.create(topic.config("write.caching", "true"), BOTH).await?;
    stage.write(&of, (20, 1_000), TIMEOUT).await?;
    let synced = SavedLogs::default().read(&stage.world, FIRST, &of).0.end();
    ensure!(synced < Some(Offset(10)), "the leader syncs each append despite write.caching");
    stage.node(SECOND).stop().await;
    stage.node(FIRST).die(Crash::PowerCut);
    stage.node(FIRST).start().await;
    // A clean restart must not end the verification.
    stage.node(FIRST).stop().await;
    stage.node(FIRST).start().await;
    sleep(3 * SESSION).await;
    // A power cut does not always lose records, but the controller cannot know that.
    ensure!(stage.partition(&of).leader.is_none(), "the crashed replica leads");
    return_and_lead(stage, &of).await?;
    flush_when_idle(stage, &of).await
}

/// Checks that a new `flush.ms` also applies to the records that a topic with `write.caching`
/// already has.
async fn flush_when_idle(stage: &mut Stage, of: &TopicPartition) -> Result<()> {
    stage.write(of, (5, 100), TIMEOUT).await?;
    let last = stage.read(of).await?.pop_last().map(|(offset, _)| offset);
    let change = [("flush.ms".to_owned(), ConfigChange::Set("1".to_owned()))];
    stage.admin().alter_configs(&Resource::Topic(of.topic.to_string()), &change, false).await?;
    sleep(Duration::from_secs(5)).await;
    let synced = SavedLogs::default().read(&stage.world, FIRST, of).0.end();
    ensure!(synced > last, "an idle partition ignores a new flush.ms");
    Ok(())
}

async fn missed_tombstone(stage: &mut Stage, topic: NewTopic) -> Result<()> {
    let topic = topic.config("cleanup.policy", "compact").config("delete.retention.ms", "1000");
    let topic = topic.config("segment.ms", "500").config("min.cleanable.dirty.ratio", "0");
    let of = stage.create(topic, BOTH).await?;
    let producer = stage.producer(ProducerOptions::default())?;
    let record = Record::new(of.topic.clone(), "value").key("deleted");
    producer.send(record.clone()).await?.await?;
    stage.node(FIRST).stop().await;
    producer.send(Record { value: None, ..record }).await?.await?;
    write_slowly(stage, &of).await?;
    return_and_lead(stage, &of).await?;
    write_slowly(stage, &of).await?;
    let first = stage.read(&of).await?.pop_first();
    ensure!(first >= Some((Offset(2), None)), "the deleted key is still there: {first:?}");
    Ok(())
}

/// Writes for long enough that a tombstone expires.
async fn write_slowly(stage: &mut Stage, of: &TopicPartition) -> Result<()> {
    for _ in 0..10 {
        stage.write(of, (1, 100), TIMEOUT).await?;
        sleep(Duration::from_secs(1)).await;
    }
    Ok(())
}

async fn start_inside_batch(stage: &mut Stage, topic: NewTopic) -> Result<()> {
    let of = stage.create(topic, BOTH).await?;
    stage.write(&of, (2, 100), TIMEOUT).await?;
    let way = Way::to_port(&stage.world.host(FIRST), &stage.world.host(SECOND), PORT);
    stage.world.network.trouble(&[way], Trouble::Silence);
    let options = ProducerOptions { acks: Acks::Leader, idempotent: false, ..Default::default() };
    let producer = stage.producer(options)?;
    let record = Record::new(of.topic.clone(), "tail");
    for _ in 0..5 {
        producer.send(record.clone()).await?.await?;
    }
    stage.node(FIRST).die(Crash::Killed);
    stage.world.network.heal_all();
    stage.until(&of, "another leader", |now| *now.isr == [SECOND]).await?;
    let options = ProducerOptions { linger: PROMPTLY, ..ProducerOptions::default() };
    let producer = stage.producer(options)?;
    for _ in 0..10 {
        drop(producer.send(record.clone()).await?);
    }
    producer.flush().await;
    stage.admin().delete_records(&[(of.clone(), Some(Offset(5)))].into()).await?;
    stage.acknowledged.clear();
    return_and_lead(stage, &of).await
}

async fn restart_below_minimum(stage: &mut Stage, topic: NewTopic) -> Result<()> {
    let of = stage.create(topic, BOTH).await?;
    stage.write(&of, (5, 100), TIMEOUT).await?;
    stage.node(SECOND).stop().await;
    sleep(Duration::from_millis(500)).await;
    stage.node(FIRST).die(Crash::Killed);
    stage.node(FIRST).start().await;
    stage.read(&of).await.map(drop)
}

async fn damaged_coordinator(stage: &mut Stage, first: NewTopic) -> Result<()> {
    for new in [first, NewTopic::new("other")] {
        stage.commit(&stage.create(new, BOTH).await?, TIMEOUT).await?;
        sleep(Duration::from_secs(1)).await;
    }
    let committed = stage.committed().await?;
    for partition in (0..3).map(PartitionIndex) {
        let of = TopicPartition { topic: topic(TopicName::CONSUMER_OFFSETS), partition };
        damage_oldest_segment(stage, &of)?;
    }
    stage.node(SECOND).stop().await;
    stage.start_stopped().await?;
    ensure!(stage.committed().await? == committed, "a committed offset has changed");
    Ok(())
}

async fn shutdown_before_removal(stage: &mut Stage, new: NewTopic) -> Result<()> {
    let other = NewTopic { assignment: vec![BOTH.to_vec(); 30], ..NewTopic::new("other") };
    stage.admin().create_topics(&[other], false).await?;
    let of = stage.create(new.config("write.caching", "true"), BOTH).await?;
    stage.write(&of, (20, 1_000), TIMEOUT).await?;
    // The removal of the other topic takes seconds, and delays that of the replica.
    stage.world.disk(SECOND).set_latency(Work::Sync, Duration::from_millis(100));
    stage.admin().delete_topics(&[topic("other")]).await?;
    sleep(Duration::from_millis(300)).await;
    stage.admin().reassign(&[(of.clone(), vec![FIRST])]).await?;
    sleep(Duration::from_millis(500)).await;
    stage.world.disk(SECOND).set_latency(Work::Sync, Duration::ZERO);
    stage.node(SECOND).stop().await;
    let synced = SavedLogs::default().read(&stage.world, SECOND, &of).0.end();
    ensure!(synced == Some(Offset(20)), "a clean shutdown has synced the log up to {synced:?}");
    stage.admin().reassign(&[(of.clone(), BOTH.to_vec())]).await?;
    return_and_lead(stage, &of).await
}

/// Starts the stopped broker, and checks that the first one has all records when it leads.
async fn return_and_lead(stage: &mut Stage, of: &TopicPartition) -> Result<()> {
    stage.start_stopped().await?;
    stage.write(of, (2, 100), TIMEOUT).await?;
    stage.elect_preferred(of).await?;
    stage.read(of).await.map(drop)
}
