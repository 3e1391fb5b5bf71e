//! The node-wide handles that nearly every module needs.

mod client_options;

use std::sync::Arc;

use arc_swap::ArcSwap;
use config::{BrokerConfig, GroupSettings, Settings};
use engine::metadata::{ConfigResource, ConfigValues, Image};
use platform::Platform;
use protocol::ids::{NodeId, TimestampMs};
use raft::RaftHost;

use crate::peers::Peers;
use crate::scheduling::StoredState;
use crate::telemetry::Metrics;

/// The identity of a node, its configuration and metadata, and its access to the outside world.
///
/// It refers to no module of a higher layer, so any of them can hold it without creating a cycle.
#[derive(Debug)]
pub struct NodeContext {
    /// The value of `node.id`.
    pub(crate) id: NodeId,
    pub(crate) cluster_id: Arc<str>,
    /// The current configuration: the process's own, with the dynamic layers on top.
    pub(crate) settings: Arc<ArcSwap<Settings>>,
    pub(crate) controller: Arc<RaftHost>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) platform: Platform,
    pub(crate) peers: Arc<Peers>,
    /// Limits the memory that groups, transactional ids and producer ids may use.
    pub(crate) stored_state: Arc<StoredState>,
}

impl NodeContext {
    /// Returns the cluster's metadata, as this node knows it.
    pub fn image(&self) -> Arc<Image> {
        self.controller.image()
    }

    /// Returns the current configuration.
    pub fn config(&self) -> Arc<BrokerConfig> {
        Arc::clone(self.settings.load().broker())
    }

    /// Returns the timestamp for new records, corrected if this node's clock is wrong.
    pub fn wall_time(&self) -> TimestampMs {
        self.peers.wall_time()
    }

    /// Returns the broker epoch of this process, or −1 until it has registered.
    pub(crate) fn epoch(&self) -> i64 {
        self.peers.epoch()
    }

    /// Returns a group's configuration, according to the image and this node's settings.
    pub(crate) fn resolve_group(&self, image: &Image, group: &str) -> GroupSettings {
        let no_overrides = ConfigValues::new();
        let overrides = image.configs().of(&ConfigResource::group(group));
        GroupSettings::within_limits(
            &self.config(),
            overrides.map_or(&no_overrides, |values| values),
        )
    }
}
