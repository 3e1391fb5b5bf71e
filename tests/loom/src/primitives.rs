//! Replaces the scheduler's `primitives.rs` with types that loom controls.

use std::sync::Arc;
use std::sync::atomic::Ordering::{self, SeqCst};
use std::task::Waker;
use std::time::Duration;

pub use loom::sync::MutexGuard;
use loom::sync::atomic::{self, fence};
pub use loom::sync::atomic::{AtomicU8, AtomicUsize};

/// Defines an atomic whose `SeqCst` stores are sequentially consistent. loom models that ordering
/// only for fences, and would otherwise report executions that cannot happen.
macro_rules! sequentially_consistent {
    ($name:ident, $value:ty) => {
        #[derive(Debug)]
        pub struct $name(atomic::$name);

        impl $name {
            pub fn new(value: $value) -> Self {
                Self(atomic::$name::new(value))
            }

            pub fn store(&self, value: $value, order: Ordering) {
                // loom does not order a plain store against a concurrent compare-and-swap.
                self.0.swap(value, order);
                if order == SeqCst {
                    fence(SeqCst);
                }
            }
        }

        impl std::ops::Deref for $name {
            type Target = atomic::$name;

            fn deref(&self) -> &Self::Target {
                &self.0
            }
        }
    };
}

sequentially_consistent!(AtomicBool, bool);
sequentially_consistent!(AtomicU64, u64);

#[derive(Debug, Default)]
pub struct SharedMutex<T>(loom::sync::Mutex<T>);

impl<T> SharedMutex<T> {
    pub fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().expect("no thread has panicked")
    }
}

/// Has the contract of the `futures` crate's type: a wake uses the last registered waker, once.
pub struct AtomicWaker(SharedMutex<Option<Waker>>);

impl AtomicWaker {
    pub fn new() -> Self {
        Self(SharedMutex::default())
    }

    pub fn register(&self, waker: &Waker) {
        *self.0.lock() = Some(waker.clone());
    }

    pub fn wake(&self) {
        let waker = self.0.lock().take();
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}

/// Never fires. A model runs the periodic check itself.
#[derive(Debug)]
pub struct Timer;

impl Timer {
    pub fn new() -> Self {
        Self
    }

    pub fn repeat(&self, _interval: Duration, _tick: impl Fn() -> bool + Send + 'static) {}
}

pub trait Slot {
    fn release(&self);
}

pub fn in_slot<T>(_slot: Arc<dyn Slot>, poll: impl FnOnce() -> T) -> T {
    poll()
}

/// These concern only tokio's own queues.
pub mod wakes {
    pub fn record_wake() {}

    pub fn wake_if_deferred(_waker: &std::task::Waker) {}
}
