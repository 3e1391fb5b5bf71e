//! The parts of a broker, before its partitions are open.

use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use client::platform::Connector;
use config::{BrokerConfig, Settings};
use platform::Platform;
use raft::RaftHost;

use crate::Broker;
use crate::access::Access;
use crate::api::RecordResources;
use crate::backups::Backups;
use crate::context::NodeContext;
use crate::coordinators::Coordinators;
use crate::link::LinkManager;
use crate::logs::Partitions;
use crate::logs::dirs::LogDirs;
use crate::logs::sync::wake_queue::WakeQueue;
use crate::peers::Peers;
use crate::queues::Queues;
use crate::replication::Replication;
use crate::scheduling::{DecompressionLimits, FairScheduler, MemoryPools, StoredState};
use crate::schemas::SchemaLog;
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
    /// The platform's own connector, without the TLS of the inter-broker listener.
    pub(super) link_connector: Arc<dyn Connector>,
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
            link_connector,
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
        let backups = Arc::new(Backups::new(
            Arc::clone(&node),
            Arc::clone(&partitions),
            Arc::clone(&coordinators),
        ));
        let links = Arc::new(LinkManager::new(
            Arc::clone(&node),
            Arc::clone(&partitions),
            Arc::clone(&access),
            Arc::clone(&coordinators.groups),
            Arc::clone(&memory_pools),
            link_connector,
        ));
        let schema_log = SchemaLog::new(
            Arc::clone(&node),
            Arc::clone(&partitions),
            Arc::clone(&coordinators.groups),
            Arc::clone(&links),
        );
        let broker = Broker {
            node,
            memory_pools,
            scheduler: FairScheduler::for_runtime(),
            inter_broker_memory: MemoryPools::new(budget, Arc::clone(&metrics)),
            connections: OnceLock::new(),
            partitions,
            access,
            coordinators,
            backups,
            replication,
            queues,
            links,
            schema_log,
            records,
        };
        broker.set_budgets(budget);
        broker
    }
}
