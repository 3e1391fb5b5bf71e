//! A broker: the parts of a running node, for the request handlers and the lifecycle.

use std::sync::{Arc, OnceLock};

use config::{BrokerConfig, GroupSettings, Problem, Settings};
use engine::metadata::{ConfigValues, Image};
use platform::Platform;
use protocol::extension::{Limit, LimitUsage};
use protocol::ids::{NodeId, TimestampMs};
use raft::RaftHost;
use tokio::task::JoinError;

use crate::access::Access;
use crate::access::auth::Authorizer;
use crate::access::requesters::Requesters;
use crate::api::RecordResources;
use crate::auto_creation::TopicCreator;
use crate::backups::Backups;
use crate::context::NodeContext;
use crate::coordinators::Coordinators;
use crate::coordinators::transactions::Transactions;
use crate::link::LinkManager;
use crate::logs::Partitions;
use crate::logs::hosted::Registry;
use crate::logs::notices::Notices;
use crate::net::permit::ConnectionCounts;
use crate::peers::Peers;
use crate::peers::clock_check::ClockCheck;
use crate::queues::Queues;
use crate::replication::Replication;
use crate::scheduling::{FairScheduler, MemoryPools};
use crate::schemas::SchemaLog;
use crate::telemetry::Metrics;

/// The minimum memory for the requests of other nodes, in bytes. Above it, they get half as much as
/// the clients.
const INTER_BROKER_BYTES_MIN: usize = 64 << 20;

/// A running broker, with one field for each of its parts. No part refers back to it.
#[derive(Debug)]
pub struct Broker {
    pub(crate) node: Arc<NodeContext>,
    pub(crate) memory_pools: Arc<MemoryPools>,
    /// The memory for the requests of other nodes, which clients cannot use up.
    pub(crate) inter_broker_memory: Arc<MemoryPools>,
    /// The connections of clients, once their listeners are open.
    pub(crate) connections: OnceLock<Arc<ConnectionCounts>>,
    pub(crate) scheduler: Arc<FairScheduler>,
    pub(crate) partitions: Arc<Partitions>,
    pub(crate) access: Arc<Access>,
    pub(crate) coordinators: Arc<Coordinators>,
    pub(crate) backups: Arc<Backups>,
    pub(crate) replication: Arc<Replication>,
    pub(crate) queues: Arc<Queues>,
    pub(crate) links: Arc<LinkManager>,
    pub(crate) schema_log: SchemaLog,
    pub(crate) records: RecordResources,
}

impl Broker {
    /// Runs work that may wait for a disk, on a thread where it delays nothing else. It always runs
    /// to completion. An error means that it panicked.
    pub async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Arc<Self>) -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let broker = Arc::clone(self);
        self.node.platform.workers.run(move || work(&broker)).await
    }

    /// Returns the cluster's metadata, as this broker knows it.
    pub fn image(&self) -> Arc<Image> {
        self.node.image()
    }

    /// Returns the current configuration.
    pub fn config(&self) -> Arc<BrokerConfig> {
        self.node.config()
    }

    /// Returns the current configuration with its layers, which show where a value comes from.
    pub fn settings(&self) -> Arc<Settings> {
        self.node.settings.load_full()
    }

    /// Returns the timestamp for new records, corrected if this node's clock is wrong.
    pub fn wall_time(&self) -> TimestampMs {
        self.node.wall_time()
    }

    /// Returns the broker epoch of this process, or −1 until it has registered.
    pub(crate) fn epoch(&self) -> i64 {
        self.node.epoch()
    }

    /// Returns a group's configuration, according to the image and this broker's settings.
    pub fn resolve_group(&self, image: &Image, group: &str) -> GroupSettings {
        self.node.resolve_group(image, group)
    }

    pub(crate) fn topic_creator(&self) -> TopicCreator<'_> {
        TopicCreator::new(&self.node, &self.partitions)
    }

    /// Applies dynamic configuration on top of this broker's own settings. Returns the values that
    /// were rejected.
    pub(crate) fn set_dynamic_config(
        &self,
        all: &ConfigValues,
        own: &ConfigValues,
    ) -> Vec<Problem> {
        let (settings, problems) = self.settings().with_dynamic(all, own);
        let budget = settings.broker().network.client_memory(self.node.platform.memory_bytes);
        self.node.settings.store(Arc::new(settings));
        if budget != self.memory_pools.budget() {
            self.set_budgets(budget);
        }
        self.memory_pools.refusals().clear();
        problems
    }

    /// Applies a value of `client.memory.max.bytes`.
    pub(crate) fn set_budgets(&self, budget: usize) {
        // Stored state comes on top of the budget.
        if budget > self.node.platform.memory_bytes / 3 {
            tracing::warn!(
                budget,
                memory = self.node.platform.memory_bytes,
                "client.memory.max.bytes exceeds a third of the memory, so clients can make the broker run out of it; lower it, or remove it"
            );
        }
        self.memory_pools.set_budget(budget);
        self.inter_broker_memory.set_budget(INTER_BROKER_BYTES_MIN.max(budget / 2));
    }

    /// Returns the limits that have recently refused a client, and those that soon will.
    pub(crate) fn limit_usage(&self) -> Vec<LimitUsage> {
        let refused = self.memory_pools.refusals().recent();
        let mut near = self.node.stored_state.near_limit();
        if let Some(connections) = self.connections.get() {
            near.extend(connections.near_limit());
        }
        near.retain(|near| !refused.iter().any(|refused| refused.limit == near.limit));
        let number = |amount: usize| i64::try_from(amount).unwrap_or(i64::MAX);
        let mut all = Vec::new();
        for (usages, is_refusing) in [(refused, true), (near, false)] {
            for usage in usages {
                let mut used_by_others = 0;
                if usage.limit == Limit::StoredState {
                    used_by_others = self.node.stored_state.total().saturating_sub(usage.used);
                }
                all.push(LimitUsage {
                    broker: self.node.id.get(),
                    limit: usage.limit.name().into(),
                    tenant: usage.tenant.to_string(),
                    used: number(usage.used),
                    used_by_others: number(used_by_others),
                    max: number(usage.max),
                    setting: number(usage.setting),
                    is_refusing,
                });
            }
        }
        all
    }
}

/// The parts that other crates, such as the console, may look at.
impl Broker {
    /// Returns the node-wide handles.
    pub fn node(&self) -> &Arc<NodeContext> {
        &self.node
    }

    /// Returns `node.id`.
    pub fn node_id(&self) -> NodeId {
        self.node.id
    }

    /// Returns the id of the cluster.
    pub fn cluster_id(&self) -> &Arc<str> {
        &self.node.cluster_id
    }

    /// Returns the clock, randomness, disk and workers.
    pub fn platform(&self) -> &Platform {
        &self.node.platform
    }

    /// Returns this node's part in the metadata quorum.
    pub fn controller(&self) -> &Arc<RaftHost> {
        &self.node.controller
    }

    /// Returns the memory budget, and the memory pools of the tenants.
    pub fn memory_pools(&self) -> &Arc<MemoryPools> {
        &self.memory_pools
    }

    /// Returns the scheduler that gives time slices to the connections of all clients.
    pub fn scheduler(&self) -> &Arc<FairScheduler> {
        &self.scheduler
    }

    /// Returns the counters and histograms.
    pub fn metrics(&self) -> &Arc<Metrics> {
        &self.node.metrics
    }

    /// Returns the recent losses of records that the metadata does not show.
    pub fn notices(&self) -> &Notices {
        &self.partitions.notices
    }

    /// Returns the hosted partitions.
    pub fn registry(&self) -> &Registry {
        &self.partitions.registry
    }

    /// Returns the state of the partitions and their disks.
    pub fn partitions(&self) -> &Partitions {
        &self.partitions
    }

    /// Returns the coordinators of all kinds.
    pub fn coordinators(&self) -> &Arc<Coordinators> {
        &self.coordinators
    }

    /// Returns the delivery of records to share groups.
    pub fn queues(&self) -> &Queues {
        &self.queues
    }

    /// Returns the transaction coordinators.
    pub fn transactions(&self) -> &Arc<Transactions> {
        &self.coordinators.transactions
    }

    /// Returns the state of the backups and of the object store.
    pub fn backups(&self) -> &Backups {
        &self.backups
    }

    /// Returns the links to other clusters.
    pub fn links(&self) -> &LinkManager {
        &self.links
    }

    /// Returns the log of the schema registry.
    pub fn schema_log(&self) -> &SchemaLog {
        &self.schema_log
    }

    /// Returns the state of replication.
    pub fn replication(&self) -> &Replication {
        &self.replication
    }

    /// Returns the comparison of this node's clock with the others.
    pub fn clock_check(&self) -> &ClockCheck {
        &self.node.peers.clock_check
    }

    /// Returns the state of the other nodes.
    pub fn peers(&self) -> &Peers {
        &self.node.peers
    }

    /// Returns the authorizer, or `None` if everything is allowed.
    pub fn authorizer(&self) -> Option<&Authorizer> {
        self.access.authorizer.as_ref()
    }

    /// Returns the principals that recently changed topics and configurations.
    pub fn requesters(&self) -> &Requesters {
        &self.access.requesters
    }

    /// Returns the record of logins and decisions.
    pub fn access(&self) -> &Arc<Access> {
        &self.access
    }
}
