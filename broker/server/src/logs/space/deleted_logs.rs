//! The space that deleted topics use in a log dir.
//!
//! Logs enter and leave the trash one by one, which can take much longer than their creation. A
//! purge that overlooked the logs on their way in or out would purge other topics in their place.

use std::collections::BTreeMap;

use engine::metadata::Image;
use engine::metadata::eviction::TrashUsage;
use engine::partition::budget::Capacity;
use protocol::ids::TopicId;
use storage::dir::Subdir;
use storage::disk::Disk;

use crate::logs::Partitions;
use crate::logs::dirs::LogDirId;

/// An amount of both resources of a file system.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct DiskUsage {
    pub(super) bytes: u64,
    pub(super) inodes: u64,
    /// The bytes without those that an open segment has preallocated.
    pub(super) written: u64,
}

/// The logs of deleted topics in a log dir, whether they have reached its trash or not.
#[derive(Debug, Default)]
pub(super) struct DeletedLogs {
    /// The space of each topic that a purge would free.
    kept: BTreeMap<TopicId, DiskUsage>,
    /// The space that becomes free without another purge.
    obsolete: DiskUsage,
}

impl DeletedLogs {
    fn add(&mut self, id: TopicId, usage: DiskUsage, is_needed: bool) {
        let sum = if is_needed { self.kept.entry(id).or_default() } else { &mut self.obsolete };
        sum.bytes += usage.bytes;
        sum.inodes += usage.inodes;
        sum.written += usage.written;
    }

    /// Returns the bytes and the inodes of the log dir as they will be when the obsolete logs are
    /// erased.
    pub(super) fn after_erasure(&self, [bytes, inodes]: [Capacity; 2]) -> [Capacity; 2] {
        let after_freeing = |capacity: Capacity, freed: u64| Capacity {
            used: capacity.used.saturating_sub(freed),
            free: capacity.free.saturating_add(freed),
            ..capacity
        };
        [after_freeing(bytes, self.obsolete.bytes), after_freeing(inodes, self.obsolete.inodes)]
    }

    /// Returns the space that a purge of a topic would free.
    pub(super) fn of(&self, id: TopicId) -> DiskUsage {
        self.kept.get(&id).copied().unwrap_or_default()
    }

    /// Returns the deleted topics that hold some `amount`, oldest deletion first.
    pub(super) fn trash_usages<'a>(
        &self,
        image: &'a Image,
        amount: impl Fn(DiskUsage) -> u64,
    ) -> Vec<TrashUsage<'a>> {
        let mut usages = Vec::new();
        for trashed in image.trash().oldest_first() {
            let used = amount(self.of(trashed.topic.id));
            if used > 0 {
                usages.push((trashed, used));
            }
        }
        usages
    }
}

impl Partitions {
    /// Measures the logs of deleted topics in a log dir. Blocks.
    pub(super) fn deleted_logs(&self, log_dir: LogDirId) -> DeletedLogs {
        let image = self.image();
        let store = &self.dirs[log_dir].store;
        let retired = Vec::from_iter(self.retired.lock().values().cloned());
        let mut logs = BTreeMap::new();
        for hosted in retired.iter().filter(|hosted| hosted.log_dir() == log_dir) {
            let id = hosted.topic_id;
            let path = store.path().join(Subdir::Partition(hosted.id.clone()).name());
            let Ok(files) = store.disk().list(&path) else { continue };
            let infos =
                files.iter().filter_map(|file| store.disk().info(&path.join(&file.name)).ok());
            let bytes = infos.map(|info| info.len).sum();
            let written = hosted.retired_bytes().unwrap_or(bytes);
            let usage = DiskUsage { bytes, inodes: files.len() as u64 + 1, written };
            let is_dropped = image.trash().is_purged(id) || self.has_dropped(&image, id);
            logs.insert((id, hosted.id.partition), (usage, !is_dropped));
        }
        // The trash comes second, so that it has the logs that have moved meanwhile.
        for copy in self.dirs.trashed().iter().filter(|copy| copy.log_dir == log_dir) {
            let usage = DiskUsage { bytes: copy.bytes, inodes: copy.inodes, written: copy.bytes };
            logs.insert(copy.log.key(), (usage, self.is_needed(&image, copy)));
        }
        let mut deleted_logs = DeletedLogs::default();
        for ((id, _), (usage, is_needed)) in logs {
            deleted_logs.add(id, usage, is_needed);
        }
        deleted_logs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_more_is_purged_while_purged_logs_will_free_enough() {
        let nearly_full = Capacity { used: 39_000, free: 1_000, reserve: 64, percent_max: 85 };
        let usage = DiskUsage { bytes: 400, inodes: 400, written: 400 };
        let to_free = |logs: &DeletedLogs| {
            logs.after_erasure([nearly_full; 2]).map(|capacity| capacity.amount_to_free(400))
        };
        let mut deleted_logs = DeletedLogs::default();
        deleted_logs.add(TopicId::ZERO, usage, true);
        assert_eq!(to_free(&deleted_logs), [400; 2]);
        deleted_logs.add(TopicId(uuid::Uuid::from_u128(7)), usage, false);
        assert_eq!(to_free(&deleted_logs), [0; 2]);
        assert_eq!(deleted_logs.of(TopicId::ZERO), usage);
    }
}
