//! The clock: the only place where the broker reads the time.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use engine::machine::{Instant, Now};
use protocol::ids::TimestampMs;

/// A monotonic clock that starts at zero, and the wall clock.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// Uses tokio's clock, so that both clocks are virtual in a simulation.
    started: tokio::time::Instant,
    wall: Wall,
}

/// The source of the wall clock.
#[derive(Clone, Copy, Debug)]
enum Wall {
    /// The system's clock, which may jump.
    System,
    /// A clock that begins at `start` and follows the monotonic clock, offset by `error`
    /// milliseconds.
    Simulated { start: TimestampMs, error: &'static AtomicI64 },
}

impl Clock {
    /// Returns the clocks of the system.
    pub fn system() -> Self {
        Self { started: tokio::time::Instant::now(), wall: Wall::System }
    }

    /// Returns a clock that starts at this time and follows tokio's clock. `error` is added to its
    /// wall-clock time, and may change at any time.
    pub fn simulated(start: TimestampMs, error: &'static AtomicI64) -> Self {
        Self { started: tokio::time::Instant::now(), wall: Wall::Simulated { start, error } }
    }

    /// Returns the current time on both clocks.
    pub fn now(&self) -> Now {
        Now { instant: self.instant(), wall: self.wall() }
    }

    /// Returns the monotonic time, for deadlines.
    pub fn instant(&self) -> Instant {
        Instant(self.started.elapsed())
    }

    /// Returns the wall clock time in milliseconds. Times before 1970 count as 1970.
    pub fn wall(&self) -> TimestampMs {
        let millis = |time: Duration| i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
        match self.wall {
            Wall::System => TimestampMs(millis(system_time())),
            Wall::Simulated { start, error } => {
                let wall_time = start.get().saturating_add(millis(self.started.elapsed()));
                TimestampMs(wall_time.saturating_add(error.load(Ordering::Relaxed)))
            }
        }
    }

    /// Returns the wall clock time `ago` before now.
    pub fn wall_before(&self, ago: Duration) -> TimestampMs {
        let ago = i64::try_from(ago.as_millis()).unwrap_or(i64::MAX);
        TimestampMs(self.wall().get().saturating_sub(ago))
    }

    /// Converts a deadline to tokio's clock.
    pub fn deadline(&self, at: Instant) -> tokio::time::Instant {
        self.started + at.0
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "the broker's clock; other code gets the time passed in"
)]
fn system_time() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO)
}
