//! The clock, the start signal and the stop signals that all threads of a run share.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::clock;
use crate::measure::Stats;

/// The clock and the signals of a run.
#[derive(Debug, Default)]
pub(super) struct RunControl {
    start: OnceLock<Start>,
    /// Raised when writers must stop. They still wait for the records in flight.
    pub(super) writers: StopSignal,
    /// Raised when readers must stop.
    pub(super) readers: StopSignal,
    /// True while readers should fall behind.
    pub(super) are_readers_paused: AtomicBool,
}

/// The moment from which everything is measured.
#[derive(Clone, Copy, Debug)]
pub(super) struct Start {
    at: Instant,
    wall_ms: i64,
}

impl RunControl {
    /// Starts the run in all threads.
    pub(super) fn signal_start(&self) {
        let _ = self.start.set(Start { at: clock::now(), wall_ms: clock::wall_ms() });
    }

    /// Blocks the thread until the run starts, and returns the start time.
    pub(super) fn started(&self) -> Start {
        *self.start.wait()
    }

    /// Returns the time since the start, or zero if the run has not started yet.
    pub(super) fn elapsed(&self) -> Duration {
        self.start.get().map_or(Duration::ZERO, |start| start.at.elapsed())
    }
}

/// Stops the threads of a run when it is dropped, including those that still wait for the start.
#[derive(Debug)]
pub(super) struct StopOnDrop<'a>(pub(super) &'a RunControl);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.readers.raise();
        self.0.writers.raise();
        self.0.signal_start();
    }
}

impl Start {
    /// Returns the time since the start.
    pub(super) fn elapsed(self) -> Duration {
        self.at.elapsed()
    }

    /// Converts a time since the start to an instant.
    pub(super) fn at(self, after: Duration) -> tokio::time::Instant {
        (self.at + after).into()
    }

    /// Converts a time since the start to a wall-clock time in milliseconds.
    pub(super) fn wall_ms(self, after: Duration) -> i64 {
        self.wall_ms.saturating_add(i64::try_from(after.as_millis()).unwrap_or(i64::MAX))
    }
}

/// A signal that is raised once. Threads can poll it, and tasks can await it.
#[derive(Debug)]
pub(super) struct StopSignal {
    is_raised: AtomicBool,
    sender: watch::Sender<bool>,
}

impl Default for StopSignal {
    fn default() -> Self {
        Self { is_raised: AtomicBool::new(false), sender: watch::Sender::new(false) }
    }
}

impl StopSignal {
    pub(super) fn raise(&self) {
        self.is_raised.store(true, Ordering::Release);
        self.sender.send_replace(true);
    }

    pub(super) fn is_raised(&self) -> bool {
        self.is_raised.load(Ordering::Acquire)
    }

    pub(super) async fn raised(&self) {
        // We own the sender, so the channel cannot be closed.
        let _ = self.sender.subscribe().wait_for(|raised| *raised).await;
    }
}

/// The measurements of a shard (a set of clients that share threads) since the last
/// [`Recorder::take`].
#[derive(Debug, Default)]
pub(super) struct Recorder {
    stats: Mutex<Stats>,
    /// The number of records handed to producers.
    pub(super) posted: AtomicU64,
    /// The number of posted records that have been acknowledged or have failed.
    pub(super) completed: AtomicU64,
    /// The number of partitions in which the shard's readers have a position.
    pub(super) positioned: AtomicUsize,
    /// The number of records between the readers' positions and the ends of their partitions,
    /// according to the broker's last responses.
    pub(super) lag: AtomicU64,
}

impl Recorder {
    /// Updates the statistics.
    pub(super) fn record(&self, update: impl FnOnce(&mut Stats)) {
        update(&mut self.stats.lock());
    }

    /// Returns the statistics since the last call.
    pub(super) fn take(&self) -> Stats {
        std::mem::take(&mut self.stats.lock())
    }

    /// Returns the number of records in flight.
    pub(super) fn in_flight(&self) -> u64 {
        let completed = self.completed.load(Ordering::Relaxed);
        self.posted.load(Ordering::Relaxed).saturating_sub(completed)
    }
}
