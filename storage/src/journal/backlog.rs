//! The backlog: the logs whose newest records are durable only in the journal, and the pace at
//! which their segments are synced.
//!
//! Each checkpoint writes the share of the backlog that corresponds to the time that has passed, or
//! to the space that was used, oldest first. The disk therefore writes segments as evenly as
//! records arrive (as with PostgreSQL's `checkpoint_completion_target`). The written segments are
//! then synced together, because each commit of ext4 rewrites the inodes of all segments with new
//! appends.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use super::{JournalTask, LogId};
use crate::disk::{AnyFile, DiskFile};

/// The time in which all logs get their turn. After 30 seconds, Linux would write them all at once.
const CYCLE: Duration = Duration::from_secs(20);
/// The number of times in a cycle that the written segments are synced.
const SYNCS_PER_CYCLE: f64 = 10.0;
/// A log with this many unwritten bytes does not wait for its turn, because it would occupy the
/// disk for too long.
const LOG_BYTES_MAX: u64 = 2 << 20;

/// A log that has entries in the journal.
#[derive(Debug)]
pub struct DirtyLog<T> {
    /// The caller's handle for the log.
    pub owner: T,
    /// The log keeps this file open until it is synced or deleted.
    segment: Weak<AnyFile>,
    /// The number of the block with its first entry.
    since: u64,
    /// [`Backlog::written`] at that time.
    written_before: u64,
    /// The number of logs at that time, all of which get their turn within a cycle.
    queue: usize,
    /// The size of its entries since its segment was last written.
    bytes: u64,
    /// True if it has had its turn, and only waits for the sync.
    is_written: bool,
}

impl<T> DirtyLog<T> {
    /// Lets the disk begin with the segment's pages, so that the file system can commit many
    /// segments together.
    pub fn start_writeback(&self) {
        if let Some(segment) = self.segment.upgrade() {
            segment.start_writeback();
        }
    }

    /// Syncs only the segment, for a log that cannot be flushed. This blocks. An error is fatal.
    pub fn sync(&self) -> io::Result<()> {
        self.segment.upgrade().map_or(Ok(()), |segment| segment.sync())
    }
}

#[derive(Debug)]
pub(super) struct Backlog<T> {
    logs: BTreeMap<LogId, DirtyLog<T>>,
    /// The oldest block that these logs or an unfinished checkpoint need.
    pub(super) tail: Option<u64>,
    /// The size of all blocks so far.
    pub(super) written: u64,
    /// `written` when the last checkpoint began.
    checkpointed: u64,
    /// The share of a cycle that has passed since the last sync.
    unsynced_share: f64,
}

impl<T: Clone> Backlog<T> {
    pub(super) fn new() -> Self {
        Self { logs: BTreeMap::new(), tail: None, written: 0, checkpointed: 0, unsynced_share: 0.0 }
    }

    /// Returns the size of the blocks since the last checkpoint began.
    pub(super) fn recent_bytes(&self) -> u64 {
        self.written - self.checkpointed
    }

    /// Notes an entry in the block with this number. Returns `false` if that would exceed
    /// `logs_max` logs.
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
        let queue = self.logs.len() + 1;
        let log = self.logs.entry(task.extent.log).or_insert_with(|| DirtyLog {
            owner: owner.clone(),
            segment: Weak::new(),
            since: block,
            written_before: self.written,
            queue,
            bytes: 0,
            is_written: false,
        });
        log.segment = Arc::downgrade(&task.segment);
        log.bytes += u64::from(task.extent.len);
        self.tail.get_or_insert(block);
        true
    }

    /// Returns the segments whose turn has come. The pace aims at a journal that uses half of its
    /// `capacity`, in bytes.
    pub(super) fn advance(&mut self, elapsed: Duration, capacity: u64) -> Vec<Arc<AnyFile>> {
        let by_space = 2.0 * self.recent_bytes() as f64 / capacity.max(1) as f64;
        let share = elapsed.div_duration_f64(CYCLE).max(by_space);
        (self.checkpointed, self.unsynced_share) = (self.written, self.unsynced_share + share);
        // A pace that went by the remaining logs would slow down when appends end, and keep the
        // last entries for minutes.
        let queue = self.logs.values().map(|log| log.queue).max().unwrap_or(0);
        let count = (queue as f64 * share).ceil() as usize;
        let mut logs: Vec<_> = self.logs.values_mut().collect();
        logs.sort_unstable_by_key(|log| (log.is_written, log.since));
        let mut segments = Vec::new();
        for (place, log) in logs.into_iter().enumerate() {
            let is_due = place < count || self.written - log.written_before > capacity / 4 * 3;
            if (is_due && !log.is_written) || log.bytes >= LOG_BYTES_MAX {
                (log.is_written, log.bytes) = (true, 0);
                segments.extend(log.segment.upgrade());
            }
        }
        segments
    }

    /// Removes the logs that have had their turn, if it is time to sync them.
    pub(super) fn take_due(&mut self) -> Vec<DirtyLog<T>> {
        if self.unsynced_share * SYNCS_PER_CYCLE < 1.0 {
            return Vec::new();
        }
        self.unsynced_share = 0.0;
        self.logs.extract_if(.., |_, log| log.is_written).map(|(_, log)| log).collect()
    }

    /// Releases the blocks that only the logs of [`Backlog::take_due`] have needed.
    pub(super) fn release(&mut self) {
        self.tail = self.logs.values().map(|log| log.since).min();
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
    fn all_logs_get_their_turn_within_a_cycle_after_the_appends_end() {
        let segment =
            Arc::new(MemDisk::new().any().open(Path::new("a"), OpenMode::Create).expect("room"));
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
