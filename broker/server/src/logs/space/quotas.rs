//! Storage quotas: the one place that measures what a tenant's topics keep on this broker's disks.
//!
//! | space | consists of | beyond the quota |
//! |---|---|---|
//! | spare | preallocated space, and the files of deleted segments | the maintenance of each log dir frees it |
//! | trashed | deleted topics | the trash purges the oldest |
//! | needed | the segments of live topics | writes are refused, and segments are rewritten without their deleted records |
//!
//! Each kind is freed to make space for those below it, so a tenant is never refused for space that
//! the broker can free.
//!
//! A pass measures only the logs that have changed. After a change of the storage quotas, it starts
//! over.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use engine::metadata::eviction::TrashUsage;
use engine::metadata::{QuotaEntity, QuotaKey, Quotas};
use protocol::ids::{TopicName, TopicPartition};
use storage::log::Footprint;

use super::StoredBytes;
use super::deleted_topics::TrashRevision;
use crate::logs::Partitions;
use crate::logs::dirs::TrashedCopy;
use crate::logs::dirty_set::MaintenanceTask;
use crate::logs::hosted::Topics;

/// The number of files that even a log with one segment may have. The quota of partitions limits
/// those.
const FILES_OF_ANY_LOG: u64 = 16;

/// The space that counts against each storage quota, as of the last pass.
#[derive(Debug, Default)]
pub(crate) struct StorageUsage {
    /// `None` if none of them limits storage.
    quotas: Option<Quotas>,
    /// A snapshot that has every log in `footprints`.
    topics: Topics,
    trash: TrashRevision,
    footprints: BTreeMap<TopicPartition, Footprint>,
    usages: BTreeMap<QuotaEntity, QuotaUsage>,
    /// The quotas with deleted topics.
    with_trash: BTreeSet<QuotaEntity>,
    /// The entities whose spare space has exceeded their quotas.
    exceeded: BTreeSet<QuotaEntity>,
}

/// The bytes that the topics of one quota keep on this broker.
#[derive(Debug, Default)]
struct QuotaUsage {
    limit: f64,
    logs: usize,
    needed: u64,
    trashed: u64,
    preallocated: u64,
    /// The logs with preallocated space.
    preallocating: BTreeSet<TopicPartition>,
    /// The logs whose oldest segment has deleted records.
    trimmed: BTreeSet<TopicPartition>,
}

impl Partitions {
    /// Publishes the needed bytes for each storage quota, and has the log dirs free the spare space
    /// that exceeds one. Blocks.
    pub(crate) fn check_storage_quotas(&self, storage: &mut StorageUsage, stored: &StoredBytes) {
        let is_new = self.follow_quotas(storage);
        let mut changed = std::mem::take(&mut storage.exceeded);
        let work_items = self.take_all_work_items(MaintenanceTask::Quota);
        // Loaded in between, so that it has every log that a work item can still lock.
        let topics = Topics::clone(&self.registry.topics());
        for removed in topics.removed_since(&storage.topics) {
            changed.extend(storage.record(&removed.id, None));
        }
        storage.topics = topics.clone();
        for work_item in work_items {
            let hosted = &work_item.hosted;
            if storage.limits(&hosted.id.topic).is_empty() {
                work_item.exclude();
            } else if let Ok(footprint) =
                hosted.lock_briefly().map(|partition| partition.log().footprint())
            {
                changed.extend(storage.record(&hosted.id, Some(footprint)));
                work_item.end(None);
            }
        }
        if storage.trash.advance(self) {
            changed.extend(storage.record_trash(&self.trash_usages(&self.image(), trashed_bytes)));
        }
        if is_new {
            stored.replace(
                storage.usages.iter().map(|(entity, usage)| (entity.clone(), usage.needed)),
            );
        }
        for entity in &changed {
            if storage.usages.get(entity).is_some_and(|usage| usage.logs == 0 && usage.trashed == 0)
            {
                storage.usages.remove(entity);
            }
            stored.update(entity, storage.usages.get(entity).map(|usage| usage.needed));
        }
        stored.end_pass();
        let removals = self.dirs.iter().flat_map(|dir| dir.removals.pending_bytes());
        let removals = removals.filter(|(topic, _)| topics.by_name(topic).is_some());
        let over_quota = Arc::new(storage.over_quota(changed, removals));
        for dir in self.dirs.iter() {
            dir.over_quota.store(Arc::clone(&over_quota));
        }
    }

    /// Records the current quotas. If those for storage have changed, resets the measurements, puts
    /// the logs with a quota on the dirty set, and returns `true`.
    fn follow_quotas(&self, storage: &mut StorageUsage) -> bool {
        let image = self.image();
        let quotas = image.quotas();
        let is_new =
            storage.quotas.as_ref().is_none_or(|old| quotas.have_changed(QuotaKey::Storage, old));
        storage.quotas = quotas.has_any(QuotaKey::Storage).then(|| quotas.clone());
        if is_new {
            *storage = StorageUsage { quotas: storage.quotas.take(), ..StorageUsage::default() };
            for hosted in self.registry.partitions() {
                if !storage.limits(&hosted.id.topic).is_empty() {
                    hosted.force_dirty_for(MaintenanceTask::Quota);
                }
            }
        }
        is_new
    }
}

impl StorageUsage {
    /// Returns whether the last pass has found a storage quota.
    pub(crate) fn has_quotas(&self) -> bool {
        self.quotas.is_some()
    }

    /// Returns the storage quotas that a topic counts against.
    fn limits(&self, topic: &TopicName) -> Vec<(QuotaEntity, f64)> {
        let quotas = self.quotas.iter().filter(|_| !topic.is_internal());
        let quotas = quotas.flat_map(|quotas| quotas.of_topic(QuotaKey::Storage, topic));
        quotas.map(|(quota, entity)| (entity, quota.limit())).collect()
    }

    fn usage(&mut self, entity: QuotaEntity, limit: f64) -> &mut QuotaUsage {
        self.usages.entry(entity).or_insert_with(|| QuotaUsage { limit, ..QuotaUsage::default() })
    }

    /// Replaces or removes the footprint of a log. Returns the quotas that it counts against.
    fn record(&mut self, id: &TopicPartition, new: Option<Footprint>) -> Vec<QuotaEntity> {
        let old = match new {
            Some(new) => self.footprints.insert(id.clone(), new),
            None => self.footprints.remove(id),
        };
        let limits = self.limits(&id.topic);
        for (entity, limit) in &limits {
            let usage = self.usage(entity.clone(), *limit);
            if let Some(old) = old {
                usage.logs -= 1;
                usage.needed -= old.needed_bytes;
                usage.preallocated -= old.preallocated_bytes;
                usage.preallocating.remove(id);
                usage.trimmed.remove(id);
            }
            if let Some(new) = new {
                usage.logs += 1;
                usage.needed += new.needed_bytes;
                usage.preallocated += new.preallocated_bytes;
                if new.preallocated_bytes > 0 {
                    usage.preallocating.insert(id.clone());
                }
                if new.has_deleted_records {
                    usage.trimmed.insert(id.clone());
                }
            }
        }
        limits.into_iter().map(|(entity, _)| entity).collect()
    }

    /// Replaces the deleted topics. Returns the quotas that have had any, or have some now.
    fn record_trash(&mut self, trash_usages: &[TrashUsage<'_>]) -> BTreeSet<QuotaEntity> {
        let before = std::mem::take(&mut self.with_trash);
        for entity in &before {
            if let Some(usage) = self.usages.get_mut(entity) {
                usage.trashed = 0;
            }
        }
        for (trashed, bytes) in trash_usages {
            for (entity, limit) in self.limits(&trashed.topic.name) {
                self.usage(entity.clone(), limit).trashed += bytes;
                self.with_trash.insert(entity);
            }
        }
        &before | &self.with_trash
    }

    /// Returns the topics whose spare space exceeds a quota. Only quotas that have `changed`, or
    /// have files to remove, can have any.
    fn over_quota(
        &mut self,
        mut changed: BTreeSet<QuotaEntity>,
        removals: impl Iterator<Item = (TopicName, u64)>,
    ) -> BTreeSet<TopicName> {
        let mut pending = BTreeMap::<QuotaEntity, Vec<(TopicName, u64)>>::new();
        for (topic, bytes) in removals {
            for (entity, _) in self.limits(&topic) {
                pending.entry(entity).or_default().push((topic.clone(), bytes));
            }
        }
        changed.extend(pending.keys().cloned());
        let mut topics = BTreeSet::new();
        for entity in changed {
            let Some(usage) = self.usages.get(&entity) else { continue };
            if usage.needed as f64 >= usage.limit && !usage.trimmed.is_empty() {
                topics.extend(usage.trimmed.iter().map(|id| id.topic.clone()));
                self.exceeded.insert(entity.clone());
            }
            let pending = pending.remove(&entity).unwrap_or_default();
            let spare = usage.preallocated + pending.iter().map(|(_, bytes)| bytes).sum::<u64>();
            if spare > 0 && (usage.needed + usage.trashed + spare) as f64 > usage.limit {
                topics.extend(usage.preallocating.iter().map(|id| id.topic.clone()));
                topics.extend(pending.into_iter().map(|(topic, _)| topic));
                self.exceeded.insert(entity);
            }
        }
        topics
    }
}

/// Returns the space that a log in the trash uses. Each of its files ends with a partly used block.
pub(super) fn trashed_bytes(copy: &TrashedCopy) -> u64 {
    copy.bytes + copy.inodes.saturating_sub(FILES_OF_ANY_LOG) * Footprint::BLOCK_BYTES
}
