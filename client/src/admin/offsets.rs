//! Offsets of partitions, and committed offsets of groups.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::ApiKey;
use protocol::ids::{Offset, PartitionIndex, TopicName, TopicPartition};
use protocol::messages::offset_delete_request::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use protocol::messages::{OffsetCommitRequest, OffsetDeleteRequest};

use super::{Admin, ItemResults, text};
use crate::boxed;
use crate::cluster::CoordinatorType;
use crate::error::Error;
use crate::offsets::{
    self, CommitTimes, Committed, CommittedOffset, GroupOffsets, Isolation, ListedOffset, OffsetAt,
};
use crate::wire::by_topic;

/// The last version of OffsetCommit that has a retention time (KIP-211).
const RETENTION_UNTIL: i16 = 4;

/// The range of offsets in a partition. A field is `None` if the leader does not answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OffsetBounds {
    /// The first offset that still exists.
    pub start: Option<Offset>,
    /// The offset of the next record.
    pub end: Option<Offset>,
}

impl Admin {
    /// Lists the start, the end, or the offset at a timestamp of each partition.
    #[boxed]
    pub async fn list_offsets(
        &self,
        wanted: &BTreeMap<TopicPartition, OffsetAt>,
        isolation: Isolation,
    ) -> Result<BTreeMap<TopicPartition, Result<ListedOffset, Error>>, Error> {
        offsets::list(&self.cluster, wanted, isolation).await
    }

    /// Returns the start and end offsets of each partition.
    pub async fn offset_bounds(
        &self,
        partitions: impl IntoIterator<Item = &TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, OffsetBounds>, Error> {
        self.list_offset_bounds(partitions.into_iter().cloned().collect()).await
    }

    #[boxed]
    async fn list_offset_bounds(
        &self,
        partitions: Vec<TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, OffsetBounds>, Error> {
        let starts: BTreeMap<TopicPartition, OffsetAt> =
            partitions.into_iter().map(|partition| (partition, OffsetAt::Start)).collect();
        let ends = starts.keys().map(|partition| (partition.clone(), OffsetAt::End)).collect();
        let (starts, ends) = tokio::try_join!(
            self.list_offsets(&starts, Isolation::ReadUncommitted),
            self.list_offsets(&ends, Isolation::ReadUncommitted)
        )?;
        // Report wrongly advertised addresses as one error: they are not specific to a partition.
        let mut errors = starts.values().filter_map(|start| start.as_ref().err());
        if let Some(error) = errors.find(|e| matches!(e, Error::Advertised { .. })) {
            return Err(error.clone());
        }
        let offset = |listed: Option<&Result<ListedOffset, Error>>| listed?.as_ref().ok()?.offset;
        let bounds = |(partition, start): (TopicPartition, Result<ListedOffset, Error>)| {
            let end = offset(ends.get(&partition));
            (partition, OffsetBounds { start: offset(Some(&start)), end })
        };
        Ok(starts.into_iter().map(bounds).collect())
    }

    /// Returns all committed offsets of a group. A group that does not exist has none.
    #[boxed]
    pub async fn committed_offsets(&self, group: &str) -> Result<GroupOffsets, Error> {
        self.cluster
            .on_coordinator(CoordinatorType::Group, group, |_, connection| async move {
                offsets::fetch_all(&connection, group).await
            })
            .await
    }

    /// Returns the committed offsets of a group, or the start offsets of a share group.
    #[boxed]
    pub async fn positions(&self, group: &str, is_share: bool) -> Result<GroupOffsets, Error> {
        if !is_share {
            return self.committed_offsets(group).await;
        }
        let offsets = self.share_offsets(group).await?.into_iter();
        Ok(offsets
            .map(|(partition, offset)| (partition, offset.start.map(CommittedOffset::at)))
            .collect())
    }

    /// Sets the offsets that [`Admin::positions`] returns.
    #[boxed]
    pub async fn set_positions(
        &self,
        group: &str,
        is_share: bool,
        offsets: &Committed,
    ) -> Result<(), Error> {
        if !is_share {
            return self.commit_offsets(group, offsets).await;
        }
        let starts = offsets.iter().map(|(partition, at)| (partition.clone(), at.offset)).collect();
        self.alter_share_offsets(group, &starts)
            .await?
            .into_iter()
            .try_for_each(|(_, altered)| altered)
    }

    /// Like [`Admin::committed_offsets`], with the times of the commits. It needs Sapwood, or Kafka
    /// 3.0, which reports no times.
    #[boxed]
    pub async fn timed_offsets(&self, group: &str) -> Result<(GroupOffsets, CommitTimes), Error> {
        self.cluster
            .on_coordinator(CoordinatorType::Group, group, |_, connection| async move {
                offsets::fetch_timed(&connection, group).await
            })
            .await
    }

    /// Commits offsets for a group, and creates the group if necessary. Fails with
    /// UNKNOWN_MEMBER_ID if the group has members.
    #[boxed]
    pub async fn commit_offsets(&self, group: &str, offsets: &Committed) -> Result<(), Error> {
        self.commit_offsets_for(group, offsets, None).await
    }

    /// Like [`Admin::commit_offsets`], but `retention` can replace the broker's
    /// `offsets.retention.minutes` for these offsets.
    #[boxed]
    pub async fn commit_offsets_for(
        &self,
        group: &str,
        offsets: &Committed,
        retention: Option<Duration>,
    ) -> Result<(), Error> {
        let retention_ms = retention.and_then(|time| i64::try_from(time.as_millis()).ok());
        let limit = if retention.is_some() { RETENTION_UNTIL } else { i16::MAX };
        let request = &OffsetCommitRequest::default()
            .with_group_id(text(group).into())
            .with_generation_id_or_member_epoch(-1)
            .with_retention_time_ms(retention_ms.unwrap_or(-1))
            .with_topics(offsets::to_commit(offsets));
        self.cluster
            .on_coordinator(CoordinatorType::Group, group, |_, connection| async move {
                let versions = connection.versions();
                let address = connection.address();
                let version = versions.pick_up_to(ApiKey::OffsetCommit, limit, address)?;
                let response = connection.send(request, version, Duration::ZERO).await?.await?;
                for topic in &response.topics {
                    for partition in &topic.partitions {
                        Error::check(partition.error_code, None, || {
                            format!("set the offsets of group \"{group}\"")
                        })?;
                    }
                }
                Ok(())
            })
            .await
    }

    /// Deletes a group's offsets for these partitions, unless the group is subscribed to the topic
    /// (GROUP_SUBSCRIBED_TO_TOPIC).
    #[boxed]
    pub async fn delete_offsets(
        &self,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<ItemResults<TopicPartition, ()>, Error> {
        let partitions = partitions.iter().map(|topic_partition| {
            (
                topic_partition,
                OffsetDeleteRequestPartition::default()
                    .with_partition_index(topic_partition.partition.get()),
            )
        });
        let topics = by_topic(partitions, |name, partitions| {
            OffsetDeleteRequestTopic::default().with_name(name).with_partitions(partitions)
        });
        let request =
            &OffsetDeleteRequest::default().with_group_id(text(group).into()).with_topics(topics);
        self.cluster
            .on_coordinator(CoordinatorType::Group, group, |_, connection| async move {
                let response = connection.call(request).await?;
                let operation = || format!("delete offsets of group \"{group}\"");
                Error::check(response.error_code, None, operation)?;
                let mut each = ItemResults::new();
                for topic in &response.topics {
                    let Ok(name) = TopicName::new(&topic.name) else { continue };
                    each.extend(topic.partitions.iter().map(|partition| {
                        let index = PartitionIndex(partition.partition_index);
                        let topic_partition =
                            TopicPartition { topic: name.clone(), partition: index };
                        (topic_partition, Error::check(partition.error_code, None, operation))
                    }));
                }
                Ok(each)
            })
            .await
    }
}
