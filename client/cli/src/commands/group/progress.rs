//! The progress of a group: its committed offset and lag in each partition.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ids::TopicPartition;

use client::admin::{
    Admin, CommittedOffset, GroupDescription, GroupMember, GroupOffsets, OffsetBounds,
};
use client::cluster::TopicSelection;
use client::error::Error;
use client::health;

use crate::failure::Failure;

/// The progress in a partition that has a committed offset or is assigned to a member.
#[derive(Debug)]
pub(crate) struct Progress<'a> {
    /// The partition.
    pub(crate) partition: TopicPartition,
    /// The committed offset, if there is one.
    pub(crate) committed: Option<CommittedOffset>,
    /// The lag of a share group, which has no committed offset.
    unfinished: Option<i64>,
    /// The start and end of the partition.
    pub(crate) bounds: OffsetBounds,
    /// The member that the partition is assigned to.
    pub(crate) member: Option<&'a GroupMember>,
}

impl<'a> Progress<'a> {
    /// Returns the progress in each partition that is assigned or has a committed offset.
    pub(crate) async fn of(admin: &Admin, group: &'a GroupDescription) -> Result<Vec<Self>, Error> {
        let (committed, share_offsets) = if group.is_share() {
            (GroupOffsets::new(), admin.share_offsets(&group.group).await?)
        } else {
            (admin.committed_offsets(&group.group).await?, BTreeMap::new())
        };
        let mut owners: BTreeMap<&TopicPartition, &GroupMember> = BTreeMap::new();
        for member in &group.members {
            owners.extend(member.assignment.iter().map(|partition| (partition, member)));
        }
        let partitions: BTreeSet<&TopicPartition> =
            owners.keys().copied().chain(committed.keys()).chain(share_offsets.keys()).collect();
        let topics: BTreeSet<_> =
            partitions.iter().map(|topic_partition| topic_partition.topic.clone()).collect();
        let cluster = admin.cluster();
        let wanted = TopicSelection::Topics(Vec::from_iter(topics));
        let view = cluster.retrying(|| cluster.refresh(wanted.clone())).await?;
        // Leave out offline partitions, because asking for their offsets would take until the
        // timeout.
        let is_online = |topic_partition: &&TopicPartition| {
            view.partition(topic_partition).is_none_or(|known| known.leader.is_some())
        };
        let online: Vec<&TopicPartition> = partitions.iter().copied().filter(is_online).collect();
        let offset_bounds = admin.offset_bounds(online).await?;
        let line = |partition: &TopicPartition| Self {
            committed: committed.get(partition).cloned().flatten(),
            unfinished: share_offsets.get(partition).and_then(|offset| offset.lag),
            bounds: offset_bounds.get(partition).copied().unwrap_or_default(),
            member: owners.get(partition).copied(),
            partition: partition.clone(),
        };
        Ok(partitions.into_iter().map(line).collect())
    }

    /// Returns the lag in records, if it is known.
    pub(crate) fn lag(&self) -> Option<i64> {
        health::lag(
            self.committed.as_ref().map(|committed| committed.offset),
            self.unfinished,
            self.bounds,
        )
    }

    /// The metadata of the committed offset.
    pub(super) fn metadata(&self) -> Option<&str> {
        Some(self.committed.as_ref()?.metadata.as_str()).filter(|text| !text.is_empty())
    }
}

/// Returns the total lag, if it is known for all partitions.
pub(crate) fn total_lag(progress: &[Progress<'_>]) -> Option<i64> {
    progress.iter().map(Progress::lag).sum()
}

/// Returns a failure if the end of a partition is unknown, unless it is deleted or hidden by ACLs.
pub(super) fn unknown_end_failure(admin: &Admin, lines: &[Progress<'_>]) -> Option<Failure> {
    let view = admin.cluster().view();
    let unknown = lines.iter().filter(|line| line.bounds.end.is_none());
    let partition =
        unknown.map(|line| &line.partition).find(|partition| view.partition(partition).is_some());
    partition.map(Failure::unknown_end)
}
