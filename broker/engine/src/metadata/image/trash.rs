//! The trash in an image: deleted topics that can still be undeleted.
//!
//! A topic keeps its replicas, its ISR and its settings there, but nothing else sees it, and its name is free.

use std::sync::Arc;

use protocol::ids::{LeaderEpoch, TimestampMs, TopicId, TopicName};

use super::{ConfigValues, Image, Topic};
use crate::metadata::ConfigResource;
use crate::metadata::codec::structs;
use crate::metadata::map::ChunkedMap;
use crate::metadata::record::{
    ConfigRecord, Record, RestoreTopicRecord, RestoredTopicRecord, TrashTopicRecord,
};

/// The time for which a restored topic loses no records to retention, so that an operator can raise its limits first.
const RETENTION_PAUSE_MS: i64 = 3_600_000;

/// The deleted topics, and the history of those that have returned.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Trash {
    deleted: ChunkedMap<TopicId, Arc<TrashedTopic>>,
    restored: ChunkedMap<TopicId, Restored>,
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
    /// The prefix of the names under which groups keep their offsets in deleted topics. No topic may have such a name.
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

    /// Returns the time of the last deletion of a topic that is in the trash, or has returned from it.
    pub fn deleted_at(&self, id: TopicId) -> Option<TimestampMs> {
        self.get(id).map(|it| it.deleted_at).or_else(|| Some(self.restored(id)?.deleted_at))
    }

    /// Returns whether a topic has returned so recently that retention must leave it alone.
    pub fn pauses_retention(&self, id: TopicId, now: TimestampMs) -> bool {
        self.restored(id)
            .is_some_and(|it| now.get().saturating_sub(it.restored_at.get()) < RETENTION_PAUSE_MS)
    }

    /// Returns the topics that have entered or left the trash since `old`, or have passed through it.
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
        self.restored.remove(&id);
        self.deleted.remove(&id).is_some()
    }

    pub(super) fn note_restored(&mut self, record: &RestoredTopicRecord) {
        self.restored.insert(record.id, record.restored.clone());
    }

    /// Creates and deletes each topic. This must precede the topics that exist, which may have the same names.
    pub(super) fn list_deleted(&self, records: &mut Vec<Record>) {
        for (id, trashed) in self.deleted.iter() {
            trashed.topic.list(records);
            records.extend(settings(&trashed.topic.name, &trashed.config).map(Record::from));
            records.push(TrashTopicRecord { id: *id, deleted_at: trashed.deleted_at }.into());
        }
    }

    pub(super) fn list_restored(&self, records: &mut Vec<Record>) {
        let row = |(id, restored): (TopicId, &Restored)| {
            RestoredTopicRecord { id, restored: restored.clone() }.into()
        };
        records.extend(self.all_restored().map(row));
    }
}

impl Image {
    pub(super) fn trash_topic(&mut self, record: &TrashTopicRecord) {
        let name = &self.topics.by_id(record.id).expect("only existing topics are deleted").name;
        let config = self.configs.of_topic(name).cloned().unwrap_or_default();
        let topic = self.remove_topic(record.id);
        self.trash.forget(record.id);
        self.trash.deleted.insert(
            record.id,
            Arc::new(TrashedTopic { topic, config, deleted_at: record.deleted_at }),
        );
    }

    pub(super) fn restore_topic(&mut self, record: &RestoreTopicRecord) {
        let RestoreTopicRecord { id, name, restored_at } = record.clone();
        let trashed = self.trash.deleted.remove(&id).expect("only deleted topics are restored");
        let mut topic = Topic { name: name.clone(), ..Topic::clone(&trashed.topic) };
        for partition in topic.partitions.iter_mut().map(Arc::make_mut) {
            partition.leader = None;
            partition.leader_epoch = LeaderEpoch(partition.leader_epoch.get() + 1);
            partition.partition_epoch += 1;
        }
        let mut records = Vec::new();
        topic.list(&mut records);
        records.extend(settings(&name, &trashed.config).map(Record::from));
        records.iter().for_each(|record| self.fold(record));
        let (former_name, partitions) = (trashed.topic.name.clone(), topic.partitions.len() as i32);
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
