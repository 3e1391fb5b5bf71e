//! A node: the state of a running broker, which all its tasks share.
//!
//! Request handlers, housekeeping and the reconciler work on a [`Broker`]. It has the node's identity, configuration and metadata,
//! and eight parts that do not depend on each other. Its own methods are those that need several parts.

pub(crate) mod access;
pub(crate) mod audit;
pub(crate) mod candidates;
pub(crate) mod checkpoint_offsets;
mod checkpoints;
mod client_options;
pub(crate) mod client_quotas;
pub(crate) mod clock_check;
pub(crate) mod converted;
pub(crate) mod coordinator_map;
pub(crate) mod coordinators;
mod creation;
pub(crate) mod descriptors;
pub(crate) mod disk_space;
pub(crate) mod fetch_sessions;
pub(crate) mod flush_queue;
pub(crate) mod following;
pub(crate) mod groups;
mod growth;
pub(crate) mod hosted;
pub(crate) mod isolation;
pub(crate) mod leaderless;
pub(crate) mod link_settings;
pub(crate) mod links;
mod log_limit;
pub(crate) mod logs;
pub(crate) mod lookup;
mod move_requests;
pub(crate) mod moves;
pub(crate) mod partitions;
pub(crate) mod peers;
pub(crate) mod producer_ids;
pub(crate) mod recently_failed;
pub(crate) mod removals;
pub(crate) mod replication;
pub(crate) mod reports;
pub(crate) mod requesters;
pub(crate) mod rights;
pub(crate) mod signal;
pub(crate) mod switching;
pub(crate) mod throttle;
pub(crate) mod topic;
mod traffic;
mod transaction_verification;
pub(crate) mod transactions;
mod truncation;
pub(crate) mod wake_queue;
mod work_queue;

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use arc_swap::ArcSwap;
use protocol::ids::{NodeId, PartitionIndex, TimestampMs, TopicId, TopicName};
use tokio::task::JoinError;

use self::access::Access;
use self::coordinators::Coordinators;
use self::disk_space::WriteMode;
use self::hosted::Hosted;
use self::links::Sources;
use self::partitions::Partitions;
use self::peers::Peers;
use self::replication::Replication;
use self::switching::Switching;
use crate::config::{BrokerConfig, Problem, Settings, TopicConfig};
use crate::metadata::{ConfigValues, Image};
use crate::platform::Platform;
use crate::raft::RaftHost;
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

    pub(crate) platform: Platform,
    pub(crate) partitions: Partitions,
    pub(crate) coordinators: Coordinators,
    pub(crate) replication: Replication,
    pub(crate) peers: Peers,
    pub(crate) sources: Sources,
    pub(crate) switching: Switching,
    pub(crate) access: Arc<Access>,
}

impl Broker {
    /// Runs work that may wait for a disk, on a thread where it delays nothing else. It always runs
    /// to completion. An error means that it panicked.
    pub(crate) async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Arc<Self>) -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let broker = Arc::clone(self);
        self.platform.workers.run(move || work(&broker)).await
    }

    /// Returns the cluster's metadata, as this broker knows it.
    pub(crate) fn image(&self) -> Arc<Image> {
        self.controller.image()
    }

    /// Returns the current configuration.
    pub(crate) fn config(&self) -> Arc<BrokerConfig> {
        Arc::clone(self.settings.load().broker())
    }

    /// Returns the current configuration with its layers, which show where a value comes from.
    pub(crate) fn settings(&self) -> Arc<Settings> {
        self.settings.load_full()
    }

    /// Returns the timestamp for new records, corrected if this node's clock is wrong.
    pub(crate) fn date(&self) -> TimestampMs {
        self.peers.clock_check.correct(self.platform.clock.now()).wall
    }

    /// Returns the broker epoch of this process, or −1 until it has registered.
    pub(crate) fn epoch(&self) -> i64 {
        self.epoch.load(Ordering::Acquire)
    }

    /// Returns this broker's in-sync replicas that cannot append to their log dir. A replica that is alone in its ISR is left out.
    pub(crate) fn unserved_replicas(&self) -> Vec<(TopicId, PartitionIndex)> {
        let write_modes = self.partitions.write_modes();
        if write_modes.iter().all(|mode| *mode == WriteMode::All) {
            return Vec::new();
        }
        let is_unserved =
            |hosted: &Hosted| !write_modes[hosted.log_dir()].accepts(&hosted.id.topic);
        let image = self.image();
        let is_counted_on = |hosted: &Arc<Hosted>| {
            let topic = image.topics().by_id(hosted.topic_id);
            let partition = topic.and_then(|topic| topic.partition(hosted.id.partition));
            partition.is_some_and(|one| one.isr.len() > 1 && one.isr.contains(&self.node_id))
        };
        let unserved = self.partitions.registry.partitions().into_iter();
        let unserved = unserved.filter(|hosted| is_unserved(hosted) && is_counted_on(hosted));
        unserved.map(|hosted| (hosted.topic_id, hosted.id.partition)).collect()
    }

    /// Returns a topic's configuration, according to the image and this broker's settings.
    pub(crate) fn resolve_topic(&self, image: &Image, name: &TopicName) -> Arc<TopicConfig> {
        let nothing = ConfigValues::new();
        let values = image.configs().of_topic(name).map_or(&nothing, |values| values);
        Arc::new(self.settings().topic(values))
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
