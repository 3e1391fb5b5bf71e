//! Tracks whether the log dirs have free space for records, and whether their disks respond.
//!
//! Below `storage.min.free.bytes` produce requests are refused, with an error that clients retry. The remaining
//! space is reserved for offsets, metadata and deletions, which free space again. Produce requests are
//! accepted again once free space is 25% above the limit, to avoid flapping.
//!
//! A hung disk reports no error. So a small file is written to each log dir from time to time,
//! and the time that this takes shows whether the disk responds.

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use engine::machine::Instant;
use parking_lot::Mutex;
use protocol::ids::{TimestampMs, TopicName};
use storage::disk::{AnyDisk, Disk, DiskFile, OpenMode};
use tracing::{debug, info, warn};

use super::growth::Growth;

/// The file that is written to check whether the disk responds.
const PROBE_FILE: &str = ".pulse";

/// The records that a log dir accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteMode {
    /// Records of all topics.
    All,
    /// Records of internal topics only, because there is little free space.
    Internal,
    /// No records: its disk hangs or has failed.
    Nothing,
}

impl WriteMode {
    /// Returns whether the log dir accepts records of this topic.
    pub(crate) fn accepts(self, topic: &TopicName) -> bool {
        match self {
            Self::All => true,
            Self::Internal => topic.is_internal(),
            Self::Nothing => false,
        }
    }
}

/// All log dirs, in the order of the configuration.
#[derive(Debug)]
pub struct DiskSpace {
    dirs: Vec<LogDir>,
}

#[derive(Debug)]
struct LogDir {
    path: PathBuf,
    enough: AtomicBool,
    /// The start time of the write to [`PROBE_FILE`] that is in progress, if any.
    probe_started: Mutex<Option<Instant>>,
    growth: Mutex<Growth>,
}

impl DiskSpace {
    pub(crate) fn new(log_dirs: &[PathBuf]) -> Self {
        let dir = |path: &PathBuf| LogDir {
            path: path.clone(),
            enough: AtomicBool::new(true),
            probe_started: Mutex::default(),
            growth: Mutex::default(),
        };
        Self { dirs: log_dirs.iter().map(dir).collect() }
    }

    /// Returns the number of log dirs.
    pub(crate) fn len(&self) -> usize {
        self.dirs.len()
    }

    /// Returns whether the disk of a log dir responds: no write to it has been waiting for longer than `timeout`.
    pub(crate) fn is_responsive(&self, log_dir: usize, now: Instant, timeout: Duration) -> bool {
        let is_recent = |since: Instant| now < since.after(timeout);
        self.dirs.get(log_dir).is_some_and(|dir| dir.probe_started.lock().is_none_or(is_recent))
    }

    /// Records that a check of this log dir's disk begins at `now`.
    pub(crate) fn begin_probe(&self, log_dir: usize, now: Instant) {
        *self.dirs[log_dir].probe_started.lock() = Some(now);
    }

    /// Writes to the disk, and waits until it is synced. An error also counts as a response: the next append will report it.
    pub(crate) fn probe(&self, log_dir: usize, disk: &AnyDisk) {
        let dir = &self.dirs[log_dir];
        let written = disk.open(&dir.path.join(PROBE_FILE), OpenMode::Create).and_then(|file| {
            file.write_at(&[IoSlice::new(b"x")], 0)?;
            file.sync()
        });
        if let Err(error) = written {
            debug!(log_dir = %dir.path.display(), %error, "a test write to the disk failed");
        }
        *dir.probe_started.lock() = None;
    }

    /// Records the total size of the logs in a log dir, just after retention has run.
    pub(crate) fn record_size(&self, log_dir: usize, at: TimestampMs, bytes: u64) {
        self.dirs[log_dir].growth.lock().record(at, bytes);
    }

    /// Returns the sustained growth of the logs in a log dir, or `None` if there is none or it is too early to tell.
    pub fn growth_bytes_per_day(&self, log_dir: usize) -> Option<u64> {
        self.dirs.get(log_dir)?.growth.lock().bytes_per_day()
    }

    /// Returns whether a log dir has free space for records.
    pub fn has_space(&self, log_dir: usize) -> bool {
        self.dirs.get(log_dir).is_some_and(|dir| dir.enough.load(Ordering::Relaxed))
    }

    /// Checks whether a log dir has `free_bytes_min` left, and logs when space runs low and when
    /// there is enough again. Returns whether it has just run low.
    pub(crate) fn check_free_space(
        &self,
        log_dir: usize,
        disk: &AnyDisk,
        free_bytes_min: u64,
    ) -> bool {
        let dir = &self.dirs[log_dir];
        let Ok(free) = disk.free_bytes(&dir.path) else { return false };
        let had_enough = dir.enough.load(Ordering::Relaxed);
        let margin = if had_enough { 0 } else { free_bytes_min / 4 };
        let enough = free >= free_bytes_min.saturating_add(margin);
        dir.enough.store(enough, Ordering::Relaxed);
        let path = dir.path.display();
        if had_enough && !enough {
            warn!(
                log_dir = %path, free_bytes = free, needed = free_bytes_min,
                "low disk space: produce requests are refused until there is more; fetches, offset commits and deletes still work"
            );
        } else if enough && !had_enough {
            info!(log_dir = %path, free_bytes = free, "disk space has recovered: produce requests are accepted");
        }
        had_enough && !enough
    }
}

/// The size of a file system, and how much of it can still be used.
#[derive(Clone, Copy, Debug)]
pub struct Space {
    /// The size of the file system, in bytes.
    pub total: u64,
    /// The free bytes that the broker may use.
    pub usable: u64,
}

/// Returns the space in the file system of a log dir.
pub fn space(path: &Path) -> io::Result<Space> {
    let stats = rustix::fs::statvfs(path)?;
    Ok(Space { total: stats.f_blocks * stats.f_frsize, usable: stats.f_bavail * stats.f_frsize })
}
