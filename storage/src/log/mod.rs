//! A partition's log: an endless sequence of record batches in a directory of segments.
//!
//! # Overview
//!
//! One owner appends ([`Log::append_leader`], [`Log::append_follower`]). An append only writes to
//! the page cache. Every operation that may wait for a device is a task that is created under the
//! owner's lock and run without it:
//!
//! ```text
//! log.read(..)                 ─► ReadPlan         try_resident(), load()
//! log.tail_snapshot(..)        ─► TailSnapshot     skip_to(), read()
//! log.unflushed()              ─► FlushTask        run()           ─► log.flushed(..)
//! log.journal_task(..)         ─► JournalTask      Journal::append ─► log.journaled(..)
//! log.offset_for_timestamp(..) ─► TimestampSearch  run()
//! log.delete_before_start()    ─► Removal          run()
//! log.compaction(..)           ─► Compaction       run()           ─► log.swap_in(..)
//! log.segment_snapshots()      ─► SegmentSnapshot  repair()        ─► log.swap_in(..)
//! log.copy_source()            ─► LogCopy          advance()       ─► log.relocate(..)
//! ```
//!
//! Only rare operations block the owner, such as opening, truncation, closing, and swapping in a
//! rewritten segment.
//!
//! # Invariants
//!
//! - `start ≤ end`, `flushed ≤ durable ≤ end` ([`LogOffsets`]); the segments' base offsets
//!   increase, and the newest segment is the active one.
//! - Everything below [`Log::durable_offset`] survives a power cut: content, lengths, names, and
//!   leader epochs.
//! - After a power cut, the log ends at the end of a batch, at or after `durable_offset`, and
//!   contains nothing after the first lost batch.
//! - A failed sync is fatal, and a failed write fences the log: from then on it rejects appends
//!   ([`Log::is_failed`]).
//!
//! # Not included
//!
//! The broker's partition, not the log, tracks the high watermark and the last stable offset, and
//! decides which records a client may read.

mod aborted;
mod ages;
mod append;
mod catalog;
mod close;
mod compact;
mod config;
pub mod epoch;
mod flush;
mod footprint;
mod journaling;
mod kafka_indexes;
mod listing;
mod manifest;
mod offsets;
mod open;
mod open_error;
mod prefix;
mod produced;
mod read;
mod recover;
mod relocate;
mod repair;
mod replay;
mod retention;
mod salvage;
mod scan;
mod sealed;
pub(crate) mod suspect;
mod tail_snapshot;
mod timestamps;
mod truncate;

use std::fmt;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use protocol::ids::{LeaderEpoch, Offset, TimestampMs};

use crate::disk::AnyDisk;
use crate::files::OpenFiles;
use crate::producer::Producers;
use crate::producer::snapshot::Snapshot;
use crate::segment::writer::Writer;
use crate::segment::{Segment, View};
pub use aborted::AbortedSearch;
pub use ages::{SegmentAge, Unread, UnreadSearch};
pub use append::{AppendError, Appended, FollowerAppended, LeaderAppend};
pub use close::CloseError;
pub use compact::Compaction;
pub use config::LogConfig;
use epoch::EpochCache;
pub use flush::{FlushTask, Flushed, SyncError};
pub use footprint::Footprint;
pub use kafka_indexes::remove_incomplete_indexes;
pub use offsets::LogOffsets;
pub use open::OpenContext;
pub use open_error::OpenError;
pub use prefix::{BoundarySegment, Prefix};
pub use read::{ReadError, ReadLimits, ReadPlan};
pub use recover::{Lost, Recovery, TruncatedTail};
pub use relocate::{CopySource, CopyStep, LogCopy, RelocateError};
pub use repair::{Damage, Inspection, SegmentRepair, SegmentRepairError, SegmentSnapshot};
pub use retention::{DeletedSegments, Removal};
use sealed::SealedList;
pub use tail_snapshot::TailSnapshot;
pub use timestamps::{FoundTimestamp, TimestampSearch};
pub use truncate::TruncateError;

/// The log of one partition on one disk.
pub struct Log {
    files: OpenFiles,
    dir: Arc<Path>,
    config: LogConfig,
    offsets: LogOffsets,
    sealed: SealedList,
    active: Writer,
    epochs: EpochCache,
    producers: Producers,
    unsynced: Unsynced,
    journaling: journaling::Journaling,
    /// The time of the first append to the active segment, for `segment.ms`; `None` while the
    /// segment is empty.
    active_since: Option<TimestampMs>,
    /// The records that were missing when the log was opened.
    lost: Option<Lost>,
    /// The damaged segments that no other replica has repaired.
    beyond_repair: Vec<Range<Offset>>,
    /// The offset from which records may be missing or wrong.
    suspect: Option<Offset>,
    /// The index of the sealed segment that [`Log::evict_idle`] visited last.
    eviction_cursor: usize,
    /// True if a segment was handed to a reader since the last call of [`Log::evict_idle`].
    was_read: AtomicBool,
    /// The number of further calls of [`Log::evict_idle`] after which an idle log has released
    /// everything.
    evictions_left: usize,
    /// Set when a sync or a write fails; never cleared.
    failed: Arc<AtomicBool>,
}

/// A segment that is no longer written to.
#[derive(Clone, Debug)]
struct Sealed {
    segment: Arc<Segment>,
    /// The size of its data.
    size: u64,
}

/// The maximum number of sealed segments that one call of [`Log::evict_idle`] visits, so that it
/// stays fast in a large log.
const EVICTED_AT_ONCE: usize = 1000;

/// Pending work for the next flush, apart from syncing the active segment.
#[derive(Debug, Default)]
struct Unsynced {
    /// The segments sealed since the last flush, and those whose indexes a reader had to rebuild.
    sealed: Vec<flush::DirtySegment>,
    /// True if files were created or renamed in the directory.
    has_name_changes: bool,
    /// True if the leader epoch cache has changed.
    has_epoch_changes: bool,
    /// The state of the producers when the active segment began.
    snapshot: Option<Snapshot>,
    /// The number of producers that have expired or were evicted, but that a replay would restore.
    forgotten_producers: usize,
    /// The number of truncations and relocations. If it changes during a flush, the result of that
    /// flush is ignored. Locked while a flush writes small files, so that none of them refers to
    /// truncated records.
    truncations: Arc<Mutex<u64>>,
    /// A counter of changes to file names and epochs, so that a flush clears only those that it has
    /// covered.
    changes: u64,
}

/// The public properties of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentInfo {
    /// The base offset.
    pub base_offset: Offset,
    /// The size of its data.
    pub size_bytes: u64,
}

impl Log {
    /// Returns the log start offset: the first offset that can be read.
    pub fn start_offset(&self) -> Offset {
        self.offsets.start
    }

    /// Returns the log end offset: the offset of the next record.
    pub fn end_offset(&self) -> Offset {
        self.offsets.end
    }

    /// Returns the offset below which every record survives a power cut.
    pub fn durable_offset(&self) -> Offset {
        self.offsets.durable
    }

    /// Returns the recovery point: the offset below which the log does not depend on the journal.
    pub fn flushed_offset(&self) -> Offset {
        self.offsets.flushed
    }

    /// Returns all offsets.
    pub fn offsets(&self) -> LogOffsets {
        self.offsets
    }

    /// Returns the start offset of each leader epoch.
    pub fn epochs(&self) -> &EpochCache {
        &self.epochs
    }

    /// Returns the epoch of the latest record, or [`LeaderEpoch::NONE`].
    pub fn latest_epoch(&self) -> LeaderEpoch {
        self.epochs.latest().map_or(LeaderEpoch::NONE, |latest| latest.epoch)
    }

    /// Returns the state of the producers that wrote to this log.
    pub fn producers(&self) -> &Producers {
        &self.producers
    }

    /// Returns the state of the producers, to advance the high watermark and to expire producers.
    pub fn producers_mut(&mut self) -> &mut Producers {
        &mut self.producers
    }

    /// Returns the current configuration.
    pub fn config(&self) -> &LogConfig {
        &self.config
    }

    /// Changes the configuration. This affects the next append.
    pub fn set_config(&mut self, config: LogConfig) {
        self.config = config;
        self.sealed.invalidate_sums();
        self.active.set_limits(config.limits());
    }

    /// Returns the log's directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the disk that holds the directory.
    pub fn disk(&self) -> &AnyDisk {
        self.files.disk()
    }

    /// Returns the size of the record batches in all segments.
    pub fn size_bytes(&self) -> u64 {
        self.sealed.bytes() + self.active.size()
    }

    /// Returns the records that had been on disk, but were missing when the log was opened.
    pub fn lost(&self) -> Option<Lost> {
        self.lost
    }

    /// Returns whether a write or a sync has failed. Such a log can be read, but not written, and
    /// it cannot be closed cleanly.
    pub fn is_failed(&self) -> bool {
        self.failed.load(Ordering::Acquire)
    }

    /// Returns all segments, oldest first.
    pub fn segments(&self) -> impl Iterator<Item = SegmentInfo> + '_ {
        let active =
            SegmentInfo { base_offset: self.active.base(), size_bytes: self.active.size() };
        let sealed = self.sealed.iter().map(|sealed| SegmentInfo {
            base_offset: sealed.segment.base(),
            size_bytes: sealed.size,
        });
        sealed.chain(std::iter::once(active))
    }

    /// Releases resources that can be restored on demand. Call this periodically. The active
    /// segment keeps its map, file and memory if it was appended to since the last call. The other
    /// segments close their index files, and release the entries that are saved there.
    pub fn evict_idle(&mut self) {
        let synced = self.offsets.flushed == self.offsets.end;
        let is_idle = self.active.evict_idle(synced);
        // A reader may open its indexes after this call, so all segments must be visited once more.
        let was_read = std::mem::take(self.was_read.get_mut());
        self.evictions_left = if was_read || !is_idle {
            self.sealed.len() / EVICTED_AT_ONCE + 1
        } else {
            self.evictions_left.saturating_sub(1)
        };
        for _ in 0..self.sealed.len().min(EVICTED_AT_ONCE) {
            self.eviction_cursor = (self.eviction_cursor + 1) % self.sealed.len();
            let Some(Sealed { segment, .. }) = self.sealed.get(self.eviction_cursor) else {
                continue;
            };
            if segment.evict_idle_indexes() > 0 {
                self.unsynced.save_indexes(segment);
            }
        }
    }

    /// Returns whether [`Log::evict_idle`] has more to release, even if the log has not changed
    /// since the last call.
    pub fn is_warm(&self) -> bool {
        self.evictions_left > 0 || self.was_read.load(Ordering::Relaxed)
    }

    /// Releases preallocated space, for use when the disk or a quota is nearly full. This blocks,
    /// but does not sync.
    pub fn release_preallocated(&mut self) -> std::io::Result<()> {
        if self.is_failed() { Ok(()) } else { self.active.trim() }
    }

    /// Schedules another idle eviction, because a reader may open index files, or rebuild an index.
    fn record_read(&self) {
        self.was_read.store(true, Ordering::Relaxed);
    }

    fn view(&self, sealed: &Sealed, end: Offset) -> View {
        self.record_read();
        let interval = u64::from(self.config.index_interval_bytes);
        View { segment: sealed.segment.clone(), size: sealed.size, end, interval, recent: None }
    }

    /// Returns the segment that may hold `offset`, and all later segments.
    fn views_from(&self, offset: Offset) -> impl Iterator<Item = View> + '_ {
        self.record_read();
        let after = self.sealed.partition_point(|sealed| sealed.segment.base() <= offset);
        let first =
            if self.active.base() <= offset { self.sealed.len() } else { after.saturating_sub(1) };
        self.sealed_views(first).chain(std::iter::once(self.active.view(self.offsets.end, offset)))
    }

    /// Returns the sealed segments, starting at index `first`.
    fn sealed_views(&self, first: usize) -> impl Iterator<Item = View> + '_ {
        (first..self.sealed.len()).filter_map(|at| {
            let next = self.sealed.get(at + 1).map(|next| next.segment.base());
            Some(self.view(self.sealed.get(at)?, next.unwrap_or(self.active.base())))
        })
    }

    /// Makes the log reject all further appends.
    fn fence(&self) {
        self.failed.store(true, Ordering::Release);
    }
}

impl fmt::Debug for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Log")
            .field("dir", &self.dir)
            .field("offsets", &self.offsets)
            .field("segments", &(self.sealed.len() + 1))
            .field("failed", &self.is_failed())
            .finish_non_exhaustive()
    }
}
