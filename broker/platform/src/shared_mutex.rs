//! A mutex that a whole broker or log dir shares. On a large machine, requests would queue for it,
//! so a test counts how often they take one.

use std::cell::Cell;

use parking_lot::{Mutex, MutexGuard};

thread_local! {
    static TAKEN: Cell<u64> = const { Cell::new(0) };
}

/// A mutex whose acquisitions are counted by [`shared_locks_taken`].
#[derive(Debug, Default)]
pub struct SharedMutex<T>(Mutex<T>);

impl<T> SharedMutex<T> {
    /// Creates an unlocked mutex.
    pub fn new(value: T) -> Self {
        Self(Mutex::new(value))
    }

    /// Waits for the lock.
    pub fn lock(&self) -> MutexGuard<'_, T> {
        count();
        self.0.lock()
    }
}

/// Returns how often this thread has locked a [`SharedMutex`], or the value of a [watch
/// channel](crate::watch).
pub fn shared_locks_taken() -> u64 {
    TAKEN.get()
}

pub(crate) fn count() {
    TAKEN.set(TAKEN.get() + 1);
}
