//! Reconciliation (KIP-848): the next step from a member's current assignment to its target.

use std::collections::BTreeMap;

use super::{PartitionSet, TopicIdPartition};
use crate::group::member_epoch;
use crate::group::records::{Current, MemberState, Subscription};

/// The target of a member.
#[derive(Clone, Copy)]
pub(super) struct Goal<'a> {
    /// The assignment epoch.
    pub(super) epoch: i32,
    /// The partitions that the member should own.
    pub(super) target: &'a PartitionSet,
}

/// Returns whether a member needs no step, even if its epoch is older than the assignment epoch.
/// `members` is the size of its group.
pub(super) fn keeps_epoch(
    member: &Subscription,
    current: &Current,
    target: Option<&PartitionSet>,
    members: usize,
) -> bool {
    // A classic member is told to rejoin until it has the group epoch.
    member.classic.is_none()
        && member_epoch::may_keep(current.epoch, current.previous, members)
        && current.state == MemberState::Stable
        && current.assigned.keys().eq(target.into_iter().flatten())
}

/// Returns a member's next state, or `None` if it does not change. `owned` contains the partitions
/// that the member reports, and `is_taken` returns whether another member owns a partition.
pub(super) fn next(
    current: &Current,
    goal: Goal<'_>,
    owned: Option<&PartitionSet>,
    is_taken: impl Fn(&TopicIdPartition) -> bool,
) -> Option<Current> {
    let has_revoked = |partitions: &BTreeMap<TopicIdPartition, i32>| {
        owned.is_some_and(|owned| !partitions.keys().any(|partition| owned.contains(partition)))
    };
    let epoch = match current.state {
        MemberState::Stable if current.epoch == goal.epoch => return None,
        MemberState::Revoking if !has_revoked(&current.revoking) => return None,
        // The new epoch distinguishes later commits from those before the revocation.
        MemberState::Revoking => current.epoch + 1,
        MemberState::Stable | MemberState::Waiting => current.epoch,
    };
    let previous_epoch =
        |epoch| if epoch == current.epoch { current.previous } else { current.epoch };
    // First, the member revokes the partitions outside its target.
    let mut assigned = current.assigned.clone();
    let revoked = |partition: &TopicIdPartition| !goal.target.contains(partition);
    let revoking = BTreeMap::from_iter(assigned.extract_if(.., |partition, _| revoked(partition)));
    if !revoking.is_empty() && !has_revoked(&revoking) {
        let previous = previous_epoch(epoch);
        return Some(Current { epoch, previous, state: MemberState::Revoking, assigned, revoking });
    }
    // Then it gets those partitions of its target that no other member owns.
    let missing = goal.target.iter().filter(|partition| !current.assigned.contains_key(*partition));
    let (taken, free): (Vec<&TopicIdPartition>, Vec<_>) =
        missing.partition(|partition| is_taken(partition));
    assigned.extend(free.into_iter().map(|partition| (*partition, goal.epoch)));
    let state = if taken.is_empty() { MemberState::Stable } else { MemberState::Waiting };
    let previous = previous_epoch(goal.epoch);
    let next = Current { epoch: goal.epoch, previous, state, assigned, revoking: BTreeMap::new() };
    (next != *current).then_some(next)
}

#[cfg(test)]
mod tests {
    use protocol::ids::{PartitionIndex, TopicId};

    use super::*;

    fn set(partitions: &[i32]) -> PartitionSet {
        partitions.iter().map(|index| (TopicId::ZERO, PartitionIndex(*index))).collect()
    }

    fn at(epoch: i32, partitions: &[i32]) -> Current {
        let assigned = set(partitions).into_iter().map(|partition| (partition, epoch)).collect();
        Current { epoch, previous: epoch, assigned, ..Current::default() }
    }

    #[test]
    fn a_member_revokes_partitions_before_it_gets_others() {
        let target = set(&[1, 2]);
        let free = |_: &TopicIdPartition| false;
        let goal = Goal { epoch: 5, target: &target };
        let revoking = next(&at(3, &[0, 1]), goal, Some(&set(&[0, 1])), free).expect("a step");
        assert_eq!((revoking.state, revoking.epoch), (MemberState::Revoking, 3));
        assert_eq!((revoking.assigned.len(), &revoking.revoking), (1, &at(3, &[0]).assigned));
        assert_eq!(next(&revoking, goal, None, free), None, "it has not confirmed the revocation");
        assert_eq!(next(&revoking, goal, Some(&set(&[0, 1])), free), None);
        let done = next(&revoking, goal, Some(&set(&[1])), free).expect("a step");
        assert_eq!((done.state, done.epoch), (MemberState::Stable, 5));
        assert_eq!(done.assigned.keys().copied().collect::<PartitionSet>(), target);
        assert_eq!(next(&done, goal, None, free), None);
    }

    #[test]
    fn a_member_waits_for_partitions_that_others_still_own() {
        let target = set(&[0, 1]);
        let goal = Goal { epoch: 2, target: &target };
        let is_taken = |partition: &TopicIdPartition| partition.1 == PartitionIndex(1);
        let waiting =
            next(&at(0, &[]), goal, Some(&PartitionSet::new()), is_taken).expect("a step");
        assert_eq!((waiting.state, waiting.epoch), (MemberState::Waiting, 2));
        assert_eq!(next(&waiting, goal, None, is_taken), None);
        let done = next(&waiting, goal, None, |_| false).expect("a step");
        assert_eq!((done.state, done.assigned.len()), (MemberState::Stable, 2));
    }
}
