//! The handovers that the metadata asks of this broker: step 1 of [the procedure](super).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use engine::metadata::{Anomaly, Diff, Image, TopicDiff};
use protocol::ids::TopicPartition;

use super::handover::Handover;
use crate::replication::Replication;

/// The handovers of the partitions that this broker leads. An update looks up only the partitions
/// that have changed, because each step of many handovers is a new image.
#[derive(Debug)]
pub(super) struct PendingHandovers {
    image: Arc<Image>,
    handovers: BTreeMap<TopicPartition, Handover>,
    /// The partitions to look up again, whether or not they change.
    unresolved: BTreeSet<TopicPartition>,
}

impl PendingHandovers {
    /// Starts with the handovers in the current image, which the next update reads.
    pub(super) fn new(replication: &Replication) -> Self {
        let image = replication.node.image();
        let mut unresolved = BTreeSet::new();
        for (topic, partition, _) in image.topics().with_anomaly(Anomaly::HandingOver) {
            unresolved.insert(TopicPartition { topic: topic.name.clone(), partition });
        }
        Self { image, handovers: BTreeMap::new(), unresolved }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.handovers.is_empty()
    }

    /// Returns the handovers in the order of their topics' names.
    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Handover> {
        self.handovers.values_mut()
    }

    /// Applies the changes in the current image, and drops the handovers that have ended.
    pub(super) fn update(&mut self, replication: &Replication) {
        let old = std::mem::replace(&mut self.image, replication.node.image());
        let mut changed = Vec::from_iter(std::mem::take(&mut self.unresolved));
        if self.image.topics().state_index().has(Anomaly::HandingOver) {
            changed.extend(changed_partitions(&old, &self.image));
        } else {
            changed.extend(self.handovers.keys().cloned());
        }
        for (id, handover) in &mut self.handovers {
            handover.recent_bytes = handover.hosted.traffic.recent_bytes_in();
            // The log may have been opened anew.
            if handover.hosted.is_retired() {
                changed.push(id.clone());
            }
        }
        for id in changed {
            self.resolve(replication, id);
        }
    }

    fn resolve(&mut self, replication: &Replication, id: TopicPartition) {
        let previous = self.handovers.remove(&id);
        let topic = self.image.topic(&id.topic);
        let wanted = topic.and_then(|topic| {
            let metadata = topic.partition(id.partition)?;
            let successor =
                metadata.successor.filter(|_| metadata.leader == Some(replication.node.id))?;
            Some((topic.id, successor, metadata.partition_epoch))
        });
        let Some((topic_id, successor, partition_epoch)) = wanted else {
            if previous.is_some() {
                replication.handover_progress.fetch_add(1, Ordering::Relaxed);
            }
            return;
        };
        let topics = replication.partitions.registry.topics();
        // The reconciler may still be creating the log. If that fails, the controller is told.
        let Some(hosted) = topics.by_id(topic_id).and_then(|topic| topic.partition(id.partition))
        else {
            self.unresolved.insert(id);
            return;
        };
        let handover = match previous {
            Some(mut ongoing) if Arc::ptr_eq(&ongoing.hosted, hosted) => {
                ongoing.redirect(successor, partition_epoch);
                ongoing
            }
            _ => Handover::new(Arc::clone(hosted), successor, partition_epoch),
        };
        self.handovers.insert(id, handover);
    }
}

/// Returns the partitions that differ between two images.
fn changed_partitions(old: &Image, new: &Image) -> Vec<TopicPartition> {
    let mut changed = Vec::new();
    for change in Diff::between(old, new).topics {
        let all_of = |image: &Image, name: &str| {
            let numbered = image.topic(name).into_iter().flat_map(|topic| topic.numbered());
            numbered.map(|(index, _)| index).collect()
        };
        let (partitions, topic) = match change {
            TopicDiff::Changed { name, partitions, .. } => (partitions, name),
            TopicDiff::Added { name, .. } => (all_of(new, &name), name),
            TopicDiff::Removed { name, .. } => (all_of(old, &name), name),
        };
        for partition in partitions {
            changed.push(TopicPartition { topic: topic.clone(), partition });
        }
    }
    changed
}
