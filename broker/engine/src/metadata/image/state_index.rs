//! The state index of an image: the partitions that need attention, and the number of partitions on
//! each broker.
//!
//! [`Topics`](super::Topics) updates it with every change of a partition, and
//! [`Image::check`](super::Image::check) compares it with a scan.

use protocol::ids::{NodeId, PartitionIndex, TopicName};

use super::Partition;
use super::counts::Counts;
use crate::metadata::map::ChunkedMap;

/// An index over all partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionStateIndex {
    anomalies: ChunkedMap<(Anomaly, TopicName, PartitionIndex), ()>,
    leaders: Counts<NodeId>,
    replicas: Counts<NodeId>,
}

impl PartitionStateIndex {
    /// Returns the partitions with an anomaly, sorted by topic and index.
    pub fn with(&self, anomaly: Anomaly) -> impl Iterator<Item = (&TopicName, PartitionIndex)> {
        let found = self.anomalies.range(move |key| key.0.cmp(&anomaly));
        found.map(|((_, topic, index), ())| (topic, *index))
    }

    /// Returns whether any partition has an anomaly.
    pub fn has(&self, anomaly: Anomaly) -> bool {
        self.with(anomaly).next().is_some()
    }

    /// Returns whether a broker leads any partition.
    pub fn leads_any(&self, id: NodeId) -> bool {
        self.leaders.of(&id) > 0
    }

    /// Returns the brokers that have replicas, whether or not they are registered.
    pub fn brokers_with_replicas(&self) -> impl Iterator<Item = NodeId> {
        self.replicas.keys().copied()
    }

    pub(super) fn add(&mut self, topic: &TopicName, index: PartitionIndex, partition: &Partition) {
        self.count(topic, index, partition, 1);
    }

    pub(super) fn remove(
        &mut self,
        topic: &TopicName,
        index: PartitionIndex,
        partition: &Partition,
    ) {
        self.count(topic, index, partition, -1);
    }

    fn count(
        &mut self,
        topic: &TopicName,
        index: PartitionIndex,
        partition: &Partition,
        change: isize,
    ) {
        for anomaly in Anomaly::of(partition) {
            self.anomalies.set_present((anomaly, topic.clone(), index), change > 0);
        }
        for id in partition.leader.iter() {
            self.leaders.add(id, change);
        }
        for id in partition.replicas.iter() {
            self.replicas.add(id, change);
        }
    }
}

/// A way in which a partition differs from one in a healthy, idle cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Anomaly {
    /// It has no leader.
    Leaderless,
    /// Its preferred replica does not lead.
    NotPreferred,
    /// A replica is not in the ISR.
    UnderReplicated,
    /// It has eligible replicas (KIP-966).
    HasEligible,
    /// A reassignment is in progress.
    Reassigning,
    /// Its leader is handing it over to a successor.
    HandingOver,
}

impl Anomaly {
    fn of(partition: &Partition) -> impl Iterator<Item = Self> {
        let Partition { replicas, isr, leader, eligible, reassignment, successor, .. } = partition;
        let all = [
            (Self::Leaderless, leader.is_none()),
            (Self::NotPreferred, *leader != replicas.first().copied()),
            (Self::UnderReplicated, !replicas.iter().all(|id| isr.contains(id))),
            (Self::HasEligible, !eligible.is_empty()),
            (Self::Reassigning, !reassignment.is_none()),
            (Self::HandingOver, successor.is_some()),
        ];
        all.into_iter().filter_map(|(anomaly, applies)| applies.then_some(anomaly))
    }
}
