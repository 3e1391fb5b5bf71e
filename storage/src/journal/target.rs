//! The target of a replay: a segment, which takes an entry only if its own batches agree with it.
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
pub(super) struct Target {
    segment: Arc<Segment>,
    file: Arc<AnyFile>,
    /// The base offset of the next segment.
    next: Option<Offset>,
    /// True if the journal is damaged, so that the entries may leave holes.
    allows_holes: bool,
    /// The end of the entries so far.
    restored: Option<u64>,
}

impl Target {
    /// Opens the segment with this base offset, which must exist.
    pub(super) fn open(
        files: &OpenFiles,
        folder: &Path,
        (base, next): (Offset, Option<Offset>),
        allows_holes: bool,
    ) -> io::Result<Self> {
        let segment = Segment::new(files, &folder.into(), base, 0, 0);
        Ok(Self { file: segment.log().file()?, segment, next, allows_holes, restored: None })
    }

    /// Writes whole batches to a position. Returns `false` instead if they were written for another
    /// version of the segment.
    ///
    /// It writes even the bytes that look right, because a page whose sync has failed is clean in
    /// the cache, but not on the disk.
    pub(super) fn restore(&mut self, position: u64, bytes: &Bytes) -> io::Result<bool> {
        let mut at = position;
        for batch in batches(bytes.clone()).map_while(Result::ok) {
            let fits = self.next.is_none_or(|next| batch.header().next_offset() <= next)
                && (at > position || self.leads_up_to(at, batch.header())?);
            if !fits {
                return Ok(false);
            }
            at += batch.size_in_bytes() as u64;
        }
        if self.has_other_batch(position, bytes)? {
            return Ok(false);
        }
        self.file.write_at(&[IoSlice::new(bytes)], position)?;
        self.restored = self.restored.max(Some(at));
        Ok(true)
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        self.file.sync()
    }

    /// Returns whether the batches of the segment end at `position`, with offsets and epochs that
    /// `first` can follow.
    fn leads_up_to(&self, position: u64, first: &BatchHeader) -> io::Result<bool> {
        let mut at = self.restored.map_or_else(|| self.indexed_before(position), Ok)?;
        let mut walk = Walk::new(&self.segment, at, self.file.size()?, Access::Blocking);
        let precedes = |batch: &PositionedHeader| {
            batch.end() <= position
                && batch.header.next_offset() <= first.base_offset
                && batch.header.partition_leader_epoch <= first.partition_leader_epoch
        };
        while at < position {
            at = match walk.next() {
                Ok(Some(batch)) if precedes(&batch) => batch.end(),
                Ok(Some(_)) => return Ok(false),
                Ok(None) => return Ok(self.allows_holes),
                Err(WalkError::Io(error)) => return Err(error),
                // Recovery sets the damaged bytes aside, and keeps the batches after them.
                Err(_) => break,
            };
        }
        Ok(true)
    }

    /// Returns the start of a batch shortly before `position`, if the index knows one, or else 0.
    fn indexed_before(&self, position: u64) -> io::Result<u64> {
        let segment = &self.segment;
        let is_before = |it: &OffsetEntry| it.position < position;
        let path = segment.path(FileKind::OffsetIndex);
        let entries = read_entries(segment.disk(), &path, segment.base(), usize::MAX, is_before)?;
        let Some(&last) = entries.last() else { return Ok(0) };
        let is_right = self.header_at(last.position)?.is_some_and(|batch| batch.entry() == last);
        Ok(if is_right { last.position } else { 0 })
    }

    /// Returns whether the segment has an intact batch in the place of one of these, and differs
    /// from it by more than zeros.
    fn has_other_batch(&self, position: u64, bytes: &Bytes) -> io::Result<bool> {
        let mut found = vec![0; bytes.len()];
        let mut start = 0;
        self.file.read_at(&mut found, position)?;
        for batch in batches(bytes.clone()).map_while(Result::ok) {
            let mut pairs = found[start..].iter().zip(batch.bytes());
            if pairs.any(|(found, ours)| *found != 0 && found != ours)
                && let Some(other) = self.header_at(position + start as u64)?
                && self.segment.batch(&other).is_ok_and(|other| other.verify_crc().is_ok())
            {
                return Ok(true);
            }
            start += batch.size_in_bytes();
        }
        Ok(false)
    }

    fn header_at(&self, position: u64) -> io::Result<Option<PositionedHeader>> {
        match Walk::new(&self.segment, position, self.file.size()?, Access::Blocking).next() {
            Err(WalkError::Io(error)) => Err(error),
            found => Ok(found.ok().flatten()),
        }
    }
}
