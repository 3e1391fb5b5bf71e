//! Measures the timing of a series of events, on the monotonic clock.

use std::time::Duration;

use engine::machine::Instant;
use protocol::extension::EventTiming;

/// A pause is remembered for one to two such periods, which is long enough to recognize an hourly
/// job.
pub(super) const PERIOD: Duration = Duration::from_secs(2 * 3_600);

/// Measures one series of events.
#[derive(Clone, Copy, Debug)]
pub(super) struct TimingMeter {
    first: Instant,
    last: Instant,
    active_seconds: i64,
    /// The longest pauses in the period of the last event, and in the one before it.
    pauses: [Duration; 2],
}

impl TimingMeter {
    /// Begins a series with its first event.
    pub(super) fn new(now: Instant) -> Self {
        Self { first: now, last: now, active_seconds: 1, pauses: [Duration::ZERO; 2] }
    }

    /// Counts an event. After a pause of more than `pause_max`, it begins a new series.
    pub(super) fn record(&mut self, now: Instant, pause_max: Duration) {
        if now.0.as_secs() <= self.last.0.as_secs() {
            return;
        }
        let pause = now.since(self.last);
        if pause > pause_max {
            *self = Self::new(now);
            return;
        }
        let period = |at: Instant| at.0.as_secs() / PERIOD.as_secs();
        if period(now) > period(self.last) {
            self.pauses = [Duration::ZERO, self.pauses[0]];
        }
        self.pauses[0] = self.pauses[0].max(pause);
        self.last = now;
        self.active_seconds += 1;
    }

    pub(super) fn read(&self, now: Instant) -> EventTiming {
        EventTiming {
            idle_ms: now.since(self.last).as_millis() as i64,
            span_ms: self.last.since(self.first).as_millis() as i64,
            active_seconds: self.active_seconds,
            pause_ms: self.pauses[0].max(self.pauses[1]).as_millis() as i64,
        }
    }
}
