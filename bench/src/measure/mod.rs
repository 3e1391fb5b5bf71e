//! Measurements: the records written and read in some period, and their latencies.
//!
//! Each shard (set of clients) of a run fills a [`Stats`], which the monitor regularly replaces
//! with an empty one. Each record has four latencies, and each latency has a histogram with three
//! significant digits, from 1 µs to ten minutes:
//!
//! ```text
//!   due ── delay ──► handed to the client ── service ──► acknowledged
//!    └───────────── response ───────────────────┘
//!    └───────────── end to end ─────────────────────────────► read
//! ```
//!
//! In a closed loop (a run without a target rate), a record is due as soon as it is handed to the
//! client. The delay is then zero and the service time equals the response time, so only the
//! response time is stored.

mod interval;
mod summary;

use std::collections::BTreeMap;
use std::time::Duration;

use crate::latency::Latencies;

pub use interval::{Interval, Total};
pub use summary::{LatencySummary, QUANTILES};

/// A number of records, and their size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Volume {
    /// The number of records.
    pub records: u64,
    /// The size of keys and values.
    pub bytes: u64,
}

impl Volume {
    /// Adds a record.
    pub fn add(&mut self, bytes: u64) {
        self.records += 1;
        self.bytes += bytes;
    }

    /// Adds another volume.
    pub fn merge(&mut self, other: Self) {
        self.records += other.records;
        self.bytes += other.bytes;
    }
}

/// A period, counted from the start of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    /// The start.
    pub began: Duration,
    /// The end.
    pub ended: Duration,
}

impl Period {
    /// Returns the shortest period that contains both periods.
    fn and(self, other: Self) -> Self {
        Self { began: self.began.min(other.began), ended: self.ended.max(other.ended) }
    }
}

/// The measurements of a shard in an interval.
#[derive(Clone, Debug, Default)]
pub struct Stats {
    /// The acknowledged records.
    pub written: Volume,
    /// The records read by consumers. Each counts once per group.
    pub read: Volume,
    /// The period from the start of the first poll that returned records to the end of the last
    /// one. Records that are not counted in `read` extend it too.
    pub reading: Option<Period>,
    /// The number of failed records, by error.
    pub errors: BTreeMap<String, u64>,
    /// The response times: from when a record was due to its acknowledgement.
    pub response: Latencies,
    /// The service times: from when a record was handed to the client to its acknowledgement.
    pub service: Latencies,
    /// The delays: from when a record was due to when it was handed over.
    pub delay: Latencies,
    /// The end-to-end latencies: from when a record was due to when it was read.
    pub end_to_end: Latencies,
    /// The times from the start of a transaction to its commit.
    pub transaction: Latencies,
    /// The number of aborted transactions.
    pub aborts: u64,
    /// The records acknowledged in aborted transactions, which are never read.
    pub aborted: Volume,
}

impl Stats {
    /// Adds a record that was handed over `delay` after it was due, and acknowledged `response`
    /// after it was due.
    pub fn wrote(&mut self, bytes: u64, response: Duration, delay: Duration) {
        self.written.add(bytes);
        self.response.record(response);
        self.service.record(response.saturating_sub(delay));
        self.delay.record(delay);
    }

    /// Adds a record that was handed over when it was due, and acknowledged after `took`.
    pub fn wrote_without_delay(&mut self, bytes: u64, took: Duration) {
        self.written.add(bytes);
        self.response.record(took);
    }

    /// Extends the reading period to include `period`.
    pub fn received(&mut self, period: Period) {
        self.reading = Some(self.reading.map_or(period, |known| known.and(period)));
    }

    /// Adds failed records.
    pub fn failed(&mut self, reason: &str, count: u64) {
        match self.errors.get_mut(reason) {
            Some(known) => *known += count,
            None => {
                self.errors.insert(reason.to_owned(), count);
            }
        }
    }

    /// Returns whether there are no measurements.
    pub fn is_empty(&self) -> bool {
        self.written.records + self.read.records + self.error_count() == 0
    }

    /// Returns the number of failed records.
    pub fn error_count(&self) -> u64 {
        self.errors.values().sum()
    }

    /// Adds other measurements.
    pub fn merge(&mut self, other: &Self) {
        self.written.merge(other.written);
        self.read.merge(other.read);
        if let Some(period) = other.reading {
            self.received(period);
        }
        for (reason, count) in other.errors.iter() {
            self.failed(reason, *count);
        }
        self.response.merge(&other.response);
        self.service.merge(&other.service);
        self.delay.merge(&other.delay);
        self.end_to_end.merge(&other.end_to_end);
        self.transaction.merge(&other.transaction);
        self.aborts += other.aborts;
        self.aborted.merge(other.aborted);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn stats(records: &[(u32, u32)]) -> Stats {
        let mut stats = Stats::default();
        for (response, delay) in records {
            let micros = |micros: u32| Duration::from_micros(micros.into());
            stats.wrote(100, micros(response + delay), micros(*delay));
        }
        stats
    }

    proptest! {
        #[test]
        fn merged_stats_equal_those_of_all_records(
            one in prop::collection::vec((1u32..1_000_000, 0u32..1000), 0..50),
            two in prop::collection::vec((1u32..1_000_000, 0u32..1000), 0..50),
        ) {
            let mut merged = stats(&one);
            merged.merge(&stats(&two));
            let all = stats(&[one, two].concat());
            prop_assert_eq!(merged.written, all.written);
            prop_assert_eq!(LatencySummary::of(&merged.response), LatencySummary::of(&all.response));
            prop_assert_eq!(LatencySummary::of(&merged.delay), LatencySummary::of(&all.delay));
        }

        #[test]
        fn quantiles_ascend_up_to_the_maximum(records in prop::collection::vec((1u32..1_000_000, 0u32..1000), 1..50)) {
            let summary = LatencySummary::of(&stats(&records).response);
            let rising: Vec<f64> = summary.quantiles.iter().copied().chain([summary.max]).collect();
            prop_assert!(rising.windows(2).all(|pair| pair[0] <= pair[1]), "{:?}", rising);
            prop_assert!(summary.mean <= summary.max);
        }
    }

    #[test]
    fn response_times_are_measured_from_the_due_time() {
        let stats = stats(&[(1_000, 500)]);
        assert_eq!(stats.response.longest(), Duration::from_micros(1_500));
        assert_eq!(stats.service.longest(), Duration::from_micros(1_000));
    }

    #[test]
    fn errors_are_counted_by_reason() {
        let mut one = Stats::default();
        let mut two = Stats::default();
        one.failed("NOT_LEADER_OR_FOLLOWER", 2);
        two.failed("NOT_LEADER_OR_FOLLOWER", 1);
        two.failed("timed out", 1);
        one.merge(&two);
        assert_eq!((one.error_count(), one.errors["NOT_LEADER_OR_FOLLOWER"]), (4, 3));
    }
}
