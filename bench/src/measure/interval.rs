//! The measurements of one interval of a run, and the total for the whole run.

use std::time::Duration;

use super::{LatencySummary, Stats, Volume};
use crate::machine::Usage;

/// The measurements in one part of a run.
#[derive(Clone, Debug)]
pub struct Interval {
    /// The end, counted from the start of the run.
    pub ended: Duration,
    /// The duration.
    pub took: Duration,
    /// True if the interval belongs to the warm-up, and not to the result.
    pub is_warmup: bool,
    /// The statistics.
    pub stats: Stats,
    /// The number of records that readers have not read yet, if there are readers.
    pub backlog: Option<u64>,
    /// The number of records in flight at the end.
    pub in_flight: u64,
    /// The resources used by this process.
    pub client: Usage,
    /// The resources used by the brokers that run on this machine, if there are any.
    pub broker: Option<Usage>,
}

impl Interval {
    /// Creates an empty interval that begins at this time.
    pub fn after(began: Duration, is_warmup: bool) -> Self {
        Self {
            ended: began,
            took: Duration::ZERO,
            is_warmup,
            stats: Stats::default(),
            backlog: None,
            in_flight: 0,
            client: Usage::default(),
            broker: None,
        }
    }

    /// Returns the start, counted from the start of the run.
    pub fn began(&self) -> Duration {
        self.ended - self.took
    }

    /// Sets the start and the end.
    pub fn set_period(&mut self, began: Duration, ended: Duration) {
        self.ended = ended.max(began);
        self.took = self.ended - began;
    }

    /// Returns the rate per second that corresponds to this count.
    pub fn per_second(&self, count: u64) -> f64 {
        per_second(count, self.took)
    }
}

/// The measurements of a whole run, without the warm-up.
#[derive(Clone, Debug, Default)]
pub struct Total {
    /// The duration.
    pub took: Duration,
    /// The statistics.
    pub stats: Stats,
    /// The resources used by this process.
    pub client: Usage,
    /// The resources used by the brokers that run on this machine, if there are any.
    pub broker: Option<Usage>,
}

impl Total {
    /// Adds an interval, unless it belongs to the warm-up.
    pub fn add(&mut self, interval: &Interval) {
        if interval.is_warmup {
            return;
        }
        self.took += interval.took;
        self.stats.merge(&interval.stats);
        self.client = self.client.followed_by(interval.client);
        self.broker = match (self.broker, interval.broker) {
            (Some(before), Some(now)) => Some(before.followed_by(now)),
            (before, now) => now.or(before),
        };
    }

    /// Returns the number of records written per second.
    pub fn write_rate(&self) -> f64 {
        per_second(self.stats.written.records, self.took)
    }

    /// Returns the number of records read per second.
    pub fn read_rate(&self) -> f64 {
        per_second(self.stats.read.records, self.took)
    }

    /// Returns the number of transactions committed per second.
    pub fn commit_rate(&self) -> f64 {
        per_second(self.stats.transaction.count(), self.took)
    }

    /// Returns the throughput in megabytes per second. A megabyte is 1024 · 1024 bytes, as in
    /// Kafka's tools.
    pub fn megabytes_per_second(&self, volume: Volume) -> f64 {
        per_second(volume.bytes, self.took) / (1024.0 * 1024.0)
    }

    /// Returns a summary of the response times.
    pub fn response(&self) -> LatencySummary {
        LatencySummary::of(&self.stats.response)
    }
}

fn per_second(count: u64, took: Duration) -> f64 {
    if took.is_zero() { 0.0 } else { count as f64 / took.as_secs_f64() }
}
