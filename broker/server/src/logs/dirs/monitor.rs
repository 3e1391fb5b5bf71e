//! The disk monitor: notices a hung disk, and limits the threads that it can take with it (docs/decisions/partial-failures.md).
//!
//! A hung disk reports no error. Appends, probes and cold reads therefore register their threads here, and a log dir hangs while one of
//! these threads has been in the same [disk call](DiskCalls) for the broker session timeout. The time between calls never counts: a
//! request could prolong a computation, or the wait for a lock or a thread, and so make a healthy disk look hung.
//!
//! The threads read no clock. A call is timed from the moment at which it is first seen, and the disk watchdog looks twice a second.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use storage::disk::DiskCalls;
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
    operations: Mutex<Operations>,
    timeout: Duration,
    /// The number of concurrent appends that may run without stepping aside.
    inline_max: usize,
}

#[derive(Debug, Default)]
struct Operations {
    watched: Vec<Watched>,
    next_id: u64,
}

/// An operation, as the monitor sees it.
#[derive(Debug)]
struct Watched {
    id: u64,
    /// The calls of its thread; `None` if the whole operation stands for one call.
    calls: Option<DiskCalls>,
    /// The last call that was seen, and when it was first seen.
    seen: Option<(u64, Instant)>,
}

/// An operation in progress. It ends when this is dropped.
pub(crate) struct Operation<'a> {
    all: &'a Mutex<Operations>,
    id: u64,
    /// The number of older operations when it began.
    older: usize,
}

impl DiskMonitor {
    /// Creates the monitor of one of `log_dirs` dirs, on a broker with this many network threads.
    pub(crate) fn new(log_dirs: usize, timeout: Duration, threads: usize) -> Self {
        // A blocked thread also holds the last task that it has woken, which may serve another log dir.
        let inline_max = if log_dirs == 1 { threads.saturating_sub(SPARE_THREADS) } else { 0 };
        Self { operations: Mutex::default(), timeout, inline_max }
    }

    /// Starts timing the disk calls of this thread. Code outside `logs` can only time an append, with [`Self::write`].
    pub(in crate::logs) fn begin(&self) -> Operation<'_> {
        self.add(Some(DiskCalls::of_this_thread()), None)
    }

    /// Starts timing a wait that stands for a disk call in a simulation.
    pub(super) fn begin_simulated(&self) -> Operation<'_> {
        self.add(None, Some((0, Instant::now())))
    }

    fn add(&self, calls: Option<DiskCalls>, seen: Option<(u64, Instant)>) -> Operation<'_> {
        let mut operations = self.operations.lock();
        let id = operations.next_id;
        let older = operations.watched.len();
        operations.next_id += 1;
        operations.watched.push(Watched { id, calls, seen });
        Operation { all: &self.operations, id, older }
    }

    /// Returns whether an operation is in progress.
    pub(crate) fn is_busy(&self) -> bool {
        !self.operations.lock().watched.is_empty()
    }

    /// Looks at the calls in progress, and returns the age of the oldest.
    pub(super) fn look(&self) -> Option<Duration> {
        self.operations.lock().watched.iter_mut().filter_map(Watched::look).max()
    }

    pub(crate) fn is_hung(&self) -> bool {
        self.is_stuck_for(self.timeout)
    }

    fn is_stuck_for(&self, time: Duration) -> bool {
        self.look().is_some_and(|age| age >= time)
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

impl Watched {
    /// Returns the time since the call in progress was first seen.
    fn look(&mut self) -> Option<Duration> {
        let call = self.calls.as_ref().map_or(Some(0), DiskCalls::in_progress)?;
        let now = Instant::now();
        let since = self.seen.filter(|(seen, _)| *seen == call).map_or(now, |(_, since)| since);
        self.seen = Some((call, since));
        Some(now.duration_since(since))
    }
}

impl Drop for Operation<'_> {
    fn drop(&mut self) {
        self.all.lock().watched.retain(|watched| watched.id != self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: the validation and the index of an append were timed too.
    #[test]
    fn the_work_between_disk_calls_does_not_make_the_disk_hang() {
        let monitor = DiskMonitor::new(1, Duration::ZERO, 8);
        monitor.write(|| assert!(monitor.is_busy() && !monitor.is_hung()));
        let call = monitor.begin_simulated();
        assert!(monitor.is_hung());
        drop(call);
        assert!(!monitor.is_busy() && !monitor.is_hung());
    }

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
