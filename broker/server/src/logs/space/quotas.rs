//! Storage quotas: the one place that measures what a tenant's topics keep on this broker's disks.
//!
//! | space | consists of | beyond the quota |
//! |---|---|---|
//! | spare | preallocated space, and the files of deleted segments | the upkeep of each log dir frees it |
//! | trashed | deleted topics | the trash purges the oldest |
//! | needed | the segments of live topics | writes are refused |
//!
//! Each kind yields to those below it, so a tenant is never refused for space that the broker can free.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use engine::metadata::{Image, QuotaEntity, QuotaKey};
use protocol::ids::TopicName;
use storage::log::Footprint;

use crate::logs::Partitions;
use crate::logs::dirs::TrashedCopy;

/// The number of files that even a log with one segment may have. The quota of partitions limits those.
const FILES_OF_ANY_LOG: u64 = 16;

/// The bytes that a topic keeps on this broker.
#[derive(Debug, Default)]
struct TopicSpace {
    needed: u64,
    trashed: u64,
    spare: u64,
}

impl Partitions {
    /// Returns the needed bytes for each storage quota, and has the log dirs free the spare space that exceeds one. Blocks.
    pub(crate) fn check_storage_quotas(&self) -> BTreeMap<QuotaEntity, u64> {
        let image = self.image();
        let topics = self.space_of_topics(&image);
        let mut needed = BTreeMap::<QuotaEntity, u64>::new();
        let mut totals = BTreeMap::<QuotaEntity, u64>::new();
        for (topic, space) in &topics {
            for (_, entity) in image.quotas().of_topic(QuotaKey::Storage, topic) {
                *needed.entry(entity.clone()).or_default() += space.needed;
                *totals.entry(entity).or_default() += space.needed + space.trashed + space.spare;
            }
        }
        let mut over_quota = BTreeSet::new();
        for (topic, space) in topics {
            let is_over =
                image.quotas().of_topic(QuotaKey::Storage, &topic).any(|(quota, entity)| {
                    totals.get(&entity).is_some_and(|total| *total as f64 > quota.limit())
                });
            if is_over && space.spare > 0 {
                over_quota.insert(topic);
            }
        }
        let over_quota = Arc::new(over_quota);
        for log_dir in self.dirs.ids() {
            self.dirs[log_dir].over_quota.store(Arc::clone(&over_quota));
        }
        needed
    }

    /// Measures the topics that have a storage quota.
    fn space_of_topics(&self, image: &Image) -> BTreeMap<TopicName, TopicSpace> {
        let is_limited = |topic: &TopicName| {
            !topic.is_internal()
                && image.quotas().of_topic(QuotaKey::Storage, topic).next().is_some()
        };
        let mut spaces = BTreeMap::<TopicName, TopicSpace>::new();
        let topics = self.registry.topics();
        for topic in topics.all().filter(|topic| is_limited(&topic.name)) {
            let space = spaces.entry(topic.name.clone()).or_default();
            for hosted in topic.partitions.iter().flatten() {
                let Ok(partition) = hosted.lock_briefly() else { continue };
                let footprint = partition.log().footprint();
                space.needed += footprint.needed_bytes;
                space.spare += footprint.preallocated_bytes;
            }
        }
        for log_dir in self.dirs.ids() {
            for (topic, bytes) in self.dirs[log_dir].removals.pending_bytes() {
                spaces.entry(topic).and_modify(|space| space.spare += bytes);
            }
        }
        for (trashed, bytes) in self.holdings(image, trashed_bytes) {
            if is_limited(&trashed.topic.name) {
                spaces.entry(trashed.topic.name.clone()).or_default().trashed += bytes;
            }
        }
        spaces
    }
}

/// Returns the space that a log in the trash takes. Each of its files ends with a partly used block.
pub(super) fn trashed_bytes(copy: &TrashedCopy) -> u64 {
    copy.bytes + copy.inodes.saturating_sub(FILES_OF_ANY_LOG) * Footprint::BLOCK_BYTES
}
