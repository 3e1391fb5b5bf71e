//! The broker.
//!
//! It consists of three rings (docs/architecture.md): `machine`, `metadata`, `controller`, `group`, `txn` and `auth` are pure; `partition`
//! and `coordinator` are deterministic over an injected disk; the rest is the shell, with sockets, threads and clocks.

pub mod api;
pub mod auth;
pub mod commands;
pub mod config;
mod console;
pub mod controller;
pub mod coordinator;
pub mod group;
mod housekeeping;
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
pub mod telemetry;
pub mod txn;
