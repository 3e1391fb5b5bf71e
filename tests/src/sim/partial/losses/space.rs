//! Bytes, inodes and quotas run short. Records are deleted early only if that is necessary and
//! frees enough space, and the deletion is reported. The trash is purged to keep live topics
//! writable.

use std::time::Duration;

use anyhow::{Result, ensure};
use client::admin::NewTopic;
use protocol::ids::NodeId;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use storage::disk::{Disk, DiskFile, OpenMode};
use tokio::time::sleep;

use super::log_dir;
use super::model::{Model, RECORD_BYTES, delete, offsets};
use crate::sim::partial::harness::{Harness, TIMEOUT};

/// `storage.min.free.bytes`.
pub(super) const RESERVE: u64 = 4 << 20;
/// The size of a disk. Only written pages take memory.
const CAPACITY: u64 = 1_000_000_000;

/// How full another program keeps a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DiskUsage {
    /// A few records above `log.dir.usage.max.percent`.
    JustAboveLimit,
    /// So far above it that deleting all records would not end the pressure.
    FarAboveLimit,
    /// So full that writes stop, and would not resume either.
    Full,
}

pub(super) async fn foreign_file(harness: &mut Harness, model: &mut Model) -> Result<()> {
    model.put_in_trash(harness, "deleted").await?;
    let mut victims = harness.world.shape.brokers();
    let brokers = victims.len();
    victims.shuffle(&mut harness.rng);
    victims.truncate(harness.rng.random_range(1..=brokers));
    let usages = [
        DiskUsage::JustAboveLimit,
        DiskUsage::JustAboveLimit,
        DiskUsage::FarAboveLimit,
        DiskUsage::Full,
    ];
    let usage = *usages.choose(&mut harness.rng).expect("not empty");
    harness.log_event(format!("a file fills the disks of {victims:?}: {usage:?}"));
    if let Some(other) = harness.world.shape.brokers().into_iter().find(|id| !victims.contains(id))
    {
        // Another disk has been under pressure until a moment ago.
        for _ in 0..6 {
            fill(harness, other, DiskUsage::FarAboveLimit)?;
            model.watch(harness, 1).await?;
        }
        harness.world.disk(other).set_capacity(None);
        sleep(Duration::from_millis(100)).await;
    }
    // One of three replicas can leave the ISR, and one copy of a deleted topic is enough.
    model.is_under_disk_pressure =
        usage == DiskUsage::JustAboveLimit && 2 * victims.len() > brokers;
    let may_purge = usage == DiskUsage::JustAboveLimit && victims.len() == brokers;
    let deleted = if may_purge { std::mem::take(&mut model.in_trash) } else { Vec::new() };
    for iteration in 0..100 {
        victims.iter().try_for_each(|id| fill(harness, *id, usage))?;
        if iteration % 8 == 0 {
            model.write().await;
        }
        sleep(Duration::from_millis(250)).await;
        model.check(harness)?;
    }
    let has_lost = offsets(harness, "elastic").is_some_and(|it| it.start.get() > 0);
    ensure!(
        has_lost == model.is_under_disk_pressure,
        "early deletion does not match the disk pressure"
    );
    ensure!(!has_lost || is_reported(harness, "of elastic-0 early"), "a loss is not reported");
    let image = harness.world.metadata.image();
    ensure!(deleted.iter().all(|id| image.trash().is_purged(*id)), "the trash is not purged");
    ensure!(!may_purge || is_reported(harness, "topic deleted early"), "a purge is not reported");
    let Some(id) = model.in_trash.pop() else { return Ok(()) };
    for disk in harness.world.disks.iter() {
        disk.set_capacity(None);
    }
    harness.admin().undelete_topic(id, "deleted").await?;
    let topic_partition = harness.acknowledged.keys().next().cloned().expect("it had records");
    harness.read(&topic_partition).await.map(drop)
}

/// Resizes the foreign file of a node.
pub(super) fn fill(harness: &Harness, id: NodeId, usage: DiskUsage) -> Result<()> {
    let free = match usage {
        DiskUsage::JustAboveLimit => CAPACITY * 15 / 100 - RECORD_BYTES as u64 / 2,
        DiskUsage::FarAboveLimit => CAPACITY * 12 / 100,
        DiskUsage::Full => RESERVE * 3 / 4,
    };
    let disk = harness.world.disk(id);
    let file = disk.open(&log_dir(harness).join("foreign"), OpenMode::Create)?;
    disk.set_capacity(Some(CAPACITY));
    Ok(file.set_len(CAPACITY - free - (disk.bytes() - file.size()?))?)
}

fn is_reported(harness: &Harness, text: &str) -> bool {
    let notices = harness.fleet.processes.iter().map(|process| process.broker().notices().all());
    notices.flatten().any(|notice| notice.text.contains(text))
}

/// A test suite creates and deletes more files than the disks have inodes.
pub(super) async fn inodes(harness: &mut Harness, model: &mut Model) -> Result<()> {
    model.put_in_trash(harness, "deleted").await?;
    for disk in &harness.world.disks {
        disk.set_free_inodes(Some(harness.rng.random_range(400..500)));
    }
    for number in 0..20 {
        create(harness, &format!("test-{number}"), 8).await?;
        model.watch(harness, 1).await?;
        delete(harness, &format!("test-{number}")).await?;
    }
    model.watch(harness, 3).await?;
    let topic_partition =
        harness.create(NewTopic::new("new"), &harness.world.shape.brokers()).await?;
    harness.write(&topic_partition, (1, 100), Duration::from_secs(10)).await?;
    ensure!(model.write().await, "live topics stop");
    Ok(())
}

async fn create(harness: &Harness, name: &str, partitions: i32) -> Result<()> {
    let created =
        harness.admin().create_topics(&[NewTopic::new(name).partitions(partitions)], false).await?;
    Ok(created.into_iter().try_for_each(|(_, it)| it.map(drop))?)
}

/// A tenant creates and deletes topics within its quotas. Its deleted topics count against those
/// quotas, and never push another tenant's topics out of the trash.
pub(super) async fn tenant(harness: &mut Harness, model: &mut Model) -> Result<()> {
    model.put_in_trash(harness, "team-a.deleted").await?;
    let (key, limit) =
        [("partitions", 3), ("storage_bytes", 7 * RECORD_BYTES)][harness.rng.random_range(0..2)];
    let entity = vec![("topic".to_owned(), Some("team-b.*".to_owned()))];
    harness.admin().alter_quotas(&entity, &[(key.to_owned(), Some(limit as f64))]).await?;
    let mut ids = Vec::new();
    for number in 0..6 {
        let name = format!("team-b.{number}");
        let topic_partition =
            harness.create(NewTopic::new(&name), &harness.world.shape.brokers()).await?;
        harness.write(&topic_partition, (2, RECORD_BYTES), TIMEOUT).await?;
        ids.push(delete(harness, &name).await?);
        model.watch(harness, 1).await?;
    }
    model.watch(harness, 6).await?;
    let image = harness.world.metadata.image();
    let kept = Vec::from_iter(ids.iter().map(|id| image.trash().get(*id).is_some()));
    let (older, newer) = kept.split_at(3);
    ensure!(
        !older.contains(&true) && newer[1..] == [true; 2],
        "with its quota of {key}, it keeps {kept:?}"
    );
    ensure!(is_reported(harness, "team-b.0 early"), "a purge is not reported");
    Ok(())
}
