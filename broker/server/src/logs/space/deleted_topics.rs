//! The deleted topics, as this broker stores them.

use std::collections::BTreeMap;

use engine::metadata::eviction::TrashUsage;
use engine::metadata::{Image, Trash, TrashedTopic};
use protocol::extension::DeletedTopic;
use protocol::ids::TopicId;

use crate::logs::Partitions;
use crate::logs::dirs::LogDirId;
use crate::logs::dirs::TrashedCopy;

/// The state of the trash that a periodic task has last seen: in the metadata, and in the log dirs.
#[derive(Debug, Default)]
pub(super) struct TrashRevision(Option<(u64, Trash)>);

impl TrashRevision {
    /// Moves on to the current revision, and returns whether it is a new one. Call this before
    /// reading the state, so that a change in between counts next time.
    pub(super) fn advance(&mut self, partitions: &Partitions) -> bool {
        let current = (partitions.dirs.trash_changes(), partitions.image().trash().clone());
        let previous = self.0.replace(current);
        previous != self.0
    }
}

impl Partitions {
    /// Returns the topics in the trash, oldest deletion first.
    pub fn deleted_topics(&self) -> Vec<DeletedTopic> {
        let image = self.image();
        let delay = self.config().topics.topic_delete_delay_ms;
        let sizes = self.trash_usages(&image, |copy| copy.bytes).into_iter();
        let sizes =
            BTreeMap::from_iter(sizes.map(|(trashed, bytes)| (trashed.topic.id, bytes as i64)));
        let describe = |trashed: &std::sync::Arc<TrashedTopic>| DeletedTopic {
            id: trashed.topic.id.0,
            name: trashed.topic.name.to_string(),
            partitions: trashed.topic.partitions.len() as i32,
            deleted_at: trashed.deleted_at.get(),
            purged_at: image.trash().kept_from(trashed).get().saturating_add(delay),
            bytes: sizes.get(&trashed.topic.id).copied().unwrap_or(0),
        };
        image.trash().oldest_first().into_iter().map(describe).collect()
    }

    /// Returns the deleted topics whose copies on this broker hold some `amount`, oldest deletion
    /// first.
    pub(crate) fn trash_usages<'a>(
        &self,
        image: &'a Image,
        amount: impl Fn(&TrashedCopy) -> u64,
    ) -> Vec<TrashUsage<'a>> {
        let mut amounts = BTreeMap::<TopicId, u64>::new();
        for copy in self.dirs.trashed() {
            *amounts.entry(copy.log.topic_id).or_default() += amount(&copy);
        }
        amounts.retain(|id, amount| *amount > 0 && !self.has_dropped(image, *id));
        let mut trash_usages = Vec::new();
        for (id, amount) in amounts {
            if let Some(trashed) = image.trash().get(id) {
                trash_usages.push((trashed, amount));
            }
        }
        trash_usages.sort_by_key(|(trashed, _)| trashed.deleted_at);
        trash_usages
    }

    /// Returns whether this broker has dropped its copies from the last deletion of a topic.
    pub(crate) fn has_dropped(&self, image: &Image, id: TopicId) -> bool {
        image
            .trash()
            .history(id)
            .is_some_and(|history| history.state.dropped.contains(&self.node.id))
    }

    /// Returns the logs in the trash of a log dir that no topic needs any more.
    pub(crate) fn obsolete_trash(&self, log_dir: LogDirId) -> Vec<TrashedCopy> {
        let mut copies = self.dirs.trashed();
        let image = self.image();
        copies.retain(|copy| copy.log_dir == log_dir && !self.is_needed(&image, copy));
        copies
    }

    /// Returns whether the trash still has a log of an undeleted topic.
    pub(super) fn has_logs_to_restore(&self) -> bool {
        let image = self.image();
        self.dirs.trashed().iter().any(|copy| image.trash().restored(copy.log.topic_id).is_some())
    }

    /// Returns whether an undelete may still use a copy: its topic is in the trash, or has been
    /// undeleted and has a replica on this broker. All other copies are erased.
    pub(super) fn is_needed(&self, image: &Image, copy: &TrashedCopy) -> bool {
        let (id, index) = copy.log.key();
        let known = image.topics().by_id(id).and_then(|topic| topic.partition(index));
        let is_assigned = known.is_some_and(|partition| partition.replicas.contains(&self.node.id));
        let is_restored = image.trash().restored(id).is_some() && is_assigned;
        (image.trash().get(id).is_some() || is_restored) && !self.has_dropped(image, id)
    }
}
