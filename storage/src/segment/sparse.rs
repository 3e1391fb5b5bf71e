//! A sparse index: a sorted file of fixed-size entries, one for every few kilobytes of a segment.
//!
//! The newest entries are kept in memory and written a page at a time, because a system call per
//! entry would cost more than the append itself. Correctness does not depend on the file: entries
//! must ascend, so missing or torn ones are detected and rebuilt from the segment. Older entries
//! are [searched in the file](super::index_file); until a search needs them, the index costs
//! nothing.

use std::fmt;
use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;
use std::sync::Mutex;

use protocol::ids::Offset;

use super::index_file::IndexFile;
use crate::disk::{AnyDisk, Disk, DiskFile, OpenMode, if_exists, is_resource_exhausted, read_file};
use crate::files::Slot;
use crate::lock;

/// One entry of an index file.
pub trait Entry: Copy + fmt::Debug + PartialEq {
    /// The length of an entry in the file.
    const LEN: usize;
    /// Appends the entry's bytes.
    fn write(self, base: Offset, to: &mut Vec<u8>);
    /// Reads an entry from exactly `LEN` bytes.
    fn read(base: Offset, from: &[u8]) -> Option<Self>;
    /// Returns whether the entry may follow `earlier`.
    fn follows(self, earlier: Self) -> bool;
}

/// The result of a search for the last entry that is not above a limit.
#[derive(Debug)]
pub(super) enum Floor<E> {
    /// The entry, or `None` if the search must start at the beginning of the segment.
    Known(Option<E>),
    /// The entry is among this number of entries at the start of the file.
    InFile(Arc<IndexFile<E>>, usize),
}

/// An index of one segment. The file has `saved` entries; `tail` holds the last entries, saved or
/// not.
#[derive(Clone, Debug)]
pub(crate) struct Sparse<E> {
    base: Offset,
    /// The number of entries in the file.
    saved: usize,
    /// The number of the first entry in `tail`; `tail_start ≤ saved ≤ tail_start + tail.len()`.
    tail_start: usize,
    tail: Vec<E>,
    /// The file, once a search has needed it.
    file: Option<Arc<IndexFile<E>>>,
    /// True if this process has written to the file.
    is_written: bool,
}

/// The number of saved entries that stay in memory for readers near the end.
const TAIL_KEPT: usize = 512;

impl<E: Entry> Sparse<E> {
    /// Creates an index whose file has `saved` entries.
    pub(crate) fn new(base: Offset, saved: usize) -> Self {
        Self { base, saved, tail_start: saved, tail: Vec::new(), file: None, is_written: false }
    }

    /// Returns the number of entries.
    pub(crate) fn len(&self) -> usize {
        self.tail_start + self.tail.len()
    }

    /// Returns the number of entries that the file lacks.
    pub(crate) fn unsaved(&self) -> usize {
        self.len() - self.saved
    }

    /// Returns the number of entries in the file.
    pub(crate) fn saved_len(&self) -> usize {
        self.saved
    }

    /// Returns whether this process has written to the file.
    pub(crate) fn is_written(&self) -> bool {
        self.is_written
    }

    /// Returns the entries that the file lacks.
    pub(crate) fn unsaved_entries(&self) -> &[E] {
        self.tail.get(self.saved - self.tail_start..).unwrap_or_default()
    }

    /// Returns the last entry, if it is in memory.
    pub(crate) fn last(&self) -> Option<E> {
        self.tail.last().copied()
    }

    /// Adds an entry at the end.
    ///
    /// # Panics
    /// If the entry does not sort after the last one.
    pub(crate) fn push(&mut self, entry: E) {
        if let Some(last) = self.last() {
            assert!(entry.follows(last), "{entry:?} does not follow {last:?}");
        }
        self.tail.push(entry);
    }

    /// Returns the last entry for which `holds` is true. It must be true for a prefix of all
    /// entries. `slot` creates a slot for the file.
    pub(super) fn floor(
        &mut self,
        holds: impl Fn(&E) -> bool,
        slot: impl FnOnce() -> Arc<Slot>,
    ) -> Floor<E> {
        let found = self.tail[..self.tail.partition_point(holds)].last().copied();
        if found.is_some() || self.tail_start == 0 {
            return Floor::Known(found);
        }
        let base = self.base;
        let file = self.file.get_or_insert_with(|| Arc::new(IndexFile::new(slot(), base)));
        Floor::InFile(Arc::clone(file), self.tail_start)
    }

    /// Closes the file. The next search opens it again.
    pub(super) fn close(&mut self) {
        self.file = None;
    }

    /// Replaces all entries. None of the file's entries are trusted any more.
    pub(crate) fn replace(&mut self, entries: Vec<E>) {
        *self = Self { tail: entries, ..Self::new(self.base, 0) };
    }

    /// Releases the memory of all entries that are also in the file.
    pub(crate) fn evict_idle(&mut self) {
        self.close();
        self.release_saved(0);
        self.tail.shrink_to_fit();
    }

    /// Returns the bytes that the file lacks, and their position, for [`write_entries`]. Call
    /// [`Sparse::saved`] afterwards.
    pub(crate) fn pending(&self) -> (u64, Vec<u8>) {
        let mut bytes = Vec::with_capacity(self.unsaved() * E::LEN);
        for entry in self.unsaved_entries() {
            entry.write(self.base, &mut bytes);
        }
        ((self.saved * E::LEN) as u64, bytes)
    }

    /// Records that this number of bytes from [`Sparse::pending`] is in the file.
    pub(crate) fn saved(&mut self, at: u64, bytes: usize) {
        self.is_written = true;
        if at == (self.saved * E::LEN) as u64 {
            self.saved = (self.saved + bytes / E::LEN).min(self.len());
            self.release_saved(TAIL_KEPT);
        }
    }

    fn release_saved(&mut self, kept: usize) {
        let excess = (self.saved - self.tail_start).saturating_sub(kept);
        // Removing entries in bulk avoids moving the rest at every append.
        if excess > 0 && (kept == 0 || excess >= kept) {
            self.tail.drain(..excess);
            self.tail_start += excess;
        }
    }
}

/// Writes all entries of an index that was just replaced. If there are none, creates no file.
pub(super) fn rewrite<E: Entry>(
    disk: &AnyDisk,
    path: &Path,
    index: &Mutex<Sparse<E>>,
) -> io::Result<()> {
    let (at, bytes) = lock(index).pending();
    if bytes.is_empty()
        && disk.info(path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
    {
        return Ok(());
    }
    write_entries(disk, path, at, &bytes)?;
    lock(index).saved(at, bytes.len());
    Ok(())
}

/// Like [`rewrite`]. If the disk is full, removes the outdated file instead, and keeps the entries
/// in memory.
pub(super) fn rewrite_or_remove<E: Entry>(
    disk: &AnyDisk,
    path: &Path,
    index: &Mutex<Sparse<E>>,
) -> io::Result<()> {
    match rewrite(disk, path, index) {
        Err(error) if is_resource_exhausted(&error) => if_exists(disk.remove_file(path)).map(drop),
        written => written,
    }
}

/// Writes the bytes from [`Sparse::pending`] to the index file, and truncates the file after them.
pub(crate) fn write_entries(disk: &AnyDisk, path: &Path, at: u64, bytes: &[u8]) -> io::Result<()> {
    let file = disk.open(path, OpenMode::Create)?;
    let end = at + bytes.len() as u64;
    if file.size()? > end {
        file.set_len(end)?;
    }
    if bytes.is_empty() { Ok(()) } else { file.write_at(&[IoSlice::new(bytes)], at) }
}

/// Reads the first `limit` entries of an index file, up to the first that is out of order or not
/// `valid`. Kafka leaves zeros after the last entry of an index that it did not close, and a power
/// cut may leave anything.
pub(crate) fn read_entries<E: Entry>(
    disk: &AnyDisk,
    path: &Path,
    base: Offset,
    limit: usize,
    valid: impl Fn(&E) -> bool,
) -> io::Result<Vec<E>> {
    let bytes = if_exists(read_file(disk, path))?.unwrap_or_default();
    let mut entries: Vec<E> = Vec::new();
    for entry in bytes.chunks_exact(E::LEN).take(limit) {
        let Some(entry) = E::read(base, entry).filter(&valid) else { break };
        if entries.last().is_some_and(|last| !entry.follows(*last)) {
            break;
        }
        entries.push(entry);
    }
    Ok(entries)
}
