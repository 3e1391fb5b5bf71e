//! The batches that a slice sequence lacks, and the rule for when they are too many.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use protocol::ids::Offset;
use storage::log::TailSnapshot;
use storage::remote::IncrementalSlice;

use crate::logs::Partitions;
use crate::logs::dirs::LogDirId;
use crate::logs::hosted::HostedPartition;
use crate::logs::remote::upload::check_chunk;

/// The number of remote segments that each partition may fill with pending batches.
const REMOTE_SEGMENTS_PER_PARTITION: u64 = 2;

/// The size of the pending batches beyond those remote segments, for all partitions together.
const SHARED_BYTES: u64 = 1 << 30;

/// The batches of a snapshot that are still to be read.
#[derive(Debug)]
pub(super) struct PendingBatches {
    hosted: Arc<HostedPartition>,
    pub(super) log_dir: LogDirId,
    tail: TailSnapshot,
    slice_sequence: u64,
    offsets: Range<Offset>,
    last_stable: Offset,
}

impl PendingBatches {
    pub(super) fn new(
        hosted: Arc<HostedPartition>,
        tail: TailSnapshot,
        slice_sequence: u64,
        offsets: Range<Offset>,
        last_stable: Offset,
    ) -> Self {
        Self { log_dir: hosted.log_dir(), hosted, tail, slice_sequence, offsets, last_stable }
    }

    /// Finds the first batch. Returns `None` if the log cannot be read. Blocks.
    pub(super) fn locate(mut self, partitions: &Partitions) -> Option<Self> {
        let skipped = self.tail.skip_to(self.offsets.start);
        self.check_read(partitions, skipped)?;
        Some(self)
    }

    /// Returns the size of the batches, once they are [located](Self::locate).
    pub(super) fn bytes(&self) -> u64 {
        self.tail.bytes_left()
    }

    /// Estimates the part of that size that can go into remote segments. The rest waits for an open
    /// transaction, and only incremental segments can have it.
    pub(super) fn stable_bytes(&self) -> u64 {
        part_before(self.last_stable, &self.offsets, self.bytes())
    }

    /// Returns whether all batches were read.
    pub(super) fn is_empty(&self) -> bool {
        self.offsets.is_empty()
    }

    /// Reads and checks the next batches. The position of their slice is 0. Returns `None` if the
    /// log cannot be read. Blocks.
    pub(super) fn read(
        &mut self,
        partitions: &Partitions,
        max_bytes: u64,
    ) -> Option<(IncrementalSlice, Bytes)> {
        let read = self.tail.read(max_bytes);
        let first = self.offsets.start;
        let chunk = self.check_read(partitions, read)?;
        let batches = check_chunk(partitions, &self.hosted, first, &chunk)?;
        let end = match batches.last().map(|batch| batch.header().next_offset()) {
            // No checksum covers the offsets.
            Some(end) if end <= first || end > self.offsets.end => {
                partitions.read_checks.request_inspection(&self.hosted, Some(first));
                return None;
            }
            Some(end) if self.bytes() > 0 => end,
            _ => self.offsets.end,
        };
        self.offsets.start = end;
        let partition = self.hosted.key();
        let slice_sequence = self.slice_sequence;
        let bytes = chunk.len() as u64;
        Some((
            IncrementalSlice { partition, slice_sequence, first, end, position: 0, bytes },
            chunk,
        ))
    }

    /// Returns the result of a read that has ended. A failure alerts the scrubber.
    fn check_read<T>(&self, partitions: &Partitions, read: io::Result<T>) -> Option<T> {
        // A new topic with the same name may have files at the same paths.
        if self.hosted.is_retired() {
            return None;
        }
        if read.is_err() {
            partitions.read_checks.request_inspection(&self.hosted, Some(self.offsets.start));
        }
        read.ok()
    }
}

/// Returns the share of `bytes` that lies before an offset, if all records have the same size.
fn part_before(offset: Offset, all: &Range<Offset>, bytes: u64) -> u64 {
    let count = |end: Offset| u128::try_from(end.get() - all.start.get()).unwrap_or(0);
    let part = u128::from(bytes) * count(offset.min(all.end)) / count(all.end).max(1);
    u64::try_from(part).unwrap_or(bytes)
}

/// Removes the partitions that are *behind*: their incremental segments would only compete with the
/// remote segments that are about to have the same records.
pub(super) fn drop_behind<T>(
    all: &mut Vec<T>,
    bytes: impl Fn(&T) -> u64,
    remote_segment_bytes: u64,
) {
    all.sort_by_cached_key(&bytes);
    let mut excess = 0;
    all.retain(|one| {
        excess += bytes(one).saturating_sub(REMOTE_SEGMENTS_PER_PARTITION * remote_segment_bytes);
        excess <= SHARED_BYTES
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes and returns sizes in MiB. A remote segment has 32.
    fn kept(mut sizes: Vec<u64>) -> Vec<u64> {
        drop_behind(&mut sizes, |size| *size << 20, 32 << 20);
        sizes
    }

    #[test]
    fn records_after_an_open_transaction_do_not_make_a_partition_behind() {
        let part = |stable| part_before(Offset(stable), &(Offset(10)..Offset(20)), 1_000);
        assert_eq!([5, 10, 13, 20, 25].map(part), [0, 0, 300, 1_000, 1_000]);
    }

    #[test]
    fn each_partition_may_have_two_remote_segments_and_the_smallest_share_a_gibibyte() {
        assert_eq!(kept(vec![64; 1_000]).len(), 1_000);
        assert_eq!(kept(vec![1_088, 1]), [1, 1_088]);
        assert_eq!(kept(vec![1_089, 1]), [1]);
        assert_eq!(kept(vec![9_000, 600, 564, 64, 588, 0]), [0, 64, 564, 588]);
    }
}
