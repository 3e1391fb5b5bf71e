//! A shared memory map (a *window*) of a file, with one writer and many readers.
//!
//! Only this module accesses memory that belongs to a file. The unsafe code is sound for these
//! reasons:
//!
//! - **nothing below `readable` is written through the map**, so slices never change; appends
//!   assert that they start at or after it, and hold `appending` during the copy;
//! - **nothing after `allocated` is accessed**: the file's space up to that position is already
//!   allocated ([`DiskMap::allocated`]), so that neither a full disk nor the end of the file can
//!   raise SIGBUS;
//! - the owner of the file never truncates it below the end of a slice (`Segment` ensures this).
//!
//! The file may still be changed from outside the process, or through another map after a
//! truncation. Such bytes are only ever copied to a socket or to another file, never trusted.

use std::fs::File;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use memmap2::{MmapOptions, MmapRaw, UncheckedAdvice};

use crate::disk::DiskMap;
use crate::lock;

/// A window into a file of the operating system.
#[derive(Debug)]
pub struct Map {
    window: MmapRaw,
    /// The end of the data. Bytes below it are immutable. Never decreases.
    readable: AtomicU64,
    /// The length up to which the file exists and has space allocated. Never decreases;
    /// `readable ≤ allocated ≤ window`.
    allocated: AtomicU64,
    /// Held while bytes after `readable` are written.
    appending: Mutex<()>,
}

/// An owner of a map, which slices hold to keep the map alive.
pub(crate) trait HoldsMap: Send + Sync + 'static {
    /// Returns the map, which is the same one as long as the owner lives.
    fn map(&self) -> &Map;
}

/// A reader's part of a map. Keeps the map alive.
struct Slice<O> {
    owner: Arc<O>,
    range: Range<usize>,
}

impl Map {
    /// Maps `len` bytes of a file whose first `readable` bytes are data. The map may be longer than
    /// the file.
    pub(crate) fn open(file: &File, len: u64, readable: u64) -> io::Result<Self> {
        let len = usize::try_from(len.max(1)).map_err(io::Error::other)?;
        let window = MmapOptions::new().len(len).map_raw(file)?;
        let allocated = file.metadata()?.len().min(len as u64);
        assert!(readable <= allocated, "data lies within the file");
        Ok(Self {
            window,
            readable: AtomicU64::new(readable),
            allocated: AtomicU64::new(allocated),
            appending: Mutex::new(()),
        })
    }

    fn page_start(at: usize) -> usize {
        at & !(page_size() - 1)
    }
}

/// The kernel's page size. On aarch64 it is 4, 16 or 64 KiB, depending on how the kernel was built.
#[expect(unsafe_code, reason = "std and memmap2 do not expose the page size")]
fn page_size() -> usize {
    // SAFETY: sysconf has no preconditions.
    let size = unsafe { libc::sysconf(libc::_SC_PAGESIZE) };
    usize::try_from(size).expect("every kernel has a page size")
}

impl DiskMap for Map {
    fn size(&self) -> u64 {
        self.window.len() as u64
    }

    fn readable(&self) -> u64 {
        self.readable.load(Ordering::Acquire)
    }

    #[expect(unsafe_code, reason = "writes memory that no slice covers")]
    fn append(&self, at: u64, parts: &[IoSlice<'_>]) {
        let _appending = lock(&self.appending);
        let len: usize = parts.iter().map(|part| part.len()).sum();
        let end = at + len as u64;
        assert!(at >= self.readable.load(Ordering::Relaxed), "readable data is never overwritten");
        assert!(
            end <= self.allocated.load(Ordering::Relaxed),
            "space is allocated before it is written"
        );
        let mut to = usize::try_from(at).expect("lies within the window");
        for part in parts {
            // SAFETY: `to + part.len()` is at most `end ≤ allocated ≤ window.len()`, so the target
            // lies in the window and in allocated file space; it lies after `readable`, so no slice
            // covers it; and the lock excludes other appends. The parts are ordinary slices, which
            // cannot overlap memory that was never handed out.
            unsafe {
                let target = self.window.as_mut_ptr().add(to);
                std::ptr::copy_nonoverlapping(part.as_ptr(), target, part.len());
            }
            to += part.len();
        }
        self.readable.store(end, Ordering::Release);
    }

    fn publish(&self, end: u64) {
        let _appending = lock(&self.appending);
        let end = end.min(self.size());
        assert!(
            end <= self.allocated.load(Ordering::Relaxed),
            "published data lies within the file"
        );
        self.readable.fetch_max(end, Ordering::Release);
    }

    fn allocated(&self, len: u64) {
        self.allocated.fetch_max(len.min(self.size()), Ordering::Relaxed);
    }

    fn slice(self: Arc<Self>, range: Range<u64>) -> Bytes {
        slice_of(self, range)
    }

    #[expect(unsafe_code, reason = "std and memmap2 have no mincore")]
    fn is_resident(&self, range: Range<u64>) -> bool {
        let Ok(end) = usize::try_from(range.end.min(self.size())) else { return false };
        let Ok(start) = usize::try_from(range.start) else { return false };
        let start = Self::page_start(start);
        if start >= end {
            return true;
        }
        let mut pages = vec![0u8; (end - start).div_ceil(page_size())];
        // SAFETY: start is page-aligned and start..end lies in the window; `pages` has a byte for
        // each page of the range.
        let result = unsafe {
            let from = self.window.as_mut_ptr().add(start);
            libc::mincore(from.cast(), end - start, pages.as_mut_ptr().cast())
        };
        result == 0 && pages.iter().all(|page| page & 1 == 1)
    }

    #[cfg(not(target_os = "linux"))]
    fn populate(&self, _: Range<u64>) {}

    #[cfg(target_os = "linux")]
    fn populate(&self, range: Range<u64>) {
        let end = range.end.min(self.allocated.load(Ordering::Relaxed));
        let (Ok(start), Ok(end)) = (usize::try_from(range.start), usize::try_from(end)) else {
            return;
        };
        let start = Self::page_start(start);
        if start < end {
            // Older kernels do not support this. The pages are then added when they are accessed.
            let _ = self.window.advise_range(memmap2::Advice::PopulateWrite, start, end - start);
        }
    }

    #[expect(unsafe_code, reason = "it would lose the content of memory without a file")]
    fn release(&self, range: Range<u64>) {
        let end = range.end.min(self.size());
        let (Ok(start), Ok(end)) = (usize::try_from(range.start), usize::try_from(end)) else {
            return;
        };
        let start = Self::page_start(start);
        let end = Self::page_start(end);
        if start < end {
            // SAFETY: the window is shared with its file, and the page cache holds the written
            // data, where the next access finds it.
            let _ = unsafe {
                let advice = UncheckedAdvice::DontNeed;
                self.window.unchecked_advise_range(advice, start, end - start)
            };
        }
    }
}

impl HoldsMap for Map {
    fn map(&self) -> &Map {
        self
    }
}

/// Returns a slice of the owner's map that keeps the owner alive.
pub(crate) fn slice_of<O: HoldsMap>(owner: Arc<O>, range: Range<u64>) -> Bytes {
    assert!(range.start <= range.end && range.end <= owner.map().readable(), "only data is read");
    let start = usize::try_from(range.start).expect("lies within the window");
    let end = usize::try_from(range.end).expect("lies within the window");
    Bytes::from_owner(Slice { owner, range: start..end })
}

impl<O: HoldsMap> AsRef<[u8]> for Slice<O> {
    #[expect(unsafe_code, reason = "builds a slice from the mapped memory")]
    fn as_ref(&self) -> &[u8] {
        // SAFETY: the range was below `readable` when the slice was made (asserted in `slice_of`),
        // `readable` only rises and is at most the window's length, nothing below it is written
        // through this map, and `owner` always returns the same map and keeps it alive, including
        // its window.
        unsafe {
            let from = self.owner.map().window.as_ptr().add(self.range.start);
            std::slice::from_raw_parts(from, self.range.len())
        }
    }
}
