//! The trash in an image: deleted topics that can still be undeleted.
//!
//! A topic keeps its replicas, its ISR and its settings there, but nothing else sees it, and its
//! name is free.

use std::ops::Bound;
use std::sync::Arc;

use protocol::ids::{LeaderEpoch, ProducerId, TimestampMs, TopicId, TopicName};

use super::{ConfigValues, History, Image, Topic};
use crate::metadata::ConfigResource;
use crate::metadata::codec::structs;
use crate::metadata::map::ChunkedMap;
use crate::metadata::record::{
    ConfigRecord, MissedMarkerRecord, PurgedTopicRecord, Record, RestoreTopicRecord,
    RestoredTopicRecord, TrashStateRecord, TrashTopicRecord,
};

/// The number of purged topics that are remembered, for the brokers that were down meanwhile.
const PURGED_MAX: u64 = 100_000;

/// The deleted topics, and the history of those that have returned or were purged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Trash {
    deleted: ChunkedMap<TopicId, Arc<TrashedTopic>>,
    restored: ChunkedMap<TopicId, Restored>,
    histories: ChunkedMap<TopicId, History>,
    /// The names in those histories.
    former_names: ChunkedMap<(TopicName, TopicId), ()>,
    /// The last topics that were erased permanently, each with its number.
    purged: ChunkedMap<TopicId, u64>,
    /// The same, by number.
    purges: ChunkedMap<u64, TopicId>,
}

/// A deleted topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrashedTopic {
    /// The topic as it was.
    pub topic: Arc<Topic>,
    /// Its settings.
    pub config: Arc<ConfigValues>,
    /// The time of the deletion, which also identifies it.
    pub deleted_at: TimestampMs,
}

/// The last deletion of a topic that has returned from the trash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    /// Its name before the deletion.
    pub former_name: TopicName,
    /// The number of partitions that it had then.
    pub partitions: i32,
    /// The time of the deletion.
    pub deleted_at: TimestampMs,
    /// The time of its return.
    pub restored_at: TimestampMs,
}

structs! {
    Restored { former_name, partitions, deleted_at, restored_at }
}

impl Trash {
    /// The prefix of the names under which groups keep their offsets in deleted topics. No topic
    /// may have such a name.
    pub const PREFIX: &str = "__deleted.";

    /// Returns the name under which groups keep their offsets in a deleted topic.
    pub fn hidden_name(id: TopicId) -> TopicName {
        TopicName::new(&format!("{}{id}", Self::PREFIX)).expect("an id has only legal characters")
    }

    /// Returns a deleted topic.
    pub fn get(&self, id: TopicId) -> Option<&Arc<TrashedTopic>> {
        self.deleted.get(&id)
    }

    /// Returns the deleted topics, oldest deletion first.
    pub fn oldest_first(&self) -> Vec<&Arc<TrashedTopic>> {
        let mut all: Vec<_> = self.deleted.values().collect();
        all.sort_by_key(|trashed| trashed.deleted_at);
        all
    }

    /// Returns whether no topic is in the trash.
    pub fn is_empty(&self) -> bool {
        self.deleted.is_empty()
    }

    /// Returns the history of a topic that exists, if it has been in the trash.
    pub fn restored(&self, id: TopicId) -> Option<&Restored> {
        self.restored.get(&id)
    }

    /// Returns all topics that exist, and have been in the trash.
    pub fn all_restored(&self) -> impl Iterator<Item = (TopicId, &Restored)> {
        self.restored.iter().map(|(id, restored)| (*id, restored))
    }

    /// Returns the time of the last deletion of a topic that is in the trash, or has returned from
    /// it.
    pub fn deleted_at(&self, id: TopicId) -> Option<TimestampMs> {
        self.get(id)
            .map(|trashed| trashed.deleted_at)
            .or_else(|| Some(self.restored(id)?.deleted_at))
    }

    /// Returns the history of a topic that is in the trash, or has returned from it.
    pub fn history(&self, id: TopicId) -> Option<&History> {
        self.histories.get(&id)
    }

    /// Returns the time from which `topic.delete.delay.ms` counts.
    pub fn kept_from(&self, trashed: &TrashedTopic) -> TimestampMs {
        let corrected_deleted_at =
            self.history(trashed.topic.id).and_then(|history| history.state.corrected_deleted_at);
        corrected_deleted_at.unwrap_or(trashed.deleted_at)
    }

    /// Returns whether a topic is known to be erased permanently. The metadata also lacks a topic
    /// if it has been lost.
    pub fn is_purged(&self, id: TopicId) -> bool {
        self.purged.get(&id).is_some()
    }

    /// Returns the number of the last purge, or 0.
    pub fn last_purge(&self) -> u64 {
        self.purges.last_below(&Bound::Unbounded).map_or(0, |(number, _)| *number)
    }

    /// Returns the topics that have entered or left the trash since `old`, or have passed through
    /// it.
    pub fn changed_since(&self, old: &Self) -> Vec<TopicId> {
        use crate::metadata::Change::{Added, Changed, Removed};
        let deleted = self.deleted.changes(&old.deleted, Arc::ptr_eq).into_iter();
        let deleted = deleted.map(|(Added(id, _) | Changed(id, ..) | Removed(id, _))| *id);
        let restored = self.restored.changes(&old.restored, Restored::eq).into_iter();
        let restored = restored.map(|(Added(id, _) | Changed(id, ..) | Removed(id, _))| *id);
        let mut ids: Vec<_> = deleted.chain(restored).collect();
        ids.sort_unstable();
        ids.dedup();
        ids
    }

    /// Returns whether the topic was in the trash.
    pub(super) fn forget(&mut self, id: TopicId) -> bool {
        for name in self.histories.remove(&id).into_iter().flat_map(|history| history.state.names) {
            self.former_names.remove(&(name, id));
        }
        self.restored.remove(&id);
        self.deleted.remove(&id).is_some()
    }

    pub(super) fn record_purged(&mut self, &PurgedTopicRecord { number, id }: &PurgedTopicRecord) {
        self.forget_purge(id);
        self.purged.insert(id, number);
        self.purges.insert(number, id);
        if let Some(oldest) = self.purges.get(&number.saturating_sub(PURGED_MAX)) {
            self.forget_purge(*oldest);
        }
    }

    /// Forgets that a topic was purged. A link may create it again with the same id.
    pub(super) fn forget_purge(&mut self, id: TopicId) {
        if let Some(number) = self.purged.remove(&id) {
            self.purges.remove(&number);
        }
    }

    pub(super) fn set_state(&mut self, TrashStateRecord { id, state }: &TrashStateRecord) {
        let mut history = self.histories.remove(id).unwrap_or_default();
        for name in &history.state.names {
            self.former_names.remove(&(name.clone(), *id));
        }
        for name in &state.names {
            self.former_names.insert((name.clone(), *id), ());
        }
        history.set_state(state.clone());
        self.histories.insert(*id, history);
    }

    pub(super) fn record_marker(&mut self, record: &MissedMarkerRecord) {
        let history = self.histories.get_mut(&record.id).expect("the topic has a history");
        history.markers.insert((record.marker.producer, record.epoch), record.marker.clone());
    }

    pub(super) fn record_restored(&mut self, record: &RestoredTopicRecord) {
        self.restored.insert(record.id, record.restored.clone());
    }

    /// Creates and deletes each topic. This must precede the topics that exist, which may have the
    /// same names.
    pub(super) fn list_deleted(&self, records: &mut Vec<Record>) {
        for (id, trashed) in self.deleted.iter() {
            trashed.topic.list(records);
            records.extend(settings(&trashed.topic.name, &trashed.config).map(Record::from));
            records.push(TrashTopicRecord { id: *id, deleted_at: trashed.deleted_at }.into());
        }
    }

    pub(super) fn list_restored(&self, records: &mut Vec<Record>) {
        let to_record = |(id, restored): (TopicId, &Restored)| {
            RestoredTopicRecord { id, restored: restored.clone() }.into()
        };
        records.extend(self.all_restored().map(to_record));
        for (&id, history) in self.histories.iter() {
            records.push(TrashStateRecord { id, state: history.state.clone() }.into());
            for (&(_, epoch), marker) in history.markers.iter() {
                records.push(MissedMarkerRecord { id, epoch, marker: marker.clone() }.into());
            }
        }
        let purged = self.purges.iter().map(|(&number, &id)| PurgedTopicRecord { number, id });
        records.extend(purged.map(Record::from));
    }
}

impl Image {
    /// Returns the topics whose histories need the marker of a producer's transaction, which names
    /// the topic `name`. Each comes with the epoch of its last deletion.
    pub fn lacking_marker(
        &self,
        name: &TopicName,
        producer: ProducerId,
    ) -> impl Iterator<Item = (TopicId, LeaderEpoch)> {
        let first = (name.clone(), TopicId::ZERO);
        let named = self.trash.former_names.iter_from(&first).map(|(key, ())| key);
        let ids = Vec::from_iter(named.take_while(|(former, _)| former == name).map(|(_, id)| *id));
        ids.into_iter().filter_map(move |id| {
            let history = self.trash.history(id)?;
            let live = self.topics.by_id(id);
            let lacks = history.lacks_marker(producer, live.map(|topic| &topic.name));
            lacks.then_some((id, history.state.epoch))
        })
    }

    /// Erases a topic permanently, whether or not it is in the trash.
    pub(super) fn purge_topic(&mut self, id: TopicId) {
        if !self.trash.forget(id) {
            self.remove_topic(id);
        }
        self.remote.forget_topic(id);
        self.trash.record_purged(&PurgedTopicRecord { number: self.trash.last_purge() + 1, id });
    }

    pub(super) fn trash_topic(&mut self, record: &TrashTopicRecord) {
        let name = &self.topics.by_id(record.id).expect("only existing topics are deleted").name;
        let config = self.configs.of_topic(name).cloned().unwrap_or_default();
        let topic = self.remove_topic(record.id);
        self.trash.restored.remove(&record.id);
        self.trash.deleted.insert(
            record.id,
            Arc::new(TrashedTopic { topic, config, deleted_at: record.deleted_at }),
        );
    }

    pub(super) fn restore_topic(&mut self, record: &RestoreTopicRecord) {
        let RestoreTopicRecord { id, name, restored_at } = record.clone();
        let trashed = self.trash.deleted.remove(&id).expect("only deleted topics are restored");
        let mut topic = Topic { name: name.clone(), ..Topic::clone(&trashed.topic) };
        let epoch = self.trash.history(id).map_or(LeaderEpoch(0), |history| history.state.epoch);
        for partition in topic.partitions.iter_mut().map(Arc::make_mut) {
            partition.leader = None;
            partition.successor = None;
            partition.leader_epoch = LeaderEpoch(partition.leader_epoch.get() + 1).max(epoch);
            partition.partition_epoch += 1;
        }
        let mut records = Vec::new();
        topic.list(&mut records);
        records.extend(settings(&name, &trashed.config).map(Record::from));
        for record in records.iter() {
            self.fold(record);
        }
        let former_name = trashed.topic.name.clone();
        let partitions = topic.partitions.len() as i32;
        self.trash.restored.insert(
            id,
            Restored { former_name, partitions, deleted_at: trashed.deleted_at, restored_at },
        );
    }
}

fn settings(topic: &TopicName, values: &ConfigValues) -> impl Iterator<Item = ConfigRecord> {
    let resource = ConfigResource::topic(topic);
    values.iter().map(move |(key, value)| ConfigRecord {
        resource: resource.clone(),
        key: key.clone(),
        value: Some(value.clone()),
    })
}
