//! Losses: every record that disappears has a reason that its topic's owner chose
//! (docs/decisions/deletion.md).
//!
//! Each case exposes the brokers to one kind of fault, while the [model] watches topics with all
//! kinds of limits.

mod clocks;
mod model;
mod space;
mod transactions;

use anyhow::{Result, ensure};
use client::admin::{ConfigChange, Resource};
use protocol::ids::NodeId;
use rand::RngExt;
use rand::seq::IndexedRandom;
use storage::disk::Disk;

use self::model::{Model, RECORDS_MAX, count, delete};
use super::harness::Harness;
use crate::sim::process::Crash;
use crate::sim::shape::Role::Both;

#[derive(Clone, Copy, Debug)]
pub(super) enum Case {
    /// Clocks are behind or ahead, while a node runs or from its boot on, and files get other
    /// times.
    Clocks,
    /// Another program's file fills some disks.
    ForeignFile,
    /// Transactions span the deletion of a topic and its return.
    Transactions,
    /// Deleted topics use up the inodes.
    Inodes,
    /// A tenant fills the trash.
    Tenant,
    /// Topics with limits return from the trash.
    Limits,
    /// A broker misses a purge.
    Purge,
}

pub(super) const CASES: [Case; 11] = {
    use Case::*;
    [
        Clocks,
        ForeignFile,
        Transactions,
        Inodes,
        Clocks,
        ForeignFile,
        Transactions,
        Tenant,
        Limits,
        Transactions,
        Purge,
    ]
};

pub(super) async fn run(harness: &mut Harness, case: Case) -> Result<()> {
    let roles: &[_] = if harness.rng.random_ratio(1, 3) { &[Both] } else { &[Both; 3] };
    let reserve = format!("storage.min.free.bytes={}", space::RESERVE);
    let settings = [&reserve, "log.retention.check.interval.ms=2000", "log.retention.min.ms=1000"];
    harness.start(case, (roles, 1), &settings).await?;
    let model = &mut Model::open(harness).await?;
    for _ in 0..3 {
        model.write().await;
    }
    match case {
        Case::Clocks => Box::pin(clocks::run(harness, model)).await,
        Case::ForeignFile => Box::pin(space::foreign_file(harness, model)).await,
        Case::Transactions => Box::pin(transactions::run(harness)).await,
        Case::Inodes => Box::pin(space::inodes(harness, model)).await,
        Case::Tenant => Box::pin(space::tenant(harness, model)).await,
        Case::Limits => Box::pin(limits(harness, model)).await,
        Case::Purge => Box::pin(purge(harness)).await,
    }?;
    model.check(harness)
}

fn log_dir(harness: &Harness) -> std::path::PathBuf {
    harness.world.shape.dirs().next().expect("a node has a log dir")
}

/// Resizes another program's file, so that the disk of a node is just above
/// `log.dir.usage.max.percent`.
pub(super) fn apply_disk_pressure(harness: &Harness, id: NodeId) -> Result<()> {
    space::fill(harness, id, space::DiskUsage::JustAboveLimit)
}

pub(super) fn any_node(harness: &mut Harness) -> NodeId {
    *harness.world.shape.brokers().choose(&mut harness.rng).expect("there is a broker")
}

/// Ends a node's process in any way.
pub(super) async fn halt(harness: &mut Harness, id: NodeId) {
    harness.log_event(format!("node {id} halts"));
    match harness.rng.random_range(0..3) {
        0 => harness.node(id).die(Crash::PowerCut),
        1 => harness.node(id).die(Crash::Killed),
        _ => harness.node(id).stop().await,
    }
}

/// An undeleted topic keeps its old records until its owner sets `retention.ms`, but its size stays
/// limited.
async fn limits(harness: &mut Harness, model: &mut Model) -> Result<()> {
    let names = ["brief", "capped", "budget"];
    let mut ids = Vec::new();
    for name in names {
        ids.push(delete(harness, name).await?);
    }
    model.watch(harness, 22).await?;
    for (id, name) in ids.into_iter().zip(names) {
        harness.admin().undelete_topic(id, name).await?;
    }
    for _ in 0..16 {
        model.write().await;
        model.watch(harness, 1).await?;
    }
    model.watch(harness, 28).await?;
    let brief = model::offsets(harness, "brief").map(|it| it.start.get());
    ensure!(brief == Some(0), "an undeleted topic loses its records at once: {brief:?}");
    for name in ["capped", "budget"] {
        let kept = count(harness, name)?;
        ensure!(kept <= 2 * RECORDS_MAX + 1, "the undeleted topic {name} grows to {kept} records");
    }
    let change = [("retention.ms".to_owned(), ConfigChange::Set("20001".into()))];
    harness.admin().alter_configs(&Resource::Topic("brief".into()), &change, false).await?;
    model.watch(harness, 4).await?;
    ensure!(count(harness, "brief")? == 0, "a new retention.ms is ignored");
    Ok(())
}

/// A purge erases every copy, also that of a broker that was down during the purge, or during the
/// deletion too.
async fn purge(harness: &mut Harness) -> Result<()> {
    let victim = any_node(harness);
    let is_alone = harness.world.shape.brokers().len() == 1;
    let misses_deletion = !is_alone && harness.rng.random();
    harness.avoided = (!is_alone).then_some(victim);
    if misses_deletion {
        halt(harness, victim).await;
        tokio::time::sleep(super::harness::SESSION).await;
    }
    let id = delete(harness, "week").await?;
    if !is_alone && !misses_deletion {
        halt(harness, victim).await;
        tokio::time::sleep(super::harness::SESSION).await;
    }
    harness.admin().purge_topic(id).await?;
    if is_alone {
        halt(harness, victim).await;
    }
    harness.start_stopped().await?;
    tokio::time::sleep(super::harness::PROMPTLY).await;
    for disk in &harness.world.disks {
        let left =
            disk.list(&log_dir(harness))?.into_iter().find(|entry| entry.name.starts_with("week-"));
        ensure!(left.is_none(), "a purge leaves {left:?}");
    }
    Ok(())
}
