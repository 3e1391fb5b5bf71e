//! A group of the consumer protocol, as its records describe it.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use protocol::ids::{TopicId, TopicName};

use super::{ConsumerGroupState, PartitionSet, STATIC_LEAVE_EPOCH};
use crate::group::ids::{InstanceId, MemberId};
use crate::group::records::{Current, Fact, GroupEpoch, Subscription};
use crate::metadata::{Image, Topic};

/// The stored state of a group that uses the consumer protocol. Compaction may have removed any of
/// the records, so a target may exist without its member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsumerGroup {
    /// The group epoch, with a fingerprint of the subscribed topics.
    pub epoch: GroupEpoch,
    /// The group epoch that the targets were computed for.
    pub assignment_epoch: i32,
    /// The members and their subscriptions.
    pub members: BTreeMap<MemberId, Subscription>,
    /// The partitions that each member should own.
    pub targets: BTreeMap<MemberId, PartitionSet>,
    /// The partitions that each member owns.
    pub current: BTreeMap<MemberId, Current>,
    /// The topics that match each subscribed pattern.
    pub patterns: BTreeMap<Arc<str>, BTreeSet<TopicName>>,
}

impl ConsumerGroup {
    /// Applies one fact. Returns whether anything is left of the group.
    pub(in crate::group) fn apply(&mut self, fact: &Fact) -> bool {
        match fact {
            Fact::Epoch(value) => self.epoch = value.unwrap_or_default(),
            Fact::Member(id, value) => put(&mut self.members, id, value),
            Fact::TargetEpoch(value) => self.assignment_epoch = value.unwrap_or_default(),
            Fact::Target(id, value) => put(&mut self.targets, id, value),
            Fact::Current(id, value) => put(&mut self.current, id, value),
            Fact::Pattern(pattern, value) => put(&mut self.patterns, pattern, value),
        }
        *self != Self::default()
    }

    /// Returns the state of the group.
    pub fn state(&self) -> ConsumerGroupState {
        let is_reconciled = |id: &MemberId| {
            let (current, target) = (self.current.get(id), self.targets.get(id));
            current.is_some_and(|current| {
                current.epoch == self.assignment_epoch
                    && current.revoking.is_empty()
                    && current.assigned.len() == target.map_or(0, PartitionSet::len)
            })
        };
        match () {
            () if self.members.is_empty() => ConsumerGroupState::Empty,
            () if self.epoch.epoch > self.assignment_epoch => ConsumerGroupState::Assigning,
            () if !self.members.keys().all(is_reconciled) => ConsumerGroupState::Reconciling,
            () => ConsumerGroupState::Stable,
        }
    }

    /// Returns a member's current assignment, which is empty for a new member.
    pub(super) fn current(&self, id: &MemberId) -> Current {
        self.current.get(id).cloned().unwrap_or_default()
    }

    /// Returns the member with this instance id.
    pub(super) fn holder(&self, instance: &InstanceId) -> Option<&MemberId> {
        let is_it = |member: &Subscription| member.instance_id.as_ref() == Some(instance);
        self.members.iter().find(|(_, member)| is_it(member)).map(|(id, _)| id)
    }

    /// Returns the partitions of a member's target that other members own, or have not revoked yet. It takes one pass over the group.
    pub(super) fn taken_from(&self, member: &MemberId) -> PartitionSet {
        let Some(target) = self.targets.get(member) else { return PartitionSet::new() };
        let others = self.current.iter().filter(|(id, _)| *id != member);
        let held = others.flat_map(|(_, one)| one.assigned.keys().chain(&one.revoking));
        held.filter(|partition| target.contains(*partition)).copied().collect()
    }

    /// Returns the topics that any member subscribes to.
    pub(in crate::group) fn subscribed_topics(&self) -> impl Iterator<Item = &TopicName> {
        let (names, patterns): (Vec<_>, BTreeSet<_>) =
            self.distinct_subscriptions().into_iter().unzip();
        let matched = patterns.into_iter().filter_map(|pattern| self.patterns.get(pattern?));
        names.into_iter().flatten().chain(matched.flat_map(|topics| topics.iter()))
    }

    /// Returns the distinct subscriptions. In a large group, very many members have the same one.
    pub(super) fn distinct_subscriptions(&self) -> BTreeSet<SubscriptionKey<'_>> {
        self.members.values().map(Subscription::key).collect()
    }

    /// Returns an upper bound on the steps that an assignor takes for the subscriptions, apart from those for each partition.
    ///
    /// It visits the topics of each distinct subscription. It then visits each member once for each class of its topics, where a class
    /// has the same subscribers. The other subscriptions split a member's topics into at most two to the power of their number.
    pub(super) fn assignment_steps(&self) -> usize {
        let topics = |(names, pattern): SubscriptionKey<'_>| {
            let matched = pattern.and_then(|pattern| self.patterns.get(pattern));
            names.len() + matched.map_or(0, BTreeSet::len)
        };
        let distinct = self.distinct_subscriptions();
        let classes_max = 1_usize << distinct.len().saturating_sub(1).min(30);
        let classes = self.members.values().map(|member| topics(member.key()).min(classes_max));
        distinct.into_iter().map(topics).chain(classes).fold(0, usize::saturating_add)
    }

    /// Returns the existing topics that a subscription covers.
    pub(super) fn topics_of<'a>(
        &'a self,
        (names, pattern): SubscriptionKey<'a>,
        image: &'a Image,
    ) -> impl Iterator<Item = &'a Arc<Topic>> {
        let matched = pattern.and_then(|pattern| self.patterns.get(pattern));
        std::iter::once(names).chain(matched).flat_map(move |names| existing(names, image))
    }

    /// Returns a hash of the subscribed topics and their numbers of partitions. If another release computes it
    /// differently, the targets are computed once more, with the same result.
    pub(super) fn fingerprint(&self, image: &Image) -> i64 {
        let wanted =
            self.distinct_subscriptions().into_iter().flat_map(|key| self.topics_of(key, image));
        let topics: BTreeSet<(TopicId, usize)> =
            wanted.map(|topic| (topic.id, topic.partitions.len())).collect();
        let mut hasher = DefaultHasher::new();
        topics.hash(&mut hasher);
        hasher.finish().cast_signed()
    }

    /// Returns the tombstones of all the group's records.
    pub(in crate::group) fn tombstones(&self) -> Vec<Fact> {
        let members = self.members.keys().chain(self.targets.keys()).chain(self.current.keys());
        let members: BTreeSet<_> = members.collect();
        let mut facts: Vec<_> = members.into_iter().flat_map(member_tombstones).collect();
        facts.extend(self.patterns.keys().map(|pattern| Fact::Pattern(pattern.clone(), None)));
        facts.extend([Fact::TargetEpoch(None), Fact::Epoch(None)]);
        facts
    }

    /// Checks the invariants that hold between inputs. The error names the one that is violated.
    pub(in crate::group) fn check(&self) -> Result<(), String> {
        let mut taken = BTreeSet::new();
        for (id, current) in &self.current {
            let held = current.assigned.keys().chain(&current.revoking);
            if let Some(partition) = held.into_iter().find(|partition| !taken.insert(**partition)) {
                return Err(format!("{partition:?} is assigned to {id} and to another member"));
            }
            if current.epoch > self.epoch.epoch || current.epoch < STATIC_LEAVE_EPOCH {
                return Err(format!("{id} has the invalid epoch {}", current.epoch));
            }
        }
        // Until all new targets are written, some of them are outdated.
        if self.epoch.epoch != self.assignment_epoch {
            return Ok(());
        }
        let mut shared = BTreeSet::new();
        let twice = self.targets.values().flatten().find(|partition| !shared.insert(**partition));
        twice.map_or(Ok(()), |partition| {
            Err(format!("{partition:?} is in the targets of two members"))
        })
    }
}

/// A member's subscription: topic names, and a pattern.
pub(super) type SubscriptionKey<'a> = (&'a BTreeSet<TopicName>, Option<&'a Arc<str>>);

impl Subscription {
    pub(super) fn key(&self) -> SubscriptionKey<'_> {
        (&*self.topics, self.pattern.as_ref())
    }
}

/// Returns the topics that have these names, sorted by name. It visits the names or the topics, whichever are fewer.
fn existing<'a>(names: &BTreeSet<TopicName>, image: &'a Image) -> Vec<&'a Arc<Topic>> {
    if names.len() <= image.topics().len() {
        return names.iter().filter_map(|name| image.topic(name)).collect();
    }
    image.topics().iter().filter(|topic| names.contains(&topic.name)).collect()
}

/// Returns the tombstones of a member.
pub(super) fn member_tombstones(id: &MemberId) -> [Fact; 3] {
    [
        Fact::Current(id.clone(), None),
        Fact::Target(id.clone(), None),
        Fact::Member(id.clone(), None),
    ]
}

fn put<K: Ord + Clone, V: Clone>(map: &mut BTreeMap<K, V>, key: &K, value: &Option<V>) {
    match value {
        Some(value) => drop(map.insert(key.clone(), value.clone())),
        None => drop(map.remove(key)),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::heartbeat::check_assignment_steps;
    use super::*;

    /// Returns a group of 1,000 members with one pattern for 50,000 topics. Each also names one of `names` other topics.
    fn group(names: usize) -> ConsumerGroup {
        let name = |number: usize| TopicName::new(&format!("t{number}")).expect("a name");
        let pattern: Arc<str> = "t.*".into();
        let member = |number: usize| Subscription {
            instance_id: None,
            rack: None,
            client_id: "client".into(),
            client_host: "host".into(),
            topics: Arc::new(BTreeSet::from([name(50_000 + number % names)])),
            pattern: Some(Arc::clone(&pattern)),
            rebalance_timeout: Duration::ZERO,
            assignor: None,
            classic: None,
        };
        let members = (0..1_000).map(|at: usize| (MemberId::new(&at.to_string()), member(at)));
        ConsumerGroup {
            members: members.collect(),
            patterns: BTreeMap::from([(Arc::clone(&pattern), (0..50_000).map(name).collect())]),
            ..ConsumerGroup::default()
        }
    }

    #[test]
    fn a_large_group_may_have_a_few_wide_subscriptions_but_not_one_for_each_member() {
        let [few, many] = [4, 1_000].map(group);
        assert!(check_assignment_steps(&ConsumerGroup::default(), &few).is_ok());
        assert!(check_assignment_steps(&few, &many).is_err());
        assert!(check_assignment_steps(&many, &group(500)).is_ok(), "a group may always shrink");
    }
}
