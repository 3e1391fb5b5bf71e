//! Measures the recent traffic of a partition's leader, for balancing and for the order of work.
//! Requests only add to two counters.

use std::time::Duration;

use engine::machine::Instant;
use parking_lot::Mutex;
use protocol::traffic::Traffic;

use crate::telemetry::Counter;

/// The rates cover between one and two such periods, or the time since this broker became the
/// leader.
const PERIOD: Duration = Duration::from_secs(300);

/// The time that clients get to find a new leader. Until then, its traffic is not known.
const WARM_UP: Duration = Duration::from_secs(10);

/// Measures the recent traffic of one partition on its leader.
#[derive(Debug, Default)]
pub(crate) struct TrafficMeter {
    pub(crate) bytes_in: Counter,
    pub(crate) bytes_out: Counter,
    window: Mutex<Window>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Window {
    /// The rates are measured from here.
    start: Reading,
    /// The next start.
    next: Reading,
    /// True if the partition had no records when this broker became its leader, so that no earlier
    /// traffic is missing.
    is_new: bool,
    /// True if the last expiry has found no traffic since the start.
    is_idle: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct Reading {
    at: Instant,
    bytes_in: u64,
    bytes_out: u64,
}

impl TrafficMeter {
    /// Starts over, because this broker has become the leader.
    pub(crate) fn restart(&self, now: Instant, is_new: bool) {
        let start = self.read(now);
        *self.window.lock() = Window { start, next: start, is_new, is_idle: false };
    }

    /// Forgets old traffic. Returns the time until the next call, or `None` if only new traffic
    /// needs one.
    pub(crate) fn expire(&self, now: Instant) -> Option<Duration> {
        let mut window = self.window.lock();
        if window.is_idle {
            // A long idle period must not lower the rate of the traffic that follows it.
            window.start.at = window.start.at.max(Instant(now.0.saturating_sub(PERIOD)));
            window.next = window.start;
        }
        let current = self.read(now);
        if now.since(window.next.at) >= PERIOD {
            window.start = window.next;
            window.next = current;
        }
        let start = window.start;
        window.is_idle = (start.bytes_in, start.bytes_out) == (current.bytes_in, current.bytes_out);
        (!window.is_idle).then(|| window.next.at.after(PERIOD).since(now))
    }

    /// Returns the bytes that producers have written lately. Work for many partitions begins with
    /// those that have any, because their producers wait for it.
    pub(crate) fn recent_bytes_in(&self) -> u64 {
        match self.bytes_in.get() {
            0 => 0,
            total => total.saturating_sub(self.window.lock().start.bytes_in),
        }
    }

    /// Returns the average rates, unless it is too early to tell.
    pub(crate) fn rates(&self, now: Instant) -> Option<Traffic> {
        let Window { start, is_new, .. } = *self.window.lock();
        let end = self.read(now);
        let elapsed = now.since(start.at);
        let seconds = elapsed.max(WARM_UP).as_secs();
        (is_new || elapsed >= WARM_UP).then(|| Traffic {
            bytes_in: end.bytes_in.saturating_sub(start.bytes_in) / seconds,
            bytes_out: end.bytes_out.saturating_sub(start.bytes_out) / seconds,
        })
    }

    fn read(&self, at: Instant) -> Reading {
        Reading { at, bytes_in: self.bytes_in.get(), bytes_out: self.bytes_out.get() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rates_cover_the_last_minutes_of_the_current_leadership() {
        let meter = TrafficMeter::default();
        let at = |seconds| Instant(Duration::from_secs(seconds));
        let written = |seconds| {
            meter.expire(at(seconds));
            meter.rates(at(seconds)).map(|rates| rates.bytes_in)
        };
        meter.bytes_in.add(1_000_000);
        meter.restart(at(100), false);
        meter.bytes_in.add(6_000);
        assert_eq!(
            [109, 110, 400, 699, 700].map(written),
            [None, Some(600), Some(20), Some(10), Some(0)]
        );
    }

    #[test]
    fn an_idle_meter_needs_no_calls_and_its_idle_time_does_not_dilute_new_traffic() {
        let meter = TrafficMeter::default();
        let at = |seconds| Instant(Duration::from_secs(seconds));
        assert_eq!(meter.expire(at(30)), None);
        meter.bytes_in.add(6_000);
        assert_eq!(meter.expire(at(90_000)), Some(PERIOD));
        assert_eq!(meter.rates(at(90_000)).map(|rates| rates.bytes_in), Some(20));
        assert_eq!(meter.expire(at(90_300)), None);
    }
}
