//! A plan, which says what a run writes and reads, at what rate, and for how long.

use std::collections::BTreeMap;
use std::time::Duration;

use client::ClusterOptions;
use client::consumer::ConsumerOptions;
use client::producer::{Acks, ProducerOptions};
use protocol::ids::TopicName;

use super::phase::Phase;
use crate::quantity::Rate;
use crate::schedule::{RateProfile, RateSegment, SendSchedule};
use crate::workload::Workload;

/// The parameters of a run.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The run ID, which is embedded in the records.
    pub run: u64,
    /// The cluster. Each producer and consumer connects on its own.
    pub cluster: ClusterOptions,
    /// The topics, which must exist.
    pub topics: Vec<TopicName>,
    /// The writing part; `None` for a run that only reads.
    pub writing: Option<Writing>,
    /// The reading part; `None` for a run that only writes.
    pub reading: Option<Reading>,
    /// The time before the measurement starts.
    pub warmup: Duration,
    /// The duration of the measurement, or `None` if it has no time limit.
    pub duration: Option<Duration>,
    /// The time after the end in which writers may still send overdue records.
    pub grace: Duration,
    /// The time between two reports.
    pub interval: Duration,
    /// The backlog that readers accumulate while they pause, and then drain.
    pub backlog: Option<Backlog>,
    /// The phases after the warm-up. If there are none, the rate is constant.
    pub phases: Vec<Phase>,
}

/// A backlog that is built up and then drained.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backlog {
    /// Readers resume when the lag, summed over all subscriptions, reaches this many bytes.
    pub bytes: u64,
    /// The number of remaining records at which the backlog counts as drained.
    pub records_left: u64,
}

/// The writing part of a run.
#[derive(Clone, Debug)]
pub struct Writing {
    /// The content of records.
    pub workload: Workload,
    /// The rate of all producers together.
    pub rate: Rate,
    /// The number of producers per topic, each with its own connections.
    pub producers: usize,
    /// The total number of records to write, if the run is limited by a record count.
    pub count: Option<u64>,
    /// The options of producers.
    pub options: ProducerOptions,
    /// True if each record carries a tag: the run ID, its producer, its number and a checksum.
    pub is_tagged: bool,
    /// The length of transactions, if there are any. Zero gives each record its own transaction,
    /// one after the other.
    pub transaction_length: Option<Duration>,
}

/// The reading part of a run.
#[derive(Clone, Debug)]
pub struct Reading {
    /// The subscriptions, each of which reads everything.
    pub subscriptions: Vec<Subscription>,
    /// The number of consumers per topic and subscription.
    pub consumers: usize,
    /// The total number of records to read, if the run is limited by a record count.
    pub count: Option<u64>,
    /// The options of consumers. Each subscription has its own group.
    pub options: ConsumerOptions,
    /// True if the tags of records are verified.
    pub is_verified: bool,
    /// True if every partition is read from its start. Otherwise, it is impossible to tell what is
    /// missing.
    pub is_from_start: bool,
    /// Reading ends if no records arrive for this long.
    pub idle_timeout: Duration,
}

/// A subscription, which determines how consumers get their partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subscription {
    /// Consumers that are members of this group.
    Group(String),
    /// Consumers whose partitions are assigned directly.
    Assigned,
}

impl Plan {
    /// The usual grace period.
    pub const GRACE: Duration = Duration::from_secs(10);

    /// Returns the time after the start at which writing ends, or `None` if it depends on a record
    /// count or a backlog.
    pub fn end(&self) -> Option<Duration> {
        match self.backlog {
            Some(_) => None,
            None => Some(self.warmup + self.duration?),
        }
    }

    /// Returns the due times of this plan's records.
    pub(super) fn schedule(&self, writing: &Writing) -> SendSchedule {
        let Some(first) = self.phases.first() else { return SendSchedule::of(writing.rate) };
        let rate = first.segment.from;
        let warmup = RateSegment { duration: self.warmup, from: rate, to: rate };
        let segments = self.phases.iter().map(|phase| phase.segment);
        let all: Vec<RateSegment> = std::iter::once(warmup).chain(segments).collect();
        SendSchedule::Scheduled(RateProfile::new(&all))
    }

    /// Returns the index of the phase that is active at `time`, measured from the start of the run.
    pub(super) fn phase_at(&self, time: Duration) -> Option<usize> {
        Phase::at(&self.phases, time.checked_sub(self.warmup)?)
    }

    /// Returns the settings of producers and consumers, with the names that the Java client uses.
    pub fn settings(&self) -> BTreeMap<String, String> {
        let mut all = BTreeMap::new();
        let mut put = |name: &str, value: String| {
            all.insert(name.to_owned(), value);
        };
        if let Some(Writing { options, transaction_length, .. }) = &self.writing {
            let acks = match options.acks {
                Acks::None => "0",
                Acks::Leader => "1",
                Acks::All => "all",
            };
            put("acks", acks.into());
            put("batch.size", options.batch_bytes.to_string());
            put("buffer.memory", options.buffer_bytes.to_string());
            put("compression.type", format!("{:?}", options.compression).to_lowercase());
            put("enable.idempotence", options.idempotent.to_string());
            put("linger.ms", options.linger.as_millis().to_string());
            put("max.in.flight.requests.per.connection", options.in_flight_max.to_string());
            put("max.request.size", options.request_bytes.to_string());
            if let Some(length) = transaction_length {
                // This is not a client setting, but an option of Kafka's own load tool.
                put("transaction-duration-ms", length.as_millis().to_string());
            }
        }
        if let Some(Reading { options, .. }) = &self.reading {
            put("fetch.max.bytes", options.fetch_bytes_max.to_string());
            put("fetch.max.wait.ms", options.fetch_wait.as_millis().to_string());
            put("fetch.min.bytes", options.fetch_bytes_min.to_string());
            put("isolation.level", format!("{:?}", options.isolation));
            put("max.partition.fetch.bytes", options.partition_bytes_max.to_string());
            put("max.poll.records", options.poll_records_max.to_string());
        }
        all
    }

    /// Returns whether the run is an open loop: records follow a fixed schedule, and latency is
    /// measured from their scheduled send times.
    pub fn is_open_loop(&self) -> bool {
        self.writing.as_ref().is_some_and(|writing| matches!(writing.rate, Rate::PerSecond(_)))
    }
}
