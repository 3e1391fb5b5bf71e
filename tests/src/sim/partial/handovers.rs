//! Planned changes of leader neither lose nor duplicate a line, even with `min.acks=1`
//! (docs/decisions/handovers.md).

use std::time::Duration;

use anyhow::{Context, Result};
use protocol::ids::{NodeId, TopicPartition};
use rand::RngExt;
use rand::seq::IndexedRandom;
use tokio::time::sleep;

use super::harness::{Harness, SESSION};
use super::shipper::{MinAcks, Shipper};
use crate::sim::shape::Role::{self, Both, Broker, Controller};

/// A planned change of leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Change {
    Restart,
    Election,
    /// The controller returns the leadership to the preferred replica by itself.
    Balancing,
    /// A reassignment removes the leader, as in a drain.
    Reassignment,
    FullDisk,
}

const CHANGES: [Change; 5] =
    [Change::Restart, Change::Election, Change::Balancing, Change::Reassignment, Change::FullDisk];

pub(super) const CASES: usize = CHANGES.len();

const CLUSTERS: [&[Role]; 3] =
    [&[Both; 3], &[Both, Both, Both, Broker], &[Controller, Broker, Broker, Broker]];

/// `storage.min.free.bytes`.
const RESERVE_BYTES: u64 = 64 << 20;

pub(super) async fn run(harness: &mut Harness, case: usize) -> Result<()> {
    let first = CHANGES[case];
    let second = *CHANGES.choose(&mut harness.rng).expect("not empty");
    let roles = *CLUSTERS.choose(&mut harness.rng).expect("not empty");
    let reserve = format!("storage.min.free.bytes={RESERVE_BYTES}");
    let mut settings = vec![reserve.as_str()];
    if first == Change::Balancing || second == Change::Balancing {
        settings.push("leader.imbalance.check.interval.seconds=2");
    }
    harness.start((first, second), (roles, 1), &settings).await?;

    let replicas = harness.world.shape.brokers()[..3].to_vec();
    let mut partitions = Vec::new();
    let mut shippers = Vec::new();
    // With `min.acks=all`, a line is duplicated if the leader steps down before it has responded.
    for min_acks in [MinAcks::One, MinAcks::All] {
        let interval = Duration::from_millis(harness.rng.random_range(5..40));
        let shipper = Shipper::start(harness, min_acks, &replicas, interval).await?;
        partitions.push(shipper.partition.clone());
        shippers.push(shipper);
    }
    for change in [first, second] {
        delay_replication(harness);
        sleep(Duration::from_millis(harness.rng.random_range(500..1_500))).await;
        harness.log_event(format!("the operator begins: {change:?}"));
        Box::pin(carry_out(harness, change, &partitions)).await?;
        for partition in &partitions {
            harness.until(partition, "a full ISR", |now| now.isr.len() == 3).await?;
        }
    }
    for shipper in shippers {
        let shipment = shipper.finish(harness).await?;
        shipment.check_exact()?;
        // A handover that reaches its time limit takes longer.
        shipment.check_pauses(SESSION / 2)?;
    }
    Ok(())
}

/// Lets the followers lag for a while, as on an overloaded machine.
///
/// The lag has to end, because a follower that is always behind the others never rejoins the ISR.
fn delay_replication(harness: &mut Harness) {
    harness.delay_replication(0..60);
    let network = harness.world.network.clone();
    tokio::spawn(async move {
        sleep(Duration::from_secs(4)).await;
        network.heal_all();
    });
}

async fn carry_out(
    harness: &mut Harness,
    change: Change,
    partitions: &[TopicPartition],
) -> Result<()> {
    let before = harness.partition(&partitions[0]);
    let leader = before.leader.context("no leader")?;
    let mut followers = before.replicas.to_vec();
    followers.retain(|id| *id != leader);
    let leader_last = [followers.as_slice(), &[leader]].concat();
    match change {
        Change::Restart => {
            harness.node(leader).stop().await;
            harness.start_stopped().await?;
        }
        Change::Election => {
            harness.reassign(partitions, &leader_last).await?;
            for partition in partitions {
                harness.elect_preferred(partition).await?;
            }
        }
        Change::Balancing => {
            harness.reassign(partitions, &leader_last).await?;
            await_successor(harness, &partitions[0], leader).await?;
        }
        Change::Reassignment => {
            harness.reassign(partitions, &followers).await?;
            harness.reassign(partitions, &leader_last).await?;
        }
        Change::FullDisk => {
            let disk = harness.world.disk(leader);
            disk.set_capacity(Some(disk.bytes() + RESERVE_BYTES / 2));
            await_successor(harness, &partitions[0], leader).await?;
            disk.set_capacity(None);
            // The broker rejoins the ISR only once it has noticed the free space.
            sleep(Duration::from_secs(3)).await;
        }
    }
    Ok(())
}

async fn await_successor(
    harness: &Harness,
    partition: &TopicPartition,
    leader: NodeId,
) -> Result<()> {
    harness.until(partition, "another leader", |now| now.leader != Some(leader)).await
}
