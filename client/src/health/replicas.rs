//! The replicas of a partition, and the condition that follows from them.
//!
//! Only an active controller removes a dead broker from the metadata. Some rules therefore ask the
//! caller whether a broker `is_down`.

use protocol::ids::NodeId;
use protocol::replication::required_in_sync;

use crate::cluster::Partition;

/// The replicas of a partition, as the metadata lists them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Replicas<'a> {
    /// The leader, if there is one.
    pub leader: Option<NodeId>,
    /// All replicas, the preferred leader first.
    pub assigned: &'a [NodeId],
    /// The in-sync replicas.
    pub in_sync: &'a [NodeId],
    /// The assigned replicas that a reassignment is adding.
    pub adding: &'a [NodeId],
    /// The assigned replicas that a reassignment will remove.
    pub removing: &'a [NodeId],
}

impl<'a> Replicas<'a> {
    /// Returns the replicas of a partition in a Metadata response, which does not show
    /// reassignments.
    pub fn of(partition: &'a Partition) -> Self {
        let Partition { leader, replicas, in_sync, .. } = partition;
        Self { leader: *leader, assigned: replicas, in_sync, ..Self::default() }
    }

    /// Returns the replication factor. A reassignment does not raise it until it completes
    /// (KIP-352).
    pub fn factor(self) -> usize {
        self.assigned.iter().filter(|id| !self.adding.contains(id)).count()
    }

    /// Returns whether the partition has no leader that is up.
    pub fn is_offline(self, is_down: impl Fn(NodeId) -> bool) -> bool {
        self.leader.is_none_or(is_down)
    }

    /// Returns whether the first replica leads.
    pub fn has_preferred_leader(self) -> bool {
        self.leader.is_some_and(|leader| self.assigned.first() == Some(&leader))
    }

    /// Returns whether every replica is in sync, including those that are being added.
    pub fn are_all_in_sync(self) -> bool {
        self.in_sync.len() >= self.assigned.len()
    }

    /// Returns whether fewer replicas than the replication factor are in sync and up.
    pub fn is_under_replicated(self, is_down: impl Fn(NodeId) -> bool) -> bool {
        self.in_sync.iter().filter(|id| !is_down(**id)).count() < self.factor()
    }

    /// Returns whether too few replicas are in sync for `acks=all`. The replication factor caps
    /// `min_isr` (`min.insync.replicas`).
    pub fn is_under_min_isr(self, min_isr: i32) -> bool {
        self.in_sync.len() < required_in_sync(Some(min_isr), self.factor())
    }

    /// Returns whether `acks=all` needs every replica that is in sync.
    pub fn is_at_min_isr(self, min_isr: i32) -> bool {
        self.in_sync.len() == required_in_sync(Some(min_isr), self.factor())
    }

    /// Returns the worst condition, or `None` if the partition is healthy. Calls `min_isr` only if
    /// it is under-replicated.
    pub fn condition(
        self,
        min_isr: impl FnOnce() -> i32,
        is_down: impl Fn(NodeId) -> bool,
    ) -> Option<Condition> {
        if self.is_offline(&is_down) {
            Some(Condition::Offline)
        } else if self.in_sync.iter().any(|id| is_down(*id)) {
            Some(Condition::Stalled)
        } else if !self.is_under_replicated(&is_down) {
            let is_moving = !self.adding.is_empty() || !self.removing.is_empty();
            is_moving.then_some(Condition::Moving)
        } else if self.is_under_min_isr(min_isr()) {
            Some(Condition::BelowMinIsr)
        } else {
            Some(Condition::UnderReplicated)
        }
    }
}

/// The conditions of a partition that is not healthy, from the worst to the most harmless.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// No broker serves it.
    Offline,
    /// Its leader's log dir is full. Only the leader knows this.
    Full,
    /// An in-sync replica is down, and no controller can remove it from the ISR. Writes with
    /// `acks=all` time out.
    Stalled,
    /// Fewer than `min.insync.replicas` replicas are in sync. Writes with `acks=all` are rejected.
    BelowMinIsr,
    /// It accepts writes, but some replicas are not in sync.
    UnderReplicated,
    /// A reassignment is copying it, and the old replicas are in sync (KIP-352).
    Moving,
}

impl Condition {
    /// Returns whether writes fail, at least with `acks=all`.
    pub fn rejects_writes(self) -> bool {
        self <= Self::BelowMinIsr
    }
}

#[cfg(test)]
mod tests {
    use super::Condition::*;
    use super::*;

    const NODES: [NodeId; 4] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4)];

    /// Returns a partition on brokers 1 to 3, to which a reassignment may add broker 4. The first
    /// brokers are in sync.
    fn replicas(leader: Option<i32>, in_sync: usize, adding: usize) -> Replicas<'static> {
        Replicas {
            leader: leader.map(NodeId),
            assigned: &NODES[..3 + adding],
            in_sync: &NODES[..in_sync],
            adding: &NODES[3..3 + adding],
            removing: &[],
        }
    }

    #[test]
    fn a_broker_that_is_down_counts_even_if_the_metadata_still_lists_it() {
        for (leader, in_sync, down, expected) in [
            (Some(1), 3, 0, None),
            (Some(1), 3, 1, Some(Offline)),
            (Some(1), 3, 2, Some(Stalled)),
            (Some(1), 2, 3, Some(UnderReplicated)),
            (Some(1), 1, 2, Some(BelowMinIsr)),
            (None, 1, 0, Some(Offline)),
        ] {
            let replicas = replicas(leader, in_sync, 0);
            let is_down = |id| id == NodeId(down);
            assert_eq!(replicas.condition(|| 2, is_down), expected, "{replicas:?}, {down}");
            assert_eq!(replicas.is_under_replicated(is_down), expected.is_some());
        }
    }

    #[test]
    fn a_reassignment_is_not_under_replication() {
        assert_eq!(replicas(Some(1), 3, 1).condition(|| 2, |_| false), Some(Moving));
        assert_eq!(replicas(Some(1), 2, 1).condition(|| 2, |_| false), Some(UnderReplicated));
    }

    #[test]
    fn the_replication_factor_caps_the_minimum_of_in_sync_replicas() {
        for (in_sync, adding, min_isr, under_and_at) in [
            (3, 0, 2, (false, false)),
            (2, 0, 2, (false, true)),
            (1, 0, 2, (true, false)),
            (3, 0, 4, (false, true)),
            (3, 1, 4, (false, true)),
        ] {
            let replicas = replicas(Some(1), in_sync, adding);
            let found = (replicas.is_under_min_isr(min_isr), replicas.is_at_min_isr(min_isr));
            assert_eq!(found, under_and_at, "{replicas:?}, {min_isr}");
        }
    }

    #[test]
    fn only_the_first_replica_is_the_preferred_leader() {
        let is_preferred = |leader| replicas(leader, 3, 0).has_preferred_leader();
        assert_eq!([Some(1), Some(2), None].map(is_preferred), [true, false, false]);
    }
}
