//! A draft: a working copy of a group, used while one input is handled. Each step sees the changes of the earlier steps. The changes become
//! permanent when they are written as records.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::ids::TopicId;

use super::assignors::{ASSIGNORS, Assignor, Subscriber, TopicRacks};
use super::group::{ConsumerGroup, SubscriptionKey, member_tombstones};
use super::reconcile::{self, Goal};
use super::{PartitionSet, TopicIdPartition};
use crate::group::ids::{GroupId, MemberId};
use crate::group::records::{Fact, GroupEpoch, Record};
use crate::metadata::Image;

/// A working copy of a group, used while one input is handled. The group is copied at the first
/// change, not before.
pub(super) struct Draft<'a> {
    pub(super) group: Cow<'a, ConsumerGroup>,
    facts: Vec<Fact>,
}

impl<'a> Draft<'a> {
    pub(super) fn of(group: &'a ConsumerGroup) -> Self {
        Self { group: Cow::Borrowed(group), facts: Vec::new() }
    }

    pub(super) fn add(&mut self, fact: Fact) {
        self.group.to_mut().apply(&fact);
        self.facts.push(fact);
    }

    /// Returns whether each fact fits into a record.
    pub(super) fn fits(&self, record_bytes_max: usize) -> bool {
        self.facts.iter().all(|fact| fact.size_max() + FRAME <= record_bytes_max)
    }

    /// Returns the facts as records. The group epoch comes first, so the assignment is recomputed even if only some records reach the disk.
    pub(super) fn into_records(mut self, group: &GroupId) -> impl Iterator<Item = Record> {
        self.facts.sort_by_key(|fact| !matches!(fact, Fact::Epoch(_)));
        self.facts
            .into_iter()
            .map(|fact| Record::Consumer { group: group.clone(), fact: fact.into() })
    }

    /// Removes members, and the patterns that only they used.
    pub(super) fn remove(&mut self, ids: &[MemberId]) {
        ids.iter().flat_map(member_tombstones).for_each(|fact| self.add(fact));
        self.forget_patterns();
    }

    /// Removes the patterns that no member uses.
    pub(super) fn forget_patterns(&mut self) {
        let wanted: BTreeSet<&Arc<str>> =
            self.group.members.values().filter_map(|member| member.pattern.as_ref()).collect();
        let unwanted = self.group.patterns.keys().filter(|pattern| !wanted.contains(pattern));
        for pattern in unwanted.cloned().collect::<Vec<_>>() {
            self.add(Fact::Pattern(pattern, None));
        }
    }

    /// Bumps the group epoch if the group or its subscribed topics have changed. Returns whether it did.
    pub(super) fn bump_epoch(&mut self, has_changed: bool, image: Option<&Image>) -> bool {
        let GroupEpoch { epoch, topics: before } = self.group.epoch;
        let topics = image.map_or(0, |image| self.group.fingerprint(image));
        let bumps = has_changed || topics != before;
        if bumps {
            self.add(Fact::Epoch(Some(GroupEpoch { epoch: epoch + 1, topics })));
        }
        bumps
    }

    /// Computes the targets for the current group epoch, if they are missing.
    pub(super) fn assign(&mut self, image: &Image, default: &str) {
        let epoch = self.group.epoch.epoch;
        if epoch == self.group.assignment_epoch {
            return;
        }
        for (id, target) in targets(&self.group, image, default) {
            if self.group.targets.get(&id) != Some(&target) {
                self.add(Fact::Target(id, Some(target)));
            }
        }
        self.add(Fact::TargetEpoch(Some(epoch)));
    }

    /// Moves a member one step towards its target.
    pub(super) fn reconcile(&mut self, id: &MemberId, owned: Option<&PartitionSet>) {
        let nothing = PartitionSet::new();
        let target = self.group.targets.get(id).unwrap_or(&nothing);
        let goal = Goal { epoch: self.group.assignment_epoch, target };
        // Most heartbeats change nothing, and need no look at the other members.
        let taken = OnceCell::<PartitionSet>::new();
        let is_taken = |partition: &TopicIdPartition| {
            taken.get_or_init(|| self.group.taken_from(id)).contains(partition)
        };
        let current = self.group.current(id);
        if let Some(next) = reconcile::next(&current, goal, owned, is_taken) {
            debug_assert!(
                next.assigned.keys().all(|partition| {
                    current.assigned.contains_key(partition) || !is_taken(partition)
                }),
                "member {id} gets a partition that another member owns"
            );
            self.add(Fact::Current(id.clone(), Some(next)));
        }
    }
}

/// The bytes that a record needs in addition to its [`Fact`], for the group id and the enclosing batch.
pub(super) const FRAME: usize = 512;

fn targets(group: &ConsumerGroup, image: &Image, default: &str) -> Vec<(MemberId, PartitionSet)> {
    let topics = |key| group.topics_of(key, image).map(|topic| topic.id).collect();
    let distinct_subscriptions: BTreeMap<SubscriptionKey<'_>, BTreeSet<TopicId>> =
        group.distinct_subscriptions().into_iter().map(|key| (key, topics(key))).collect();
    let subscribers = group.members.iter().map(|(id, member)| Subscriber {
        id,
        instance_id: member.instance_id.as_ref(),
        rack: member.rack.as_deref(),
        topics: &distinct_subscriptions[&member.key()],
        before: group.targets.get(id),
    });
    let subscribers: Vec<_> = subscribers.collect();
    let uses_racks = subscribers.iter().any(|one| one.rack.is_some());
    let wanted: BTreeSet<TopicId> = distinct_subscriptions.values().flatten().copied().collect();
    let topic_racks = wanted.into_iter().filter_map(|id| {
        let racks = |partition: &Arc<crate::metadata::Partition>| {
            let brokers = partition.replicas.iter().filter(|_| uses_racks);
            brokers.filter_map(|id| image.brokers().get(*id)?.rack.clone()).collect()
        };
        Some((id, image.topics().by_id(id)?.partitions.iter().map(racks).collect()))
    });
    let shares = assignor(group, default).1(&subscribers, &topic_racks.collect::<TopicRacks>());
    group.members.keys().cloned().zip(shares).collect()
}

/// Returns the assignor that most members prefer. The default is used if there is a tie, or no preference.
pub(super) fn assignor(group: &ConsumerGroup, default: &str) -> (&'static str, Assignor) {
    let votes = |name: &str| {
        let voters = group.members.values().filter_map(|member| member.assignor.as_deref());
        voters.filter(|vote| *vote == name).count()
    };
    let by_votes = ASSIGNORS.iter().max_by_key(|(name, _)| (votes(name), *name == default));
    *by_votes.expect("there are assignors")
}
