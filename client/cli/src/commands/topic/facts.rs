//! Topic information that several commands need and that the metadata does not include.

use std::collections::BTreeMap;

use client::admin::{Admin, ConfigEntry, Extent, LogDirPartition, Resource};
use client::cluster::{Partition, Topic};
use client::error::Error;
use futures::future::join_all;
use protocol::ids::{NodeId, TopicName, TopicPartition};

use crate::failure::Outcome;

/// The settings of topics.
#[derive(Debug, Default)]
pub(crate) struct TopicConfigs {
    configs: BTreeMap<String, Vec<ConfigEntry>>,
}

impl TopicConfigs {
    /// Fetches the settings of all these topics in one request.
    pub(crate) async fn of(
        admin: &Admin,
        topics: impl Iterator<Item = &TopicName>,
    ) -> Result<Self, Error> {
        let resources: Vec<Resource> =
            topics.map(|topic| Resource::Topic(topic.to_string())).collect();
        let mut fetched = Self::default();
        if resources.is_empty() {
            return Ok(fetched);
        }
        for (resource, configs) in admin.describe_configs(&resources).await? {
            let Resource::Topic(name) = resource else { continue };
            let mut configs = configs?;
            configs.sort_by(|a, b| a.name.cmp(&b.name));
            fetched.configs.insert(name, configs);
        }
        Ok(fetched)
    }

    /// Returns the settings of a topic, sorted by name, or none if they were not fetched.
    pub(crate) fn configs(&self, topic: &TopicName) -> &[ConfigEntry] {
        self.configs.get(topic.as_str()).map_or(&[], Vec::as_slice)
    }

    /// Returns `min.insync.replicas` of a topic.
    pub(crate) fn min_in_sync(&self, topic: &TopicName) -> Option<usize> {
        let config = self.configs(topic).iter().find(|c| c.name == "min.insync.replicas")?;
        config.value.as_ref()?.parse().ok()
    }
}

/// Returns the start and end of each partition that has a leader.
pub(crate) async fn extents(
    admin: &Admin,
    topic: &Topic,
) -> Result<BTreeMap<TopicPartition, Extent>, Error> {
    let led = |of: &TopicPartition| {
        topic.partition(of.partition).is_some_and(|partition| partition.leader.is_some())
    };
    let led: Vec<TopicPartition> = topic.topic_partitions().filter(led).collect();
    admin.extents(&led).await
}

/// Returns the size of each partition on its leader. Sizes that a broker does not report are left out, since the rest
/// is still worth printing.
pub(crate) async fn sizes_on_leaders(
    admin: &Admin,
    topic: &Topic,
) -> BTreeMap<TopicPartition, i64> {
    let mut led: BTreeMap<NodeId, Vec<TopicPartition>> = BTreeMap::new();
    for partition in &topic.partitions {
        let Some(leader) = partition.leader else { continue };
        let of = TopicPartition { topic: topic.name.clone(), partition: partition.index };
        led.entry(leader).or_default().push(of);
    }
    let asking = led.iter().map(|(leader, partitions)| admin.sizes_on(*leader, partitions));
    join_all(asking).await.into_iter().filter_map(Result::ok).flatten().collect()
}

/// Returns the size of each topic on disk. Records errors from individual brokers and directories in `outcome`.
pub(crate) async fn sizes(
    admin: &Admin,
    outcome: &mut Outcome,
) -> Result<BTreeMap<TopicName, i64>, Error> {
    let mut sizes = BTreeMap::new();
    for replica in replicas(admin, outcome).await? {
        *sizes.entry(replica.on_disk.partition.topic).or_default() += replica.on_disk.size_bytes;
    }
    Ok(sizes)
}

/// A replica and its location.
#[derive(Debug)]
pub(crate) struct Replica {
    pub(crate) broker: NodeId,
    pub(crate) dir: String,
    pub(crate) on_disk: LogDirPartition,
}

/// Returns every replica on disk. Records errors from individual brokers and directories in `outcome`.
pub(crate) async fn replicas(admin: &Admin, outcome: &mut Outcome) -> Result<Vec<Replica>, Error> {
    let mut all = Vec::new();
    for (broker, dirs) in admin.log_dirs().await? {
        let dirs = outcome.note(dirs).unwrap_or_default();
        for dir in dirs.into_iter().filter_map(|dir| outcome.note(dir)) {
            let path = dir.path;
            let here = dir.partitions.into_iter().filter(|on_disk| !on_disk.is_future);
            all.extend(here.map(|on_disk| Replica { broker, dir: path.clone(), on_disk }));
        }
    }
    Ok(all)
}

/// Returns whether some replicas of a partition are not in sync.
pub(crate) fn is_under_replicated(partition: &Partition) -> bool {
    partition.in_sync.len() < partition.replicas.len()
}
