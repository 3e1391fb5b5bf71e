//! A row: the measurements of one interval, summarized in a few dozen numbers.

use std::time::Duration;

use crate::machine::Usage;
use crate::measure::{Interval, LatencySummary};

const MEGABYTE: f64 = 1024.0 * 1024.0;

/// The figures of an interval.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Row {
    /// The end of the interval, in seconds since the end of the warm-up.
    pub ended: f64,
    /// The number of records written per second.
    pub write_rate: f64,
    /// The number of megabytes written per second.
    pub write_megabytes: f64,
    /// The number of failed records per second.
    pub error_rate: f64,
    /// The number of records read per second.
    pub read_rate: f64,
    /// The number of megabytes read per second.
    pub read_megabytes: f64,
    /// The number of records that readers had not yet read at the end of the interval.
    pub backlog: u64,
    /// The CPU usage of this process, in percent of a CPU.
    pub client_cpu: f64,
    /// The CPU usage of the broker, if it is known.
    pub broker_cpu: f64,
    /// The resident memory of the broker at the end, if it is known.
    pub broker_megabytes: f64,
    /// The times from when records were due to their acknowledgement.
    pub response: LatencySummary,
    /// The times from when records were passed to the producer until they were acknowledged.
    pub service: LatencySummary,
    /// The times from when records were due to when they were passed to the producer.
    pub delay: LatencySummary,
    /// The times from when records were due to when they were read.
    pub end_to_end: LatencySummary,
    /// The times from the start of a transaction to its commit.
    pub transaction: LatencySummary,
}

impl Row {
    /// Summarizes an interval. The duration of the `warmup` is subtracted from its end time.
    pub fn of(interval: &Interval, warmup: Duration) -> Self {
        let stats = &interval.stats;
        let megabytes = |bytes| interval.per_second(bytes) / MEGABYTE;
        let percent = |usage: Usage| usage.cpu.as_secs_f64() / interval.took.as_secs_f64() * 100.0;
        let response = LatencySummary::of(&stats.response);
        let service = LatencySummary::of(&stats.service);
        Self {
            ended: interval.ended.saturating_sub(warmup).as_secs_f64(),
            write_rate: interval.per_second(stats.written.records),
            write_megabytes: megabytes(stats.written.bytes),
            error_rate: interval.per_second(stats.error_count()),
            read_rate: interval.per_second(stats.read.records),
            read_megabytes: megabytes(stats.read.bytes),
            backlog: interval.backlog.unwrap_or(0),
            client_cpu: percent(interval.client),
            broker_cpu: interval.broker.map_or(0.0, percent),
            broker_megabytes: interval.broker.map_or(0.0, |b| b.memory_bytes as f64 / MEGABYTE),
            // In a closed loop, the service time equals the response time, so only the response
            // times are recorded.
            service: if service.count == 0 { response } else { service },
            response,
            delay: LatencySummary::of(&stats.delay),
            end_to_end: LatencySummary::of(&stats.end_to_end),
            transaction: LatencySummary::of(&stats.transaction),
        }
    }
}
