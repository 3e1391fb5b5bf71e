//! The state of the store, for `sapwood doctor` and the console.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use protocol::extension::StoreState;

use super::Backups;
use super::bucket_of;

/// The number of full remote segments that may wait in a partition whose uploads keep up.
const WAITING_REMOTE_SEGMENTS_MAX: i64 = 2;

impl Backups {
    /// Describes this broker's store, if it has one or needs one. Blocks, but sends no request to
    /// the store.
    pub fn describe_store(&self) -> Option<StoreState> {
        let Some(bucket) = bucket_of(self) else {
            if !self.partitions.leads_offloaded_log() {
                return None;
            }
            return Some(StoreState { is_absent: true, ..StoreState::default() });
        };
        let config = self.node.config();
        let uploads = self.partitions.describe_uploads(&BTreeSet::new(), |_| true);
        let lag_max = WAITING_REMOTE_SEGMENTS_MAX * config.remote.object_bytes as i64;
        Some(StoreState {
            is_absent: false,
            is_read_only: bucket.is_read_only(),
            is_confirmed: bucket.is_confirmed(),
            foreign_backups: self.foreign.load(Ordering::Relaxed) as i64,
            unrelated_backups: self.unrelated.load(Ordering::Relaxed) as i64,
            damaged_partitions: self.node.image().remote().damaged_partitions().len() as i64,
            backup_age_ms: self.backup_age_ms().filter(|_| bucket.is_confirmed()),
            backup_interval_ms: config.remote.backup_interval.as_millis() as i64,
            local_bytes: uploads.iter().map(|partition| partition.local_bytes).sum(),
            remote_bytes: uploads.iter().filter_map(|partition| partition.remote_bytes).sum(),
            lag_bytes: uploads.iter().map(|partition| partition.lag_bytes).sum(),
            partitions_behind: uploads
                .iter()
                .filter(|partition| partition.lag_bytes > lag_max)
                .count() as i64,
        })
    }

    /// Returns the age of the newest consistent backup, if this broker is the backup coordinator.
    pub(super) fn backup_age_ms(&self) -> Option<i64> {
        let up_to_date_at = *self.up_to_date_at.lock();
        up_to_date_at.map(|at| self.node.wall_time().get().saturating_sub(at.get()).max(0))
    }
}
