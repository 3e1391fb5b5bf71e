//! The parts of a broker, before its partitions are open.

use std::sync::Arc;
use std::sync::atomic::AtomicI64;

use arc_swap::ArcSwap;
use config::{BrokerConfig, Settings};
use platform::Platform;
use raft::RaftHost;

use crate::node::Broker;
use crate::node::access::Access;
use crate::node::coordinators::Coordinators;
use crate::node::coordinators::coordinator_map::Services;
use crate::node::links::LinkSources;
use crate::node::links::switching::Switching;
use crate::node::partitions::Partitions;
use crate::node::partitions::logs::Logs;
use crate::node::partitions::wake_queue::WakeQueue;
use crate::node::peers::Peers;
use crate::node::replication::Replication;
use crate::node::shares::Shares;
use crate::telemetry::Metrics;

pub(super) struct Parts {
    pub(super) platform: Platform,
    pub(super) settings: Arc<ArcSwap<Settings>>,
    pub(super) logs: Logs,
    pub(super) cluster_id: Arc<str>,
    pub(super) controller: Arc<RaftHost>,
    pub(super) metrics: Arc<Metrics>,
    /// The broker epoch that the controller gave this process.
    pub(super) epoch: i64,
    pub(super) wakes: Arc<WakeQueue>,
    pub(super) sources: LinkSources,
}

impl Parts {
    /// Returns the broker, with an empty registry.
    pub(super) fn into_broker(self, config: &BrokerConfig) -> Broker {
        let Self {
            platform,
            settings,
            logs,
            cluster_id,
            controller,
            metrics,
            epoch,
            wakes,
            sources,
        } = self;
        let partitions = Partitions::new(&platform, &settings, &metrics, logs, wakes);
        let peers = Peers::new(&platform, &settings, &controller);
        let services = Services {
            clock: platform.clock,
            clock_check: Arc::clone(&peers.clock_check),
            workers: platform.workers.clone(),
            flush_queue: Arc::clone(&partitions.flush_queue),
            read_checks: Arc::clone(&partitions.read_checks),
            controller: Arc::clone(&controller),
            metrics: Arc::clone(&metrics),
        };
        Broker {
            node_id: config.cluster.node_id,
            cluster_id,
            epoch: AtomicI64::new(epoch),
            settings,
            controller,
            metrics,
            partitions,
            coordinators: Coordinators::new(config, services),
            replication: Replication::default(),
            shares: Shares::default(),
            peers,
            sources,
            notices: crate::node::notices::Notices::default(),
            switching: Switching::default(),
            access: Arc::new(Access::new(config, platform.clock)),
            platform,
        }
    }
}
