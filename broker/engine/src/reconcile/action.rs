//! An action: one step of a broker's plan.

use std::sync::Arc;

use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, TopicId, TopicName, TopicPartition};

use crate::metadata::ConfigValues;
use crate::partition::Leadership;

/// One step of a plan. Every action is idempotent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Stops a coordinator, which answers NOT_COORDINATOR from now on.
    UnloadCoordinator {
        /// The kind of coordinator.
        kind: CoordinatorKind,
        /// The partition of its topic.
        partition: PartitionIndex,
    },
    /// Deletes the partition's data: the topic is deleted, or this broker is no longer a replica.
    Delete {
        /// The partition.
        partition: TopicPartition,
        /// The topic id. A topic that was recreated under the same name has a different id.
        topic_id: TopicId,
    },
    /// Moves the partition's data out of the way, and keeps it for the operator. Used if no image
    /// since startup has assigned the partition to this broker.
    SetAside {
        /// The partition.
        partition: TopicPartition,
        /// The topic id.
        topic_id: TopicId,
    },
    /// Applies the dynamic configuration of this broker.
    ConfigureBroker {
        /// The values for all brokers.
        all: Arc<ConfigValues>,
        /// The values for this broker, which take precedence.
        own: Arc<ConfigValues>,
    },
    /// Applies the configuration of a topic.
    Configure {
        /// The topic.
        topic: TopicName,
        /// All values that are set for it.
        values: Arc<ConfigValues>,
    },
    /// Creates a log for the partition.
    Create {
        /// The partition.
        partition: TopicPartition,
        /// The topic's id, for `partition.metadata`.
        topic_id: TopicId,
    },
    /// Suspends the partition, which has no leader: it neither accepts nor fetches records.
    Suspend {
        /// The partition.
        partition: TopicPartition,
        /// The leader epoch in which the partition has no leader.
        epoch: LeaderEpoch,
    },
    /// Copies the partition from its leader.
    Follow {
        /// The partition.
        partition: TopicPartition,
        /// The leader.
        leader: NodeId,
        /// The leader epoch.
        epoch: LeaderEpoch,
    },
    /// Leads the partition. If this broker already leads it in this epoch, only the in-sync
    /// replicas have changed.
    Lead {
        /// The partition.
        partition: TopicPartition,
        /// The epochs and replicas that the controller has assigned.
        leadership: Leadership,
    },
    /// Loads a coordinator from its partition, so that it can serve requests.
    LoadCoordinator {
        /// The kind of coordinator.
        kind: CoordinatorKind,
        /// The partition of its topic.
        partition: PartitionIndex,
        /// The leader epoch in which it writes.
        epoch: LeaderEpoch,
    },
}

/// The kinds of coordinators, each with its topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CoordinatorKind {
    /// Groups and their offsets, in `__consumer_offsets`.
    Group,
    /// Transactions, in `__transaction_state`.
    Transaction,
    /// The state of share-partitions, in `__share_group_state`.
    Share,
}

impl CoordinatorKind {
    /// Returns the topic that stores the state of this kind.
    pub fn topic(self) -> TopicName {
        let name = match self {
            Self::Group => TopicName::CONSUMER_OFFSETS,
            Self::Transaction => TopicName::TRANSACTION_STATE,
            Self::Share => TopicName::SHARE_GROUP_STATE,
        };
        TopicName::new(name).expect("a valid topic name")
    }

    /// Returns the kind whose state is stored in this topic.
    pub fn of_topic(topic: &str) -> Option<Self> {
        match topic {
            TopicName::CONSUMER_OFFSETS => Some(Self::Group),
            TopicName::TRANSACTION_STATE => Some(Self::Transaction),
            TopicName::SHARE_GROUP_STATE => Some(Self::Share),
            _ => None,
        }
    }
}

impl Action {
    /// Returns the partition whose log the action needs, if there is one.
    pub fn partition(&self) -> Option<TopicPartition> {
        match self {
            Self::Delete { partition, .. }
            | Self::SetAside { partition, .. }
            | Self::Create { partition, .. }
            | Self::Suspend { partition, .. }
            | Self::Follow { partition, .. }
            | Self::Lead { partition, .. } => Some(partition.clone()),
            Self::LoadCoordinator { kind, partition, .. } => {
                Some(TopicPartition { topic: kind.topic(), partition: *partition })
            }
            Self::UnloadCoordinator { .. }
            | Self::ConfigureBroker { .. }
            | Self::Configure { .. } => None,
        }
    }

    /// Returns the key by which the actions of a plan are sorted; see the documentation of the
    /// parent module.
    pub(super) fn rank(&self) -> u8 {
        match self {
            Self::UnloadCoordinator { .. } => 0,
            Self::Delete { .. } | Self::SetAside { .. } => 1,
            Self::ConfigureBroker { .. } => 2,
            Self::Configure { .. } => 3,
            Self::Create { .. } => 4,
            Self::Suspend { .. } => 5,
            Self::Follow { .. } => 6,
            Self::Lead { .. } => 7,
            Self::LoadCoordinator { .. } => 8,
        }
    }
}
