//! A simulated disk: tracks synced and unsynced data separately, and fails on demand.
//!
//! It guarantees only the contract in [`super`]. A power cut ([`MemDisk::crash`]) keeps a random
//! subset of the unsynced sectors, and a random prefix of the name changes in each directory. Each
//! file has either its old or its new length, but a length that was set before a surviving name
//! change always survives. All randomness comes from a seed, so every run can be repeated.
//!
//! Faults are not random: the test decides which operation fails and when ([`Fault`],
//! [`MemDisk::inject`]), after how many changes the power is cut ([`MemDisk::cut_power_after`]),
//! and how much space there is ([`MemDisk::set_capacity`]).
//!
//! # Slow and hanging disks
//!
//! The simulation has no clock: each call completes at once, and the disk adds up the time that a
//! device would have needed ([`MemDisk::set_latency`]). Code that runs blocking work in virtual
//! time takes the sum when the work is done ([`MemDisk::take_elapsed`]), and lets that much time
//! pass before it reports the result. A hanging disk is one with a latency of hours. If the power
//! is cut during that time, the work is durable but was never reported; if the power is cut before
//! the call, the work was never done.
//!
//! # Memory and time
//!
//! Only written pages take memory, not allocated ones. The cost of a sync, a power cut or an
//! eviction depends on what was written since the last one. A removed file's memory is freed once
//! the file is closed and its directory has been synced: until then, a power cut may restore the
//! file.

mod content;
mod fault;
mod file;
mod random;
#[cfg(test)]
mod tests;
mod tree;
mod volume;

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use protocol::ids::TimestampMs;

use random::SplitMix64;
use tree::Tree;
use volume::Volume;

use super::{DirEntry, DirSync, Disk, FileInfo, OpenMode, Usage};
use crate::lock;

pub use content::Saved;
pub use fault::{Fault, Work};
pub use file::{MemFile, MemMap};
pub use volume::DirCopy;

/// A simulated disk. Clones share the same disk, and stay valid for as long as the original handle
/// does.
#[derive(Clone, Debug, Default)]
pub struct MemDisk {
    state: Arc<Mutex<DiskState>>,
    /// The incarnation (the period between two crashes) in which this handle is valid. `None` if it
    /// survives power cuts.
    incarnation: Option<u64>,
}

/// The state of a disk, and its pending faults.
#[derive(Debug, Default)]
struct DiskState {
    tree: Tree,
    /// The pending faults, each with a countdown of operations of its kind. Each fault fires once.
    faults: Vec<(Fault, u64)>,
    /// The number of changes until the power is cut.
    changes_left: Option<u64>,
    /// The number of power cuts and process exits so far. Handles from an earlier incarnation are
    /// invalid.
    incarnation: u64,
    /// The number of times that the page cache was emptied.
    evictions: u64,
    bytes_read: u64,
    bytes_written: u64,
    read_latency: Duration,
    sync_latency: Duration,
    /// The time that the device took since the last [`MemDisk::take_elapsed`].
    waited: Duration,
    /// The maximum total size of all files.
    capacity: Option<u64>,
    /// The maximum number of files and directories.
    inodes: Option<u64>,
    volumes: Vec<Volume>,
    /// The device whose syncs hang.
    hung: Option<Option<usize>>,
    has_hung: bool,
    /// The device that fails all reads.
    unreadable: Option<usize>,
    /// The modification time for written files.
    now: TimestampMs,
}

impl MemDisk {
    /// Creates an empty disk without limits or faults.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns a handle for a process that runs until the next power cut. After [`MemDisk::crash`],
    /// every operation through it, its clones and the files that they opened fails, so that
    /// leftover tasks of a dead process cannot touch the disk of the next one.
    #[must_use]
    pub fn for_current_process(&self) -> Self {
        let incarnation = self.incarnation.unwrap_or_else(|| self.state().incarnation);
        Self { state: self.state.clone(), incarnation: Some(incarnation) }
    }

    /// Makes the `nth` operation of this kind from now on fail, once. If `nth` is 1, the next
    /// operation fails.
    pub fn inject(&self, fault: Fault, nth: u64) {
        self.state().faults.push((fault, nth));
    }

    /// Clears the pending faults.
    pub fn clear_faults(&self) {
        self.state().faults.clear();
    }

    /// Cuts the power after this number of changes: every later operation fails until
    /// [`MemDisk::crash`] or [`MemDisk::kill`].
    pub fn cut_power_after(&self, changes: u64) {
        self.state().changes_left = Some(changes);
    }

    /// Returns the number of changes so far: writes, syncs, allocations, and changes of names.
    pub fn changes(&self) -> u64 {
        self.state().tree.changes
    }

    /// Returns the number of bytes that were read so far, including those from the page cache.
    pub fn bytes_read(&self) -> u64 {
        self.state().bytes_read
    }

    /// Returns the number of bytes that were written so far, except through maps.
    pub fn bytes_written(&self) -> u64 {
        self.state().bytes_written
    }

    /// Simulates a power cut and a restart: the seed determines which unsynced data survives. Open
    /// files and the handles of [`MemDisk::for_current_process`] become invalid, and pending faults
    /// and latencies are cleared.
    pub fn crash(&self, seed: u64) {
        let mut state = self.state();
        state.tree.crash(&mut SplitMix64(seed));
        state.incarnation += 1;
        state.evictions += 1;
        state.changes_left = None;
        state.faults.clear();
        (state.read_latency, state.sync_latency, state.waited) = Default::default();
    }

    /// Simulates the end of the process: files stay as they are, synced or not. Open files and the
    /// handles of [`MemDisk::for_current_process`] become invalid, as after a power cut.
    pub fn kill(&self) {
        let mut state = self.state();
        state.incarnation += 1;
        state.changes_left = None;
    }

    /// Replaces the disk with an empty one, without limits or faults. Open files and the handles of
    /// [`MemDisk::for_current_process`] become invalid.
    pub fn replace(&self) {
        let mut state = self.state();
        let incarnation = state.incarnation + 1;
        let evictions = state.evictions + 1;
        let now = state.now;
        let volumes = std::mem::take(&mut state.volumes);
        *state = DiskState { incarnation, evictions, now, volumes, ..DiskState::default() };
    }

    /// Returns whether this handle is still valid.
    pub fn is_powered(&self) -> bool {
        self.powered().is_ok()
    }

    /// Returns the total size of all files, including allocated space.
    pub fn bytes(&self) -> u64 {
        self.state().tree.bytes(Path::new(""))
    }

    /// Returns the files of a directory, and the part of their content, that are certain to survive
    /// a power cut. More may survive.
    pub fn saved_files(&self, dir: &Path) -> Vec<(String, Saved)> {
        self.state().tree.saved_files(dir)
    }

    /// Returns the names of the subdirectories that are certain to survive a power cut.
    pub fn saved_subdirs(&self, dir: &Path) -> Vec<String> {
        self.state().tree.saved_subdirs(dir)
    }

    /// Sets the time that the device takes for each operation of this kind.
    pub fn set_latency(&self, work: Work, latency: Duration) {
        let mut state = self.state();
        match work {
            Work::Read => state.read_latency = latency,
            Work::Sync => state.sync_latency = latency,
        }
    }

    /// Returns the time that the device took since the last call. It is zero for an invalid handle.
    pub fn take_elapsed(&self) -> Duration {
        self.powered().map(|mut state| std::mem::take(&mut state.waited)).unwrap_or_default()
    }

    /// Limits the total size of all files.
    pub fn set_capacity(&self, bytes: Option<u64>) {
        self.state().capacity = bytes;
    }

    /// Sets the modification time for files that are written from now on.
    pub fn set_time(&self, now: TimestampMs) {
        self.state().now = now;
    }

    /// Flips the bits of one byte, on the disk and in memory.
    pub fn corrupt(&self, path: &Path, at: u64) -> io::Result<()> {
        let inode = self.state().tree.find_file(path)?;
        lock(&inode).content.corrupt(at);
        Ok(())
    }

    /// Empties the page cache, so that nonblocking reads find nothing.
    pub fn evict(&self) {
        self.state().evictions += 1;
    }

    fn state(&self) -> MutexGuard<'_, DiskState> {
        lock(&self.state)
    }

    /// Locks the disk for one operation. Fails if the power was cut since this handle was made.
    fn powered(&self) -> io::Result<MutexGuard<'_, DiskState>> {
        let state = self.state();
        if self.incarnation.is_some_and(|incarnation| incarnation != state.incarnation)
            || state.changes_left == Some(0)
        {
            Err(io::Error::other("the power is off"))
        } else {
            Ok(state)
        }
    }
}

impl DiskState {
    /// Counts a change that is about to be made.
    fn change(&mut self) {
        if let Some(left) = &mut self.changes_left {
            *left -= 1;
        }
        self.tree.changes += 1;
    }

    /// Returns whether a fault of this kind occurs now.
    fn fails(&mut self, kind: Fault) -> bool {
        let mut due = false;
        self.faults.retain_mut(|(fault, left)| {
            if *fault == kind {
                *left -= 1;
                due |= *left == 0;
            }
            *left > 0
        });
        due
    }

    /// Adds the device's time for an operation.
    fn wait_for(&mut self, work: Work) {
        let latency = match work {
            Work::Read => self.read_latency,
            Work::Sync => self.sync_latency,
        };
        self.waited = self.waited.saturating_add(latency);
    }

    fn check_space(&mut self, volume: Option<usize>, more: u64) -> io::Result<()> {
        if more == 0 {
            return Ok(());
        }
        if self.is_broken(volume) {
            return Err(eio());
        }
        if self.free(volume) < more || self.fails(Fault::Allocate) {
            return Err(io::Error::from_raw_os_error(libc::ENOSPC));
        }
        Ok(())
    }

    fn check_names(&mut self, path: &Path) -> io::Result<()> {
        // The fault's countdown advances even if the device is broken.
        let is_full = self.fails(Fault::Name);
        if self.is_broken(self.volume_of(path)) {
            Err(eio())
        } else if is_full {
            Err(io::Error::from_raw_os_error(libc::ENOSPC))
        } else {
            Ok(())
        }
    }

    fn check_descriptors(&mut self) -> io::Result<()> {
        if self.fails(Fault::Open) {
            Err(io::Error::from_raw_os_error(libc::EMFILE))
        } else {
            Ok(())
        }
    }
}

impl Disk for MemDisk {
    type File = MemFile;

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<MemFile> {
        let mut state = self.powered()?;
        state.check_descriptors()?;
        let inode = match (state.tree.find_file(path), mode) {
            (Ok(_), OpenMode::CreateNew) => return Err(io::ErrorKind::AlreadyExists.into()),
            (Ok(inode), _) => inode,
            (Err(error), OpenMode::Create | OpenMode::CreateNew)
                if error.kind() == io::ErrorKind::NotFound =>
            {
                state.change();
                state.check_names(path)?;
                state.check_inodes()?;
                let volume = state.volume_of(path);
                state.tree.create_file(path, state.now, state.evictions, volume)?
            }
            (Err(error), _) => return Err(error),
        };
        let disk = Self { state: self.state.clone(), incarnation: Some(state.incarnation) };
        Ok(MemFile::new(disk, inode))
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        let mut state = self.powered()?;
        state.change();
        if state.is_broken(state.volume_of(path)) {
            return Err(eio());
        }
        if state.tree.list(path).is_err() {
            state.check_inodes()?;
        }
        state.tree.create_dir(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.powered()?.tree.list(dir)
    }

    fn info(&self, path: &Path) -> io::Result<FileInfo> {
        let inode = self.powered()?.tree.find_file(path)?;
        let info = lock(&inode).content.info();
        Ok(info)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.powered()?;
        state.change();
        if state.fails(Fault::Rename) {
            return Err(eio());
        }
        state.check_names(from)?;
        state.tree.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let mut state = self.powered()?;
        state.change();
        if state.fails(Fault::Rename) || state.is_broken(state.volume_of(path)) {
            return Err(eio());
        }
        state.tree.find_file(path)?;
        state.tree.remove(path)
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        let mut state = self.powered()?;
        state.change();
        if state.tree.list(path)?.is_empty() {
            state.tree.remove(path)
        } else {
            Err(io::ErrorKind::DirectoryNotEmpty.into())
        }
    }

    fn open_dir(&self, dir: &Path) -> io::Result<DirSync> {
        self.powered()?.check_descriptors()?;
        let disk = self.clone();
        let dir = dir.to_owned();
        Ok(Box::new(move || {
            let mut state = disk.powered()?;
            let volume = state.volume_of(&dir);
            state.change();
            state.wait_for(Work::Sync);
            state.has_hung |= state.hung == Some(volume);
            if state.fails(Fault::SyncDir) || state.is_broken(volume) {
                Err(eio())
            } else {
                state.tree.sync_dir(&dir)
            }
        }))
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        let state = self.powered()?;
        Ok(state.free(state.volume_of(dir)))
    }

    fn usage(&self, dir: &Path) -> io::Result<Usage> {
        Ok(self.powered()?.usage(dir))
    }

    /// Always true, so that simulations exercise the code that handles memory pressure.
    fn is_memory_short(&self) -> bool {
        true
    }
}

fn eio() -> io::Error {
    io::Error::from_raw_os_error(libc::EIO)
}
