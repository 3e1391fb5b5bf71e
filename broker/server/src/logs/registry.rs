//! The registry, in which requests find the hosted partitions.

use std::sync::Arc;

use arc_swap::{ArcSwap, Guard};
use config::TopicConfig;
use engine::metadata::{Change, ChunkedMap};
use indexmap::IndexMap;
use platform::watch;
use protocol::ids::{PartitionIndex, TopicId, TopicName, TopicPartition};

use super::dirs::LogDirId;
use super::hosted::HostedPartition;
use crate::telemetry::TopicMetrics;

/// The current configuration of one topic, or of all topics without overrides.
type ConfigCell = Arc<ArcSwap<TopicConfig>>;

/// The partitions of one topic that are on this broker.
#[derive(Clone, Debug)]
pub struct HostedTopic {
    pub(crate) name: TopicName,
    pub(crate) id: TopicId,
    config: ConfigCell,
    pub(crate) metrics: Arc<TopicMetrics>,
    /// By partition index; `None` if it is on another broker, or not open yet.
    pub(crate) partitions: Vec<Option<Arc<HostedPartition>>>,
}

impl HostedTopic {
    /// Returns the topic of a partition, without any partitions yet.
    fn of(hosted: &HostedPartition, config: ConfigCell) -> Self {
        Self {
            name: hosted.id.topic.clone(),
            id: hosted.topic_id,
            config,
            metrics: Arc::clone(&hosted.metrics),
            partitions: Vec::with_capacity(1),
        }
    }

    fn put(&mut self, hosted: &Arc<HostedPartition>) {
        let index =
            usize::try_from(hosted.id.partition.get()).expect("partitions are numbered from 0");
        if self.partitions.len() <= index {
            self.partitions.resize(index + 1, None);
        }
        self.partitions[index] = Some(Arc::clone(hosted));
    }

    /// Returns its current configuration.
    pub fn config(&self) -> Guard<Arc<TopicConfig>> {
        self.config.load()
    }

    /// Returns the partition, if this broker hosts it.
    pub fn partition(&self, index: PartitionIndex) -> Option<&Arc<HostedPartition>> {
        self.partitions.get(usize::try_from(index.get()).ok()?)?.as_ref()
    }
}

/// All partitions on this broker, which can be read without a lock.
#[derive(Debug)]
pub struct Registry {
    topics: ArcSwap<Topics>,
    /// The topics without overrides share this, so that a change of the broker's values need not
    /// update each of them.
    defaults: ConfigCell,
    /// Incremented after each pass of the reconciler, so that tasks can wait for a topic.
    pub(crate) changed: watch::Sender<u64>,
}

/// A snapshot of the registry. It shares everything that has not changed with the previous one.
#[derive(Clone, Debug, Default)]
pub struct Topics {
    by_name: ChunkedMap<TopicName, Arc<HostedTopic>>,
    by_id: ChunkedMap<TopicId, Arc<HostedTopic>>,
}

impl Topics {
    /// Returns the topic with this name.
    pub fn by_name(&self, name: &str) -> Option<&Arc<HostedTopic>> {
        self.by_name.get(name)
    }

    /// Returns the topic with this id.
    pub fn by_id(&self, id: TopicId) -> Option<&Arc<HostedTopic>> {
        self.by_id.get(&id)
    }

    /// Returns all topics, in no particular order.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<HostedTopic>> {
        self.by_name.values()
    }

    /// Returns the partitions of `old` that this snapshot lacks.
    pub(super) fn removed_since(&self, old: &Self) -> Vec<Arc<HostedPartition>> {
        let changes = self.by_id.changes(&old.by_id, Arc::ptr_eq).into_iter();
        let topics = changes.filter_map(|change| match change {
            Change::Changed(id, ..) | Change::Removed(id, _) => old.by_id(*id),
            Change::Added(..) => None,
        });
        let before = topics.flat_map(|topic| topic.partitions.iter().flatten());
        before.filter(|hosted| !self.contains(hosted)).cloned().collect()
    }

    /// Returns whether it has this very partition, and not another one with the same id.
    pub(super) fn contains(&self, hosted: &Arc<HostedPartition>) -> bool {
        let known =
            self.by_id(hosted.topic_id).and_then(|topic| topic.partition(hosted.id.partition));
        known.is_some_and(|known| Arc::ptr_eq(known, hosted))
    }
}

impl Registry {
    /// Returns an empty registry. `defaults` is the configuration of a topic without overrides.
    pub(super) fn new(defaults: TopicConfig) -> Self {
        let defaults = Arc::new(ArcSwap::from_pointee(defaults));
        Self { topics: ArcSwap::default(), defaults, changed: watch::Sender::new(0) }
    }

    /// Returns the current snapshot. A request takes it once and keeps it.
    pub fn topics(&self) -> Guard<Arc<Topics>> {
        self.topics.load()
    }

    /// Returns every partition, in no particular order.
    pub fn partitions(&self) -> Vec<Arc<HostedPartition>> {
        self.topics().all().flat_map(|topic| topic.partitions.iter().flatten().cloned()).collect()
    }

    /// Returns every partition in a log dir, in no particular order.
    pub(crate) fn partitions_in(&self, log_dir: LogDirId) -> Vec<Arc<HostedPartition>> {
        let mut partitions = self.partitions();
        partitions.retain(|hosted| hosted.log_dir() == log_dir);
        partitions
    }

    /// Adds partitions that are now open, all at once. `overridden` returns the configuration of a
    /// new topic that has overrides. A known topic keeps its configuration until
    /// [`Self::configure`], whose caller must see what changes.
    ///
    /// `is_current` returns whether the metadata has the partition's topic under its name. If not,
    /// it never displaces one that is.
    pub(crate) fn add(
        &self,
        opened: &[Arc<HostedPartition>],
        is_current: impl Fn(&HostedPartition) -> bool,
        overridden: impl Fn(&TopicName) -> Option<Arc<TopicConfig>>,
    ) {
        let (current, outdated): (Vec<_>, Vec<_>) =
            opened.iter().partition(|hosted| is_current(hosted));
        let config = |name: &TopicName| self.cell(overridden(name));
        self.change(|topics| {
            for topic in topics.extended(&current, config) {
                topics.put(topic);
            }
            for topic in topics.extended(&outdated, config) {
                topics.put_unless_name_taken(topic);
            }
        });
    }

    /// Changes the configuration of a topic in the current snapshot. With `None`, the topic follows
    /// the defaults.
    pub(crate) fn configure(&self, topic: &HostedTopic, overridden: Option<Arc<TopicConfig>>) {
        let follows_defaults = Arc::ptr_eq(&topic.config, &self.defaults);
        match overridden {
            None if follows_defaults => {}
            Some(overridden) if !follows_defaults => topic.config.store(overridden),
            overridden => {
                let changed =
                    Arc::new(HostedTopic { config: self.cell(overridden), ..topic.clone() });
                self.change(|topics| topics.put(Arc::clone(&changed)));
            }
        }
    }

    /// Changes the configuration of all topics without overrides, and returns the previous one.
    pub(crate) fn swap_defaults(&self, defaults: Arc<TopicConfig>) -> Arc<TopicConfig> {
        self.defaults.swap(defaults)
    }

    fn cell(&self, overridden: Option<Arc<TopicConfig>>) -> ConfigCell {
        overridden.map_or_else(
            || Arc::clone(&self.defaults),
            |overridden| Arc::new(ArcSwap::new(overridden)),
        )
    }

    /// Removes retired partitions, all at once.
    pub(crate) fn remove(&self, retired: &[Arc<HostedPartition>]) {
        if !retired.is_empty() {
            self.change(|topics| {
                for hosted in retired {
                    topics.remove(&hosted.id, hosted.topic_id);
                }
            });
        }
    }

    fn change(&self, mut change: impl FnMut(&mut Topics)) {
        self.topics.rcu(|topics| {
            let mut next = Topics::clone(topics);
            change(&mut next);
            next
        });
    }
}

impl Topics {
    /// Returns the topics of these partitions, including them.
    fn extended(
        &self,
        opened: &[&Arc<HostedPartition>],
        config: impl Fn(&TopicName) -> ConfigCell,
    ) -> Vec<Arc<HostedTopic>> {
        // Each topic is copied once, however many partitions are added to it.
        let mut changed: IndexMap<TopicId, HostedTopic> = IndexMap::new();
        for hosted in opened {
            let topic = changed.entry(hosted.topic_id).or_insert_with(|| {
                match self.by_id.get(&hosted.topic_id) {
                    Some(known) => HostedTopic::clone(known),
                    None => HostedTopic::of(hosted, config(&hosted.id.topic)),
                }
            });
            topic.put(hosted);
        }
        changed.into_values().map(Arc::new).collect()
    }

    fn remove(&mut self, id: &TopicPartition, topic_id: TopicId) {
        let Some(known) = self.by_id.remove(&topic_id) else { return };
        // A new topic with the same name has another id, and stays.
        if self.by_name.get(&known.name).is_some_and(|topic| topic.id == topic_id) {
            self.by_name.remove(&known.name);
        }
        let mut rest = Arc::unwrap_or_clone(known);
        rest.partitions[id.partition.get().unsigned_abs() as usize] = None;
        if rest.partitions.iter().rev().any(Option::is_some) {
            self.put_unless_name_taken(Arc::new(rest));
        }
    }

    /// Like [`Self::put`], but leaves the name to another topic that has it.
    fn put_unless_name_taken(&mut self, topic: Arc<HostedTopic>) {
        if self.by_name.get(&topic.name).is_none_or(|holder| holder.id == topic.id) {
            self.put(topic);
        } else {
            self.by_id.insert(topic.id, topic);
        }
    }

    fn put(&mut self, topic: Arc<HostedTopic>) {
        self.by_name.insert(topic.name.clone(), Arc::clone(&topic));
        self.by_id.insert(topic.id, topic);
    }
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;
    use crate::logs::hosted::tests::{hosted, hosted_as};

    #[test]
    fn new_defaults_reach_a_topic_without_overrides_without_a_new_snapshot() {
        let dir = TempDir::new().expect("a directory");
        let registry = Registry::new(TopicConfig::default());
        registry.add(&[hosted(&dir)], |_| true, |_| None);
        let keeping =
            |retention_ms| Arc::new(TopicConfig { retention_ms, ..TopicConfig::default() });
        let retention =
            || registry.topics().by_name("brief").map(|topic| topic.config().retention_ms);

        let snapshot = registry.topics.load_full();
        registry.swap_defaults(keeping(1));
        assert_eq!(retention(), Some(1));
        assert!(Arc::ptr_eq(&snapshot, &registry.topics.load_full()));

        let topic = || Arc::clone(registry.topics().by_name("brief").expect("it is hosted"));
        registry.configure(&topic(), Some(keeping(2)));
        registry.swap_defaults(keeping(3));
        assert_eq!(retention(), Some(2));
        registry.configure(&topic(), None);
        assert_eq!(retention(), Some(3));
    }

    #[test]
    fn a_late_log_of_a_deleted_or_renamed_topic_does_not_disturb_its_successor() {
        let [old, new] = [1, 2].map(|number| TopicId(uuid::Uuid::from_u128(number)));
        for (name, topic_id) in [("live", old), ("former", new)] {
            for is_one_batch in [false, true] {
                let dir = TempDir::new().expect("a directory");
                let registry = Registry::new(TopicConfig::default());
                let live = hosted_as(&dir, "live", (new, PartitionIndex(0)));
                let late = [hosted_as(&dir, name, (topic_id, PartitionIndex(1)))];
                let add = |opened: &[Arc<HostedPartition>]| {
                    registry.add(opened, |hosted| hosted.id == live.id, |_| None)
                };
                if is_one_batch {
                    add(&[Arc::clone(&late[0]), Arc::clone(&live)]);
                } else {
                    add(std::slice::from_ref(&live));
                    add(&late);
                }
                let holder = |name: &str| registry.topics().by_name(name).map(|topic| topic.id);
                assert_eq!(holder("live"), Some(new));
                registry.remove(&late);
                assert_eq!([holder("live"), holder("former")], [Some(new), None]);
                assert_eq!(registry.partitions().len(), 1);
            }
        }
    }

    #[test]
    fn a_new_partition_does_not_change_the_configuration_of_its_topic() {
        let dir = TempDir::new().expect("a directory");
        let registry = Registry::new(TopicConfig::default());
        registry.add(&[hosted(&dir)], |_| true, |_| None);
        let overridden = Arc::new(TopicConfig { retention_ms: 1, ..TopicConfig::default() });
        let second = hosted_as(&dir, "brief", (TopicId::ZERO, PartitionIndex(1)));
        registry.add(&[second], |_| true, |_| Some(Arc::clone(&overridden)));
        let retention = registry.topics().by_name("brief").map(|topic| topic.config().retention_ms);
        assert_eq!(retention, Some(TopicConfig::default().retention_ms));
    }
}
