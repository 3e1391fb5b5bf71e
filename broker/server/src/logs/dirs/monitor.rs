//! The disk monitor: notices a hung disk, and limits the threads that it can take with it (docs/decisions/partial-failures.md).
//!
//! A hung disk reports no error. Appends, probes and cold reads therefore register here, and a log dir hangs while one of them is
//! older than the broker session timeout. Nothing else may register: a request could prolong a computation, or the wait for a lock
//! or a thread, and so make a healthy disk look hung.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use crate::scheduling::blocking::step_aside;

/// The time for which a thread waits for a lock before it steps aside.
const INLINE_WAIT: Duration = Duration::from_millis(10);
/// The interval at which a waiting thread checks the disk.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The number of network threads that appends cannot block.
const SPARE_THREADS: usize = 2;

/// The time for which a thread waits for a lock whose holder may be stuck on a disk.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Patience {
    /// A few milliseconds, for work that another thread can take over.
    None,
    /// One second, for work that concerns other log dirs too.
    Brief,
    /// As long as a disk takes to count as hung, for requests.
    UntilHung,
    /// Forever, for work that concerns only this log dir, and must not be skipped.
    Endless,
}

/// The monitors of all log dirs, in their order. A partition may move to any of them.
pub(crate) type Monitors = Arc<[Arc<DiskMonitor>]>;

/// The operations in progress on a log dir.
#[derive(Debug)]
pub(crate) struct DiskMonitor {
    /// Their start times, oldest first.
    operations: Mutex<Vec<Instant>>,
    timeout: Duration,
    /// The number of concurrent appends that may run without stepping aside.
    inline_max: usize,
}

/// An operation in progress. It ends when this is dropped.
pub(crate) struct Operation<'a> {
    all: &'a Mutex<Vec<Instant>>,
    began: Instant,
    /// The number of older operations at that time.
    older: usize,
}

impl DiskMonitor {
    /// Creates the monitor of one of `log_dirs` dirs, on a broker with this many network threads.
    pub(crate) fn new(log_dirs: usize, timeout: Duration, threads: usize) -> Self {
        // A blocked thread also holds the last task that it has woken, which may serve another log dir.
        let inline_max = if log_dirs == 1 { threads.saturating_sub(SPARE_THREADS) } else { 0 };
        Self { operations: Mutex::default(), timeout, inline_max }
    }

    /// Starts timing system calls. Code outside `logs` can only time an append, with [`Self::write`].
    pub(in crate::logs) fn begin(&self) -> Operation<'_> {
        let all = &self.operations;
        let began = Instant::now();
        let mut times = all.lock();
        times.push(began);
        Operation { all, began, older: times.len() - 1 }
    }

    /// Returns whether an operation is in progress.
    pub(crate) fn is_busy(&self) -> bool {
        !self.operations.lock().is_empty()
    }

    pub(crate) fn is_hung(&self) -> bool {
        self.is_stuck_for(self.timeout)
    }

    fn is_stuck_for(&self, time: Duration) -> bool {
        self.operations.lock().first().is_some_and(|began| began.elapsed() >= time)
    }

    /// Runs a write to the page cache, which blocks only if the disk is stuck.
    pub(crate) fn write<T>(&self, write: impl FnOnce() -> T) -> T {
        let operation = self.begin();
        if operation.older < self.inline_max { write() } else { step_aside(write) }
    }

    /// Takes a lock that is held during such writes. Returns `None` once the wait is too long, or the disk has been stuck for that long.
    pub(crate) fn lock<'a, T>(
        &self,
        mutex: &'a Mutex<T>,
        patience: Patience,
    ) -> Option<MutexGuard<'a, T>> {
        let limit = match patience {
            Patience::None => return mutex.try_lock_for(INLINE_WAIT),
            Patience::Brief => Duration::from_secs(1),
            Patience::UntilHung => self.timeout,
            Patience::Endless => Duration::MAX,
        };
        let guard = mutex.try_lock();
        if guard.is_some() || self.is_stuck_for(limit) {
            return guard;
        }
        mutex.try_lock_for(INLINE_WAIT).or_else(|| {
            let began = Instant::now();
            let attempts =
                (0_u64..).take_while(|_| began.elapsed() < limit && !self.is_stuck_for(limit));
            step_aside(|| attempts.into_iter().find_map(|_| mutex.try_lock_for(CHECK_INTERVAL)))
        })
    }
}

impl Drop for Operation<'_> {
    fn drop(&mut self) {
        let mut times = self.all.lock();
        if let Some(at) = times.iter().position(|began| *began == self.began) {
            times.remove(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_wait_for_a_lock_ends_but_does_not_make_the_disk_hang() {
        let monitor = DiskMonitor::new(1, Duration::from_millis(1), 8);
        let mutex = Mutex::new(());
        let _held = mutex.lock();
        std::thread::scope(|scope| {
            let waiter = scope.spawn(|| monitor.lock(&mutex, Patience::Brief).is_none());
            while !waiter.is_finished() {
                assert!(!monitor.is_hung());
                std::thread::yield_now();
            }
            assert!(waiter.join().expect("it does not panic"));
        });
    }
}
