//! The share-partitions of this broker. They are indexed, so that a change of the metadata reaches
//! only those that it concerns.

use std::collections::{BTreeMap, BTreeSet};

use engine::metadata::{Diff, ResourceKind, TopicDiff};
use engine::share::Key;
use protocol::ids::{PartitionIndex, TopicId};

/// A value for each share-partition, by group and by topic.
#[derive(Debug)]
pub(super) struct SharePartitions<T> {
    by_key: BTreeMap<Key, T>,
    /// The keys of each topic. No set is empty.
    by_topic: BTreeMap<TopicId, BTreeSet<Key>>,
}

impl<T> Default for SharePartitions<T> {
    fn default() -> Self {
        Self { by_key: BTreeMap::new(), by_topic: BTreeMap::new() }
    }
}

impl<T> SharePartitions<T> {
    pub(super) fn get(&self, key: &Key) -> Option<&T> {
        self.by_key.get(key)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_key.is_empty()
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &T> {
        self.by_key.values()
    }

    pub(super) fn of_group<'a>(&'a self, group: &'a str) -> impl Iterator<Item = &'a T> {
        let partition = PartitionIndex(i32::MIN);
        let first = Key { group: group.into(), topic: TopicId::ZERO, partition };
        let own = self.by_key.range(first..).take_while(move |(key, _)| *key.group == *group);
        own.map(|(_, value)| value)
    }

    pub(super) fn of_partition(
        &self,
        partition_key: (TopicId, PartitionIndex),
    ) -> impl Iterator<Item = &T> {
        let keys = self.by_topic.get(&partition_key.0).into_iter().flatten();
        keys.filter(move |key| key.partition == partition_key.1).filter_map(|key| self.get(key))
    }

    pub(super) fn insert(&mut self, key: Key, value: T) {
        self.by_topic.entry(key.topic).or_default().insert(key.clone());
        self.by_key.insert(key, value);
    }

    pub(super) fn remove(&mut self, key: &Key) {
        self.by_key.remove(key);
        let Some(keys) = self.by_topic.get_mut(&key.topic) else { return };
        keys.remove(key);
        if keys.is_empty() {
            self.by_topic.remove(&key.topic);
        }
    }

    /// Returns those whose leader, features or group's settings may have changed. One may appear
    /// twice.
    pub(super) fn concerned_by<'a>(&'a self, diff: &'a Diff) -> Vec<&'a T> {
        if diff.features {
            return self.all().collect();
        }
        let groups = diff.configs.iter().filter(|config| config.kind == ResourceKind::Group);
        let mut found = Vec::from_iter(groups.flat_map(|it| self.of_group(&it.name)));
        for topic in &diff.topics {
            let (id, changed) = match topic {
                TopicDiff::Added { id, .. } | TopicDiff::Removed { id, .. } => (id, None),
                TopicDiff::Changed { id, partitions, .. } => (id, Some(partitions)),
            };
            let keys = self.by_topic.get(id).into_iter().flatten().filter(|key| {
                changed.is_none_or(|changed| changed.binary_search(&key.partition).is_ok())
            });
            found.extend(keys.filter_map(|key| self.get(key)));
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use engine::metadata::ConfigResource;
    use protocol::ids::TopicName;
    use uuid::Uuid;

    use super::*;

    #[test]
    fn a_change_of_the_metadata_reaches_only_the_share_partitions_that_it_concerns() {
        let id = |number: u128| TopicId(Uuid::from_u128(number));
        let key = |number: u128, index: i32| Key {
            group: format!("g{number}").into(),
            topic: id(number),
            partition: PartitionIndex(index),
        };
        let mut all = SharePartitions::default();
        for number in 1..=100 {
            for index in 0..2 {
                all.insert(key(number, index), (number, index));
            }
        }
        all.remove(&key(3, 0));
        let concerned = |diff: Diff| Vec::from_iter(all.concerned_by(&diff).into_iter().copied());
        let topic = |topic| Diff { topics: vec![topic], ..Diff::default() };
        let config = |resource| Diff { configs: vec![resource], ..Diff::default() };
        let name = || TopicName::new("t").expect("a name");

        let partitions = vec![PartitionIndex(1)];
        let changed = TopicDiff::Changed { name: name(), id: id(2), partitions };
        assert_eq!(concerned(topic(changed)), [(2, 1)]);
        assert_eq!(concerned(topic(TopicDiff::Removed { name: name(), id: id(3) })), [(3, 1)]);
        assert!(concerned(topic(TopicDiff::Added { name: name(), id: id(101) })).is_empty());
        assert_eq!(concerned(config(ConfigResource::group("g1"))), [(1, 0), (1, 1)]);
        assert_eq!(concerned(Diff { features: true, ..Diff::default() }).len(), 199);
    }
}
