//! Opens a log: cleans up its directory, and finds the end of the log.
//!
//! After a clean shutdown, the end of the log is found by reading only the few batch headers after the last index entry. After any other
//! shutdown, [`recover`](super::recover) determines the log's content. In both cases the directory is cleaned up first. Every step can be
//! repeated, so after a crash at any point, startup can simply run again.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::sync::Arc;

use protocol::batch::BatchHeader;
use protocol::ids::{Offset, TimestampMs, TopicId};

use super::epoch::{self, EpochCache};
use super::listing::{FoundSegment, Listing, prepare};
use super::open_error::OpenError;
use super::recover::{Lost, Recovered, Recovery};
use super::{Log, LogConfig, LogOffsets, Sealed, Unsynced, produced};
use crate::checkpoint::{Malformed, lines};
use crate::disk::{Disk, OpenMode, read_exact_at, read_file, write_file};
use crate::files::OpenFiles;
use crate::producer::Producers;
use crate::producer::snapshot::{CorruptSnapshot, Snapshot, candidates, file_name, strays};
use crate::segment::index::OffsetEntry;
use crate::segment::name::FileKind;
use crate::segment::sparse::Entry;
use crate::segment::time_index::TimeEntry;
use crate::segment::txn_index::AbortedTransaction;
use crate::segment::writer::{Writer, WriterState};
use crate::segment::{Access, Indexer, Segment, View, Walk, WalkError};

/// Information about a log from outside its directory.
#[derive(Clone, Copy, Debug)]
pub struct Opening {
    /// The topic ID. It must match the directory's, and is written if the directory has none. `None` accepts any ID.
    pub topic_id: Option<TopicId>,
    /// True if the log and its whole log dir were closed cleanly, and have not been opened since.
    pub clean_shutdown: bool,
    /// The recovery point from the checkpoint: everything below it was durable. After a clean shutdown, it only serves to detect lost
    /// records.
    pub recovery_point: Offset,
    /// The log start offset from the checkpoint: records below it were deleted on request.
    pub log_start_offset: Offset,
    /// The current time, which is used as the last-seen time of the producers that are loaded from snapshots.
    pub now: TimestampMs,
}

impl<D: Disk> Log<D> {
    /// Opens the log in a directory, and creates it if necessary. This blocks.
    pub fn open(
        files: &OpenFiles<D>,
        dir: &Path,
        config: LogConfig,
        opening: Opening,
    ) -> Result<(Self, Recovery), OpenError> {
        let disk = files.disk();
        let dir: Arc<Path> = dir.into();
        let listing = prepare(disk, &dir, &opening)?;
        let epochs = load_epochs(disk, &dir, listing.epochs)?;
        let stored = epochs.clone();
        let segments = listing.segments(files, &dir);
        let loader = Loader { files, dir: &dir, config: &config, opening: &opening };
        let loaded = match opening.clean_shutdown || listing.fresh {
            true => loader.load_clean(segments, epochs)?,
            false => loader.recover(segments, epochs)?,
        };
        loader.finish(loaded, &listing, stored.as_ref())
    }
}

/// The parameters for loading a log.
pub(super) struct Loader<'a, D: Disk> {
    pub(super) files: &'a OpenFiles<D>,
    pub(super) dir: &'a Arc<Path>,
    pub(super) config: &'a LogConfig,
    pub(super) opening: &'a Opening,
}

impl<D: Disk> Loader<'_, D> {
    /// Trusts the files, except for the data after the last index entry.
    fn load_clean(
        &self,
        mut segments: Vec<FoundSegment<D>>,
        epochs: Option<EpochCache>,
    ) -> Result<Recovered<D>, OpenError> {
        let Some(last) = segments.last() else { return self.recover(segments, epochs) };
        let Some(epochs) = epochs.or_else(|| (last.len == 0).then(EpochCache::default)) else {
            return self.recover(segments, None);
        };
        match find_end(last) {
            // No checksum covers the epochs, in their file or in the batches.
            Ok((_, Some(last))) if epochs.contradicts(&last) => self.recover(segments, None),
            Ok((found, batch)) => {
                let end = batch.map_or(last.segment.base(), |batch| batch.next_offset());
                if ![Offset::ZERO, end].contains(&self.opening.recovery_point) {
                    return self.recover(segments, Some(epochs));
                }
                let active = segments.pop().expect("there is a last one");
                let sealed = segments.into_iter().map(FoundSegment::sealed).collect();
                let active = Writer::new(active.segment, self.config.limits(), found);
                Ok(Recovered { sealed, active, end, epochs, report: Recovery::default() })
            }
            Err(WalkError::Io(error)) => Err(error.into()),
            // The shutdown was not clean after all.
            Err(_) => self.recover(segments, Some(epochs)),
        }
    }

    /// Assembles the log, and loads the state of its producers.
    fn finish(
        &self,
        loaded: Recovered<D>,
        listing: &Listing,
        stored: Option<&EpochCache>,
    ) -> Result<(Log<D>, Recovery), OpenError> {
        let Recovered { sealed, active, end, epochs, mut report } = loaded;
        let first = sealed.front().map_or(active.base(), |first| first.segment.base());
        let start = self.opening.log_start_offset.max(first);
        let mut log = Log {
            files: self.files.clone(),
            dir: self.dir.clone(),
            config: *self.config,
            offsets: LogOffsets { start: start.min(end), end, flushed: end },
            sealed,
            active,
            epochs,
            producers: Producers::new(start.min(end)),
            unsynced: Unsynced::default(),
            active_since: None,
            lost: None,
            suspect: listing.suspects.iter().copied().chain(report.suspect).min(),
            cooled: 0,
            failed: Arc::default(),
        };
        log.epochs.truncate_from_end(end);
        log.epochs.truncate_from_start(log.offsets.start);
        if log.epochs != stored.cloned().unwrap_or_default() {
            // The data that recovery kept is durable from here on, so its epochs must be durable, too.
            let text = log.epochs.to_text();
            write_file(log.disk(), &self.dir.join(epoch::FILE_NAME), text.as_bytes())
                .map_err(io::Error::from)?;
            log.disk().sync_dir(self.dir)?;
        }
        log.load_producers(&listing.snapshots, self.opening)?;
        if start > end {
            // The log start offset lies beyond the end, so no record is left. No checkpoint has to be lowered: only the recovery point can
            // exceed this offset, and that case is reported as lost records.
            log.truncate_fully_and_start_at(start, |_| Ok(())).map_err(io::Error::other)?;
        }
        if let Some(lost) = self.lost(first, end) {
            log.mark_suspect(lost.from)?;
        }
        log.lost = report.lost.or(self.lost(first, end));
        (report.end_offset, report.lost) = (log.offsets.end, log.lost);
        Ok((log, report))
    }

    /// Returns the range of records that the checkpoints cover but the files lack. The files begin at `first` and end at `end`.
    fn lost(&self, first: Offset, end: Offset) -> Option<Lost> {
        let Opening { clean_shutdown, recovery_point, log_start_offset: start, .. } = *self.opening;
        let behind = Lost { from: end.max(start), up_to: recovery_point };
        // The checkpointed start offset is reliable only after a clean shutdown, since retention may have advanced it after the last
        // checkpoint. A start offset of 0 means that the checkpoint has no entry for this log.
        let is_start_known = clean_shutdown && start > Offset::ZERO;
        let before = Lost { from: start, up_to: if is_start_known { first } else { start } };
        [behind, before].into_iter().find(|lost| lost.from < lost.up_to)
    }
}

impl<D: Disk> Log<D> {
    /// Loads the latest valid snapshot, and applies the batches after it.
    pub(super) fn load_producers(
        &mut self,
        snapshots: &[Offset],
        opening: &Opening,
    ) -> Result<(), OpenError> {
        let LogOffsets { start, end, .. } = self.offsets;
        let usable = candidates(snapshots, start, end);
        let beyond: Vec<_> = snapshots.iter().filter(|snapshot| **snapshot > end).collect();
        for snapshot in &beyond {
            self.disk().remove_file(&self.dir.join(file_name(**snapshot)))?;
        }
        if !beyond.is_empty() {
            // Without this sync, a removed snapshot could reappear after the log has grown past it with different records.
            self.disk().sync_dir(&self.dir)?;
        }
        let mut behind = !opening.clean_shutdown;
        for snapshot in usable {
            let bytes = read_file(self.disk(), &self.dir.join(file_name(snapshot)))?;
            match Snapshot::load(snapshot, &bytes, opening.now) {
                Ok(producers) => {
                    self.producers = producers;
                    self.remove_strays(snapshots, snapshot)?;
                    break;
                }
                Err(CorruptSnapshot::Version(version)) => {
                    let version = version.to_string();
                    return Err(OpenError::Newer { what: file_name(snapshot), version });
                }
                Err(error) => {
                    // Even after a clean shutdown, only the latest snapshot covers the whole log. An older one requires a replay.
                    behind = true;
                    tracing::warn!(dir = ?self.dir, %snapshot, %error, "ignoring a producer snapshot");
                }
            }
        }
        if behind {
            self.replay_producers(opening.now)?;
        }
        self.producers.advance_end(end);
        if behind {
            // Compaction must not remove the batches that were just replayed until this snapshot is written.
            self.unsynced.snapshot = self.producers.closing_snapshot();
        }
        Ok(())
    }

    /// Removes the snapshots of earlier shutdowns, which are no longer needed.
    fn remove_strays(&self, snapshots: &[Offset], loaded: Offset) -> io::Result<()> {
        let bases: Vec<_> = self.segments().map(|segment| segment.base_offset).collect();
        let strays = strays(snapshots, &bases).into_iter();
        let mut old = strays.filter(|stray| *stray < loaded);
        old.try_for_each(|stray| self.disk().remove_file(&self.dir.join(file_name(stray))))
    }

    /// Applies the batches after the last known producer state, and corrects the indexes of aborted transactions. Index entries before that
    /// point are already correct, since the snapshot was written after them.
    fn replay_producers(&mut self, now: TimestampMs) -> Result<(), OpenError> {
        let from = self.producers.end();
        let views: Vec<_> = self.views_from(from).collect();
        let mut has_changed = false;
        for view in views {
            let aborted = self.replay_segment(&view, from, now)?;
            has_changed |= view.segment.replace_aborted(from, &aborted)?;
        }
        if has_changed {
            self.disk().sync_dir(&self.dir)?;
        }
        Ok(())
    }

    /// Returns the aborted transactions whose markers are in this segment.
    fn replay_segment(
        &mut self,
        view: &View<D>,
        from: Offset,
        now: TimestampMs,
    ) -> Result<Vec<AbortedTransaction>, OpenError> {
        let mut aborted = Vec::new();
        let Some(first) = view.locate(from, Access::Blocking)? else { return Ok(aborted) };
        let mut walk = Walk::new(&view.segment, first.position, view.size, Access::Blocking);
        while let Some(batch) = walk.next()? {
            if !batch.header.has_producer_id() {
                continue;
            }
            let facts = match batch.header.is_control() {
                true => produced::of_batch(&batch.header, &view.segment.batch(&batch)?)
                    .map_err(|error| OpenError::Damaged(error.to_string()))?,
                false => Some(produced::of_data(&batch.header)),
            };
            if let Some(facts) = facts {
                let completed = self.producers.apply(now, &facts);
                aborted.extend(completed.as_ref().and_then(AbortedTransaction::of));
            }
        }
        Ok(aborted)
    }
}

fn load_epochs<D: Disk>(
    disk: &D,
    dir: &Path,
    exists: bool,
) -> Result<Option<EpochCache>, OpenError> {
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
pub(super) fn find_end<D: Disk>(
    found: &FoundSegment<D>,
) -> Result<(WriterState, Option<BatchHeader>), WalkError> {
    let FoundSegment { segment, len } = found;
    let entry: Option<OffsetEntry> =
        last_entry(segment, FileKind::OffsetIndex, segment.offsets().saved_len())?;
    let last_time: Option<TimeEntry> =
        last_entry(segment, FileKind::TimeIndex, segment.times().saved_len())?;
    let from = entry.map_or(0, |entry| entry.position);
    let mut indexer = Indexer::new(u64::MAX);
    indexer.largest = last_time;
    let mut walk = Walk::new(segment, from, *len, Access::Blocking);
    let (mut size, mut last) = (from, None);
    while let Some(batch) = walk.next()? {
        if let Some(entry) = entry.filter(|entry| entry.position == batch.position) {
            let same = entry.last_offset == batch.header.last_offset();
            same.then_some(()).ok_or(WalkError::WrongIndex)?;
        }
        indexer.add(&batch);
        (size, last) = (batch.end(), Some(batch.header));
    }
    if size == from && entry.is_some() {
        return Err(WalkError::WrongIndex);
    }
    let first_timestamp = match size {
        0 => None,
        _ => Walk::new(segment, 0, *len, Access::Blocking)
            .next()?
            .map(|first| first.header.max_timestamp),
    };
    let found = WriterState {
        size,
        allocated: *len,
        since_entry: size - from,
        largest: indexer.largest,
        last_time_entry: last_time,
        first_timestamp,
    };
    Ok((found, last))
}

/// Reads the last entry of an index file that should have this number of entries.
fn last_entry<D: Disk, E: Entry>(
    segment: &Segment<D>,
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

/// All segments except the active one.
pub(super) type SealedSegments<D> = VecDeque<Sealed<D>>;
