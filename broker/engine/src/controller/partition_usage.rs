//! Partition usage: the partitions that count toward the quotas of prefixes, while one request is decided.
//!
//! A count visits every topic with the prefix, so each prefix is counted once for a request, and not for each of its topics.

use std::collections::BTreeMap;

use protocol::ids::TopicName;

use crate::metadata::{ChunkedMap, Image, QuotaEntity};

/// The partitions that a request has added to each prefix.
pub(super) type Added = ChunkedMap<QuotaEntity, usize>;

/// The partitions of the prefixes that have quotas.
#[derive(Clone, Debug)]
pub(super) struct PartitionUsage {
    /// The image before the request.
    before: Image,
    /// The counts in that image, as far as they were needed.
    counted: BTreeMap<QuotaEntity, usize>,
    /// The only part that a rollback restores.
    pub(super) added: Added,
}

impl PartitionUsage {
    pub(super) fn new(image: &Image) -> Self {
        Self { before: image.clone(), counted: BTreeMap::new(), added: Added::default() }
    }

    /// Returns the number of partitions of a prefix.
    pub(super) fn of(&mut self, prefix: &QuotaEntity) -> usize {
        let count = || self.before.partitions_of(prefix);
        let before = *self.counted.entry(prefix.clone()).or_insert_with(count);
        before + self.added.get(prefix).copied().unwrap_or(0)
    }

    /// Notes that a topic gets `more` partitions.
    pub(super) fn add(&mut self, topic: &TopicName, more: usize) {
        for prefix in self.before.quotas().prefixes_of(topic) {
            let added = self.added.get(prefix).copied().unwrap_or(0);
            self.added.insert(prefix.clone(), added + more);
        }
    }
}
