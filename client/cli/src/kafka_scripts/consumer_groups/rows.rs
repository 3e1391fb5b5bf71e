//! The rows of `--describe`: partitions with an assignment or a committed offset.

use std::collections::BTreeMap;

use client::admin::{
    CommittedOffset, GroupDescription, GroupMember, GroupOffsets, Isolation, OffsetAt,
};
use protocol::ids::{LeaderEpoch, Offset, TopicPartition};

use super::{Invocation, MISSING};
use crate::kafka_scripts::JavaException;

/// One row.
#[derive(Clone, Debug)]
pub(super) struct Row {
    pub(super) group: String,
    pub(super) partition: TopicPartition,
    pub(super) leader_epoch: Option<LeaderEpoch>,
    pub(super) offset: Option<Offset>,
    pub(super) end: Option<Offset>,
    pub(super) consumer: String,
    pub(super) host: String,
    pub(super) client: String,
}

impl Row {
    /// Returns the lag.
    pub(super) fn lag(&self) -> Option<i64> {
        Some(self.end?.get() - self.offset?.get())
    }

    /// Returns the cells, in the order of the columns.
    pub(super) fn cells(&self, verbose: bool) -> Vec<String> {
        let or_missing = |text: Option<String>| text.unwrap_or_else(|| MISSING.into());
        let mut cells = vec![
            self.group.clone(),
            self.partition.topic.to_string(),
            self.partition.partition.to_string(),
        ];
        if verbose {
            cells.push(or_missing(self.leader_epoch.map(|epoch| epoch.to_string())));
        }
        cells.push(or_missing(self.offset.map(|offset| offset.to_string())));
        cells.push(or_missing(self.end.map(|end| end.to_string())));
        cells.push(or_missing(self.lag().map(|lag| lag.to_string())));
        cells.extend([self.consumer.clone(), self.host.clone(), self.client.clone()]);
        cells
    }
}

impl Invocation<'_> {
    /// Returns the rows of a group. Assigned partitions come first, grouped by member, starting
    /// with the member that has the most partitions. Unassigned partitions follow.
    pub(super) async fn rows(&self, group: &GroupDescription) -> Result<Vec<Row>, JavaException> {
        let committed = self.committed(&group.group).await?;
        let mut members: Vec<&GroupMember> =
            group.members.iter().filter(|member| !member.assignment.is_empty()).collect();
        members.sort_by_key(|member| std::cmp::Reverse(member.assignment.len()));
        let mut assigned: Vec<TopicPartition> = Vec::new();
        let mut rows = Vec::new();
        for member in members {
            assigned.extend(member.assignment.iter().cloned());
            let owner =
                (member.member_id.clone(), format!("/{}", member.host), member.client_id.clone());
            rows.extend(self.rows_of(group, &member.assignment, &committed, &owner).await?);
        }
        let remaining: Vec<TopicPartition> =
            committed.keys().filter(|partition| !assigned.contains(partition)).cloned().collect();
        let unassigned = (MISSING.into(), MISSING.into(), MISSING.into());
        rows.extend(self.rows_of(group, &remaining, &committed, &unassigned).await?);
        Ok(rows)
    }

    /// Returns a group's committed offsets, or the start offsets of a share group.
    pub(super) async fn committed(&self, group: &str) -> Result<GroupOffsets, JavaException> {
        let committed =
            self.client.admin.positions(group, self.group_kind == super::GroupKind::Share).await;
        committed.map_err(|error| JavaException::wrapped(error).in_runtime())
    }

    async fn rows_of(
        &self,
        group: &GroupDescription,
        partitions: &[TopicPartition],
        committed: &GroupOffsets,
        (consumer, host, client): &(String, String, String),
    ) -> Result<Vec<Row>, JavaException> {
        let topics = self.topics_of(partitions).await;
        let topics = topics.map_err(|exception| exception.in_execution().in_runtime())?;
        let led: Vec<TopicPartition> = topics
            .iter()
            .flat_map(|topic| {
                let led = topic.partitions.iter().filter(|partition| partition.leader.is_some());
                led.map(|partition| TopicPartition {
                    topic: topic.name.clone(),
                    partition: partition.index,
                })
            })
            .filter(|topic_partition| partitions.contains(topic_partition))
            .collect();
        let ends = self.offsets_at(&led, OffsetAt::End).await?;
        let mut partitions = partitions.to_vec();
        partitions.sort();
        let row = |topic_partition: TopicPartition| {
            let committed: Option<&CommittedOffset> =
                committed.get(&topic_partition).and_then(Option::as_ref);
            let epoch = committed.map(|at| at.leader_epoch);
            Row {
                group: group.group.clone(),
                leader_epoch: epoch.filter(|epoch| *epoch != LeaderEpoch::NONE),
                offset: committed.map(|at| at.offset),
                end: ends.get(&topic_partition).copied().flatten(),
                partition: topic_partition,
                consumer: consumer.clone(),
                host: host.clone(),
                client: client.clone(),
            }
        };
        Ok(partitions.into_iter().map(row).collect())
    }

    /// Returns each partition's offset at the start, at the end or at a timestamp. The offset is
    /// `None` if all records are older than the timestamp.
    pub(super) async fn offsets_at(
        &self,
        partitions: &[TopicPartition],
        at: OffsetAt,
    ) -> Result<BTreeMap<TopicPartition, Option<Offset>>, JavaException> {
        let wanted = partitions.iter().map(|partition| (partition.clone(), at)).collect();
        let failed = |error| JavaException::wrapped(error).in_runtime();
        let listed = self.client.admin.list_offsets(&wanted, Isolation::ReadUncommitted).await;
        let listed = listed.map_err(failed)?.into_iter();
        listed.map(|(partition, listed)| Ok((partition, listed.map_err(failed)?.offset))).collect()
    }
}
