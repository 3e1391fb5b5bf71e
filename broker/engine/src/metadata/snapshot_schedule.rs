//! The schedule for snapshots of the metadata log.

/// The snapshot size that is allowed for each interval of the log. It equals the default interval,
/// so by default no more bytes are written to snapshots than to the log.
const SNAPSHOT_BYTES_PER_INTERVAL: u64 = 20 << 20;

/// Requests a snapshot whenever a given number of bytes has been applied. If the snapshot fails,
/// the next request follows after the same number of bytes, so that a full disk does not cause a
/// retry for every record.
#[derive(Clone, Copy, Debug)]
pub struct SnapshotSchedule {
    every: u64,
    /// The next snapshot is requested once this many bytes have been applied since the last
    /// snapshot.
    due_at: u64,
}

impl SnapshotSchedule {
    /// Requests a snapshot after `every` bytes of records
    /// (`metadata.log.max.record.bytes.between.snapshots`).
    pub fn new(every: u64) -> Self {
        Self { every, due_at: every }
    }

    /// Returns whether to take a snapshot now. `unsaved` is the number of bytes that were applied
    /// since the last one, and `saved` is its size. A large snapshot takes several intervals.
    pub fn is_due(&mut self, unsaved: u64, saved: u64) -> bool {
        let intervals = saved.div_ceil(SNAPSHOT_BYTES_PER_INTERVAL).max(1);
        let every = self.every.saturating_mul(intervals);
        if unsaved < every {
            self.due_at = every;
        }
        let is_due = unsaved >= self.due_at;
        if is_due {
            self.due_at = unsaved.saturating_add(every);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_snapshot_is_retried_after_another_interval() {
        let mut schedule = SnapshotSchedule::new(100);
        let due = [50, 99, 100, 150, 199, 200, 250].map(|unsaved| schedule.is_due(unsaved, 0));
        assert_eq!(due, [false, false, true, false, false, true, false]);
        // A snapshot has succeeded, so the count starts over.
        assert_eq!([10, 90, 120].map(|unsaved| schedule.is_due(unsaved, 0)), [false, false, true]);
    }

    #[test]
    fn a_large_snapshot_waits_until_the_log_has_grown_by_its_size() {
        let mut schedule = SnapshotSchedule::new(20 << 20);
        let due = [20, 99, 100].map(|megabytes: u64| schedule.is_due(megabytes << 20, 100 << 20));
        assert_eq!(due, [false, false, true]);
    }
}
