//! Turns the chunks of a log into batches. It checks all that an append would, so a node without a
//! replica finds the same damage.

use std::ops::Range;

use bytes::Bytes;
use protocol::batch::{BatchError, RecordBatch};
use protocol::ids::{LeaderEpoch, Offset};

use super::plan::Chunk;

/// The position in a log's chunks.
#[derive(Debug)]
pub(super) struct Reader {
    wanted: Range<Offset>,
    /// The end of the last batch that was returned.
    end: Offset,
    /// The epochs that the next batch may have.
    epochs: Range<LeaderEpoch>,
    /// The end of the last batch in the current extent.
    seen: Option<Offset>,
    /// The beginning of a batch that the next chunk continues.
    rest: Bytes,
}

impl Reader {
    /// Creates a reader of batches with these offsets, whose epochs are at most `epoch_max`.
    pub(super) fn new(wanted: Range<Offset>, epoch_max: LeaderEpoch) -> Self {
        let epochs = LeaderEpoch::NONE..LeaderEpoch(epoch_max.get().saturating_add(1));
        Self { end: wanted.start, wanted, epochs, seen: None, rest: Bytes::new() }
    }

    /// Returns the end of the batches so far.
    pub(super) fn end(&self) -> Offset {
        self.end
    }

    /// Adds the new batches of the next chunk to `batches`. After an error, which describes damage,
    /// those before it are there.
    pub(super) fn read(
        &mut self,
        chunk: &Chunk,
        bytes: Bytes,
        batches: &mut Vec<RecordBatch>,
    ) -> Result<(), String> {
        self.rest =
            if self.rest.is_empty() { bytes } else { [&self.rest[..], &bytes[..]].concat().into() };
        while !self.rest.is_empty() && self.end < self.wanted.end {
            let batch = match RecordBatch::take(&mut self.rest) {
                Err(BatchError::Truncated { .. }) if !chunk.is_last => break,
                taken => taken.map_err(|error| error.to_string())?,
            };
            if self.admit(&batch, chunk)? {
                batches.push(batch);
            }
        }
        if chunk.is_last || self.end >= self.wanted.end {
            self.leave_extent();
        }
        Ok(())
    }

    /// Forgets the current extent. The next chunk must begin another one.
    pub(super) fn leave_extent(&mut self) {
        (self.seen, self.rest) = (None, Bytes::new());
    }

    /// Checks a batch, and returns whether it is wanted and new. No checksum covers its offset and
    /// its epoch.
    fn admit(&mut self, batch: &RecordBatch, chunk: &Chunk) -> Result<bool, String> {
        let extent = chunk.offsets.start..chunk.object_end;
        let header = batch.header();
        let base = header.base_offset;
        let epoch = header.partition_leader_epoch;
        let misplaced = || format!("the batch at offset {base} in epoch {epoch} is out of order");
        batch.verify_crc().map_err(|error| error.to_string())?;
        let last = header.checked_last_offset().filter(|last| extent.contains(last));
        let end = last.filter(|last| base <= *last).ok_or_else(misplaced)?.next();
        if self.seen.replace(end).is_some_and(|seen| base < seen) {
            return Err(misplaced());
        }
        if end <= self.end || base >= self.wanted.end.min(chunk.offsets.end) {
            return Ok(false);
        }
        // A log may start within its first batch.
        let follows = base >= self.end || self.end == self.wanted.start;
        if !follows || !self.epochs.contains(&epoch) {
            return Err(misplaced());
        }
        (self.end, self.epochs.start) = (end, epoch);
        Ok(true)
    }
}
