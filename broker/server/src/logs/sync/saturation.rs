//! The saturation of a disk: the share of the time in which appends wait for slow syncs, as in
//! Linux's pressure stall information. A sync that was slow for lack of processors does not count.

use std::time::Duration;

use platform::{RunDelay, Workers};
use protocol::disk_saturation::DiskSaturation;
use tokio::time::Instant;

/// The time constant of the moving average.
const WINDOW: Duration = Duration::from_secs(10);

/// The minimum time between two readings of a flusher's run delay. It is shorter than a
/// [slow sync](DiskSaturation::SLOW_SYNC), so each of those ends with a reading.
const READING_INTERVAL: Duration = Duration::from_millis(10);
const _: () = assert!(READING_INTERVAL.as_nanos() < DiskSaturation::SLOW_SYNC.as_nanos());

/// The resource for which a flusher has mostly waited during a sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Bottleneck {
    Disk,
    Processor,
}

impl Bottleneck {
    /// Classifies syncs that took `elapsed`. `run_delay` is the time for which their thread has
    /// waited for a processor, during them and before they could begin.
    fn of(elapsed: Duration, run_delay: Duration) -> Self {
        if run_delay > elapsed / 2 { Self::Processor } else { Self::Disk }
    }
}

/// Determines the bottleneck of one flusher. Reading the run delay takes a system call, so quick
/// syncs share a reading.
#[derive(Debug)]
pub(super) struct BottleneckMeter {
    run_delay: RunDelay,
    read_at: Instant,
    /// The duration of all syncs since `read_at`.
    syncing: Duration,
    /// The result of the last reading.
    bottleneck: Bottleneck,
}

impl BottleneckMeter {
    /// Begins to measure the calling thread.
    pub(super) fn of_this_thread(workers: &Workers) -> Self {
        Self {
            run_delay: RunDelay::of_this_thread(workers),
            read_at: Instant::now(),
            syncing: Duration::ZERO,
            bottleneck: Bottleneck::Disk,
        }
    }

    /// Records a sync that has just ended, and returns the bottleneck of the recent ones.
    pub(super) fn record(&mut self, began: Instant) -> Bottleneck {
        let now = Instant::now();
        self.syncing += now - began;
        if now - self.read_at >= READING_INTERVAL {
            self.bottleneck = Bottleneck::of(self.syncing, self.run_delay.take());
            self.read_at = now;
            self.syncing = Duration::ZERO;
        }
        self.bottleneck
    }
}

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
    fn the_disk_is_the_bottleneck_unless_the_flusher_mostly_waits_for_a_processor() {
        for (elapsed, run_delay, expected) in [
            (100, 0, Bottleneck::Disk),
            (100, 30, Bottleneck::Disk),
            (0, 0, Bottleneck::Disk),
            (100, 90, Bottleneck::Processor),
            (1, 90, Bottleneck::Processor),
        ] {
            let [elapsed, run_delay] = [elapsed, run_delay].map(Duration::from_millis);
            assert_eq!(Bottleneck::of(elapsed, run_delay), expected);
        }
    }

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
