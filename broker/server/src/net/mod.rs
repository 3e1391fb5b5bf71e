//! The network: listeners and connections, and the limits on their resources.
//!
//! | module | purpose |
//! |---|---|
//! | `listener`, `permit`, `admin_reserve` | accept connections, within the limits on their number |
//! | `connection`, `in_flight`, `outbox` | read requests, and write their responses in order |
//! | `connection_memory`, `query`, `partial_request` | limit the memory of a connection |
//! | `controllers` | serves the controller listener |
//! | `tls`, `principal`, `jwks` | certificates, their principals, and the keys of OAuth providers |

mod admin_reserve;
mod closed;
pub(crate) mod connection;
mod connection_memory;
pub(crate) mod controllers;
mod expiry;
mod in_flight;
pub(crate) mod jwks;
mod limits;
pub(crate) mod listener;
mod outbox;
mod partial_request;
pub(crate) mod permit;
pub mod port;
pub(crate) mod principal;
mod query;
mod reloaded;
mod requests;
pub mod tls;
pub mod tls_error;
