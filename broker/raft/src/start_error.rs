//! Errors in starting the metadata log.

use std::path::PathBuf;

use engine::metadata::UnknownFeature;
use protocol::ids::NodeId;
use storage::dir::DirectoryId;

use super::journal::OpenError;
use super::snapshot::SnapshotError;

/// The reason why the metadata log cannot be started.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// This node would create a new cluster, but must not, for this reason.
    #[error("{0}")]
    NotCreated(String),
    /// This node is not among the voters.
    #[error("node {0} is not among the configured voters")]
    NotAVoter(NodeId),
    /// The log belongs to another node.
    #[error(
        "the metadata log in {dir} was written by {found}, but this is node {node} with directory.id {id}. Restore the original \
         meta.properties, or correct metadata.log.dir"
    )]
    OtherVoter {
        /// The directory.
        dir: PathBuf,
        /// The members according to the log.
        found: String,
        /// This node.
        node: NodeId,
        /// The directory id of its metadata log.
        id: DirectoryId,
    },
    /// The controllers in the configuration cannot form a quorum.
    #[error("the controllers in the configuration are invalid: {0}")]
    Voters(String),
    /// The configuration contains controllers of another cluster.
    #[error(
        "the controllers in the configuration belong to different clusters (INCONSISTENT_CLUSTER_ID): {0}. If an address is wrong, \
         correct controller.quorum.voters or controller.quorum.bootstrap.servers. To merge separate clusters, copy the records that you \
         need, keep the data of one node, and start the others with empty log directories"
    )]
    OtherControllers(String),
    /// The log belongs to another cluster.
    #[error("the metadata log belongs to cluster {found}, not {wanted}")]
    OtherCluster {
        /// The cluster id in the log.
        found: String,
        /// The expected cluster id.
        wanted: String,
    },
    /// The cluster uses a feature that this release does not support.
    #[error(transparent)]
    UnknownFeature(#[from] UnknownFeature),
    /// The log or the snapshot is unreadable. Nothing was repaired, because missing metadata would
    /// cause data loss.
    #[error("the metadata log cannot be opened: {0}")]
    Unreadable(String),
    /// A thread or a runtime could not be started.
    #[error("the controller's thread cannot be started: {0}")]
    Thread(std::io::Error),
    /// Raft failed during startup.
    #[error("the controller cannot start: {0}")]
    Failed(String),
}

impl From<OpenError> for StartError {
    fn from(error: OpenError) -> Self {
        Self::Unreadable(error.to_string())
    }
}

impl From<SnapshotError> for StartError {
    fn from(error: SnapshotError) -> Self {
        Self::Unreadable(error.to_string())
    }
}
