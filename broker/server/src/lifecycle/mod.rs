//! Starts a node, keeps it in line with the metadata, and stops it.
//!
//! | step | function | effect |
//! |---|---|---|
//! | 1 | [`OpenedNode::open`] | locks the dirs, and opens the metadata log |
//! | 2 | [`OpenedNode::join`] | joins the quorum, registers as fenced, recovers the logs |
//! | 3 | [`listeners::serve_clients`] | accepts clients |
//! | 4 | [`Node::start_serving`] | waits until the controller has unfenced the broker |
//! | 5 | [`Node::hand_over`] | moves the leaderships to other brokers |
//! | 6 | [`Node::stop`] | ends the tasks, and closes the logs cleanly |
//!
//! From step 2 until step 6, the `reconciler` applies each change of the metadata, and `heartbeats`
//! keeps the broker's session with the controller alive.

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
mod shutdown;
mod undelete;

pub use bootstrap::BootstrapMetadata;
pub use certificates::{certificate_validity, load_checked};
pub use error::StartError;
pub use listeners::StreamListener;
pub use metadata_dir::set_initial_controllers;
pub use node::{Node, OpenedNode};
