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
use crate::link::sources::LinkSources;
use crate::logs::Partitions;
use crate::logs::dirs::LogDirs;
use crate::logs::sync::wake_queue::WakeQueue;
use crate::peers::Peers;
use crate::queues::Queues;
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
            controller,
            metrics: Arc::clone(&metrics),
            peers,
            stored_state,
        });
        let partitions = Arc::new(Partitions::new(Arc::clone(&node), logs, wakes));
        let access = Arc::new(Access::new(config, Arc::clone(&node)));
        let coordinators =
            Arc::new(Coordinators::new(config, Arc::clone(&node), Arc::clone(&partitions)));
        let records = RecordResources::new(&platform, DecompressionLimits::new(budget));
        let queues = Arc::new(Queues::new(
            Arc::clone(&node),
            Arc::clone(&partitions),
            Arc::clone(&access),
            Arc::clone(&coordinators),
            Arc::clone(&records.decompressions),
            Arc::clone(&records.searches),
        ));
        let replication = Arc::new(Replication::new(
            Arc::clone(&node),
            Arc::clone(&partitions),
            Arc::clone(&queues),
        ));
        let broker = Broker {
            node,
            memory_pools,
            scheduler: FairScheduler::for_runtime(),
            inter_broker_memory: MemoryPools::new(budget, Arc::clone(&metrics)),
            connections: OnceLock::new(),
            partitions,
            access,
            coordinators,
            backups: Backups::default(),
            replication,
            queues,
            links: sources,
            records,
        };
        broker.set_budgets(budget);
        broker
    }
}
