//! The group, transaction and share coordinators of this broker.

mod backlogs;
mod backup;
pub(crate) mod commit_hold;
mod commit_waits;
mod config_shares;
pub(crate) mod coordinator_map;
pub mod groups;
pub mod lag_sampler;
mod lag_window;
mod loading;
mod marker_fencing;
mod markers;
pub mod positions;
pub(crate) mod producer_ids;
mod reservations;
mod retention_estimate;
pub(crate) mod share_calls;
mod share_states;
mod topic_history;
mod transaction_verification;
pub(crate) mod transactions;
mod unread_records;

use std::sync::Arc;

use config::BrokerConfig;
use engine::group::GroupConfig;
use engine::group::consumer::known_assignor;
use engine::share::ShareConfig;
use engine::txn::{self, TransactionConfig};
use parking_lot::Mutex;
use platform::Cached;
use platform::Tasks;
use protocol::extension::Backlog;
use protocol::ids::{PartitionIndex, TopicName};

use self::backlogs::Backlogs;
pub use self::backlogs::LagSample;
use self::commit_hold::CommitGate;
use self::commit_waits::CommitWaits;
use self::config_shares::ConfigShares;
use self::coordinator_map::{Outbox, Services};
use self::groups::Groups;
use self::marker_fencing::MarkerFencing;
use self::producer_ids::ProducerIds;
use self::share_states::ShareStates;
use self::transactions::Transactions;
use crate::context::NodeContext;
use crate::logs::Partitions;
use crate::scheduling::work_queue::WorkQueue;

/// The part of a broker that coordinates groups and transactions.
#[derive(Debug)]
pub struct Coordinators {
    node: Arc<NodeContext>,
    partitions: Arc<Partitions>,
    pub(crate) groups: Arc<Groups>,
    pub(crate) transactions: Arc<Transactions>,
    pub(crate) share_states: Arc<ShareStates>,
    pub(crate) commit_gate: Arc<CommitGate>,
    /// Receives the transaction markers that the coordinators send to partitions. The task that
    /// delivers them takes this receiver.
    markers: Mutex<Option<Outbox<txn::Output>>>,
    pub(crate) marker_fencing: MarkerFencing,
    pub(crate) producer_ids: ProducerIds,
    pub(crate) commit_waits: CommitWaits,
    pub(crate) config_shares: ConfigShares,
    /// Matches the patterns of consumers against the topics.
    pub(crate) pattern_searches: WorkQueue,
    backlogs: Mutex<Backlogs>,
    measured_backlogs: Cached<Vec<Backlog>>,
    /// Locked while a large [`LagSample`] exists.
    large_lag_sample: Arc<tokio::sync::Mutex<()>>,
}

impl Coordinators {
    pub(crate) fn new(
        config: &BrokerConfig,
        node: Arc<NodeContext>,
        partitions: Arc<Partitions>,
    ) -> Self {
        let services = Services {
            clock: node.platform.clock,
            clock_check: Arc::clone(&node.peers.clock_check),
            lease: Arc::clone(&node.peers.lease),
            workers: node.platform.workers.clone(),
            flush_queue: Arc::clone(&partitions.flush_queue),
            read_checks: Arc::clone(&partitions.read_checks),
            controller: Arc::clone(&node.controller),
            metrics: Arc::clone(&node.metrics),
            stored_state: Arc::clone(&node.stored_state),
        };
        let controller = Arc::clone(&node.controller);
        let pattern_searches = WorkQueue::new(&services.workers, usize::MAX);
        // Group and share coordinators only send replies.
        let (groups, _) = Groups::new(services.clone(), group_config(config));
        let updates_max = config.queues.snapshot_update_records_per_snapshot;
        let reply_timeout = config.queues.write_timeout;
        let (share_states, _) =
            ShareStates::new(services.clone(), ShareConfig { updates_max, reply_timeout });
        let (transactions, markers) = Transactions::new(services, transaction_config(config));
        Self {
            node,
            partitions,
            groups: Arc::new(groups),
            commit_waits: CommitWaits::default(),
            transactions: Arc::new(transactions),
            share_states: Arc::new(share_states),
            commit_gate: Arc::default(),
            markers: Mutex::new(Some(markers)),
            marker_fencing: MarkerFencing::default(),
            producer_ids: ProducerIds::new(controller, config.cluster.node_id),
            config_shares: ConfigShares::default(),
            pattern_searches,
            backlogs: Mutex::default(),
            measured_backlogs: Cached::default(),
            large_lag_sample: Arc::default(),
        }
    }

    /// Lets all coordinators notice that their leases have ended or returned, even without a
    /// request.
    pub(crate) fn check_leases(&self) {
        self.groups.wake_all();
        self.transactions.wake_all();
        self.share_states.wake_all();
    }

    /// Returns whether a partition stores the state of a coordinator that is not loaded here.
    fn is_unloaded(&self, topic: &str, index: PartitionIndex) -> bool {
        match topic {
            TopicName::CONSUMER_OFFSETS => {
                self.groups.at(index).and_then(|coordinator| coordinator.inspect(|_| ())).is_none()
            }
            TopicName::TRANSACTION_STATE => self
                .transactions
                .at(index)
                .and_then(|coordinator| coordinator.inspect(|_| ()))
                .is_none(),
            _ => false,
        }
    }

    /// Returns the partitions of a topic that this broker leads, but whose coordinators are not
    /// loaded. The caller must not hold the lock of a partition.
    pub fn unloaded_partitions(&self, topic: &str) -> Vec<PartitionIndex> {
        let image = self.node.image();
        let Some(known) = image.topic(topic) else { return Vec::new() };
        let led = known.numbered().filter(|(_, partition)| partition.leader == Some(self.node.id));
        let led = led.map(|(index, _)| index);
        led.filter(|index| self.is_unloaded(topic, *index)).collect()
    }
}

/// Starts the delivery of transaction markers, and the adjustment of memory reservations. Each
/// coordinator starts its own task when it is loaded.
pub(crate) fn start(coordinators: &Arc<Coordinators>, tasks: &Tasks) {
    let outbox = coordinators.markers.lock().take().expect("a broker starts once");
    tasks.spawn_critical(
        "the delivery of transaction markers",
        markers::run(Arc::clone(coordinators), outbox),
    );
    tasks.spawn_restartable(
        "the adjustment of coordinators' reservations",
        coordinators,
        reservations::run,
    );
}

fn group_config(config: &BrokerConfig) -> GroupConfig {
    let groups = &config.groups;
    let default = GroupConfig::default();
    let mut assignors = groups.group_consumer_assignors.iter();
    GroupConfig {
        session_timeout_min: groups.group_min_session_timeout,
        session_timeout_max: groups.group_max_session_timeout,
        size_max: groups.group_max_size,
        consumer_session_timeout: groups.group_consumer_session_timeout,
        roster_session_timeouts: [
            config.queues.share_session_timeout,
            config.queues.streams_session_timeout,
        ],
        consumer_size_max: groups.group_consumer_max_size,
        consumer_assignor: assignors
            .find_map(|name| known_assignor(name))
            .unwrap_or(default.consumer_assignor),
        initial_rebalance_delay: groups.group_initial_rebalance_delay,
        offset_metadata_max: groups.offset_metadata_max_bytes,
        offsets_retention: groups.offsets_retention,
        offsets_retention_check_interval: groups.offsets_retention_check_interval,
        commit_timeout: groups.offsets_commit_timeout,
        record_bytes_max: config.log.message_max_bytes,
        ..default
    }
}

fn transaction_config(config: &BrokerConfig) -> TransactionConfig {
    let transactions = &config.transactions;
    TransactionConfig {
        timeout_max: transactions.transaction_max_timeout,
        id_expiration: transactions.transactional_id_expiration,
        expiry_interval: transactions.transaction_remove_expired_cleanup_interval,
        ..TransactionConfig::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_known_assignor_is_used() {
        let mut config = BrokerConfig::default();
        config.groups.group_consumer_assignors = vec!["com.example.Own".into(), "range".into()];
        assert_eq!(group_config(&config).consumer_assignor, "range");
    }
}
