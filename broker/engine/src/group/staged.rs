//! Staged offsets: those that open transactions will commit (KIP-98). They are not visible yet.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ids::{PartitionIndex, ProducerEpoch, ProducerId, TopicName};

use super::ids::GroupId;
use super::records::CommittedOffset;
use crate::machine::Producer;

/// The key of an offset: the group, the topic and the partition.
pub(super) type OffsetKey = (GroupId, TopicName, PartitionIndex);

/// All staged offsets. Every commit looks up the ones that it overrides, so they are indexed by
/// group to avoid a scan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Staged {
    /// By group, then by partition. No inner map is empty.
    groups: BTreeMap<GroupId, BTreeMap<(TopicName, PartitionIndex), ByProducer>>,
    /// The open transactions, and the partitions for which each has staged an offset.
    open: BTreeMap<ProducerId, Open>,
    /// The number of offsets staged so far.
    count: u64,
}

/// The staged offsets of one partition, by producer.
type ByProducer = BTreeMap<ProducerId, Value>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Open {
    epoch: ProducerEpoch,
    positions: BTreeSet<OffsetKey>,
}

/// A staged offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Value {
    /// The sequence number. If several staged offsets of one partition are committed, the one that
    /// was staged last wins.
    pub(super) number: u64,
    pub(super) offset: CommittedOffset,
}

impl Staged {
    /// Stages an offset.
    pub(super) fn add(&mut self, producer: Producer, position: OffsetKey, offset: CommittedOffset) {
        self.count += 1;
        let value = Value { number: self.count, offset };
        let (group, topic, partition) = position.clone();
        let partitions = self.groups.entry(group).or_default();
        partitions.entry((topic, partition)).or_default().insert(producer.id, value);
        let open = self.open.entry(producer.id).or_default();
        open.epoch = producer.epoch;
        open.positions.insert(position);
    }

    /// Ends a transaction. Returns the offsets that it has staged.
    pub(super) fn end(&mut self, producer: ProducerId) -> Vec<(OffsetKey, Value)> {
        let positions = self.open.remove(&producer).unwrap_or_default().positions;
        let value = |position| {
            let value = self.take(&position, producer);
            (position, value)
        };
        positions.into_iter().map(value).collect()
    }

    /// Drops the offsets of a partition that were staged with a sequence number below `number`.
    pub(super) fn supersede(&mut self, position: &OffsetKey, number: u64) {
        let waiting = self.waiting(&position.0, &position.1, position.2).into_iter().flatten();
        let earlier = waiting.filter(|(_, value)| value.number < number);
        let earlier: Vec<_> = earlier.map(|(producer, _)| *producer).collect();
        for producer in earlier {
            self.take(position, producer);
            let open = self.open.get_mut(&producer).expect("its transaction is open");
            open.positions.remove(position);
            if open.positions.is_empty() {
                self.open.remove(&producer);
            }
        }
    }

    fn take(&mut self, (group, topic, partition): &OffsetKey, producer: ProducerId) -> Value {
        const IS_THERE: &str = "every staged position of a transaction has a value";
        let partitions = self.groups.get_mut(group);
        let key = (topic.clone(), *partition);
        let partitions = partitions.expect(IS_THERE);
        let waiting = partitions.get_mut(&key).expect(IS_THERE);
        let value = waiting.remove(&producer).expect(IS_THERE);
        if waiting.is_empty() {
            partitions.remove(&key);
        }
        if partitions.is_empty() {
            self.groups.remove(group);
        }
        value
    }

    /// Returns the staged offsets of a partition.
    pub(super) fn waiting(
        &self,
        group: &GroupId,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Option<&ByProducer> {
        self.groups.get(group)?.get(&(topic.clone(), partition))
    }

    /// Returns the offsets that are staged for the group.
    pub(super) fn of_group<'a>(
        &'a self,
        group: &GroupId,
    ) -> impl Iterator<Item = &'a CommittedOffset> + use<'a> {
        let waiting = self.groups.get(group).into_iter().flat_map(BTreeMap::values);
        waiting.flat_map(BTreeMap::values).map(|value| &value.offset)
    }

    /// Returns whether any offset is staged for the group.
    pub(super) fn has_group(&self, group: &GroupId) -> bool {
        self.groups.contains_key(group)
    }

    /// Returns the group of each offset that the producer's open transaction has staged.
    pub(super) fn groups_of(&self, producer: ProducerId) -> impl Iterator<Item = &GroupId> {
        let positions = self.open.get(&producer).into_iter().flat_map(|open| &open.positions);
        positions.map(|(group, ..)| group)
    }

    /// Returns the epoch of the producer's open transaction, if the transaction has staged offsets.
    pub(super) fn epoch(&self, producer: ProducerId) -> Option<ProducerEpoch> {
        self.open.get(&producer).map(|open| open.epoch)
    }

    /// Returns all partitions with staged offsets.
    pub(super) fn positions(&self) -> impl Iterator<Item = (&GroupId, &TopicName, PartitionIndex)> {
        self.groups.iter().flat_map(|(group, partitions)| {
            partitions.keys().map(move |(topic, partition)| (group, topic, *partition))
        })
    }
}
