//! A disk: all file system operations that storage needs, and nothing else.
//!
//! The same code runs on the operating system's files ([`OsDisk`]) and on a simulated disk
//! ([`MemDisk`]) that loses unsynced data, tears pages, fills up and fails on demand. The traits
//! state their contract. All other code takes an [`AnyDisk`], which is either of them, so it is
//! compiled once. This module has no clocks, threads or retries.
//!
//! # What survives a power cut
//!
//! The rest of the crate relies on this contract, and [`MemDisk`] guarantees no more than it:
//!
//! - written bytes are visible to every reader at once, but durable only after [`DiskFile::sync`]
//!   of that file; before that, any subset of their pages may survive;
//! - a file's length is durable after [`DiskFile::sync`];
//! - a new, renamed or removed name is durable only after [`Disk::sync_dir`] of its directory; a
//!   rename is atomic;
//! - file systems record name and length changes in one ordered journal: if a name change survives,
//!   so does every length that was [allocated](DiskFile::allocate) or [set](DiskFile::set_len)
//!   before it;
//! - bytes within a file's length that were never written read as zeros.
//!
//! After a failed sync, the content of the disk is unknown, even if a second sync succeeds: the
//! kernel reports a lost page once and then marks it clean. A caller that gets an error from `sync`
//! must take the log dir offline.

mod any;
mod calls;
mod mem;
mod os;

use std::fmt;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use protocol::ids::TimestampMs;

pub use any::{AnyDisk, AnyFile, AnyMap};
pub use calls::DiskCalls;
pub use mem::{DirCopy, Fault, MemDisk, MemFile, MemMap, Saved, Work};
pub use os::{OsDisk, OsFile};

pub use crate::map::Map;

/// The suffix of the temporary file of [`write_file`]. A file left over from a crash is overwritten
/// by the next replacement.
pub const TEMPORARY_SUFFIX: &str = ".tmp";

/// The mode in which a file is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// Opens an existing file for reading.
    Read,
    /// Opens an existing file for reading and writing.
    Write,
    /// Like `Write`, but creates the file if it does not exist.
    Create,
    /// Creates a file, and fails if it exists.
    CreateNew,
}

/// An entry of a directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DirEntry {
    /// The name, without its directory. Names that are not UTF-8 are not listed, since they cannot
    /// be ours.
    pub name: String,
    /// True if it is a directory.
    pub is_dir: bool,
}

/// A file's metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileInfo {
    /// Its length in bytes.
    pub len: u64,
    /// The time of the last write.
    pub modified: TimestampMs,
}

/// The usage of a file system, as `df` and `df -i` show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    /// The bytes that are in use.
    pub used_bytes: u64,
    /// The bytes that can still be allocated.
    pub free_bytes: u64,
    /// The number of files and directories.
    pub used_inodes: u64,
    /// The number of those that can still be created; `u64::MAX` if the file system has no such
    /// limit.
    pub free_inodes: u64,
}

/// Syncs an open directory, like [`Disk::sync_dir`].
pub type DirSync = Box<dyn Fn() -> io::Result<()>>;

/// A file system, or the part of one that holds a log dir. Clones refer to the same disk.
pub trait Disk: Clone + fmt::Debug + Send + Sync + 'static {
    /// An open file of this disk.
    type File: DiskFile;

    /// Opens or creates a file. A new name is durable after [`Disk::sync_dir`].
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Self::File>;
    /// Creates a directory and its missing parents.
    fn create_dir(&self, path: &Path) -> io::Result<()>;
    /// Lists the entries of a directory, ordered by name.
    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>>;
    /// Returns a file's length and modification time without opening it.
    fn info(&self, path: &Path) -> io::Result<FileInfo>;
    /// Renames a file or directory, and replaces a file that has the new name.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file's name. Open handles and maps keep the content.
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    /// Removes an empty directory.
    fn remove_dir(&self, path: &Path) -> io::Result<()>;
    /// Makes the names in a directory durable. An error is fatal, unless [no descriptor was
    /// free](is_out_of_descriptors) for the directory.
    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.open_dir(dir)?()
    }
    /// Opens a directory ahead of its syncs, for steps that must not run out of file descriptors
    /// halfway.
    fn open_dir(&self, dir: &Path) -> io::Result<DirSync>;
    /// Returns the number of bytes that can still be allocated.
    fn free_bytes(&self, dir: &Path) -> io::Result<u64>;
    /// Returns the usage of the file system of a directory.
    fn usage(&self, dir: &Path) -> io::Result<Usage>;
    /// Returns whether data that is read from the device displaces other data in the page cache.
    fn is_memory_short(&self) -> bool;
}

/// An open file. It has no cursor: all methods take `&self` and a position.
pub trait DiskFile: fmt::Debug + Send + Sync + 'static {
    /// A memory map of a file of this disk.
    type Map: DiskMap;

    /// Returns the length in bytes.
    fn size(&self) -> io::Result<u64>;
    /// Reads until `into` is full or the file ends, and returns the number of bytes read.
    fn read_at(&self, into: &mut [u8], at: u64) -> io::Result<usize>;
    /// Like `read_at`, but returns `None` if it would have to wait for a device.
    fn read_resident_at(&self, into: &mut [u8], at: u64) -> io::Result<Option<usize>>;
    /// Writes all parts one after the other, and extends the file if necessary. After an error, any
    /// part of the data may have been written.
    fn write_at(&self, parts: &[IoSlice<'_>], at: u64) -> io::Result<()>;
    /// Makes the file at least `len` bytes long and allocates space for all of it, so that later
    /// writes within this length cannot fail for lack of space. After an error, the file has its
    /// old length.
    fn allocate(&self, len: u64) -> io::Result<()>;
    /// Truncates or extends the file. New bytes read as zeros, and no space is allocated for them.
    /// Never truncate below the end of a [`Bytes`] slice of a map that a reader still holds.
    fn set_len(&self, len: u64) -> io::Result<()>;
    /// Sets the modification time.
    fn set_modified(&self, time: TimestampMs) -> io::Result<()>;
    /// Zeros a range within the file, and keeps it allocated.
    fn zero(&self, range: Range<u64>) -> io::Result<()>;
    /// Makes the content and the length durable. An error is fatal.
    fn sync(&self) -> io::Result<()>;
    /// Begins to write the dirty pages, so that a later sync waits less. This is a hint; that sync
    /// reports any error.
    fn start_writeback(&self) {}
    /// Drops the clean pages of a range from the page cache, so that the next read shows what is on
    /// the device. This is a hint; pages of a map stay until they are [released](DiskMap::release).
    fn forget_cached(&self, range: Range<u64>) -> io::Result<()>;
    /// Maps the first `len` bytes, of which the first `readable` already hold data. The map may be
    /// longer than the file. Returns `None` if the file cannot be mapped: use reads and writes
    /// instead.
    fn map(&self, len: u64, readable: u64) -> io::Result<Option<Arc<Self::Map>>>;
    /// Locks the file until it is closed. Returns `false` if the lock is already taken.
    fn try_lock(&self) -> io::Result<bool>;
}

/// A memory map of a file: data is appended at its readable end, and read as slices that share its
/// memory.
///
/// Bytes below the readable end never change, so their slices stay valid while appends continue
/// after them.
pub trait DiskMap: fmt::Debug + Send + Sync + 'static {
    /// Returns the length of the map.
    fn size(&self) -> u64;
    /// Returns the end of the readable bytes.
    fn readable(&self) -> u64;
    /// Copies the parts to `at`, and moves the readable end past them. `at` must not lie below the
    /// readable end, and the parts must fit into allocated space.
    fn append(&self, at: u64, parts: &[IoSlice<'_>]);
    /// Makes the bytes up to `end` readable, after they were written through the file.
    fn publish(&self, end: u64);
    /// Allows appends up to `len`, after the file was allocated that far.
    fn allocated(&self, len: u64);
    /// Returns a slice of readable bytes. Accessing it may wait for the device, see
    /// [`DiskMap::is_resident`].
    fn slice(self: Arc<Self>, range: Range<u64>) -> Bytes;
    /// Returns whether the whole range is in memory.
    fn is_resident(&self, range: Range<u64>) -> bool;
    /// Prefaults the pages that are about to be written, within the allocated space. This is only a
    /// hint.
    fn populate(&self, range: Range<u64>);
    /// Removes pages from the page table, so that the page cache may drop them. They come back when
    /// they are accessed.
    fn release(&self, range: Range<u64>);
}

/// Returns whether a failed open, allocation or write ran out of a resource that may be available
/// again later: space, a quota, or descriptors. The disk is healthy then. Do not call this for the
/// error of a sync, which is always fatal.
pub fn is_resource_exhausted(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
        || is_out_of_descriptors(error)
}

/// Returns whether the process or the system has too many open files. Only opening a file fails
/// with this error, so nothing has changed yet.
pub fn is_out_of_descriptors(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE))
}

/// Converts the error for a missing file or directory to `None`.
pub(crate) fn if_exists<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Removes a directory with everything in it.
pub(crate) fn remove_tree(disk: &AnyDisk, path: &Path) -> io::Result<()> {
    for entry in disk.list(path)? {
        let inner = path.join(&entry.name);
        if entry.is_dir { remove_tree(disk, &inner)? } else { disk.remove_file(&inner)? }
    }
    disk.remove_dir(path)
}

/// Reads a whole small file.
pub fn read_file(disk: &AnyDisk, path: &Path) -> io::Result<Vec<u8>> {
    let file = disk.open(path, OpenMode::Read)?;
    let mut content = vec![0; usize::try_from(file.size()?).map_err(io::Error::other)?];
    let read = file.read_at(&mut content, 0)?;
    content.truncate(read);
    Ok(content)
}

/// Fills `into` from the file, or fails with `UnexpectedEof`.
pub fn read_exact_at(file: &AnyFile, into: &mut [u8], at: u64) -> io::Result<()> {
    match file.read_at(into, at)? {
        read if read == into.len() => Ok(()),
        _ => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

/// Replaces a small file: writes a temporary file next to it, syncs it, and renames it. To make the
/// new name durable, the caller must sync the directory.
pub fn write_file(disk: &AnyDisk, path: &Path, content: &[u8]) -> Result<(), WriteFileError> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(TEMPORARY_SUFFIX);
    let temporary = Path::new(&temporary);
    let file = disk.open(temporary, OpenMode::Create).map_err(WriteFileError::Write)?;
    let written = file.set_len(0).and_then(|()| file.write_at(&[IoSlice::new(content)], 0));
    written.map_err(WriteFileError::Write)?;
    file.sync().map_err(WriteFileError::Sync)?;
    disk.rename(temporary, path).map_err(WriteFileError::Write)
}

/// The reason why a small file was not replaced.
#[derive(Debug, thiserror::Error)]
pub enum WriteFileError {
    /// The file could not be created, written or renamed. This [may be
    /// temporary](is_resource_exhausted).
    #[error(transparent)]
    Write(io::Error),
    /// The file could not be synced. This is fatal.
    #[error(transparent)]
    Sync(io::Error),
}

impl From<WriteFileError> for io::Error {
    fn from(error: WriteFileError) -> Self {
        match error {
            WriteFileError::Write(error) | WriteFileError::Sync(error) => error,
        }
    }
}
