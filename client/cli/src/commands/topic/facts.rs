//! Topic information that several commands need and that the metadata does not include.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::admin::{Admin, ConfigEntry, LogDirPartition, OffsetBounds, Reassignment, Resource};
use client::cluster::{Partition, Topic};
use client::error::Error;
use client::health::Replicas;
use futures::future::join_all;
use protocol::ids::Offset;
use protocol::ids::{NodeId, PartitionIndex, TopicName, TopicPartition};
use tokio::time::timeout;

use super::uploads;
use crate::failure::Outcome;
use crate::output::{counted, shortened};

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

    /// Returns `min.insync.replicas` of a topic, or Kafka's default if it is unknown.
    pub(crate) fn min_isr(&self, topic: &TopicName) -> i32 {
        self.min_in_sync(topic).map_or(1, |count| count as i32)
    }
}

/// Returns the start and end of each partition that has a leader.
pub(crate) async fn offset_bounds(
    admin: &Admin,
    topics: &[&Topic],
) -> Result<BTreeMap<TopicPartition, OffsetBounds>, Error> {
    admin.offset_bounds(by_leader(topics).values().flatten()).await
}

fn by_leader(topics: &[&Topic]) -> BTreeMap<NodeId, Vec<TopicPartition>> {
    let mut led: BTreeMap<NodeId, Vec<TopicPartition>> = BTreeMap::new();
    for topic in topics {
        for partition in &topic.partitions {
            let Some(leader) = partition.leader else { continue };
            let topic_partition =
                TopicPartition { topic: topic.name.clone(), partition: partition.index };
            led.entry(leader).or_default().push(topic_partition);
        }
    }
    led
}

/// Returns the replica of each partition on its leader. Replicas that a broker does not report are
/// left out, since the rest is still worth printing.
pub(crate) async fn on_leaders(
    admin: &Admin,
    topics: &[&Topic],
) -> BTreeMap<TopicPartition, LogDirPartition> {
    let led = by_leader(topics);
    let asking = led.iter().map(|(leader, partitions)| admin.log_dirs_with(*leader, partitions));
    let dirs = join_all(asking).await.into_iter().filter_map(Result::ok).flatten();
    let replicas = dirs.filter_map(|(_, dir)| dir.ok()).flat_map(|dir| dir.partitions);
    replicas
        .filter(|replica| !replica.is_future)
        .map(|replica| (replica.partition.clone(), replica))
        .collect()
}

/// Returns the size of each partition on its leader, as far as it is known.
pub(crate) async fn sizes_on_leaders(
    admin: &Admin,
    topics: &[&Topic],
) -> BTreeMap<TopicPartition, i64> {
    on_leaders(admin, topics)
        .await
        .into_iter()
        .map(|(partition, replica)| (partition, replica.size_bytes))
        .collect()
}

/// Like [`sizes_on_leaders`], including the records that only the object store has.
pub(super) async fn sizes_with_remote(
    admin: &Admin,
    topics: &[&Topic],
) -> BTreeMap<TopicPartition, i64> {
    let mut sizes = sizes_on_leaders(admin, topics).await;
    for uploads in uploads::of_topics(admin, topics).await {
        let Some(remote_bytes) = uploads.remote_bytes else { continue };
        let Ok(topic) = TopicName::new(&uploads.topic) else { continue };
        if uploads.start < uploads.local_start {
            let partition = TopicPartition { topic, partition: PartitionIndex(uploads.partition) };
            sizes.insert(partition, remote_bytes + uploads.lag_bytes);
        }
    }
    sizes
}

/// Returns the committed offsets or start offsets of all groups that the user may describe. Groups
/// that cannot be read are left out.
pub(super) async fn committed(admin: &Admin) -> Vec<(String, TopicPartition, Offset)> {
    let groups = admin.list_groups().await.unwrap_or_default();
    let mut all = Vec::new();
    for groups in groups.chunks(50) {
        let fetched =
            join_all(groups.iter().map(|group| admin.positions(&group.group, group.is_share())))
                .await;
        for (listed, offsets) in groups.iter().zip(fetched) {
            let offsets = offsets.unwrap_or_default().into_iter();
            all.extend(offsets.filter_map(|(partition, committed)| {
                Some((listed.group.clone(), partition, committed?.offset))
            }));
        }
    }
    all
}

/// Returns a clause such as `; 2 groups would lose offsets (a, b)`, or nothing if there are no
/// groups.
pub(super) fn affected<'a>(groups: impl Iterator<Item = &'a String>, effect: &str) -> String {
    let names = Vec::from_iter(BTreeSet::from_iter(groups).into_iter().cloned());
    match names.len() {
        0 => String::new(),
        count => {
            format!("; {} {effect} ({})", counted(count, "group"), shortened(names).join(", "))
        }
    }
}

/// A replica and its location.
#[derive(Debug)]
pub(crate) struct Replica {
    pub(crate) broker: NodeId,
    pub(crate) dir: String,
    pub(crate) on_disk: LogDirPartition,
}

/// Returns every replica on disk. Records errors from individual brokers and directories in
/// `outcome`.
pub(crate) async fn replicas(admin: &Admin, outcome: &mut Outcome) -> Result<Vec<Replica>, Error> {
    let mut all = Vec::new();
    for (broker, dirs) in admin.log_dirs().await? {
        let dirs = outcome.record(dirs).unwrap_or_default();
        for dir in dirs.into_iter().filter_map(|dir| outcome.record(dir)) {
            let path = dir.path;
            let current = dir.partitions.into_iter().filter(|on_disk| !on_disk.is_future);
            all.extend(current.map(|on_disk| Replica { broker, dir: path.clone(), on_disk }));
        }
    }
    Ok(all)
}

/// The reassignments in progress. The metadata lists the replicas that they add like any others.
#[derive(Debug, Default)]
pub(crate) struct Reassignments(BTreeMap<TopicPartition, Reassignment>);

impl Reassignments {
    /// Kafka forwards the request to the controller, and does not respond while there is none.
    const TIMEOUT: Duration = Duration::from_secs(5);

    /// Fetches the reassignments, unless every replica of interest is in sync. If the request
    /// fails, for example because the user is not authorized, a replica that is being added counts
    /// as out of sync.
    pub(crate) async fn fetch_unless(all_in_sync: bool, admin: &Admin) -> Self {
        if all_in_sync {
            return Self::default();
        }
        let listed = timeout(Self::TIMEOUT, admin.reassignments()).await;
        Self(listed.ok().and_then(Result::ok).unwrap_or_default())
    }

    /// Returns the reassignment of a partition.
    pub(crate) fn of(&self, topic: &TopicName, partition: PartitionIndex) -> Option<&Reassignment> {
        self.0.get(&TopicPartition { topic: topic.clone(), partition })
    }

    /// Returns the replicas of a partition, with those that are being added or removed.
    pub(crate) fn replicas<'a>(&'a self, topic: &Topic, partition: &'a Partition) -> Replicas<'a> {
        let replicas = Replicas::of(partition);
        let Some(moving) = self.of(&topic.name, partition.index) else { return replicas };
        Replicas { adding: &moving.adding, removing: &moving.removing, ..replicas }
    }
}
