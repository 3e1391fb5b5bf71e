//! Returns freed memory to the system while memory is scarce.
//!
//! The allocator keeps freed memory for a second, because reusing it avoids page faults. Under a
//! flood of large requests, that is more than the memory pools hold, and exceeds the limit of a
//! small container (docs/internals/memory-pools.md).

use std::ffi::{c_int, c_long};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::thread;
use std::time::Duration;

use mimalloc as _;

/// The memory of this process, in pages: its size, the resident part, and the part of that which
/// files back.
const STATM: &str = "/proc/self/statm";

/// The interval between two checks while memory is plentiful.
const NORMAL_INTERVAL: Duration = Duration::from_millis(250);

/// The interval while it is scarce.
const SCARCE_INTERVAL: Duration = Duration::from_millis(20);

/// `mi_option_purge_delay` in mimalloc.h: the milliseconds for which freed memory is kept.
const PURGE_DELAY: c_int = 15;

/// `mi_option_arena_purge_mult` in mimalloc.h: the factor of that delay for large blocks.
const ARENA_PURGE_MULT: c_int = 24;

#[expect(unsafe_code, reason = "no crate wraps these functions in a way that we can use")]
// SAFETY: these are the signatures in mimalloc.h and unistd.h, and any thread may call them at any
// time. An option is one aligned word, and either of its values is valid for a concurrent reader.
unsafe extern "C" {
    safe fn mi_collect(force: bool);
    safe fn mi_thread_init();
    safe fn mi_option_get(option: c_int) -> c_long;
    safe fn mi_option_set(option: c_int, value: c_long);
    /// The function of rustix asks the kernel for the address of the vDSO, and crashes under
    /// Valgrind, which unmaps that.
    safe fn getpagesize() -> c_int;
}

/// Starts a thread that purges freed memory whenever the process has more than a quarter of
/// `memory_bytes`. Above half of it, each thread purges what it frees. No thread is started on a
/// system without `/proc`.
#[expect(clippy::disallowed_methods, reason = "it must run even if all other threads are busy")]
pub(super) fn purge_when_scarce(memory_bytes: usize) {
    // With the default of 4, the memory of a burst would stay for four seconds.
    mi_option_set(ARENA_PURGE_MULT, 1);
    // The file stays open, because the process may have no descriptor left when memory is scarce.
    let Ok(statm) = File::open(STATM) else { return };
    let purge = move || {
        // `mi_collect` does nothing on a thread without a heap, and this one never allocates.
        mi_thread_init();
        let normal_delay = mi_option_get(PURGE_DELAY);
        loop {
            let used_bytes = anonymous_bytes(&statm).unwrap_or(0);
            let is_scarce = used_bytes > memory_bytes / 4;
            if is_scarce {
                mi_collect(true);
            }
            // A block that is reused before its purge stays resident, even if little of it is used.
            // Purging at once prevents that, but costs a page fault for each page of a request.
            let delay = if used_bytes > memory_bytes / 2 { 0 } else { normal_delay };
            mi_option_set(PURGE_DELAY, delay);
            thread::sleep(if is_scarce { SCARCE_INTERVAL } else { NORMAL_INTERVAL });
        }
    };
    if let Err(error) = thread::Builder::new().name("allocator".into()).spawn(purge) {
        tracing::warn!(%error, "cannot start the thread that returns freed memory");
    }
}

/// Returns the resident memory that no file backs.
fn anonymous_bytes(statm: &File) -> Option<usize> {
    let mut line = [0; 160];
    let len = statm.read_at(&mut line, 0).ok()?;
    let mut pages = std::str::from_utf8(&line[..len]).ok()?.split_whitespace().skip(1);
    let resident: usize = pages.next()?.parse().ok()?;
    let backed: usize = pages.next()?.parse().ok()?;
    resident.checked_sub(backed)?.checked_mul(usize::try_from(getpagesize()).ok()?)
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::alloc::{GlobalAlloc, Layout};

    use mimalloc::MiMalloc;

    use super::*;

    #[test]
    fn each_read_of_the_open_file_sees_the_current_memory() {
        let statm = File::open(STATM).expect("the file");
        assert!(anonymous_bytes(&statm).is_some());
        let held = std::hint::black_box(vec![1_u8; 64 << 20]);
        assert!(anonymous_bytes(&statm) >= Some(held.len()));
    }

    /// Returns whether the page at this address is in memory (bit 63 of its entry in `pagemap`).
    fn is_resident(address: usize) -> bool {
        let pagemap = File::open("/proc/self/pagemap").expect("the file");
        let page = address as u64 / u64::try_from(getpagesize()).expect("a positive size");
        let mut entry = [0; 8];
        pagemap.read_exact_at(&mut entry, page * 8).expect("an entry");
        u64::from_ne_bytes(entry) >> 63 == 1
    }

    /// Fills a large block of mimalloc, frees it, and returns an address in it.
    #[expect(unsafe_code, reason = "the test executable has another global allocator")]
    fn freed_block() -> usize {
        let layout = Layout::new::<[u8; 8 << 20]>();
        // SAFETY: the layout is not empty. The block is written within its size, and freed once.
        unsafe {
            let block = MiMalloc.alloc(layout);
            assert!(!block.is_null());
            block.write_bytes(1, layout.size());
            MiMalloc.dealloc(block, layout);
            block.addr() + layout.size() / 2
        }
    }

    #[expect(clippy::disallowed_methods, reason = "it waits for a thread of the system")]
    fn wait_until(what: &str, condition: impl Fn() -> bool) {
        for _ in 0..1_000 {
            if condition() {
                return;
            }
            thread::sleep(SCARCE_INTERVAL);
        }
        panic!("timed out waiting until {what}");
    }

    /// No other test of this executable uses mimalloc, so nothing else purges the blocks.
    #[test]
    fn freed_memory_is_purged_while_memory_is_scarce() {
        let earlier = freed_block();
        assert!(is_resident(earlier), "by default, the allocator keeps freed memory");
        assert_eq!(mi_option_get(ARENA_PURGE_MULT), 4, "the option has kept its number");

        purge_when_scarce(0);
        wait_until("the earlier block is purged", || !is_resident(earlier));
        wait_until("the delay is removed", || mi_option_get(PURGE_DELAY) == 0);
        assert!(!is_resident(freed_block()), "a later block is purged at once");
    }
}
