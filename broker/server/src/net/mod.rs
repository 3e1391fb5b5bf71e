//! The network: listeners and connections, and the limits on their resources.
//!
//! `listener` accepts connections, `permit` counts them, `connection` reads requests and writes
//! responses, `controllers` responds to other controllers, `jwks` reads the keys of token
//! issuers, `outbox` holds unsent responses, `memory` charges a connection's memory to its tenant,
//! `query` keeps a request whose response may not fit, `partial_request` times a large request.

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
