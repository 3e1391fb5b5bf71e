//! The server: starts a broker, and stops it.
//!
//! [`start`] opens the log dirs, starts the controller and its Raft log, registers the broker, opens the partitions
//! that the metadata assigns to it ([`reconciler`]), and opens the listeners. The result is a [`crate::node::Broker`].

mod adopt;
mod bootstrap;
mod certificates;
mod config_rules;
mod cordon;
mod created;
mod demo;
mod dev;
mod dev_cluster;
mod error;
mod heartbeats;
mod leaderships;
mod listeners;
mod logging;
mod lost_replicas;
mod metadata_dir;
mod monitoring;
mod node;
mod open_logs;
mod own_client;
mod parts;
mod quorum;
mod reachability;
mod reconciler;
mod reconfigure;
mod recover_quorum;
mod registration;
mod release;
mod removed;
mod running;
mod signals;
pub mod start;
mod supervisor;

pub use adopt::Adopt;
pub(crate) use bootstrap::BootstrapMetadata;
pub(crate) use certificates::{certificate_validity, load_checked};
pub use dev::DevOptions;
pub use error::StartError;
pub use listeners::StreamListener;
pub(crate) use metadata_dir::set_initial_controllers;
pub use node::{Node, OpenedNode};
pub(crate) use own_client::own_client;
pub use recover_quorum::RecoverQuorum;
pub use release::Release;
