//! The local state: everything about this broker that plans depend on.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, TopicId, TopicName};

use super::CoordinatorKind;
use crate::machine::SmallMap;
use crate::metadata::ConfigValues;

/// The current state of this broker. Every action is recorded here when it is done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Local {
    /// The topics with a partition on its disks.
    pub topics: BTreeMap<TopicName, LocalTopic>,
    /// The dynamic configuration for all brokers that is in effect.
    pub all_brokers_config: Arc<ConfigValues>,
    /// The dynamic configuration for this broker that is in effect.
    pub broker_config: Arc<ConfigValues>,
    /// The coordinators that are loaded or being loaded, with their leader epochs.
    pub coordinators: BTreeMap<(CoordinatorKind, PartitionIndex), LeaderEpoch>,
}

/// A topic with a partition on this broker's disks. It is removed with its last partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalTopic {
    /// The configuration of the topic that is in effect.
    pub config: Arc<ConfigValues>,
    /// The partitions.
    pub partitions: SmallMap<PartitionIndex, LocalPartition>,
}

/// A partition on this broker's disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalPartition {
    /// The topic id, from `partition.metadata`.
    pub topic_id: TopicId,
    /// The role of this broker.
    pub role: Role,
    /// The origin of the data.
    pub origin: Origin,
}

/// The role of a broker for a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It leads the partition.
    Leader {
        /// The leader epoch.
        epoch: LeaderEpoch,
        /// The partition epoch of the in-sync replicas.
        partition_epoch: i32,
    },
    /// It copies the partition from the leader.
    Follower {
        /// The leader.
        leader: NodeId,
        /// The leader epoch.
        epoch: LeaderEpoch,
    },
    /// It waits, because there is no leader. Also the role for a partition that was found at
    /// startup, with epoch −1.
    Idle {
        /// The leader epoch in which the partition has no leader.
        epoch: LeaderEpoch,
    },
}

/// The origin of a partition on this broker's disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// It existed at startup, and no image has assigned it to this broker yet. It becomes
    /// [`Origin::Assigned`] when it is given a role.
    Found,
    /// An image has assigned it to this broker since startup. If a later image no longer does, the
    /// partition may be deleted.
    Assigned,
}

impl Local {
    /// Returns the loaded coordinators of a kind, with their epochs.
    pub fn coordinators(
        &self,
        kind: CoordinatorKind,
    ) -> impl Iterator<Item = (PartitionIndex, LeaderEpoch)> {
        let of_kind = self.coordinators.iter().filter(move |((each, _), _)| *each == kind);
        of_kind.map(|((_, partition), epoch)| (*partition, *epoch))
    }

    /// Returns the epoch for which a coordinator is loaded.
    pub fn coordinator(
        &self,
        kind: CoordinatorKind,
        partition: PartitionIndex,
    ) -> Option<LeaderEpoch> {
        self.coordinators.get(&(kind, partition)).copied()
    }
}
