//! A small replacement for the crate of the same name. Openraft uses that crate to collect
//! statistics that Sapwood does not need.
//!
//! When the first histogram is created, the original crate builds its tables for all sixteen
//! resolutions. This takes 26 MB of memory, and delays startup by fifty milliseconds. This crate
//! only counts samples. It provides the types and functions that openraft uses, and can be removed
//! once the original builds only the tables that it needs.

use std::fmt;
use std::marker::PhantomData;

/// A histogram that only counts its samples.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Histogram<T = ()> {
    samples: u64,
    kind: PhantomData<T>,
}

impl<T> Histogram<T> {
    /// Creates an empty histogram.
    pub fn new() -> Self {
        Self { samples: 0, kind: PhantomData }
    }

    /// Counts a sample.
    pub fn record(&mut self, _value: u64) {
        self.samples += 1;
    }

    /// Counts `count` samples.
    pub fn record_n(&mut self, _value: u64, count: u64) {
        self.samples += count;
    }

    /// Returns the number of samples. All percentiles are zero.
    pub fn percentile_stats(&self) -> PercentileStats {
        PercentileStats { samples: self.samples, ..PercentileStats::default() }
    }
}

/// The statistics of a histogram. Only the number of samples is known; all percentiles are zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(missing_docs, reason = "each field is the percentile in its name")]
pub struct PercentileStats {
    pub samples: u64,
    pub p0_1: u64,
    pub p1: u64,
    pub p5: u64,
    pub p10: u64,
    pub p50: u64,
    pub p90: u64,
    pub p99: u64,
    pub p99_9: u64,
}

impl fmt::Display for PercentileStats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} samples", self.samples)
    }
}

/// A chart of histograms, which only lists their names and numbers of samples.
#[derive(Clone, Debug, Default)]
pub struct AsciiChart(Vec<(String, u64)>);

impl AsciiChart {
    /// Creates an empty chart.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a histogram.
    pub fn add(mut self, name: impl Into<String>, histogram: Histogram) -> Self {
        self.0.push((name.into(), histogram.samples));
        self
    }
}

impl fmt::Display for AsciiChart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(name, samples)| writeln!(f, "{name}: {samples} samples"))
    }
}
