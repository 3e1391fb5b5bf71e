//! A log's side of the [journal](crate::journal): which bytes the journal may take, and when its
//! entries become invalid.

use std::io;

use protocol::ids::{Offset, TopicId};

use super::Log;
use crate::disk::{Disk, DiskFile};
use crate::journal::{Extent, JournalTask, Journaled, Limits, LogId};

/// The state of a log that may use a journal.
#[derive(Clone, Copy, Debug)]
pub(super) struct Journaling {
    /// The topic id, or zero if the log has none.
    pub(super) topic: TopicId,
    /// The id whose file is durable. Without one, appends need a flush.
    pub(super) id: Option<LogId>,
    /// The id that this flush creates. `None` if the log has no journal.
    pub(super) next_id: Option<LogId>,
    /// The segment and the position at which the durable bytes end. Only a flush moves on to
    /// another segment, so the name of this one and all earlier segments are on disk.
    pub(super) durable_end: Option<(Offset, u64)>,
}

impl Log {
    /// Returns the task with which a journal makes the log durable. Returns `None` if only a
    /// [flush](Log::unflushed) can do that, or if all records are flushed.
    pub fn journal_task(&self, limits: &Limits) -> Option<JournalTask> {
        let (log, (segment, position)) = self.journaling.id.zip(self.journaling.durable_end)?;
        let end = self.offsets.end;
        if segment != self.active.base() || self.offsets.flushed == end || self.is_failed() {
            return None;
        }
        let len = u32::try_from(self.active.size() - position).ok()?;
        let topic = self.journaling.topic;
        let position = position.try_into().ok()?;
        let extent = Extent { log, topic, segment, end, position, len };
        let segment = self.active.file().filter(|_| len <= limits.extent_bytes_max)?;
        Some(JournalTask { extent, segment })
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

    pub(super) fn advance_durable(&mut self, offset: Offset, place: (Offset, u64)) {
        self.offsets.durable = self.offsets.durable.max(offset);
        self.journaling.durable_end = self.journaling.durable_end.max(Some(place));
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
        let sync_dir = self.disk().open_dir(&self.dir)?;
        let revoke = || {
            if self.offsets.flushed < self.offsets.durable {
                let sealed = self.unsynced.sealed.iter().filter_map(|(_, file)| file.clone());
                sealed.chain(self.active.file()).try_for_each(|file| file.sync())?;
            }
            id.revoke(self.disk(), &self.dir)?;
            sync_dir()
        };
        revoke().inspect_err(|_| self.fence())?;
        self.journaling.id = None;
        Ok(())
    }
}
