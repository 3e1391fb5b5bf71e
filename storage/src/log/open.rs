//! Opens a log: cleans up its directory, and finds the end of the log.
//!
//! After a clean shutdown, the end of the log is found by reading only the few batch headers after
//! the last index entry. After any other shutdown, [`recover`](super::recover) determines the log's
//! content. In both cases the directory is cleaned up first. Every step can be repeated, so after a
//! crash at any point, startup can simply run again.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use protocol::batch::BatchHeader;
use protocol::ids::{Offset, TimestampMs, TopicId};

use super::ages::times_after;
use super::epoch::{self, EpochCache};
use super::journaling::Journaling;
use super::listing::{FoundSegment, Listing, prepare};
use super::open_error::OpenError;
use super::recover::{Lost, Recovered, Recovery};
use super::{Log, LogConfig, LogOffsets, Unsynced, suspect};
use crate::checkpoint::{Malformed, lines};
use crate::disk::{
    AnyDisk, Disk, OpenMode, WriteFileError, if_exists, is_resource_exhausted, read_exact_at,
    read_file, write_file,
};
use crate::files::OpenFiles;
use crate::journal::{Journal, LogId, Replayed};
use crate::producer::Producers;
use crate::segment::index::OffsetEntry;
use crate::segment::name::FileKind;
use crate::segment::sparse::Entry;
use crate::segment::time_index::TimeEntry;
use crate::segment::writer::{Writer, WriterState};
use crate::segment::{Access, Indexer, Segment, Walk, WalkError};

/// Information about a log from outside its directory.
#[derive(Clone, Copy, Debug)]
pub struct OpenContext {
    /// The topic ID. It must match the directory's, and is written if the directory has none.
    /// `None` accepts any ID.
    pub topic_id: Option<TopicId>,
    /// True if the log and its whole log dir were closed cleanly, and have not been opened since.
    pub clean_shutdown: bool,
    /// The recovery point from the checkpoint: everything below it was durable. After a clean
    /// shutdown, it only serves to detect lost records.
    pub recovery_point: Offset,
    /// The log start offset from the checkpoint: records below it were deleted on request.
    pub log_start_offset: Offset,
    /// The current time, which is used as the last-seen time of the producers that are loaded from
    /// snapshots.
    pub now: TimestampMs,
}

impl Log {
    /// Opens the log in a directory, and creates it if necessary. This blocks.
    pub fn open(
        files: &OpenFiles,
        dir: &Path,
        config: LogConfig,
        context: OpenContext,
    ) -> Result<(Self, Recovery), OpenError> {
        let dir = &dir.into();
        let config = &config;
        let context = &context;
        let replayed = Replayed::default();
        Loader { files, dir, config, context, new_id: None, replayed, scans_all: false }.open()
    }

    /// Like [`Log::open`], for a log that uses the journal of its log dir. It first replays the
    /// log's entries. `new_id` must be random, and is used if the log has no id.
    pub fn open_journaled<T: Clone>(
        files: &OpenFiles,
        dir: &Path,
        config: LogConfig,
        context: OpenContext,
        (journal, new_id): (&Journal<T>, LogId),
    ) -> Result<(Self, Recovery), OpenError> {
        // The replay and the recovery write to segments, which sets their times to the current one.
        let future_times = if context.clean_shutdown {
            BTreeMap::new()
        } else {
            times_after(files.disk(), dir, context.now)
        };
        let replayed = journal.replay(files, dir)?;
        let loader = Loader {
            files,
            dir: &dir.into(),
            config: &config,
            context: &context,
            new_id: Some(new_id),
            replayed,
            scans_all: false,
        };
        let (log, recovery) = loader.open()?;
        log.restore_write_times(&future_times);
        Ok((log, recovery))
    }

    /// Makes the epochs as durable as the data that recovery has kept.
    fn save_recovered_epochs(&mut self) -> io::Result<()> {
        let path = self.dir.join(epoch::FILE_NAME);
        match write_file(self.disk(), &path, self.epochs.to_text().as_bytes()) {
            // Consumers must be able to drain a full disk. Without the file, the next start reads
            // the epochs from the batches.
            Err(WriteFileError::Write(error)) if is_resource_exhausted(&error) => {
                if_exists(self.disk().remove_file(&path))?;
                self.unsynced.record_epoch_change();
            }
            written => written?,
        }
        self.disk().sync_dir(&self.dir)
    }
}

/// The parameters for loading a log.
pub(super) struct Loader<'a> {
    pub(super) files: &'a OpenFiles,
    pub(super) dir: &'a Arc<Path>,
    pub(super) config: &'a LogConfig,
    pub(super) context: &'a OpenContext,
    /// An unused id, if the log has a journal.
    new_id: Option<LogId>,
    /// The result of the journal's replay, which precedes the loading.
    replayed: Replayed,
    /// True if recovery begins with the oldest segment.
    pub(super) scans_all: bool,
}

impl Loader<'_> {
    fn open(self) -> Result<(Log, Recovery), OpenError> {
        match self.load() {
            // The damage lies before the part that was scanned.
            Err(OpenError::Damaged(_)) => Self { scans_all: true, ..self }.load(),
            loaded => loaded,
        }
    }

    /// Returns the offset below which all records are known to have been durable.
    pub(super) fn durable(&self) -> Offset {
        self.context.recovery_point.max(self.replayed.durable)
    }

    fn load(&self) -> Result<(Log, Recovery), OpenError> {
        let listing = prepare(self.files.disk(), self.dir, self.context, self.new_id)?;
        let epochs = load_epochs(self.files.disk(), self.dir, listing.has_epoch_checkpoint)?;
        let stored_epochs = epochs.clone();
        let segments = listing.segments(self.files, self.dir);
        let is_clean = self.context.clean_shutdown || listing.is_new;
        let loaded = if is_clean && !self.scans_all {
            self.load_clean(segments, epochs)?
        } else {
            self.recover(segments, epochs)?
        };
        self.finish(loaded, &listing, stored_epochs.as_ref())
    }

    /// Trusts the files, except for the data after the last index entry. Falls back on a recovery
    /// at any sign that they have changed since the shutdown.
    fn load_clean(
        &self,
        mut segments: Vec<FoundSegment>,
        epochs: Option<EpochCache>,
    ) -> Result<Recovered, OpenError> {
        let Some(newest) = segments.last() else { return self.recover(segments, epochs) };
        let epochs = match epochs {
            Some(epochs) => epochs,
            // A log that has never had a record has no leader epoch checkpoint.
            None if newest.len == 0 => EpochCache::default(),
            None => return self.recover(segments, None),
        };
        let (writer_state, last_batch) = match find_end(newest) {
            Ok(found) => found,
            Err(WalkError::Io(error)) => return Err(error.into()),
            // The shutdown was not clean after all.
            Err(_) => return self.recover(segments, Some(epochs)),
        };
        // No checksum covers the epochs, in their file or in the batches.
        if last_batch.is_some_and(|batch| epochs.contradicts(&batch)) {
            return self.recover(segments, None);
        }
        // A clean shutdown stores the log end offset as the recovery point. Zero means that the
        // checkpoint has no entry for this log.
        let end = last_batch.map_or(newest.segment.base(), |batch| batch.next_offset());
        let recovery_point = self.context.recovery_point;
        if recovery_point != Offset::ZERO && recovery_point != end {
            return self.recover(segments, Some(epochs));
        }
        let newest = segments.pop().expect("the log has a segment");
        let sealed = segments.into_iter().map(FoundSegment::into_sealed).collect();
        let active = Writer::new(newest.segment, self.config.limits(), writer_state);
        Ok(Recovered { sealed, active, end, epochs, report: Recovery::default() })
    }

    /// Assembles the log, and loads the state of its producers.
    fn finish(
        &self,
        loaded: Recovered,
        listing: &Listing,
        stored_epochs: Option<&EpochCache>,
    ) -> Result<(Log, Recovery), OpenError> {
        let Recovered { sealed, active, end, epochs, mut report } = loaded;
        let first = sealed.front().map_or(active.base(), |first| first.segment.base());
        let start = self.context.log_start_offset.max(first);
        let active_since = active.first_append_time(self.context.now);
        let mut log = Log {
            files: self.files.clone(),
            dir: self.dir.clone(),
            config: *self.config,
            offsets: LogOffsets { start: start.min(end), end, durable: end, flushed: end },
            journaling: Journaling {
                topic: listing.topic_id.unwrap_or(TopicId::ZERO),
                id: listing.id,
                next_id: self.new_id.map(|new_id| listing.id.unwrap_or(new_id).next()),
                durable_end: Some((active.base(), active.size())),
            },
            sealed: super::SealedList::new(sealed),
            active,
            epochs,
            producers: Producers::new(start.min(end)),
            unsynced: Unsynced::default(),
            active_since,
            lost: None,
            beyond_repair: Vec::new(),
            suspect: listing.suspects.iter().copied().chain(report.suspect).min(),
            eviction_cursor: 0,
            was_read: true.into(),
            evictions_left: 0,
            failed: Arc::default(),
        };
        log.epochs.truncate_from_end(end);
        log.epochs.truncate_from_start(log.offsets.start);
        if log.epochs != stored_epochs.cloned().unwrap_or_default() {
            log.save_recovered_epochs()?;
        }
        log.load_producers(&listing.snapshots, self.context.clean_shutdown, self.context.now)?;
        log.check_segments(&listing.orphaned_txn_files)?;
        if start > end {
            // The log start offset lies beyond the end, so no record is left. No checkpoint has to
            // be lowered: only the recovery point can exceed this offset, and that case is reported
            // as lost records.
            log.truncate_fully_and_start_at(start, |_| Ok(())).map_err(io::Error::other)?;
        }
        let lost = self.lost(first, end);
        if let Some(lost) = lost {
            log.mark_suspect(lost.from)?;
        } else if listing.suspects.contains(&suspect::UNKNOWN_END) {
            // The journal may have had later records, so the log may end too early.
            log.mark_suspect(log.offsets.end)?;
        }
        log.lost = report.lost.or(lost);
        report.end_offset = log.offsets.end;
        report.lost = log.lost;
        Ok((log, report))
    }

    /// Returns the range of records that the checkpoints cover but the files lack. The files begin
    /// at `first` and end at `end`.
    fn lost(&self, first: Offset, end: Offset) -> Option<Lost> {
        let OpenContext { clean_shutdown, log_start_offset: start, .. } = *self.context;
        let lost_tail = Lost { from: end.max(start), up_to: self.durable() };
        if lost_tail.from < lost_tail.up_to {
            return Some(lost_tail);
        }
        // The checkpointed start offset is reliable only after a clean shutdown, since retention
        // may have advanced it after the last checkpoint. A start offset of 0 means that the
        // checkpoint has no entry for this log.
        let is_start_known = clean_shutdown && start > Offset::ZERO;
        if is_start_known && start < first {
            return Some(Lost { from: start, up_to: first });
        }
        None
    }
}

/// Reads the leader epoch checkpoint. Returns `None` if it is missing or damaged.
fn load_epochs(disk: &AnyDisk, dir: &Path, exists: bool) -> Result<Option<EpochCache>, OpenError> {
    if !exists {
        return Ok(None);
    }
    let bytes = read_file(disk, &dir.join(epoch::FILE_NAME))?;
    match EpochCache::parse(&bytes) {
        Ok(epochs) => Ok(Some(epochs)),
        Err(Malformed::Version { found: version }) if lines::is_later(&version) => {
            Err(OpenError::Newer { what: epoch::FILE_NAME.to_owned(), version })
        }
        Err(error) => {
            tracing::warn!(?dir, %error, "cannot read the leader epochs; rebuilding them from the batches");
            Ok(None)
        }
    }
}

/// Finds the end of a segment's data and its last batch, starting at its last index entry.
pub(super) fn find_end(
    found: &FoundSegment,
) -> Result<(WriterState, Option<BatchHeader>), WalkError> {
    let FoundSegment { segment, len } = found;
    let entry: Option<OffsetEntry> =
        last_entry(segment, FileKind::OffsetIndex, segment.offsets().saved_len())?;
    let last_time: Option<TimeEntry> =
        last_entry(segment, FileKind::TimeIndex, segment.times().saved_len())?;
    let from = entry.map_or(0, |entry| entry.position);
    // This indexer adds no entries. It only tracks the largest timestamp.
    let mut indexer = Indexer::new(u64::MAX);
    indexer.largest = last_time;
    let mut walk = Walk::new(segment, from, *len, Access::Blocking);
    let mut size = from;
    let mut last = None;
    while let Some(batch) = walk.next()? {
        if let Some(entry) = entry
            && entry.position == batch.position
            && entry.last_offset != batch.header.last_offset()
        {
            return Err(WalkError::WrongIndex);
        }
        indexer.add(&batch);
        size = batch.end();
        last = Some(batch.header);
    }
    // The index entry points beyond the last batch.
    if size == from && entry.is_some() {
        return Err(WalkError::WrongIndex);
    }
    let mut first_timestamp = None;
    if size > 0 {
        let first = Walk::new(segment, 0, *len, Access::Blocking).next()?;
        first_timestamp = first.map(|first| first.header.max_timestamp);
    }
    let writer_state = WriterState {
        size,
        allocated: *len,
        since_entry: size - from,
        largest: indexer.largest,
        last_time_entry: last_time,
        first_timestamp,
    };
    Ok((writer_state, last))
}

/// Reads the last entry of an index file that should have this number of entries.
fn last_entry<E: Entry>(
    segment: &Segment,
    kind: FileKind,
    entries: usize,
) -> Result<Option<E>, WalkError> {
    let Some(last) = entries.checked_sub(1) else { return Ok(None) };
    let mut bytes = vec![0; E::LEN];
    let file = segment.disk().open(&segment.path(kind), OpenMode::Read);
    let read = file.and_then(|file| read_exact_at(&file, &mut bytes, (last * E::LEN) as u64));
    match read {
        Ok(()) => Ok(E::read(segment.base(), &bytes)),
        Err(error) => match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof => Err(WalkError::WrongIndex),
            _ => Err(error.into()),
        },
    }
}
