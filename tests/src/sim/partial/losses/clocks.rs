//! One clock is wrong, and the times of files change. No record expires early, now or after the
//! clock is corrected.

use anyhow::{Result, ensure};
use client::admin::{Election, NewTopic};
use client::producer::{ProducerOptions, Record};
use protocol::ids::{NodeId, TimestampMs};
use rand::RngExt;
use rand::seq::IndexedRandom;
use storage::disk::{Disk, DiskFile, OpenMode};

use super::ledger::{Ledger, count, delete};
use super::{any_node, halt, log_dir};
use crate::sim::partial::stage::Stage;
use crate::sim::topics::topic;

const UNDATED: &str = "undated";
const DAY_MS: i64 = 86_400_000;

pub(super) async fn run(stage: &mut Stage, ledger: &mut Ledger) -> Result<()> {
    let brokers = stage.world.shape.brokers();
    let victim = any_node(stage);
    let is_alone = brokers.len() == 1;
    stage.create(NewTopic::new("mistake"), &brokers).await?;
    // A record without a timestamp is as old as its file, so nothing writes to that file again.
    stage.create(NewTopic::new(UNDATED).config("retention.ms", "604800000"), &brokers).await?;
    let undated = Record::new(topic(UNDATED), "x").timestamp(TimestampMs::NONE);
    stage.producer(ProducerOptions::default())?.write(undated).await?;
    ledger.put_in_trash(stage, "deleted").await?;
    ledger.watch(stage, 3).await?;
    if let Some(other) = brokers.iter().copied().find(|id| *id != victim && stage.rng.random()) {
        // The two others have no majority.
        halt(stage, other).await;
        (stage.fleet.absent, stage.avoided) = (Some(other), Some(other));
    }
    let error = DAY_MS * *[-8, -400, 8, 400].choose(&mut stage.rng).expect("not empty");
    // The only broker cannot tell a clock that is ahead at its boot from a long outage.
    let boots = stage.rng.random() && !(is_alone && error > 0);
    if boots {
        halt(stage, victim).await;
    }
    set_clock(stage, victim, error);
    stage.start_stopped().await?;
    for _ in 0..stage.rng.random_range(2..12) {
        ledger.write().await;
        ledger.watch(stage, 1).await?;
    }
    ledger.in_trash.extend(delete(stage, "mistake").await.ok());
    ledger.watch(stage, 3).await?;
    set_clock(stage, victim, 0);
    if stage.rng.random() {
        // A running process corrects the time of that deletion, once the clocks agree again.
        ledger.watch(stage, if is_alone { 5 } else { 30 }).await?;
        halt(stage, victim).await;
        change_file_times(stage, victim)?;
    }
    stage.fleet.absent = None;
    stage.start_stopped().await?;
    ledger.watch(stage, 3).await?;
    drop(stage.admin().elect_leaders(Election::Preferred, None).await);
    // After a jump forward, the only broker waits for a producer to confirm its clock.
    while !ledger.write().await {}
    ledger.watch(stage, 30).await?;
    ensure!(count(stage, "brief")? == 0, "retention does not resume");
    ensure!(count(stage, UNDATED)? == 1, "a record without a timestamp has expired early");
    Ok(())
}

fn set_clock(stage: &mut Stage, id: NodeId, error: i64) {
    stage.note(format!("the clock of node {id} is wrong by {error} ms"));
    stage.node(id).set_clock(error);
    stage.world.disk(id).set_time(TimestampMs(stage.world.date().get() + error));
}

/// Gives the files of a stopped node any times, as a copy or a restore may.
fn change_file_times(stage: &mut Stage, id: NodeId) -> Result<()> {
    let disk = stage.world.disk(id).clone();
    let dir = log_dir(stage);
    let folders = disk.list(&dir)?.into_iter();
    for folder in folders.filter(|entry| entry.is_dir && !entry.name.starts_with(UNDATED)) {
        let folder = dir.join(folder.name);
        for file in disk.list(&folder)?.into_iter().filter(|entry| !entry.is_dir) {
            let time = stage.world.date().get() + DAY_MS * stage.rng.random_range(-30..30);
            disk.open(&folder.join(file.name), OpenMode::Write)?.set_modified(TimestampMs(time))?;
        }
    }
    Ok(())
}
