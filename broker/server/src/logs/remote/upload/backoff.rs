//! Exponential backoff with jitter, which several workers share, so that a failing store gets
//! few requests, however many partitions wait.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

/// The upper bound of the first pause.
const FIRST_PAUSE: Duration = Duration::from_millis(200);

/// The upper bound of all pauses.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// The pause after the last failure, unless a request has succeeded since.
#[derive(Debug, Default)]
pub(super) struct Backoff(Mutex<Option<Pause>>);

#[derive(Clone, Copy, Debug)]
struct Pause {
    bound: Duration,
    end: Instant,
}

impl Backoff {
    /// Begins a pause of up to twice the last one. Requests that fail within a pause do not prolong
    /// it.
    pub(super) fn fail(&self, now: Instant, random: u64) {
        let mut last = self.0.lock();
        if last.is_none_or(|last| last.end <= now) {
            let bound = last.map_or(FIRST_PAUSE, |last| PAUSE_MAX.min(last.bound * 2));
            let jitter = bound / 2_000 * (random % 1_000) as u32;
            *last = Some(Pause { bound, end: now + (bound - jitter) });
        }
    }

    pub(super) fn succeed(&self) {
        *self.0.lock() = None;
    }

    /// Returns whether the last request has failed.
    pub(super) fn is_failing(&self) -> bool {
        self.end().is_some()
    }

    /// Returns whether all requests have failed until the pause has reached its maximum.
    pub(super) fn has_failed_long(&self) -> bool {
        self.0.lock().is_some_and(|pause| pause.bound == PAUSE_MAX)
    }

    /// Returns the remainder of the pause.
    pub(super) fn remaining(&self, now: Instant) -> Duration {
        self.end().map_or(Duration::ZERO, |end| end.saturating_duration_since(now))
    }

    /// Waits for the end of the pause.
    pub(super) async fn wait(&self) {
        if let Some(end) = self.end() {
            sleep_until(end).await;
        }
    }

    fn end(&self) -> Option<Instant> {
        self.0.lock().map(|pause| pause.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_once_for_all_workers_up_to_half_a_minute() {
        let backoff = Backoff::default();
        let mut now = Instant::now();
        let pauses = [(); 10].map(|()| {
            for _ in 0..16 {
                backoff.fail(now, 0);
            }
            let began = std::mem::replace(&mut now, backoff.end().expect("it has failed"));
            (now - began).as_millis()
        });
        assert_eq!(pauses, [200, 400, 800, 1_600, 3_200, 6_400, 12_800, 25_600, 30_000, 30_000]);
        assert!(backoff.has_failed_long());
        backoff.succeed();
        assert_eq!(backoff.end(), None);
        backoff.fail(now, 0);
        assert!(!backoff.has_failed_long());
    }
}
