//! The target of a replay: a segment, into which an entry is written only if it is consistent with
//! the segment's own batches.
//!
//! A power cut leaves zeros in place of some of the newest bytes, but never other batches. Those
//! come from a copy or a restore that has mixed files of different times.

use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use protocol::batch::{BatchHeader, batches};
use protocol::ids::Offset;

use crate::disk::{AnyFile, DiskFile};
use crate::files::OpenFiles;
use crate::segment::index::OffsetEntry;
use crate::segment::name::FileKind;
use crate::segment::sparse::read_entries;
use crate::segment::{Access, PositionedHeader, Segment, Walk, WalkError};

/// A segment that is being restored.
pub(super) struct ReplayTarget {
    segment: Arc<Segment>,
    file: Arc<AnyFile>,
    /// The base offset of the next segment, which no restored batch may reach.
    next_base: Option<Offset>,
    /// True if the journal is damaged, so that the entries may leave holes.
    allows_holes: bool,
    /// The position after the entries that were restored so far.
    restored_end: Option<u64>,
}

impl ReplayTarget {
    /// Opens the segment with this base offset, which must exist.
    pub(super) fn open(
        files: &OpenFiles,
        partition_dir: &Path,
        base: Offset,
        next_base: Option<Offset>,
        allows_holes: bool,
    ) -> io::Result<Self> {
        let segment = Segment::new(files, &partition_dir.into(), base, 0, 0);
        let file = segment.log().file()?;
        Ok(Self { segment, file, next_base, allows_holes, restored_end: None })
    }

    /// Writes whole batches to a position. Returns `false` instead if they were written for another
    /// version of the segment.
    ///
    /// It writes even the bytes that look right, because a page whose sync has failed is clean in
    /// the cache, but not on the disk.
    pub(super) fn restore(&mut self, position: u64, bytes: &Bytes) -> io::Result<bool> {
        let mut end = position;
        for batch in batches(bytes.clone()).map_while(Result::ok) {
            // The offsets of two segments must not overlap.
            if self.next_base.is_some_and(|next_base| batch.header().next_offset() > next_base) {
                return Ok(false);
            }
            // The later batches were written right after the first one, so only that needs a check.
            let is_first = end == position;
            if is_first && !self.can_continue_with(position, batch.header())? {
                return Ok(false);
            }
            end += batch.size_in_bytes() as u64;
        }
        if self.has_other_batch(position, bytes)? {
            return Ok(false);
        }
        self.file.write_at(&[IoSlice::new(bytes)], position)?;
        self.restored_end = self.restored_end.max(Some(end));
        Ok(true)
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        self.file.sync()
    }

    /// Returns whether the batches of the segment end at `position`, with offsets and epochs that
    /// `first` can follow.
    fn can_continue_with(&self, position: u64, first: &BatchHeader) -> io::Result<bool> {
        let mut checked_end = match self.restored_end {
            Some(restored_end) => restored_end,
            None => self.indexed_before(position)?,
        };
        let mut walk = Walk::new(&self.segment, checked_end, self.file.size()?, Access::Blocking);
        while checked_end < position {
            let batch = match walk.next() {
                Ok(Some(batch)) => batch,
                // The data ends before the entry. The bytes in between were neither synced nor
                // journaled, which only a damaged journal explains.
                Ok(None) => return Ok(self.allows_holes),
                Err(WalkError::Io(error)) => return Err(error),
                // Recovery sets the damaged bytes aside, and keeps the batches after them.
                Err(_) => break,
            };
            let precedes_entry = batch.end() <= position
                && batch.header.next_offset() <= first.base_offset
                && batch.header.partition_leader_epoch <= first.partition_leader_epoch;
            if !precedes_entry {
                return Ok(false);
            }
            checked_end = batch.end();
        }
        Ok(true)
    }

    /// Returns the start of a batch shortly before `position`, if the index knows one, or else 0.
    fn indexed_before(&self, position: u64) -> io::Result<u64> {
        let segment = &self.segment;
        let is_before = |entry: &OffsetEntry| entry.position < position;
        let path = segment.path(FileKind::OffsetIndex);
        let entries = read_entries(segment.disk(), &path, segment.base(), usize::MAX, is_before)?;
        let Some(&last) = entries.last() else { return Ok(0) };
        // Indexes are not synced, so the entry counts only if it matches its batch.
        let batch = self.header_at(last.position)?;
        let is_valid = batch.is_some_and(|batch| batch.entry() == last);
        Ok(if is_valid { last.position } else { 0 })
    }

    /// Returns whether the segment has an intact batch in the place of one of these, and differs
    /// from it by more than zeros.
    fn has_other_batch(&self, position: u64, bytes: &Bytes) -> io::Result<bool> {
        let mut on_disk = vec![0; bytes.len()];
        self.file.read_at(&mut on_disk, position)?;
        let mut start = 0;
        for batch in batches(bytes.clone()).map_while(Result::ok) {
            // Zeros are bytes that the power cut has lost. Other differences are damage, which the
            // entry repairs, unless they form a batch with a valid checksum.
            let mut pairs = on_disk[start..].iter().zip(batch.bytes());
            let differs = pairs.any(|(found, journaled)| *found != 0 && found != journaled);
            if differs
                && let Some(other) = self.header_at(position + start as u64)?
                && self.segment.batch(&other).is_ok_and(|other| other.verify_crc().is_ok())
            {
                return Ok(true);
            }
            start += batch.size_in_bytes();
        }
        Ok(false)
    }

    /// Returns the header of the batch at a position, or `None` if there is no valid one.
    fn header_at(&self, position: u64) -> io::Result<Option<PositionedHeader>> {
        match Walk::new(&self.segment, position, self.file.size()?, Access::Blocking).next() {
            Err(WalkError::Io(error)) => Err(error),
            found => Ok(found.ok().flatten()),
        }
    }
}
