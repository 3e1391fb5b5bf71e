//! The stored state, which is built from the records. It is the only state that survives a restart
//! or a change of coordinator.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::control::Outcome;
use protocol::ids::{PartitionIndex, ProducerEpoch, ProducerId, TopicName};

use super::consumer::ConsumerGroup;
use super::ids::GroupId;
use super::multi_map::MultiMap;
use super::records::{CommittedOffset, GroupMetadata, Record};
use super::roster::Roster;
use super::share::ShareGroup;
use super::staged::Staged;
use super::streams::StreamsGroup;

/// The committed offsets of one group. They are boxed, because a B-tree that is filled in order
/// leaves half of its entries unused.
pub type Offsets = BTreeMap<TopicName, BTreeMap<PartitionIndex, Box<CommittedOffset>>>;

/// Every group of the partition, as its records describe it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stored {
    groups: BTreeMap<GroupId, StoredGroup>,
    /// The offsets that open transactions will commit.
    staged: Staged,
    /// The groups that have committed offsets in each topic.
    readers: MultiMap<TopicName, GroupId>,
}

/// One group, as its records describe it. It exists as long as there is metadata or an offset.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredGroup {
    /// The last durable generation. `None` for a "simple" group, which has offsets and never had
    /// members.
    pub metadata: Option<GroupMetadata>,
    /// Set if the members use the consumer protocol (KIP-848); then there is no metadata.
    pub consumer: Option<Box<ConsumerGroup>>,
    pub(super) share: Option<Box<ShareGroup>>,
    pub(super) streams: Option<Box<StreamsGroup>>,
    /// The committed offsets. Every topic in the map has at least one.
    pub offsets: Offsets,
}

impl Stored {
    /// Returns the group, if there is any record of it.
    pub fn group(&self, group: &GroupId) -> Option<&StoredGroup> {
        self.groups.get(group)
    }

    /// Returns the group, if it uses the consumer protocol.
    pub(super) fn consumer_group(&self, group: &GroupId) -> Option<&ConsumerGroup> {
        self.group(group)?.consumer.as_deref()
    }

    /// Returns all groups, sorted by name.
    pub fn groups(&self) -> impl Iterator<Item = (&GroupId, &StoredGroup)> {
        self.groups.iter()
    }

    /// Returns the groups that have committed offsets in a topic.
    pub(super) fn readers(&self, topic: &TopicName) -> impl Iterator<Item = &GroupId> {
        self.readers.get(topic.clone())
    }

    /// Applies one record. Any record is accepted in any order, because compaction may have removed
    /// others.
    pub(super) fn apply(&mut self, record: &Record) {
        match record {
            Record::Group { group, value } => {
                self.change(group, |group| group.metadata.clone_from(value));
            }
            Record::Consumer { group, entry } => self.change(group, |group| {
                let consumer = group.consumer.get_or_insert_default();
                if !consumer.apply(entry) {
                    group.consumer = None;
                }
            }),
            Record::Share(group, entry) => {
                self.change(group, |group| Roster::apply_to(&mut group.share, entry))
            }
            Record::Streams(group, entry) => {
                self.change(group, |group| Roster::apply_to(&mut group.streams, entry))
            }
            Record::Offset { group, topic, partition, value } => {
                // Offsets that were staged earlier must not override this one.
                self.staged.supersede(&(group.clone(), topic.clone(), *partition), u64::MAX);
                self.set_offset(group, topic, *partition, value.as_ref());
            }
            Record::Staged { producer, group, topic, partition, value } => {
                let position = (group.clone(), topic.clone(), *partition);
                self.staged.add(*producer, position, value.clone());
            }
            Record::Ended { producer, marker } => {
                let staged = self.staged.end(producer.id);
                let is_commit = marker.outcome == Outcome::Commit;
                for (position, value) in staged.into_iter().filter(|_| is_commit) {
                    self.staged.supersede(&position, value.number);
                    let (group, topic, partition) = position;
                    self.set_offset(&group, &topic, partition, Some(&value.offset));
                }
            }
        }
    }

    fn change(&mut self, id: &GroupId, change: impl FnOnce(&mut StoredGroup)) {
        let group = self.groups.entry(id.clone()).or_default();
        change(group);
        if *group == StoredGroup::default() {
            self.groups.remove(id);
        }
    }

    fn set_offset(
        &mut self,
        group: &GroupId,
        topic: &TopicName,
        partition: PartitionIndex,
        value: Option<&CommittedOffset>,
    ) {
        let mut had_topic = false;
        let mut has_topic = false;
        self.change(group, |group| {
            had_topic = group.offsets.contains_key(topic);
            match value {
                Some(value) => {
                    let partitions = group.offsets.entry(topic.clone()).or_default();
                    let mut offset = Box::new(value.clone());
                    if offset.metadata.is_empty() {
                        // The default needs no allocation of its own.
                        offset.metadata = Arc::default();
                    }
                    partitions.insert(partition, offset);
                }
                None => group.forget(topic, partition),
            }
            has_topic = group.offsets.contains_key(topic);
        });
        if had_topic != has_topic {
            let key = |is_there: bool| is_there.then(|| topic.clone());
            self.readers.replace(group, key(had_topic), key(has_topic));
        }
    }

    /// Returns whether a transaction may change the group's offset in this partition.
    pub fn is_staged(&self, group: &GroupId, topic: &TopicName, partition: PartitionIndex) -> bool {
        self.staged.waiting(group, topic, partition).is_some()
    }

    /// Returns whether a transaction of another producer has staged the group's offset in this
    /// partition, and this one has not.
    pub(super) fn is_staged_by_others(
        &self,
        (group, topic, partition): (&GroupId, &TopicName, PartitionIndex),
        producer: ProducerId,
    ) -> bool {
        self.staged
            .waiting(group, topic, partition)
            .is_some_and(|by_producer| !by_producer.contains_key(&producer))
    }

    /// Returns the partitions in which transactions may change offsets.
    pub(super) fn staged(&self) -> impl Iterator<Item = (&GroupId, &TopicName, PartitionIndex)> {
        self.staged.positions()
    }

    /// Returns the offsets that transactions may commit for the group.
    pub(super) fn staged_in<'a>(
        &'a self,
        group: &GroupId,
    ) -> impl Iterator<Item = &'a CommittedOffset> + use<'a> {
        self.staged.of_group(group)
    }

    /// Returns the group of each offset that the producer's open transaction has staged.
    pub(super) fn staged_groups(&self, producer: ProducerId) -> impl Iterator<Item = &GroupId> {
        self.staged.groups_of(producer)
    }

    /// Returns the epoch of the producer's open transaction, if the transaction has staged offsets.
    pub fn staged_under(&self, producer: ProducerId) -> Option<ProducerEpoch> {
        self.staged.epoch(producer)
    }

    /// Returns whether a transaction may change any offset of the group.
    pub fn has_staged(&self, group: &GroupId) -> bool {
        self.staged.has_group(group)
    }
}

impl StoredGroup {
    /// Returns the committed offset for a partition.
    pub fn offset(&self, topic: &TopicName, partition: PartitionIndex) -> Option<&CommittedOffset> {
        self.offsets.get(topic)?.get(&partition).map(Box::as_ref)
    }

    /// Returns whether the last durable generation had members.
    pub fn has_members(&self) -> bool {
        self.metadata.as_ref().is_some_and(|metadata| !metadata.members.is_empty())
    }

    /// Returns whether there are members that use the consumer protocol.
    pub fn has_consumers(&self) -> bool {
        self.consumer.as_ref().is_some_and(|group| !group.members.is_empty())
    }

    /// Returns whether it is a share group or a streams group with members.
    pub fn has_roster_members(&self) -> bool {
        self.share().is_some_and(|roster| !roster.members.is_empty())
            || self.streams().is_some_and(|roster| !roster.members.is_empty())
    }

    fn forget(&mut self, topic: &TopicName, partition: PartitionIndex) {
        let Some(partitions) = self.offsets.get_mut(topic) else { return };
        partitions.remove(&partition);
        if partitions.is_empty() {
            self.offsets.remove(topic);
        }
    }
}
