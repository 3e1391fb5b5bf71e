//! The offsets that a [slice sequence](storage::remote::SliceSequence) has in the store.

use std::collections::BTreeMap;
use std::ops::Range;

use protocol::ids::{LeaderEpoch, Offset};

/// A leader epoch, and the number of the log's truncations. While both stay the same, each offset
/// keeps its record.
type LogVersion = (LeaderEpoch, u64);

/// A slice sequence, which has all batches from `first` to `end`.
#[derive(Debug)]
pub(super) struct WrittenSequence {
    pub(super) number: u64,
    log_version: LogVersion,
    first: Offset,
    pub(super) end: Offset,
    /// The bounds of the slices that the store has received before an earlier one.
    out_of_order: BTreeMap<Offset, Offset>,
}

impl WrittenSequence {
    /// Begins an empty slice sequence.
    pub(super) fn new(number: u64, log_version: LogVersion, first: Offset) -> Self {
        Self { number, log_version, first, end: first, out_of_order: BTreeMap::new() }
    }

    /// Returns whether it can supply a log from `incremental_start` on. Once the remote segments
    /// have overtaken it, it would have a gap.
    pub(super) fn continues(&self, log_version: LogVersion, incremental_start: Offset) -> bool {
        self.log_version == log_version && (self.first..=self.end).contains(&incremental_start)
    }

    /// Records that the store has a slice.
    pub(super) fn add(&mut self, slice: Range<Offset>) {
        self.out_of_order.insert(slice.start, slice.end);
        while let Some(next) =
            self.out_of_order.first_entry().filter(|next| *next.key() <= self.end)
        {
            self.end = self.end.max(next.remove());
        }
        if self.out_of_order.is_empty() {
            // An emptied map would keep its node.
            self.out_of_order = BTreeMap::new();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG_VERSION: LogVersion = (LeaderEpoch(3), 1);

    #[test]
    fn a_sequence_does_not_grow_across_a_missing_slice() {
        let mut sequence = WrittenSequence::new(7, LOG_VERSION, Offset(10));
        let ends = [20..30, 40..50, 10..20, 30..45].map(|slice| {
            sequence.add(Offset(slice.start)..Offset(slice.end));
            sequence.end.get()
        });
        assert_eq!(ends, [10, 10, 30, 50]);
    }

    #[test]
    fn a_sequence_continues_only_in_the_same_log_and_where_it_meets_the_remote_segments() {
        let mut sequence = WrittenSequence::new(7, LOG_VERSION, Offset(10));
        sequence.add(Offset(10)..Offset(20));
        let continues = [9, 10, 20, 21].map(|start| sequence.continues(LOG_VERSION, Offset(start)));
        assert_eq!(continues, [false, true, true, false]);
        assert!(!sequence.continues((LeaderEpoch(4), 1), Offset(10)));
        assert!(!sequence.continues((LeaderEpoch(3), 2), Offset(10)));
    }
}
