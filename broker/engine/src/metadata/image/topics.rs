//! The topics in an image, with their partitions.
//!
//! A topic is stored once, under its name; a second map translates its id to that name. Partitions
//! are numbered from 0 without a gap, so a topic stores them as a list.

use std::ops::Deref;
use std::sync::Arc;

use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, TopicId, TopicName};

use super::state_index::{Anomaly, PartitionStateIndex};
use crate::metadata::Reassignment;
use crate::metadata::TopicRef;
use crate::metadata::map::{Change, ChunkedMap};
use crate::metadata::record::{
    HandoverRecord, PartitionChangeRecord, PartitionRecord, Record, TopicRecord,
};

/// The number of leader epochs that a cluster skips after it has lost metadata. With a reused
/// epoch, a replica or a client that has survived would not notice that its log has diverged from
/// the leader's.
const LEADER_EPOCHS_SKIPPED: i32 = 100_000;

/// All topics, by name and by id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topics {
    by_name: ChunkedMap<TopicName, Arc<Topic>>,
    names: ChunkedMap<TopicId, TopicName>,
    /// The topics with a dot in their names, by their names in metrics.
    dotted: ChunkedMap<(Arc<str>, TopicId), ()>,
    partitions: usize,
    state_index: PartitionStateIndex,
}

impl Topics {
    /// Returns the topic with this name.
    pub fn by_name(&self, name: &str) -> Option<&Arc<Topic>> {
        self.by_name.get(name)
    }

    /// Returns the topic with this id.
    pub fn by_id(&self, id: TopicId) -> Option<&Arc<Topic>> {
        self.by_name(self.names.get(&id)?)
    }

    /// Returns the topic with this name or id.
    pub fn get(&self, topic: &TopicRef<impl Deref<Target = str>>) -> Option<&Arc<Topic>> {
        match topic {
            TopicRef::Name(name) => self.by_name(name),
            TopicRef::Id(id) => self.by_id(*id),
        }
    }

    /// Returns all topics, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.by_name.values()
    }

    /// Returns the topics starting at this name, sorted by name. Used for paginated responses.
    pub fn iter_from(&self, name: &str) -> impl Iterator<Item = &Arc<Topic>> {
        self.by_name.iter_from(name).map(|(_, topic)| topic)
    }

    /// Returns a topic whose name differs from `name` at most in dots and underscores.
    pub fn colliding_with(&self, name: &str) -> Option<&TopicName> {
        let first = (name_in_metrics(name), TopicId::ZERO);
        let next = self.dotted.iter_from(&first).next().map(|(key, ())| key);
        let dotted = next.filter(|key| key.0 == first.0).and_then(|key| self.by_id(key.1));
        dotted.or_else(|| self.by_name(&first.0)).map(|topic| &topic.name)
    }

    /// Returns the number of topics.
    pub fn len(&self) -> usize {
        self.by_name.len()
    }

    /// Returns whether `self` and `other` have the same topics, regardless of the partitions.
    pub fn has_same_topics(&self, other: &Self) -> bool {
        self.names == other.names
    }

    /// Returns the names of the topics that only one of `self` and `old` has. A topic that was
    /// restored under a new name has two.
    pub fn names_changed_since<'a>(&'a self, old: &'a Self) -> Vec<&'a TopicName> {
        let mut names = Vec::new();
        for change in self.names.changes(&old.names, |was, is| was == is) {
            match change {
                Change::Added(_, name) | Change::Removed(_, name) => names.push(name),
                Change::Changed(_, was, is) => names.extend([was, is]),
            }
        }
        names
    }

    /// Returns whether there are no topics.
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// Returns the number of partitions of all topics.
    pub fn partition_count(&self) -> usize {
        self.partitions
    }

    /// Returns the index over all partitions.
    pub fn state_index(&self) -> &PartitionStateIndex {
        &self.state_index
    }

    /// Returns the partitions with an anomaly, sorted by topic and index. It scans no others.
    pub fn with_anomaly(
        &self,
        anomaly: Anomaly,
    ) -> impl Iterator<Item = (&Topic, PartitionIndex, &Partition)> {
        self.state_index.with(anomaly).filter_map(|(name, index)| {
            let topic = self.by_name(name)?;
            Some((&**topic, index, &**topic.partition(index)?))
        })
    }

    pub(in crate::metadata) fn map(&self) -> &ChunkedMap<TopicName, Arc<Topic>> {
        &self.by_name
    }

    pub(super) fn add(&mut self, record: &TopicRecord) {
        let partitions = Vec::with_capacity(1);
        let topic = Topic { id: record.id, name: record.name.clone(), partitions };
        let before = self.by_name.insert(record.name.clone(), Arc::new(topic));
        assert!(before.is_none(), "topic {} is added twice", record.name);
        let before = self.names.insert(record.id, record.name.clone());
        assert!(before.is_none(), "topic id {} is assigned twice", record.id);
        if record.name.as_str().contains('.') {
            self.dotted.insert((name_in_metrics(record.name.as_str()), record.id), ());
        }
    }

    pub(super) fn remove(&mut self, id: TopicId) -> Arc<Topic> {
        let name = self.names.remove(&id).expect("only existing topics are removed");
        let topic = self.by_name.remove(&name).expect("every topic id maps to a topic");
        self.dotted.remove(&(name_in_metrics(name.as_str()), id));
        self.partitions -= topic.partitions.len();
        for (index, partition) in topic.numbered() {
            self.state_index.remove(&name, index, partition);
        }
        topic
    }

    pub(super) fn add_partition(&mut self, record: &PartitionRecord) {
        let (topic, state_index) = self.topic_mut(record.topic_id);
        assert_eq!(
            record.partition.get() as usize,
            topic.partitions.len(),
            "partitions of topic {} are added in order",
            topic.name
        );
        let partition = Partition::new(record);
        state_index.add(&topic.name, record.partition, &partition);
        topic.partitions.push(Arc::new(partition));
        self.partitions += 1;
    }

    pub(super) fn change_partition(&mut self, record: &PartitionChangeRecord) {
        self.update(record.topic_id, record.partition, |partition| partition.change(record));
    }

    pub(super) fn set_successor(&mut self, record: &HandoverRecord) {
        self.update(record.topic_id, record.partition, |partition| {
            partition.successor = record.successor;
            partition.partition_epoch = record.partition_epoch;
        });
    }

    fn update(&mut self, id: TopicId, index: PartitionIndex, change: impl FnOnce(&mut Partition)) {
        let (topic, state_index) = self.topic_mut(id);
        let name = topic.name.clone();
        let partition = topic.partition_mut(index);
        state_index.remove(&name, index, partition);
        change(partition);
        state_index.add(&name, index, partition);
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        for topic in self.iter() {
            topic.list(records);
        }
    }

    /// Returns a topic, and the state index that must follow its changes.
    fn topic_mut(&mut self, id: TopicId) -> (&mut Topic, &mut PartitionStateIndex) {
        let name = self.names.get(&id).expect("records refer to existing topics");
        let topic = self.by_name.get_mut(name.as_str()).expect("every topic id maps to a topic");
        (Arc::make_mut(topic), &mut self.state_index)
    }
}

fn name_in_metrics(name: &str) -> Arc<str> {
    name.replace('.', "_").into()
}

/// A topic and its partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    /// The topic id. A topic that is recreated under the same name has a different id.
    pub id: TopicId,
    /// The name.
    pub name: TopicName,
    /// The partitions, starting with 0.
    pub partitions: Vec<Arc<Partition>>,
}

impl Topic {
    /// Returns the partition with this number.
    pub fn partition(&self, partition: PartitionIndex) -> Option<&Arc<Partition>> {
        self.partitions.get(usize::try_from(partition.get()).ok()?)
    }

    /// Returns the partitions with their numbers.
    pub fn numbered(&self) -> impl Iterator<Item = (PartitionIndex, &Arc<Partition>)> {
        (0..).map(PartitionIndex).zip(&self.partitions)
    }

    /// Returns the replication factor of the first partition, without replicas that are being
    /// removed.
    pub fn replication_factor(&self) -> usize {
        let target_replica_count =
            |one: &Arc<Partition>| one.replicas.len() - one.reassignment.removing.len();
        self.partitions.first().map_or(0, target_replica_count)
    }

    fn partition_mut(&mut self, partition: PartitionIndex) -> &mut Partition {
        let held = self.partitions.get_mut(partition.get() as usize);
        Arc::make_mut(held.expect("records refer to existing partitions"))
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        records.push(TopicRecord { id: self.id, name: self.name.clone() }.into());
        let partition_records =
            self.numbered().map(|(index, partition)| partition.record(self.id, index));
        records.extend(partition_records.map(Record::from));
        for (index, partition) in self.numbered() {
            if partition.successor.is_some() {
                records.push(Record::Handover(HandoverRecord {
                    topic_id: self.id,
                    partition: index,
                    partition_epoch: partition.partition_epoch,
                    successor: partition.successor,
                }));
            }
        }
    }
}

/// A partition, with its replicas and its leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    /// The brokers with a replica, the preferred leader first.
    pub replicas: Arc<[NodeId]>,
    /// The in-sync replicas.
    pub isr: Arc<[NodeId]>,
    /// The leader; `None` while no in-sync replica is alive.
    pub leader: Option<NodeId>,
    /// Increases with each change of the leadership.
    pub leader_epoch: LeaderEpoch,
    /// Increases with each change of the partition.
    pub partition_epoch: i32,
    /// The replicas that are not in sync, but may lead if no in-sync replica is left (KIP-966).
    pub eligible: Arc<[NodeId]>,
    /// The replicas that are being added or removed.
    pub reassignment: Reassignment,
    /// The follower to which the leader is handing the partition over, during a planned change.
    pub successor: Option<NodeId>,
}

impl Partition {
    /// Returns the number of replicas without those that are being added. It caps
    /// `min.insync.replicas`: otherwise a partition that gets more replicas could not be written to
    /// until they have caught up.
    pub fn original_replica_count(&self) -> usize {
        self.replicas.len().saturating_sub(self.reassignment.adding.len())
    }

    /// Returns a leader epoch above every one that lost metadata may have assigned.
    pub fn unused_epoch(&self) -> LeaderEpoch {
        self.epoch_after_jumps(1)
    }

    /// Returns the leader epoch after a number of jumps to an [unused](Self::unused_epoch) one.
    pub fn epoch_after_jumps(&self, jumps: u8) -> LeaderEpoch {
        let skipped = LEADER_EPOCHS_SKIPPED * i32::from(jumps);
        LeaderEpoch(self.leader_epoch.get().saturating_add(skipped))
    }

    /// Returns how often the leader epoch has jumped to an [unused](Self::unused_epoch) one. Enough
    /// ordinary elections count as a jump too.
    pub fn epoch_jumps(&self) -> i32 {
        self.leader_epoch.get() / LEADER_EPOCHS_SKIPPED
    }

    /// Returns the leader epoch without its [jumps](Self::epoch_jumps).
    pub fn epoch_without_jumps(&self) -> i32 {
        self.leader_epoch.get() % LEADER_EPOCHS_SKIPPED
    }

    /// Returns a record that only bumps the partition epoch. Callers override the fields that they
    /// change.
    pub fn next_change(&self, topic_id: TopicId, index: PartitionIndex) -> PartitionChangeRecord {
        PartitionChangeRecord {
            topic_id,
            partition: index,
            replicas: None,
            isr: None,
            leader: None,
            partition_epoch: self.partition_epoch + 1,
            eligible: None,
            reassignment: self.reassignment.clone(),
        }
    }

    fn new(record: &PartitionRecord) -> Self {
        // Equal lists share their memory.
        let isr = if record.isr == record.replicas { &record.replicas } else { &record.isr };
        Self {
            replicas: record.replicas.clone(),
            isr: isr.clone(),
            leader: record.leader,
            leader_epoch: record.leader_epoch,
            partition_epoch: record.partition_epoch,
            eligible: record.eligible.clone(),
            reassignment: record.reassignment.clone(),
            successor: None,
        }
    }

    fn change(&mut self, record: &PartitionChangeRecord) {
        if let Some(replicas) = &record.replicas {
            self.replicas = replicas.clone();
            self.successor = self.successor.filter(|id| replicas.contains(id));
        }
        if let Some(isr) = &record.isr {
            self.isr = isr.clone();
        }
        if let Some(change) = &record.leader {
            if change.leader != self.leader {
                self.successor = None;
            }
            self.leader = change.leader;
            self.leader_epoch = change.epoch;
        }
        if let Some(eligible) = &record.eligible {
            self.eligible = eligible.clone();
        }
        self.reassignment = record.reassignment.clone();
        self.partition_epoch = record.partition_epoch;
    }

    fn record(&self, topic_id: TopicId, partition: PartitionIndex) -> PartitionRecord {
        PartitionRecord {
            topic_id,
            partition,
            replicas: self.replicas.clone(),
            isr: self.isr.clone(),
            leader: self.leader,
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            eligible: self.eligible.clone(),
            reassignment: self.reassignment.clone(),
        }
    }
}
