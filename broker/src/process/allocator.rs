//! Returns freed memory to the system while memory is scarce.
//!
//! The allocator keeps freed memory for a second, because reusing it avoids page faults. Under a
//! flood of large requests, that is more than the memory pools hold, and exceeds the limit of a
//! small container (docs/internals/memory-pools.md).

use std::ffi::c_int;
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

#[expect(unsafe_code, reason = "no crate wraps these functions in a way that we can use")]
// SAFETY: these are the signatures in mimalloc.h and unistd.h, and any thread may call them at any
// time.
unsafe extern "C" {
    safe fn mi_collect(force: bool);
    /// The function of rustix asks the kernel for the address of the vDSO, and crashes under
    /// Valgrind, which unmaps that.
    safe fn getpagesize() -> c_int;
}

/// Starts a thread that purges freed memory whenever the process has more than a quarter of
/// `memory_bytes`. It does nothing on a system without `/proc`.
#[expect(clippy::disallowed_methods, reason = "it must run even if all other threads are busy")]
pub(super) fn purge_when_scarce(memory_bytes: usize) {
    // The file stays open, because the process may have no descriptor left when memory is scarce.
    let Ok(statm) = File::open(STATM) else { return };
    let purge = move || {
        loop {
            let is_scarce = anonymous_bytes(&statm).is_some_and(|bytes| bytes > memory_bytes / 4);
            if is_scarce {
                mi_collect(true);
            }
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
    use super::*;

    #[test]
    fn each_read_of_the_open_file_sees_the_current_memory() {
        let statm = File::open(STATM).expect("the file");
        assert!(anonymous_bytes(&statm).is_some());
        let held = std::hint::black_box(vec![1_u8; 64 << 20]);
        assert!(anonymous_bytes(&statm) >= Some(held.len()));
    }
}
