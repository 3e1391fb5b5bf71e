//! A draft: a group as it will be after the input that is being handled. Each step sees the changes
//! of the earlier steps. The changes become permanent when they are written as records.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::ids::TopicId;

use super::assignors::{ASSIGNORS, Assignor, Subscriber, TopicRacks};
use super::group::{ConsumerGroup, member_tombstones};
use super::reconcile::{self, Goal};
use super::subscriptions::{SubscriptionKey, Subscriptions};
use super::{PartitionSet, TopicIdPartition};
use crate::group::ids::{GroupId, InstanceId, MemberId};
use crate::group::overlay::Overlay;
use crate::group::records::{ConsumerEntry, Current, GroupEpoch, Record, Subscription};
use crate::metadata::Image;

/// A group with the changes of one input. Only an assignment copies the group.
pub(super) struct Draft<'a> {
    before: &'a ConsumerGroup,
    epoch: GroupEpoch,
    assignment_epoch: i32,
    pub(super) members: Overlay<'a, Subscription>,
    pub(super) targets: Overlay<'a, PartitionSet>,
    current: Overlay<'a, Current>,
    pub(super) subscriptions: Cow<'a, Subscriptions>,
    entries: Vec<ConsumerEntry>,
}

impl<'a> Draft<'a> {
    pub(super) fn of(group: &'a ConsumerGroup) -> Self {
        Self::continuing(group, Vec::new())
    }

    /// Like [`Self::of`], for a group that already has `entries`, which are not written yet.
    pub(super) fn continuing(group: &'a ConsumerGroup, entries: Vec<ConsumerEntry>) -> Self {
        Self {
            before: group,
            epoch: group.epoch,
            assignment_epoch: group.assignment_epoch,
            members: Overlay::of(Some(&group.members)),
            targets: Overlay::of(Some(&group.targets)),
            current: Overlay::of(Some(&group.current)),
            subscriptions: Cow::Borrowed(&group.subscriptions),
            entries,
        }
    }

    pub(super) fn add(&mut self, entry: ConsumerEntry) {
        match &entry {
            ConsumerEntry::Epoch(value) => self.epoch = value.unwrap_or_default(),
            ConsumerEntry::Member(id, value) => {
                self.subscriptions.to_mut().replace(self.members.get(id), value.as_ref());
                self.members.set(id, value.clone());
            }
            ConsumerEntry::TargetEpoch(value) => self.assignment_epoch = value.unwrap_or_default(),
            ConsumerEntry::Target(id, value) => self.targets.set(id, value.clone()),
            ConsumerEntry::Current(id, value) => self.current.set(id, value.clone()),
            ConsumerEntry::Pattern(pattern, value) => {
                self.subscriptions.to_mut().set_pattern(pattern, value.as_ref());
            }
        }
        self.entries.push(entry);
    }

    /// Returns a member's current assignment, which is empty for a new member.
    pub(super) fn current(&self, id: &MemberId) -> Current {
        self.current.get(id).cloned().unwrap_or_default()
    }

    /// Returns the member that had this instance id before the input.
    pub(super) fn holder(&self, instance: &InstanceId) -> Option<&'a MemberId> {
        self.before.holder(instance)
    }

    /// Returns whether each entry fits into a record.
    pub(super) fn fits(&self, record_bytes_max: usize) -> bool {
        self.entries
            .iter()
            .all(|entry| entry.size_max() + RECORD_OVERHEAD_BYTES <= record_bytes_max)
    }

    /// Returns the entries as records. The group epoch comes first, so the assignment is recomputed
    /// even if only some records reach the disk.
    pub(super) fn into_records(mut self, group: &GroupId) -> impl Iterator<Item = Record> {
        self.entries.sort_by_key(|entry| !matches!(entry, ConsumerEntry::Epoch(_)));
        self.entries
            .into_iter()
            .map(|entry| Record::Consumer { group: group.clone(), entry: entry.into() })
    }

    /// Removes members, and the patterns that only they used.
    pub(super) fn remove(&mut self, ids: &[MemberId]) {
        for entry in ids.iter().flat_map(member_tombstones) {
            self.add(entry);
        }
        self.forget_patterns();
    }

    /// Removes the patterns that no member uses.
    pub(super) fn forget_patterns(&mut self) {
        for pattern in self.subscriptions.unused_patterns() {
            self.add(ConsumerEntry::Pattern(pattern, None));
        }
    }

    /// Bumps the group epoch if the group or its subscribed topics have changed. Returns whether it
    /// did.
    pub(super) fn bump_epoch(&mut self, has_changed: bool, image: Option<&Image>) -> bool {
        let GroupEpoch { epoch, topics: before } = self.epoch;
        let topics = image.map_or(0, |image| self.subscriptions.fingerprint(image));
        let bumps = has_changed || topics != before;
        if bumps {
            self.add(ConsumerEntry::Epoch(Some(GroupEpoch { epoch: epoch + 1, topics })));
        }
        bumps
    }

    /// Computes the targets for the current group epoch, if they are missing. Returns whether it
    /// did.
    pub(super) fn assign(&mut self, image: &Image, default: &str) -> bool {
        let epoch = self.epoch.epoch;
        if epoch == self.assignment_epoch {
            return false;
        }
        for (id, target) in targets(&self.before.after(&self.entries), image, default) {
            if self.targets.get(&id) != Some(&target) {
                self.add(ConsumerEntry::Target(id, Some(target)));
            }
        }
        self.add(ConsumerEntry::TargetEpoch(Some(epoch)));
        true
    }

    /// Moves a member one step towards its target.
    pub(super) fn reconcile(&mut self, id: &MemberId, owned: Option<&PartitionSet>) {
        let current = self.current(id);
        let members = self.members.len();
        if reconcile::keeps_epoch(&self.members[id], &current, self.targets.get(id), members) {
            return;
        }
        let nothing = PartitionSet::new();
        let target = self.targets.get(id).unwrap_or(&nothing);
        let goal = Goal { epoch: self.assignment_epoch, target };
        // An input may remove another member, but changes its partitions in no other way.
        let is_taken = |partition: &TopicIdPartition| {
            let mut owners = self.before.owners(*partition);
            owners.any(|owner| owner != id && self.current.contains_key(owner))
        };
        if let Some(next) = reconcile::next(&current, goal, owned, is_taken) {
            debug_assert!(
                next.assigned.keys().all(|partition| {
                    current.assigned.contains_key(partition) || !is_taken(partition)
                }),
                "member {id} gets a partition that another member owns"
            );
            self.add(ConsumerEntry::Current(id.clone(), Some(next)));
        }
    }
}

/// The bytes that a record needs in addition to its [`ConsumerEntry`], for the group id and the
/// enclosing batch.
pub(super) const RECORD_OVERHEAD_BYTES: usize = 512;

fn targets(group: &ConsumerGroup, image: &Image, default: &str) -> Vec<(MemberId, PartitionSet)> {
    let all = &group.subscriptions;
    let distinct_subscriptions: BTreeMap<SubscriptionKey, BTreeSet<TopicId>> = all
        .distinct()
        .map(|key| (key.clone(), all.topics_of(key, image).map(|topic| topic.id).collect()))
        .collect();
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
    let assignments =
        assignor(group, default).1(&subscribers, &topic_racks.collect::<TopicRacks>());
    group.members.keys().cloned().zip(assignments).collect()
}

/// Returns the assignor that most members prefer. The default is used if there is a tie, or no
/// preference.
pub(super) fn assignor(group: &ConsumerGroup, default: &str) -> (&'static str, Assignor) {
    let votes = |name: &str| {
        let voters = group.members.values().filter_map(|member| member.assignor.as_deref());
        voters.filter(|vote| *vote == name).count()
    };
    let by_votes = ASSIGNORS.iter().max_by_key(|(name, _)| (votes(name), *name == default));
    *by_votes.expect("there are assignors")
}
