//! Returns freed memory to the system while memory is scarce.
//!
//! The allocator keeps freed memory for a second, because reusing it avoids page faults. Under a flood of large requests, that is more
//! than the accounts hold, and a small container has no room for it (docs/decisions/accounts.md).

use std::path::Path;
use std::time::Duration;
use std::{fs, thread};

use mimalloc as _;

const STATUS: &str = "/proc/self/status";

/// The interval between two checks while memory is plentiful.
const CALM_INTERVAL: Duration = Duration::from_millis(250);

/// The interval while it is scarce.
const SCARCE_INTERVAL: Duration = Duration::from_millis(20);

#[expect(unsafe_code, reason = "the crate mimalloc does not wrap this function")]
// SAFETY: this is the signature in mimalloc.h, and any thread may call it at any time.
unsafe extern "C" {
    safe fn mi_collect(force: bool);
}

/// Starts a thread that purges freed memory whenever the process has more than a quarter of `memory_bytes`. It ends at once on a system
/// without `/proc`.
#[expect(clippy::disallowed_methods, reason = "it must run even if all other threads are busy")]
pub(super) fn purge_when_scarce(memory_bytes: usize) {
    let purge = move || {
        while Path::new(STATUS).exists() {
            // The read fails while the process has no file descriptor left, which must not end the thread.
            let is_scarce = anonymous_bytes().is_some_and(|bytes| bytes > memory_bytes / 4);
            if is_scarce {
                mi_collect(true);
            }
            thread::sleep(if is_scarce { SCARCE_INTERVAL } else { CALM_INTERVAL });
        }
    };
    if let Err(error) = thread::Builder::new().name("allocator".into()).spawn(purge) {
        tracing::warn!(%error, "cannot start the thread that returns freed memory");
    }
}

/// Returns the resident memory that no file backs.
fn anonymous_bytes() -> Option<usize> {
    let status = fs::read_to_string(STATUS).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
    line.split_whitespace().next()?.parse::<usize>().ok()?.checked_mul(1024)
}
