//! The cooperative sticky assignor, which balances partitions with as few moves as possible, in two
//! rebalances.
//!
//! 1. Each member keeps the partitions that it owns and still subscribes to. If two members claim a
//!    partition, the one with the newer generation keeps it. With equal generations it counts as
//!    unowned, since neither claim is certain.
//! 2. Unowned partitions go to the member with the fewest partitions.
//! 3. A partition moves to another subscriber of its topic if that member has at least two fewer
//!    partitions than the current one. This repeats until no such move is left.
//! 4. A partition that moves away from a live owner stays unassigned for now (KIP-429): the owner
//!    revokes it and the group rebalances again, so no partition is ever consumed by two members.
//!
//! Only the group leader computes the assignment, so the result need not match that of other
//! implementations.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ids::{TopicName, TopicPartition};

use super::{Assignment, Member, partitions};

pub(super) fn assign(
    members: &[&Member],
    counts: &BTreeMap<TopicName, i32>,
    assignment: &mut Assignment,
) {
    let all: BTreeSet<TopicPartition> =
        counts.iter().flat_map(|(topic, count)| partitions(topic, *count)).collect();
    let owners = owners(members, &all);
    let mut plan = Plan::new(members);
    for partition in &all {
        if let Some(owner) = owners.get(partition) {
            plan.add(partition, *owner);
        }
    }
    for partition in all.iter().filter(|partition| !owners.contains_key(*partition)) {
        if let Some(subscriber) = plan.least_loaded(&partition.topic) {
            plan.add(partition, subscriber);
        }
    }
    plan.balance();
    for (index, share) in plan.assigned.into_iter().enumerate() {
        let stays = |partition: &TopicPartition| {
            let claimed = |(other, member): (usize, &&Member)| {
                other != index
                    && member.owned.contains(partition)
                    && member.subscribes_to(&partition.topic)
            };
            !members.iter().enumerate().any(claimed)
        };
        let share = share.into_iter().filter(stays);
        assignment.entry(members[index].id.clone()).or_default().extend(share);
    }
}

/// Returns the owner of each partition, as an index into `members`.
fn owners(members: &[&Member], all: &BTreeSet<TopicPartition>) -> BTreeMap<TopicPartition, usize> {
    let mut claims: BTreeMap<&TopicPartition, (i32, Option<usize>)> = BTreeMap::new();
    for (index, member) in members.iter().enumerate() {
        let wanted = member
            .owned
            .iter()
            .filter(|partition| all.contains(*partition) && member.subscribes_to(&partition.topic));
        for partition in wanted {
            let claim = claims.entry(partition).or_insert((member.generation, Some(index)));
            if claim.1 == Some(index) {
                continue;
            }
            if member.generation > claim.0 {
                *claim = (member.generation, Some(index));
            } else if member.generation == claim.0 {
                claim.1 = None;
            }
        }
    }
    let certain = |(partition, (_, owner)): (&TopicPartition, (i32, Option<usize>))| {
        Some((partition.clone(), owner?))
    };
    claims.into_iter().filter_map(certain).collect()
}

/// The planned partitions of each member, by index.
struct Plan<'a> {
    members: &'a [&'a Member],
    assigned: Vec<BTreeSet<TopicPartition>>,
}

impl<'a> Plan<'a> {
    fn new(members: &'a [&'a Member]) -> Self {
        Self { members, assigned: vec![BTreeSet::new(); members.len()] }
    }

    fn add(&mut self, partition: &TopicPartition, to: usize) {
        self.assigned[to].insert(partition.clone());
    }

    /// Returns the member with the fewest partitions among those that subscribe to the topic. In a
    /// tie, the first one wins.
    fn least_loaded(&self, topic: &TopicName) -> Option<usize> {
        let subscribers =
            (0..self.members.len()).filter(|index| self.members[*index].subscribes_to(topic));
        subscribers.min_by_key(|index| self.assigned[*index].len())
    }

    /// Moves partitions from the most loaded members to the least loaded until no move improves the
    /// balance. Each move lowers the sum of the squared loads, so this terminates.
    fn balance(&mut self) {
        while let Some((from, to, partition)) = self.best_move() {
            self.assigned[from].remove(&partition);
            self.assigned[to].insert(partition);
        }
    }

    fn best_move(&self) -> Option<(usize, usize, TopicPartition)> {
        let mut by_load: Vec<usize> = (0..self.members.len()).collect();
        by_load.sort_by_key(|index| std::cmp::Reverse(self.assigned[*index].len()));
        for from in by_load {
            // Start from the end, so that members keep their first partitions.
            for partition in self.assigned[from].iter().rev() {
                let to = self.least_loaded(&partition.topic)?;
                if self.assigned[to].len() + 1 < self.assigned[from].len() {
                    return Some((from, to, partition.clone()));
                }
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::testing::{counts, member, shown};
    use super::super::{Assignor, Member};
    use super::*;

    fn owning(mut member: Member, assignment: &Assignment) -> Member {
        member.owned = assignment.get(&member.id).cloned().unwrap_or_default();
        member
    }

    #[test]
    fn a_new_member_gets_its_share_in_the_second_rebalance() {
        let counts = counts(&[("t", 4)]);
        let alone = [member("a", &["t"])];
        let first = Assignor::CooperativeSticky.assign(&alone, &counts);
        assert_eq!(shown(&first), "a: t-0 t-1 t-2 t-3");
        let both = [owning(member("a", &["t"]), &first), member("b", &["t"])];
        let second = Assignor::CooperativeSticky.assign(&both, &counts);
        assert_eq!(shown(&second), "a: t-0 t-1; b: ", "b waits until a has revoked them");
        let both = both.map(|member| owning(member, &second));
        let third = Assignor::CooperativeSticky.assign(&both, &counts);
        assert_eq!(shown(&third), "a: t-0 t-1; b: t-2 t-3");
    }

    #[test]
    fn a_partition_claimed_twice_stays_with_the_newer_generation() {
        let mut old = member("a", &["t"]);
        let mut new = member("b", &["t"]);
        let all_partitions =
            partitions(&TopicName::new("t").expect("legal"), 1).collect::<Vec<_>>();
        old.owned = all_partitions.clone();
        old.generation = 3;
        new.owned = all_partitions;
        new.generation = 4;
        let members = [&old, &new];
        let all = new.owned.iter().cloned().collect();
        assert_eq!(owners(&members, &all).into_values().collect::<Vec<_>>(), [1]);
        new.generation = 3;
        assert!(owners(&[&old, &new], &all).is_empty());
    }

    proptest! {
        #[test]
        fn assignments_are_complete_balanced_and_stable(
            member_count in 1usize..8, topic_count in 1usize..4, partitions in 1i32..20,
        ) {
            let names: Vec<String> = (0..topic_count).map(|n| format!("t{n}")).collect();
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            let counts = counts(&names.iter().map(|name| (*name, partitions)).collect::<Vec<_>>());
            let mut members: Vec<Member> =
                (0..member_count).map(|n| member(&format!("m{n}"), &names)).collect();
            // The first half joins before the rest.
            let early = members[..member_count.div_ceil(2)].to_vec();
            let mut assignment = Assignor::CooperativeSticky.assign(&early, &counts);
            for _ in 0..2 {
                members = members.into_iter().map(|member| owning(member, &assignment)).collect();
                assignment = Assignor::CooperativeSticky.assign(&members, &counts);
            }
            let mut all: Vec<_> = assignment.values().flatten().collect();
            let total = all.len();
            all.sort();
            all.dedup();
            prop_assert_eq!(all.len(), total, "no partition is assigned twice");
            prop_assert_eq!(total, topic_count * usize::try_from(partitions).expect("small"));
            let loads = || assignment.values().map(Vec::len);
            prop_assert!(loads().max().unwrap_or(0) - loads().min().unwrap_or(0) <= 1);
            let settled: Vec<Member> =
                members.into_iter().map(|member| owning(member, &assignment)).collect();
            let again = Assignor::CooperativeSticky.assign(&settled, &counts);
            prop_assert_eq!(shown(&again), shown(&assignment), "a stable assignment is kept");
        }
    }
}
