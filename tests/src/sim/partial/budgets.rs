//! Budgets bound topics and disks while leaders change, planners take over and clocks jump. No
//! record is deleted before its guaranteed retention ends.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::admin::{Election, NewTopic};
use client::producer::{Producer, ProducerOptions, Record};
use protocol::ids::{NodeId, Offset, PartitionIndex, TopicPartition};
use rand::RngExt;
use tokio::time::{Instant, sleep, timeout};

use super::harness::{Harness, TIMEOUT};
use crate::sim::process::Crash;
use crate::sim::shape::Role::Both;
use crate::sim::topics::topic;

#[derive(Clone, Copy, Debug)]
pub(super) enum Case {
    /// Nine records in ten go to one of twelve partitions.
    SkewedTopic,
    /// A topic that has opted in writes ten times the free space of these brokers.
    Pressure(&'static [i32]),
    /// Its records are guaranteed for longer than the disk can hold them, and clocks jump.
    LongGuarantee,
}

pub(super) const CASES: [Case; 4] =
    [Case::SkewedTopic, Case::Pressure(&[2, 3]), Case::Pressure(&[1, 2, 3]), Case::LongGuarantee];

const RECORD_BYTES: usize = 100 << 10;
const PAUSE: Duration = Duration::from_millis(250);
const BUDGET: usize = 16 << 20;
/// The free space of a small disk.
const FREE_BYTES: usize = 24 << 20;

/// The time at which each record was sent, by partition and offset.
type Sent = BTreeMap<TopicPartition, BTreeMap<Offset, Instant>>;

pub(super) async fn run(harness: &mut Harness, case: Case) -> Result<()> {
    harness
        .start(
            case,
            (&[Both; 3], 1),
            &["storage.min.free.bytes=1000000", "log.dir.usage.max.percent=70"],
        )
        .await?;
    match case {
        Case::SkewedTopic => skewed_topic(harness).await,
        Case::Pressure(victims) => pressure(harness, victims, Duration::from_secs(3)).await,
        Case::LongGuarantee => pressure(harness, &[1, 2, 3], Duration::from_secs(3_600)).await,
    }
}

async fn skewed_topic(harness: &mut Harness) -> Result<()> {
    let new =
        NewTopic::new("logs").partitions(12).config("retention.topic.bytes", BUDGET.to_string());
    harness
        .admin()
        .create_topics(&[NewTopic { replicas: Some(3), ..new }], false)
        .await?
        .into_iter()
        .try_for_each(|(_, it)| it.map(drop))?;
    let producer = harness.producer(ProducerOptions::default())?;
    let mut sent = Sent::new();
    let mut planned_since = Instant::now();
    for number in 1..=4 * BUDGET / RECORD_BYTES {
        let index = if harness.rng.random_bool(0.9) { 0 } else { harness.rng.random_range(1..12) };
        write(&producer, index, &mut sent, TIMEOUT).await?;
        if number % 150 == 0 {
            inject_fault(harness).await?;
            planned_since = Instant::now();
        } else if number % 10 == 0 {
            let kept = kept(harness, &sent).await?.values().map(BTreeMap::len).sum::<usize>()
                * RECORD_BYTES;
            // The size of a segment that has lost its first records is an estimate, and batches
            // have headers.
            ensure!(
                kept * 100 >= BUDGET.min(number * RECORD_BYTES) * 99,
                "the topic has only {kept} bytes after {number} records"
            );
            let bytes_max = BUDGET * 11 / 10 + RECORD_BYTES * (20_000 / PAUSE.as_millis()) as usize;
            ensure!(
                kept <= bytes_max || planned_since.elapsed() < Duration::from_secs(15),
                "the topic has {kept} bytes after {number} records"
            );
        }
    }
    Ok(())
}

/// Restarts a broker, perhaps the one that plans, and sets a clock wrong.
async fn inject_fault(harness: &mut Harness) -> Result<()> {
    // Two wrong clocks are a majority, even if one of them was corrected a moment ago.
    for id in 1..=3 {
        _ = harness.node(NodeId(id)).set_clock(0);
    }
    sleep(Duration::from_secs(20)).await;
    let id = NodeId(harness.rng.random_range(1..=3));
    let error = harness.rng.random_range(-2..=2) * 86_400_000;
    harness.log_event(format!("node {id} restarts, and its clock is wrong by {error} ms"));
    harness.node(id).set_clock(error);
    if harness.rng.random() {
        harness.node(id).die(Crash::PowerCut)
    } else {
        harness.node(id).stop().await
    }
    sleep(Duration::from_secs(harness.rng.random_range(0..12))).await;
    harness.start_stopped().await?;
    sleep(Duration::from_secs(3)).await;
    drop(harness.admin().elect_leaders(Election::Preferred, None).await);
    Ok(())
}

async fn pressure(harness: &mut Harness, victims: &[i32], guarantee: Duration) -> Result<()> {
    let brokers = harness.world.shape.brokers();
    let other = harness.create(NewTopic::new("other"), &brokers).await?;
    harness.write(&other, (10, RECORD_BYTES), TIMEOUT).await?;
    let new = NewTopic::new("logs").config("retention.min.ms", guarantee.as_millis().to_string());
    let logs = harness.create(new, &brokers).await?;
    for disk in victims.iter().map(|id| harness.world.disk(NodeId(*id))) {
        disk.set_capacity(Some(disk.bytes() + FREE_BYTES as u64));
    }
    let producer = harness.producer(ProducerOptions::default())?;
    let mut sent = Sent::new();
    let is_short = guarantee < TIMEOUT;
    for number in 0..FREE_BYTES / RECORD_BYTES * if is_short { 10 } else { 1 } {
        match write(&producer, 0, &mut sent, Duration::from_secs(2)).await {
            Err(error) if is_short => {
                return Err(error.context(format!("writes stop after {number} records")));
            }
            Err(_) => break,
            Ok(()) if number % 10 == 0 => check_guarantee(harness, &sent, guarantee).await?,
            Ok(()) => ensure!(
                !is_short || harness.partition(&logs).isr.len() == 3,
                "a replica falls behind after {number} records"
            ),
        }
    }
    for _ in 0..if is_short { 0 } else { 3 } {
        inject_fault(harness).await?;
        sleep(Duration::from_secs(20)).await;
        check_guarantee(harness, &sent, guarantee).await?;
    }
    harness.read(&other).await.map(drop)
}

async fn write(producer: &Producer, index: i32, sent: &mut Sent, limit: Duration) -> Result<()> {
    let topic_partition = TopicPartition { topic: topic("logs"), partition: PartitionIndex(index) };
    let at = Instant::now();
    let record = Record::new(topic_partition.topic.clone(), vec![0; RECORD_BYTES])
        .partition(topic_partition.partition);
    let written = timeout(limit, producer.write(record)).await??;
    sent.entry(topic_partition).or_default().insert(written.offset.context("no offset")?, at);
    sleep(PAUSE).await;
    Ok(())
}

/// Returns the records that have not been deleted.
async fn kept(harness: &Harness, sent: &Sent) -> Result<Sent> {
    let all_bounds = harness.admin().offset_bounds(sent.keys()).await?;
    let from_start = |(topic_partition, records): (&TopicPartition, &BTreeMap<Offset, Instant>)| {
        let start =
            all_bounds.get(topic_partition).and_then(|bounds| bounds.start).unwrap_or_default();
        (topic_partition.clone(), records.clone().split_off(&start))
    };
    Ok(sent.iter().map(from_start).collect())
}

async fn check_guarantee(harness: &Harness, sent: &Sent, guarantee: Duration) -> Result<()> {
    for (topic_partition, kept) in kept(harness, sent).await? {
        let deleted =
            sent[&topic_partition].iter().rev().find(|(offset, _)| !kept.contains_key(offset));
        ensure!(
            deleted.is_none_or(|(_, at)| at.elapsed() >= guarantee),
            "{topic_partition} has lost a recent record: {:?}",
            deleted.map(|(offset, at)| (offset, at.elapsed()))
        );
    }
    Ok(())
}
