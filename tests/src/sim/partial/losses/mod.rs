//! Losses: every record that disappears has a reason that its topic's owner chose
//! (docs/decisions/deletion.md).
//!
//! Each case tempts the brokers with one kind of fault, while the [ledger] watches topics with all
//! kinds of limits.

mod clocks;
mod ledger;
mod space;
mod transactions;

use anyhow::{Result, ensure};
use client::admin::{ConfigChange, Resource};
use protocol::ids::NodeId;
use rand::RngExt;
use rand::seq::IndexedRandom;
use storage::disk::Disk;

use self::ledger::{Ledger, RECORDS_MAX, count, delete};
use super::stage::Stage;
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

pub(super) async fn run(stage: &mut Stage, case: Case) -> Result<()> {
    let roles: &[_] = if stage.rng.random_ratio(1, 3) { &[Both] } else { &[Both; 3] };
    let reserve = format!("storage.min.free.bytes={}", space::RESERVE);
    let settings = [&reserve, "log.retention.check.interval.ms=2000", "log.retention.min.ms=1000"];
    stage.start(case, (roles, 1), &settings).await?;
    let ledger = &mut Ledger::open(stage).await?;
    for _ in 0..3 {
        ledger.write().await;
    }
    match case {
        Case::Clocks => Box::pin(clocks::run(stage, ledger)).await,
        Case::ForeignFile => Box::pin(space::foreign_file(stage, ledger)).await,
        Case::Transactions => Box::pin(transactions::run(stage)).await,
        Case::Inodes => Box::pin(space::inodes(stage, ledger)).await,
        Case::Tenant => Box::pin(space::tenant(stage, ledger)).await,
        Case::Limits => Box::pin(limits(stage, ledger)).await,
        Case::Purge => Box::pin(purge(stage)).await,
    }?;
    ledger.check(stage)
}

fn log_dir(stage: &Stage) -> std::path::PathBuf {
    stage.world.shape.dirs().next().expect("a node has a log dir")
}

/// Resizes another program's file, so that the disk of a node is just above
/// `log.dir.usage.max.percent`.
pub(super) fn press(stage: &Stage, id: NodeId) -> Result<()> {
    space::fill(stage, id, space::Depth::Slight)
}

pub(super) fn any_node(stage: &mut Stage) -> NodeId {
    *stage.world.shape.brokers().choose(&mut stage.rng).expect("there is a broker")
}

/// Ends a node's process in any way.
pub(super) async fn halt(stage: &mut Stage, id: NodeId) {
    stage.note(format!("node {id} halts"));
    match stage.rng.random_range(0..3) {
        0 => stage.node(id).die(Crash::PowerCut),
        1 => stage.node(id).die(Crash::Killed),
        _ => stage.node(id).stop().await,
    }
}

/// An undeleted topic keeps its old records until its owner sets `retention.ms`, but its size stays
/// limited.
async fn limits(stage: &mut Stage, ledger: &mut Ledger) -> Result<()> {
    let names = ["brief", "capped", "budget"];
    let mut ids = Vec::new();
    for name in names {
        ids.push(delete(stage, name).await?);
    }
    ledger.watch(stage, 22).await?;
    for (id, name) in ids.into_iter().zip(names) {
        stage.admin().undelete_topic(id, name).await?;
    }
    for _ in 0..16 {
        ledger.write().await;
        ledger.watch(stage, 1).await?;
    }
    ledger.watch(stage, 28).await?;
    let brief = ledger::offsets(stage, "brief").map(|it| it.start.get());
    ensure!(brief == Some(0), "an undeleted topic loses its records at once: {brief:?}");
    for name in ["capped", "budget"] {
        let kept = count(stage, name)?;
        ensure!(kept <= 2 * RECORDS_MAX + 1, "the undeleted topic {name} grows to {kept} records");
    }
    let change = [("retention.ms".to_owned(), ConfigChange::Set("20001".into()))];
    stage.admin().alter_configs(&Resource::Topic("brief".into()), &change, false).await?;
    ledger.watch(stage, 4).await?;
    ensure!(count(stage, "brief")? == 0, "a new retention.ms is ignored");
    Ok(())
}

/// A purge erases every copy, also that of a broker that was down during the purge, or during the
/// deletion too.
async fn purge(stage: &mut Stage) -> Result<()> {
    let victim = any_node(stage);
    let is_alone = stage.world.shape.brokers().len() == 1;
    let misses_deletion = !is_alone && stage.rng.random();
    stage.avoided = (!is_alone).then_some(victim);
    if misses_deletion {
        halt(stage, victim).await;
        tokio::time::sleep(super::stage::SESSION).await;
    }
    let id = delete(stage, "week").await?;
    if !is_alone && !misses_deletion {
        halt(stage, victim).await;
        tokio::time::sleep(super::stage::SESSION).await;
    }
    stage.admin().purge_topic(id).await?;
    if is_alone {
        halt(stage, victim).await;
    }
    stage.start_stopped().await?;
    tokio::time::sleep(super::stage::PROMPTLY).await;
    for disk in &stage.world.disks {
        let left =
            disk.list(&log_dir(stage))?.into_iter().find(|entry| entry.name.starts_with("week-"));
        ensure!(left.is_none(), "a purge leaves {left:?}");
    }
    Ok(())
}
