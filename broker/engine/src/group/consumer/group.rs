//! A group of the consumer protocol, as its records describe it.

use std::collections::{BTreeMap, BTreeSet};

use super::reconcile::keeps_epoch;
use super::subscriptions::Subscriptions;
use super::{ConsumerGroupState, PartitionSet, STATIC_LEAVE_EPOCH, TopicIdPartition};
use crate::group::ids::{InstanceId, MemberId};
use crate::group::multi_map::MultiMap;
use crate::group::overlay::put;
use crate::group::records::{ConsumerEntry, Current, GroupEpoch, Subscription};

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
    /// The distinct subscriptions of the members, with the topics that match their patterns.
    pub(in crate::group) subscriptions: Subscriptions,
    /// The static members, by instance id.
    instances: MultiMap<InstanceId, MemberId>,
    /// The member that owns each partition, or has not revoked it yet.
    owners: MultiMap<TopicIdPartition, MemberId>,
    /// The number of members that use the classic protocol.
    classic_count: usize,
}

impl ConsumerGroup {
    /// Applies one entry, and keeps the indexes up to date. Returns whether anything is left of the
    /// group.
    pub(in crate::group) fn apply(&mut self, entry: &ConsumerEntry) -> bool {
        match entry {
            ConsumerEntry::Epoch(value) => self.epoch = value.unwrap_or_default(),
            ConsumerEntry::Member(id, value) => self.set_member(id, value.as_ref()),
            ConsumerEntry::TargetEpoch(value) => self.assignment_epoch = value.unwrap_or_default(),
            ConsumerEntry::Target(id, value) => put(&mut self.targets, id, value.clone()),
            ConsumerEntry::Current(id, value) => {
                let old = self.current.get(id).into_iter().flat_map(Current::held);
                self.owners.replace(id, old, value.iter().flat_map(Current::held));
                put(&mut self.current, id, value.clone());
            }
            ConsumerEntry::Pattern(pattern, value) => {
                self.subscriptions.set_pattern(pattern, value.as_ref());
            }
        }
        *self != Self::default()
    }

    fn set_member(&mut self, id: &MemberId, new: Option<&Subscription>) {
        let new = new.map(|member| self.subscriptions.shared(member));
        let old = self.members.get(id);
        let instance = |member: Option<&Subscription>| {
            member.and_then(|subscription| subscription.instance_id.clone())
        };
        let classic = |member: Option<&Subscription>| {
            usize::from(member.is_some_and(|subscription| subscription.classic.is_some()))
        };
        self.subscriptions.replace(old, new.as_ref());
        self.instances.replace(id, instance(old), instance(new.as_ref()));
        self.classic_count = self.classic_count + classic(new.as_ref()) - classic(old);
        put(&mut self.members, id, new);
    }

    /// Returns a copy of the group with these entries applied.
    pub(super) fn after(&self, entries: &[ConsumerEntry]) -> Self {
        let mut copy = self.clone();
        for entry in entries {
            copy.apply(entry);
        }
        copy
    }

    /// Returns the state of the group.
    pub fn state(&self) -> ConsumerGroupState {
        let is_reconciled = |(id, member): (&MemberId, &Subscription)| {
            let Some(current) = self.current.get(id) else { return false };
            let target = self.targets.get(id);
            if current.epoch != self.assignment_epoch {
                return keeps_epoch(member, current, target, self.members.len());
            }
            current.revoking.is_empty()
                && current.assigned.len() == target.map_or(0, PartitionSet::len)
        };
        match () {
            () if self.members.is_empty() => ConsumerGroupState::Empty,
            () if self.epoch.epoch > self.assignment_epoch => ConsumerGroupState::Assigning,
            () if !self.members.iter().all(is_reconciled) => ConsumerGroupState::Reconciling,
            () => ConsumerGroupState::Stable,
        }
    }

    /// Returns a member's current assignment, which is empty for a new member.
    pub(super) fn current(&self, id: &MemberId) -> Current {
        self.current.get(id).cloned().unwrap_or_default()
    }

    /// Returns the member with this instance id.
    pub(super) fn holder(&self, instance: &InstanceId) -> Option<&MemberId> {
        self.instances.get(instance.clone()).next()
    }

    /// Returns the members that own a partition, or have not revoked it yet. In a valid group,
    /// there is at most one.
    pub(super) fn owners(&self, partition: TopicIdPartition) -> impl Iterator<Item = &MemberId> {
        self.owners.get(partition)
    }

    /// Returns whether all members use the classic protocol.
    pub(super) fn is_all_classic(&self) -> bool {
        self.classic_count == self.members.len()
    }

    /// Returns the tombstones of all the group's records.
    pub(in crate::group) fn tombstones(&self) -> Vec<ConsumerEntry> {
        let members = self.members.keys().chain(self.targets.keys()).chain(self.current.keys());
        let members: BTreeSet<_> = members.collect();
        let mut entries: Vec<_> = members.into_iter().flat_map(member_tombstones).collect();
        let patterns = self.subscriptions.patterns.keys();
        entries.extend(patterns.map(|pattern| ConsumerEntry::Pattern(pattern.clone(), None)));
        entries.extend([ConsumerEntry::TargetEpoch(None), ConsumerEntry::Epoch(None)]);
        entries
    }

    /// Checks the invariants that hold between inputs. The error names the one that is violated.
    pub(in crate::group) fn check(&self) -> Result<(), String> {
        let mut taken = BTreeSet::new();
        for (id, current) in &self.current {
            if let Some(partition) = current.held().find(|partition| !taken.insert(*partition)) {
                return Err(format!("{partition:?} is assigned to {id} and to another member"));
            }
            if current.epoch > self.epoch.epoch || current.epoch < STATIC_LEAVE_EPOCH {
                return Err(format!("{id} has the invalid epoch {}", current.epoch));
            }
        }
        let is_indexed = |(id, current): (&MemberId, &Current)| {
            current.held().all(|partition| self.owners(partition).eq([id]))
        };
        if self.owners.len() != taken.len() || !self.current.iter().all(is_indexed) {
            return Err("the index of owners differs from the assignments".into());
        }
        // Until all new targets are written, some of them are outdated.
        if self.epoch.epoch != self.assignment_epoch {
            return Ok(());
        }
        let mut targeted = BTreeSet::new();
        let duplicate =
            self.targets.values().flatten().find(|partition| !targeted.insert(**partition));
        duplicate.map_or(Ok(()), |partition| {
            Err(format!("{partition:?} is in the targets of two members"))
        })
    }
}

/// Returns the tombstones of a member.
pub(super) fn member_tombstones(id: &MemberId) -> [ConsumerEntry; 3] {
    [
        ConsumerEntry::Current(id.clone(), None),
        ConsumerEntry::Target(id.clone(), None),
        ConsumerEntry::Member(id.clone(), None),
    ]
}
