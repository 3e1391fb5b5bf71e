//! Full disks: consumers drain the backlog, and the documented commands free space on every replica
//! within ten seconds.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::admin::{ConfigChange, NewTopic, Resource};
use client::producer::Acks;
use protocol::ids::{NodeId, TopicPartition};
use rand::RngExt;
use tokio::time::{Instant, sleep, sleep_until};

use super::harness::{EXPLICIT, Harness, PROMPTLY};
use crate::sim::shape::Role::Both;

#[derive(Clone, Copy, Debug)]
enum Remedy {
    TrimAll,
    /// Keeps the last record, so no whole segment can be deleted.
    TrimMost,
    LowerRetention,
}

const REMEDIES: [Remedy; 3] = [Remedy::TrimAll, Remedy::TrimMost, Remedy::LowerRetention];
/// The nodes whose disks fill up: all, the leader, or a follower.
const VICTIMS: [&[i32]; 3] = [&[1, 2, 3], &[1], &[3]];
/// In the last case, an `acks=1` shipper fills unequal disks.
pub(super) const CASES: usize = REMEDIES.len() * VICTIMS.len() + 1;

const RESERVE: u64 = 4 << 20;
const RECORD_BYTES: usize = 200 << 10;
/// More records than any small disk can hold.
const RECORDS: usize = 30;

pub(super) async fn run(harness: &mut Harness, case: usize) -> Result<()> {
    let remedy = REMEDIES[case % REMEDIES.len()];
    let victims = VICTIMS[case / REMEDIES.len() % VICTIMS.len()];
    if case == CASES - 1 {
        harness.acks = Acks::Leader;
        harness.replication = EXPLICIT;
    }
    let reserve = format!("storage.min.free.bytes={RESERVE}");
    harness.start((remedy, victims, harness.acks), (&[Both; 3], 1), &[&reserve]).await?;
    let topic_partition =
        harness.create(NewTopic::new("logs"), &harness.world.shape.brokers()).await?;
    for id in victims {
        let disk = harness.world.disk(NodeId(*id));
        let extra = if harness.acks == Acks::Leader && *id == 1 { 5 << 20 } else { 0 };
        disk.set_capacity(Some(
            disk.bytes() + extra + RESERVE + harness.rng.random_range(3 << 20..5 << 20),
        ));
    }
    for _ in 0..RECORDS * victims.len() {
        if let Err(error) = harness.write(&topic_partition, (1, RECORD_BYTES), 2 * PROMPTLY).await {
            ensure!(victims.len() > 1, "one full disk stops the writes: {error:#}");
            break;
        }
        sleep(Duration::from_millis(300)).await;
    }
    sleep(PROMPTLY).await;
    ensure!(harness.partition(&topic_partition).isr.len() < 3, "no disk is full");
    harness.commit(&topic_partition, 2 * PROMPTLY).await?;
    if harness.acks == Acks::All {
        harness.read(&topic_partition).await?;
    }

    let limit = Instant::now() + Duration::from_secs(10);
    apply(harness, &topic_partition, remedy).await.context("the remedy fails")?;
    sleep_until(limit).await;
    ensure!(
        harness.partition(&topic_partition).isr.len() == 3,
        "a disk stays full: {:?}",
        harness.partition(&topic_partition)
    );
    harness.write(&topic_partition, (2, 100), PROMPTLY).await?;
    harness.read(&topic_partition).await?;
    harness.converge(&topic_partition).await
}

async fn apply(
    harness: &mut Harness,
    topic_partition: &TopicPartition,
    remedy: Remedy,
) -> Result<()> {
    harness.log_event("the operator frees space");
    let admin = harness.admin();
    let values = harness.acknowledged.entry(topic_partition.clone()).or_default();
    let kept = values.keys().next_back().copied().filter(|_| matches!(remedy, Remedy::TrimMost));
    if let Remedy::LowerRetention = remedy {
        values.clear();
        let change = [("retention.ms".to_owned(), ConfigChange::Set("3000".into()))];
        return Ok(admin
            .alter_configs(&Resource::Topic(topic_partition.topic.to_string()), &change, false)
            .await?);
    }
    let before = [(topic_partition.clone(), kept)].into();
    for (_, deleted) in admin.delete_records(&before).await? {
        *values = values.split_off(&deleted?);
    }
    Ok(())
}
