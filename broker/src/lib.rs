//! The `sapwood` program: its commands, and the process that runs a broker.
//!
//! The broker itself is in the crates beside this directory (docs/architecture.md).

pub mod commands;
pub mod migration;
pub mod process;
mod zookeeper;
