//! The schedule for snapshots of the metadata log.

/// Requests a snapshot whenever a given number of bytes has been applied. If the snapshot fails, the next request follows after
/// the same number of bytes, so that a full disk does not cause a retry for every record.
#[derive(Clone, Copy, Debug)]
pub struct SnapshotSchedule {
    every: u64,
    /// The next snapshot is requested once this many bytes have been applied since the last snapshot.
    due_at: u64,
}

impl SnapshotSchedule {
    /// Requests a snapshot after `every` bytes of records (`metadata.log.max.record.bytes.between.snapshots`).
    pub fn new(every: u64) -> Self {
        Self { every, due_at: every }
    }

    /// Returns whether to take a snapshot now. `unsaved` is the number of bytes that were applied since the last one.
    pub fn is_due(&mut self, unsaved: u64) -> bool {
        if unsaved < self.every {
            self.due_at = self.every;
        }
        let is_due = unsaved >= self.due_at;
        if is_due {
            self.due_at = unsaved.saturating_add(self.every);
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
        let due = [50, 99, 100, 150, 199, 200, 250].map(|unsaved| schedule.is_due(unsaved));
        assert_eq!(due, [false, false, true, false, false, true, false]);
        // A snapshot has succeeded, so the count starts over.
        assert_eq!([10, 90, 120].map(|unsaved| schedule.is_due(unsaved)), [false, false, true]);
    }
}
