//! Automatic balancing (`cluster.balance=auto`): moves replicas in the background, with the
//! planners of `sapwood cluster balance`.
//!
//! One broker balances the [`brokers`], and each broker balances its own [`disks`]. Both act only
//! while the cluster is stable, and a [`schedule::BalanceSchedule`] keeps them from oscillating.
//! All their state is soft. `docs/decisions/balancing.md` explains the design.

mod brokers;
mod disks;
mod schedule;

use std::sync::Arc;
use std::time::Duration;

use client::admin::BrokerInventory;
use config::BalanceMode;
use engine::metadata::{Anomaly, Image};
use protocol::ids::NodeId;
use protocol::messages::DescribeLogDirsRequest;
use tokio::time::sleep;
use tracing::warn;

use self::brokers::BrokerBalancer;
use self::disks::DiskBalancer;
use crate::replication::Replication;

/// The interval at which the balancers check their settings and the progress of their moves.
const TICK: Duration = Duration::from_secs(1);

/// The version of DescribeLogDirs that reports cordons.
const VERSION: i16 = 5;

/// Runs until it is aborted.
pub(super) async fn run(replication: Arc<Replication>) {
    let mut brokers = BrokerBalancer::default();
    let mut disks = DiskBalancer::default();
    loop {
        sleep(TICK).await;
        let config = replication.node.config();
        if config.replication.cluster_balance == BalanceMode::Off {
            brokers = BrokerBalancer::default();
            disks = DiskBalancer::default();
        } else if config.replication.cluster_moves_paused {
            // A pause keeps the current plan.
        } else if !is_stable(&replication.node.image()) {
            brokers.supervise(&replication).await;
        } else {
            brokers.step(&replication).await;
            if !brokers.is_busy() {
                disks.step(&replication).await;
            }
        }
    }
}

/// Returns whether all replicas are in sync on live brokers, and no reassignment is in progress.
fn is_stable(image: &Image) -> bool {
    let state_index = image.topics().state_index();
    !state_index.has(Anomaly::Reassigning)
        && !state_index.has(Anomaly::UnderReplicated)
        && state_index.brokers_with_replicas().all(|id| image.brokers().may_lead(id))
}

/// Asks a broker for its log dirs. Its minimum of free space is assumed to equal this broker's.
async fn take_inventory(replication: &Replication, id: NodeId) -> Option<BrokerInventory> {
    let request = DescribeLogDirsRequest::default().with_topics(None);
    let error = match replication.node.peers.call(id, &request, VERSION).await {
        Ok(response) if response.error_code == 0 => {
            let rack = replication.node.image().brokers().get(id)?.rack.clone();
            let dirs = BrokerInventory::dirs_in(id, &response);
            return Some(BrokerInventory {
                rack,
                dirs,
                reserve: replication.partitions.free_bytes_min(),
            });
        }
        Ok(response) => protocol::ErrorCode::from_code(response.error_code),
        Err(code) => Some(code),
    };
    warn!(broker = %id, ?error, "automatic balancing is postponed: cannot describe the log dirs of a broker");
    None
}
