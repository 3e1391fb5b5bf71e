//! The disk monitor: notices a hung disk, and limits the threads that it can block
//! (docs/decisions/partial-failures.md).
//!
//! A hung disk reports no error. Appends, probes and cold reads therefore register their threads
//! here, and a log dir hangs while one of these threads has been in the same [disk call](DiskCalls)
//! for the broker session timeout. The time between calls never counts: a request could prolong a
//! computation, or the wait for a lock or a thread, and so make a healthy disk look hung.
//!
//! The threads read no clock. A call is timed from the moment at which it is first seen, and the
//! disk watchdog checks at least twice a second.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use platform::wakes;
use storage::disk::DiskCalls;
use tokio::time::Instant;

use crate::scheduling::blocking::block_in_place;

/// The time for which a thread waits for a lock before it hands its other tasks to another thread.
const INLINE_WAIT: Duration = Duration::from_millis(10);
/// The interval at which a waiting thread checks the disk.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The number of network threads that appends cannot block.
const SPARE_THREADS: usize = 2;
/// The age of a call from which its disk is stalled: it may be about to hang.
const STALL: Duration = Duration::from_millis(250);

/// The time for which a thread waits for a lock whose holder may be stuck on a disk.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LockTimeout {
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
    /// One for each network thread, so that appends rarely share a lock.
    shards: Box<[Shard]>,
    /// True if the last check has found a stalled call. Until then, requests skip the check.
    is_stalled: AtomicBool,
    /// True in a simulation, which has no watchdog to notice a stall.
    is_simulated: AtomicBool,
    timeout: Duration,
    inline: Arc<InlineWrites>,
}

/// Its alignment keeps it on its own cache lines.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Shard(Mutex<Operations>);

/// The writes that block a network thread without handing its tasks to another one. All log dirs
/// share their limit, because several disks may hang at once.
#[derive(Debug)]
struct InlineWrites {
    running: AtomicUsize,
    max: usize,
    has_several_dirs: bool,
}

/// A write that counts as running until this is dropped.
struct InlineWrite<'a>(&'a InlineWrites);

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
}

impl DiskMonitor {
    /// Creates the monitor of the first of `log_dirs` dirs, on a broker with this many network
    /// threads.
    pub(crate) fn new(log_dirs: usize, timeout: Duration, threads: usize) -> Self {
        let has_several_dirs = log_dirs > 1;
        // The healthy dirs keep half of the threads.
        let spare = if has_several_dirs { SPARE_THREADS.max(threads / 2) } else { SPARE_THREADS };
        let max = threads.saturating_sub(spare);
        let inline = InlineWrites { running: AtomicUsize::new(0), max, has_several_dirs };
        Self::with(threads, timeout, Arc::new(inline))
    }

    /// Creates the monitor of another dir of the same broker.
    pub(super) fn sibling(&self) -> Self {
        Self::with(self.shards.len(), self.timeout, Arc::clone(&self.inline))
    }

    fn with(shards: usize, timeout: Duration, inline: Arc<InlineWrites>) -> Self {
        Self {
            shards: (0..shards).map(|_| Shard::default()).collect(),
            is_stalled: AtomicBool::new(false),
            is_simulated: AtomicBool::new(false),
            timeout,
            inline,
        }
    }

    /// Starts timing the disk calls of this thread. Code outside `logs` can only time an append,
    /// with [`Self::write`].
    pub(in crate::logs) fn begin(&self) -> Operation<'_> {
        self.add(Some(DiskCalls::of_this_thread()), None)
    }

    /// Starts timing a wait that stands for a disk call in a simulation.
    pub(super) fn begin_simulated(&self) -> Operation<'_> {
        self.is_simulated.store(true, Relaxed);
        self.add(None, Some((0, Instant::now())))
    }

    fn add(&self, calls: Option<DiskCalls>, seen: Option<(u64, Instant)>) -> Operation<'_> {
        let Shard(all) = &self.shards[thread_number() % self.shards.len()];
        let mut operations = all.lock();
        let id = operations.next_id;
        operations.next_id += 1;
        operations.watched.push(Watched { id, calls, seen });
        Operation { all, id }
    }

    /// Returns whether an operation is in progress.
    pub(crate) fn is_busy(&self) -> bool {
        self.shards.iter().any(|shard| !shard.0.lock().watched.is_empty())
    }

    /// Checks the calls in progress, and returns the age of the oldest.
    pub(super) fn check_calls(&self) -> Option<Duration> {
        let check_calls = |shard: &Shard| {
            shard.0.lock().watched.iter_mut().filter_map(Watched::check_calls).max()
        };
        let oldest = self.shards.iter().filter_map(check_calls).max();
        self.is_stalled.store(oldest.is_some_and(|age| age >= STALL), Relaxed);
        oldest
    }

    pub(crate) fn is_hung(&self) -> bool {
        self.may_be_stuck() && self.is_stuck_for(self.timeout)
    }

    fn may_be_stuck(&self) -> bool {
        self.is_stalled.load(Relaxed) || self.is_simulated.load(Relaxed)
    }

    fn is_stuck_for(&self, time: Duration) -> bool {
        self.check_calls().is_some_and(|age| age >= time)
    }

    /// Runs a write to the page cache, which blocks only if the disk is stuck.
    pub(crate) fn write<T>(&self, write: impl FnOnce() -> T) -> T {
        let _operation = self.begin();
        let inline = if self.may_be_stuck() { None } else { self.inline.begin() };
        if inline.is_some() { write() } else { block_in_place(write) }
    }

    /// Takes a lock that is held during such writes. Returns `None` once the wait is too long, or
    /// the disk has been stuck for that long.
    pub(crate) fn lock<'a, T>(
        &self,
        mutex: &'a Mutex<T>,
        max_wait: LockTimeout,
    ) -> Option<MutexGuard<'a, T>> {
        let limit = match max_wait {
            LockTimeout::None => return mutex.try_lock_for(INLINE_WAIT),
            LockTimeout::Brief => Duration::from_secs(1),
            LockTimeout::UntilHung => self.timeout,
            LockTimeout::Endless => Duration::MAX,
        };
        let guard = mutex.try_lock();
        if guard.is_some() || (self.may_be_stuck() && self.is_stuck_for(limit)) {
            return guard;
        }
        if let Some(guard) = mutex.try_lock_for(INLINE_WAIT) {
            return Some(guard);
        }
        // The wait may be long, so the other tasks of this thread move to another one.
        let began = Instant::now();
        block_in_place(|| {
            while began.elapsed() < limit && !self.is_stuck_for(limit) {
                if let Some(guard) = mutex.try_lock_for(CHECK_INTERVAL) {
                    return Some(guard);
                }
            }
            None
        })
    }
}

/// Returns a number that no other thread has.
fn thread_number() -> usize {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    thread_local! {
        static NUMBER: usize = NEXT.fetch_add(1, Relaxed);
    }
    NUMBER.with(|number| *number)
}

impl InlineWrites {
    /// Prepares this thread to block, unless too many others may be blocked already.
    fn begin(&self) -> Option<InlineWrite<'_>> {
        let one_more = |running: usize| (running < self.max).then_some(running + 1);
        self.running.try_update(Relaxed, Relaxed, one_more).ok()?;
        if self.has_several_dirs {
            // The last task that this thread has woken may serve another log dir.
            wakes::vacate_lifo_slot();
        }
        Some(InlineWrite(self))
    }
}

impl Drop for InlineWrite<'_> {
    fn drop(&mut self) {
        self.0.running.fetch_sub(1, Relaxed);
    }
}

impl Watched {
    /// Returns the time since the call in progress was first seen.
    fn check_calls(&mut self) -> Option<Duration> {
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
mod isolation_tests;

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
            let waiter = scope.spawn(|| monitor.lock(&mutex, LockTimeout::Brief).is_none());
            while !waiter.is_finished() {
                assert!(!monitor.is_hung());
                std::thread::yield_now();
            }
            assert!(waiter.join().expect("it does not panic"));
        });
    }
}
