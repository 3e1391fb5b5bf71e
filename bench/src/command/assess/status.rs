//! The status of a trial, which says whether the cluster sustained its rate.

use std::fmt;
use std::time::Duration;

use crate::measure::Stats;

/// The fraction of the target rate that must be reached.
const REACHED: f64 = 0.98;

/// The status of a trial.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TrialStatus {
    /// The cluster kept up, within the limit for the latency.
    Sustained,
    /// Records failed, with this error.
    Failed(String),
    /// Too few records were acknowledged.
    NotReached,
    /// The 99th percentile of the latency is above the limit.
    TooSlow,
    /// A quota held the clients back. It allows a short burst, but not this rate.
    Throttled,
}

impl TrialStatus {
    /// Returns the status of a run that aimed at `rate`. If it has readers, the limit applies to
    /// them too.
    pub(super) fn of(rate: f64, reached: f64, stats: &Stats, p99_limit: Duration) -> Self {
        if let Some(error) = stats.errors.keys().next() {
            Self::Failed(error.clone())
        } else if reached < rate * REACHED {
            Self::NotReached
        } else if p99(stats) > p99_limit {
            Self::TooSlow
        } else {
            Self::Sustained
        }
    }
}

/// Returns the time within which 99% of the records were acknowledged, and 99% were read.
pub(super) fn p99(stats: &Stats) -> Duration {
    stats.response.quantile(0.99).max(stats.end_to_end.quantile(0.99))
}

impl fmt::Display for TrialStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Sustained => "sustained",
            Self::Failed(error) => error,
            Self::NotReached => "not reached",
            Self::TooSlow => "too slow",
            Self::Throttled => "throttled",
        })
    }
}
