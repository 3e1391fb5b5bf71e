//! The faults of the brokers. Each one is healed before the next begins.

use std::time::Duration;

use anyhow::{Result, ensure};
use client::admin::Election;
use engine::metadata::Partition;
use protocol::ids::{NodeId, TopicPartition};
use rand::RngExt;
use tokio::time::{Instant, sleep};

use crate::sim::network::{Flow, PacketFault};
use crate::sim::partial::harness::{Harness, TIMEOUT};
use crate::sim::partial::losses::{any_node, halt};
use crate::sim::process::Crash;

const FAULTS: usize = 3;

/// Carries out the faults of a run, and waits until the cluster has recovered.
pub(super) async fn inject_all(
    harness: &mut Harness,
    topic_partition: &TopicPartition,
    is_unclean: bool,
) -> Result<()> {
    for number in 0..FAULTS {
        pause(harness, 3_000).await;
        if is_unclean && number == 1 {
            Box::pin(lose_in_sync_replicas(harness, topic_partition)).await?;
        } else {
            Box::pin(inject(harness, topic_partition)).await?;
        }
        harness.until(topic_partition, "a full ISR", has_full_isr).await?;
    }
    pause(harness, 3_000).await;
    Ok(())
}

async fn inject(harness: &mut Harness, topic_partition: &TopicPartition) -> Result<()> {
    let leader = harness.partition(topic_partition).leader.filter(|_| harness.rng.random_bool(0.5));
    let victim = leader.unwrap_or_else(|| any_node(harness));
    match harness.rng.random_range(0..6) {
        0 | 1 => {
            count(harness, "restart");
            halt(harness, victim).await;
        }
        2 => {
            count(harness, "blackout");
            harness.crash_all(Crash::PowerCut);
        }
        3 => {
            count(harness, "lost disk");
            replace_disk(harness, victim);
        }
        4 => {
            count(harness, "isolated broker");
            harness
                .world
                .network
                .add_fault(&Flow::of(&harness.world.host(victim)), PacketFault::Blackhole);
        }
        _ => {
            count(harness, "lost responses");
            for _ in 0..20 {
                harness.world.network.cut(None, 0.3);
                pause(harness, 200).await;
            }
            harness.world.network.stall(0.3, TIMEOUT);
        }
    }
    pause(harness, 8_000).await;
    harness.world.network.heal_all();
    harness.start_stopped().await
}

/// Lets one replica fall behind, and destroys the others. The operator then elects a leader that
/// lacks acknowledged schemas.
async fn lose_in_sync_replicas(
    harness: &mut Harness,
    topic_partition: &TopicPartition,
) -> Result<()> {
    count(harness, "unclean election");
    let survivor = if harness.rng.random() {
        halt_isolated_leader(harness, topic_partition).await
    } else {
        let any = any_node(harness);
        halt(harness, any).await;
        any
    };
    harness.until(topic_partition, "a smaller ISR", |now| !now.isr.contains(&survivor)).await?;
    pause(harness, 6_000).await;
    for id in harness.world.shape.brokers().into_iter().filter(|id| *id != survivor) {
        replace_disk(harness, id);
    }
    harness.start_stopped().await?;
    let limit = Instant::now() + TIMEOUT;
    while !has_full_isr(&harness.partition(topic_partition)) {
        ensure!(
            Instant::now() < limit,
            "{topic_partition} does not recover: {:?}",
            harness.partition(topic_partition)
        );
        if harness.partition(topic_partition).leader.is_none() {
            let only = std::slice::from_ref(topic_partition);
            drop(harness.admin().elect_leaders(Election::Unclean, Some(only)).await);
        }
        sleep(Duration::from_secs(1)).await;
    }
    Ok(())
}

/// Kills the leader after its followers could not reach it for a second, so that its log may end
/// with a schema that was never acknowledged. Returns that broker.
async fn halt_isolated_leader(harness: &mut Harness, topic_partition: &TopicPartition) -> NodeId {
    let leader = harness.partition(topic_partition).leader.expect("the last fault has healed");
    let world = harness.world.clone();
    for follower in world.shape.brokers() {
        if follower != leader {
            let flows = Flow::between(&world.host(leader), &world.host(follower));
            world.network.add_fault(&flows, PacketFault::Blackhole);
        }
    }
    sleep(Duration::from_secs(1)).await;
    harness.log_event(format!("node {leader} halts without its followers"));
    harness.node(leader).die(Crash::PowerCut);
    world.network.heal_all();
    leader
}

fn replace_disk(harness: &mut Harness, id: NodeId) {
    harness.node(id).die(Crash::PowerCut);
    harness.world.disk(id).replace();
}

fn has_full_isr(partition: &Partition) -> bool {
    partition.leader.is_some() && partition.isr.len() == partition.replicas.len()
}

/// Counts a fault for the statistics.
fn count(harness: &mut Harness, kind: &'static str) {
    harness.log_event(kind);
    *harness.fault_counts.entry(kind).or_default() += 1;
}

async fn pause(harness: &mut Harness, max_ms: u64) {
    sleep(Duration::from_millis(harness.rng.random_range(0..max_ms))).await;
}
