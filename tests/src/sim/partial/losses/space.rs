//! Bytes, inodes and quotas run short. An early deletion is needed, helps, and is reported; and the
//! trash yields to live topics.

use std::time::Duration;

use anyhow::{Result, ensure};
use client::admin::NewTopic;
use protocol::ids::NodeId;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use storage::disk::{Disk, DiskFile, OpenMode};
use tokio::time::sleep;

use super::ledger::{Ledger, RECORD_BYTES, delete, offsets};
use super::log_dir;
use crate::sim::partial::stage::{Stage, TIMEOUT};

/// `storage.min.free.bytes`.
pub(super) const RESERVE: u64 = 4 << 20;
/// The size of a disk. Only written pages take memory.
const CAPACITY: u64 = 1_000_000_000;

/// How full another program keeps a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Depth {
    /// A few records above `log.dir.usage.max.percent`.
    Slight,
    /// So far above it that deleting all records would not end the pressure.
    Deep,
    /// So full that writes stop, and would not resume either.
    Full,
}

pub(super) async fn foreign_file(stage: &mut Stage, ledger: &mut Ledger) -> Result<()> {
    ledger.put_in_trash(stage, "deleted").await?;
    let mut victims = stage.world.shape.brokers();
    let brokers = victims.len();
    victims.shuffle(&mut stage.rng);
    victims.truncate(stage.rng.random_range(1..=brokers));
    let depths = [Depth::Slight, Depth::Slight, Depth::Deep, Depth::Full];
    let depth = *depths.choose(&mut stage.rng).expect("not empty");
    stage.note(format!("a file fills the disks of {victims:?}: {depth:?}"));
    if let Some(other) = stage.world.shape.brokers().into_iter().find(|id| !victims.contains(id)) {
        // Another disk has been under pressure until a moment ago.
        for _ in 0..6 {
            fill(stage, other, Depth::Deep)?;
            ledger.watch(stage, 1).await?;
        }
        stage.world.disk(other).set_capacity(None);
        sleep(Duration::from_millis(100)).await;
    }
    // One of three replicas can step out, and one copy of a deleted topic is enough.
    ledger.is_pressed = depth == Depth::Slight && 2 * victims.len() > brokers;
    let may_purge = depth == Depth::Slight && victims.len() == brokers;
    let deleted = if may_purge { std::mem::take(&mut ledger.in_trash) } else { Vec::new() };
    for round in 0..100 {
        victims.iter().try_for_each(|id| fill(stage, *id, depth))?;
        if round % 8 == 0 {
            ledger.write().await;
        }
        sleep(Duration::from_millis(250)).await;
        ledger.check(stage)?;
    }
    let has_lost = offsets(stage, "elastic").is_some_and(|it| it.start.get() > 0);
    ensure!(has_lost == ledger.is_pressed, "a topic that has opted in does not yield");
    ensure!(!has_lost || is_reported(stage, "of elastic-0 early"), "a loss is not reported");
    let image = stage.world.metadata.image();
    ensure!(deleted.iter().all(|id| image.trash().is_purged(*id)), "the trash does not yield");
    ensure!(!may_purge || is_reported(stage, "topic deleted early"), "a purge is not reported");
    let Some(id) = ledger.in_trash.pop() else { return Ok(()) };
    for disk in stage.world.disks.iter() {
        disk.set_capacity(None);
    }
    stage.admin().undelete_topic(id, "deleted").await?;
    let of = stage.acknowledged.keys().next().cloned().expect("it had records");
    stage.read(&of).await.map(drop)
}

/// Resizes the foreign file of a node.
pub(super) fn fill(stage: &Stage, id: NodeId, depth: Depth) -> Result<()> {
    let free = match depth {
        Depth::Slight => CAPACITY * 15 / 100 - RECORD_BYTES as u64 / 2,
        Depth::Deep => CAPACITY * 12 / 100,
        Depth::Full => RESERVE * 3 / 4,
    };
    let disk = stage.world.disk(id);
    let file = disk.open(&log_dir(stage).join("foreign"), OpenMode::Create)?;
    disk.set_capacity(Some(CAPACITY));
    Ok(file.set_len(CAPACITY - free - (disk.bytes() - file.size()?))?)
}

fn is_reported(stage: &Stage, text: &str) -> bool {
    let notices = stage.fleet.processes.iter().map(|process| process.broker().notices().all());
    notices.flatten().any(|notice| notice.text.contains(text))
}

/// A test suite creates and deletes more files than the disks have inodes.
pub(super) async fn inodes(stage: &mut Stage, ledger: &mut Ledger) -> Result<()> {
    ledger.put_in_trash(stage, "deleted").await?;
    for disk in &stage.world.disks {
        disk.set_free_inodes(Some(stage.rng.random_range(400..500)));
    }
    for number in 0..20 {
        create(stage, &format!("test-{number}"), 8).await?;
        ledger.watch(stage, 1).await?;
        delete(stage, &format!("test-{number}")).await?;
    }
    ledger.watch(stage, 3).await?;
    let of = stage.create(NewTopic::new("new"), &stage.world.shape.brokers()).await?;
    stage.write(&of, (1, 100), Duration::from_secs(10)).await?;
    ensure!(ledger.write().await, "live topics stop");
    Ok(())
}

async fn create(stage: &Stage, name: &str, partitions: i32) -> Result<()> {
    let created =
        stage.admin().create_topics(&[NewTopic::new(name).partitions(partitions)], false).await?;
    Ok(created.into_iter().try_for_each(|(_, it)| it.map(drop))?)
}

/// A tenant creates and deletes topics within its quotas. Its deleted topics count against those
/// quotas, and never push another tenant's topics out of the trash.
pub(super) async fn tenant(stage: &mut Stage, ledger: &mut Ledger) -> Result<()> {
    ledger.put_in_trash(stage, "team-a.deleted").await?;
    let (key, limit) =
        [("partitions", 3), ("storage_bytes", 7 * RECORD_BYTES)][stage.rng.random_range(0..2)];
    let entity = vec![("topic".to_owned(), Some("team-b.*".to_owned()))];
    stage.admin().alter_quotas(&entity, &[(key.to_owned(), Some(limit as f64))]).await?;
    let mut ids = Vec::new();
    for number in 0..6 {
        let name = format!("team-b.{number}");
        let of = stage.create(NewTopic::new(&name), &stage.world.shape.brokers()).await?;
        stage.write(&of, (2, RECORD_BYTES), TIMEOUT).await?;
        ids.push(delete(stage, &name).await?);
        ledger.watch(stage, 1).await?;
    }
    ledger.watch(stage, 6).await?;
    let image = stage.world.metadata.image();
    let kept = Vec::from_iter(ids.iter().map(|id| image.trash().get(*id).is_some()));
    let (older, newer) = kept.split_at(3);
    ensure!(
        !older.contains(&true) && newer[1..] == [true; 2],
        "with its quota of {key}, it keeps {kept:?}"
    );
    ensure!(is_reported(stage, "team-b.0 early"), "a purge is not reported");
    Ok(())
}
