//! Metrics about replica changes in the partitions that this broker leads.

use engine::metadata::{Diff, Image, Partition, TopicDiff};
use protocol::ids::NodeId;

use crate::telemetry::Metrics;

/// Counts the changes between two images.
pub(super) fn count(me: NodeId, before: &Image, now: &Image, diff: &Diff, metrics: &Metrics) {
    for topic in &diff.topics {
        let TopicDiff::Changed { id, partitions, .. } = topic else { continue };
        let [old, new] = [before, now].map(|image| image.topics().by_id(*id));
        for index in partitions {
            let both = old.and_then(|old| old.partition(*index));
            let both = both.zip(new.and_then(|new| new.partition(*index)));
            if let Some((old, new)) = both.filter(|(_, new)| new.leader == Some(me)) {
                count_one(me, old, new, metrics);
            }
        }
    }
}

fn count_one(me: NodeId, old: &Partition, new: &Partition, metrics: &Metrics) {
    let lacks = |one: &Partition, other: &Partition| {
        other.isr.iter().any(|replica| !one.isr.contains(replica))
    };
    let totals = &metrics.totals;
    if lacks(new, old) {
        totals.isr_shrinks.increment();
    }
    if lacks(old, new) {
        totals.isr_expands.increment();
    }
    if is_unclean(me, old, new) {
        totals.unclean_elections.increment();
    }
}

/// Returns whether `leader` won an unclean election between two states of a partition. There may be
/// other changes between them.
fn is_unclean(leader: NodeId, old: &Partition, new: &Partition) -> bool {
    let was_complete = old.isr.contains(&leader) || old.eligible.contains(&leader);
    // An unclean election follows an epoch without a leader. Without that epoch, the replica has
    // caught up and taken over in one step, as at the end of a reassignment.
    let was_leaderless =
        old.leader.is_none() || new.leader_epoch.get() - old.leader_epoch.get() > 1;
    !was_complete && was_leaderless && *new.isr == [leader]
}

#[cfg(test)]
mod tests {
    use engine::metadata::Reassignment;
    use protocol::ids::LeaderEpoch;

    use super::*;

    fn partition(leader: Option<i32>, epoch: i32, isr: &[i32], eligible: &[i32]) -> Partition {
        let ids = |ids: &[i32]| ids.iter().copied().map(NodeId).collect();
        Partition {
            replicas: ids(&[1, 2]),
            isr: ids(isr),
            leader: leader.map(NodeId),
            leader_epoch: LeaderEpoch(epoch),
            partition_epoch: epoch,
            eligible: ids(eligible),
            reassignment: Reassignment::none(),
            successor: None,
        }
    }

    #[test]
    fn an_election_is_unclean_only_if_the_new_leader_may_lack_records() {
        let new = partition(Some(2), 5, &[2], &[]);
        for (case, old, expected) in [
            ("out of sync", partition(None, 4, &[1], &[]), true),
            ("every replica was lost", partition(None, 4, &[], &[]), true),
            ("the epoch without a leader was skipped", partition(Some(1), 3, &[1], &[]), true),
            ("in sync", partition(None, 4, &[1, 2], &[]), false),
            ("eligible", partition(None, 4, &[1], &[2]), false),
            ("a reassignment has completed", partition(Some(1), 4, &[1], &[]), false),
        ] {
            assert_eq!(is_unclean(NodeId(2), &old, &new), expected, "{case}");
        }
    }
}
