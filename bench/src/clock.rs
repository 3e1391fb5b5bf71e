//! Clocks for measuring durations and reading the wall-clock time.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Returns the current instant, to measure durations.
#[expect(clippy::disallowed_methods, reason = "a load generator measures time")]
pub(crate) fn now() -> Instant {
    Instant::now()
}

/// Returns the wall-clock time in milliseconds since 1970.
#[expect(clippy::disallowed_methods, reason = "reports contain their date")]
pub(crate) fn wall_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// Converts a duration to milliseconds, including fractions.
pub(crate) fn ms(span: Duration) -> f64 {
    span.as_secs_f64() * 1000.0
}
