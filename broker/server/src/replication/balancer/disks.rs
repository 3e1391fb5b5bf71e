//! Balances the log dirs of this broker. It queues a whole plan at once, because the mover copies
//! only one replica at a time.

use std::path::Path;
use std::sync::Arc;

use protocol::placement::{DiskMove, balance_disks};
use tracing::info;

use super::schedule::BalanceSchedule;
use crate::replication::Replication;

/// Balances the replicas between this broker's log dirs.
#[derive(Debug, Default)]
pub(super) struct DiskBalancer {
    schedule: BalanceSchedule<String>,
}

impl DiskBalancer {
    /// Looks for an imbalance if a check is due, and starts the moves that correct it.
    pub(super) async fn step(&mut self, replication: &Arc<Replication>) {
        let config = replication.node.config();
        let now = replication.node.platform.clock.instant();
        let interval = config.replication.cluster_balance_interval;
        let is_live = replication.node.image().brokers().may_lead(replication.node.id);
        if config.cluster.log_dirs.len() < 2
            || !is_live
            || !self.schedule.begin_check(now, interval)
        {
            return;
        }
        let Some(broker_inventory) = super::take_inventory(replication, replication.node.id).await
        else {
            return;
        };
        if broker_inventory.is_moving() {
            return self.schedule.start_cooldown(now);
        }
        let disks = broker_inventory.disks(|_| true);
        let moves = balance_disks(&disks);
        let is_significant = DiskMove::are_significant(&moves, &disks);
        if self
            .schedule
            .end_check(disks.into_iter().map(|disk| disk.path).collect(), is_significant)
        {
            self.schedule.start_cooldown(now);
            let replicas = moves.len();
            let bytes = moves.iter().map(|one| one.bytes).sum::<u64>();
            info!(replicas, bytes, "automatic balancing is moving replicas between log dirs");
            let workers = &replication.node.platform.workers;
            let replication = Arc::clone(replication);
            drop(workers.run(move || start(&replication, &moves)).await);
        }
    }
}

fn start(replication: &Replication, moves: &[DiskMove]) {
    for DiskMove { partition, to, .. } in moves {
        let move_id = replication.node.platform.random.uuid();
        if let Err(error) = replication.partitions.move_replica(partition, Path::new(to), move_id) {
            info!(%partition, log_dir = to, %error, "automatic balancing has skipped a move");
        }
    }
}
