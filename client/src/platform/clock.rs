//! The wall clock, for the timestamps of records.

use std::fmt;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use protocol::ids::TimestampMs;

/// A source of wall-clock time. Clones share it.
#[derive(Clone)]
pub struct Clock(Option<Arc<dyn Fn() -> TimestampMs + Send + Sync>>);

impl Clock {
    /// Uses the system clock.
    pub fn system() -> Self {
        Self(None)
    }

    /// Uses the time that `now` returns.
    pub fn from_fn(now: impl Fn() -> TimestampMs + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(now)))
    }

    /// Returns the current time, or 1970 if the clock is set to an earlier date.
    pub(crate) fn now(&self) -> TimestampMs {
        self.0.as_ref().map_or_else(system_time, |now| now())
    }
}

#[expect(clippy::disallowed_methods, reason = "clients timestamp their records")]
fn system_time() -> TimestampMs {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    TimestampMs(i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
}

impl fmt::Debug for Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "Clock(custom)" } else { "Clock(system)" })
    }
}
