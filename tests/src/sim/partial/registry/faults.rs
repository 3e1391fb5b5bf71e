//! The faults of the brokers. Each one is healed before the next begins.

use std::time::Duration;

use anyhow::{Result, ensure};
use client::admin::Election;
use engine::metadata::Partition;
use protocol::ids::{NodeId, TopicPartition};
use rand::RngExt;
use tokio::time::{Instant, sleep};

use crate::sim::network::{Trouble, Way};
use crate::sim::partial::losses::{any_node, halt};
use crate::sim::partial::stage::{Stage, TIMEOUT};
use crate::sim::process::Crash;

const FAULTS: usize = 3;

/// Carries out the faults of a run, and waits until the cluster has recovered.
pub(super) async fn strike_all(
    stage: &mut Stage,
    of: &TopicPartition,
    is_unclean: bool,
) -> Result<()> {
    for number in 0..FAULTS {
        pause(stage, 3_000).await;
        if is_unclean && number == 1 {
            Box::pin(lose_in_sync_replicas(stage, of)).await?;
        } else {
            Box::pin(strike(stage, of)).await?;
        }
        stage.until(of, "a full ISR", is_whole).await?;
    }
    pause(stage, 3_000).await;
    Ok(())
}

async fn strike(stage: &mut Stage, of: &TopicPartition) -> Result<()> {
    let leader = stage.partition(of).leader.filter(|_| stage.rng.random_bool(0.5));
    let victim = leader.unwrap_or_else(|| any_node(stage));
    match stage.rng.random_range(0..6) {
        0 | 1 => {
            count(stage, "restart");
            halt(stage, victim).await;
        }
        2 => {
            count(stage, "blackout");
            stage.crash_all(Crash::PowerCut);
        }
        3 => {
            count(stage, "lost disk");
            replace_disk(stage, victim);
        }
        4 => {
            count(stage, "isolated broker");
            stage.world.network.trouble(&Way::of(&stage.world.host(victim)), Trouble::Silence);
        }
        _ => {
            count(stage, "lost responses");
            for _ in 0..20 {
                stage.world.network.cut(None, 0.3);
                pause(stage, 200).await;
            }
            stage.world.network.stall(0.3, TIMEOUT);
        }
    }
    pause(stage, 8_000).await;
    stage.world.network.heal_all();
    stage.start_stopped().await
}

/// Lets one replica fall behind, and destroys the others. The operator then elects a leader that
/// lacks acknowledged schemas.
async fn lose_in_sync_replicas(stage: &mut Stage, of: &TopicPartition) -> Result<()> {
    count(stage, "unclean election");
    let survivor = any_node(stage);
    halt(stage, survivor).await;
    stage.until(of, "a smaller ISR", |now| !now.isr.contains(&survivor)).await?;
    pause(stage, 6_000).await;
    for id in stage.world.shape.brokers().into_iter().filter(|id| *id != survivor) {
        replace_disk(stage, id);
    }
    stage.start_stopped().await?;
    let limit = Instant::now() + TIMEOUT;
    while !is_whole(&stage.partition(of)) {
        ensure!(Instant::now() < limit, "{of} does not recover: {:?}", stage.partition(of));
        if stage.partition(of).leader.is_none() {
            let only = std::slice::from_ref(of);
            drop(stage.admin().elect_leaders(Election::Unclean, Some(only)).await);
        }
        sleep(Duration::from_secs(1)).await;
    }
    Ok(())
}

fn replace_disk(stage: &mut Stage, id: NodeId) {
    stage.node(id).die(Crash::PowerCut);
    stage.world.disk(id).replace();
}

fn is_whole(partition: &Partition) -> bool {
    partition.leader.is_some() && partition.isr.len() == partition.replicas.len()
}

/// Counts a fault for the statistics.
fn count(stage: &mut Stage, kind: &'static str) {
    stage.note(kind);
    *stage.fault_counts.entry(kind).or_default() += 1;
}

async fn pause(stage: &mut Stage, most_ms: u64) {
    sleep(Duration::from_millis(stage.rng.random_range(0..most_ms))).await;
}
