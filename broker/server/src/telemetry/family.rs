//! Metrics with a label whose values are known at compile time.
//!
//! Such a label is an API, an error code or a reason. Its metrics are stored in an array, so an
//! update only needs an index. For names that come and go, such as topics, use the
//! [`Registry`](super::registry::Registry).

use std::marker::PhantomData;

use protocol::ApiKey;
use protocol::error::ErrorCode;

use super::counter::{Counter, Gauge, ShardedCounter};
use super::definition::{MetricDefinition, MetricKind};
use super::histogram::Histogram;
use super::page::Page;

/// A metric, or a family of metrics.
pub trait Metric: Default {
    /// The type in Prometheus' terms.
    const KIND: MetricKind;
    /// The labels that the metric adds to those of the struct that contains it.
    const LABELS: &'static [&'static str] = &[];

    /// Writes the samples.
    fn write(&self, definition: &'static MetricDefinition, labels: &[&str], page: &mut Page);

    /// Returns whether anything has been counted.
    fn is_used(&self) -> bool {
        true
    }

    /// Returns the count, for the kinds of metrics that topics and share groups have. All others
    /// return 0.
    fn total(&self) -> u64 {
        0
    }

    /// Adds the counts of another metric. Does nothing for metrics whose sum would be meaningless,
    /// such as gauges.
    fn absorb(&self, other: &Self);
}

impl Metric for Counter {
    const KIND: MetricKind = MetricKind::Counter;

    fn total(&self) -> u64 {
        self.get()
    }

    fn is_used(&self) -> bool {
        self.get() > 0
    }

    fn write(&self, definition: &'static MetricDefinition, labels: &[&str], page: &mut Page) {
        page.sample(definition, labels, self.get() as f64);
    }

    fn absorb(&self, other: &Self) {
        self.add(other.get());
    }
}

impl Metric for ShardedCounter {
    const KIND: MetricKind = MetricKind::Counter;

    fn is_used(&self) -> bool {
        self.get() > 0
    }

    fn write(&self, definition: &'static MetricDefinition, labels: &[&str], page: &mut Page) {
        page.sample(definition, labels, self.get() as f64);
    }

    fn absorb(&self, other: &Self) {
        self.add(other.get());
    }
}

impl Metric for Gauge {
    const KIND: MetricKind = MetricKind::Gauge;

    fn write(&self, definition: &'static MetricDefinition, labels: &[&str], page: &mut Page) {
        page.sample(definition, labels, self.get() as f64);
    }

    fn absorb(&self, _: &Self) {}
}

impl Metric for Histogram {
    const KIND: MetricKind = MetricKind::Histogram;

    fn is_used(&self) -> bool {
        self.cumulative().last().is_some_and(|(_, count)| *count > 0)
    }

    fn write(&self, definition: &'static MetricDefinition, labels: &[&str], page: &mut Page) {
        page.histogram(definition, labels, &self.cumulative(), self.sum_seconds());
    }

    fn absorb(&self, _: &Self) {}
}

/// A label with a few known values.
pub trait Choice: Copy + 'static {
    /// The name of the label.
    const LABELS: &'static [&'static str];
    /// All values.
    const ALL: &'static [Self];
    /// Returns the index of this value in `ALL`.
    fn index(self) -> usize;
    /// Returns the text of this value.
    fn text(self) -> &'static str;
}

/// A metric for each value of a label.
#[derive(Debug)]
pub struct ByChoice<C, T> {
    metrics: Box<[T]>,
    choice: PhantomData<C>,
}

impl<C: Choice, T> ByChoice<C, T> {
    /// Returns the metric of this value.
    pub fn of(&self, choice: C) -> &T {
        &self.metrics[choice.index()]
    }
}

impl<C: Choice, T: Default> Default for ByChoice<C, T> {
    fn default() -> Self {
        Self { metrics: C::ALL.iter().map(|_| T::default()).collect(), choice: PhantomData }
    }
}

impl<C: Choice, T: Metric> Metric for ByChoice<C, T> {
    const KIND: MetricKind = T::KIND;
    const LABELS: &'static [&'static str] = C::LABELS;

    fn total(&self) -> u64 {
        self.metrics.iter().map(T::total).sum()
    }

    fn write(&self, definition: &'static MetricDefinition, labels: &[&str], page: &mut Page) {
        for choice in C::ALL {
            self.of(*choice).write(definition, &with(labels, choice.text()), page);
        }
    }

    fn absorb(&self, other: &Self) {
        for (own, theirs) in self.metrics.iter().zip(&other.metrics) {
            own.absorb(theirs);
        }
    }
}

/// A metric for each API. APIs without requests are not shown.
#[derive(Debug)]
pub struct ByApi<T>(Box<[T]>);

impl<T> ByApi<T> {
    /// Returns the metric of this API.
    pub fn of(&self, api: ApiKey) -> &T {
        &self.0[api.index()]
    }
}

impl ByApi<ShardedCounter> {
    /// Returns the sum over all APIs.
    pub fn sum(&self) -> u64 {
        self.0.iter().map(ShardedCounter::get).sum()
    }
}

impl<T: Metric> ByApi<T> {
    /// Returns the metrics of APIs that had requests, by name.
    pub fn used(&self) -> impl Iterator<Item = (String, &T)> {
        let used = ApiKey::ALL.iter().zip(&self.0).filter(|(_, metric)| metric.is_used());
        used.map(|(api, metric)| (format!("{api:?}"), metric))
    }
}

impl<T: Default> Default for ByApi<T> {
    fn default() -> Self {
        Self(ApiKey::ALL.iter().map(|_| T::default()).collect())
    }
}

impl<T: Metric> Metric for ByApi<T> {
    const KIND: MetricKind = T::KIND;
    const LABELS: &'static [&'static str] = &["api"];

    fn write(&self, definition: &'static MetricDefinition, labels: &[&str], page: &mut Page) {
        for (name, metric) in self.used() {
            metric.write(definition, &with(labels, &name), page);
        }
    }

    fn absorb(&self, other: &Self) {
        for (own, theirs) in self.0.iter().zip(&other.0) {
            own.absorb(theirs);
        }
    }
}

/// A metric for each error code. Codes that were never returned are not shown.
#[derive(Debug)]
pub struct ByError<T>(Box<[T]>);

impl<T> ByError<T> {
    /// Returns the metric of this code.
    pub fn of(&self, code: ErrorCode) -> &T {
        let index =
            ErrorCode::ALL.binary_search(&code).expect("ErrorCode::ALL is sorted and complete");
        &self.0[index]
    }
}

impl<T: Default> Default for ByError<T> {
    fn default() -> Self {
        Self(ErrorCode::ALL.iter().map(|_| T::default()).collect())
    }
}

impl<T: Metric> Metric for ByError<T> {
    const KIND: MetricKind = T::KIND;
    const LABELS: &'static [&'static str] = &["error"];

    fn write(&self, definition: &'static MetricDefinition, labels: &[&str], page: &mut Page) {
        for (code, metric) in
            ErrorCode::ALL.iter().zip(&self.0).filter(|(_, metric)| metric.is_used())
        {
            metric.write(definition, &with(labels, code.name()), page);
        }
    }

    fn absorb(&self, other: &Self) {
        for (own, theirs) in self.0.iter().zip(&other.0) {
            own.absorb(theirs);
        }
    }
}

fn with<'a>(labels: &[&'a str], more: &'a str) -> Vec<&'a str> {
    labels.iter().copied().chain([more]).collect()
}
