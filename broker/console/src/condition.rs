//! The condition of a partition that is not healthy.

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
    /// Returns the key that sorts partitions for display: those that reject writes first, and internal topics after those of users.
    pub(crate) fn rank(&self) -> (bool, bool, bool, Condition) {
        let (condition, is_internal) = (self.condition, self.id.topic.is_internal());
        (condition == Condition::Moving, !condition.rejects_writes(), is_internal, condition)
    }
}

/// The conditions, from the worst to the most harmless.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Condition {
    /// No broker serves it.
    Offline,
    /// Its leader's log dir is full.
    Full,
    /// An in-sync replica is down, and no controller can remove it from the ISR. Writes with `acks=all` time out.
    Stalled,
    /// Fewer than `min.insync.replicas` replicas are in sync. Writes with `acks=all` are rejected.
    BelowMinIsr,
    /// It accepts writes, but some replicas are not in sync.
    UnderReplicated,
    /// A reassignment is copying it, and the old replicas are in sync (KIP-352).
    Moving,
}

impl Condition {
    /// Returns the problem that the leader has reported for a partition, if any.
    pub(crate) fn of_leader(
        partition: &Partition,
        index: PartitionIndex,
        usage: Option<&TopicUsage>,
    ) -> Option<(Self, Vec<NodeId>)> {
        let (usage, leader) = (usage?, partition.leader?);
        let lists = [(Self::Offline, &usage.unserved), (Self::Full, &usage.full)];
        let found = lists.into_iter().find(|(_, list)| list.binary_search(&index.get()).is_ok());
        found.map(|(condition, _)| (condition, vec![leader]))
    }

    /// Returns the problem with a partition's replicas, if any. `required` returns the number that must be in sync for `acks=all`.
    pub(crate) fn of_replicas(
        partition: &Partition,
        required: impl FnOnce() -> usize,
        is_down: impl Fn(NodeId) -> bool,
    ) -> Option<(Self, Vec<NodeId>)> {
        let is_short = partition.isr.len() < partition.replicas.len();
        let condition = match partition.leader {
            None => return Some((Self::Offline, partition.replicas.to_vec())),
            Some(leader) if is_down(leader) => Self::Offline,
            _ if partition.isr.iter().any(|id| is_down(*id)) => Self::Stalled,
            _ if is_short && partition.isr.len() < required() => Self::BelowMinIsr,
            _ if partition.is_under_replicated() => Self::UnderReplicated,
            _ if !partition.reassignment.is_none() => Self::Moving,
            _ => return None,
        };
        let replicas = partition.replicas.iter().copied();
        Some((
            condition,
            replicas.filter(|id| is_down(*id) || !partition.isr.contains(id)).collect(),
        ))
    }

    /// Returns whether writes fail, at least with `acks=all`.
    pub(crate) fn rejects_writes(self) -> bool {
        self <= Self::BelowMinIsr
    }
}

#[cfg(test)]
mod tests {
    use engine::metadata::Reassignment;

    use super::*;

    fn condition(leader: Option<i32>, isr: &[i32], adding: &[i32], down: i32) -> Option<Condition> {
        let nodes = |ids: &[i32]| ids.iter().copied().map(NodeId).collect();
        let partition = Partition {
            replicas: nodes(&[&[1, 2, 3], adding].concat()),
            isr: nodes(isr),
            leader: leader.map(NodeId),
            leader_epoch: Default::default(),
            partition_epoch: 0,
            eligible: nodes(&[]),
            reassignment: Reassignment { adding: nodes(adding), removing: nodes(&[]) },
        };
        Condition::of_replicas(&partition, || 2, |id| id.get() == down).map(|(found, _)| found)
    }

    #[test]
    fn a_broker_that_is_down_counts_even_if_the_metadata_still_lists_it() {
        assert_eq!(condition(Some(1), &[1, 2, 3], &[], 0), None);
        assert_eq!(condition(Some(1), &[1, 2, 3], &[], 1), Some(Condition::Offline));
        assert_eq!(condition(Some(1), &[1, 2, 3], &[], 2), Some(Condition::Stalled));
        assert_eq!(condition(Some(1), &[1, 3], &[], 2), Some(Condition::UnderReplicated));
        assert_eq!(condition(Some(1), &[1], &[], 2), Some(Condition::BelowMinIsr));
        assert_eq!(condition(None, &[1], &[], 0), Some(Condition::Offline));
    }

    #[test]
    fn a_reassignment_is_not_under_replication() {
        assert_eq!(condition(Some(1), &[1, 2, 3], &[4], 0), Some(Condition::Moving));
        assert_eq!(condition(Some(1), &[1, 2], &[4], 0), Some(Condition::UnderReplicated));
    }
}
