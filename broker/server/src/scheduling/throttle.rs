//! A throttle: a leaky bucket, used as a meter. It enforces client quotas, and keeps reassignments
//! from slowing clients down (KIP-73).
//!
//! Usage fills the bucket, which drains at the allowed rate. A caller must pause until the bucket
//! holds no more than [`BURST`] of that rate. Usage is often known only afterwards, so the bucket
//! has no capacity at which it would overflow.

use std::time::Duration;

use engine::machine::Instant;
use parking_lot::Mutex;

/// The burst that is allowed beyond the rate: a single fetch can return a lot of data.
const BURST: Duration = Duration::from_secs(1);

/// The time without activity after which a move counts as stalled.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Tells callers how long to pause to stay within a rate. The bucket's level is in bytes, not time,
/// so a rate increase applies at once.
#[derive(Debug, Default)]
pub(crate) struct Throttle(Mutex<Bucket>);

/// The level of the bucket at a point in time.
#[derive(Debug, Default)]
struct Bucket {
    bytes: f64,
    at: Instant,
    /// The rate at that time.
    rate: f64,
}

impl Bucket {
    /// Returns the level in bytes, after draining at `rate` until `now`.
    fn level_at(&self, rate: f64, now: Instant) -> f64 {
        let drained = rate * now.since(self.at).as_secs_f64();
        // An empty bucket stays empty, so unused quota does not accumulate.
        (self.bytes - drained).max(0.0)
    }
}

impl Throttle {
    /// Records usage, at a rate in bytes per second.
    pub(crate) fn record(&self, bytes: usize, rate: f64, now: Instant) {
        let mut bucket = self.0.lock();
        bucket.bytes = bucket.level_at(rate, now) + bytes as f64;
        // Callers read the clock before they get the lock, so `now` can be older than the last one.
        bucket.at = now.max(bucket.at);
        bucket.rate = rate;
    }

    /// Returns how long usage must pause at this rate.
    pub(crate) fn delay(&self, rate: f64, now: Instant) -> Duration {
        let seconds = self.0.lock().level_at(rate, now) / rate;
        // A rate of zero gives no finite time.
        let until_empty = Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX);
        until_empty.saturating_sub(BURST)
    }

    /// Returns whether the bucket is empty, so that a new throttle would behave the same.
    pub(crate) fn is_idle(&self, now: Instant) -> bool {
        let bucket = self.0.lock();
        bucket.level_at(bucket.rate, now) <= 0.0
    }

    /// Admits usage unless it would have to wait for longer than `delay_max`. Returns `Ok` with the
    /// delay, or `Err` with the time to wait before a retry.
    pub(crate) fn admit(
        &self,
        bytes: usize,
        rate: f64,
        delay_max: Duration,
        now: Instant,
    ) -> Result<Duration, Duration> {
        let wait = self.delay(rate, now);
        if wait > delay_max {
            return Err(wait - delay_max);
        }
        self.record(bytes, rate, now);
        Ok(wait)
    }
}

/// The smallest lag that a moving replica has had, in offsets or in bytes. Only progress below it
/// counts against the throttle of moves. A move therefore copies new records on top of the
/// throttle, and ends however fast producers write.
#[derive(Debug, Default)]
pub(crate) struct Backlog {
    smallest_lag: Mutex<Option<u64>>,
    /// When the move was last running, or waiting for the throttle.
    active_at: Mutex<Instant>,
}

impl Backlog {
    /// Records that the move is running, or waiting for the throttle. After a stall for any other
    /// reason, the backlog is reset.
    pub(crate) fn record_active(&self, now: Instant) {
        let last_active = std::mem::replace(&mut *self.active_at.lock(), now);
        if now.since(last_active) > STALL_TIMEOUT {
            self.reset();
        }
    }

    /// Records that `lag` is left after `copied` was copied, and returns the part of `copied` that
    /// has reduced the backlog.
    pub(crate) fn reduce(&self, copied: u64, lag: u64) -> u64 {
        let mut smallest_lag = self.smallest_lag.lock();
        let before = smallest_lag.unwrap_or(u64::MAX);
        *smallest_lag = Some(before.min(lag));
        before.saturating_sub(lag).min(copied)
    }

    /// Returns the part of a lag that has arrived on top of the backlog.
    pub(crate) fn excess_lag(&self, lag: u64) -> u64 {
        self.smallest_lag.lock().map_or(0, |smallest_lag| lag.saturating_sub(smallest_lag))
    }

    /// Makes the whole lag count as backlog again. Otherwise, the records that arrive during a
    /// pause would be copied at full speed.
    pub(crate) fn reset(&self) {
        *self.smallest_lag.lock() = None;
    }
}

/// The throttles for both sides of replication.
#[derive(Debug, Default)]
pub(crate) struct Throttles {
    /// The records that this broker sends as a leader.
    pub(crate) sent: Throttle,
    /// The records that it fetches as a follower.
    pub(crate) fetched: Throttle,
    /// The records that it fetches for the replicas that reassignments add, unless they count as
    /// `fetched`.
    pub(crate) added: Throttle,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_average_rate_stays_within_the_limit() {
        let throttle = Throttle::default();
        let at = |seconds| Instant(Duration::from_secs(seconds));
        let wait = |rate, now| throttle.delay(rate, at(now)).as_secs();
        throttle.record(1_000, 1_000.0, at(5));
        assert_eq!(wait(1_000.0, 5), 0, "a burst of one second is allowed");
        throttle.record(3_000, 1_000.0, at(5));
        assert_eq!((wait(1_000.0, 5), wait(1_000.0, 7), wait(1_000.0, 8)), (3, 1, 0));
        throttle.record(3_000, 1_000.0, at(100));
        assert_eq!(wait(1_000.0, 100), 2, "unused quota does not accumulate");
        assert_eq!(wait(3_000.0, 100), 0, "a higher rate takes effect at once");
    }

    #[test]
    fn only_progress_beyond_the_new_records_reduces_a_backlog() {
        let backlog = Backlog::default();
        let lags = [1_000, 900, 1_050, 950, 870, 0];
        assert_eq!(lags.map(|lag| backlog.reduce(100, lag)), [100, 100, 0, 0, 30, 100]);
        backlog.record_active(Instant(STALL_TIMEOUT));
        assert_eq!(backlog.excess_lag(500), 500);
        backlog.record_active(Instant(3 * STALL_TIMEOUT));
        assert_eq!((backlog.excess_lag(500), backlog.reduce(100, 400)), (0, 100));
    }

    #[test]
    fn excess_requests_wait_and_then_are_refused_without_using_quota() {
        let throttle = Throttle::default();
        let at = |seconds| Instant(Duration::from_secs(seconds));
        let seconds = Duration::from_secs;
        let admit = |now| throttle.admit(1, 0.5, seconds(2), at(now));
        assert_eq!(admit(10), Ok(seconds(0)));
        assert_eq!(admit(10), Ok(seconds(1)));
        assert_eq!((admit(10), admit(10)), (Err(seconds(1)), Err(seconds(1))));
        assert_eq!(admit(11), Ok(seconds(2)));
    }
}
