//! Timer coalescing: the periodic tasks align their intervals, so that an idle broker wakes once
//! for all of them.

use std::sync::OnceLock;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// The instant from which all periods count. The first caller sets it.
#[derive(Debug, Default)]
pub(super) struct Ticks(OnceLock<Instant>);

impl Ticks {
    /// Returns the end of the period that contains `now`.
    pub(super) fn after(&self, now: Instant, period: Duration) -> Instant {
        let elapsed = now.duration_since(*self.0.get_or_init(|| now));
        now + period - Duration::from_nanos((elapsed.as_nanos() % period.as_nanos()) as u64)
    }

    /// Waits for the end of the current period.
    pub(super) async fn wait(&self, period: Duration) {
        sleep_until(self.after(Instant::now(), period)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tasks_that_finish_at_different_times_wake_together() {
        let ticks = Ticks::default();
        let start = Instant::now();
        let ms = Duration::from_millis;
        let next = |(now, period)| ticks.after(start + ms(now), ms(period)) - start;
        assert_eq!([(0, 2000), (7, 2000), (1000, 1000), (1999, 1000)].map(next), [ms(2000); 4]);
    }
}
