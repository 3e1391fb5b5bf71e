//! The HTTP port: metrics, health checks, and the web console.
//!
//! The port is bound before the log directories are opened, so that a supervisor can follow a long
//! recovery. The broker does not depend on it: the console holds locks briefly, serves a limited
//! number of connections, and makes changes only as a Kafka client (`sessions`). It listens on the
//! loopback address by default, because it requires no login unless access control lists are
//! enabled (`auth`).

mod auth;
mod changes;
mod condition;
mod consumers;
mod decode;
mod derived;
mod events;
mod exposure;
mod graphite;
mod group_metrics;
mod health;
mod history;
mod lag;
mod lag_history;
mod log_event;
mod metrics;
mod observe;
mod observer;
mod pages;
mod partition_metrics;
mod port;
mod query;
mod report;
mod routes;
mod sampler;
mod schema_cache;
mod search;
mod sessions;
mod snapshot;
mod startup;
mod state;
mod submissions;
mod text;
mod transactions;

pub use graphite::Graphite;
pub use port::{Bound, bind};
pub use state::Console;
