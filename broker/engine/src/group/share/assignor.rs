//! The assignor `simple`: spreads partitions evenly, shares each one if there are more members than partitions, and moves few of them.

use std::collections::{BTreeMap, BTreeSet};

use protocol::StrBytes;
use protocol::ids::TopicId;

use super::{Partitions, ShareGroup, candidates};
use crate::group::ids::MemberId;

type Partition = (TopicId, i32);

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
        subscribers
            .remove(name)
            .into_iter()
            .for_each(|all| pools.entry(all).or_default().push(topic));
    }
    let mut former = BTreeMap::new();
    for (id, target) in &group.targets {
        let topics = target.topic_partitions.iter();
        former.extend(topics.map(|it| ((id, TopicId(it.topic_id)), &it.partitions)));
    }
    let mut targets: BTreeMap<_, _> =
        group.members.keys().map(|id| (id, Partitions::new())).collect();
    for (members, topics) in &pools {
        let partitions =
            topics.iter().flat_map(|(id, indexes)| indexes.iter().map(|index| (*id, *index)));
        let partitions = &BTreeSet::<Partition>::from_iter(partitions);
        let before = members.iter().map(|member| {
            let own =
                topics.iter().filter_map(|(id, _)| Some((*id, *former.get(&(*member, *id))?)));
            own.flat_map(|(id, indexes)| indexes.iter().map(move |index| (id, *index))).collect()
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
