//! An allocator that counts the memory and the allocations of all threads, except those that opt out.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicIsize, AtomicUsize};

/// The size of the buffer that a connection takes for each attempt to read, and releases if nothing has arrived.
const RECEIVE_BUFFER: isize = 16 << 10;

static HELD: AtomicIsize = AtomicIsize::new(0);
static PEAK: AtomicIsize = AtomicIsize::new(0);
static ALLOCATIONS: AtomicUsize = AtomicUsize::new(0);
static ALLOCATED: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static IS_COUNTED: Cell<bool> = const { Cell::new(true) };
    static OWN: Cell<isize> = const { Cell::new(0) };
    static OWN_TOTAL: Cell<isize> = const { Cell::new(0) };
}

/// Stops counting this thread, so that a test's own requests do not count as the broker's memory.
pub(crate) fn ignore_this_thread() {
    IS_COUNTED.set(false);
}

/// Returns the bytes that are allocated now. Only differences are meaningful.
pub(crate) fn held() -> isize {
    HELD.load(Relaxed)
}

/// Returns the bytes that this thread has allocated and not freed. Only differences are meaningful.
pub(crate) fn held_by_this_thread() -> isize {
    OWN.get()
}

/// Returns the bytes that this thread has allocated, including those that it has freed since.
pub(crate) fn allocated_by_this_thread() -> isize {
    OWN_TOTAL.get()
}

/// Returns the most bytes that were allocated since the last call.
pub(crate) fn take_peak() -> isize {
    PEAK.swap(held(), Relaxed)
}

/// Returns the number of allocations so far.
pub(crate) fn allocations() -> usize {
    ALLOCATIONS.load(Relaxed)
}

/// Returns the bytes that were allocated so far, including those that were freed since. It leaves out receive buffers, because the
/// scheduler decides how many of them fall between a request and its response.
pub(crate) fn allocated() -> usize {
    ALLOCATED.load(Relaxed)
}

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

fn count(bytes: isize) {
    OWN.set(OWN.get() + bytes);
    OWN_TOTAL.set(OWN_TOTAL.get() + bytes.max(0));
    if IS_COUNTED.get() {
        PEAK.fetch_max(HELD.fetch_add(bytes, Relaxed) + bytes, Relaxed);
        ALLOCATIONS.fetch_add(usize::from(bytes > 0), Relaxed);
        if bytes != RECEIVE_BUFFER {
            ALLOCATED.fetch_add(bytes.max(0).unsigned_abs(), Relaxed);
        }
    }
}

#[expect(unsafe_code, reason = "an allocator's trait is unsafe to implement")]
// SAFETY: forwards every call to the system's allocator with the same arguments, and otherwise only updates counters.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed());
        // SAFETY: forwarded; the caller upholds the contract.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        count(-layout.size().cast_signed());
        // SAFETY: forwarded; the caller upholds the contract.
        unsafe { System.dealloc(memory, layout) }
    }

    unsafe fn realloc(&self, memory: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(size.cast_signed() - layout.size().cast_signed());
        // SAFETY: forwarded; the caller upholds the contract.
        unsafe { System.realloc(memory, layout, size) }
    }
}
