//! Waits for a condition, with a time limit.

use std::time::{Duration, Instant};

/// The pause between two checks of a condition.
const PAUSE: Duration = Duration::from_millis(10);
const LONG_PAUSE: Duration = Duration::from_millis(300);

/// The error when a condition was not met in time.
#[derive(Debug)]
pub struct TimedOut {
    what: String,
    limit: Duration,
}

impl std::fmt::Display for TimedOut {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "timed out after {:?} waiting for {}", self.limit, self.what)
    }
}

impl std::error::Error for TimedOut {}

/// Calls `probe` repeatedly until it returns a value, or until `limit` has passed.
pub fn until<T>(
    what: &str,
    limit: Duration,
    mut probe: impl FnMut() -> Option<T>,
) -> Result<T, TimedOut> {
    let started = now();
    loop {
        if let Some(value) = probe() {
            return Ok(value);
        }
        if started.elapsed() > limit {
            return Err(TimedOut { what: what.to_owned(), limit });
        }
        pause(PAUSE);
    }
}

/// Like [`until`], with long pauses. Use it for a probe that starts a process, which would
/// otherwise take CPU from the brokers.
pub fn until_slowly<T>(
    what: &str,
    limit: Duration,
    mut probe: impl FnMut() -> Option<T>,
) -> Result<T, TimedOut> {
    until(what, limit, || {
        probe().or_else(|| {
            pause(LONG_PAUSE);
            None
        })
    })
}

/// Like [`until`], for a condition that is checked asynchronously.
pub async fn until_async(
    what: &str,
    limit: Duration,
    mut is_met: impl AsyncFnMut() -> bool,
) -> Result<(), TimedOut> {
    let started = now();
    while !is_met().await {
        if started.elapsed() > limit {
            return Err(TimedOut { what: what.to_owned(), limit });
        }
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}

/// The current time on the monotonic clock.
#[expect(clippy::disallowed_methods, reason = "tests of processes measure real time")]
pub fn now() -> Instant {
    Instant::now()
}

/// The current time on the wall clock, in milliseconds since the epoch.
#[expect(clippy::disallowed_methods, reason = "records of real peers carry current timestamps")]
pub fn wall_ms() -> i64 {
    let since = std::time::SystemTime::now()
        .duration_since(std::time::UNIX_EPOCH)
        .expect("the clock is after 1970");
    i64::try_from(since.as_millis()).expect("milliseconds fit for 292 million years")
}

/// Pauses between two checks of a condition.
#[expect(clippy::disallowed_methods, reason = "polling another process needs a pause")]
pub fn pause(length: Duration) {
    std::thread::sleep(length);
}
