//! Segmented, memory-mapped, append-only logs in Kafka's own file formats.
//!
//! `storage` writes and reads the records of one partition on one disk. It is deterministic: all IO
//! goes through an injected [`disk::Disk`], time is an argument, and there are no threads.
//! Operations that may block are documented as such, and the caller runs them where blocking is
//! allowed.

pub mod checkpoint;
pub mod compact;
pub mod dir;
pub mod disk;
pub mod files;
pub mod journal;
pub mod log;
mod map;
pub mod producer;
pub mod remote;
pub mod segment;

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks a mutex, and ignores poisoning.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
