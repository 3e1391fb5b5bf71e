//! The backlog: the logs whose newest records are durable only in the journal, and the schedule on
//! which checkpoints write back and sync their segments.
//!
//! Checkpoints are spread out, as with PostgreSQL's `checkpoint_completion_target`. Each one starts
//! the writeback of a part of the backlog, oldest log first. That part corresponds to the time that
//! has passed, or to the journal space that was used. The disk therefore writes segments as evenly
//! as records arrive. The written segments are then synced together, because each commit of ext4
//! rewrites the inodes of all segments with new appends.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use super::{JournalTask, LogId};
use crate::disk::{AnyFile, DiskFile};

/// The time in which all logs are written back. After 30 seconds, Linux would write them all at
/// once.
const CYCLE: Duration = Duration::from_secs(20);
/// The number of times in a cycle that the written segments are synced.
const SYNCS_PER_CYCLE: f64 = 10.0;
/// A log with this many unwritten bytes is written back early, because a larger write would occupy
/// the disk for too long.
const LOG_BYTES_MAX: u64 = 2 << 20;

/// A log that has entries in the journal.
#[derive(Debug)]
pub struct DirtyLog<T> {
    /// The caller's handle for the log.
    pub owner: T,
    /// The log keeps this file open until it is synced or deleted.
    segment: Weak<AnyFile>,
    /// The sequence number of the block with its first entry.
    first_block: u64,
    /// [`Backlog::journal_bytes`] at that time.
    journal_bytes_at_entry: u64,
    /// The number of dirty logs at that time, all of which are written back within a cycle.
    dirty_logs_at_entry: usize,
    /// The size of its entries since the last writeback of its segment.
    dirty_bytes: u64,
    /// True if its writeback has started, so that it only waits for the sync.
    is_written_back: bool,
}

impl<T> DirtyLog<T> {
    /// Starts the writeback of the segment's pages, so that the file system can commit many
    /// segments together.
    pub fn start_writeback(&self) {
        if let Some(segment) = self.segment.upgrade() {
            segment.start_writeback();
        }
    }

    /// Syncs only the segment, for a log that cannot be flushed. This blocks. An error is fatal.
    pub fn sync(&self) -> io::Result<()> {
        match self.segment.upgrade() {
            Some(segment) => segment.sync(),
            // The file is closed, so it was synced or deleted.
            None => Ok(()),
        }
    }
}

/// The dirty logs of one journal.
#[derive(Debug)]
pub(super) struct Backlog<T> {
    logs: BTreeMap<LogId, DirtyLog<T>>,
    /// The journal's tail: the oldest block that these logs or an unfinished checkpoint need.
    /// `None` if they need none.
    pub(super) tail: Option<u64>,
    /// The size of all blocks with entries so far.
    pub(super) journal_bytes: u64,
    /// `journal_bytes` when the last checkpoint began.
    journal_bytes_at_checkpoint: u64,
    /// The progress since the last sync, as a fraction of a [`CYCLE`].
    cycles_since_sync: f64,
}

impl<T: Clone> Backlog<T> {
    pub(super) fn new() -> Self {
        Self {
            logs: BTreeMap::new(),
            tail: None,
            journal_bytes: 0,
            journal_bytes_at_checkpoint: 0,
            cycles_since_sync: 0.0,
        }
    }

    /// Returns the size of the blocks since the last checkpoint began.
    pub(super) fn recent_bytes(&self) -> u64 {
        self.journal_bytes - self.journal_bytes_at_checkpoint
    }

    /// Records an entry in the block with this sequence number. Returns `false` if that would
    /// exceed `logs_max` logs.
    pub(super) fn add(
        &mut self,
        owner: &T,
        task: &JournalTask,
        block: u64,
        logs_max: usize,
    ) -> bool {
        if self.logs.len() >= logs_max && !self.logs.contains_key(&task.extent.log) {
            return false;
        }
        let dirty_logs_at_entry = self.logs.len() + 1;
        let log = self.logs.entry(task.extent.log).or_insert_with(|| DirtyLog {
            owner: owner.clone(),
            segment: Weak::new(),
            first_block: block,
            journal_bytes_at_entry: self.journal_bytes,
            dirty_logs_at_entry,
            dirty_bytes: 0,
            is_written_back: false,
        });
        // A log uses the journal in a new segment only after a flush has synced the earlier ones.
        log.segment = Arc::downgrade(&task.segment);
        log.dirty_bytes += u64::from(task.extent.len);
        self.tail.get_or_insert(block);
        true
    }

    /// Advances the schedule by `elapsed`, and returns the segments whose writeback is due. The
    /// rate aims at a journal that uses half of its `capacity`, in bytes.
    pub(super) fn advance(&mut self, elapsed: Duration, capacity: u64) -> Vec<Arc<AnyFile>> {
        let progress_by_time = elapsed.div_duration_f64(CYCLE);
        let progress_by_space = 2.0 * self.recent_bytes() as f64 / capacity.max(1) as f64;
        let progress = progress_by_time.max(progress_by_space);
        self.journal_bytes_at_checkpoint = self.journal_bytes;
        self.cycles_since_sync += progress;

        // A rate based on the remaining logs would drop when appends end, and keep the last entries
        // for minutes.
        let logs_per_cycle = self.logs.values().map(|log| log.dirty_logs_at_entry).max();
        let due_count = (logs_per_cycle.unwrap_or(0) as f64 * progress).ceil() as usize;

        // The logs that still need a writeback come first, oldest first.
        let mut logs: Vec<_> = self.logs.values_mut().collect();
        logs.sort_unstable_by_key(|log| (log.is_written_back, log.first_block));
        let mut segments = Vec::new();
        for (rank, log) in logs.into_iter().enumerate() {
            // No block from a log's first entry on can be reused, so one old log can fill the
            // journal.
            let retained_bytes = self.journal_bytes - log.journal_bytes_at_entry;
            let is_due = rank < due_count || retained_bytes > capacity / 4 * 3;
            if (is_due && !log.is_written_back) || log.dirty_bytes >= LOG_BYTES_MAX {
                log.is_written_back = true;
                log.dirty_bytes = 0;
                if let Some(segment) = log.segment.upgrade() {
                    segments.push(segment);
                }
            }
        }
        segments
    }

    /// Removes and returns the logs that were written back, if it is time to sync them. The tail
    /// stays until [`Backlog::release`], because their entries are needed until the sync has ended.
    pub(super) fn take_due(&mut self) -> Vec<DirtyLog<T>> {
        if self.cycles_since_sync * SYNCS_PER_CYCLE < 1.0 {
            return Vec::new();
        }
        self.cycles_since_sync = 0.0;
        self.logs.extract_if(.., |_, log| log.is_written_back).map(|(_, log)| log).collect()
    }

    /// Advances the tail past the blocks that only the logs from [`Backlog::take_due`] needed.
    /// Those logs must have been synced.
    pub(super) fn release(&mut self) {
        self.tail = self.logs.values().map(|log| log.first_block).min();
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use protocol::ids::{Offset, TopicId};

    use super::*;
    use crate::disk::{Disk, MemDisk, OpenMode};
    use crate::journal::Extent;

    #[test]
    fn all_logs_are_synced_within_a_cycle_after_the_appends_end() {
        let segment = Arc::new(
            MemDisk::new()
                .any()
                .open(Path::new("a"), OpenMode::Create)
                .expect("the disk has space"),
        );
        let mut backlog = Backlog::<()>::new();
        for log in (0..2000).map(LogId) {
            let topic = TopicId::ZERO;
            let at = Offset::ZERO;
            let extent = Extent { log, topic, segment: at, end: at, position: 0, len: 1 };
            backlog.add(&(), &JournalTask { extent, segment: segment.clone() }, 0, usize::MAX);
        }
        for _ in 0..225 {
            backlog.advance(CYCLE / 200, u64::MAX);
            backlog.take_due();
        }
        assert_eq!(backlog.logs.len(), 0);
    }
}
