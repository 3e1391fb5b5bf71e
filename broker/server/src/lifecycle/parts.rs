//! The parts of a broker, before its partitions are open.

use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use config::{BrokerConfig, Settings};
use platform::Platform;
use raft::RaftHost;

use crate::Broker;
use crate::access::Access;
use crate::api::RecordResources;
use crate::backups::Backups;
use crate::context::NodeContext;
use crate::coordinators::Coordinators;
use crate::coordinators::coordinator_map::Services;
use crate::link::sources::LinkSources;
use crate::logs::Partitions;
use crate::logs::dirs::LogDirs;
use crate::logs::sync::wake_queue::WakeQueue;
use crate::peers::Peers;
use crate::queues::Shares;
use crate::replication::Replication;
use crate::scheduling::{DecompressionLimits, FairScheduler, MemoryPools, StoredState};
use crate::telemetry::Metrics;

pub(super) struct Parts {
    pub(super) platform: Platform,
    pub(super) settings: Arc<ArcSwap<Settings>>,
    pub(super) logs: LogDirs,
    pub(super) cluster_id: Arc<str>,
    pub(super) controller: Arc<RaftHost>,
    pub(super) metrics: Arc<Metrics>,
    /// The broker epoch that the controller gave this process.
    pub(super) epoch: i64,
    /// One for each log dir.
    pub(super) wakes: Vec<Arc<WakeQueue>>,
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
        let node_id = config.cluster.node_id;
        let peers = Arc::new(Peers::new(&platform, &settings, &controller, epoch));
        let budget = config.network.client_memory(platform.memory_bytes);
        let memory_pools = MemoryPools::new(budget, Arc::clone(&metrics));
        let stored_state = StoredState::new(&memory_pools);
        let node = Arc::new(NodeContext {
            id: node_id,
            cluster_id,
            platform: platform.clone(),
            settings,
            controller: Arc::clone(&controller),
            metrics: Arc::clone(&metrics),
            peers: Arc::clone(&peers),
            stored_state: Arc::clone(&stored_state),
        });
        let partitions = Arc::new(Partitions::new(Arc::clone(&node), logs, wakes));
        let services = Services {
            clock: platform.clock,
            clock_check: Arc::clone(&peers.clock_check),
            lease: Arc::clone(&peers.lease),
            workers: platform.workers.clone(),
            flush_queue: Arc::clone(&partitions.flush_queue),
            read_checks: Arc::clone(&partitions.read_checks),
            controller: Arc::clone(&controller),
            metrics: Arc::clone(&metrics),
            stored_state: Arc::clone(&stored_state),
        };
        let broker = Broker {
            node,
            memory_pools,
            scheduler: FairScheduler::for_runtime(),
            reserve: MemoryPools::new(budget, Arc::clone(&metrics)),
            connections: OnceLock::new(),
            partitions,
            access: Arc::new(Access::new(config, platform.clock)),
            coordinators: Coordinators::new(config, services),
            backups: Backups::default(),
            replication: Replication::default(),
            shares: Shares::default(),
            links: sources,
            records: RecordResources::new(&platform, DecompressionLimits::new(budget)),
        };
        broker.set_budgets(budget);
        broker
    }
}
