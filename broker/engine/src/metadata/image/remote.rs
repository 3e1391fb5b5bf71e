//! The objects in the store that belong to this cluster: the remote segments of its partitions, and
//! its backups.

use protocol::ids::{PartitionIndex, TimestampMs, TopicId};
use storage::remote::{RemoteLog, RemoteSegmentName};
use uuid::Uuid;

use super::Image;
use crate::metadata::damage::{Damage, RemoteOffsetRange};
use crate::metadata::map::ChunkedMap;
use crate::metadata::record::{BackupRecord, DamageRecord, Record, RemoteLogRecord};

/// The number of incremental series that are remembered. A new one begins every hour.
const SERIES_MAX: usize = 4_096;

/// The remote logs of live and deleted topics, the incremental series, and the known damage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Remote {
    logs: ChunkedMap<(TopicId, PartitionIndex), RemoteLog>,
    all_series: ChunkedMap<Uuid, LastGeneration>,
    damage: Damage,
}

/// The last backup generation of an incremental series, which is the backups that one process takes
/// within an hour. The backup of that generation may not have been written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastGeneration {
    /// Its number. All incremental series share one sequence of numbers.
    pub number: u64,
    /// The time at which it began.
    pub time: TimestampMs,
}

impl Remote {
    /// Returns whether there is neither a remote log nor an incremental series.
    pub fn is_empty(&self) -> bool {
        self.logs.is_empty() && self.all_series.is_empty()
    }

    /// Returns the remote log of a partition, if it is uploaded.
    pub fn log(&self, partition: (TopicId, PartitionIndex)) -> Option<&RemoteLog> {
        self.logs.get(&partition)
    }

    /// Returns all remote logs.
    pub fn logs(&self) -> impl Iterator<Item = (&(TopicId, PartitionIndex), &RemoteLog)> {
        self.logs.iter()
    }

    /// Returns the remote logs of a topic.
    pub fn logs_of(&self, topic: TopicId) -> impl Iterator<Item = (PartitionIndex, &RemoteLog)> {
        self.logs.range(move |key| key.0.cmp(&topic)).map(|((_, index), log)| (*index, log))
    }

    /// Returns the offsets for which the remote logs need remote segments.
    pub fn offset_ranges(&self) -> impl Iterator<Item = RemoteOffsetRange> {
        self.logs().flat_map(|(partition, log)| RemoteOffsetRange::of_log(*partition, log))
    }

    /// Returns the objects that are known to be missing or damaged.
    pub fn damage(&self) -> &Damage {
        &self.damage
    }

    /// Returns the partitions whose remote logs lack an intact remote segment. Its cost grows only
    /// with the damage.
    pub fn damaged_partitions(&self) -> Vec<(TopicId, PartitionIndex)> {
        let mut partitions =
            Vec::from_iter(self.damage.remote_segments().iter().map(|range| range.partition));
        partitions.dedup();
        partitions.retain(|key| {
            self.log(*key).is_some_and(|log| self.damage.in_log(*key, log).next().is_some())
        });
        partitions
    }

    /// Returns the last backup generation of an incremental series, if that series is this
    /// cluster's.
    pub fn backup_generation(&self, series: Uuid) -> Option<LastGeneration> {
        self.all_series.get(&series).copied()
    }

    /// Returns the last backup generation of all.
    pub fn last_generation(&self) -> Option<LastGeneration> {
        self.all_series.values().copied().max_by_key(|generation| generation.number)
    }

    /// Returns the number of that backup generation, or 0.
    pub fn last_number(&self) -> u64 {
        self.last_generation().map_or(0, |last| last.number)
    }

    /// Returns whether this cluster has begun a backup generation. If not, its backup is *foreign*:
    /// another cluster uses the bucket.
    pub fn has_begun(&self, series: Uuid, number: u64) -> bool {
        self.backup_generation(series).is_some_and(|last| number <= last.number)
    }

    /// Returns whether it has begun all backup generations that another image has.
    pub fn has_generations_of(&self, other: &Self) -> bool {
        other.all_series.iter().all(|(series, last)| self.has_begun(*series, last.number))
    }

    /// Returns whether a remote segment is committed, and ends after the log start.
    pub fn contains(&self, name: &RemoteSegmentName) -> bool {
        self.log(name.partition).is_some_and(|log| log.contains(&name.remote_segment))
    }

    pub(super) fn fold_log(&mut self, record: &RemoteLogRecord) {
        let key = (record.topic_id, record.partition);
        let Some(update) = &record.update else {
            self.logs.remove(&key);
            return;
        };
        let mut log = self.log(key).cloned().unwrap_or_default();
        log.apply(update);
        self.logs.insert(key, log);
    }

    pub(super) fn fold_backup(&mut self, record: &BackupRecord) {
        self.all_series.insert(
            record.series,
            LastGeneration { number: record.backup_generation, time: record.time },
        );
        if self.all_series.len() > SERIES_MAX {
            // A claimed incremental series may have any number.
            let others = self.all_series.iter().filter(|(series, _)| **series != record.series);
            let oldest = others.min_by_key(|(_, generation)| generation.time);
            if let Some(series) = oldest.map(|(series, _)| *series) {
                self.all_series.remove(&series);
            }
        }
    }

    pub(super) fn fold_damage(&mut self, record: &DamageRecord) {
        self.damage.set(&record.item, record.is_damaged);
    }

    pub(super) fn forget_topic(&mut self, topic: TopicId) {
        for index in Vec::from_iter(self.logs_of(topic).map(|(index, _)| index)) {
            self.logs.remove(&(topic, index));
        }
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        for (&(topic_id, partition), log) in self.logs.iter() {
            let record = |update| RemoteLogRecord { topic_id, partition, update: Some(update) };
            records.extend(log.to_updates().into_iter().map(record).map(Record::from));
        }
        for (&series, backup_generation) in self.all_series.iter() {
            records.push(
                BackupRecord {
                    series,
                    backup_generation: backup_generation.number,
                    time: backup_generation.time,
                }
                .into(),
            );
        }
        for item in self.damage.items() {
            records.push(DamageRecord { item, is_damaged: true }.into());
        }
    }
}

impl Image {
    /// Returns the objects in the store that belong to this cluster.
    pub fn remote(&self) -> &Remote {
        &self.remote
    }

    /// Returns whether two images are equal apart from their incremental series. It skips the parts
    /// that they share.
    pub fn differs_only_in_series(&self, other: &Self) -> bool {
        let mut this = self.clone();
        this.remote.all_series = other.remote.all_series.clone();
        this == *other
    }

    /// Returns whether a remote segment is committed, or its leader may still commit it. Otherwise
    /// the garbage collection may delete it, unless a backup needs it.
    ///
    /// A result of false is final only if the object was listed before this image was taken: an
    /// earlier image may not know its topic or its leader yet.
    pub fn needs_remote_segment(&self, name: &RemoteSegmentName) -> bool {
        if self.remote.contains(name) {
            return true;
        }
        // The controller accepts proposals only for a live topic, and only from its current leader.
        let (topic_id, index) = name.partition;
        let Some(topic) = self.topics.by_id(topic_id) else { return false };
        let Some(partition) = topic.partition(index) else { return false };
        if partition.leader_epoch > name.remote_segment.epoch_range.epoch {
            return false;
        }
        let remote_log = self.remote.log(name.partition);
        remote_log.is_none_or(|log| log.may_still_commit(&name.remote_segment))
    }
}
