//! The progress of a large request, for which the tenant has reserved headroom.

use std::time::Duration;

use tokio::time::Instant;

/// The minimum transfer rate of a request.
pub(super) const BYTES_PER_SECOND_MIN: f64 = 16.0 * 1024.0;

/// The time within which a request must arrive. A larger one keeps more headroom from others, so it
/// needs a higher rate.
const TRANSFER_TIME_MAX: Duration = Duration::from_secs(60);

/// The time by which a request may fall behind its rate.
const LAG_MAX: Duration = Duration::from_secs(4);

/// A request that has partly arrived.
#[derive(Debug)]
pub(super) struct PartialRequest {
    bytes_per_second: f64,
    /// The time until which it has kept its rate. This is never in the future, so a burst does not
    /// make up for a later stall.
    on_time_until: Instant,
}

impl PartialRequest {
    /// Starts the clock for a request of `len` bytes.
    pub(super) fn new(len: usize, now: Instant) -> Self {
        let rate = len as f64 / TRANSFER_TIME_MAX.as_secs_f64();
        Self { bytes_per_second: rate.max(BYTES_PER_SECOND_MIN), on_time_until: now }
    }

    /// Counts bytes that have arrived.
    pub(super) fn advance(&mut self, bytes: usize, now: Instant) {
        let allowed_time = Duration::from_secs_f64(bytes as f64 / self.bytes_per_second);
        self.on_time_until = now.min(self.on_time_until + allowed_time);
    }

    /// Resets its lag, because the broker has not been reading.
    pub(super) fn reset_lag(&mut self, now: Instant) {
        self.on_time_until = now;
    }

    /// Returns whether it arrives too slowly to keep its headroom from others.
    pub(super) fn is_late(&self, now: Instant) -> bool {
        self.on_time_until + LAG_MAX <= now
    }
}
