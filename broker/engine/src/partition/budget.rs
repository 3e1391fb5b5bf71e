//! Budgets: decides how much a disk must free, and chooses the oldest segments among several
//! partitions.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use protocol::extension::SegmentSize;
use protocol::ids::Offset;

/// The number of percentage points by which relief lowers the usage below its limit.
const RELIEF_PERCENT: u64 = 5;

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
    pub fn is_short(&self) -> bool {
        self.marks().iter().any(|(least, _)| self.free < *least)
    }

    /// Returns whether writes may stop soon.
    pub fn is_nearly_full(&self) -> bool {
        let [_, (least, _), _] = self.marks();
        self.free < least
    }

    /// Returns the amount to free, if `expendable` may go. That is nothing unless it lifts the free
    /// amount above a mark that it has fallen below: a deletion that leaves the disk in the same
    /// state would only lose records.
    pub fn amount_to_free(&self, expendable: u64) -> u64 {
        let helps = |least: u64| self.free < least && least - self.free <= expendable;
        let aims = self.marks().into_iter().filter(|(least, _)| helps(*least));
        aims.map(|(_, aim)| (aim - self.free).min(expendable)).max().unwrap_or(0)
    }

    /// Returns the free amounts below which the usage is above its limit, the disk is nearly full,
    /// and it is full. Each comes with the amount that relief aims for.
    fn marks(&self) -> [(u64, u64); 3] {
        let percent = self.used.saturating_add(self.free) / 100;
        let limit = percent * (100 - self.percent_max);
        let full = self.reserve + self.reserve / 4;
        let roomy = self.reserve.saturating_mul(2);
        [
            (limit, limit + percent * RELIEF_PERCENT),
            (full.saturating_add(limit / 5), roomy.saturating_add(limit / 5 * 2)),
            (full, roomy),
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
    // No segment is younger than its successors, even if a producer's clock was wrong.
    let times = |segments: &&[SegmentSize]| {
        let newest_first = segments.iter().rev().scan(i64::MAX, |time, segment| {
            *time = segment.youngest.min(*time);
            Some(*time)
        });
        newest_first.collect::<Vec<_>>()
    };
    let mut times: Vec<Vec<i64>> = logs.iter().map(times).collect();
    let mut heads: BinaryHeap<_> = times
        .iter_mut()
        .enumerate()
        .filter_map(|(log, times)| Some(Reverse((times.pop()?, log, 0))))
        .collect();
    let mut starts = vec![None; logs.len()];
    let mut deleted = 0_i64;
    while let Some(Reverse((_, log, index))) = heads.pop() {
        let segment: &SegmentSize = &logs[log][index];
        let after = deleted.saturating_add(segment.bytes);
        match excess {
            Excess::AtMost(bytes) if after > bytes => break,
            Excess::AtLeast(bytes) if deleted >= bytes => break,
            _ => (starts[log], deleted) = (Some(Offset(segment.end)), after),
        }
        heads.extend(times[log].pop().map(|time| Reverse((time, log, index + 1))));
    }
    starts
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a log of segments with 10 bytes and 10 offsets each, whose youngest records have
    /// these times.
    fn log(times: &[i64]) -> Vec<SegmentSize> {
        (1..)
            .zip(times)
            .map(|(number, time)| SegmentSize { end: 10 * number, bytes: 10, youngest: *time })
            .collect()
    }

    fn plan(logs: &[&[i64]], excess: Excess) -> Vec<i64> {
        let logs: Vec<_> = logs.iter().map(|times| log(times)).collect();
        let starts = oldest_segments(&Vec::from_iter(logs.iter().map(Vec::as_slice)), excess);
        starts.into_iter().map(|start| start.map_or(0, Offset::get)).collect()
    }

    #[test]
    fn a_disk_frees_space_only_if_that_is_needed_and_helps() {
        for (used, expendable, relief) in [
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
            assert_eq!(capacity.amount_to_free(expendable), relief, "{expendable} of {used}");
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
    fn a_timestamp_in_the_future_does_not_keep_a_partition_for_good() {
        assert_eq!(plan(&[&[9_999, 2, 8], &[5, 6]], Excess::AtMost(30)), [20, 10]);
    }
}
