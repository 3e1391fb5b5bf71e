//! Open files: a cache of file descriptors and memory maps, with a limit on the number of each.
//!
//! A process may have far more segments than it can keep open or mapped. Each segment therefore
//! owns a `Slot`, which opens the file on demand, and may be emptied when the file is not in use.
//! Users of a file hold an `Arc` of it, and a file in use is never closed. This matters for
//! writers: a file with unsynced bytes must stay open until it is synced, because a write-back
//! error is reported only to descriptors that were open when it happened.
//!
//! The clock algorithm chooses the files to close: slots form a ring, and a recently used one
//! gets a second chance. The budget is soft: if all files are in use, another one is opened.

use std::collections::VecDeque;
use std::fmt;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};

use crate::disk::{AnyDisk, AnyFile, AnyMap, Disk, DiskFile, OpenMode};
use crate::lock;

/// The type of a disk's files.
type FileOf = AnyFile;

/// Half of the maximum number of slots that one sweep of the clock's hand visits.
const SWEEP_MAX: usize = 128;

/// The number of files and maps that may be open at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// The maximum number of open segment files.
    pub files_max: usize,
    /// The maximum number of segment maps.
    pub maps_max: usize,
}

impl Default for Budget {
    /// A budget that fits Linux's usual limits for a process: 20,000 descriptors, 65,530 maps.
    fn default() -> Self {
        Self { files_max: 8_000, maps_max: 30_000 }
    }
}

/// The open files of all logs of a process. Clones share the budget.
#[derive(Debug)]
pub struct OpenFiles(Arc<Shared>);

struct Shared {
    disk: AnyDisk,
    budget: Budget,
    clock: Mutex<Clock>,
}

/// The slots with an open file or a map, oldest first.
struct Clock {
    open: VecDeque<Weak<Slot>>,
    mapped: VecDeque<Weak<Slot>>,
}

/// A file that is opened on demand.
pub(crate) struct Slot {
    files: OpenFiles,
    path: Box<Path>,
    /// True if the slot was used since the clock's hand last passed it.
    used: AtomicBool,
    state: Mutex<State>,
}

struct State {
    file: Option<Arc<FileOf>>,
    map: Option<Arc<AnyMap>>,
    /// True if the file is about to be replaced or removed. An open file can still be read, but is
    /// not opened again.
    retired: bool,
}

impl OpenFiles {
    /// Creates a cache without open files.
    pub fn new(disk: AnyDisk, budget: Budget) -> Self {
        let clock = Clock { open: VecDeque::new(), mapped: VecDeque::new() };
        Self(Arc::new(Shared { disk, budget, clock: Mutex::new(clock) }))
    }

    /// Returns the disk that holds the files.
    pub fn disk(&self) -> &AnyDisk {
        &self.0.disk
    }

    /// Returns the number of open files and maps that the cache is tracking.
    pub fn open(&self) -> (usize, usize) {
        let clock = lock(&self.0.clock);
        (clock.open.len(), clock.mapped.len())
    }

    /// Creates a closed slot for a file.
    pub(crate) fn slot(&self, path: &Path) -> Arc<Slot> {
        let state = Mutex::new(State { file: None, map: None, retired: false });
        Arc::new(Slot {
            files: self.clone(),
            path: path.into(),
            used: AtomicBool::new(false),
            state,
        })
    }

    fn opened(&self, slot: &Arc<Slot>) {
        let mut clock = lock(&self.0.clock);
        clock.open.push_back(Arc::downgrade(slot));
        sweep(&mut clock.open, self.0.budget.files_max, Slot::close_idle);
    }

    fn mapped(&self, slot: &Arc<Slot>) {
        let mut clock = lock(&self.0.clock);
        clock.mapped.push_back(Arc::downgrade(slot));
        sweep(&mut clock.mapped, self.0.budget.maps_max, Slot::unmap_idle);
    }
}

/// Moves the clock's hand until the ring is within its limit, or the hand has passed each slot
/// twice. It stops earlier in a large ring, where thousands of files may be in use until their next
/// sync.
fn sweep(ring: &mut VecDeque<Weak<Slot>>, max: usize, empty: fn(&Slot) -> Emptied) {
    let mut steps = ring.len().min(SWEEP_MAX) * 2;
    while ring.len() > max && steps > 0 {
        steps -= 1;
        let Some(weak) = ring.pop_front() else { return };
        let Some(slot) = weak.upgrade() else { continue };
        if slot.used.swap(false, Ordering::Relaxed) || empty(&slot) == Emptied::InUse {
            ring.push_back(weak);
        }
    }
}

/// The result of an attempt to empty a slot.
#[derive(PartialEq, Eq)]
enum Emptied {
    Done,
    InUse,
}

impl Slot {
    /// Returns the file, and opens it if necessary. It stays open while the caller holds it.
    pub(crate) fn file(self: &Arc<Self>) -> io::Result<Arc<FileOf>> {
        let mut state = lock(&self.state);
        if !self.used.load(Ordering::Relaxed) {
            self.used.store(true, Ordering::Relaxed);
        }
        if let Some(file) = &state.file {
            return Ok(file.clone());
        }
        if state.retired {
            return Err(io::ErrorKind::NotFound.into());
        }
        let file = Arc::new(self.files.disk().open(&self.path, OpenMode::Write)?);
        state.file = Some(file.clone());
        // This cannot deadlock: the clock only tries to lock other slots, and never waits for them.
        self.files.opened(self);
        Ok(file)
    }

    /// Returns the file if it is open.
    pub(crate) fn file_if_open(&self) -> Option<Arc<FileOf>> {
        lock(&self.state).file.clone()
    }

    /// Returns the map if there is one.
    pub(crate) fn map(&self) -> Option<Arc<AnyMap>> {
        let map = lock(&self.state).map.clone();
        if map.is_some() && !self.used.load(Ordering::Relaxed) {
            self.used.store(true, Ordering::Relaxed);
        }
        map
    }

    /// Maps the file's first `len` bytes, of which `readable` are data. Returns `None` if the file
    /// cannot be mapped.
    pub(crate) fn make_map(
        self: &Arc<Self>,
        len: u64,
        readable: u64,
    ) -> io::Result<Option<Arc<AnyMap>>> {
        let file = self.file()?;
        let mut state = lock(&self.state);
        if let Some(map) = &state.map {
            return Ok(Some(map.clone()));
        }
        let map = file.map(len, readable)?;
        if let Some(map) = &map {
            state.map = Some(map.clone());
            self.files.mapped(self);
        }
        Ok(map)
    }

    /// Removes the map from the slot, and returns it. Slices of it stay valid.
    pub(crate) fn take_map(&self) -> Option<Arc<AnyMap>> {
        lock(&self.state).map.take()
    }

    /// Sets whether the file is about to be replaced. A retired file that is not open cannot be
    /// opened (`NotFound`).
    pub(crate) fn set_retired(&self, retired: bool) {
        lock(&self.state).retired = retired;
    }

    /// Removes the file and the map from the slot. Users that hold them can continue to use them.
    pub(crate) fn close(&self) {
        let mut state = lock(&self.state);
        state.file = None;
        state.map = None;
    }

    fn close_idle(&self) -> Emptied {
        let Ok(mut state) = self.state.try_lock() else { return Emptied::InUse };
        match &state.file {
            Some(file) if Arc::strong_count(file) > 1 => Emptied::InUse,
            _ => {
                state.file = None;
                Emptied::Done
            }
        }
    }

    fn unmap_idle(&self) -> Emptied {
        let Ok(mut state) = self.state.try_lock() else { return Emptied::InUse };
        match &state.map {
            Some(map) if Arc::strong_count(map) > 1 => Emptied::InUse,
            _ => {
                state.map = None;
                Emptied::Done
            }
        }
    }
}

impl Clone for OpenFiles {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let clock = lock(&self.clock);
        f.debug_struct("OpenFiles")
            .field("budget", &self.budget)
            .field("open", &clock.open.len())
            .field("mapped", &clock.mapped.len())
            .finish()
    }
}

impl fmt::Debug for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Slot").field(&self.path).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;
    use crate::disk::MemDisk;

    fn slots(files: &OpenFiles, count: usize) -> Vec<Arc<Slot>> {
        let path = |number: usize| PathBuf::from(format!("{number}"));
        (0..count)
            .map(|number| {
                files.disk().open(&path(number), OpenMode::CreateNew).expect("made");
                files.slot(&path(number))
            })
            .collect()
    }

    #[test]
    fn the_budget_closes_only_files_that_were_not_used_recently() {
        let files = OpenFiles::new(MemDisk::new().any(), Budget { files_max: 2, maps_max: 2 });
        let slots = slots(&files, 4);
        let held = slots[0].file().expect("opened");
        for slot in &slots {
            slot.file().expect("opened");
        }
        assert!(slots[0].file_if_open().is_some(), "held");
        assert!(slots[3].file_if_open().is_some(), "the newest");
        assert_eq!(files.open().0, 2);
        drop(held);
        slots[1].file().expect("opens again");
        assert_eq!(files.open().0, 2);
    }

    #[test]
    fn files_in_use_may_exceed_the_budget() {
        let files = OpenFiles::new(MemDisk::new().any(), Budget { files_max: 1, maps_max: 1 });
        let slots = slots(&files, 3);
        let held: Vec<_> = slots.iter().map(|slot| slot.file().expect("opened")).collect();
        assert_eq!(files.open().0, held.len());
    }
}
