//! One clock is wrong, and the times of files change. No record expires early, now or after the
//! clock is corrected.

use anyhow::{Result, ensure};
use client::admin::{Election, NewTopic};
use client::producer::{ProducerOptions, Record};
use protocol::ids::{NodeId, TimestampMs};
use rand::RngExt;
use rand::seq::IndexedRandom;
use storage::disk::{Disk, DiskFile, OpenMode};

use super::model::{Model, count, delete};
use super::{any_node, halt, log_dir};
use crate::sim::partial::harness::Harness;
use crate::sim::topics::topic;

const UNDATED: &str = "undated";
const DAY_MS: i64 = 86_400_000;

pub(super) async fn run(harness: &mut Harness, model: &mut Model) -> Result<()> {
    let brokers = harness.world.shape.brokers();
    let victim = any_node(harness);
    let is_alone = brokers.len() == 1;
    harness.create(NewTopic::new("mistake"), &brokers).await?;
    // A record without a timestamp is as old as its file, so nothing writes to that file again.
    harness.create(NewTopic::new(UNDATED).config("retention.ms", "604800000"), &brokers).await?;
    let undated = Record::new(topic(UNDATED), "x").timestamp(TimestampMs::NONE);
    harness.producer(ProducerOptions::default())?.write(undated).await?;
    model.put_in_trash(harness, "deleted").await?;
    model.watch(harness, 3).await?;
    if let Some(other) = brokers.iter().copied().find(|id| *id != victim && harness.rng.random()) {
        // The two others have no majority.
        halt(harness, other).await;
        (harness.fleet.absent, harness.avoided) = (Some(other), Some(other));
    }
    let error = DAY_MS * *[-8, -400, 8, 400].choose(&mut harness.rng).expect("not empty");
    // The only broker cannot tell a clock that is ahead at its boot from a long outage.
    let boots = harness.rng.random() && !(is_alone && error > 0);
    if boots {
        halt(harness, victim).await;
    }
    set_clock(harness, victim, error);
    harness.start_stopped().await?;
    for _ in 0..harness.rng.random_range(2..12) {
        model.write().await;
        model.watch(harness, 1).await?;
    }
    model.in_trash.extend(delete(harness, "mistake").await.ok());
    model.watch(harness, 3).await?;
    set_clock(harness, victim, 0);
    if harness.rng.random() {
        // A running process corrects the time of that deletion, once the clocks agree again.
        model.watch(harness, if is_alone { 5 } else { 30 }).await?;
        halt(harness, victim).await;
        change_file_times(harness, victim)?;
    }
    harness.fleet.absent = None;
    harness.start_stopped().await?;
    model.watch(harness, 3).await?;
    drop(harness.admin().elect_leaders(Election::Preferred, None).await);
    // After a jump forward, the only broker waits for a producer to confirm its clock.
    while !model.write().await {}
    model.watch(harness, 30).await?;
    ensure!(count(harness, "brief")? == 0, "retention does not resume");
    ensure!(count(harness, UNDATED)? == 1, "a record without a timestamp has expired early");
    Ok(())
}

fn set_clock(harness: &mut Harness, id: NodeId, error: i64) {
    harness.log_event(format!("the clock of node {id} is wrong by {error} ms"));
    harness.node(id).set_clock(error);
    harness.world.disk(id).set_time(TimestampMs(harness.world.wall_time().get() + error));
}

/// Gives the files of a stopped node any times, as a copy or a restore may.
fn change_file_times(harness: &mut Harness, id: NodeId) -> Result<()> {
    let disk = harness.world.disk(id).clone();
    let dir = log_dir(harness);
    let subdirs = disk.list(&dir)?.into_iter();
    for subdir in subdirs.filter(|entry| entry.is_dir && !entry.name.starts_with(UNDATED)) {
        let subdir = dir.join(subdir.name);
        for file in disk.list(&subdir)?.into_iter().filter(|entry| !entry.is_dir) {
            let time = harness.world.wall_time().get() + DAY_MS * harness.rng.random_range(-30..30);
            disk.open(&subdir.join(file.name), OpenMode::Write)?.set_modified(TimestampMs(time))?;
        }
    }
    Ok(())
}
