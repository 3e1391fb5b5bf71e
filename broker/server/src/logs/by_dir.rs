//! The hosted partitions by log dir: their number, and those that the next checkpoint must include.
//! The partitions keep both up to date, so that neither a new log nor a checkpoint scans the
//! registry.

use std::sync::{Arc, Weak};

use parking_lot::{Mutex, MutexGuard};

use super::dirs::LogDirId;
use super::hosted::HostedPartition;

/// Both lists are in the order of `log.dirs`. No other lock is taken under theirs.
#[derive(Debug)]
pub(crate) struct ByDir {
    counts: Mutex<Vec<usize>>,
    changed: Vec<Mutex<Vec<Weak<HostedPartition>>>>,
}

impl ByDir {
    pub(crate) fn new(log_dirs: usize) -> Arc<Self> {
        let changed = (0..log_dirs).map(|_| Mutex::default()).collect();
        Arc::new(Self { counts: Mutex::new(vec![0; log_dirs]), changed })
    }

    /// Locks the numbers of partitions that are not retired. A partition moves or retires only
    /// under this lock.
    pub(crate) fn counts(&self) -> MutexGuard<'_, Vec<usize>> {
        self.counts.lock()
    }

    pub(super) fn record_changed(&self, log_dir: LogDirId, hosted: Weak<HostedPartition>) {
        self.changed[log_dir.index()].lock().push(hosted);
    }

    /// Takes the partitions that are new in a log dir, or whose offsets have changed. The caller
    /// holds the lock of its checkpoints.
    pub(super) fn take_changed(&self, log_dir: LogDirId) -> Vec<Arc<HostedPartition>> {
        let changed = std::mem::take(&mut *self.changed[log_dir.index()].lock());
        // One that has moved away is in the list of its new dir too.
        changed
            .iter()
            .filter_map(Weak::upgrade)
            .filter(|hosted| hosted.log_dir() == log_dir)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::{Offset, TimestampMs};
    use storage::producer::Origin;
    use tempfile::TempDir;

    use super::*;
    use crate::logs::hosted::tests::hosted;

    #[test]
    fn a_checkpoint_visits_only_the_partitions_whose_offsets_have_changed() {
        let dir = TempDir::new().expect("a directory");
        let hosted = hosted(&dir);
        let take_changed = || {
            let changed = hosted.by_dir.take_changed(LogDirId(0));
            for one in &changed {
                one.lock().expect("in service").take_checkpoint();
            }
            changed.len()
        };
        assert_eq!([take_changed(), take_changed()], [1, 0], "a new partition is visited once");
        hosted.lock().expect("in service").advance_and_wake();
        assert_eq!(take_changed(), 0);
        for _ in 0..3 {
            let mut batch = BatchBuilder::new(BatchOptions::default());
            batch.append(TimestampMs(0), None, Some(b"x"), &[]);
            let batches = vec![batch.build(Offset::ZERO).expect("a batch")];
            let origin = Origin::Client { verified: false };
            let mut partition = hosted.lock().expect("in service");
            partition.append(batches, TimestampMs(0), origin).expect("it is written");
        }
        assert_eq!([take_changed(), take_changed()], [1, 0]);

        assert_eq!(*hosted.by_dir.counts(), [1]);
        hosted.retire();
        hosted.retire();
        assert_eq!(*hosted.by_dir.counts(), [0]);
    }
}
