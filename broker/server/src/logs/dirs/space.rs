//! Tracks whether a log dir has free space for records.
//!
//! Below `storage.min.free.bytes` produce requests are refused, with an error that clients retry.
//! The remaining space is reserved for offsets, metadata and deletions, which free space again.
//! Produce requests are accepted again once free space is 25% above the limit (hysteresis), to
//! avoid flapping. A file system without inodes is full too.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use engine::partition::budget::Capacity;
use parking_lot::Mutex;
use protocol::ids::TimestampMs;
use storage::disk::{AnyDisk, Disk, Usage};
use tracing::{info, warn};

use super::growth::Growth;

/// The inodes that are reserved for checkpoints, metadata and deletions.
const FREE_INODES_MIN: u64 = 64;

/// The free space of a log dir.
#[derive(Debug)]
pub struct DiskSpace {
    disk: AnyDisk,
    path: PathBuf,
    enough: AtomicBool,
    /// True if its file system is fuller than `log.dir.usage.max.percent`, or is nearly full.
    is_under_pressure: AtomicBool,
    /// True if writes may stop soon.
    is_nearly_full: AtomicBool,
    /// True if the pressure deletes the records of topics with `retention.min.ms`.
    is_deleting_early: AtomicBool,
    growth: Mutex<Growth>,
}

impl DiskSpace {
    pub(super) fn new(disk: &AnyDisk, path: &Path) -> Self {
        Self {
            disk: disk.clone(),
            path: path.to_owned(),
            enough: AtomicBool::new(true),
            is_under_pressure: AtomicBool::new(false),
            is_nearly_full: AtomicBool::new(false),
            is_deleting_early: AtomicBool::new(false),
            growth: Mutex::default(),
        }
    }

    /// Returns whether the estimate of the growth needs a new size.
    pub(crate) fn wants_size(&self, at: TimestampMs) -> bool {
        self.growth.lock().wants_sample(at)
    }

    /// Records the total size of the logs in the dir, just after retention has run.
    pub(crate) fn record_size(&self, at: TimestampMs, bytes: u64) {
        self.growth.lock().record(at, bytes);
    }

    /// Returns the sustained growth of the logs in the dir, or `None` if there is none or it is too
    /// early to tell.
    pub fn growth_bytes_per_day(&self) -> Option<u64> {
        self.growth.lock().bytes_per_day()
    }

    /// Returns whether the dir has free space for records.
    pub fn has_space(&self) -> bool {
        self.enough.load(Ordering::Relaxed)
    }

    /// Returns whether the file system of the dir is fuller than `log.dir.usage.max.percent`
    /// allows.
    pub fn is_under_pressure(&self) -> bool {
        self.is_under_pressure.load(Ordering::Relaxed)
    }

    /// Returns whether the dir is so short of bytes or inodes that writes may stop soon.
    pub(crate) fn is_nearly_full(&self) -> bool {
        self.is_nearly_full.load(Ordering::Relaxed)
    }

    /// Returns whether the pressure on the dir is deleting records early.
    pub fn is_deleting_early(&self) -> bool {
        self.is_deleting_early.load(Ordering::Relaxed)
    }

    pub(crate) fn set_deleting_early(&self, is_deleting_early: bool) {
        self.is_deleting_early.store(is_deleting_early, Ordering::Relaxed);
    }

    /// Returns the bytes and the inodes of the dir if it is under pressure, and logs when that
    /// begins and ends.
    pub(crate) fn measure_pressure(
        &self,
        percent_max: u64,
        free_bytes_min: u64,
    ) -> Option<[Capacity; 2]> {
        let Usage { used_bytes, free_bytes, used_inodes, free_inodes } =
            self.disk.usage(&self.path).ok()?;
        let capacities = [
            Capacity { used: used_bytes, free: free_bytes, reserve: free_bytes_min, percent_max },
            Capacity {
                used: used_inodes,
                free: free_inodes,
                reserve: FREE_INODES_MIN,
                percent_max,
            },
        ];
        let is_under_pressure = capacities.iter().any(Capacity::is_under_pressure);
        let was_under_pressure = self.is_under_pressure.swap(is_under_pressure, Ordering::Relaxed);
        self.is_nearly_full
            .store(capacities.iter().any(Capacity::is_nearly_full), Ordering::Relaxed);
        self.is_deleting_early.fetch_and(is_under_pressure, Ordering::Relaxed);
        let path = self.path.display();
        if is_under_pressure && !was_under_pressure {
            info!(log_dir = %path, free_bytes, free_inodes, "a disk is under pressure: if it helps, deleted topics are purged, and topics with retention.min.ms lose their oldest records");
        } else if was_under_pressure && !is_under_pressure {
            tracing::debug!(log_dir = %path, free_bytes, "a disk is no longer under pressure");
        }
        is_under_pressure.then_some(capacities)
    }

    /// Checks whether the dir has `free_bytes_min` left, and logs when space runs low and when
    /// there is enough again. Returns whether either has just happened.
    pub(crate) fn check_free_space(&self, free_bytes_min: u64) -> bool {
        let Ok(Usage { free_bytes: free, free_inodes, .. }) = self.disk.usage(&self.path) else {
            return false;
        };
        let had_enough = self.enough.load(Ordering::Relaxed);
        let needed = |least: u64| least.saturating_add(if had_enough { 0 } else { least / 4 });
        let enough = free >= needed(free_bytes_min) && free_inodes >= needed(FREE_INODES_MIN);
        self.enough.store(enough, Ordering::Relaxed);
        let path = self.path.display();
        if had_enough && free_inodes < FREE_INODES_MIN {
            warn!(log_dir = %path, free_inodes, "the file system has run out of inodes (df -i): produce requests are refused until files are removed");
        } else if had_enough && !enough {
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
    /// The free bytes that the broker may use: none if there are no inodes left.
    pub usable: u64,
}

/// Returns the space in the file system of a log dir.
pub fn space(path: &Path) -> io::Result<Space> {
    let stats = rustix::fs::statvfs(path)?;
    let lacks_inodes = stats.f_files > 0 && stats.f_ffree < FREE_INODES_MIN + FREE_INODES_MIN / 4;
    let usable = if lacks_inodes { 0 } else { stats.f_bavail * stats.f_frsize };
    Ok(Space { total: stats.f_blocks * stats.f_frsize, usable })
}
