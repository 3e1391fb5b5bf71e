//! Budgets: decides how much a disk must free, and chooses the oldest segments among several
//! partitions.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use protocol::extension::SegmentSize;
use protocol::ids::Offset;

/// The number of percentage points by which a deletion lowers the usage below its limit.
const MARGIN_PERCENT: u64 = 5;

/// The bytes or the inodes of a file system.
#[derive(Clone, Copy, Debug)]
pub struct Capacity {
    /// The amount in use.
    pub used: u64,
    /// The amount that is left.
    pub free: u64,
    /// The amount below which writes stop. They resume at a quarter more.
    pub reserve: u64,
    /// `log.dir.usage.max.percent`.
    pub percent_max: u64,
}

impl Capacity {
    /// Returns whether the file system is under pressure.
    pub fn is_under_pressure(&self) -> bool {
        self.thresholds().iter().any(|(threshold, _)| self.free < *threshold)
    }

    /// Returns whether writes may stop soon.
    pub fn is_nearly_full(&self) -> bool {
        let [_, (threshold, _), _] = self.thresholds();
        self.free < threshold
    }

    /// Returns the amount to free, if at most `deletable` may be deleted. That is nothing unless
    /// it lifts the free amount above a threshold that it has fallen below: a deletion that leaves
    /// the disk in the same state would only lose records.
    pub fn amount_to_free(&self, deletable: u64) -> u64 {
        let mut amount = 0;
        for (threshold, target) in self.thresholds() {
            if self.free < threshold && threshold - self.free <= deletable {
                amount = amount.max((target - self.free).min(deletable));
            }
        }
        amount
    }

    /// Returns the free amounts below which the usage is above its limit, the disk is nearly full,
    /// and it is full. Each comes with the amount that a deletion aims for.
    fn thresholds(&self) -> [(u64, u64); 3] {
        let percent = self.used.saturating_add(self.free) / 100;
        let limit = percent * (100 - self.percent_max);
        let full = self.reserve + self.reserve / 4;
        let twice_reserve = self.reserve.saturating_mul(2);
        [
            (limit, limit + percent * MARGIN_PERCENT),
            (full.saturating_add(limit / 5), twice_reserve.saturating_add(limit / 5 * 2)),
            (full, twice_reserve),
        ]
    }
}

/// The amount to delete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Excess {
    /// No more than this many bytes, so that a topic does not fall below its budget.
    AtMost(i64),
    /// At least this many bytes, so that the pressure on a disk ends.
    AtLeast(i64),
}

/// Chooses the oldest segments of these logs, each of which lists its deletable segments from its
/// start on. Returns the new start offset of each log, or `None` if it keeps all its records.
pub fn oldest_segments(logs: &[&[SegmentSize]], excess: Excess) -> Vec<Option<Offset>> {
    // For each log, the times of its segments, with the oldest segment last. No segment counts as
    // newer than its successors, even if a producer's clock was wrong.
    let mut times = Vec::new();
    for segments in logs {
        let mut time = i64::MAX;
        let mut times_of_log = Vec::new();
        for segment in segments.iter().rev() {
            time = time.min(segment.max_timestamp);
            times_of_log.push(time);
        }
        times.push(times_of_log);
    }

    // A k-way merge by time. The heap has the oldest remaining segment of each log.
    let mut heads = BinaryHeap::new();
    for (log, times_of_log) in times.iter_mut().enumerate() {
        if let Some(time) = times_of_log.pop() {
            heads.push(Reverse((time, log, 0)));
        }
    }
    let mut starts = vec![None; logs.len()];
    let mut deleted_bytes = 0_i64;
    while let Some(Reverse((_, log, index))) = heads.pop() {
        let segment: &SegmentSize = &logs[log][index];
        let with_segment = deleted_bytes.saturating_add(segment.bytes);
        let is_done = match excess {
            Excess::AtMost(bytes) => with_segment > bytes,
            Excess::AtLeast(bytes) => deleted_bytes >= bytes,
        };
        if is_done {
            break;
        }
        starts[log] = Some(Offset(segment.end));
        deleted_bytes = with_segment;
        if let Some(time) = times[log].pop() {
            heads.push(Reverse((time, log, index + 1)));
        }
    }
    starts
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a log of segments with 10 bytes and 10 offsets each, whose newest records have
    /// these times.
    fn log(times: &[i64]) -> Vec<SegmentSize> {
        (1..)
            .zip(times)
            .map(|(number, time)| SegmentSize { end: 10 * number, bytes: 10, max_timestamp: *time })
            .collect()
    }

    fn plan(logs: &[&[i64]], excess: Excess) -> Vec<i64> {
        let logs: Vec<_> = logs.iter().map(|times| log(times)).collect();
        let starts = oldest_segments(&Vec::from_iter(logs.iter().map(Vec::as_slice)), excess);
        starts.into_iter().map(|start| start.map_or(0, Offset::get)).collect()
    }

    #[test]
    fn a_disk_frees_space_only_if_that_is_needed_and_helps() {
        for (used, deletable, expected) in [
            (8_500, 5_000, 0),
            (8_600, 5_000, 600),
            (8_600, 100, 100),
            (8_800, 200, 0),
            (9_700, 200, 200),
            (9_700, 1_000, 500),
            (9_950, 100, 100),
            (9_950, 70, 0),
        ] {
            let capacity = Capacity { used, free: 10_000 - used, reserve: 100, percent_max: 85 };
            assert_eq!(capacity.amount_to_free(deletable), expected, "{deletable} of {used}");
        }
    }

    #[test]
    fn a_busy_partition_keeps_records_as_long_as_a_quiet_one() {
        let logs: [&[i64]; 3] = [&[1, 2, 3, 5, 6, 7], &[4], &[]];
        assert_eq!(plan(&logs, Excess::AtMost(39)), [30, 0, 0]);
        assert_eq!(plan(&logs, Excess::AtLeast(39)), [30, 10, 0]);
        assert_eq!(plan(&logs, Excess::AtLeast(1_000)), [60, 10, 0]);
        for excess in [Excess::AtMost(9), Excess::AtMost(-5), Excess::AtLeast(0)] {
            assert_eq!(plan(&logs, excess), [0, 0, 0]);
        }
    }

    #[test]
    fn a_timestamp_in_the_future_does_not_keep_a_partition_forever() {
        assert_eq!(plan(&[&[9_999, 2, 8], &[5, 6]], Excess::AtMost(30)), [20, 10]);
    }
}
