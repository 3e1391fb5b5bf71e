//! A log's side of the [journal](crate::journal): which bytes the journal may copy, and when its
//! entries become invalid.

use std::io;

use protocol::ids::{Offset, TopicId};

use super::Log;
use crate::disk::{DirSync, Disk, DiskFile};
use crate::journal::{Extent, JournalTask, Journaled, Limits, LogId};

/// The state of a log that may use a journal.
#[derive(Clone, Copy, Debug)]
pub(super) struct Journaling {
    /// The topic id, or zero if the log has none.
    pub(super) topic: TopicId,
    /// The id whose file is durable. Without one, appends need a flush.
    pub(super) id: Option<LogId>,
    /// The id that the next flush creates if the log has none. A revocation may have renamed the
    /// file to this id already. `None` if the log has no journal.
    pub(super) next_id: Option<LogId>,
    /// The segment and the position at which the durable bytes end. Only a flush moves on to
    /// another segment, so the name of this one and all earlier segments are on disk.
    pub(super) durable_end: Option<(Offset, u64)>,
}

impl Log {
    /// Returns the task with which a journal makes the log durable. Returns `None` if only a
    /// [flush](Log::unflushed) can do that, or if all records are flushed.
    pub fn journal_task(&self, limits: &Limits) -> Option<JournalTask> {
        let log = self.journaling.id?;
        let (segment, position) = self.journaling.durable_end?;
        let end = self.offsets.end;
        // After a roll, a flush must first make the new segment's name durable.
        if segment != self.active.base() || self.offsets.flushed == end || self.is_failed() {
            return None;
        }
        let len = u32::try_from(self.active.size() - position).ok()?;
        // A bulk load is synced in its segment, so that it is not written twice.
        if len > limits.extent_bytes_max {
            return None;
        }
        let topic = self.journaling.topic;
        let position = position.try_into().ok()?;
        let extent = Extent { log, topic, segment, end, position, len };
        Some(JournalTask { extent, segment: self.active.file()? })
    }

    /// Advances the durable offset. Returns `false` if the log was rewritten meanwhile, and
    /// therefore needs a flush.
    #[must_use]
    pub fn journaled(&mut self, Journaled(extent): Journaled) -> bool {
        let is_valid = self.journaling.id == Some(extent.log);
        if is_valid {
            let position = u64::from(extent.position) + u64::from(extent.len);
            self.advance_durable(extent.end, (extent.segment, position));
        }
        is_valid
    }

    /// Records that the log is durable up to `offset`. `location` is the base offset of the segment
    /// and the position at which those records end.
    pub(super) fn advance_durable(&mut self, offset: Offset, location: (Offset, u64)) {
        self.offsets.durable = self.offsets.durable.max(offset);
        self.journaling.durable_end = self.journaling.durable_end.max(Some(location));
        self.offsets.check();
    }

    /// Invalidates the log's entries in the journal, and any flush in progress. Every truncation
    /// begins with this. This blocks.
    pub(super) fn begin_truncation(&mut self) -> io::Result<()> {
        self.revoke_entries()?;
        *self.unsynced.truncations() += 1;
        self.journaling.durable_end = None;
        Ok(())
    }

    /// Invalidates the log's entries in the journal. This must precede any change to the bytes of a
    /// segment, and blocks.
    pub(super) fn revoke_entries(&mut self) -> io::Result<()> {
        let Some(id) = self.journaling.id else { return Ok(()) };
        // The directory is opened first, so that a lack of descriptors leaves the log unchanged.
        let sync_dir = self.disk().open_dir(&self.dir)?;
        if let Err(error) = self.sync_and_revoke(id, &sync_dir) {
            self.fence();
            return Err(error);
        }
        // The next flush creates a new id.
        self.journaling.id = None;
        Ok(())
    }

    fn sync_and_revoke(&self, id: LogId, sync_dir: &DirSync) -> io::Result<()> {
        // Some acknowledged records are durable only in the entries that are about to be revoked.
        if self.offsets.flushed < self.offsets.durable {
            self.sync_dirty_segments()?;
        }
        id.revoke(self.disk(), &self.dir)?;
        sync_dir()
    }

    /// Syncs each segment that was written to since its last sync. This blocks.
    pub(super) fn sync_dirty_segments(&self) -> io::Result<()> {
        for (_, file) in &self.unsynced.sealed {
            if let Some(file) = file {
                file.sync()?;
            }
        }
        if let Some(file) = self.active.file() {
            file.sync()?;
        }
        Ok(())
    }
}
