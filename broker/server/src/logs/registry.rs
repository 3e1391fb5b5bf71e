//! The registry, in which requests find the hosted partitions.

use std::sync::Arc;

use arc_swap::ArcSwap;
use config::TopicConfig;
use indexmap::IndexMap;
use platform::watch;
use protocol::ids::{PartitionIndex, TopicId, TopicName, TopicPartition};

use super::dirs::LogDirId;
use super::hosted::HostedPartition;
use crate::telemetry::TopicMetrics;

/// The partitions of one topic that are on this broker.
#[derive(Clone, Debug)]
pub struct HostedTopic {
    pub(crate) name: TopicName,
    pub(crate) id: TopicId,
    /// Its current configuration.
    pub config: Arc<TopicConfig>,
    pub(crate) metrics: Arc<TopicMetrics>,
    /// By partition index; `None` if it is on another broker, or not open yet.
    pub(crate) partitions: Vec<Option<Arc<HostedPartition>>>,
}

impl HostedTopic {
    /// Returns the topic of a partition, without any partitions yet.
    fn of(hosted: &HostedPartition, config: &Arc<TopicConfig>) -> Self {
        Self {
            name: hosted.id.topic.clone(),
            id: hosted.topic_id,
            config: Arc::clone(config),
            metrics: Arc::clone(&hosted.metrics),
            partitions: Vec::new(),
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

    /// Returns the partition, if this broker hosts it.
    pub fn partition(&self, index: PartitionIndex) -> Option<&Arc<HostedPartition>> {
        self.partitions.get(usize::try_from(index.get()).ok()?)?.as_ref()
    }
}

/// All partitions on this broker, which can be read without a lock.
#[derive(Debug, Default)]
pub struct Registry {
    topics: ArcSwap<Topics>,
    /// Incremented after each pass of the reconciler, so that tasks can wait for a topic.
    pub(crate) changed: watch::Sender<u64>,
}

/// A snapshot of the registry. The order of its maps depends only on the events that led to it, as simulations require.
#[derive(Clone, Debug, Default)]
pub struct Topics {
    by_name: IndexMap<TopicName, Arc<HostedTopic>>,
    by_id: IndexMap<TopicId, Arc<HostedTopic>>,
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
}

impl Registry {
    /// Returns the current snapshot. A request takes it once and keeps it.
    pub fn topics(&self) -> arc_swap::Guard<Arc<Topics>> {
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

    /// Adds partitions that are now open, all at once, each with its topic's configuration.
    pub(crate) fn add(&self, opened: &[(Arc<HostedPartition>, Arc<TopicConfig>)]) {
        self.change(|topics| topics.add(opened));
    }

    /// Changes a topic's configuration.
    pub(crate) fn configure(&self, id: TopicId, config: &Arc<TopicConfig>) {
        self.change(|topics| {
            if let Some(known) = topics.by_id.get(&id) {
                let config = Arc::clone(config);
                topics.put(Arc::new(HostedTopic { config, ..HostedTopic::clone(known) }));
            }
        });
    }

    /// Removes retired partitions, all at once.
    pub(crate) fn remove(&self, retired: &[Arc<HostedPartition>]) {
        if !retired.is_empty() {
            self.change(|topics| retired.iter().for_each(|it| topics.remove(&it.id, it.topic_id)));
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
    fn add(&mut self, opened: &[(Arc<HostedPartition>, Arc<TopicConfig>)]) {
        // Each topic is copied once, however many partitions are added to it.
        let mut changed: IndexMap<TopicId, HostedTopic> = IndexMap::new();
        for (hosted, config) in opened {
            let topic = changed.entry(hosted.topic_id).or_insert_with(|| {
                let known = self.by_id.get(&hosted.topic_id);
                known.map_or_else(|| HostedTopic::of(hosted, config), |known| (**known).clone())
            });
            topic.config = Arc::clone(config);
            topic.put(hosted);
        }
        changed.into_values().for_each(|topic| self.put(Arc::new(topic)));
    }

    fn remove(&mut self, id: &TopicPartition, topic_id: TopicId) {
        let Some(known) = self.by_id.swap_remove(&topic_id) else { return };
        // A new topic with the same name has another id, and stays.
        if self.by_name.get(&id.topic).is_some_and(|topic| topic.id == topic_id) {
            self.by_name.swap_remove(&id.topic);
        }
        let mut rest = Arc::unwrap_or_clone(known);
        rest.partitions[id.partition.get().unsigned_abs() as usize] = None;
        if rest.partitions.iter().rev().any(Option::is_some) {
            let rest = Arc::new(rest);
            self.by_name.entry(id.topic.clone()).or_insert_with(|| Arc::clone(&rest));
            self.by_id.insert(topic_id, rest);
        }
    }

    fn put(&mut self, topic: Arc<HostedTopic>) {
        self.by_name.insert(topic.name.clone(), Arc::clone(&topic));
        self.by_id.insert(topic.id, topic);
    }
}
