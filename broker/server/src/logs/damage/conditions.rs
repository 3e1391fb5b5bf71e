//! The conditions of this broker's replicas: the one place that decides which of them cannot serve,
//! whatever the cause.

use std::sync::Arc;

use engine::controller::Condition;
use engine::partition::UnverifiedReason;
use protocol::ids::TopicPartition;

use crate::logs::Partitions;
use crate::logs::dirs::LogDir;
use crate::logs::dirs::LogDirId;
use crate::logs::dirty_set::MaintenanceTask;
use crate::logs::hosted::HostedPartition;
use crate::logs::hosted::Key;

/// A directory of a partition that is being created or removed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingDir {
    pub(crate) log_dir: LogDirId,
    /// True if an attempt has failed.
    pub(crate) has_failed: bool,
}

impl Partitions {
    /// Begins or ends the verification of a replica.
    pub(crate) fn set_unverified_reason(
        &self,
        hosted: &HostedPartition,
        unverified_reason: Option<UnverifiedReason>,
    ) {
        let before = std::mem::replace(&mut *hosted.unverified_reason.lock(), unverified_reason);
        hosted.force_dirty_for(MaintenanceTask::Condition);
        self.events.conditions_changed.notify_one();
        match unverified_reason {
            Some(_) => self.events.verification_began.notify_one(),
            None if before.is_some() => {
                self.events.verified.lock().push(hosted.id.clone());
                self.events.verification_ended.notify_one();
            }
            None => {}
        }
    }

    /// Returns the unhealthy replicas, including those without an open log.
    pub(crate) fn replica_conditions(&self) -> Vec<(Key, Condition)> {
        let image = self.image();
        let dirs = Vec::from_iter(self.dirs.iter().map(LogDir::condition));
        let condition = |hosted: &HostedPartition| {
            let is_unverified = hosted.unverified_reason().is_some();
            let dir_condition = dirs[hosted.log_dir().index()];
            if hosted.is_poisoned() {
                Condition::Failed
            } else if is_unverified {
                dir_condition.max(Condition::Unverified)
            } else if dir_condition == Condition::Full && is_draining(hosted) {
                // It keeps leading until its followers have its records.
                Condition::Healthy
            } else {
                dir_condition
            }
        };
        let hosted = if dirs.iter().all(|dir| *dir == Condition::Healthy) {
            self.unhealthy_partitions()
        } else {
            self.registry.partitions()
        };
        let open = hosted.iter().map(|hosted| (hosted.key(), condition(hosted)));

        let pending = self.pending_dirs.lock();
        // A log that is leaving the trash has not failed. If it left the ISR, the other replicas
        // would not compare their logs with it.
        let is_being_restored = |id: &TopicPartition| {
            pending.contains_key(id)
                && image
                    .topic(&id.topic)
                    .is_some_and(|topic| image.trash().restored(topic.id).is_some())
        };
        let mut closed = self.dirs.unopened();
        closed.retain(|id| !is_being_restored(id));
        for (id, pending_dir) in &*pending {
            if pending_dir.has_failed || dirs[pending_dir.log_dir.index()] == Condition::Failed {
                closed.push(id.clone());
            }
        }
        let failed = |id: TopicPartition| {
            Some(((image.topic(&id.topic)?.id, id.partition), Condition::Failed))
        };
        let unhealthy = open.filter(|(_, condition)| *condition != Condition::Healthy);
        unhealthy.chain(closed.into_iter().filter_map(failed)).collect()
    }

    /// Returns the partitions that are unverified or poisoned. They stay on the dirty set until
    /// that ends.
    fn unhealthy_partitions(&self) -> Vec<Arc<HostedPartition>> {
        let mut unhealthy = Vec::new();
        for work_item in self.take_all_work_items(MaintenanceTask::Condition) {
            if work_item.hosted.unverified_reason().is_some() || work_item.hosted.is_poisoned() {
                unhealthy.push(Arc::clone(&work_item.hosted))
            } else {
                work_item.end(None)
            }
        }
        unhealthy
    }
}

/// Returns whether a leader has records that its followers lack, and that it may have acknowledged
/// with `acks=1`.
fn is_draining(hosted: &HostedPartition) -> bool {
    let Ok(partition) = hosted.lock_briefly() else { return false };
    let offsets = partition.offsets();
    partition.leader().is_ok()
        && !hosted.id.topic.is_internal()
        && offsets.high_watermark < offsets.end
}
