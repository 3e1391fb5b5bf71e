//! Moves a log to another directory, usually on another disk, while it is in use.
//!
//! ```text
//! under the lock   let source = log.copy_source();
//! without it       copy.advance(&source, max_bytes)?       repeated until the copy has caught up
//! under the lock   log.relocate(&mut copy, dir, rename)?   copies the rest, and switches to it
//! ```
//!
//! Segments are copied byte for byte. Retention, compaction and truncation may continue meanwhile:
//! each step first discards the copies of segments that have changed. The log keeps its offsets,
//! epochs and producers in memory, so its users do not notice the switch.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};

use protocol::ids::Offset;

use super::{Log, epoch};
use crate::checkpoint::{partition_metadata, read_if_exists};
use crate::disk::{AnyDisk, Disk, DiskFile, OpenMode, if_exists, read_exact_at};
use crate::lock;
use crate::segment::name::{FileKind, FileName, FileState};
use crate::segment::{Segment, View};

/// The number of bytes that are read and written at once.
const CHUNK_BYTES: u64 = 1 << 20;

/// The segments of a log at one moment, for one step of a [`LogCopy`].
#[derive(Debug)]
pub struct CopySource {
    segments: Vec<View>,
    /// The segments below this offset are sealed and flushed, so their indexes are complete.
    final_below: Offset,
    truncations: u64,
    current_truncations: Arc<Mutex<u64>>,
}

/// A copy of a log that is being written. Everything that it has copied is synced.
#[derive(Debug)]
pub struct LogCopy {
    disk: AnyDisk,
    dir: PathBuf,
    segments: BTreeMap<Offset, CopiedSegment>,
    /// The value of [`Log::truncations`] at the last step.
    truncations: u64,
}

#[derive(Debug)]
struct CopiedSegment {
    /// The identity of the original. Compaction replaces a segment with another one of the same
    /// name.
    original: Weak<Segment>,
    bytes: u64,
    /// True if the segment is sealed, and has been copied with its indexes.
    is_final: bool,
}

/// The result of one step of a [`LogCopy`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopyStep {
    /// The number of bytes that this step has copied.
    pub bytes: u64,
    /// The copy has all records below this offset.
    pub offset: Offset,
    /// True if the copy has everything that the source had.
    pub is_caught_up: bool,
}

/// The reason why a log was not relocated.
#[derive(Debug, thiserror::Error)]
pub enum RelocateError {
    /// Nothing was renamed. The log is still in its old directory, and can be used.
    #[error(transparent)]
    Copy(io::Error),
    /// The directories could not be renamed. The log is fenced, and both directories must be kept
    /// for the next start.
    #[error("cannot rename the directories: {0}")]
    Rename(#[source] io::Error),
}

impl Log {
    /// Collects the input for the next step of a copy. This is cheap.
    pub fn copy_source(&self) -> CopySource {
        let active = self.active.view(self.offsets.end, self.offsets.end);
        let unflushed = self.unsynced.sealed.iter().map(|(segment, _)| segment.base());
        CopySource {
            segments: self.sealed_views(0).chain([active]).collect(),
            final_below: unflushed.fold(self.active.base(), Offset::min),
            truncations: self.truncations(),
            current_truncations: Arc::clone(&self.unsynced.truncations),
        }
    }

    /// Completes the copy, calls `rename` to give its directory the name `dir`, and uses it from
    /// then on. This blocks, and flushes the log, so no other flush may be running. The caller
    /// removes the old directory.
    pub fn relocate(
        &mut self,
        copy: &mut LogCopy,
        dir: &Path,
        rename: impl FnOnce() -> Result<(), RelocateError>,
    ) -> Result<(), RelocateError> {
        self.complete(copy).map_err(RelocateError::Copy)?;
        // Compactions and repairs that are in progress must not swap in files from the old
        // directory.
        *self.unsynced.truncations() += 1;
        // This must precede the rename: a reader would mistake a missing index of aborted
        // transactions for an empty one.
        for sealed in self.sealed.iter() {
            sealed.segment.retire();
        }
        self.active.segment().retire();
        match rename() {
            Ok(()) => {}
            // Nothing was renamed, so the log continues in its old directory.
            Err(error @ RelocateError::Copy(_)) => {
                for sealed in self.sealed.iter() {
                    sealed.segment.reinstate(Some(sealed.size));
                }
                self.active.segment().reinstate(None);
                return Err(error);
            }
            // Only the next start can tell which directory is the valid one.
            Err(error @ RelocateError::Rename(_)) => {
                self.fence();
                return Err(error);
            }
        }
        self.dir = dir.into();
        // The id's file stays with the original.
        self.journaling.id = None;
        for sealed in self.sealed.iter_mut() {
            sealed.segment = sealed.segment.relocated(&self.dir);
            sealed.segment.mark_trimmed(sealed.size);
        }
        self.active = self.active.relocated(&self.dir);
        Ok(())
    }

    /// Flushes the log, and copies everything that the copy still lacks.
    fn complete(&mut self, copy: &mut LogCopy) -> io::Result<()> {
        if self.is_failed() {
            return Err(io::Error::other("the log has failed or is closed"));
        }
        if let Some(flush) = self.unflushed() {
            let flushed = flush.run().map_err(io::Error::other)?;
            self.flushed(flushed);
        }
        let step = copy.advance(&self.copy_source(), u64::MAX)?;
        assert!(step.is_caught_up, "a locked log does not change");
        copy.copy_small_files(&self.dir)
    }
}

impl LogCopy {
    /// Begins a copy in an existing directory, and removes any files from an earlier attempt. This
    /// blocks.
    pub fn begin(disk: AnyDisk, dir: PathBuf) -> io::Result<Self> {
        for entry in disk.list(&dir)? {
            disk.remove_file(&dir.join(entry.name))?;
        }
        Ok(Self { disk, dir, segments: BTreeMap::new(), truncations: 0 })
    }

    /// Returns the size of the record batches in the copy.
    pub fn size_bytes(&self) -> u64 {
        self.segments.values().map(|copied| copied.bytes).sum()
    }

    /// Returns the number of bytes that [`Log::relocate`] would have to copy. This blocks if it has
    /// to discard changed segments.
    pub fn missing_bytes(&mut self, source: &CopySource) -> io::Result<u64> {
        self.discard_changed(source)?;
        Ok(source.segments.iter().map(|view| view.size).sum::<u64>() - self.size_bytes())
    }

    /// Copies up to `max_bytes` of record batches, oldest first. This blocks. After an error, the
    /// copy must be discarded.
    pub fn advance(&mut self, source: &CopySource, max_bytes: u64) -> io::Result<CopyStep> {
        self.discard_changed(source)?;
        let mut step = CopyStep { bytes: 0, offset: Offset::ZERO, is_caught_up: false };
        for view in &source.segments {
            step.offset = view.segment.base();
            let before = self.bytes_of(view);
            let end = view.size.min(before.saturating_add(max_bytes - step.bytes));
            match self.copy_segment(view, end, view.segment.base() < source.final_below) {
                Ok(()) => step.bytes += end - before,
                // The next step discards or retries this segment.
                Err(_) if source.has_changed(view) => return Ok(step),
                Err(error) => return Err(error),
            }
            if end < view.size {
                return Ok(step);
            }
            step.offset = view.end;
        }
        Ok(CopyStep { is_caught_up: true, ..step })
    }

    fn bytes_of(&self, view: &View) -> u64 {
        self.segments.get(&view.segment.base()).map_or(0, |copied| copied.bytes)
    }

    /// Removes the copies of segments that were deleted, rewritten or truncated.
    fn discard_changed(&mut self, source: &CopySource) -> io::Result<()> {
        let is_replaced = |base: &Offset, copied: &mut CopiedSegment| {
            let found = source.segments.binary_search_by_key(base, |view| view.segment.base());
            let current = found.ok().map(|index| Arc::as_ptr(&source.segments[index].segment));
            current != Some(copied.original.as_ptr())
        };
        let mut changed: Vec<_> = self.segments.extract_if(.., is_replaced).collect();
        let was_truncated = self.truncations != source.truncations;
        self.truncations = source.truncations;
        // A truncation deletes all later segments, so of those that remain, it can only have
        // changed the last one.
        if was_truncated && let Some(last) = self.segments.pop_last() {
            changed.push(last);
        }
        for (base, _) in changed {
            for kind in FileKind::ALL {
                if_exists(self.disk.remove_file(&kind.path(&self.dir, base)))?;
            }
        }
        Ok(())
    }

    /// Extends the copy of a segment to `end` bytes. If `is_final` is set and the copy is now
    /// complete, also copies the other files.
    fn copy_segment(&mut self, view: &View, end: u64, is_final: bool) -> io::Result<()> {
        let segment = &view.segment;
        let base = view.segment.base();
        let is_new = !self.segments.contains_key(&base);
        let copied = self.segments.entry(base).or_insert_with(|| CopiedSegment {
            original: Arc::downgrade(segment),
            bytes: 0,
            is_final: false,
        });
        if is_new || copied.bytes < end {
            let from = segment.log().file()?;
            let to = self.disk.open(&FileKind::Log.path(&self.dir, base), OpenMode::Create)?;
            let mut chunk = Vec::new();
            for at in (copied.bytes..end).step_by(CHUNK_BYTES as usize) {
                chunk.resize((end - at).min(CHUNK_BYTES) as usize, 0);
                read_exact_at(&from, &mut chunk, at)?;
                to.write_at(&[IoSlice::new(&chunk)], at)?;
            }
            to.sync()?;
            if is_final {
                // Old records must not displace recent ones from the page cache.
                to.forget_cached(copied.bytes..end)?;
            }
            copied.bytes = end;
        }
        if is_final && end == view.size && !copied.is_final {
            for kind in FileKind::ALL.into_iter().filter(|kind| *kind != FileKind::Log) {
                copy_file(&self.disk, &segment.path(kind), &kind.path(&self.dir, base))?;
            }
            let to = self.disk.open(&FileKind::Log.path(&self.dir, base), OpenMode::Write)?;
            to.set_modified(segment.write_time()?)?;
            copied.is_final = true;
        }
        Ok(())
    }

    /// Copies the indexes, snapshots and checkpoints that are still missing, removes those that the
    /// log no longer has, and makes all names durable.
    fn copy_small_files(&self, from: &Path) -> io::Result<()> {
        let names = |dir| self.disk.list(dir).map(|all| all.into_iter().map(|entry| entry.name));
        let mut obsolete: BTreeSet<String> = names(&self.dir)?.collect();
        for name in names(from)? {
            let exists = obsolete.remove(&name);
            let needs_copy = match FileName::parse(&name) {
                // The small files of a segment may change until it is sealed and flushed.
                Some(FileName { state: FileState::Live, kind, base }) if kind != FileKind::Log => {
                    !(exists && self.segments.get(&base).is_some_and(|copied| copied.is_final))
                }
                Some(_) => false,
                None => name == epoch::FILE_NAME || name == partition_metadata::FILE_NAME,
            };
            if needs_copy {
                copy_file(&self.disk, &from.join(&name), &self.dir.join(&name))?;
            }
        }
        for name in &obsolete {
            self.disk.remove_file(&self.dir.join(name))?;
        }
        self.disk.sync_dir(&self.dir)
    }
}

impl CopySource {
    /// Returns whether a segment may have been deleted or truncated since this source was
    /// collected.
    fn has_changed(&self, view: &View) -> bool {
        view.segment.is_retired() || *lock(&self.current_truncations) != self.truncations
    }
}

/// Copies and syncs a small file, if it exists.
fn copy_file(disk: &AnyDisk, from: &Path, to: &Path) -> io::Result<()> {
    let Some(content) = read_if_exists(disk, from)? else { return Ok(()) };
    let file = disk.open(to, OpenMode::Create)?;
    file.set_len(0)?;
    file.write_at(&[IoSlice::new(&content)], 0)?;
    file.sync()
}
