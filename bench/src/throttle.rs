//! A throttle: limits the average rate since the start.
//!
//! The throttle uses deadlines rather than fixed pauses. A loop that falls behind catches up, so
//! the rate is correct over the whole run. Pauses that are too short for the timer are skipped
//! until they add up to a longer one.

use std::time::{Duration, Instant};

use crate::clock;

/// The shortest sleep. Smaller delays accumulate until they reach it.
const PAUSE_MIN: Duration = Duration::from_millis(2);

/// Limits a loop to a rate.
#[derive(Clone, Copy, Debug)]
pub struct Throttle {
    started: Instant,
    per_second: Option<f64>,
}

impl Throttle {
    /// Starts a throttle with this rate per second. There is no limit if the rate is negative.
    pub fn new(per_second: f64) -> Self {
        Self { started: clock::now(), per_second: (per_second >= 0.0).then_some(per_second) }
    }

    /// Waits until enough time has passed for `done` operations at the configured rate. At a rate
    /// of zero, waits forever.
    pub async fn wait(&self, done: u64) {
        let Some(rate) = self.per_second else { return };
        match due(done, rate) {
            None => std::future::pending().await,
            Some(due) => {
                let early = due.saturating_sub(self.started.elapsed());
                if early >= PAUSE_MIN {
                    tokio::time::sleep(early).await;
                }
            }
        }
    }
}

/// Returns the time after the start at which `done` operations are due, or `None` if they never
/// are.
fn due(done: u64, rate: f64) -> Option<Duration> {
    Duration::try_from_secs_f64(done as f64 / rate).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_due_at_the_given_rate() {
        assert_eq!(due(500, 1000.0), Some(Duration::from_millis(500)));
        assert_eq!(due(0, 1000.0), Some(Duration::ZERO));
        assert_eq!(due(1, 0.0), None, "nothing is due at a rate of 0");
    }
}
