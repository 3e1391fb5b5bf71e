//! Balances the log dirs of this broker. It queues a whole plan at once, because the mover copies
//! only one replica at a time.

use std::path::Path;
use std::sync::Arc;

use protocol::placement::{DiskMove, balance_disks};
use tracing::info;

use super::pace::BalanceSchedule;
use crate::Broker;

/// Balances the replicas between this broker's log dirs.
#[derive(Debug, Default)]
pub(super) struct DiskBalancer {
    pace: BalanceSchedule<String>,
}

impl DiskBalancer {
    /// Looks for an imbalance if a check is due, and starts the moves that correct it.
    pub(super) async fn step(&mut self, broker: &Arc<Broker>) {
        let config = broker.config();
        let now = broker.node.platform.clock.instant();
        let interval = config.replication.cluster_balance_interval;
        let is_live = broker.image().brokers().may_lead(broker.node.id);
        if config.cluster.log_dirs.len() < 2 || !is_live || !self.pace.begin_check(now, interval) {
            return;
        }
        let Some(surveyed) = super::survey(broker, broker.node.id).await else { return };
        if surveyed.is_moving() {
            return self.pace.rest(now);
        }
        let disks = surveyed.disks(|_| true);
        let moves = balance_disks(&disks);
        let is_significant = DiskMove::are_significant(&moves, &disks);
        if self.pace.end_check(disks.into_iter().map(|disk| disk.path).collect(), is_significant) {
            self.pace.rest(now);
            let replicas = moves.len();
            let bytes = moves.iter().map(|one| one.bytes).sum::<u64>();
            info!(replicas, bytes, "automatic balancing is moving replicas between log dirs");
            drop(broker.blocking(move |broker| start(broker, &moves)).await);
        }
    }
}

fn start(broker: &Broker, moves: &[DiskMove]) {
    for DiskMove { partition, to, .. } in moves {
        let unique = broker.node.platform.random.uuid();
        if let Err(error) = broker.partitions.move_replica(partition, Path::new(to), unique) {
            info!(%partition, log_dir = to, %error, "automatic balancing has skipped a move");
        }
    }
}
