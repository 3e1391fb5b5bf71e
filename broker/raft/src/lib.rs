//! Raft: makes the controller's decisions durable, and delivers them to every broker in the same
//! order.
//!
//! No other crate uses openraft. The rest of the broker uses [`RaftHost`] to submit requests to
//! the controller, and to read or watch the image.
//!
//! ```text
//! submit ─► ActiveController: decides all waiting requests ─► one Raft entry
//!                       journal: written, synced ─► committed ─► Image::apply ─► published
//!                                                           └─► replies released
//! ```
//!
//! # Rules
//!
//! - **A reply means that the change is durable and applied.** The reply is sent after a quorum has
//!   synced the entry and this node has applied it to [`RaftHost::image`]. Nothing is acknowledged
//!   from memory alone. If there was nothing to write, a quorum has confirmed that this node still
//!   leads.
//! - **A member of the quorum is identified by its directory** (KIP-853): votes, entries and
//!   memberships contain the id of the log's directory, never `node.id`. A node that returns
//!   without its log is a new member.
//! - **A member with a stale disk must not join.** It asks the others for its last confirmed state,
//!   and stops if its disk is older.
//! - **Every start triggers an election**, even for a single voter, so that each run of a node has
//!   its own term.
//! - **Nothing here starts a thread, blocks on the disk, reads a clock or draws random numbers
//!   directly.** All of that comes from [`platform`], and `runtime` restricts openraft to the same
//!   services, so the whole module can run in a simulation.
//!
//! Raft has its own thread and small runtime, so neither a busy network nor a hung data disk delays
//! it. [`engine::controller::ActiveController`] decides when to write an entry and which requests
//! it answers. For the files see `journal` and `snapshot`.
//!
//! Members communicate over a [`Transport`], which is [`ControllerConnections`] between processes.
//! `discovery` describes how a node joins or creates a cluster.

mod addresses;
mod adopted;
mod check_quorum;
mod clocks;
mod cluster_check;
#[cfg(test)]
mod cluster_creation_tests;
mod commit;
mod components;
mod configured;
mod confirmed;
mod connections;
mod controller_loop;
mod discovery;
mod discovery_step;
mod disk_watchdog;
mod failure_detector;
#[cfg(test)]
mod fixtures;
mod format;
mod host;
mod inbox;
mod journal;
mod log_store;
mod mailboxes;
mod membership;
mod message;
mod network;
mod options;
mod quorum;
mod quorum_recovery;
#[cfg(test)]
mod quorum_tests;
mod reach;
mod receiver;
mod recovered;
mod runtime;
mod snapshot;
mod stale_disk;
mod start;
mod start_error;
mod state_machine;
mod stopped_log;
#[cfg(test)]
mod test_support;
#[cfg(test)]
mod tests;
mod types;
mod voters;
mod watch;
mod writer;

pub use adopted::{Adopted, LogEnd};
pub use clocks::ClockComparison;
pub use configured::{ConfiguredController, JoinOptions};
pub use connections::{ControllerConnections, RAFT_API};
pub use engine::controller::SubmitError;
pub use host::RaftHost;
pub use message::QuorumRole;
pub use network::{MessageClass, NoTransport, Transport};
pub use options::{Deps, METADATA_DIR_NAME, RaftOptions};
pub use quorum::{CHECK_QUORUM_TIMEOUT, QuorumInfo, ReplicaInfo};
pub use start::has_log;
pub use start_error::StartError;
pub use stopped_log::StoppedLog;
pub use types::Member;
