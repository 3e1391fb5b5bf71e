//! The faults of the nodes. Most of them strike while the store has a fault too.

use std::time::Duration;

use anyhow::{Result, ensure};
use client::admin::Election;
use client::producer::{Acks, ProducerOptions, Record};
use protocol::ids::{NodeId, Offset};
use rand::RngExt;
use storage::remote::RemoteLog;
use tokio::time::{Instant, sleep, timeout};

use super::ledger::{Kind, Ledger, RECORD_BYTES};
use super::{EVENTUALLY, Scene};
use crate::sim::network::{Trouble, Way};
use crate::sim::partial::losses::{any_node, halt};
use crate::sim::partial::stage::PROMPTLY;
use crate::sim::process::Crash;
use crate::sim::replicas::out_of_sync;
use crate::sim::store::{STORE_FAULTS, StoreFault};
use crate::sim::world::PORT;

const HOUR: Duration = Duration::from_secs(3_600);
/// The error of a wrong clock: more than the brokers tolerate, and far more than any retention.
const CLOCK_ERROR_MS: i64 = 150_000;
/// The number of records that only a cut-off leader takes. Its log then reaches beyond the first
/// remote segments of its successor.
const STRAY_RECORDS: usize = 40;

/// Carries out one fault. All nodes run again afterwards, but a fault of the store may last.
pub(super) async fn strike(scene: &mut Scene<'_>) -> Result<()> {
    if scene.stage.rng.random_ratio(2, 3) {
        let (name, fault) = STORE_FAULTS[scene.stage.rng.random_range(0..STORE_FAULTS.len())];
        let lasts = Duration::from_millis(scene.stage.rng.random_range(500..10_000));
        scene.count(name);
        scene.stage.world.bucket.fail(fault, lasts);
        scene.watch_up_to(2_000).await?;
    }
    let is_cluster = scene.stage.fleet.processes.len() > 1;
    match scene.stage.rng.random_range(0..if is_cluster { 11 } else { 7 }) {
        0..3 => Box::pin(restart(scene)).await,
        3 => Box::pin(cut_all_power(scene)).await,
        4 => Box::pin(set_wrong_clock(scene)).await,
        5 => Box::pin(write_without_store(scene)).await,
        6 => Box::pin(lose_replicas(scene, false)).await,
        7 => Box::pin(lose_replicas(scene, true)).await,
        8 if !scene.stage.fleet.has_lost_a_controller => Box::pin(replace_disk(scene)).await,
        _ => Box::pin(isolate_leader(scene)).await,
    }
}

/// Takes the store away for an hour. The clients rest meanwhile, which keeps the run short.
pub(super) async fn long_outage(scene: &mut Scene<'_>) -> Result<()> {
    scene.count("an hour without the store");
    scene.stage.world.bucket.fail(StoreFault::Away, 2 * HOUR);
    scene.dismiss().await?;
    sleep(HOUR).await;
    scene.hire_all();
    scene.await_writes("produces succeed after an hour without the store").await
}

async fn write_without_store(scene: &mut Scene<'_>) -> Result<()> {
    scene.count("writes without the store");
    scene.stage.world.bucket.fail(StoreFault::Away, HOUR);
    scene.watch_up_to(3_000).await?;
    scene.await_writes("produces succeed without the store").await?;
    scene.stage.world.bucket.heal();
    Ok(())
}

/// Audits the topics before a fault that may take records which readers have seen, but which were
/// not acknowledged.
fn announce_upheaval(scene: &mut Scene<'_>, kind: &'static str) -> Result<()> {
    scene.count(kind);
    for audit in scene.audits.iter() {
        audit.ledger.book().upheavals += 1;
    }
    scene.audit()
}

/// Kills a node, cuts its power or shuts it down.
async fn restart(scene: &mut Scene<'_>) -> Result<()> {
    announce_upheaval(scene, "restart")?;
    let victim = any_node(scene.stage);
    halt(scene.stage, victim).await;
    scene.watch_up_to(6_000).await?;
    scene.stage.start_stopped().await
}

async fn cut_all_power(scene: &mut Scene<'_>) -> Result<()> {
    announce_upheaval(scene, "blackout")?;
    scene.stage.crash_all(Crash::PowerCut);
    scene.watch_up_to(2_000).await?;
    scene.stage.start_stopped().await
}

async fn set_wrong_clock(scene: &mut Scene<'_>) -> Result<()> {
    scene.count("wrong clock");
    let victim = any_node(scene.stage);
    let error = if scene.stage.rng.random() { CLOCK_ERROR_MS } else { -CLOCK_ERROR_MS };
    scene.stage.node(victim).set_clock(error);
    scene.watch_up_to(6_000).await?;
    scene.stage.node(victim).set_clock(0);
    Ok(())
}

/// Cuts a leader off from all but the store. It goes on uploading, and its proposals arrive after
/// it is deposed.
async fn isolate_leader(scene: &mut Scene<'_>) -> Result<()> {
    let ledger = scene.choose(|_| true);
    let Some(leader) = ledger.and_then(|it| scene.stage.partition(&it.of).leader) else {
        return Ok(());
    };
    scene.count("isolated leader");
    let ways = Way::of(&scene.stage.world.host(leader));
    scene.stage.world.network.trouble(&ways, Trouble::Silence);
    scene.watch(PROMPTLY, |_| false).await?;
    scene.watch_up_to(6_000).await?;
    scene.stage.world.network.heal(&ways, Trouble::Silence);
    Ok(())
}

async fn await_replicas(scene: &mut Scene<'_>) -> Result<()> {
    scene.await_writes("all topics take records").await?;
    let what = "all replicas are in sync";
    scene.until(what, |scene| out_of_sync(&scene.stage.world.metadata.image()).is_none()).await
}

/// Gives one node an empty disk. That may cost no record.
async fn replace_disk(scene: &mut Scene<'_>) -> Result<()> {
    await_replicas(scene).await?;
    announce_upheaval(scene, "lost disk")?;
    scene.stage.fleet.has_lost_a_controller = true;
    let victim = any_node(scene.stage);
    scene.stage.node(victim).die(Crash::PowerCut);
    scene.stage.world.disk(victim).replace();
    scene.watch_up_to(2_000).await?;
    scene.stage.start_stopped().await?;
    await_replicas(scene).await
}

/// Deletes all replicas of a topic, or all but one whose log has diverged. An unclean election then
/// keeps the remote log.
async fn lose_replicas(scene: &mut Scene<'_>, keeps_stray: bool) -> Result<()> {
    // A lost marker leaves a transaction open, a share group remembers lost offsets, and a toggled
    // topic may have no remote log.
    let has_queue = scene.has_queue;
    let suits = |it: &Ledger| {
        !(it.has_transactions || it.kind == Kind::Toggled || (has_queue && it.kind == Kind::Kept))
    };
    let Some(ledger) = scene.choose(suits) else { return Ok(()) };
    await_replicas(scene).await?;
    let stray = scene.stage.partition(&ledger.of).leader.filter(|_| keeps_stray);
    if let Some(leader) = stray {
        Box::pin(diverge(scene, &ledger, leader)).await?;
    }
    announce_upheaval(scene, if stray.is_some() { "diverged replica" } else { "lost replicas" })?;
    scene.stage.crash_all(Crash::Killed);
    for id in scene.stage.world.shape.brokers().into_iter().filter(|id| Some(*id) != stray) {
        if let Ok(folder) = scene.stage.folder(id, &ledger.of) {
            scene.stage.world.disk(id).restore(&folder, None);
        }
    }
    // The last acknowledgements are still on their way.
    scene.watch(Duration::from_millis(500), |_| false).await?;
    ledger.book().lose_from(remote_end(scene, &ledger));
    scene.stage.start_stopped().await?;
    elect_uncleanly(scene, &ledger).await
}

/// Lets a leader take records that no follower gets, kills it, and gives its successor time to
/// upload others at their offsets.
async fn diverge(scene: &mut Scene<'_>, ledger: &Ledger, leader: NodeId) -> Result<()> {
    let world = scene.stage.world.clone();
    let followers = world.shape.brokers().into_iter().filter(|id| *id != leader);
    let way = |id| Way::to_port(&world.host(id), &world.host(leader), PORT);
    let ways = Vec::from_iter(followers.map(way));
    world.network.trouble(&ways, Trouble::Silence);
    scene.watch(Duration::from_millis(600), |_| false).await?;
    let fork = ledger.book().end;
    let options = ProducerOptions { acks: Acks::Leader, idempotent: false, ..Default::default() };
    let producer = scene.stage.producer(options)?;
    for _ in 0..STRAY_RECORDS {
        let value = ledger.book().next_mark(0).to_value(RECORD_BYTES);
        drop(producer.send(Record::new(ledger.of.topic.clone(), value)).await?);
    }
    drop(timeout(PROMPTLY, producer.flush()).await);
    scene.audit()?;
    scene.stage.node(leader).die(Crash::Killed);
    world.network.heal(&ways, Trouble::Silence);
    scene.watch(4 * PROMPTLY, |scene| remote_end(scene, ledger) > fork).await.map(drop)
}

/// Elects a leader whenever the partition has none, until it takes records again.
async fn elect_uncleanly(scene: &mut Scene<'_>, ledger: &Ledger) -> Result<()> {
    let limit = Instant::now() + EVENTUALLY;
    let acks = ledger.book().acks;
    while !scene.watch(Duration::from_secs(1), |_| ledger.book().acks > acks).await? {
        let partition = scene.stage.partition(&ledger.of);
        ensure!(Instant::now() < limit, "{} does not recover: {partition:?}", ledger.of);
        if partition.leader.is_none() {
            let only = std::slice::from_ref(&ledger.of);
            drop(scene.stage.admin().elect_leaders(Election::Unclean, Some(only)).await);
        }
    }
    Ok(())
}

fn remote_end(scene: &Scene<'_>, ledger: &Ledger) -> Offset {
    let image = scene.stage.world.metadata.image();
    image.remote().log(ledger.key()).map_or(Offset::ZERO, RemoteLog::end)
}
