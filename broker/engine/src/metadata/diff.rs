//! A diff: the changes between two images.
//!
//! The comparison skips everything that both images share, so its cost depends only on the changes.
//! A diff is computed from the two images alone, regardless of the number of records between them.
//! No separate change tracking is needed.

use std::sync::Arc;

use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicName};

use super::config_resource::ConfigResource;
use super::image::{Image, Partition, Topic};
use super::map::Change;

/// The changes between two images.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Diff {
    /// The topics that were added, removed or changed, sorted by name. A topic that was recreated
    /// is first removed, then added.
    pub topics: Vec<TopicDiff>,
    /// The resources whose configuration has changed.
    pub configs: Vec<ConfigResource>,
    /// The brokers that were added, removed or changed.
    pub brokers: Vec<NodeId>,
    /// True if the level of a feature has changed.
    pub features: bool,
}

/// A change to a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopicDiff {
    /// Only the new image has the topic.
    Added {
        /// Its name.
        name: TopicName,
        /// Its id.
        id: TopicId,
    },
    /// Only the old image has the topic.
    Removed {
        /// Its name.
        name: TopicName,
        /// Its id.
        id: TopicId,
    },
    /// Both images have the topic.
    Changed {
        /// Its name.
        name: TopicName,
        /// Its id.
        id: TopicId,
        /// The partitions that are new or have changed, in ascending order.
        partitions: Vec<PartitionIndex>,
    },
}

impl Diff {
    /// Returns the changes from `old` to `new`.
    pub fn between(old: &Image, new: &Image) -> Self {
        Self {
            topics: topics(old, new),
            configs: configs(old, new),
            brokers: brokers(old, new),
            features: !old.same_features(new),
        }
    }

    /// Returns the names of the removed topics.
    pub fn removed(&self) -> impl Iterator<Item = &TopicName> {
        self.topics.iter().filter_map(|topic| match topic {
            TopicDiff::Removed { name, .. } => Some(name),
            TopicDiff::Added { .. } | TopicDiff::Changed { .. } => None,
        })
    }

    /// Returns whether nothing has changed that brokers act on. (Producer ids matter to the
    /// controller only.)
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

fn topics(old: &Image, new: &Image) -> Vec<TopicDiff> {
    let old = old.topics().map();
    let new = new.topics().map();
    let mut diffs = Vec::new();
    for change in new.changes(old, Arc::ptr_eq) {
        match change {
            Change::Added(_, topic) => diffs.push(added(topic)),
            Change::Removed(_, topic) => diffs.push(removed(topic)),
            Change::Changed(_, was, is) if was.id != is.id => {
                diffs.extend([removed(was), added(is)]);
            }
            Change::Changed(_, was, is) => diffs.extend(changed(was, is)),
        }
    }
    diffs
}

fn added(topic: &Topic) -> TopicDiff {
    TopicDiff::Added { name: topic.name.clone(), id: topic.id }
}

fn removed(topic: &Topic) -> TopicDiff {
    TopicDiff::Removed { name: topic.name.clone(), id: topic.id }
}

fn changed(was: &Topic, is: &Topic) -> Option<TopicDiff> {
    let differs = |(index, partition): &(PartitionIndex, &Arc<Partition>)| {
        was.partition(*index)
            .is_none_or(|before| !Arc::ptr_eq(before, partition) && before != *partition)
    };
    let partitions: Vec<_> = is.numbered().filter(differs).map(|(index, _)| index).collect();
    let any = !partitions.is_empty();
    any.then(|| TopicDiff::Changed { name: is.name.clone(), id: is.id, partitions })
}

fn configs(old: &Image, new: &Image) -> Vec<ConfigResource> {
    let changes = new
        .configs()
        .map()
        .changes(old.configs().map(), |was, is| Arc::ptr_eq(was, is) || was == is);
    let resource = |change| match change {
        Change::Added(resource, _)
        | Change::Changed(resource, _, _)
        | Change::Removed(resource, _) => ConfigResource::clone(resource),
    };
    changes.into_iter().map(resource).collect()
}

fn brokers(old: &Image, new: &Image) -> Vec<NodeId> {
    let old = old.brokers().map();
    let new = new.brokers().map();
    if Arc::ptr_eq(old, new) {
        return Vec::new();
    }
    let removed_ids = old.keys().filter(|id| !new.contains_key(id));
    let changed = new.iter().filter(|(id, broker)| old.get(id) != Some(broker)).map(|(id, _)| id);
    let mut ids: Vec<NodeId> = removed_ids.chain(changed).copied().collect();
    ids.sort_unstable();
    ids
}
