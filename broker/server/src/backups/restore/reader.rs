//! Turns the chunks of a log into batches. It checks all that an append would, so a node without a
//! replica finds the same damage.

use std::ops::Range;

use bytes::Bytes;
use protocol::batch::{BatchError, RecordBatch};
use protocol::ids::{LeaderEpoch, Offset};

use super::plan::Chunk;

/// The position in a log's chunks.
#[derive(Debug)]
pub(super) struct BatchReader {
    wanted: Range<Offset>,
    /// The end of the last batch that was returned.
    end: Offset,
    /// The epochs that the next batch may have.
    epochs: Range<LeaderEpoch>,
    /// The end of the last batch in the current extent.
    extent_position: Option<Offset>,
    /// The beginning of a batch that the next chunk continues.
    unparsed: Bytes,
}

impl BatchReader {
    /// Creates a reader of batches with these offsets, whose epochs are at most `epoch_max`.
    pub(super) fn new(wanted: Range<Offset>, epoch_max: LeaderEpoch) -> Self {
        let epochs = LeaderEpoch::NONE..LeaderEpoch(epoch_max.get().saturating_add(1));
        Self { end: wanted.start, wanted, epochs, extent_position: None, unparsed: Bytes::new() }
    }

    /// Returns the end of the batches so far.
    pub(super) fn end(&self) -> Offset {
        self.end
    }

    /// Adds the new batches of the next chunk to `batches`. An error describes damage. The
    /// batches before the damage have been added then.
    pub(super) fn read(
        &mut self,
        chunk: &Chunk,
        bytes: Bytes,
        batches: &mut Vec<RecordBatch>,
    ) -> Result<(), String> {
        self.unparsed = if self.unparsed.is_empty() {
            bytes
        } else {
            [&self.unparsed[..], &bytes[..]].concat().into()
        };
        while !self.unparsed.is_empty() && self.end < self.wanted.end {
            let batch = match RecordBatch::take(&mut self.unparsed) {
                // The next chunk has the rest of this batch.
                Err(BatchError::Truncated { .. }) if !chunk.is_last => break,
                parsed => parsed.map_err(|error| error.to_string())?,
            };
            if self.check_batch(&batch, chunk)? {
                batches.push(batch);
            }
        }
        if chunk.is_last || self.end >= self.wanted.end {
            self.end_extent();
        }
        Ok(())
    }

    /// Forgets the current extent. The next chunk must begin another one.
    pub(super) fn end_extent(&mut self) {
        self.extent_position = None;
        self.unparsed = Bytes::new();
    }

    /// Checks a batch, and returns whether it is wanted and new. No checksum covers its offset and
    /// its epoch.
    fn check_batch(&mut self, batch: &RecordBatch, chunk: &Chunk) -> Result<bool, String> {
        let extent = chunk.offsets.start..chunk.object_end;
        let header = batch.header();
        let base = header.base_offset;
        let epoch = header.partition_leader_epoch;
        let misplaced = || format!("the batch at offset {base} in epoch {epoch} is out of order");
        batch.verify_crc().map_err(|error| error.to_string())?;

        // The name of the object, or its directory, says which offsets it has.
        let Some(last) = header.checked_last_offset() else { return Err(misplaced()) };
        if !extent.contains(&last) || base > last {
            return Err(misplaced());
        }
        let end = last.next();

        // The batches of one extent ascend.
        let previous_end = self.extent_position.replace(end);
        if previous_end.is_some_and(|previous_end| base < previous_end) {
            return Err(misplaced());
        }

        // Extents may overlap, and may reach beyond the backup.
        let is_duplicate = end <= self.end;
        let is_beyond_backup = base >= self.wanted.end.min(chunk.offsets.end);
        if is_duplicate || is_beyond_backup {
            return Ok(false);
        }

        // A log may start within its first batch. No later batch may overlap its predecessor.
        let is_first = self.end == self.wanted.start;
        let overlaps = base < self.end && !is_first;
        if overlaps || !self.epochs.contains(&epoch) {
            return Err(misplaced());
        }
        self.end = end;
        // Leader epochs never decrease within a log.
        self.epochs.start = epoch;
        Ok(true)
    }
}
