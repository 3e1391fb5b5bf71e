//! The condition of a partition that is not healthy.

use client::health::{Condition, Replicas};
use engine::metadata::Partition;
use protocol::ids::{NodeId, PartitionIndex, TopicPartition};

use super::report::TopicUsage;

/// A partition that is not healthy.
#[derive(Clone, Debug)]
pub(crate) struct UnhealthyPartition {
    pub(crate) id: TopicPartition,
    pub(crate) condition: Condition,
    /// The brokers whose replicas cause the condition.
    pub(crate) blamed: Vec<NodeId>,
}

impl UnhealthyPartition {
    /// Returns the key that sorts partitions for display: those that reject writes first, and
    /// internal topics after those of users.
    pub(crate) fn rank(&self) -> (bool, bool, bool, Condition) {
        let condition = self.condition;
        let is_internal = self.id.topic.is_internal();
        (condition == Condition::Moving, !condition.rejects_writes(), is_internal, condition)
    }
}

/// Returns the replicas of a partition, for the rules of health.
pub(crate) fn replicas_of(partition: &Partition) -> Replicas<'_> {
    Replicas {
        leader: partition.leader,
        assigned: &partition.replicas,
        in_sync: &partition.isr,
        adding: &partition.reassignment.adding,
        removing: &partition.reassignment.removing,
    }
}

/// Returns the problem that the leader has reported for a partition, if any, and the broker to
/// blame.
pub(crate) fn of_leader(
    partition: &Partition,
    index: PartitionIndex,
    usage: Option<&TopicUsage>,
) -> Option<(Condition, Vec<NodeId>)> {
    let usage = usage?;
    let lists = [(Condition::Offline, &usage.unserved), (Condition::Full, &usage.full)];
    let found = lists.into_iter().find(|(_, list)| list.binary_search(&index.get()).is_ok());
    Some((found?.0, vec![partition.leader?]))
}

/// Returns the problem with a partition's replicas, if any, and the brokers to blame.
pub(crate) fn of_replicas(
    partition: &Partition,
    min_isr: impl FnOnce() -> i32,
    is_down: impl Fn(NodeId) -> bool,
) -> Option<(Condition, Vec<NodeId>)> {
    let condition = replicas_of(partition).condition(min_isr, &is_down)?;
    let mut blamed = partition.replicas.to_vec();
    blamed.retain(|id| partition.leader.is_none() || is_down(*id) || !partition.isr.contains(id));
    Some((condition, blamed))
}
