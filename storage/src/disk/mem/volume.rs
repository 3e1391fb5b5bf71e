//! Volumes: devices of a simulated machine that fill up, break or are restored independently.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::tree::Copied;
use super::{DiskState, MemDisk};
use crate::disk::Usage;

/// A mounted device.
#[derive(Debug)]
pub(super) struct Volume {
    at: PathBuf,
    /// The maximum total size of its files.
    capacity: Option<u64>,
    /// True if the device no longer accepts writes. Data in memory can still be read and written.
    is_broken: bool,
}

/// The content of a directory at some point, as in a backup or a snapshot of its device.
#[derive(Clone, Debug)]
pub struct DirCopy(Copied);

impl MemDisk {
    /// Mounts a separate device, which holds everything that is created below `at` from now on.
    pub fn mount(&self, at: &Path) {
        self.state().volumes.push(Volume { at: at.into(), capacity: None, is_broken: false });
    }

    /// Limits the free space of the device mounted at `at`.
    pub fn set_free_bytes(&self, at: &Path, free_bytes: Option<u64>) {
        let mut state = self.state();
        let capacity = free_bytes.map(|free_bytes| state.tree.bytes(at) + free_bytes);
        state.mounted(at).capacity = capacity;
    }

    /// Limits the number of files and directories that can still be created, on all devices
    /// together.
    pub fn set_free_inodes(&self, free: Option<u64>) {
        let mut state = self.state();
        state.inodes = free.map(|free| state.tree.inodes() + free);
    }

    /// Breaks or repairs the device mounted at `at`. While it is broken, allocations, name changes
    /// and syncs fail with EIO, and the data that they should have saved is lost.
    pub fn set_broken(&self, at: &Path, is_broken: bool) {
        self.state().mounted(at).is_broken = is_broken;
    }

    /// Makes every sync hang on the device mounted at `at`, or on the root device. See
    /// [`MemDisk::take_hang`].
    pub fn hang(&self, at: Option<&Path>) {
        let mut state = self.state();
        state.hung = Some(at.and_then(|at| state.volume_of(at)));
    }

    /// Returns several minutes if a sync has hung since the last call, and zero otherwise.
    pub fn take_hang(&self) -> Duration {
        let has_hung = self.powered().is_ok_and(|mut state| std::mem::take(&mut state.has_hung));
        Duration::from_secs(if has_hung { 300 } else { 0 })
    }

    /// Makes every read from the device mounted at `at` fail with EIO, and empties the page cache.
    pub fn fail_reads(&self, at: &Path) {
        let mut state = self.state();
        state.unreadable = state.volume_of(at);
        state.evictions += 1;
    }

    /// Repairs all devices that are broken, hang or fail reads.
    pub fn repair_devices(&self) {
        let mut state = self.state();
        state.hung = None;
        state.has_hung = false;
        state.unreadable = None;
        for volume in state.volumes.iter_mut() {
            volume.is_broken = false;
        }
    }

    /// Copies a directory as it is visible now.
    pub fn copy(&self, directory: &Path) -> Option<DirCopy> {
        self.state().tree.copy(directory).map(DirCopy)
    }

    /// Durably replaces a directory with a copy, or removes it. Call this only while no process
    /// runs.
    pub fn restore(&self, directory: &Path, copy: Option<&DirCopy>) {
        self.state().tree.restore(directory, copy.map(|copy| &copy.0));
    }
}

impl DiskState {
    fn mounted(&mut self, at: &Path) -> &mut Volume {
        self.volumes.iter_mut().find(|volume| volume.at == at).expect("a device is mounted there")
    }

    /// Returns the device of a path, or `None` for the root device.
    pub(super) fn volume_of(&self, path: &Path) -> Option<usize> {
        self.volumes.iter().position(|volume| path.starts_with(&volume.at))
    }

    pub(super) fn is_broken(&self, volume: Option<usize>) -> bool {
        volume.is_some_and(|number| self.volumes[number].is_broken)
    }

    /// Returns the usage of the device of a path. Inodes are counted only if they are limited.
    pub(super) fn usage(&self, path: &Path) -> Usage {
        let volume = self.volume_of(path);
        let used_inodes = self.inodes.map_or(0, |_| self.tree.inodes());
        Usage {
            used_bytes: self.tree.bytes(volume.map_or(Path::new(""), |at| &self.volumes[at].at)),
            free_bytes: self.free(volume),
            used_inodes,
            free_inodes: self.inodes.map_or(u64::MAX, |most| most.saturating_sub(used_inodes)),
        }
    }

    pub(super) fn check_inodes(&self) -> io::Result<()> {
        if self.inodes.is_some_and(|most| self.tree.inodes() >= most) {
            Err(io::Error::from_raw_os_error(libc::ENOSPC))
        } else {
            Ok(())
        }
    }

    /// Returns the number of bytes that can still be allocated on a device.
    pub(super) fn free(&self, volume: Option<usize>) -> u64 {
        let left = |capacity: Option<u64>, at: &Path| {
            capacity.map_or(u64::MAX, |most| most.saturating_sub(self.tree.bytes(at)))
        };
        let all = left(self.capacity, Path::new(""));
        let own = volume.map(|number| &self.volumes[number]);
        own.map_or(all, |volume| all.min(left(volume.capacity, &volume.at)))
    }
}
