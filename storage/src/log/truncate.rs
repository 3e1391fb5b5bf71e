//! Truncation: removes the end or the start of a log.
//!
//! A follower removes the records that diverge from its leader's log (KIP-101). The file is not
//! shortened, because readers may hold slices of its map. Instead, the removed part is zeroed, so
//! that no stale batch can be mistaken for a valid one when the log grows again. A truncation is
//! durable when it returns: it is rare, and old data must not reappear after later appends.
//!
//! Checkpoints describe the log as it was before the truncation: the recovery point says that
//! everything below it was durable. After a truncation, recovery would wrongly assume that new
//! records were durable, and not look for a hole in them. Callers must therefore provide a callback
//! that lowers the log's checkpoints. It runs before anything is removed.
//!
//! A power cut during a truncation may leave a hole in the part that is being removed. For this
//! reason, later segments are removed first, then the index entries at which a recovery could
//! begin, and then the data.

use std::io;
use std::sync::Arc;

use protocol::ids::Offset;

use super::listing::FoundSegment;
use super::open::find_end;
use super::open_error::OpenError;
use super::{Log, Sealed, Unsynced};
use crate::disk::{AnyFile, Disk, DiskFile};
use crate::producer::snapshot::file_name;
use crate::segment::name::{FileKind, FileName, FileState};
use crate::segment::writer::{Writer, WriterState};
use crate::segment::{Access, Segment};

/// The reason why a log could not be truncated.
#[derive(Debug, thiserror::Error)]
pub enum TruncateError {
    /// The new start offset is beyond the log end offset.
    #[error("offset {offset} is beyond the log end offset {end}")]
    BeyondEnd {
        /// The requested offset.
        offset: Offset,
        /// The log end offset.
        end: Offset,
    },
    /// The checkpoints could not be lowered. Nothing was removed, and the truncation can be
    /// retried.
    #[error("cannot lower the log's checkpoints: {0}")]
    Checkpoints(#[source] io::Error),
    /// The disk failed. If anything was already removed, the log is fenced, and its log dir must be
    /// taken offline.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A batch before the offset cannot be read.
    #[error("{0}")]
    Damaged(String),
    /// An earlier write or sync failed.
    #[error("an earlier write or sync of this log failed")]
    Fenced,
}

/// The point at which a log is truncated.
#[derive(Clone, Copy, Debug)]
struct TruncationPoint {
    /// The base of the segment that becomes the active one.
    segment: Offset,
    /// The new end of its data.
    position: u64,
    /// The new log end offset.
    end: Offset,
}

impl Log {
    /// Removes every record from `offset` on, and earlier ones in the same batch. Returns the new
    /// log end offset. This blocks, and is durable when it returns.
    ///
    /// `lower_checkpoints` is called before anything is removed, unless there is nothing to remove.
    /// It must durably lower all of the log's checkpoints that are above the given offset.
    pub fn truncate_to(
        &mut self,
        offset: Offset,
        lower_checkpoints: impl FnOnce(Offset) -> io::Result<()>,
    ) -> Result<Offset, TruncateError> {
        if self.is_failed() {
            return Err(TruncateError::Fenced);
        }
        if offset >= self.offsets.end {
            // The cache keeps the last epoch even if all its records were deleted.
            if self.epochs.truncate_from_end(offset) {
                self.unsynced.record_epoch_change();
            }
            return Ok(self.offsets.end);
        }
        let first = self.segments().next().map_or(offset, |first| first.base_offset);
        if offset < first {
            self.truncate_fully_and_start_at(offset, lower_checkpoints)?;
            return Ok(offset);
        }
        let point = self.find_truncation_point(offset)?;
        lower_checkpoints(point.end).map_err(TruncateError::Checkpoints)?;
        // After a partial truncation, the files may not match the state in memory.
        self.truncate_at(point).inspect_err(|_| self.fence())?;
        Ok(point.end)
    }

    /// Returns the number of truncations and relocations since the log was opened. When it changes,
    /// work on its segments must restart.
    pub fn truncations(&self) -> u64 {
        *self.unsynced.truncations()
    }

    /// Removes all records, and restarts the log at `offset`. This blocks, and is durable when it
    /// returns. `lower_checkpoints` works as for [`Log::truncate_to`].
    pub fn truncate_fully_and_start_at(
        &mut self,
        offset: Offset,
        lower_checkpoints: impl FnOnce(Offset) -> io::Result<()>,
    ) -> Result<(), TruncateError> {
        if self.is_failed() {
            return Err(TruncateError::Fenced);
        }
        lower_checkpoints(offset).map_err(TruncateError::Checkpoints)?;
        self.restart_at(offset).inspect_err(|_| self.fence())
    }

    /// Deletes the records below `offset`: they can no longer be read, and retention removes their
    /// segments. The caller must store the offset in a checkpoint.
    pub fn advance_start(&mut self, offset: Offset) -> Result<(), TruncateError> {
        let end = self.offsets.end;
        if offset > end {
            return Err(TruncateError::BeyondEnd { offset, end });
        }
        if offset > self.offsets.start {
            self.start_at(offset);
        }
        Ok(())
    }

    fn start_at(&mut self, offset: Offset) {
        self.offsets.start = offset;
        self.offsets.check();
        if self.epochs.truncate_from_start(offset) {
            self.unsynced.record_epoch_change();
        }
        self.producers.advance_start(offset);
    }

    /// Finds the point at which to truncate the log to remove `offset` and everything after it.
    fn find_truncation_point(&self, offset: Offset) -> Result<TruncationPoint, TruncateError> {
        let view = self.views_from(offset).next().expect("a log has a segment");
        let segment = view.segment.base();
        Ok(match view.locate(offset, Access::Blocking)? {
            // A batch is never split, so the log may end before `offset`.
            Some(batch) => {
                let end = offset.min(batch.header.base_offset);
                TruncationPoint { segment, position: batch.position, end }
            }
            // Compaction removed everything from there on.
            None => TruncationPoint { segment, position: view.size, end: offset },
        })
    }

    /// Removes all data from this point on. The checkpoints must have been lowered.
    fn truncate_at(&mut self, point: TruncationPoint) -> Result<(), TruncateError> {
        assert!(point.end < self.offsets.end, "a truncation shortens the log");
        self.begin_truncation()?;
        if self.active.base() > point.segment {
            // Newest first, so that a crash leaves a prefix of the log.
            while self.active.base() > point.segment {
                self.remove_active()?;
            }
            // Without this sync, the removed segments could reappear, and a recovery that starts in
            // them would miss the gap.
            self.disk().sync_dir(&self.dir)?;
        }
        assert_eq!(self.active.base(), point.segment, "the position refers to the active segment");
        self.active.truncate(point.end, point.position)?;

        // The writer's timestamps and its distance from the last index entry cannot be rolled back.
        let remainder =
            FoundSegment { segment: self.active.segment().clone(), len: point.position };
        let (writer_state, _) = find_end(&remainder)?;
        self.active.reset(&writer_state);
        if point.position == 0 {
            // An empty segment has no age. Otherwise it could be rolled for its age, and the next
            // segment would have the same name.
            self.active_since = None;
        } else if self.active_since.is_none() {
            self.active_since = self.active.first_timestamp();
        }
        self.truncate_state_to(point.end)
    }

    /// Removes the active segment, and makes the previous one active.
    fn remove_active(&mut self) -> Result<(), TruncateError> {
        let Sealed { segment, size } =
            self.sealed.pop_back().expect("an older segment holds the offset");
        segment.unseal();
        let allocated = segment.log().file()?.size()?;
        let writer_state = WriterState { size, allocated, ..WriterState::default() };
        // An unsynced file must stay open until it is synced.
        let unsynced_file = self.unsynced.remove_sealed(&segment);
        let mut writer = Writer::new(segment, self.config.limits(), writer_state);
        writer.pin(unsynced_file);
        let removed = std::mem::replace(&mut self.active, writer);
        removed.segment().remove()?;
        Ok(())
    }

    /// Updates all derived state to match a log that ends at `end`.
    pub(super) fn truncate_state_to(&mut self, end: Offset) -> Result<(), TruncateError> {
        self.offsets.end = end;
        self.offsets.start = self.offsets.start.min(end);
        self.offsets.flushed = self.offsets.flushed.min(end);
        self.offsets.durable = self.offsets.durable.min(end);
        self.offsets.check();
        self.beyond_repair.retain(|range| range.start < end);
        self.epochs.truncate_from_end(end);
        self.unsynced.record_epoch_change();
        // A producer snapshot beyond the end would be loaded once the log has grown past it again,
        // with other records.
        self.unsynced.snapshot.take_if(|snapshot| snapshot.end > end);
        let snapshots = self.snapshots()?;
        for snapshot in snapshots.iter().filter(|snapshot| **snapshot > end) {
            self.disk().remove_file(&self.dir.join(file_name(*snapshot)))?;
        }
        self.disk().sync_dir(&self.dir)?;
        let kept: Vec<_> = snapshots.into_iter().filter(|snapshot| *snapshot <= end).collect();
        self.reload_producers(&kept)
    }

    /// Reloads the state of the producers, since it cannot be rolled back.
    fn reload_producers(&mut self, snapshots: &[Offset]) -> Result<(), TruncateError> {
        // The log has no clock, so the latest append of a producer stands for the current time.
        let now = self.producers.iter().map(|(_, state)| state.touched).max().unwrap_or_default();
        Ok(self.load_producers(snapshots, false, now)?)
    }

    /// Returns the end offsets of the producer snapshots on disk.
    pub(super) fn snapshots(&self) -> io::Result<Vec<Offset>> {
        let mut snapshots = Vec::new();
        for entry in self.disk().list(&self.dir)? {
            // The snapshots of deleted segments stay for a while, under other names.
            if let Some(name) = FileName::parse(&entry.name)
                && name.state == FileState::Live
                && name.kind == FileKind::ProducerSnapshot
            {
                snapshots.push(name.base);
            }
        }
        Ok(snapshots)
    }

    /// Removes all records, and continues at `offset`. The checkpoints must have been lowered.
    fn restart_at(&mut self, offset: Offset) -> Result<(), TruncateError> {
        self.begin_truncation()?;
        // A crash must leave a log without a hole, and with an end that the checkpoints do not
        // exceed. Segments below the offset are therefore removed oldest first, and the others
        // newest first.
        let obsolete =
            self.segments().skip(1).take_while(|next| next.base_offset <= offset).count();
        for Sealed { segment, .. } in self.sealed.drain(..obsolete) {
            segment.remove()?;
        }
        while !self.sealed.is_empty() {
            self.remove_active()?;
        }
        self.disk().sync_dir(&self.dir)?;
        self.empty_last_segment(offset)?;
        self.active_since = None;
        // The pending work concerns removed segments. The counter is shared with running flushes.
        let truncations = self.unsynced.truncations.clone();
        self.unsynced = Unsynced { truncations, ..Unsynced::default() };
        self.offsets =
            super::LogOffsets { start: offset, end: offset, durable: offset, flushed: offset };
        self.epochs.clear();
        self.truncate_state_to(offset)
    }

    /// Replaces the only segment with an empty one at `base`.
    fn empty_last_segment(&mut self, base: Offset) -> io::Result<()> {
        assert!(self.sealed.is_empty(), "only the active segment is left");
        if self.active.base() == base {
            self.active.truncate(base, 0)?;
            self.active.reset(&WriterState::default());
            return self.active.segment().remove_file(FileKind::TransactionIndex);
        }
        self.replace_newest(base)
    }

    /// Replaces the active segment with an empty one that has another base. The directory has a
    /// segment at all times, because a log without segments counts as lost, and is not opened.
    pub(super) fn replace_newest(&mut self, base: Offset) -> io::Result<()> {
        let segment = Segment::new(&self.files, &self.dir, base, 0, 0);
        segment.create()?;
        let next = self.active.successor(segment);
        let replaced = std::mem::replace(&mut self.active, next);
        replaced.segment().remove()
    }
}

impl Unsynced {
    /// Removes a segment from the sealed ones. Returns its file if it is unsynced.
    pub(super) fn remove_sealed(&mut self, segment: &Arc<Segment>) -> Option<Arc<AnyFile>> {
        let index = self.sealed.iter().position(|(sealed, _)| Arc::ptr_eq(sealed, segment))?;
        let (_, file) = self.sealed.remove(index);
        file
    }
}

impl From<OpenError> for TruncateError {
    fn from(error: OpenError) -> Self {
        match error {
            OpenError::Io(error) => Self::Io(error),
            other => Self::Damaged(other.to_string()),
        }
    }
}

impl From<crate::segment::WalkError> for TruncateError {
    fn from(error: crate::segment::WalkError) -> Self {
        OpenError::from(error).into()
    }
}
