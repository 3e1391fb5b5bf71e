//! Starts a broker, and stops it.
//!
//! [`OpenedNode`] opens the log dirs, starts the controller and its Raft log, registers the broker,
//! opens the partitions that the metadata assigns to it (`reconciler`), and opens the listeners.
//! The result is a [`crate::Broker`].

mod bootstrap;
mod certificates;
pub mod config_rules;
mod cordon;
mod disk_tasks;
mod error;
mod heartbeats;
mod isr_metrics;
pub mod listeners;
mod lost_replicas;
mod metadata_dir;
mod node;
mod open_logs;
mod partition_dirs;
mod parts;
pub mod quorum;
mod reachability;
mod reconciler;
mod reconfigure;
pub mod registration;
mod undelete;

pub use bootstrap::BootstrapMetadata;
pub use certificates::{certificate_validity, load_checked};
pub use error::StartError;
pub use listeners::StreamListener;
pub use metadata_dir::set_initial_controllers;
pub use node::{Node, OpenedNode};
