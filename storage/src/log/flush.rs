//! A flush syncs to disk every record that was appended before the flush was created.
//!
//! A flush runs without the log's lock, where blocking is allowed, while appends continue. A flush
//! is created only after the previous flush has returned, so all appends in between share one sync,
//! and an acknowledgement waits for at most two syncs.
//!
//! A flush also does work that appends postpone: it truncates sealed segments to their size, writes
//! index entries, aborted transactions and the producer snapshot, and prefaults the pages that will
//! be written next.

use std::fmt;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use protocol::ids::Offset;

use super::{Log, Unsynced, epoch};
use crate::disk::{
    AnyDisk, AnyFile, Disk, DiskFile, WriteFileError, is_out_of_descriptors, is_resource_exhausted,
    write_file,
};
use crate::journal::LogId;
use crate::lock;
use crate::producer::snapshot::{self, Snapshot};
use crate::segment::Segment;
use crate::segment::writer::Prefault;

/// A segment, and its file if it was written to since the last sync.
pub(super) type DirtySegment = (Arc<Segment>, Option<Arc<AnyFile>>);

/// Everything that must reach the disk to make the log durable up to an offset.
#[must_use = "nothing is durable until the flush has run"]
pub struct FlushTask {
    disk: AnyDisk,
    dir: Arc<Path>,
    /// The sealed segments, which are first truncated to their size.
    sealed: Vec<DirtySegment>,
    active: DirtySegment,
    prefault: Option<Prefault>,
    /// True if files were created or renamed, so that the directory must be synced.
    has_name_changes: bool,
    /// The new content of the leader epoch checkpoint, if it has changed.
    epochs: Option<String>,
    snapshot: Option<Snapshot>,
    /// The result to return after a success.
    done: Flushed,
    truncations: Arc<Mutex<u64>>,
    failed: Arc<AtomicBool>,
}

/// The result of a flush, for [`Log::flushed`].
#[derive(Clone, Debug)]
#[must_use = "it must be passed to the log"]
pub struct Flushed {
    up_to: Offset,
    /// The base offset of the segment that was active when the flush was created: all earlier
    /// segments are on disk. A count of segments would not work, because retention removes segments
    /// while a flush runs.
    newest: Offset,
    /// The size of that segment.
    newest_size: u64,
    /// The id that the flush creates, so that later appends can use the journal.
    new_id: Option<LogId>,
    /// The log's number of truncations when the flush was created.
    truncations: u64,
    /// Its number of changes to file names and epochs at that time.
    changes: u64,
    snapshot: Option<Snapshot>,
}

/// The reason why a flush did not make the log durable.
#[derive(Debug, thiserror::Error)]
pub enum SyncError {
    /// The disk failed. Its content is unknown from now on, even if a later sync succeeds. The log
    /// rejects all further appends, and its log dir must be taken offline.
    #[error("{what} failed: the state of the disk is unknown now")]
    Final {
        /// The operation that failed.
        what: &'static str,
        /// The underlying error.
        source: io::Error,
    },
    /// The disk was full, a quota was reached, or too many files were open. Nothing is lost: flush
    /// again later.
    #[error("{what} must be retried later: {source}")]
    NoSpace {
        /// The operation that failed.
        what: &'static str,
        /// The underlying error.
        source: io::Error,
    },
}

impl Log {
    /// Returns a flush that makes the log durable as it is now, or `None` if it already is.
    pub fn unflushed(&self) -> Option<FlushTask> {
        if self.is_flushed() {
            return None;
        }
        let unsynced = &self.unsynced;
        Some(FlushTask {
            disk: self.disk().clone(),
            dir: self.dir.clone(),
            sealed: unsynced.sealed.clone(),
            active: (self.active.segment().clone(), self.active.file()),
            prefault: self.active.prefault_task(),
            has_name_changes: unsynced.has_name_changes,
            epochs: unsynced.has_epoch_changes.then(|| self.epochs.to_text()),
            snapshot: unsynced.snapshot.clone(),
            done: Flushed {
                up_to: self.offsets.end,
                newest: self.active.base(),
                newest_size: self.active.size(),
                new_id: if self.journaling.id.is_none() { self.journaling.next_id } else { None },
                truncations: *unsynced.truncations(),
                changes: unsynced.changes,
                snapshot: unsynced.snapshot.clone(),
            },
            truncations: unsynced.truncations.clone(),
            failed: self.failed.clone(),
        })
    }

    /// Returns whether a flush would have nothing to do. Even if every record is durable, there may
    /// be indexes to save, or changed file names to sync.
    pub fn is_flushed(&self) -> bool {
        self.offsets.flushed == self.offsets.end
            && self.unsynced.sealed.is_empty()
            && !self.unsynced.has_name_changes
            && !self.unsynced.has_epoch_changes
            && self.unsynced.snapshot.is_none()
    }

    /// Updates the log's state after a flush.
    pub fn flushed(&mut self, flushed: Flushed) {
        if flushed.truncations != *self.unsynced.truncations() {
            // The log was truncated during the flush, so the synced data may have been overwritten.
            // The next flush covers it.
            return;
        }
        self.offsets.flushed = self.offsets.flushed.max(flushed.up_to);
        self.advance_durable(flushed.up_to, (flushed.newest, flushed.newest_size));
        if let Some(id) = flushed.new_id {
            self.journaling.id = Some(id);
            self.journaling.next_id = Some(id.next());
        }
        self.unsynced.sealed.retain(|(segment, _)| segment.base() >= flushed.newest);
        // A change during the flush needs another flush.
        if flushed.changes == self.unsynced.changes {
            self.unsynced.has_name_changes = false;
            self.unsynced.has_epoch_changes = false;
        }
        if let Some(snapshot) = flushed.snapshot {
            self.producers.saved(&snapshot);
            self.unsynced.snapshot.take_if(|newer| newer.end <= snapshot.end);
        }
        if self.offsets.flushed == self.offsets.end {
            self.active.unpin();
        }
    }
}

impl Unsynced {
    /// Returns the number of truncations. Blocks while a flush is writing the leader epoch
    /// checkpoint or a producer snapshot.
    pub(super) fn truncations(&self) -> MutexGuard<'_, u64> {
        lock(&self.truncations)
    }

    /// Adds a sealed segment whose indexes a reader had to rebuild. The next flush saves them.
    /// Readers never write to the directory, so a deletion only has to wait for flushes.
    pub(super) fn save_indexes(&mut self, segment: &Arc<Segment>) {
        if !self.sealed.iter().any(|(listed, _)| Arc::ptr_eq(listed, segment)) {
            self.sealed.push((segment.clone(), None));
        }
    }

    /// Records that a file was created or renamed.
    pub(super) fn record_name_change(&mut self) {
        self.has_name_changes = true;
        self.changes += 1;
    }

    /// Records that the leader epoch cache has changed.
    pub(super) fn record_epoch_change(&mut self) {
        self.has_epoch_changes = true;
        self.changes += 1;
    }
}

impl FlushTask {
    /// Runs the flush. This blocks.
    pub fn run(mut self) -> Result<Flushed, SyncError> {
        if let Err(error) = self.sync_all() {
            if matches!(error, SyncError::Final { .. }) {
                self.failed.store(true, Ordering::Release);
            }
            return Err(error);
        }
        if let Some(prefault) = &self.prefault {
            prefault.populate();
        }
        Ok(self.done)
    }

    /// Syncs the records first, so that no producer snapshot is ever ahead of them.
    fn sync_all(&mut self) -> Result<(), SyncError> {
        let has_created_files = self.sync_segments()?;
        self.has_name_changes |= has_created_files;
        self.sync_small_files()
    }

    /// Syncs the segments and saves their indexes. Returns whether a file was created.
    fn sync_segments(&self) -> Result<bool, SyncError> {
        let save_aborted = |segment: &Segment| {
            segment.save_aborted().map_err(small_file_error("an index of aborted transactions"))
        };
        let mut has_created_files = false;
        for (segment, file) in &self.sealed {
            let trimmed =
                segment.trim().map_err(opening_error("truncating a segment to its size"))?;
            if let Some(file) = trimmed.as_ref().or(file.as_ref()) {
                file.sync().map_err(final_error("the sync of a segment"))?;
            }
            has_created_files |= save_aborted(segment)?;
            save_indexes(segment, true);
        }
        let (segment, file) = &self.active;
        if let Some(file) = file {
            file.sync().map_err(final_error("the sync of a segment"))?;
            has_created_files |= save_aborted(segment)?;
            save_indexes(segment, false);
        }
        Ok(has_created_files)
    }

    /// Writes the leader epoch checkpoint, the producer snapshot and the journal id, and syncs the
    /// directory.
    fn sync_small_files(&mut self) -> Result<(), SyncError> {
        // The lock excludes a truncation until the end. After one, these files would describe
        // records that are gone, and `Log::flushed` ignores the result anyway.
        let truncations = lock(&self.truncations);
        if *truncations != self.done.truncations {
            return Ok(());
        }
        let mut needs_dir_sync = self.has_name_changes;
        if let Some(text) = &self.epochs {
            let path = self.dir.join(epoch::FILE_NAME);
            write_file(&self.disk, &path, text.as_bytes())
                .map_err(small_file_error(epoch::FILE_NAME))?;
            needs_dir_sync = true;
        }
        if let Some(snapshot) = &self.snapshot {
            let path = self.dir.join(snapshot::file_name(snapshot.end));
            match write_file(&self.disk, &path, &snapshot.bytes) {
                // Without the snapshot, startup reads more of the log. The next flush tries again.
                Err(WriteFileError::Write(error)) if is_resource_exhausted(&error) => {
                    tracing::debug!(dir = ?self.dir, %error, "skipping a producer snapshot");
                    self.done.snapshot = None;
                }
                written => written.map_err(small_file_error("a producer snapshot"))?,
            }
            needs_dir_sync = true;
        }
        // Without its id, the log merely cannot use the journal until the next flush.
        if let Some(id) = self.done.new_id
            && id.create(&self.disk, &self.dir).is_err()
        {
            self.done.new_id = None;
        }
        if needs_dir_sync || self.done.new_id.is_some() {
            self.disk.sync_dir(&self.dir).map_err(opening_error("the sync of a directory"))?;
        }
        Ok(())
    }
}

/// Saves the indexes of a segment. An error is only logged, since the indexes can be rebuilt.
fn save_indexes(segment: &Segment, all: bool) {
    if let Err(error) = segment.save_indexes(all) {
        tracing::warn!(?segment, %error, "cannot write an index file; it will be rebuilt");
    }
}

fn final_error(what: &'static str) -> impl FnOnce(io::Error) -> SyncError {
    move |source| SyncError::Final { what, source }
}

/// Converts the error of an operation that first opens a file. Only a lack of descriptors is
/// temporary.
fn opening_error(what: &'static str) -> impl FnOnce(io::Error) -> SyncError {
    move |source| {
        if is_out_of_descriptors(&source) {
            SyncError::NoSpace { what, source }
        } else {
            SyncError::Final { what, source }
        }
    }
}

fn small_file_error(what: &'static str) -> impl FnOnce(WriteFileError) -> SyncError {
    move |error| match error {
        WriteFileError::Write(source) if is_resource_exhausted(&source) => {
            SyncError::NoSpace { what, source }
        }
        WriteFileError::Write(source) | WriteFileError::Sync(source) => {
            SyncError::Final { what, source }
        }
    }
}

impl fmt::Debug for FlushTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FlushTask")
            .field("dir", &self.dir)
            .field("up_to", &self.done.up_to)
            .finish_non_exhaustive()
    }
}
