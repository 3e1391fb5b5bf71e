//! The controllers that the configuration names, and the role that this node wants among them.

use std::sync::Arc;
use std::time::Duration;

use engine::metadata::Endpoint;
use protocol::ids::NodeId;

use super::message::{NodeInfo, QuorumRole};

/// The delay between two attempts to reach the controllers.
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(100);

/// A controller in the configuration.
#[derive(Clone, Debug)]
pub struct ConfiguredController {
    /// `node.id`, if the configuration has it (`controller.quorum.voters`).
    pub id: Option<NodeId>,
    /// The addresses.
    pub endpoints: Arc<[Endpoint]>,
}

/// The settings with which a node joins or creates its cluster.
#[derive(Clone, Debug)]
pub struct JoinOptions {
    /// The controllers in the configuration.
    pub controllers: Vec<ConfiguredController>,
    /// True if this node may create a new cluster with these controllers.
    pub may_bootstrap: bool,
    /// The role that it wants in the quorum.
    pub role: QuorumRole,
}

/// The node infos of the controllers in the configuration.
pub(crate) type Answers<'a> = Vec<(&'a ConfiguredController, Result<NodeInfo, String>)>;

pub(crate) fn address(at: &[Endpoint]) -> String {
    at.first().map_or_else(String::new, |at| format!("{}:{}", at.host, at.port))
}
