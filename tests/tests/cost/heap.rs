//! An allocator that counts the memory and the allocations of all threads, except those that opt
//! out.
//!
//! Rust's allocations go to mimalloc, as in the broker's binary. So `malloc` sees only those of C
//! libraries, such as the contexts of zstd, and counts them too.

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicIsize, AtomicUsize};

use mimalloc::MiMalloc;

/// The size of the buffer that a connection takes for each attempt to read, and releases if nothing
/// has arrived.
const RECEIVE_BUFFER: isize = 16 << 10;

static HELD: AtomicIsize = AtomicIsize::new(0);
static PEAK: AtomicIsize = AtomicIsize::new(0);
static ALLOCATIONS: AtomicUsize = AtomicUsize::new(0);
static ALLOCATED: AtomicUsize = AtomicUsize::new(0);

/// The counters of one thread, in bytes, and whether it adds to those of the process.
struct ThreadCounters {
    is_counted: Cell<bool>,
    held: Cell<isize>,
    allocated: Cell<isize>,
}

thread_local! {
    static THREAD: ThreadCounters = const {
        ThreadCounters { is_counted: Cell::new(true), held: Cell::new(0), allocated: Cell::new(0) }
    };
}

/// Stops counting this thread, so that a test's own requests do not count as the broker's memory.
pub(crate) fn ignore_this_thread() {
    THREAD.with(|thread| thread.is_counted.set(false));
}

/// Returns the bytes that are allocated now. Only differences are meaningful.
pub(crate) fn held() -> isize {
    HELD.load(Relaxed)
}

/// Returns the bytes that this thread has allocated and not freed. Only differences are meaningful.
pub(crate) fn held_by_this_thread() -> isize {
    THREAD.with(|thread| thread.held.get())
}

/// Returns the bytes that this thread has allocated, including those that it has freed since.
pub(crate) fn allocated_by_this_thread() -> isize {
    THREAD.with(|thread| thread.allocated.get())
}

/// Returns the most bytes that were allocated since the last call.
pub(crate) fn take_peak() -> isize {
    PEAK.swap(held(), Relaxed)
}

/// Returns the number of allocations so far.
pub(crate) fn allocations() -> usize {
    ALLOCATIONS.load(Relaxed)
}

/// Returns the bytes that were allocated so far, including those that were freed since. It leaves
/// out receive buffers, because the scheduler decides how many of them fall between a request and
/// its response.
pub(crate) fn allocated() -> usize {
    ALLOCATED.load(Relaxed)
}

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// Counts a change of the heap's size. This code is not optimised, and its time counts against the
/// broker's limit for a request, so it touches only the counters that change.
fn count(bytes: isize) {
    let is_counted = THREAD.with(|thread| {
        thread.held.set(thread.held.get() + bytes);
        if bytes > 0 {
            thread.allocated.set(thread.allocated.get() + bytes);
        }
        thread.is_counted.get()
    });
    if !is_counted {
        return;
    }
    let held = HELD.fetch_add(bytes, Relaxed) + bytes;
    if bytes > 0 {
        if held > PEAK.load(Relaxed) {
            PEAK.fetch_max(held, Relaxed);
        }
        ALLOCATIONS.fetch_add(1, Relaxed);
        if bytes != RECEIVE_BUFFER {
            ALLOCATED.fetch_add(bytes.cast_unsigned(), Relaxed);
        }
    }
}

#[expect(unsafe_code, reason = "an allocator's trait is unsafe to implement")]
// SAFETY: forwards every call to mimalloc with the same arguments, and otherwise only updates
// counters.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed());
        // SAFETY: forwarded; the caller upholds the contract.
        unsafe { MiMalloc.alloc(layout) }
    }

    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        count(-layout.size().cast_signed());
        // SAFETY: forwarded; the caller upholds the contract.
        unsafe { MiMalloc.dealloc(memory, layout) }
    }

    unsafe fn realloc(&self, memory: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(size.cast_signed() - layout.size().cast_signed());
        // SAFETY: forwarded; the caller upholds the contract.
        unsafe { MiMalloc.realloc(memory, layout, size) }
    }
}

/// Replaces glibc's `malloc` in this executable. It does not add to the memory that is held,
/// because `free` is not told the size.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[expect(unsafe_code, reason = "replaces a function of the C library")]
// SAFETY: has the signature of `malloc`, and returns memory of glibc, which `free` expects.
#[unsafe(no_mangle)]
unsafe extern "C" fn malloc(size: usize) -> *mut libc::c_void {
    unsafe extern "C" {
        safe fn __libc_malloc(size: usize) -> *mut libc::c_void;
    }
    if THREAD.with(|thread| thread.is_counted.get()) {
        ALLOCATIONS.fetch_add(1, Relaxed);
        ALLOCATED.fetch_add(size, Relaxed);
    }
    __libc_malloc(size)
}
