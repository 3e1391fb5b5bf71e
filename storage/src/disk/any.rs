//! A real or a simulated disk: the same compiled code runs on the operating system's files and on
//! simulated ones.
//!
//! Each call costs one extra branch, and is [counted](super::DiskCalls) if a disk can block it.
//! A slice of a memory map holds the `Arc` that it was taken from, as it does without this wrapper.
//! The number of references to a map therefore still shows whether a file may be truncated.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use protocol::ids::TimestampMs;

use super::calls::Call;
use super::{
    DirEntry, DirSync, Disk, DiskFile, DiskMap, FileInfo, Map, MemDisk, MemFile, MemMap, OpenMode,
    OsDisk, OsFile,
};
use crate::map::{HoldsMap, slice_of};

/// The operating system's disk, or a simulated one.
#[derive(Clone, Debug)]
pub enum AnyDisk {
    /// Real files.
    Os(OsDisk),
    /// Simulated files.
    Mem(MemDisk),
}

/// An open file of an [`AnyDisk`].
#[derive(Debug)]
pub enum AnyFile {
    /// A real file.
    Os(OsFile),
    /// A simulated file.
    Mem(MemFile),
}

/// A memory map of an [`AnyFile`].
#[derive(Debug)]
pub enum AnyMap {
    /// A memory map of a real file.
    Os(Map),
    /// A memory map of a simulated file.
    Mem(MemMap),
}

/// Evaluates an expression for either variant.
macro_rules! either {
    ($any:expr, $inner:ident => $body:expr) => {
        match $any {
            Self::Os($inner) => $body,
            Self::Mem($inner) => $body,
        }
    };
}

/// Like `either`, for an expression that a disk can block.
macro_rules! call {
    ($any:expr, $inner:ident => $body:expr) => {{
        let _call = Call::begin();
        either!($any, $inner => $body)
    }};
}

impl AnyDisk {
    /// The operating system's files.
    pub const OS: Self = Self::Os(OsDisk);
}

impl MemDisk {
    /// Wraps this disk in an [`AnyDisk`], which the rest of the crate uses.
    pub fn any(&self) -> AnyDisk {
        AnyDisk::Mem(self.clone())
    }
}

impl Disk for AnyDisk {
    type File = AnyFile;

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<AnyFile> {
        let _call = Call::begin();
        match self {
            Self::Os(disk) => disk.open(path, mode).map(AnyFile::Os),
            Self::Mem(disk) => disk.open(path, mode).map(AnyFile::Mem),
        }
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        call!(self, disk => disk.create_dir(path))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        call!(self, disk => disk.list(dir))
    }

    fn info(&self, path: &Path) -> io::Result<FileInfo> {
        call!(self, disk => disk.info(path))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        call!(self, disk => disk.rename(from, to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        call!(self, disk => disk.remove_file(path))
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        call!(self, disk => disk.remove_dir(path))
    }

    fn open_dir(&self, dir: &Path) -> io::Result<DirSync> {
        let sync = call!(self, disk => disk.open_dir(dir))?;
        Ok(Box::new(move || {
            let _call = Call::begin();
            sync()
        }))
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        call!(self, disk => disk.free_bytes(dir))
    }

    fn usage(&self, dir: &Path) -> io::Result<super::Usage> {
        call!(self, disk => disk.usage(dir))
    }

    fn is_memory_short(&self) -> bool {
        call!(self, disk => disk.is_memory_short())
    }
}

impl DiskFile for AnyFile {
    type Map = AnyMap;

    fn size(&self) -> io::Result<u64> {
        call!(self, file => file.size())
    }

    fn read_at(&self, into: &mut [u8], at: u64) -> io::Result<usize> {
        call!(self, file => file.read_at(into, at))
    }

    fn read_resident_at(&self, into: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        call!(self, file => file.read_resident_at(into, at))
    }

    fn write_at(&self, parts: &[IoSlice<'_>], at: u64) -> io::Result<()> {
        call!(self, file => file.write_at(parts, at))
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        call!(self, file => file.allocate(len))
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        call!(self, file => file.set_len(len))
    }

    fn set_modified(&self, time: TimestampMs) -> io::Result<()> {
        call!(self, file => file.set_modified(time))
    }

    fn zero(&self, range: Range<u64>) -> io::Result<()> {
        call!(self, file => file.zero(range))
    }

    fn sync(&self) -> io::Result<()> {
        call!(self, file => file.sync())
    }

    fn start_writeback(&self) {
        call!(self, file => file.start_writeback());
    }

    fn forget_cached(&self, range: Range<u64>) -> io::Result<()> {
        call!(self, file => file.forget_cached(range))
    }

    fn map(&self, len: u64, readable: u64) -> io::Result<Option<Arc<AnyMap>>> {
        let _call = Call::begin();
        let map = match self {
            Self::Os(file) => AnyMap::Os(file.open_map(len, readable)?),
            Self::Mem(file) => AnyMap::Mem(file.open_map(len, readable)?),
        };
        Ok(Some(Arc::new(map)))
    }

    fn try_lock(&self) -> io::Result<bool> {
        call!(self, file => file.try_lock())
    }
}

impl DiskMap for AnyMap {
    fn size(&self) -> u64 {
        either!(self, map => map.size())
    }

    fn readable(&self) -> u64 {
        either!(self, map => map.readable())
    }

    fn append(&self, at: u64, parts: &[IoSlice<'_>]) {
        call!(self, map => map.append(at, parts));
    }

    fn publish(&self, end: u64) {
        either!(self, map => map.publish(end));
    }

    fn allocated(&self, len: u64) {
        either!(self, map => map.allocated(len));
    }

    fn slice(self: Arc<Self>, range: Range<u64>) -> Bytes {
        match &*self {
            Self::Os(_) => slice_of(self, range),
            Self::Mem(map) => map.copy(range),
        }
    }

    fn is_resident(&self, range: Range<u64>) -> bool {
        call!(self, map => map.is_resident(range))
    }

    fn populate(&self, range: Range<u64>) {
        call!(self, map => map.populate(range));
    }

    fn release(&self, range: Range<u64>) {
        call!(self, map => map.release(range));
    }
}

impl HoldsMap for AnyMap {
    fn map(&self) -> &Map {
        match self {
            Self::Os(map) => map,
            Self::Mem(_) => unreachable!("a simulated map is not an OS memory map"),
        }
    }
}
