//! An open file of a simulated disk, and a simulated memory map of such a file.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use protocol::ids::TimestampMs;

use super::tree::Inode;
use super::{DiskState, Fault, MemDisk, Work, eio};
use crate::disk::{DiskFile, DiskMap};
use crate::lock;

/// An open file of a [`MemDisk`].
#[derive(Debug)]
pub struct MemFile {
    /// A handle that is valid until the next power cut.
    disk: MemDisk,
    inode: Arc<Mutex<Inode>>,
    holds_lock: AtomicBool,
}

impl MemFile {
    pub(super) fn new(disk: MemDisk, inode: Arc<Mutex<Inode>>) -> Self {
        Self { disk, inode, holds_lock: false.into() }
    }

    /// Runs `operation` on the file, unless the power was cut since it was opened.
    fn with<T>(
        &self,
        operation: impl FnOnce(&mut DiskState, &Mutex<Inode>) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut state = self.disk.powered()?;
        operation(&mut state, &self.inode)
    }

    pub(in crate::disk) fn open_map(&self, len: u64, readable: u64) -> io::Result<MemMap> {
        let size = self.size()?;
        if self.disk.state().fails(Fault::Map) {
            return Err(io::Error::from_raw_os_error(libc::ENOMEM));
        }
        assert!(readable <= size, "data lies within the file");
        Ok(MemMap {
            file: Self::new(self.disk.clone(), self.inode.clone()),
            len,
            readable: readable.into(),
            allocated: size.min(len).into(),
        })
    }

    /// Writes the parts one after the other, up to `len` bytes in total.
    fn write(inode: &Mutex<Inode>, parts: &[IoSlice<'_>], mut at: u64, mut len: usize) {
        let content = &mut lock(inode).content;
        for part in parts {
            let part = &part[..part.len().min(len)];
            content.write(part, at);
            at += part.len() as u64;
            len -= part.len();
        }
    }

    fn read(&self, into: &mut [u8], at: u64) -> io::Result<usize> {
        self.with(|state, inode| {
            let is_unreadable =
                state.unreadable.is_some() && state.unreadable == lock(inode).volume;
            if state.fails(Fault::Read) || is_unreadable {
                return Err(eio());
            }
            let read = lock(inode).content.read(into, at);
            state.bytes_read += read as u64;
            Ok(read)
        })
    }
}

impl DiskFile for MemFile {
    type Map = MemMap;

    fn size(&self) -> io::Result<u64> {
        self.with(|_, inode| Ok(lock(inode).content.len()))
    }

    fn read_at(&self, into: &mut [u8], at: u64) -> io::Result<usize> {
        let read = self.read(into, at)?;
        self.with(|state, inode| {
            let was = std::mem::replace(&mut lock(inode).warm_since, state.evictions);
            if was != state.evictions {
                state.wait_for(Work::Read);
            }
            Ok(read)
        })
    }

    fn read_resident_at(&self, into: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        let warm = self.with(|state, inode| Ok(lock(inode).warm_since == state.evictions))?;
        if warm { self.read(into, at).map(Some) } else { Ok(None) }
    }

    fn write_at(&self, parts: &[IoSlice<'_>], at: u64) -> io::Result<()> {
        let len: usize = parts.iter().map(|part| part.len()).sum();
        self.with(|state, inode| {
            state.change();
            let size = lock(inode).content.len();
            let volume = lock(inode).volume;
            state.check_space(volume, (at + len as u64).saturating_sub(size))?;
            lock(inode).content.set_modified(state.now);
            if state.fails(Fault::Write) {
                Self::write(inode, parts, at, len / 2);
                return Err(eio());
            }
            Self::write(inode, parts, at, len);
            state.bytes_written += len as u64;
            Ok(())
        })
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        self.with(|state, inode| {
            state.change();
            let size = lock(inode).content.len();
            let volume = lock(inode).volume;
            state.check_space(volume, len.saturating_sub(size))?;
            lock(inode).content.resize(len.max(size), state.tree.changes);
            Ok(())
        })
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.with(|state, inode| {
            state.change();
            lock(inode).content.resize(len, state.tree.changes);
            Ok(())
        })
    }

    fn set_modified(&self, time: TimestampMs) -> io::Result<()> {
        self.with(|_, inode| {
            lock(inode).content.set_modified(time);
            Ok(())
        })
    }

    fn zero(&self, range: Range<u64>) -> io::Result<()> {
        self.with(|state, inode| {
            state.change();
            lock(inode).content.zero(range.start, range.end);
            Ok(())
        })
    }

    fn sync(&self) -> io::Result<()> {
        self.with(|state, inode| {
            state.change();
            state.wait_for(Work::Sync);
            let volume = lock(inode).volume;
            state.has_hung |= state.hung == Some(volume);
            if state.fails(Fault::Sync) || state.is_broken(volume) {
                lock(inode).content.fail_sync();
                return Err(eio());
            }
            lock(inode).content.sync();
            Ok(())
        })
    }

    fn forget_cached(&self, _range: Range<u64>) -> io::Result<()> {
        self.with(|_, inode| {
            lock(inode).content.forget_clean();
            Ok(())
        })
    }

    fn map(&self, len: u64, readable: u64) -> io::Result<Option<Arc<MemMap>>> {
        self.open_map(len, readable).map(|map| Some(Arc::new(map)))
    }

    fn try_lock(&self) -> io::Result<bool> {
        self.with(|state, inode| {
            if lock(inode).locked_in.replace(state.incarnation) == Some(state.incarnation) {
                return Ok(false);
            }
            self.holds_lock.store(true, Ordering::Relaxed);
            Ok(true)
        })
    }
}

impl Drop for MemFile {
    fn drop(&mut self) {
        if self.holds_lock.load(Ordering::Relaxed) {
            // A lock from before a power cut is already gone.
            let _ = self.with(|_, inode| {
                lock(inode).locked_in = None;
                Ok(())
            });
        }
    }
}

/// A simulated memory map of a [`MemFile`]. It asserts that callers follow the rules for a memory
/// map, and copies the data.
#[derive(Debug)]
pub struct MemMap {
    file: MemFile,
    len: u64,
    readable: AtomicU64,
    allocated: AtomicU64,
}

impl MemMap {
    /// Returns a copy of the current bytes in `range`.
    pub(in crate::disk) fn copy(&self, range: Range<u64>) -> Bytes {
        assert!(range.end <= self.readable.load(Ordering::SeqCst), "only data is read");
        let mut bytes = vec![0; (range.end - range.start) as usize];
        // The result does not matter when the power is off.
        if let Ok(read) = self.file.read(&mut bytes, range.start) {
            assert_eq!(read, bytes.len(), "a load beyond the end of the file raises SIGBUS");
        }
        bytes.into()
    }
}

impl DiskMap for MemMap {
    fn size(&self) -> u64 {
        self.len
    }

    fn readable(&self) -> u64 {
        self.readable.load(Ordering::SeqCst)
    }

    fn append(&self, at: u64, parts: &[IoSlice<'_>]) {
        let end = at + parts.iter().map(|part| part.len() as u64).sum::<u64>();
        assert!(at >= self.readable.load(Ordering::SeqCst), "readable data is never overwritten");
        assert!(
            end <= self.allocated.load(Ordering::SeqCst),
            "space is allocated before it is written"
        );
        // A store into memory cannot fail; it is just lost when the power is off.
        let _ = self.file.with(|state, inode| {
            state.change();
            let size = lock(inode).content.len();
            assert!(end <= size, "a store beyond the end of the file raises SIGBUS");
            lock(inode).content.set_modified(state.now);
            MemFile::write(inode, parts, at, (end - at) as usize);
            Ok(())
        });
        self.readable.store(end, Ordering::SeqCst);
    }

    fn publish(&self, end: u64) {
        let end = end.min(self.len);
        assert!(
            end <= self.allocated.load(Ordering::SeqCst),
            "published data lies within the file"
        );
        self.readable.fetch_max(end, Ordering::SeqCst);
    }

    fn allocated(&self, len: u64) {
        self.allocated.fetch_max(len.min(self.len), Ordering::SeqCst);
    }

    fn slice(self: Arc<Self>, range: Range<u64>) -> Bytes {
        self.copy(range)
    }

    fn is_resident(&self, _range: Range<u64>) -> bool {
        let warm = |state: &mut DiskState, inode: &Mutex<Inode>| {
            Ok(lock(inode).warm_since == state.evictions)
        };
        self.file.with(warm).unwrap_or(false)
    }

    fn populate(&self, _range: Range<u64>) {}

    fn release(&self, _range: Range<u64>) {}
}
