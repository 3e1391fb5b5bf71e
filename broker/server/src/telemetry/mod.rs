//! Metrics and log levels.
//!
//! Each metric is declared once in [`definitions`]. That provides the counter that the code
//! updates, the lines in `/metrics`, and the entry in `docs/reference/metrics.md`. There are two
//! kinds of metrics:
//!
//! - *Counted* metrics are fields of a struct ([`Metrics`], [`TopicMetrics`], [`ListenerMetrics`]).
//!   The code that does the work holds the struct and updates the field: one relaxed atomic add,
//!   without a lookup or lock. A partition keeps a handle to its topic's metrics, and a connection
//!   keeps a handle to its listener's metrics.
//! - *Observed* metrics are declared as constants, not fields. The broker already has their values
//!   (the size of a log, the number of topics), so it reads them and adds them to the [`Page`] when
//!   `/metrics` is requested.
//!
//! Each metric has a native name, `sapwood_…`, in base units. Many also have the names that common
//! dashboards use ([`Compat`]), so that a dashboard made for Kafka's exporters works immediately.
//!
//! This module does not read clocks or open sockets: the caller passes durations, and serves the
//! page.

pub mod choices;
mod counter;
mod definition;
pub mod definitions;
mod details;
pub mod document;
mod family;
mod histogram;
pub mod jmx_only;
pub mod loggers;
mod metrics;
mod other_topics;
mod page;
mod process;
pub mod queues;
mod recent;
mod registry;
mod samples;
mod software;
mod traffic;

pub use counter::{Counter, Gauge, ShardedCounter};
pub use definition::{Alias, Compat, MetricDefinition, MetricKind};
pub use definitions::{LinkMetrics, ListenerMetrics, TopicMetrics, Totals};
pub use family::{ByApi, ByChoice, ByError, Choice, Metric};
pub use histogram::{Histogram, quantile};
pub use metrics::{Metrics, PageLimits};
pub use page::{OTHERS, Page};
pub use process::observe_process;
pub use queues::QueueMetrics;
pub use recent::RecentSamples;
pub use registry::Registry;
pub use software::{Software, SoftwareGuard};
pub use traffic::TrafficCounter;
