//! The errors of a restore. Each names its remedy.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use platform::StoreError;
use protocol::ids::NodeId;
use storage::dir::OpenError;

/// The reason why a node was not restored.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The node has no object store.
    #[error(
        "remote.store.url is not set. Set it to the store of the cluster that wrote the backup"
    )]
    NoStore,
    /// A request has failed permanently.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The store does not have the backup with this key.
    #[error(
        "the store does not have the backup {0}; it may have expired. Check remote.store.url, or choose another backup with \
         `sapwood server restore --dry-run`"
    )]
    NoBackup(String),
    /// The backup is empty, damaged, or from a later release.
    #[error(
        "cannot restore {key}: {reason}. Choose another backup with `sapwood server restore --dry-run`"
    )]
    Unreadable {
        /// Its key.
        key: String,
        /// The reason.
        reason: String,
    },
    /// An object is missing or damaged.
    #[error(
        "the backup is incomplete: {0}. Put the objects back, or choose an older backup with --backup (`--dry-run -o wide` lists \
         them). To give those records up, pass --accept-loss on all nodes"
    )]
    Incomplete(String),
    /// The new cluster id cannot be used.
    #[error("the new cluster cannot have the id {id:?}: {reason}")]
    ClusterId {
        /// The id.
        id: String,
        /// The reason, and the remedy.
        reason: String,
    },
    /// The new cluster, which has this id, has already run with all its partitions.
    #[error(
        "cluster {0} was restored earlier, and has a consistent backup of its own. To add this node to that cluster, start it with \
         empty directories and without a restore: it copies from the others. A new restore needs a new --cluster-id"
    )]
    Superseded(String),
    /// The new brokers do not match the roles of this node.
    #[error(
        "--brokers must list all new brokers, and node {0} only if process.roles makes it one. Correct the list on all nodes, or this \
         node's configuration"
    )]
    Brokers(NodeId),
    /// A dir is in use, or cannot be opened.
    #[error(transparent)]
    Dir(#[from] OpenError),
    /// A dir belongs to another cluster, or has other data.
    #[error(
        "{} is not empty, or belongs to another cluster. Nothing was changed. Restore into empty directories: change log.dirs and \
         metadata.log.dir, or move their content away",
        .0.display()
    )]
    NotEmpty(PathBuf),
    /// An earlier restore has finished, but the node has not joined a cluster.
    #[error(
        "{} has already been restored from another backup, or with another cluster id or \
         other options. Without --cluster-id, each run chooses a new id. Nothing was changed. Start \
         the node to use that restore, or empty all its directories and run the command again",
        .0.display()
    )]
    OtherRestore(PathBuf),
    /// A disk is full or has failed.
    #[error("cannot write to {}: {reason}. If the disk is full, free some space. Then run the command again", path.display())]
    Disk {
        /// The directory.
        path: PathBuf,
        /// The reason.
        reason: String,
    },
    /// The runtime is shutting down.
    #[error("the restore was interrupted. Run the command again")]
    Interrupted,
}

impl RestoreError {
    pub(super) fn disk(path: &Path, reason: &dyn Display) -> Self {
        Self::Disk { path: path.into(), reason: reason.to_string() }
    }
}
