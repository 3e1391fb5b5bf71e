//! The groups of the whole cluster and their lag, as far as the user may see them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::admin::{GroupDescription, Isolation, ListedGroup, OffsetBounds, ShareOffset};
use client::cluster::TopicSelection;
use client::{Error, health};
use futures::future::join;
use protocol::ErrorCode;
use protocol::extension::{Backlog, DescribeBacklogs};
use protocol::ids::{Offset, TopicName, TopicPartition};
use tokio::time::timeout;

use super::query::ClusterQuery;

/// The maximum number of groups that a page describes.
const GROUPS_MAX: usize = 1000;
/// The maximum time to wait for the start offsets of a share group.
const START_OFFSETS_WAIT: Duration = Duration::from_secs(1);

/// A group with its committed offsets.
#[derive(Debug)]
pub(crate) struct GroupLag {
    pub(crate) description: GroupDescription,
    /// The committed offsets, sorted by partition.
    pub(crate) positions: Vec<Position>,
    /// The progress of a share group.
    pub(crate) starts: Result<BTreeMap<TopicPartition, ShareOffset>, Error>,
    /// The backlog in each topic, as far as it is known.
    pub(crate) backlogs: Vec<Backlog>,
}

/// The committed offset of a group in a partition, or the start offset of a share group.
#[derive(Debug)]
pub(crate) struct Position {
    pub(crate) partition: TopicPartition,
    pub(crate) committed: Offset,
    /// The lag of a share group.
    unfinished: Option<i64>,
    /// The start and end offset of the partition; `None` if its leader has not answered.
    pub(crate) extent: Option<(Offset, Offset)>,
}

impl Position {
    /// Returns the number of records after the committed offset.
    pub(crate) fn lag(&self) -> Option<i64> {
        let (start, end) = self.extent.unzip();
        health::lag(Some(self.committed), self.unfinished, OffsetBounds { start, end })
    }
}

impl GroupLag {
    /// Returns the lag, summed over the partitions in which it is known.
    pub(crate) fn lag(&self) -> i64 {
        let uncommitted = self.backlogs.iter().map(|backlog| backlog.uncommitted_lag);
        self.positions.iter().filter_map(Position::lag).chain(uncommitted).sum()
    }

    /// Returns whether the lag is known in every partition.
    pub(crate) fn is_complete(&self) -> bool {
        self.starts.is_ok() && self.positions.iter().all(|position| position.extent.is_some())
    }

    /// Returns the topics in which the group has offsets.
    pub(crate) fn topics(&self) -> Vec<&TopicName> {
        let topics = self.positions.chunk_by(|a, b| a.partition.topic == b.partition.topic);
        topics.map(|positions| &positions[0].partition.topic).collect()
    }

    /// Returns the topics in which the group has offsets, or its members own partitions.
    pub(crate) fn used_topics(&self) -> BTreeSet<&str> {
        let owned = self.description.members.iter().flat_map(|member| &member.assignment);
        let committed = self.positions.iter().map(|position| &position.partition);
        committed.chain(owned).map(|partition| partition.topic.as_str()).collect()
    }
}

/// Returns the groups whose names `is_wanted` accepts, with the most lag first. A topic limits the
/// result to the offsets in that topic.
pub(crate) async fn groups(
    cluster_query: &ClusterQuery,
    topic: Option<&TopicName>,
    is_wanted: impl Fn(&str) -> bool,
) -> Vec<GroupLag> {
    cluster_query.check_coordinators(TopicName::CONSUMER_OFFSETS);
    let lists =
        cluster_query.reachable.iter().map(|id| cluster_query.admin.list_groups_of(*id)).collect();
    let mut listed: Vec<ListedGroup> =
        cluster_query.get_all(lists).await.into_iter().flatten().collect();
    listed.retain(|one| is_wanted(&one.group));
    listed.sort_by(|a, b| a.group.cmp(&b.group));
    listed.dedup_by(|a, b| a.group == b.group);
    if listed.len() > GROUPS_MAX {
        let all = listed.len();
        cluster_query
            .add_note(format!("Only the first {GROUPS_MAX} of {all} groups are included."));
        listed.truncate(GROUPS_MAX);
    }
    let requests = listed.iter().map(|one| describe(cluster_query, &one.group)).collect();
    let mut groups = cluster_query.get_all(requests).await;
    if let Some(topic) = topic {
        groups.retain_mut(|group| {
            group.positions.retain(|position| position.partition.topic == *topic);
            for member in &mut group.description.members {
                member.assignment.retain(|partition| partition.topic == *topic);
            }
            !group.positions.is_empty()
        });
    }
    add_extents(cluster_query, &mut groups).await;
    groups.sort_by_cached_key(|group| (-group.lag(), group.description.group.clone()));
    groups
}

/// Returns one group.
pub(crate) async fn group(cluster_query: &ClusterQuery, name: &str) -> Result<GroupLag, Error> {
    let mut group = cluster_query.call(describe(cluster_query, name)).await?;
    add_extents(cluster_query, std::slice::from_mut(&mut group)).await;
    Ok(group)
}

async fn describe(cluster_query: &ClusterQuery, name: &str) -> Result<GroupLag, Error> {
    let description = cluster_query.admin.describe_any_group(name).await?;
    let mut group = GroupLag {
        description,
        positions: Vec::new(),
        starts: Ok(BTreeMap::new()),
        backlogs: Vec::new(),
    };
    if group.description.is_share() {
        // The group is shown even if a share coordinator is down, because the partition leaders
        // still report why its records wait.
        let timeout_error =
            || Error::refused("read the start offsets", ErrorCode::CoordinatorNotAvailable, None);
        group.starts = timeout(START_OFFSETS_WAIT, cluster_query.admin.share_offsets(name))
            .await
            .unwrap_or_else(|_| Err(timeout_error()));
        let positions = group.starts.iter().flatten().filter_map(|(topic_partition, offset)| {
            Some(Position {
                partition: topic_partition.clone(),
                committed: offset.start?,
                unfinished: offset.lag,
                extent: None,
            })
        });
        group.positions = positions.collect();
    } else {
        let positions = cluster_query.admin.committed_offsets(name).await?.into_iter().filter_map(
            |(partition, committed)| {
                Some(Position {
                    partition,
                    committed: committed?.offset,
                    unfinished: None,
                    extent: None,
                })
            },
        );
        group.positions = positions.collect();
    }
    Ok(group)
}

async fn add_extents(cluster_query: &ClusterQuery, groups: &mut [GroupLag]) {
    let partitions: BTreeSet<TopicPartition> =
        groups.iter().flat_map(|group| &group.positions).map(|at| at.partition.clone()).collect();
    let mut topics: Vec<TopicName> =
        partitions.iter().map(|partition| partition.topic.clone()).collect();
    topics.dedup();
    cluster_query.get(cluster_query.cluster().refresh(TopicSelection::Topics(topics))).await;
    let partitions = Vec::from_iter(partitions);
    let names = groups.iter().map(|group| group.description.group.clone()).collect();
    let request = DescribeBacklogs { groups: names };
    let (extents, backlogs) = join(
        cluster_query.extents(&partitions, Isolation::ReadUncommitted),
        cluster_query.ask_all(&request, "describe the lag of groups"),
    )
    .await;
    for group in &mut *groups {
        let topics = group.used_topics();
        let own = backlogs.iter().map(|(_, backlog)| backlog).filter(|backlog| {
            backlog.group == group.description.group && topics.contains(&*backlog.topic)
        });
        group.backlogs = own.cloned().collect();
    }
    for position in groups.iter_mut().flat_map(|group| &mut group.positions) {
        position.extent = extents.get(&position.partition).copied();
    }
}
