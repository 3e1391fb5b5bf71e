//! A segment: one file of record batches, and the sparse indexes that find them.
//!
//! ```text
//!   Segment    shared by readers, the writer and tasks: names, the open file, the indexes
//!   Writer     appends to the active segment: size, allocated space, map
//!   View       the part of a segment that one reader may see, with the search for an offset
//!   Walk       the headers of a segment, one after the other
//!   Batches    the whole batches of a file, for callers that must read every byte
//! ```
//!
//! # Space
//!
//! The active segment's file is longer than its data: it is preallocated in steps that double, so
//! that an append is just a memory copy, which cannot fail, and a sync writes no metadata. The
//! space after the data is zeros. A batch header is never all zeros (its magic is 2), so a segment
//! ends where zeros begin. The unused space is trimmed when the segment is sealed or closed.
//!
//! # Indexes
//!
//! Correctness does not depend on the offset and time indexes. Their files are created when the
//! first entries are saved, checked where they are read, and rebuilt from the batches if they are
//! missing or wrong. Only a clean shutdown syncs one of them, the newest time index. The index of
//! [aborted transactions](txn_index) is trusted, and therefore synced.

mod aborted;
mod batches;
pub mod index;
mod index_file;
mod indexer;
pub mod name;
pub mod sparse;
pub mod time_index;
mod txn_blocks;
mod txn_checksum;
pub mod txn_index;
mod view;
mod walk;
mod write_time;
pub(crate) mod writer;

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use protocol::ids::Offset;

use crate::disk::{AnyDisk, AnyFile, Disk, DiskFile, OpenMode, if_exists};
use crate::files::{OpenFiles, Slot};
use crate::lock;
use aborted::Aborted;
pub use batches::{Batches, ScanItem};
use index::OffsetEntry;
use index_file::Limit;
pub(crate) use indexer::{Indexer, larger, may_follow};
use name::FileKind;
use sparse::{Entry, Floor, Sparse, read_entries, rewrite, rewrite_or_remove, write_entries};
use time_index::TimeEntry;
pub(crate) use view::View;
pub(crate) use walk::{Access, PositionedHeader, Walk, WalkError};
use write_time::WriteTime;

/// The state that all users of a segment share.
pub(crate) struct Segment {
    base: Offset,
    dir: Arc<Path>,
    files: OpenFiles,
    log: Arc<Slot>,
    offsets: Mutex<Sparse<OffsetEntry>>,
    times: Mutex<Sparse<TimeEntry>>,
    /// The largest timestamp of a sealed segment, once it is known.
    largest: Mutex<Option<TimeEntry>>,
    aborted: Mutex<Aborted>,
    written: WriteTime,
    /// The size of the producer snapshot at its base offset.
    snapshot_bytes: AtomicU64,
    /// Held while the lengths of the segment's files are changed, or its indexes are written.
    state: Mutex<SegmentState>,
}

/// The state of a segment, which determines how its file may change.
#[derive(Clone, Copy, Debug)]
enum SegmentState {
    /// The segment is appended to. The space after its data is preallocated.
    Active,
    /// The segment is sealed with this size, and the file may be longer.
    Untrimmed(u64),
    /// The segment is sealed with this size, and the file has the same length.
    Trimmed(u64),
    /// The segment was deleted, replaced or moved.
    Retired,
}

/// The number of index entries to collect before they are written: a page of the offset index,
/// which covers about two megabytes of data.
const ENTRIES_SAVED_TOGETHER: usize = 512;
/// A segment up to this size needs no index: it is scanned from its start.
const UNINDEXED_MAX: u64 = 1 << 20;

impl Segment {
    /// Creates a segment whose index files have these numbers of entries.
    pub(crate) fn new(
        files: &OpenFiles,
        dir: &Arc<Path>,
        base: Offset,
        offset_entries: usize,
        time_entries: usize,
    ) -> Arc<Self> {
        Arc::new(Self {
            base,
            dir: dir.clone(),
            files: files.clone(),
            log: files.slot(&FileKind::Log.path(dir, base)),
            offsets: Mutex::new(Sparse::new(base, offset_entries)),
            times: Mutex::new(Sparse::new(base, time_entries)),
            largest: Mutex::default(),
            aborted: Mutex::default(),
            written: WriteTime::default(),
            snapshot_bytes: AtomicU64::new(0),
            state: Mutex::new(SegmentState::Active),
        })
    }

    /// Creates a segment that was found with a file of `len` bytes, and with these numbers of index
    /// entries. A missing index that should exist is treated as having one entry, so that the first
    /// search finds it incomplete and rebuilds it.
    pub(crate) fn existing(
        files: &OpenFiles,
        dir: &Arc<Path>,
        base: Offset,
        len: u64,
        offset_entries: usize,
        time_entries: usize,
    ) -> Arc<Self> {
        let least = usize::from(len > UNINDEXED_MAX || offset_entries > 0);
        Self::new(files, dir, base, offset_entries.max(least), time_entries.max(least))
    }

    /// Creates the segment for a copy of this segment's files in another directory.
    pub(crate) fn relocated(&self, dir: &Arc<Path>) -> Arc<Self> {
        let copy = Self::new(&self.files, dir, self.base, 0, 0);
        *copy.offsets() = self.offsets().clone();
        *copy.times() = self.times().clone();
        copy.offsets().close();
        copy.times().close();
        if !self.may_have_aborts() {
            copy.record_nothing_aborted();
        }
        *lock(&copy.largest) = self.known_largest();
        copy.set_snapshot_bytes(self.snapshot_bytes());
        if let Some(time) = self.written.get() {
            copy.record_write(time);
        }
        copy
    }

    pub(crate) fn base(&self) -> Offset {
        self.base
    }

    pub(crate) fn snapshot_bytes(&self) -> u64 {
        self.snapshot_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn set_snapshot_bytes(&self, bytes: u64) {
        self.snapshot_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Returns the log file's slot in the cache of open files.
    pub(crate) fn log(&self) -> &Arc<Slot> {
        &self.log
    }

    pub(crate) fn disk(&self) -> &AnyDisk {
        self.files.disk()
    }

    pub(crate) fn path(&self, kind: FileKind) -> PathBuf {
        kind.path(&self.dir, self.base)
    }

    pub(crate) fn offsets(&self) -> MutexGuard<'_, Sparse<OffsetEntry>> {
        lock(&self.offsets)
    }

    pub(crate) fn times(&self) -> MutexGuard<'_, Sparse<TimeEntry>> {
        lock(&self.times)
    }

    /// Creates the log file, which must not exist. The caller must sync the directory.
    pub(crate) fn create(&self) -> io::Result<()> {
        let path = self.path(FileKind::Log);
        self.disk().open(&path, OpenMode::CreateNew).map(drop)
    }

    /// Returns the size of a sealed segment's data.
    pub(crate) fn sealed_size(&self) -> Option<u64> {
        match *lock(&self.state) {
            SegmentState::Active | SegmentState::Retired => None,
            SegmentState::Untrimmed(size) | SegmentState::Trimmed(size) => Some(size),
        }
    }

    /// Seals the segment with this size. The unused space can then be released with
    /// [`Segment::trim`].
    pub(crate) fn seal(&self, size: u64, largest: Option<TimeEntry>) {
        *lock(&self.state) = SegmentState::Untrimmed(size);
        *lock(&self.largest) = largest;
    }

    /// Returns the largest timestamp of a sealed segment, if it is already known; see
    /// [`View::largest`].
    pub(crate) fn known_largest(&self) -> Option<TimeEntry> {
        *lock(&self.largest)
    }

    /// Marks the segment as sealed, with a file as long as its data.
    pub(crate) fn mark_trimmed(&self, size: u64) {
        *lock(&self.state) = SegmentState::Trimmed(size);
    }

    /// Marks the segment as no longer part of the log. Its files may vanish at any time.
    pub(crate) fn retire(&self) {
        *lock(&self.state) = SegmentState::Retired;
        self.log.set_retired(true);
    }

    /// Undoes [`Segment::retire`] while the files still exist. `sealed_size` is `None` for the
    /// active segment.
    pub(crate) fn reinstate(&self, sealed_size: Option<u64>) {
        *lock(&self.state) = sealed_size.map_or(SegmentState::Active, SegmentState::Trimmed);
        self.log.set_retired(false);
    }

    pub(crate) fn is_retired(&self) -> bool {
        matches!(*lock(&self.state), SegmentState::Retired)
    }

    /// Removes the segment's files. This blocks.
    pub(crate) fn remove(&self) -> io::Result<()> {
        self.retire();
        self.log.close();
        for kind in FileKind::ALL {
            // The snapshot has the state before this segment, which stays valid after a truncation.
            if kind != FileKind::ProducerSnapshot {
                self.remove_file(kind)?;
            }
        }
        Ok(())
    }

    /// Removes one of the segment's files, if it exists.
    pub(crate) fn remove_file(&self, kind: FileKind) -> io::Result<()> {
        if_exists(self.disk().remove_file(&self.path(kind))).map(drop)
    }

    /// Opens the segment for appends again.
    pub(crate) fn unseal(&self) {
        *lock(&self.state) = SegmentState::Active;
    }

    /// Truncates a sealed segment's file to its data. Returns the file if it must be synced
    /// afterwards. This blocks.
    pub(crate) fn trim(&self) -> io::Result<Option<Arc<AnyFile>>> {
        let mut state = lock(&self.state);
        if let SegmentState::Untrimmed(size) = *state {
            let file = self.log.file()?;
            let written = self.write_time()?;
            if file.size()? > size {
                file.set_len(size)?;
            }
            // Only the file's owner may set the time. Otherwise the file keeps the time of the
            // trim, which is later.
            drop(file.set_modified(written));
            *state = SegmentState::Trimmed(size);
            return Ok(Some(file));
        }
        Ok(None)
    }

    /// Writes the entries of both indexes that are only in memory, since recovery can only skip the
    /// batches that both cover. Unless `all` is set, does so only if they fill a page. This blocks.
    pub(crate) fn save_indexes(&self, all: bool) -> io::Result<()> {
        let state = lock(&self.state);
        let is_due = all || self.offsets().unsaved() >= ENTRIES_SAVED_TOGETHER;
        if !is_due || matches!(*state, SegmentState::Retired) {
            return Ok(());
        }
        save(self.disk(), &self.path(FileKind::OffsetIndex), &self.offsets)?;
        save(self.disk(), &self.path(FileKind::TimeIndex), &self.times)
    }

    /// Syncs the time index if it has changed, because a start after a clean shutdown trusts it up
    /// to the last offset entry. This blocks.
    pub(crate) fn sync_time_index(&self) -> io::Result<()> {
        if self.offsets().len() == 0 || !self.times().is_written() {
            return Ok(());
        }
        let file = if_exists(self.disk().open(&self.path(FileKind::TimeIndex), OpenMode::Write))?;
        file.map_or(Ok(()), |file| file.sync())
    }

    /// Returns the last entry of an index that is within the limit.
    fn floor<E: Entry>(
        &self,
        (index, kind): (&Mutex<Sparse<E>>, FileKind),
        limit: Limit<E>,
        access: Access,
    ) -> Result<Option<E>, WalkError> {
        let slot = || self.files.slot(&self.path(kind));
        let floor = lock(index).floor(|entry| limit.admits(entry), slot);
        match floor {
            Floor::Known(found) => Ok(found),
            Floor::InFile(file, count) => file.floor(limit, count, access),
        }
    }

    /// Rebuilds both indexes from the batch headers. This blocks, and reads the whole segment.
    pub(crate) fn rebuild(self: &Arc<Self>, size: u64, interval: u64) -> Result<(), WalkError> {
        // The segment may have grown and been sealed since the reader determined the size.
        let size = self.sealed_size().unwrap_or(size);
        let mut built = Indexer::new(interval);
        let mut walk = Walk::new(self, 0, size, Access::Blocking);
        while let Some(batch) = walk.next()? {
            built.add(&batch);
        }
        built.finish();
        self.install(built);
        Ok(())
    }

    /// Replaces both indexes in memory.
    fn install(&self, built: Indexer) {
        self.offsets().replace(built.offsets);
        self.times().replace(built.times);
    }

    /// Replaces both indexes in memory and in their files. This blocks.
    pub(crate) fn install_and_save(&self, built: Indexer) -> io::Result<()> {
        let _writing = lock(&self.state);
        self.install(built);
        rewrite_or_remove(self.disk(), &self.path(FileKind::OffsetIndex), &self.offsets)?;
        rewrite_or_remove(self.disk(), &self.path(FileKind::TimeIndex), &self.times)
    }

    /// Removes the index entries of batches at or after `offset` or `position`, from memory and
    /// durably from the files. This blocks.
    pub(crate) fn truncate_indexes(&self, offset: Offset, position: u64) -> io::Result<()> {
        let _writing = lock(&self.state);
        let index = self.path(FileKind::OffsetIndex);
        let time_index = self.path(FileKind::TimeIndex);
        let kept = |entry: &OffsetEntry| entry.position < position && entry.last_offset < offset;
        let mut entries = all_entries(self.disk(), &index, self.base, &self.offsets)?;
        entries.retain(kept);
        self.offsets().replace(entries);
        rewrite(self.disk(), &index, &self.offsets)?;
        let mut entries = all_entries(self.disk(), &time_index, self.base, &self.times)?;
        entries.retain(|entry: &TimeEntry| entry.offset < offset);
        self.times().replace(entries);
        rewrite(self.disk(), &time_index, &self.times)?;
        if_exists(self.disk().open(&index, OpenMode::Write))?.map_or(Ok(()), |file| file.sync())
    }

    /// Releases the index entries that are saved. Returns the number of unsaved ones.
    pub(crate) fn evict_idle_indexes(&self) -> usize {
        self.evict_idle_aborted();
        let mut offsets = self.offsets();
        let mut times = self.times();
        offsets.evict_idle();
        times.evict_idle();
        offsets.unsaved() + times.unsaved()
    }

    /// Releases memory, maps and files that can be restored on demand.
    pub(crate) fn evict_idle(&self) {
        self.evict_idle_indexes();
        drop(self.log.take_map());
        self.log.close();
    }
}

fn save<E: Entry>(disk: &AnyDisk, path: &Path, index: &Mutex<Sparse<E>>) -> io::Result<()> {
    let (at, bytes) = lock(index).pending();
    if bytes.is_empty() {
        return Ok(());
    }
    write_entries(disk, path, at, &bytes)?;
    lock(index).saved(at, bytes.len());
    Ok(())
}

fn all_entries<E: Entry>(
    disk: &AnyDisk,
    path: &Path,
    base: Offset,
    index: &Mutex<Sparse<E>>,
) -> io::Result<Vec<E>> {
    let saved = lock(index).saved_len();
    let mut entries = read_entries(disk, path, base, saved, |_| true)?;
    // If the file has lost entries, the later ones would leave a gap.
    if entries.len() == saved {
        entries.extend(lock(index).unsaved_entries());
    }
    Ok(entries)
}

impl fmt::Debug for Segment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Segment").field("base", &self.base).field("dir", &self.dir).finish()
    }
}
