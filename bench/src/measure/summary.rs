//! The summary of a latency histogram: its count, mean, quantiles and maximum.

use crate::clock::ms;
use crate::latency::Latencies;

/// The quantiles to report, with their names in OpenMessaging's benchmark (which does not report
/// the 90th percentile).
pub const QUANTILES: [(&str, f64); 7] = [
    ("50pct", 0.50),
    ("75pct", 0.75),
    ("90pct", 0.90),
    ("95pct", 0.95),
    ("99pct", 0.99),
    ("999pct", 0.999),
    ("9999pct", 0.9999),
];

/// A summary of latencies, in milliseconds. All values are 0 if there are no samples.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct LatencySummary {
    /// The number of samples.
    pub count: u64,
    /// The mean.
    pub mean: f64,
    /// The value for each of [`QUANTILES`].
    pub quantiles: [f64; QUANTILES.len()],
    /// The longest time.
    pub max: f64,
}

impl LatencySummary {
    /// Summarizes these latencies.
    pub fn of(latencies: &Latencies) -> Self {
        if latencies.count() == 0 {
            return Self::default();
        }
        Self {
            count: latencies.count(),
            mean: ms(latencies.mean()),
            quantiles: QUANTILES.map(|(_, quantile)| ms(latencies.quantile(quantile))),
            max: ms(latencies.longest()),
        }
    }

    /// Returns the value for a quantile, which must be one of [`QUANTILES`].
    pub fn at(&self, quantile: f64) -> f64 {
        let index = QUANTILES.iter().position(|(_, known)| *known == quantile);
        index.and_then(|index| self.quantiles.get(index)).copied().unwrap_or(f64::NAN)
    }
}
