//! The HTTP port: metrics, health checks, and the web console.
//!
//! The port is bound before the log directories are opened, so that a supervisor can follow a long recovery. The broker does not depend on
//! it: the console only reads the broker's state, holds locks briefly, and serves a limited number of connections. It listens on the
//! loopback address by default, because it requires no authentication unless access control lists are enabled ([`guard`]).

mod derived;
mod graphite;
mod groups;
mod guard;
mod health;
mod history;
mod metrics;
mod newest;
mod observe;
mod pages;
mod port;
mod routes;
mod sampler;
mod state;
mod transactions;

pub(crate) use graphite::Graphite;
pub(crate) use port::{Bound, bind};
pub(crate) use state::Console;
