//! The disk calls of a thread, which another thread can watch to notice a hung disk.
//!
//! [`AnyDisk`](super::AnyDisk) counts each system call, and each write to a memory map, since that
//! may fault. Readers take slices of a map only if they are resident. Counting needs neither a
//! clock nor a lock.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

thread_local! {
    static CALLS: DiskCalls = DiskCalls(Arc::default());
}

/// The number of beginnings and ends of one thread's disk calls. It is odd during a call, because
/// calls do not nest.
#[derive(Clone, Debug)]
pub struct DiskCalls(Arc<AtomicU64>);

/// A disk call of this thread. It ends when this is dropped.
pub(super) struct Call(());

impl DiskCalls {
    /// Returns the calls of the current thread.
    pub fn of_this_thread() -> Self {
        CALLS.with(Self::clone)
    }

    /// Returns a number that identifies the call in progress, or `None` between calls.
    pub fn in_progress(&self) -> Option<u64> {
        Some(self.0.load(Ordering::Relaxed)).filter(|count| count & 1 == 1)
    }
}

impl Call {
    pub(super) fn begin() -> Self {
        count();
        Self(())
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        count();
    }
}

fn count() {
    // Only this thread writes the counter. A thread that is ending may have lost it already.
    let _ = CALLS.try_with(|DiskCalls(count)| {
        count.store(count.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_call_has_a_number_of_its_own_while_it_lasts() {
        let calls = DiskCalls::of_this_thread();
        let numbers = [(); 2].map(|()| {
            assert_eq!(calls.in_progress(), None);
            let _call = Call::begin();
            calls.in_progress().expect("a call is in progress")
        });
        assert_ne!(numbers[0], numbers[1]);
    }
}
