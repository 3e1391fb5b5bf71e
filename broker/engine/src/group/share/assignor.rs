//! The assignor `simple`: spreads partitions evenly, shares each one if there are more members than partitions, and moves few of them.

use std::collections::{BTreeMap, BTreeSet};

use protocol::StrBytes;
use protocol::ids::TopicId;

use super::{Partitions, ShareGroup};
use crate::group::ids::MemberId;

type Partition = (TopicId, i32);

/// Returns the target of each member. `topics` has the partitions that can be assigned.
pub(super) fn assign<'a>(
    group: &'a ShareGroup,
    topics: &BTreeMap<&StrBytes, (TopicId, BTreeSet<i32>)>,
) -> BTreeMap<&'a MemberId, Partitions> {
    // Topics with the same subscribers are balanced together.
    let mut pools = BTreeMap::<Vec<&MemberId>, BTreeSet<Partition>>::new();
    for (name, (id, indexes)) in topics {
        let subscribers = group
            .members
            .iter()
            .filter(|(_, member)| member.subscribed_topic_names.contains(name))
            .map(|(id, _)| id);
        pools
            .entry(subscribers.collect())
            .or_default()
            .extend(indexes.iter().map(|index| (*id, *index)));
    }
    let mut targets: BTreeMap<_, _> =
        group.members.keys().map(|id| (id, Partitions::new())).collect();
    for (members, partitions) in
        pools.iter().filter(|(members, partitions)| !members.is_empty() && !partitions.is_empty())
    {
        let before = members.iter().map(|id| {
            let topics =
                group.targets.get(*id).into_iter().flat_map(|target| &target.topic_partitions);
            topics
                .flat_map(|topic| {
                    topic.partitions.iter().map(|index| (TopicId(topic.topic_id), *index))
                })
                .collect()
        });
        for (id, own) in members.iter().zip(spread(partitions, before.collect())) {
            own.into_iter().for_each(|(topic, index)| {
                _ = targets.entry(id).or_default().entry(topic).or_default().insert(index)
            });
        }
    }
    targets
}

/// Spreads partitions over members, each of which is given as its former partitions.
fn spread<P: Copy + Ord>(
    partitions: &BTreeSet<P>,
    mut members: Vec<BTreeSet<P>>,
) -> Vec<BTreeSet<P>> {
    let sharing = members.len().div_ceil(partitions.len());
    let (least, mut extra) =
        (sharing * partitions.len() / members.len(), sharing * partitions.len() % members.len());
    let mut lacking: BTreeMap<P, usize> =
        partitions.iter().map(|partition| (*partition, sharing)).collect();
    for own in &mut members {
        let (most, mut kept) = (least + usize::from(extra > 0), 0);
        own.retain(|partition| {
            let room = lacking.get_mut(partition).filter(|room| **room > 0 && kept < most);
            room.map(|room| (*room, kept) = (*room - 1, kept + 1)).is_some()
        });
        extra -= usize::from(kept > least);
    }
    let mut by_load: BTreeSet<_> =
        members.iter().enumerate().map(|(at, own)| (own.len(), at)).collect();
    for partition in
        lacking.into_iter().flat_map(|(partition, room)| std::iter::repeat_n(partition, room))
    {
        let found = by_load.iter().copied().find(|(_, at)| !members[*at].contains(&partition));
        let (load, at) = found.expect("a partition needs no more members than there are");
        by_load.remove(&(load, at));
        by_load.insert((load + 1, at));
        members[at].insert(partition);
    }
    members
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_partition_and_every_member_has_its_share_and_a_repetition_moves_nothing() {
        for partitions in (1..14).map(|count| BTreeSet::from_iter(0..count)) {
            let mut members = Vec::new();
            for count in (1..20_usize).chain((1..20).rev()) {
                members.resize(count, BTreeSet::new());
                members = spread(&partitions, members);
                let loads = || members.iter().map(BTreeSet::len);
                assert!(
                    loads().min() >= Some(1)
                        && loads().max() <= loads().min().map(|least| least + 1),
                    "{members:?}"
                );
                let sharing =
                    |partition| members.iter().filter(|own| own.contains(partition)).count();
                assert!(
                    partitions
                        .iter()
                        .all(|partition| sharing(partition) == count.div_ceil(partitions.len())),
                    "{members:?}"
                );
                assert_eq!(spread(&partitions, members.clone()), members);
            }
        }
    }
}
