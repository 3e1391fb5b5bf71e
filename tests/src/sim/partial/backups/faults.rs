//! The faults of the original cluster. Most of them aim at one step of a backup.

use std::time::Duration;

use anyhow::Result;
use client::admin::{Election, ReplicationFactor};
use protocol::ids::{NodeId, TopicName, TopicPartition};
use rand::RngExt;

use super::Scenario;
use super::clients::attempt;
use super::model::{EVENTS, ORDERS, PARTITIONS, partition};
use crate::sim::network::{Flow, PacketFault};
use crate::sim::partial::harness::PROMPTLY;
use crate::sim::partial::losses::{any_node, halt};
use crate::sim::process::Crash;
use crate::sim::store::STORE_FAULTS;
use crate::sim::topics::COORDINATORS;
use crate::sim::world::{CONTROLLER_PORT, PORT};

/// The backup coordinator while all nodes run.
pub(super) const BACKUP_COORDINATOR: NodeId = NodeId(1);

/// Carries out one fault of the nodes or the network, and heals it.
pub(super) async fn inject(scenario: &mut Scenario<'_>) -> Result<()> {
    match scenario.harness.rng.random_range(0..11) {
        0 | 1 => Box::pin(restart(scenario)).await,
        2 => Box::pin(cut_all_power(scenario)).await,
        3 => Box::pin(isolate(scenario)).await,
        4 => Box::pin(stall_connections(scenario)).await,
        5 | 6 => Box::pin(depose(scenario)).await,
        7 => Box::pin(delay_markers(scenario)).await,
        _ => Box::pin(delay_steps(scenario)).await,
    }?;
    scenario.harness.world.network.heal_all();
    scenario.pause_commits(false);
    scenario.harness.start_stopped().await
}

/// Begins a fault of the store, which ends by itself.
pub(super) fn fail_store(scenario: &mut Scenario<'_>) {
    let (name, fault) = STORE_FAULTS[scenario.harness.rng.random_range(0..STORE_FAULTS.len())];
    let duration = Duration::from_millis(scenario.harness.rng.random_range(500..5_000));
    scenario.count(name);
    scenario.harness.world.bucket.fail(fault, duration);
}

async fn restart(scenario: &mut Scenario<'_>) -> Result<()> {
    scenario.count("restart");
    let victim = victim(scenario);
    halt(scenario.harness, victim).await;
    scenario.watch_up_to(7_000).await
}

async fn cut_all_power(scenario: &mut Scenario<'_>) -> Result<()> {
    scenario.count("blackout");
    scenario.crash_all(Crash::PowerCut)?;
    scenario.watch_up_to(2_000).await
}

/// Cuts a node off from all but the store, until others have taken over.
async fn isolate(scenario: &mut Scenario<'_>) -> Result<()> {
    scenario.count("isolated node");
    let victim = victim(scenario);
    let world = &scenario.harness.world;
    world.network.add_fault(&Flow::of(&world.host(victim)), PacketFault::Blackhole);
    scenario.watch(PROMPTLY, |_| false).await?;
    scenario.watch_up_to(3_000).await
}

async fn stall_connections(scenario: &mut Scenario<'_>) -> Result<()> {
    scenario.count("stalled connections");
    for _ in 0..10 {
        let duration = Duration::from_millis(scenario.harness.rng.random_range(50..900));
        scenario.harness.world.network.stall(0.1, duration);
        scenario.watch_up_to(600).await?;
    }
    Ok(())
}

/// Lets one broker take each step later than the others, at times after the delay of commits has
/// ended.
async fn delay_steps(scenario: &mut Scenario<'_>) -> Result<()> {
    scenario.count("slow steps");
    let late = follower(scenario);
    let pauses_commits = scenario.harness.rng.random_ratio(1, 3);
    let delay = Duration::from_millis(scenario.harness.rng.random_range(50..600));
    // A commit would make most of these backups inconsistent.
    scenario.pause_commits(pauses_commits);
    inject_packet_fault(scenario, (BACKUP_COORDINATOR, late), PacketFault::Delay(delay));
    scenario.watch(PROMPTLY + 4 * delay, |_| false).await.map(drop)
}

/// Slows one broker's markers and fetches, while the steps of a backup stay fast.
async fn delay_markers(scenario: &mut Scenario<'_>) -> Result<()> {
    scenario.count("slow markers");
    let from = follower(scenario);
    let delay = Duration::from_millis(scenario.harness.rng.random_range(100..1_200));
    inject_packet_fault(scenario, (from, other_follower(from)), PacketFault::Delay(delay));
    scenario.watch(PROMPTLY, |_| false).await.map(drop)
}

/// Replaces a leader or a coordinator that has lost the controllers. It still answers the backup
/// coordinator.
async fn depose(scenario: &mut Scenario<'_>) -> Result<()> {
    scenario.count("deposed leader");
    let rng = &mut scenario.harness.rng;
    let topic_partition = match rng.random_range(0..6) {
        0 => partition(TopicName::TRANSACTION_STATE, rng.random_range(0..COORDINATORS)),
        1 => partition(TopicName::CONSUMER_OFFSETS, rng.random_range(0..COORDINATORS)),
        2 => partition(ORDERS, rng.random_range(0..PARTITIONS)),
        _ => partition(EVENTS, 0),
    };
    let deposed = follower(scenario);
    elect(scenario, &topic_partition, deposed).await;
    // Transactions would wait for the deposed leader, and make the backup inconsistent.
    scenario.pause_commits(topic_partition.topic.as_str() == EVENTS);
    // A broker that has missed a backup generation takes part in no backup.
    let backup_generation =
        |scenario: &Scenario<'_>| scenario.harness.world.metadata.image().remote().last_number();
    let last = backup_generation(scenario);
    scenario.watch(PROMPTLY, |scenario| backup_generation(scenario) > last).await?;
    cut_off_controllers(scenario, deposed);
    // The successor can acknowledge records only after the deposed leader has left the ISR.
    let others = vec![BACKUP_COORDINATOR, other_follower(deposed)];
    let replicas = scenario.harness.partition(&topic_partition).replicas.to_vec();
    scenario.harness.avoided = Some(deposed);
    reassign(scenario, &topic_partition, others).await;
    scenario.harness.avoided = None;
    // The other clients still wait for the deposed leader.
    let writer = scenario.sites[0].spawn_client(|client| client.write(EVENTS, 100));
    scenario.watch(PROMPTLY / 2, |_| false).await?;
    writer.abort();
    scenario.harness.world.network.heal_all();
    reassign(scenario, &topic_partition, replicas).await;
    Ok(())
}

/// Drops the packets from the other nodes to a follower's controller port.
pub(super) fn cut_off_controllers(scenario: &Scenario<'_>, node: NodeId) {
    let world = &scenario.harness.world;
    for other in [BACKUP_COORDINATOR, other_follower(node)] {
        let flow = Flow::to_port(&world.host(other), &world.host(node), CONTROLLER_PORT);
        world.network.add_fault(&[flow], PacketFault::Blackhole);
    }
}

/// Tries to make a replica the leader.
pub(super) async fn elect(
    scenario: &Scenario<'_>,
    topic_partition: &TopicPartition,
    leader: NodeId,
) {
    let mut replicas = scenario.harness.partition(topic_partition).replicas.to_vec();
    replicas.sort_by_key(|id| *id != leader);
    reassign(scenario, topic_partition, replicas).await;
    let admin = scenario.harness.admin();
    attempt(admin.elect_leaders(Election::Preferred, Some(std::slice::from_ref(topic_partition))))
        .await;
}

pub(super) async fn reassign(
    scenario: &Scenario<'_>,
    topic_partition: &TopicPartition,
    replicas: Vec<NodeId>,
) {
    let admin = scenario.harness.admin();
    let targets = [(topic_partition.clone(), Some(replicas))];
    attempt(admin.reassign_each(&targets, ReplicationFactor::MayChange)).await;
}

/// Disturbs the packets from one broker to another, except those of the controllers.
pub(super) fn inject_packet_fault(
    scenario: &Scenario<'_>,
    (from, to): (NodeId, NodeId),
    packet_fault: PacketFault,
) -> [Flow; 1] {
    let world = &scenario.harness.world;
    let flows = [Flow::to_port(&world.host(from), &world.host(to), PORT)];
    world.network.add_fault(&flows, packet_fault);
    flows
}

/// Draws a node, more often the backup coordinator.
fn victim(scenario: &mut Scenario<'_>) -> NodeId {
    if scenario.harness.rng.random_ratio(1, 3) {
        BACKUP_COORDINATOR
    } else {
        any_node(scenario.harness)
    }
}

/// Draws a node that is not the backup coordinator.
fn follower(scenario: &mut Scenario<'_>) -> NodeId {
    NodeId(scenario.harness.rng.random_range(2..=3))
}

pub(super) fn other_follower(id: NodeId) -> NodeId {
    NodeId(5 - id.get())
}
