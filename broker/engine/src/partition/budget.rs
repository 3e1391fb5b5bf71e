//! Budgets: chooses the oldest segments among several partitions, to keep a topic or a disk within its size.
//!
//! Segments are ordered by the time when they were written, never by the timestamps of their records, which producers choose.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use protocol::extension::SegmentSize;
use protocol::ids::Offset;

/// The amount to delete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Excess {
    /// No more than this many bytes, so that a topic does not fall below its budget.
    AtMost(i64),
    /// At least this many bytes, so that the pressure on a disk ends.
    AtLeast(i64),
}

/// Chooses the oldest segments of these logs, each of which lists its deletable segments from its start on. Returns the new start offset
/// of each log, or `None` if it keeps all its records.
pub fn oldest_segments(logs: &[&[SegmentSize]], excess: Excess) -> Vec<Option<Offset>> {
    // No segment is younger than its successors, even if it was rewritten or a clock was wrong.
    let times = |segments: &&[SegmentSize]| {
        let newest_first = segments.iter().rev().scan(i64::MAX, |time, segment| {
            *time = segment.written_at.min(*time);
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
    let (mut starts, mut deleted) = (vec![None; logs.len()], 0_i64);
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

    /// Returns a log of segments with 10 bytes and 10 offsets each, which were written at these times.
    fn log(times: &[i64]) -> Vec<SegmentSize> {
        (1..)
            .zip(times)
            .map(|(number, time)| SegmentSize { end: 10 * number, bytes: 10, written_at: *time })
            .collect()
    }

    fn plan(logs: &[&[i64]], excess: Excess) -> Vec<i64> {
        let logs: Vec<_> = logs.iter().map(|times| log(times)).collect();
        let starts = oldest_segments(&Vec::from_iter(logs.iter().map(Vec::as_slice)), excess);
        starts.into_iter().map(|start| start.map_or(0, Offset::get)).collect()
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
    fn a_write_time_in_the_future_does_not_keep_a_partition_for_good() {
        assert_eq!(plan(&[&[9_999, 2, 8], &[5, 6]], Excess::AtMost(30)), [20, 10]);
    }
}
