//! The saturation of a disk: the share of the time in which appends wait for slow syncs, as in
//! Linux's pressure stall information.

use std::time::Duration;

use protocol::disk_saturation::DiskSaturation;
use tokio::time::Instant;

/// The time constant of the moving average.
const WINDOW: Duration = Duration::from_secs(10);

/// An exponentially weighted moving average.
#[derive(Debug, Default)]
pub(super) struct Saturation {
    /// The end of the last slow wait, and the average at that time.
    last: Option<(Instant, f64)>,
}

impl Saturation {
    /// Records a wait that has just ended. Time in which waits overlap counts once.
    pub(super) fn record(&mut self, since: Instant, now: Instant) {
        if now - since >= DiskSaturation::SLOW_SYNC {
            let since = self.last.map_or(since, |(end, _)| end.max(since));
            self.last = Some((now, self.share(now) + 1.0 - decay(now - since)));
        }
    }

    /// Returns a number from 0 to 1.
    pub(super) fn share(&self, now: Instant) -> f64 {
        self.last.map_or(0.0, |(end, share)| share * decay(now - end))
    }
}

fn decay(elapsed: Duration) -> f64 {
    (-elapsed.div_duration_f64(WINDOW)).exp()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_the_share_of_the_time_that_slow_waits_cover() {
        for (interval, wait, percent) in [(5, 5, 0), (100, 50, 50), (10, 600, 100)] {
            let mut saturation = Saturation::default();
            let mut now = Instant::now() + WINDOW;
            for _ in 0..100_000 / interval {
                now += Duration::from_millis(interval);
                saturation.record(now - Duration::from_millis(wait), now);
            }
            assert_eq!((saturation.share(now) * 100.0).round() as u8, percent);
            assert!(saturation.share(now + 6 * WINDOW) < 0.01);
        }
    }
}
