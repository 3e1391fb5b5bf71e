//! The assignor `simple`: gives every member all partitions of its topics, so that any idle member
//! can take any record.
//!
//! A fetch visits all partitions of its session. So if there are very many, each member gets a part
//! of them. Members revoke nothing, so the parts need not be sticky.

use std::collections::{BTreeMap, BTreeSet};

use protocol::StrBytes;
use protocol::ids::TopicId;

use super::{Partitions, ShareGroup, candidates};
use crate::group::ids::MemberId;

/// The number of partitions that a member gets at most, unless more are needed to give each
/// partition two members.
const PARTITIONS_MAX: usize = 256;

/// Returns the target of each member. `topics` has the partitions that can be assigned.
pub(super) fn assign<'a>(
    group: &'a ShareGroup,
    topics: &BTreeMap<&StrBytes, (TopicId, BTreeSet<i32>)>,
) -> BTreeMap<&'a MemberId, Partitions> {
    let mut subscribers = BTreeMap::<&StrBytes, Vec<&MemberId>>::new();
    for (id, member) in &group.members {
        let assignable = topics.keys().map(|name| name.as_str());
        let names = candidates(&member.subscribed_topic_names, topics.len(), assignable);
        let names = names.into_iter().filter(|name| topics.contains_key(name));
        for name in BTreeSet::from_iter(names) {
            subscribers.entry(name).or_default().push(id);
        }
    }
    // Topics with the same subscribers are balanced together.
    let mut pools = BTreeMap::<Vec<&MemberId>, Vec<_>>::new();
    for (name, topic) in topics.iter().filter(|(_, (_, indexes))| !indexes.is_empty()) {
        if let Some(all) = subscribers.remove(name) {
            pools.entry(all).or_default().push(topic);
        }
    }
    let mut subscribed = BTreeMap::<&MemberId, usize>::new();
    for (members, topics) in &pools {
        let count: usize = topics.iter().map(|(_, indexes)| indexes.len()).sum();
        for member in members.iter() {
            *subscribed.entry(member).or_default() += count;
        }
    }
    let mut targets: BTreeMap<_, _> =
        group.members.keys().map(|id| (id, Partitions::new())).collect();
    for (members, topics) in &pools {
        let partitions =
            topics.iter().flat_map(|(id, indexes)| indexes.iter().map(|index| (*id, *index)));
        let partitions = Vec::from_iter(partitions);
        let widest = members.iter().map(|member| subscribed[member]).max().unwrap_or(1);
        let members_per_partition = members_per_partition(widest, members.len());
        for (id, own) in
            members.iter().zip(spread(&partitions, members_per_partition, members.len()))
        {
            let target = targets.entry(id).or_default();
            for (topic, index) in own {
                _ = target.entry(topic).or_default().insert(index);
            }
        }
    }
    targets
}

/// Returns the number of members that read each partition, if a member subscribes to at most this
/// many.
fn members_per_partition(partitions: usize, members: usize) -> usize {
    (members * PARTITIONS_MAX / partitions).max(2).min(members)
}

/// Gives each partition to `members_each` consecutive members, and returns the partitions
/// of each member.
fn spread<P: Copy>(partitions: &[P], members_each: usize, members: usize) -> Vec<Vec<P>> {
    let mut all = vec![Vec::new(); members];
    for (number, partition) in partitions.iter().enumerate() {
        let first = number * members / partitions.len();
        for member in first..first + members_each {
            all[member % members].push(*partition);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_get_all_partitions_or_equal_parts_that_overlap() {
        for count in [1, 8, 256, 257, 700, 3_000] {
            for members in (1..20).chain([200, 1_000]) {
                let readers = members_per_partition(count, members);
                assert!(readers == members || (readers >= 2 && count > PARTITIONS_MAX));
                let all = spread(&Vec::from_iter(0..count), readers, members);
                let least = readers * count / members;
                assert!(least <= PARTITIONS_MAX || readers <= 2);
                assert!(all.iter().all(|own| (least.max(1)..=least + 1).contains(&own.len())));
                let mut seen = vec![0; count];
                for partition in all.into_iter().flat_map(BTreeSet::from_iter) {
                    seen[partition] += 1;
                }
                assert_eq!(seen, vec![readers; count]);
            }
        }
    }
}
