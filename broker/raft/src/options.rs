//! The options for starting a node's metadata log.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use engine::controller::{self, ConfigRules};
use engine::metadata::{Endpoint, KNOWN_FEATURES};
use platform::Platform;
use protocol::ids::NodeId;
use storage::dir::DirectoryId;

use super::adopted::Adopted;
use super::network::Transport;
use super::types::Member;

/// The directory of the metadata log within its log dir, named as in Kafka.
pub const METADATA_DIR_NAME: &str = storage::dir::METADATA_DIR;

/// The location of the metadata log, and the identity of the node.
#[derive(Clone, Debug)]
pub struct RaftOptions {
    /// `metadata.log.dir`, or one of `log.dirs`. It contains the log in [`METADATA_DIR_NAME`].
    pub log_dir: PathBuf,
    /// The id of that directory, which identifies this node in the quorum.
    pub directory_id: DirectoryId,
    /// `node.id`.
    pub node_id: NodeId,
    /// The expected cluster; `None` accepts the one in the log, or creates a new one.
    pub cluster_id: Option<Arc<str>>,
    /// The initial voters of a new cluster, including this node. If empty, this node creates no
    /// cluster, and waits until it has joined an existing cluster. Ignored if there is a log.
    pub initial_voters: BTreeMap<DirectoryId, Member>,
    /// The metadata that this node has adopted from Apache Kafka or a backup. If this node creates
    /// the cluster, it begins with that.
    pub adopted: Option<Arc<Adopted>>,
    /// The addresses of this node's controller listener; empty if it has none.
    pub endpoints: Vec<Endpoint>,
    /// The configured addresses of controllers by id. They take precedence over the log.
    pub addresses: BTreeMap<NodeId, Arc<[Endpoint]>>,
    /// The configured addresses of all controllers, with or without ids.
    pub controllers: Vec<Arc<[Endpoint]>>,
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub snapshot_bytes: u64,
    /// The size at which the journal starts a new file.
    pub segment_bytes: u64,
}

impl RaftOptions {
    /// Returns the options of a standalone node, with Kafka's default sizes.
    pub fn alone(log_dir: impl Into<PathBuf>, directory_id: DirectoryId, node_id: NodeId) -> Self {
        Self {
            log_dir: log_dir.into(),
            directory_id,
            node_id,
            cluster_id: None,
            initial_voters: BTreeMap::from([(
                directory_id,
                Member { node_id, endpoints: Vec::new(), features: KNOWN_FEATURES.to_vec() },
            )]),
            adopted: None,
            endpoints: Vec::new(),
            addresses: BTreeMap::new(),
            controllers: Vec::new(),
            snapshot_bytes: 20 << 20,
            segment_bytes: 8 << 20,
        }
    }
}

/// The dependencies on the rest of the broker.
#[derive(Clone)]
pub struct Deps {
    /// The controller's configuration.
    pub controller: Arc<controller::Options>,
    /// The rules of configuration keys.
    pub rules: Arc<dyn ConfigRules>,
    /// Provides worker threads, the clock, and the seed of election timeouts.
    pub platform: Platform,
    /// Connects to other controllers.
    pub transport: Arc<dyn Transport>,
}

impl std::fmt::Debug for Deps {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Deps").field("controller", &self.controller).finish_non_exhaustive()
    }
}
