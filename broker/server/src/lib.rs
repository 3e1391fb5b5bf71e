//! Serves Kafka's protocol: the sockets, tasks and threads around the state machines of `engine`.
//!
//! A request arrives in [`net`], and its handler in [`api`] acts on the state in [`node`].
//! [`lifecycle`] starts and stops all of them.

pub mod api;
pub mod auth;
mod housekeeping;
pub mod lifecycle;
pub mod link;
pub mod net;
pub mod node;
mod replication;
pub mod telemetry;
