//! The faults of the nodes. Most of them occur while the store has a fault too.

use std::time::Duration;

use anyhow::{Result, ensure};
use client::admin::Election;
use client::producer::{Acks, ProducerOptions, Record};
use protocol::ids::{NodeId, Offset};
use rand::RngExt;
use storage::remote::RemoteLog;
use tokio::time::{Instant, sleep, timeout};

use super::audit::running_replicas;
use super::model::{Kind, Model, RECORD_BYTES};
use super::{EVENTUALLY, Scenario};
use crate::sim::network::{Flow, PacketFault};
use crate::sim::partial::harness::{Harness, PROMPTLY};
use crate::sim::partial::losses::{any_node, halt};
use crate::sim::process::Crash;
use crate::sim::replicas::out_of_sync;
use crate::sim::store::{STORE_FAULTS, StoreFault};
use crate::sim::world::PORT;

const HOUR: Duration = Duration::from_secs(3_600);
/// The error of a wrong clock: more than the brokers tolerate, and far more than any retention.
const CLOCK_ERROR_MS: i64 = 150_000;
/// The number of records that only an isolated leader accepts. Its log then reaches beyond the
/// first remote segments of its successor.
const DIVERGED_RECORDS: usize = 40;
/// The value of `min.insync.replicas` in a cluster of three brokers. By default, it only applies to
/// partitions with three replicas.
const MIN_ISR: usize = 2;

/// Carries out one fault. All nodes run again afterwards, but a fault of the store may last.
pub(super) async fn inject(scenario: &mut Scenario<'_>) -> Result<()> {
    if scenario.harness.rng.random_ratio(2, 3) {
        let (name, fault) = STORE_FAULTS[scenario.harness.rng.random_range(0..STORE_FAULTS.len())];
        let duration = Duration::from_millis(scenario.harness.rng.random_range(500..10_000));
        scenario.count(name);
        scenario.harness.world.bucket.fail(fault, duration);
        scenario.watch_up_to(2_000).await?;
    }
    let is_cluster = scenario.harness.fleet.processes.len() > 1;
    match scenario.harness.rng.random_range(0..if is_cluster { 11 } else { 7 }) {
        0..3 => Box::pin(restart(scenario)).await,
        3 => Box::pin(cut_all_power(scenario)).await,
        4 => Box::pin(set_wrong_clock(scenario)).await,
        5 => Box::pin(write_without_store(scenario)).await,
        6 => Box::pin(lose_replicas(scenario, false)).await,
        7 => Box::pin(lose_replicas(scenario, true)).await,
        8 if !scenario.harness.fleet.has_lost_a_controller => {
            Box::pin(replace_disk(scenario)).await
        }
        _ => Box::pin(isolate_leader(scenario)).await,
    }
}

/// Takes the store away for an hour. The clients are stopped meanwhile, which keeps the run short.
pub(super) async fn long_outage(scenario: &mut Scenario<'_>) -> Result<()> {
    scenario.count("an hour without the store");
    scenario.harness.world.bucket.fail(StoreFault::Unreachable, 2 * HOUR);
    scenario.stop_clients().await?;
    sleep(HOUR).await;
    scenario.spawn_all_clients();
    scenario.await_writes("produces succeed after an hour without the store").await
}

async fn write_without_store(scenario: &mut Scenario<'_>) -> Result<()> {
    scenario.count("writes without the store");
    scenario.harness.world.bucket.fail(StoreFault::Unreachable, HOUR);
    scenario.watch_up_to(3_000).await?;
    let stalled = scenario.find_stalled_topics().await?;
    for model in &stalled {
        ensure!(
            is_under_min_isr_until_store_returns(scenario.harness, model),
            "produces fail without the store: {}",
            scenario.describe_replicas()
        );
    }
    scenario.harness.world.bucket.heal();
    if !stalled.is_empty() {
        await_replicas(scenario).await?;
    }
    Ok(())
}

/// Returns whether a partition has too few in-sync replicas only because followers have missed an
/// offload. They may have the last copy, so they stay out of the ISR until they have checked the
/// store (docs/internals/damaged-objects.md).
fn is_under_min_isr_until_store_returns(harness: &Harness, model: &Model) -> bool {
    let partition = harness.partition(&model.topic_partition);
    let replicas = running_replicas(harness, model);
    let Some(leader) = replicas.iter().find(|replica| replica.leads.is_some()) else {
        return false;
    };
    for replica in &replicas {
        let has_missed_offload = replica.offsets.local_start < leader.offsets.local_start;
        if !partition.isr.contains(&replica.id) && !has_missed_offload {
            return false;
        }
    }
    let has_minimum = partition.replicas.len() >= 3 || !harness.world.shape.has_defaults();
    has_minimum && partition.isr.len() < MIN_ISR.min(partition.replicas.len())
}

/// Audits the topics before a fault that may lose records which readers have seen, but which were
/// not acknowledged.
fn announce_possible_loss(scenario: &mut Scenario<'_>, kind: &'static str) -> Result<()> {
    scenario.count(kind);
    for audit in scenario.audits.iter() {
        audit.model.facts().possible_losses += 1;
    }
    scenario.audit()
}

/// Kills a node, cuts its power or shuts it down.
async fn restart(scenario: &mut Scenario<'_>) -> Result<()> {
    announce_possible_loss(scenario, "restart")?;
    let victim = any_node(scenario.harness);
    halt(scenario.harness, victim).await;
    scenario.watch_up_to(6_000).await?;
    scenario.harness.start_stopped().await
}

async fn cut_all_power(scenario: &mut Scenario<'_>) -> Result<()> {
    announce_possible_loss(scenario, "blackout")?;
    scenario.harness.crash_all(Crash::PowerCut);
    scenario.watch_up_to(2_000).await?;
    scenario.harness.start_stopped().await
}

async fn set_wrong_clock(scenario: &mut Scenario<'_>) -> Result<()> {
    scenario.count("wrong clock");
    let victim = any_node(scenario.harness);
    let error = if scenario.harness.rng.random() { CLOCK_ERROR_MS } else { -CLOCK_ERROR_MS };
    scenario.harness.node(victim).set_clock(error);
    scenario.watch_up_to(6_000).await?;
    scenario.harness.node(victim).set_clock(0);
    Ok(())
}

/// Cuts a leader off from all but the store. It goes on uploading, and its proposals arrive after
/// it is deposed.
async fn isolate_leader(scenario: &mut Scenario<'_>) -> Result<()> {
    let model = scenario.choose(|_| true);
    let Some(leader) = model.and_then(|it| scenario.harness.partition(&it.topic_partition).leader)
    else {
        return Ok(());
    };
    scenario.count("isolated leader");
    let flows = Flow::of(&scenario.harness.world.host(leader));
    scenario.harness.world.network.add_fault(&flows, PacketFault::Blackhole);
    scenario.watch(PROMPTLY, |_| false).await?;
    scenario.watch_up_to(6_000).await?;
    scenario.harness.world.network.heal(&flows, PacketFault::Blackhole);
    Ok(())
}

async fn await_replicas(scenario: &mut Scenario<'_>) -> Result<()> {
    scenario.await_writes("all topics accept records").await?;
    let what = "all replicas are in sync";
    scenario
        .until(what, |scenario| out_of_sync(&scenario.harness.world.metadata.image()).is_none())
        .await
}

/// Gives one node an empty disk. No record may be lost.
async fn replace_disk(scenario: &mut Scenario<'_>) -> Result<()> {
    await_replicas(scenario).await?;
    announce_possible_loss(scenario, "lost disk")?;
    scenario.harness.fleet.has_lost_a_controller = true;
    let victim = any_node(scenario.harness);
    scenario.harness.node(victim).die(Crash::PowerCut);
    scenario.harness.world.disk(victim).replace();
    scenario.watch_up_to(2_000).await?;
    scenario.harness.start_stopped().await?;
    await_replicas(scenario).await
}

/// Deletes all replicas of a topic, or all but one whose log has diverged. An unclean election then
/// keeps the remote log.
async fn lose_replicas(scenario: &mut Scenario<'_>, keeps_diverged: bool) -> Result<()> {
    // A lost marker leaves a transaction open, a share group remembers lost offsets, and a toggled
    // topic may have no remote log.
    let has_queue = scenario.has_queue;
    let is_suitable = |it: &Model| {
        !(it.has_transactions || it.kind == Kind::Toggled || (has_queue && it.kind == Kind::Kept))
    };
    let Some(model) = scenario.choose(is_suitable) else { return Ok(()) };
    await_replicas(scenario).await?;
    let diverged =
        scenario.harness.partition(&model.topic_partition).leader.filter(|_| keeps_diverged);
    if let Some(leader) = diverged {
        Box::pin(diverge(scenario, &model, leader)).await?;
    }
    announce_possible_loss(
        scenario,
        if diverged.is_some() { "diverged replica" } else { "lost replicas" },
    )?;
    scenario.harness.crash_all(Crash::Killed);
    for id in scenario.harness.world.shape.brokers().into_iter().filter(|id| Some(*id) != diverged)
    {
        if let Ok(subdir) = scenario.harness.subdir(id, &model.topic_partition) {
            scenario.harness.world.disk(id).restore(&subdir, None);
        }
    }
    // The last acknowledgements are still on their way.
    scenario.watch(Duration::from_millis(500), |_| false).await?;
    model.facts().lose_from(remote_end(scenario, &model));
    scenario.harness.start_stopped().await?;
    elect_uncleanly(scenario, &model).await
}

/// Lets a leader accept records that no follower gets, kills it, and gives its successor time to
/// upload others at their offsets.
async fn diverge(scenario: &mut Scenario<'_>, model: &Model, leader: NodeId) -> Result<()> {
    let world = scenario.harness.world.clone();
    let followers = world.shape.brokers().into_iter().filter(|id| *id != leader);
    let flow = |id| Flow::to_port(&world.host(id), &world.host(leader), PORT);
    let flows = Vec::from_iter(followers.map(flow));
    world.network.add_fault(&flows, PacketFault::Blackhole);
    scenario.watch(Duration::from_millis(600), |_| false).await?;
    let divergence_offset = model.facts().end;
    let options = ProducerOptions { acks: Acks::Leader, idempotent: false, ..Default::default() };
    let producer = scenario.harness.producer(options)?;
    for _ in 0..DIVERGED_RECORDS {
        let value = model.facts().next_record_id(0).to_value(RECORD_BYTES);
        drop(producer.send(Record::new(model.topic_partition.topic.clone(), value)).await?);
    }
    drop(timeout(PROMPTLY, producer.flush()).await);
    scenario.audit()?;
    scenario.harness.node(leader).die(Crash::Killed);
    world.network.heal(&flows, PacketFault::Blackhole);
    scenario
        .watch(4 * PROMPTLY, |scenario| remote_end(scenario, model) > divergence_offset)
        .await
        .map(drop)
}

/// Elects a leader whenever the partition has none, until it accepts records again.
async fn elect_uncleanly(scenario: &mut Scenario<'_>, model: &Model) -> Result<()> {
    let limit = Instant::now() + EVENTUALLY;
    let acks = model.facts().acks;
    while !scenario.watch(Duration::from_secs(1), |_| model.facts().acks > acks).await? {
        let partition = scenario.harness.partition(&model.topic_partition);
        ensure!(
            Instant::now() < limit,
            "{} does not recover: {partition:?}",
            model.topic_partition
        );
        if partition.leader.is_none() {
            let only = std::slice::from_ref(&model.topic_partition);
            drop(scenario.harness.admin().elect_leaders(Election::Unclean, Some(only)).await);
        }
    }
    Ok(())
}

fn remote_end(scenario: &Scenario<'_>, model: &Model) -> Offset {
    let image = scenario.harness.world.metadata.image();
    image.remote().log(model.key()).map_or(Offset::ZERO, RemoteLog::end)
}
