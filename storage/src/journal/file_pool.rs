//! The journal's files. Each is written once in full and then only overwritten, so a sync commits
//! no metadata and needs no space.

use std::io;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};

use super::{DIR_NAME, Limits, file_name, unless_exhausted};
use crate::checkpoint::replace;
use crate::dir::LogDir;
use crate::disk::{AnyDisk, AnyFile, Disk, DiskFile, OpenMode, if_exists};
use crate::lock;

/// The journal grows only while the disk has this many times its size free.
const FREE_SPACE_FACTOR: u64 = 16;

/// The files, which are numbered from 0.
#[derive(Debug)]
pub(super) struct FilePool {
    limits: Limits,
    files: AtomicU32,
    /// The number of files that the free space allowed at the last attempt to grow.
    capacity: AtomicU32,
    /// Held while a file is added, since both appends and checkpoints add files.
    growing: Mutex<()>,
}

impl FilePool {
    pub(super) fn new(limits: Limits) -> Self {
        let capacity = limits.files_max.into();
        Self { limits, files: 0.into(), capacity, growing: Mutex::default() }
    }

    pub(super) fn files(&self) -> u32 {
        self.files.load(Ordering::Acquire)
    }

    pub(super) fn capacity_bytes(&self) -> u64 {
        u64::from(self.capacity.load(Ordering::Relaxed)) * self.limits.file_bytes as u64
    }

    /// Adds files until there are `wanted`. Returns `false` if a limit prevents that. This blocks.
    pub(super) fn grow_to(&self, dir: &LogDir, wanted: u32) -> io::Result<bool> {
        while self.files() < wanted {
            let _growing = lock(&self.growing);
            // Another thread may have added the file while this one waited for the lock.
            if self.files() >= wanted {
                break;
            }
            let is_added = unless_exhausted(self.add_file(dir))?.unwrap_or(false);
            if !is_added {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Opens a file whose blocks no replay needs. Creates it again if it was removed from outside.
    /// This blocks.
    pub(super) fn open(&self, dir: &LogDir, number: u32) -> io::Result<AnyFile> {
        let disk = dir.disk();
        let path = dir.path().join(DIR_NAME);
        let file = path.join(file_name(number));
        if let Some(opened) = if_exists(disk.open(&file, OpenMode::Write))? {
            return Ok(opened);
        }
        self.create(disk, &path, number)?;
        tracing::warn!(file = %file.display(), "a file of the journal was missing, and has been created again");
        disk.open(&file, OpenMode::Write)
    }

    /// Adds a file. Returns `false` if the limits or the free space do not allow it.
    fn add_file(&self, dir: &LogDir) -> io::Result<bool> {
        let disk = dir.disk();
        let path = dir.path().join(DIR_NAME);
        let number = self.files();
        let allowed_bytes = disk.free_bytes(dir.path())? / FREE_SPACE_FACTOR;
        let allowed_files = allowed_bytes / self.limits.file_bytes as u64;
        let capacity = allowed_files.clamp(number.into(), self.limits.files_max.into()) as u32;
        self.capacity.store(capacity, Ordering::Relaxed);
        // A single file could never be reused.
        if capacity <= number.max(1) {
            return Ok(false);
        }
        if number == 0 {
            disk.create_dir(&path)?;
            disk.sync_dir(dir.path())?;
        }
        self.create(disk, &path, number)?;
        // The file is counted only once it is durable. Each block states the count, and a replay
        // reports a missing file as damage.
        self.files.store(number + 1, Ordering::Release);
        Ok(true)
    }

    /// Creates a file of zeros, atomically and durably.
    fn create(&self, disk: &AnyDisk, path: &Path, number: u32) -> io::Result<()> {
        let name = file_name(number);
        replace(disk, path, &name, &vec![0; self.limits.file_bytes])?;
        // The large write has left large pages in the cache, which would make each small write
        // expensive.
        disk.open(&path.join(name), OpenMode::Read)?.forget_cached(0..u64::MAX)
    }
}
