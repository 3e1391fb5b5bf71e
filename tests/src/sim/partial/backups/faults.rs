//! The faults of the original cluster. Most of them aim at one step of a backup.

use std::time::Duration;

use anyhow::Result;
use client::admin::{Election, ReplicationFactor};
use protocol::ids::{NodeId, TopicName, TopicPartition};
use rand::RngExt;

use super::Scene;
use super::clients::attempt;
use super::ledger::{EVENTS, ORDERS, PARTITIONS, partition};
use crate::sim::network::{Trouble, Way};
use crate::sim::partial::losses::{any_node, halt};
use crate::sim::partial::stage::PROMPTLY;
use crate::sim::process::Crash;
use crate::sim::store::STORE_FAULTS;
use crate::sim::topics::COORDINATORS;
use crate::sim::world::{CONTROLLER_PORT, PORT};

/// The backup coordinator while all nodes run.
pub(super) const BACKUP_COORDINATOR: NodeId = NodeId(1);

/// Carries out one fault of the nodes or the network, and heals it.
pub(super) async fn strike(scene: &mut Scene<'_>) -> Result<()> {
    match scene.stage.rng.random_range(0..11) {
        0 | 1 => Box::pin(restart(scene)).await,
        2 => Box::pin(cut_all_power(scene)).await,
        3 => Box::pin(isolate(scene)).await,
        4 => Box::pin(stall_connections(scene)).await,
        5 | 6 => Box::pin(depose(scene)).await,
        7 => Box::pin(delay_markers(scene)).await,
        _ => Box::pin(delay_steps(scene)).await,
    }?;
    scene.stage.world.network.heal_all();
    scene.rest_commits(false);
    scene.stage.start_stopped().await
}

/// Begins a fault of the store, which ends by itself.
pub(super) fn fail_store(scene: &mut Scene<'_>) {
    let (name, fault) = STORE_FAULTS[scene.stage.rng.random_range(0..STORE_FAULTS.len())];
    let lasts = Duration::from_millis(scene.stage.rng.random_range(500..5_000));
    scene.count(name);
    scene.stage.world.bucket.fail(fault, lasts);
}

async fn restart(scene: &mut Scene<'_>) -> Result<()> {
    scene.count("restart");
    let victim = victim(scene);
    halt(scene.stage, victim).await;
    scene.watch_up_to(7_000).await
}

async fn cut_all_power(scene: &mut Scene<'_>) -> Result<()> {
    scene.count("blackout");
    scene.crash_all(Crash::PowerCut)?;
    scene.watch_up_to(2_000).await
}

/// Cuts a node off from all but the store, until others have taken over.
async fn isolate(scene: &mut Scene<'_>) -> Result<()> {
    scene.count("isolated node");
    let victim = victim(scene);
    let world = &scene.stage.world;
    world.network.trouble(&Way::of(&world.host(victim)), Trouble::Silence);
    scene.watch(PROMPTLY, |_| false).await?;
    scene.watch_up_to(3_000).await
}

async fn stall_connections(scene: &mut Scene<'_>) -> Result<()> {
    scene.count("stalled connections");
    for _ in 0..10 {
        let lasts = Duration::from_millis(scene.stage.rng.random_range(50..900));
        scene.stage.world.network.stall(0.1, lasts);
        scene.watch_up_to(600).await?;
    }
    Ok(())
}

/// Lets one broker take each step later than the others, at times after the delay of commits has
/// ended.
async fn delay_steps(scene: &mut Scene<'_>) -> Result<()> {
    scene.count("slow steps");
    let late = follower(scene);
    let rests = scene.stage.rng.random_ratio(1, 3);
    let delay = Duration::from_millis(scene.stage.rng.random_range(50..600));
    // A commit would make most of these backups inconsistent.
    scene.rest_commits(rests);
    disturb(scene, (BACKUP_COORDINATOR, late), Trouble::Delay(delay));
    scene.watch(PROMPTLY + 4 * delay, |_| false).await.map(drop)
}

/// Slows one broker's markers and fetches, while the steps of a backup stay fast.
async fn delay_markers(scene: &mut Scene<'_>) -> Result<()> {
    scene.count("slow markers");
    let from = follower(scene);
    let delay = Duration::from_millis(scene.stage.rng.random_range(100..1_200));
    disturb(scene, (from, other_follower(from)), Trouble::Delay(delay));
    scene.watch(PROMPTLY, |_| false).await.map(drop)
}

/// Replaces a leader or a coordinator that has lost the controllers. It still answers the backup
/// coordinator.
async fn depose(scene: &mut Scene<'_>) -> Result<()> {
    scene.count("deposed leader");
    let rng = &mut scene.stage.rng;
    let of = match rng.random_range(0..6) {
        0 => partition(TopicName::TRANSACTION_STATE, rng.random_range(0..COORDINATORS)),
        1 => partition(TopicName::CONSUMER_OFFSETS, rng.random_range(0..COORDINATORS)),
        2 => partition(ORDERS, rng.random_range(0..PARTITIONS)),
        _ => partition(EVENTS, 0),
    };
    let deposed = follower(scene);
    elect(scene, &of, deposed).await;
    // Transactions would wait for the deposed leader, and make the backup inconsistent.
    scene.rest_commits(of.topic.as_str() == EVENTS);
    // A broker that has missed a round takes part in no backup.
    let backup_generation =
        |scene: &Scene<'_>| scene.stage.world.metadata.image().remote().last_number();
    let last = backup_generation(scene);
    scene.watch(PROMPTLY, |scene| backup_generation(scene) > last).await?;
    cut_off_controllers(scene, deposed);
    // The successor can acknowledge records only after the deposed leader has left the ISR.
    let others = vec![BACKUP_COORDINATOR, other_follower(deposed)];
    let replicas = scene.stage.partition(&of).replicas.to_vec();
    scene.stage.avoided = Some(deposed);
    reassign(scene, &of, others).await;
    scene.stage.avoided = None;
    // The other clients still wait for the deposed leader.
    let writer = scene.sites[0].hire(|client| client.write(EVENTS, 100));
    scene.watch(PROMPTLY / 2, |_| false).await?;
    writer.abort();
    scene.stage.world.network.heal_all();
    reassign(scene, &of, replicas).await;
    Ok(())
}

/// Keeps all news of the other controllers from a follower.
pub(super) fn cut_off_controllers(scene: &Scene<'_>, node: NodeId) {
    let world = &scene.stage.world;
    for other in [BACKUP_COORDINATOR, other_follower(node)] {
        let way = Way::to_port(&world.host(other), &world.host(node), CONTROLLER_PORT);
        world.network.trouble(&[way], Trouble::Silence);
    }
}

/// Tries to make a replica the leader.
pub(super) async fn elect(scene: &Scene<'_>, of: &TopicPartition, leader: NodeId) {
    let mut replicas = scene.stage.partition(of).replicas.to_vec();
    replicas.sort_by_key(|id| *id != leader);
    reassign(scene, of, replicas).await;
    let admin = scene.stage.admin();
    attempt(admin.elect_leaders(Election::Preferred, Some(std::slice::from_ref(of)))).await;
}

pub(super) async fn reassign(scene: &Scene<'_>, of: &TopicPartition, replicas: Vec<NodeId>) {
    let admin = scene.stage.admin();
    let targets = [(of.clone(), Some(replicas))];
    attempt(admin.reassign_each(&targets, ReplicationFactor::MayChange)).await;
}

/// Disturbs the packets from one broker to another, except those of the controllers.
pub(super) fn disturb(
    scene: &Scene<'_>,
    (from, to): (NodeId, NodeId),
    trouble: Trouble,
) -> [Way; 1] {
    let world = &scene.stage.world;
    let ways = [Way::to_port(&world.host(from), &world.host(to), PORT)];
    world.network.trouble(&ways, trouble);
    ways
}

/// Draws a node, more often the backup coordinator.
fn victim(scene: &mut Scene<'_>) -> NodeId {
    if scene.stage.rng.random_ratio(1, 3) { BACKUP_COORDINATOR } else { any_node(scene.stage) }
}

/// Draws a node that is not the backup coordinator.
fn follower(scene: &mut Scene<'_>) -> NodeId {
    NodeId(scene.stage.rng.random_range(2..=3))
}

pub(super) fn other_follower(id: NodeId) -> NodeId {
    NodeId(5 - id.get())
}
