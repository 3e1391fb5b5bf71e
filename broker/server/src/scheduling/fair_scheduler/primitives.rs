//! The atomics, locks and services of the runtime that the scheduler uses. `tests/loom` replaces
//! this file, and compiles the scheduler's other files unchanged.

pub(super) use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, AtomicUsize};
use std::time::Duration;

pub(super) use futures::task::AtomicWaker;
pub(super) use parking_lot::MutexGuard;
pub(super) use platform::{SharedMutex, wakes};
use tokio::runtime::Handle;

pub(super) use crate::scheduling::blocking::{Slot, in_slot};

/// Runs periodic work on the runtime on which it was created. Without a runtime, it does nothing.
#[derive(Debug)]
pub(super) struct Timer(Option<Handle>);

impl Timer {
    pub(super) fn new() -> Self {
        Self(Handle::try_current().ok())
    }

    /// Calls `tick` after each `interval`, until it returns `false`.
    pub(super) fn repeat(&self, interval: Duration, tick: impl Fn() -> bool + Send + 'static) {
        let Some(runtime) = &self.0 else { return };
        wakes::record_wake();
        runtime.spawn(async move {
            loop {
                tokio::time::sleep(interval).await;
                if !tick() {
                    return;
                }
            }
        });
    }
}
