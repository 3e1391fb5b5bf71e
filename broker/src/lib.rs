//! The broker.
//!
//! It has three layers, called rings in docs/architecture.md: `machine`, `metadata`, `controller`, `group`, `txn`, `auth` and `znode` are
//! pure; `partition` and `coordinator` are deterministic, with I/O only through an injected disk; the rest uses sockets, threads and
//! clocks.

pub mod api;
pub mod auth;
pub mod commands;
pub mod config;
mod console;
pub mod controller;
pub mod coordinator;
pub mod group;
mod housekeeping;
pub mod kraft;
mod link;
pub mod machine;
pub mod metadata;
pub mod net;
pub mod node;
pub mod partition;
pub mod platform;
pub mod raft;
pub mod reconcile;
mod replication;
pub mod server;
pub mod switch;
pub mod telemetry;
pub mod txn;
mod znode;
mod zookeeper;
