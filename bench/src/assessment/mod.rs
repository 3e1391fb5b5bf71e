//! An assessment: the findings of `sapwood bench` without a command, about one cluster.
//!
//! The screen and the report both show it, and a result stores it under `assessment`.

mod headline;
mod limit;
mod record_counts;

use std::fmt;

use cli::output::{counted, size};
use serde::{Deserialize, Serialize};

use crate::clock::ms;
use crate::latency::Latencies;
use crate::machine::Load;
use crate::wording;

pub use headline::Headline;
pub use limit::{Cause, Evidence, Limit};
pub use record_counts::RecordCounts;

/// The findings about a cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Assessment {
    /// The address of the cluster, or the name of its profile.
    pub cluster: String,
    /// The cluster and the load.
    pub setup: Setup,
    /// The highest rate that was sustained, in records per second; `None` if none was.
    pub sustainable_rate: Option<f64>,
    /// The highest 99th percentile of the latency at which a rate counts as sustained.
    pub p99_limit_ms: f64,
    /// The reason why the rate is not higher.
    pub limit: Limit,
    /// The measurements at half of the sustainable rate.
    pub at_half: Option<AtHalf>,
    /// The verified and the faulty records of all runs.
    pub record_counts: RecordCounts,
    /// The ids of the brokers that went down. Later figures are without them.
    #[serde(default)]
    pub lost_brokers: Vec<i32>,
    /// The runs of the search, in their order.
    pub steps: Vec<Step>,
    /// Sentences that a reader needs to interpret the figures.
    pub notes: Vec<String>,
}

impl Assessment {
    /// Says when a rate counts as sustained.
    pub fn criterion(&self) -> String {
        format!("99% acknowledged and read within {}", wording::time(self.p99_limit_ms))
    }

    /// Returns whether the cluster sustained some rate, and every record arrived.
    pub fn is_passed(&self) -> bool {
        self.sustainable_rate.is_some() && self.record_counts.is_complete()
    }
}

/// The cluster at the start, and the load.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Setup {
    /// The number of brokers.
    pub brokers: usize,
    /// The number of partitions.
    pub partitions: usize,
    /// The replication factor.
    pub replicas: usize,
    /// The producers' `acks`.
    pub acks: String,
    /// The mean size of a value.
    pub record_bytes: u64,
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let brokers = counted(self.brokers, "broker");
        let partitions = counted(self.partitions, "partition");
        let replicas = counted(self.replicas, "replica");
        let acks = &self.acks;
        let size = size(self.record_bytes);
        write!(f, "{brokers}, {partitions}, {replicas}, acks={acks}, {size} each")
    }
}

/// One run of the search.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Step {
    /// The rate that was tried, in records per second.
    pub rate: f64,
    /// The rate of acknowledgements.
    pub reached: f64,
    /// The time within which 99% of the records were acknowledged and read.
    pub p99_ms: f64,
    /// True if the rate was sustained.
    pub is_sustained: bool,
    /// `sustained`, or else the reason, such as `too slow`.
    pub result: String,
}

/// The measurements at half of the sustainable rate, where a cluster has spare capacity for a burst
/// or a failure.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AtHalf {
    /// The rate, in records per second.
    pub rate: f64,
    /// The time until a record was acknowledged: the 50th, 99th and 99.9th percentile, and the
    /// maximum.
    pub acknowledged_ms: [f64; 4],
    /// The same until it was read.
    pub end_to_end_ms: [f64; 4],
    /// The share of the records that were read within each of [`Self::BOUNDS_MS`], but not within
    /// the one before.
    pub histogram: Vec<f64>,
    /// The load on the tester's machine.
    pub load: Load,
}

impl AtHalf {
    /// The upper bounds of the histogram's buckets.
    pub const BOUNDS_MS: [u64; 13] =
        [1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 5_000, 20_000, 600_000];

    /// Summarizes the latencies of a run.
    pub fn new(rate: f64, acknowledged: &Latencies, end_to_end: &Latencies, load: Load) -> Self {
        let percentiles =
            |latencies: &Latencies| [0.5, 0.99, 0.999, 1.0].map(|at| ms(latencies.quantile(at)));
        let all = end_to_end.count().max(1) as f64;
        let within = |ms: u64| end_to_end.histogram().count_between(0, ms * 1000) as f64 / all;
        let lower_bounds = std::iter::once(0).chain(Self::BOUNDS_MS);
        let buckets = lower_bounds.zip(Self::BOUNDS_MS);
        Self {
            rate,
            acknowledged_ms: percentiles(acknowledged),
            end_to_end_ms: percentiles(end_to_end),
            histogram: buckets.map(|(from, to)| within(to) - within(from)).collect(),
            load,
        }
    }
}
