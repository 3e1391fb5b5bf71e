//! Retries with exponential backoff and a time limit.

use std::time::Duration;

use tokio::time::Instant;

use crate::platform::Random;

/// Exponential backoff from `initial` to `max`. Each delay varies by up to 20 %, so that clients
/// that failed together do not retry together (Kafka's `retry.backoff.ms` and
/// `retry.backoff.max.ms`, KIP-580).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    /// The first delay.
    pub initial: Duration,
    /// The maximum delay.
    pub max: Duration,
}

impl Default for Backoff {
    fn default() -> Self {
        Self { initial: Duration::from_millis(100), max: Duration::from_secs(1) }
    }
}

impl Backoff {
    /// Returns the delay after `failures` consecutive failures. `failures` is at least 1, and
    /// `random` is in the range 0..1.
    pub fn wait(&self, failures: u32, random: f64) -> Duration {
        let doublings = failures.saturating_sub(1).min(20);
        let wait = self.initial.saturating_mul(1 << doublings).min(self.max);
        wait.mul_f64(0.8 + 0.4 * random.clamp(0.0, 1.0))
    }
}

/// A series of attempts with backoff and a time limit.
#[derive(Debug)]
pub struct Attempts {
    backoff: Backoff,
    started: Instant,
    limit: Duration,
    random: Random,
    failures: u32,
}

impl Attempts {
    /// Limits attempts to this duration, which begins now.
    pub fn within(backoff: Backoff, limit: Duration, random: Random) -> Self {
        Self { backoff, started: Instant::now(), limit, random, failures: 0 }
    }

    /// Waits until the next attempt is due. Returns `false` at once if that would exceed the time
    /// limit.
    pub async fn again(&mut self) -> bool {
        self.failures += 1;
        let wait = self.backoff.wait(self.failures, self.random.fraction());
        if wait >= self.limit.saturating_sub(self.started.elapsed()) {
            return false;
        }
        tokio::time::sleep(wait).await;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_doubles_up_to_the_limit_with_20_percent_jitter() {
        let backoff = Backoff::default();
        let waits = [1, 2, 3, 4, 5, 50].map(|failures| backoff.wait(failures, 0.5).as_millis());
        assert_eq!(waits, [100, 200, 400, 800, 1000, 1000]);
        assert_eq!(backoff.wait(1, 0.0).as_millis(), 80);
        assert_eq!(backoff.wait(1, 1.0).as_millis(), 120);
    }

    #[tokio::test(start_paused = true)]
    async fn attempts_end_before_their_limit() {
        let backoff = Backoff::default();
        let random = Random::seeded(1);
        let mut attempts = Attempts::within(backoff, Duration::from_secs(2), random);
        let mut count = 1;
        while attempts.again().await {
            count += 1;
        }
        assert!((3..=6).contains(&count), "{count} attempts in two seconds");
    }
}
