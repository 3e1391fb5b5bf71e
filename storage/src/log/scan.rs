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

/// The offsets and leader epochs that the next batch may have.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchBounds {
    /// The lowest valid base offset.
    pub(super) expected: Offset,
    /// The highest offset that the indexes of the segment can hold.
    pub(super) limit: Offset,
    /// The lowest valid leader epoch.
    pub(super) epoch: LeaderEpoch,
}

/// A position in a segment, and the bounds for the batch that begins there.
#[derive(Clone, Copy, Debug)]
pub(super) struct ScanPoint {
    pub(super) position: u64,
    pub(super) bounds: BatchBounds,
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
    /// The start of the last batch, if it *jumped*: it skipped offsets, or raised the epoch.
    last_jump: Option<ScanPoint>,
    /// The same, if the next batch would have been valid without that jump.
    contradicted_jump: Option<ScanPoint>,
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

    /// Returns the start of the batch that has broken the scan. No checksum covers the offset and
    /// the epoch of a batch, so one that is too high shows only in the next batch.
    pub(super) fn invalid_batch(&self) -> ScanPoint {
        self.contradicted_jump.unwrap_or(self.point())
    }

    fn point(&self) -> ScanPoint {
        ScanPoint { position: self.position, bounds: self.bounds }
    }

    /// Returns the reason why there is no next batch.
    pub(super) fn end(&self) -> ScanEnd {
        self.end
    }

    /// Returns the next batch, or `None` at the end of the log.
    ///
    /// # Errors
    /// Fails on an I/O error, or on data in an older or a later format. If that were truncated as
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
                if self.batches.offset_at(position)?.is_some_and(|base| offsets.contains(&base)) {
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
        let Some(intact) = batch else {
            self.contradicted_jump = None;
            self.end = ScanEnd::Broken;
            return Ok(None);
        };
        let header = *intact.header();
        if !self.bounds.allow(&header) {
            // If this batch fits the bounds from before a jump, it is the jump that was wrong.
            self.contradicted_jump = self.last_jump.filter(|jump| jump.bounds.allow(&header));
            self.end = ScanEnd::Broken;
            return Ok(None);
        }
        self.last_jump = self.bounds.is_jump(&header).then_some(self.point());
        let batch = PositionedHeader { position: self.position, header };
        self.position = batch.end();
        self.bounds.expected = header.next_offset();
        self.bounds.epoch = header.partition_leader_epoch;
        Ok(Some(batch))
    }
}

impl BatchBounds {
    /// Returns the bounds for the first batch of a segment.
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
