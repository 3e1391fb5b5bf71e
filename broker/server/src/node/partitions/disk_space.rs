//! Tracks whether the log dirs have free space for records.
//!
//! Below `storage.min.free.bytes` produce requests are refused, with an error that clients retry. The remaining
//! space is reserved for offsets, metadata and deletions, which free space again. Produce requests are
//! accepted again once free space is 25% above the limit, to avoid flapping.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use protocol::ids::TimestampMs;
use storage::disk::{AnyDisk, Disk};
use tracing::{info, warn};

use super::growth::Growth;

/// The number of percentage points by which the usage must fall to end the pressure on a disk.
const RELIEF_PERCENT: u64 = 5;

/// All log dirs, in the order of the configuration.
#[derive(Debug)]
pub struct DiskSpace {
    dirs: Vec<LogDir>,
}

#[derive(Debug)]
struct LogDir {
    path: PathBuf,
    enough: AtomicBool,
    /// True if its file system is fuller than `log.dir.usage.max.percent`, or has not recovered from that yet.
    is_under_pressure: AtomicBool,
    /// True if that pressure deletes the records of topics with `retention.min.ms`.
    is_squeezed: AtomicBool,
    growth: Mutex<Growth>,
}

impl DiskSpace {
    pub(crate) fn new(log_dirs: &[PathBuf]) -> Self {
        let dir = |path: &PathBuf| LogDir {
            path: path.clone(),
            enough: AtomicBool::new(true),
            is_under_pressure: AtomicBool::new(false),
            is_squeezed: AtomicBool::new(false),
            growth: Mutex::default(),
        };
        Self { dirs: log_dirs.iter().map(dir).collect() }
    }

    /// Returns the number of log dirs.
    pub(crate) fn len(&self) -> usize {
        self.dirs.len()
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

    /// Returns whether the file system of a log dir is fuller than `log.dir.usage.max.percent` allows.
    pub fn is_under_pressure(&self, log_dir: usize) -> bool {
        self.dirs[log_dir].is_under_pressure.load(Ordering::Relaxed)
    }

    /// Returns whether the pressure on a log dir is deleting records early.
    pub fn is_squeezed(&self, log_dir: usize) -> bool {
        self.dirs[log_dir].is_squeezed.load(Ordering::Relaxed)
    }

    pub(crate) fn set_squeezed(&self, log_dir: usize, is_squeezed: bool) {
        self.dirs[log_dir].is_squeezed.store(is_squeezed, Ordering::Relaxed);
    }

    /// Returns the number of bytes that must be freed to end the pressure on a log dir, and logs when it begins and ends. The usage is
    /// calculated as `df` does. Free space close to `free_bytes_min` is pressure too, whatever the percentage.
    pub(crate) fn measure_excess(
        &self,
        log_dir: usize,
        disk: &AnyDisk,
        percent_max: u64,
        free_bytes_min: u64,
    ) -> u64 {
        let dir = &self.dirs[log_dir];
        let (Ok(used), Ok(free)) = (disk.used_bytes(&dir.path), disk.free_bytes(&dir.path)) else {
            return 0;
        };
        let was = dir.is_under_pressure.load(Ordering::Relaxed);
        let allowed =
            |percent: u64| (u128::from(used) + u128::from(free)) * u128::from(percent) / 100;
        let is_above = u128::from(used) > allowed(percent_max) || (was && percent_max < 100);
        let above = if is_above {
            u128::from(used).saturating_sub(allowed(percent_max - RELIEF_PERCENT)) as u64
        } else {
            0
        };
        let lacking = if self.has_space(log_dir) {
            0
        } else {
            free_bytes_min.saturating_mul(2).saturating_sub(free)
        };
        let is = above.max(lacking) > 0;
        dir.is_under_pressure.store(is, Ordering::Relaxed);
        dir.is_squeezed.fetch_and(is, Ordering::Relaxed);
        let path = dir.path.display();
        if is && !was {
            info!(log_dir = %path, free_bytes = free, "a disk is under pressure: deleted topics are purged, and topics with retention.min.ms lose their oldest records");
        } else if was && !is {
            tracing::debug!(log_dir = %path, free_bytes = free, "a disk is no longer under pressure");
        }
        above.max(lacking)
    }

    /// Checks whether a log dir has `free_bytes_min` left, and logs when space runs low and when
    /// there is enough again. Returns whether either has just happened.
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
        had_enough != enough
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
