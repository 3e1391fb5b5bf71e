//! A scan: reads whole batches, and checks each of them before it is trusted.
//!
//! A batch is part of the log if its checksum is correct, its offsets lie after those of the
//! previous batch, and its epoch is not lower. Gaps in the offsets are always allowed: compaction
//! leaves them, and they remain in topics that are no longer compacted and in copies of such logs.
//! A record that was lost in a power cut leaves a *hole* instead: a place in the file where bytes
//! are missing.

use std::sync::Arc;

use protocol::batch::{BatchError, BatchHeader, MAGIC};
use protocol::ids::{LeaderEpoch, Offset};

use super::open_error::OpenError;
use crate::disk::{AnyFile, DiskFile};
use crate::segment::{Batches, PositionedHeader, ScanItem};

/// The rules for the next batch.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchBounds {
    /// The lowest valid base offset.
    pub(super) expected: Offset,
    /// The highest offset that the indexes of the segment can hold.
    pub(super) limit: Offset,
    /// The lowest valid leader epoch.
    pub(super) epoch: LeaderEpoch,
}

/// The reason why a segment's data ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ScanEnd {
    /// The file ends, or only zeros follow.
    Clean,
    /// The following data is not a valid next batch.
    Broken,
}

/// A scan of one file.
#[derive(Debug)]
pub(super) struct Scan {
    batches: Batches,
    /// The end of the last valid batch.
    position: u64,
    bounds: BatchBounds,
    end: ScanEnd,
    /// The position and the rules of the last batch, if it skipped offsets or raised the epoch.
    last_jump: Option<(u64, BatchBounds)>,
    /// The same, once the next batch has contradicted that leap.
    contradicted_jump: Option<(u64, BatchBounds)>,
}

impl Scan {
    pub(super) fn new(
        file: Arc<AnyFile>,
        position: u64,
        bounds: BatchBounds,
    ) -> std::io::Result<Self> {
        let len = file.size()?;
        let batches = Batches::new(file, position, len);
        Ok(Self {
            batches,
            position,
            bounds,
            end: ScanEnd::Clean,
            last_jump: None,
            contradicted_jump: None,
        })
    }

    /// Returns the position of the next batch, or the end of the data.
    pub(super) fn position(&self) -> u64 {
        self.position
    }

    pub(super) fn bounds(&self) -> BatchBounds {
        self.bounds
    }

    /// Returns the position and the rules of the batch that has broken the scan. No checksum covers
    /// the offset and the epoch of a batch, so one that is too high shows only in the next batch.
    pub(super) fn invalid_batch(&self) -> (u64, BatchBounds) {
        self.contradicted_jump.unwrap_or((self.position, self.bounds))
    }

    /// Returns the reason why there is no next batch.
    pub(super) fn end(&self) -> ScanEnd {
        self.end
    }

    /// Returns the next batch, or `None` at the end of the log.
    ///
    /// # Errors
    /// Fails on an I/O error, or on data in an older or a later format. If that were cut off as
    /// damage, an adoption or a downgrade would lose records.
    pub(super) fn next(&mut self) -> Result<Option<PositionedHeader>, OpenError> {
        let batch = match self.batches.next()? {
            Some(ScanItem::Batch { batch, .. }) if batch.verify_crc().is_ok() => Some(batch),
            // The rest of a torn batch can have any byte in the place of the magic. Every format
            // begins with the base offset.
            Some(ScanItem::Damage { problem: BatchError::Magic(magic), position, .. })
                if is_later(magic) =>
            {
                let offsets = self.bounds.expected..=self.bounds.limit;
                if self.batches.offset_at(position)?.is_some_and(|it| offsets.contains(&it)) {
                    let what = "a record batch".to_owned();
                    return Err(OpenError::Newer { what, version: magic.to_string() });
                }
                None
            }
            // A torn write can also leave a magic of 0, so only the checksum identifies an old
            // message.
            Some(ScanItem::Damage {
                problem: BatchError::Magic(format @ (0 | 1)),
                position,
                ..
            }) => {
                if self.batches.has_message_at(position)? {
                    return Err(OpenError::OldFormat { format, from: self.bounds.expected });
                }
                None
            }
            None | Some(ScanItem::Zeros { .. }) => return Ok(None),
            Some(_) => None,
        };
        let header = batch.map(|batch| *batch.header());
        let Some(header) = header.filter(|header| self.bounds.allow(header)) else {
            self.contradicted_jump =
                self.last_jump.filter(|(_, bounds)| header.is_some_and(|it| bounds.allow(&it)));
            self.end = ScanEnd::Broken;
            return Ok(None);
        };
        self.last_jump = self.bounds.is_jump(&header).then_some((self.position, self.bounds));
        let batch = PositionedHeader { position: self.position, header };
        self.position = batch.end();
        self.bounds.expected = header.next_offset();
        self.bounds.epoch = header.partition_leader_epoch;
        Ok(Some(batch))
    }
}

impl BatchBounds {
    /// Returns the rules for the first batch of a segment.
    pub(super) fn new(base: Offset, epoch: LeaderEpoch) -> Self {
        Self { expected: base, limit: Offset(base.get().saturating_add(i32::MAX.into())), epoch }
    }

    fn is_jump(&self, header: &BatchHeader) -> bool {
        header.base_offset > self.expected || header.partition_leader_epoch > self.epoch
    }

    pub(super) fn allow(&self, header: &BatchHeader) -> bool {
        header.checked_last_offset().is_some_and(|last| last <= self.limit)
            && header.base_offset >= self.expected
            && header.partition_leader_epoch >= self.epoch
    }
}

/// Returns whether `magic`, a signed byte, denotes the format of a later release.
fn is_later(magic: u8) -> bool {
    magic > MAGIC && magic < 0x80
}
