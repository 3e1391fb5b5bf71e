//! The operating system's disk: fallocate, positioned vectored IO, fdatasync, and maps.

mod memory;

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, IoSlice, IoSliceMut};
use std::num::NonZeroU64;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use protocol::ids::TimestampMs;
use rustix::fs::{Advice, FallocateFlags, fadvise, fallocate, statvfs};
use rustix::io::{Errno, ReadWriteFlags, preadv2, pwritev, retry_on_intr};

use super::{DirEntry, Disk, DiskFile, FileInfo, OpenMode};
use crate::map::Map;

/// The file system that the process sees.
#[derive(Clone, Copy, Debug, Default)]
pub struct OsDisk;

/// A file of the operating system.
#[derive(Debug)]
pub struct OsFile(File);

/// The maximum number of parts in one `pwritev` (IOV_MAX on Linux).
const PARTS_MAX: usize = 1024;

impl Disk for OsDisk {
    type File = OsFile;

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<OsFile> {
        let mut options = OpenOptions::new();
        options.read(true).write(mode != OpenMode::Read);
        options.create(mode == OpenMode::Create).create_new(mode == OpenMode::CreateNew);
        options.open(path).map(OsFile)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        fs::create_dir_all(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            if let Ok(name) = entry.file_name().into_string() {
                entries.push(DirEntry { name, is_dir: entry.file_type()?.is_dir() });
            }
        }
        entries.sort_unstable();
        Ok(entries)
    }

    fn info(&self, path: &Path) -> io::Result<FileInfo> {
        let info = fs::metadata(path)?;
        let age = info.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
        let modified = TimestampMs(i64::try_from(age.as_millis()).unwrap_or(i64::MAX));
        Ok(FileInfo { len: info.len(), modified })
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        File::open(dir)?.sync_all()
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        let stat = statvfs(dir)?;
        Ok(stat.f_bavail.saturating_mul(stat.f_frsize))
    }

    fn is_memory_short(&self) -> bool {
        memory::is_short()
    }
}

impl DiskFile for OsFile {
    type Map = Map;

    fn size(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn read_at(&self, into: &mut [u8], at: u64) -> io::Result<usize> {
        let mut done = 0;
        while let Some(rest @ [_, ..]) = into.get_mut(done..) {
            match self.0.read_at(rest, at + done as u64) {
                Ok(0) => break,
                Ok(read) => done += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(done)
    }

    fn read_resident_at(&self, into: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        let mut done = 0;
        while let Some(rest @ [_, ..]) = into.get_mut(done..) {
            let parts = &mut [IoSliceMut::new(rest)];
            match preadv2(&self.0, parts, at + done as u64, ReadWriteFlags::NOWAIT) {
                Ok(0) => break,
                Ok(read) => done += read,
                Err(Errno::INTR) => {}
                // Either the data is not in memory, or the file system cannot tell. Treat both cases the same.
                Err(Errno::AGAIN | Errno::OPNOTSUPP) => return Ok(None),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(Some(done))
    }

    fn write_at(&self, parts: &[IoSlice<'_>], at: u64) -> io::Result<()> {
        let mut at = at;
        for parts in parts.chunks(PARTS_MAX) {
            let mut parts: Vec<IoSlice<'_>> = parts.to_vec();
            let mut rest = parts.as_mut_slice();
            IoSlice::advance_slices(&mut rest, 0);
            while !rest.is_empty() {
                let written = retry_on_intr(|| pwritev(&self.0, rest, at))?;
                if written == 0 {
                    return Err(io::ErrorKind::WriteZero.into());
                }
                at += written as u64;
                IoSlice::advance_slices(&mut rest, written);
            }
        }
        Ok(())
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        let before = self.size()?;
        if len <= before {
            return Ok(());
        }
        self.fallocate(FallocateFlags::empty(), before..len).or_else(|error| {
            // fallocate may have extended the file before it ran out of space.
            self.0.set_len(before)?;
            Err(error.into())
        })
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }

    fn zero(&self, range: Range<u64>) -> io::Result<()> {
        if range.is_empty() {
            return Ok(());
        }
        let mode = FallocateFlags::ZERO_RANGE | FallocateFlags::KEEP_SIZE;
        match self.fallocate(mode, range.clone()) {
            Err(Errno::OPNOTSUPP) => self.write_zeros(range),
            result => Ok(result?),
        }
    }

    fn sync(&self) -> io::Result<()> {
        // fdatasync also writes the length, and the extents that are needed to read the data.
        self.0.sync_data()
    }

    fn forget_cached(&self, range: Range<u64>) -> io::Result<()> {
        // The kernel takes signed positions.
        let len = range.end.min(i64::MAX as u64) - range.start;
        Ok(fadvise(&self.0, range.start, NonZeroU64::new(len), Advice::DontNeed)?)
    }

    fn map(&self, len: u64, readable: u64) -> io::Result<Option<Arc<Map>>> {
        self.open_map(len, readable).map(|map| Some(Arc::new(map)))
    }

    /// Takes both kinds of Linux file lock, which do not see each other: `flock`, and a record lock, which Java uses.
    fn try_lock(&self) -> io::Result<bool> {
        match self.0.try_lock() {
            Ok(()) => try_record_lock(&self.0),
            Err(TryLockError::WouldBlock) => Ok(false),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }
}

impl OsFile {
    pub(super) fn open_map(&self, len: u64, readable: u64) -> io::Result<Map> {
        Map::open(&self.0, len, readable)
    }

    fn fallocate(&self, mode: FallocateFlags, range: Range<u64>) -> Result<(), Errno> {
        retry_on_intr(|| fallocate(&self.0, mode, range.start, range.end - range.start))
    }

    /// Writes zeros, for file systems without FALLOC_FL_ZERO_RANGE (tmpfs, NFS).
    fn write_zeros(&self, range: Range<u64>) -> io::Result<()> {
        let zeros = [0; 64 * 1024];
        let mut at = range.start;
        while at < range.end {
            let len = zeros.len().min(usize::try_from(range.end - at).unwrap_or(usize::MAX));
            self.write_at(&[IoSlice::new(zeros.get(..len).unwrap_or(&zeros))], at)?;
            at += len as u64;
        }
        Ok(())
    }
}

/// Takes a record lock on the whole file until it is closed. Returns `false` if another process has one.
///
/// The lock belongs to the open file, whereas Java's belongs to the process. The two kinds exclude each other.
#[expect(unsafe_code, reason = "std has no record locks")]
fn try_record_lock(file: &File) -> io::Result<bool> {
    // SAFETY: zeros are valid for this plain struct; they select the whole file, however long it grows, and no process ID.
    let mut lock: libc::flock = unsafe { std::mem::zeroed() };
    lock.l_type = libc::F_WRLCK as libc::c_short;
    lock.l_whence = libc::SEEK_SET as libc::c_short;
    // SAFETY: the descriptor is open for as long as `file` is borrowed, and `lock` outlives the call.
    let result = unsafe { libc::fcntl(file.as_raw_fd(), libc::F_OFD_SETLK, &raw const lock) };
    if result >= 0 {
        return Ok(true);
    }
    let error = io::Error::last_os_error();
    match error.raw_os_error() {
        Some(libc::EAGAIN | libc::EACCES) => Ok(false),
        _ => Err(error),
    }
}
