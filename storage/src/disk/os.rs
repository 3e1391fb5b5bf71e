//! The operating system's disk: fallocate, positioned vectored IO, fdatasync, and maps.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "linux")]
mod memory;
mod portable;

use std::fmt::Debug;
use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use protocol::ids::TimestampMs;
use rustix::fs::{FallocateFlags, fallocate, statvfs};
use rustix::io::{pwritev, retry_on_intr};

use self::portable::Portable;
use super::{DirEntry, DirSync, Disk, DiskFile, FileInfo, OpenMode};
use crate::map::Map;

/// The file system that the process sees.
#[derive(Clone, Copy, Debug, Default)]
pub struct OsDisk;

/// A file of the operating system.
#[derive(Debug)]
pub struct OsFile {
    file: File,
    system: &'static dyn System,
}

/// The methods of [`Disk`] and [`DiskFile`] that differ between operating systems.
trait System: Debug + Sync {
    fn is_memory_short(&self) -> bool;
    fn read_resident_at(&self, file: &File, into: &mut [u8], at: u64) -> io::Result<Option<usize>>;
    fn zero(&self, file: &File, range: Range<u64>) -> io::Result<()>;
    fn start_writeback(&self, file: &File);
    fn forget_cached(&self, file: &File, range: Range<u64>) -> io::Result<()>;
    fn try_lock(&self, file: &File) -> io::Result<bool>;
}

#[cfg(target_os = "linux")]
const NATIVE: &dyn System = &linux::Linux;
#[cfg(not(target_os = "linux"))]
const NATIVE: &dyn System = &Portable;

/// The maximum number of parts in one `pwritev` (IOV_MAX on Linux and macOS).
const PARTS_MAX: usize = 1024;

impl Disk for OsDisk {
    type File = OsFile;

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<OsFile> {
        let mut options = OpenOptions::new();
        options.read(true).write(mode != OpenMode::Read);
        options.create(mode == OpenMode::Create).create_new(mode == OpenMode::CreateNew);
        options.open(path).map(|file| OsFile { file, system: NATIVE })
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
        let since_epoch = info.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
        let modified = TimestampMs(i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX));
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

    fn open_dir(&self, dir: &Path) -> io::Result<DirSync> {
        let dir = File::open(dir)?;
        Ok(Box::new(move || dir.sync_all()))
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        let stat = statvfs(dir)?;
        Ok(stat.f_bavail.saturating_mul(stat.f_frsize))
    }

    fn usage(&self, dir: &Path) -> io::Result<super::Usage> {
        let stat = statvfs(dir)?;
        Ok(super::Usage {
            used_bytes: stat.f_blocks.saturating_sub(stat.f_bfree).saturating_mul(stat.f_frsize),
            free_bytes: stat.f_bavail.saturating_mul(stat.f_frsize),
            used_inodes: stat.f_files.saturating_sub(stat.f_ffree),
            // Btrfs and others create inodes as they need them, and report none.
            free_inodes: if stat.f_files == 0 { u64::MAX } else { stat.f_ffree },
        })
    }

    fn is_memory_short(&self) -> bool {
        NATIVE.is_memory_short()
    }
}

impl DiskFile for OsFile {
    type Map = Map;

    fn size(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn read_at(&self, into: &mut [u8], at: u64) -> io::Result<usize> {
        let mut done = 0;
        while let Some(rest @ [_, ..]) = into.get_mut(done..) {
            match self.file.read_at(rest, at + done as u64) {
                Ok(0) => break,
                Ok(read) => done += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(done)
    }

    fn read_resident_at(&self, into: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        self.system.read_resident_at(&self.file, into, at)
    }

    fn write_at(&self, parts: &[IoSlice<'_>], at: u64) -> io::Result<()> {
        let mut at = at;
        for parts in parts.chunks(PARTS_MAX) {
            let mut written = retry_on_intr(|| pwritev(&self.file, parts, at))?;
            // A short write is rare, so its rest is written one part at a time.
            for part in parts {
                let done = written.min(part.len());
                self.file.write_all_at(&part[done..], at + done as u64)?;
                written -= done;
                at += part.len() as u64;
            }
        }
        Ok(())
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        let before = self.size()?;
        if len <= before {
            return Ok(());
        }
        let extend = || fallocate(&self.file, FallocateFlags::empty(), before, len - before);
        retry_on_intr(extend).or_else(|error| {
            // fallocate may have extended the file before it ran out of space.
            self.file.set_len(before)?;
            Err(error.into())
        })
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn set_modified(&self, time: TimestampMs) -> io::Result<()> {
        let since_epoch = std::time::Duration::from_millis(time.get().max(0).unsigned_abs());
        self.file.set_modified(UNIX_EPOCH + since_epoch)
    }

    fn zero(&self, range: Range<u64>) -> io::Result<()> {
        if range.is_empty() {
            return Ok(());
        }
        self.system.zero(&self.file, range)
    }

    fn sync(&self) -> io::Result<()> {
        // fdatasync also writes the length, and the extents that are needed to read the data.
        self.file.sync_data()
    }

    fn start_writeback(&self) {
        self.system.start_writeback(&self.file);
    }

    fn forget_cached(&self, range: Range<u64>) -> io::Result<()> {
        self.system.forget_cached(&self.file, range)
    }

    fn map(&self, len: u64, readable: u64) -> io::Result<Option<Arc<Map>>> {
        self.open_map(len, readable).map(|map| Some(Arc::new(map)))
    }

    fn try_lock(&self) -> io::Result<bool> {
        self.system.try_lock(&self.file)
    }
}

impl OsFile {
    /// Makes this file use the code that runs on macOS, so that tests can check it on Linux.
    pub fn into_portable(self) -> Self {
        Self { system: &Portable, ..self }
    }

    pub(super) fn open_map(&self, len: u64, readable: u64) -> io::Result<Map> {
        Map::open(&self.file, len, readable)
    }
}
