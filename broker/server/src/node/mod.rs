//! A node: the state of a running broker, which all its tasks share.
//!
//! Request handlers, housekeeping and the reconciler work on a [`Broker`]. It has the node's identity, configuration and metadata,
//! and nine parts that do not depend on each other. Its own methods are those that need several parts.

pub mod access;
pub(crate) mod blocking;
mod client_options;
pub mod coordinators;
mod creation;
pub(crate) mod descriptors;
pub(crate) mod links;
pub mod notices;
pub mod partitions;
pub mod peers;
pub(crate) mod replication;
pub(crate) mod shares;
pub(crate) mod throttle;
mod view;
pub(crate) mod work_queue;

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use arc_swap::ArcSwap;
use config::{BrokerConfig, GroupSettings, Problem, Settings, TopicConfig};
use engine::metadata::{ConfigResource, ConfigValues, Image};
use platform::Platform;
use protocol::ids::{NodeId, PartitionIndex, TimestampMs, TopicName};
use raft::RaftHost;
use tokio::task::JoinError;

use self::access::Access;
use self::coordinators::Coordinators;
use self::links::LinkSources;
use self::links::switching::Switching;
use self::partitions::Partitions;
use self::peers::Peers;
use self::replication::Replication;
use self::shares::Shares;
use crate::telemetry::Metrics;

/// A running broker, as shared by all its tasks.
#[derive(Debug)]
pub struct Broker {
    pub(crate) node_id: NodeId,
    pub(crate) cluster_id: Arc<str>,
    /// The epoch that the controller gave this process when it registered.
    pub(crate) epoch: AtomicI64,
    /// The current configuration: the process's own, with the dynamic layers on top.
    pub(crate) settings: Arc<ArcSwap<Settings>>,
    pub(crate) controller: Arc<RaftHost>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) notices: notices::Notices,

    pub(crate) platform: Platform,
    pub(crate) partitions: Partitions,
    pub(crate) coordinators: Coordinators,
    pub(crate) replication: Replication,
    pub(crate) shares: Shares,
    pub(crate) peers: Peers,
    pub(crate) sources: LinkSources,
    pub(crate) switching: Switching,
    pub(crate) access: Arc<Access>,
}

impl Broker {
    /// Runs work that may wait for a disk, on a thread where it delays nothing else. It always runs
    /// to completion. An error means that it panicked.
    pub async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Arc<Self>) -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let broker = Arc::clone(self);
        self.platform.workers.run(move || work(&broker)).await
    }

    /// Returns the cluster's metadata, as this broker knows it.
    pub fn image(&self) -> Arc<Image> {
        self.controller.image()
    }

    /// Returns the current configuration.
    pub fn config(&self) -> Arc<BrokerConfig> {
        Arc::clone(self.settings.load().broker())
    }

    /// Returns the current configuration with its layers, which show where a value comes from.
    pub fn settings(&self) -> Arc<Settings> {
        self.settings.load_full()
    }

    /// Returns the timestamp for new records, corrected if this node's clock is wrong.
    pub fn date(&self) -> TimestampMs {
        self.peers.clock_check.correct(self.platform.clock.now()).wall
    }

    /// Like [`Self::date`], but returns `None` while the wall clock cannot be trusted.
    pub(crate) fn trusted_date(&self) -> Option<TimestampMs> {
        self.peers.clock_check.is_trusted(self.platform.clock.now()).then(|| self.date())
    }

    /// Returns the broker epoch of this process, or −1 until it has registered.
    pub(crate) fn epoch(&self) -> i64 {
        self.epoch.load(Ordering::Acquire)
    }

    /// Returns a topic's configuration, according to the image and this broker's settings.
    pub fn resolve_topic(&self, image: &Image, name: &TopicName) -> Arc<TopicConfig> {
        let nothing = ConfigValues::new();
        let values = image.configs().of_topic(name).map_or(&nothing, |values| values);
        Arc::new(self.settings().topic(values))
    }

    /// Returns a group's configuration, according to the image and this broker's settings.
    pub fn resolve_group(&self, image: &Image, group: &str) -> GroupSettings {
        let nothing = ConfigValues::new();
        let values =
            image.configs().of(&ConfigResource::group(group)).map_or(&nothing, |values| values);
        GroupSettings::within_limits(&self.config(), values)
    }

    /// Returns the partitions of a topic that this broker leads, but whose coordinators are not
    /// loaded. The caller must not hold the lock of a partition.
    pub fn unloaded_coordinators(&self, topic: &str) -> Vec<PartitionIndex> {
        let image = self.image();
        let Some(known) = image.topic(topic) else { return Vec::new() };
        let led = known.numbered().filter(|(_, one)| one.leader == Some(self.node_id));
        let led = led.map(|(index, _)| index);
        led.filter(|index| self.coordinators.is_unloaded(topic, *index)).collect()
    }

    /// Applies dynamic configuration on top of this broker's own settings. Returns the values that were rejected.
    pub(crate) fn set_dynamic_config(
        &self,
        all: &ConfigValues,
        own: &ConfigValues,
    ) -> Vec<Problem> {
        let (settings, problems) = self.settings().with_dynamic(all, own);
        self.settings.store(Arc::new(settings));
        problems
    }
}
