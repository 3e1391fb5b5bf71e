//! Planned changes of leader beside a slow controller or a frozen follower
//! (docs/decisions/handovers.md).
//!
//! 1. The change ends with another leader, and no acknowledged line is lost.
//! 2. With `min.acks=1`, a frozen follower pauses the writes for less than a second. With
//!    `min.acks=all`, they wait until that follower has left the ISR, as they do without a change.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use protocol::ids::{NodeId, TopicPartition};
use protocol::messages::ElectLeadersRequest;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use storage::disk::Work;
use tokio::time::sleep;

use super::harness::Harness;
use super::shipper::{MinAcks, Shipper};
use crate::sim::network::{Flow, PacketFault};
use crate::sim::shape::Role::{self, Both, Broker, Controller};

/// A planned change of leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    Stop,
    Election,
}

/// The fault that lasts throughout the change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Slowness {
    /// A round trip to the only controller takes one to three seconds.
    DistantController,
    /// Each sync of the only controller takes one to two seconds.
    ControllerDisk,
    /// Each sync of every node takes over a second.
    AllDisks,
    /// The replica that is neither the leader nor its successor stops responding.
    FrozenThird,
    /// The replica that the controller prefers as the successor stops responding.
    FrozenSuccessor,
}

/// An election has no other candidate than its successor, so it does not occur with a frozen one.
pub(super) const CASES: [(Change, Slowness); 9] = [
    (Change::Stop, Slowness::FrozenSuccessor),
    (Change::Election, Slowness::FrozenThird),
    (Change::Stop, Slowness::DistantController),
    (Change::Election, Slowness::ControllerDisk),
    (Change::Stop, Slowness::AllDisks),
    (Change::Stop, Slowness::FrozenThird),
    (Change::Election, Slowness::DistantController),
    (Change::Stop, Slowness::ControllerDisk),
    (Change::Election, Slowness::AllDisks),
];

/// The longest time for which a frozen follower may hold up a handover.
const PAUSE_MAX: Duration = Duration::from_secs(1);

const SEPARATE_CONTROLLER: &[Role] = &[Controller, Broker, Broker, Broker];
const CLUSTERS: [&[Role]; 3] = [&[Both; 3], &[Both, Both, Both, Broker], SEPARATE_CONTROLLER];

pub(super) async fn run(harness: &mut Harness, case: (Change, Slowness)) -> Result<()> {
    let (change, slowness) = case;
    let roles = match slowness {
        Slowness::DistantController | Slowness::ControllerDisk => SEPARATE_CONTROLLER,
        _ => *CLUSTERS.choose(&mut harness.rng).expect("not empty"),
    };
    harness.start(case, (roles, 1), &[]).await?;
    let replicas = draw_replicas(harness, slowness)?;
    let [leader, successor, third] = replicas;
    // A client that asks the frozen broker for the new leader would wait for its own timeout.
    harness.avoided = slowness.frozen(replicas);
    let interval = Duration::from_millis(harness.rng.random_range(40..120));
    let mut quick = Shipper::start(harness, MinAcks::One, &replicas, interval).await?;
    let mut safe = Shipper::start(harness, MinAcks::All, &replicas, 4 * interval).await?;
    let partitions = [quick.partition.clone(), safe.partition.clone()];
    if change == Change::Election {
        harness.reassign(&partitions, &[successor, third, leader]).await?;
    }
    sleep(Duration::from_millis(harness.rng.random_range(500..1_500))).await;

    inject(harness, slowness, replicas);
    sleep(Duration::from_millis(harness.rng.random_range(0..1_000))).await;
    harness.log_event(format!("the operator begins: {change:?} of broker {leader}"));
    match change {
        Change::Stop => stop(harness, &partitions, leader).await?,
        Change::Election => elect(harness, &quick.partition, leader).await?,
    }
    // The new leader must accept lines while the fault lasts.
    sleep(2 * PAUSE_MAX).await;
    quick.stop();
    safe.stop();

    harness.log_event("the fault ends");
    harness.world.network.heal_all();
    for disk in &harness.world.disks {
        disk.set_latency(Work::Sync, Duration::ZERO);
    }
    harness.start_stopped().await?;
    safe.finish(harness).await?.check_kept(None)?;
    let quick = quick.finish(harness).await?;
    quick.check_exact()?;
    if slowness.frozen(replicas).is_some() {
        quick.check_pauses(PAUSE_MAX)?;
    }
    Ok(())
}

impl Slowness {
    /// Returns the replica that is frozen, if any.
    fn frozen(self, [_, successor, third]: [NodeId; 3]) -> Option<NodeId> {
        match self {
            Self::FrozenSuccessor => Some(successor),
            Self::FrozenThird => Some(third),
            Self::DistantController | Self::ControllerDisk | Self::AllDisks => None,
        }
    }
}

/// Draws the leader, its successor and the third replica. The active controller is not the frozen
/// one, because its failover would come on top of the handover.
fn draw_replicas(harness: &mut Harness, slowness: Slowness) -> Result<[NodeId; 3]> {
    let active = harness.active_controller()?;
    let mut brokers = harness.world.shape.brokers();
    brokers.shuffle(&mut harness.rng);
    let mut replicas = [brokers[0], brokers[1], brokers[2]];
    if slowness.frozen(replicas) == Some(active) {
        replicas.rotate_left(1);
    }
    Ok(replicas)
}

fn inject(harness: &mut Harness, slowness: Slowness, replicas: [NodeId; 3]) {
    harness.log_event(format!("{slowness:?} begins, with the replicas {replicas:?}"));
    let world = harness.world.clone();
    if let Some(frozen) = slowness.frozen(replicas) {
        return world.network.add_fault(&Flow::of(&world.host(frozen)), PacketFault::Blackhole);
    }
    // A broker that gives up its handover loses lines only if its followers lack some.
    harness.delay_replication(50..300);
    let mut millis = |range| Duration::from_millis(harness.rng.random_range(range));
    let controller = NodeId(1);
    if slowness == Slowness::DistantController {
        let flows = Flow::of(&world.host(controller));
        // A packet may wait behind the one before it, which doubles its delay.
        world.network.add_fault(&flows, PacketFault::Delay(millis(500..750)));
    } else if slowness == Slowness::ControllerDisk {
        // If two syncs in a row took half a session timeout, the disk would count as hung.
        world.disk(controller).set_latency(Work::Sync, millis(1_000..2_000));
    } else {
        for disk in &world.disks {
            disk.set_latency(Work::Sync, millis(1_000..1_300));
        }
    }
}

/// Stops the leader, and checks that it has handed over by then.
async fn stop(harness: &mut Harness, partitions: &[TopicPartition], leader: NodeId) -> Result<()> {
    harness.node(leader).stop().await;
    for partition in partitions {
        let now = harness.partition(partition);
        let has_moved = now.leader.is_some_and(|id| id != leader);
        ensure!(has_moved, "broker {leader} has stopped without a successor: {now:?}");
    }
    Ok(())
}

/// Elects the preferred leaders, and waits until this partition has left its leader.
async fn elect(harness: &Harness, partition: &TopicPartition, leader: NodeId) -> Result<()> {
    // A client might send the request to the frozen broker, and notice that only after its timeout.
    let connection = harness.connect(leader).await?;
    let request = ElectLeadersRequest::default().with_topic_partitions(None).with_timeout_ms(5_000);
    connection.call(&request).await.context("the election gets no response")?;
    let has_moved = |id: NodeId| id != leader;
    harness.until(partition, "another leader", |now| now.leader.is_some_and(has_moved)).await
}
