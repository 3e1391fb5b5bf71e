//! The HTTP port: metrics, health checks, and the web console.
//!
//! The port is bound before the log directories are opened, so that a supervisor can follow a long recovery. The broker does not depend on
//! it: the console only reads the broker's state, holds locks briefly, and serves a limited number of connections. It listens on the
//! loopback address by default, because it requires no authentication unless access control lists are enabled ([`guard`]).

mod cached;
mod changes;
mod condition;
mod derived;
mod events;
mod graphite;
mod groups;
mod guard;
mod health;
mod history;
mod lag;
mod metrics;
mod newest;
mod observe;
mod observer;
mod pages;
mod port;
mod report;
mod routes;
mod sampler;
mod startup;
mod state;
mod survey;
mod transactions;

pub(crate) use graphite::Graphite;
pub(crate) use port::{Bound, bind};
pub(crate) use state::Console;
