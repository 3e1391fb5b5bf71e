//! Share groups (KIP-932): their members, their start offsets and their unfinished records.

use std::collections::BTreeMap;

use protocol::extension::{DescribeQueues, Queue};
use protocol::ids::{NodeId, Offset, PartitionIndex, TopicName, TopicPartition};
use protocol::messages::share::{
    AlterPartition, AlterShareGroupOffsetsRequest, AlterTopic, DeleteShareGroupOffsetsRequest,
    DeleteTopic, DescribeShareGroupOffsetsRequest, Member, ShareGroupDescribeRequest, WantedGroup,
};

use super::groups::{not_found, partitions_of};
use super::{Admin, GroupDescription, GroupMember, GroupType, ItemResults, PartialList, text};
use crate::boxed;
use crate::cluster::CoordinatorType;
use crate::connection::Connection;
use crate::error::Error;
use crate::wire::by_topic;

/// The progress of a share group in one partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShareOffset {
    /// The first unfinished record; `None` until a member has fetched from the partition.
    pub start: Option<Offset>,
    /// The leader epoch in which the state was last loaded.
    pub leader_epoch: Option<i32>,
    /// The number of unfinished records, if it is known.
    pub lag: Option<i64>,
}

impl Admin {
    /// Describes share groups. Any other group fails with GROUP_ID_NOT_FOUND.
    #[boxed]
    pub async fn describe_share_groups(
        &self,
        groups: &[&str],
    ) -> Result<ItemResults<String, GroupDescription>, Error> {
        let mut each = ItemResults::new();
        for group in groups {
            let described =
                self.cluster.on_coordinator(
                    CoordinatorType::Group,
                    group,
                    |coordinator, connection| async move {
                        describe(&connection, group, coordinator).await
                    },
                );
            each.push(((*group).to_owned(), described.await));
        }
        Ok(each)
    }

    /// Returns the progress of a share group in all of its partitions.
    #[boxed]
    pub async fn share_offsets(
        &self,
        group: &str,
    ) -> Result<BTreeMap<TopicPartition, ShareOffset>, Error> {
        let request = &DescribeShareGroupOffsetsRequest {
            groups: vec![WantedGroup { group_id: text(group), topics: None }],
        };
        let operation = || format!("read the offsets of share group \"{group}\"");
        self.cluster
            .on_coordinator(CoordinatorType::Group, group, |_, connection| async move {
                let found =
                    connection.call(request).await?.groups.pop().ok_or_else(|| not_found(group))?;
                Error::check(found.error_code, found.error_message.as_deref(), operation)?;
                let mut offsets = BTreeMap::new();
                for topic in &found.topics {
                    let Ok(name) = TopicName::new(&topic.topic_name) else { continue };
                    for partition in &topic.partitions {
                        Error::check(
                            partition.error_code,
                            partition.error_message.as_deref(),
                            operation,
                        )?;
                        let start =
                            (partition.start_offset >= 0).then_some(Offset(partition.start_offset));
                        let leader_epoch =
                            start.map(|_| partition.leader_epoch).filter(|epoch| *epoch >= 0);
                        let topic_partition = TopicPartition {
                            topic: name.clone(),
                            partition: PartitionIndex(partition.partition_index),
                        };
                        offsets.insert(
                            topic_partition,
                            ShareOffset {
                                start,
                                leader_epoch,
                                lag: (partition.lag >= 0).then_some(partition.lag),
                            },
                        );
                    }
                }
                Ok(offsets)
            })
            .await
    }

    /// Sets the start offsets of a share group, and creates the group if necessary. A group with
    /// members is refused (NON_EMPTY_GROUP).
    #[boxed]
    pub async fn alter_share_offsets(
        &self,
        group: &str,
        offsets: &BTreeMap<TopicPartition, Offset>,
    ) -> Result<ItemResults<TopicPartition, ()>, Error> {
        let partitions = offsets.iter().map(|(topic_partition, start)| {
            (
                topic_partition,
                AlterPartition {
                    partition_index: topic_partition.partition.get(),
                    start_offset: start.get(),
                },
            )
        });
        let topics =
            by_topic(partitions, |name, partitions| AlterTopic { topic_name: name.0, partitions });
        let request = &AlterShareGroupOffsetsRequest { group_id: text(group), topics };
        let operation = || format!("set the offsets of share group \"{group}\"");
        self.cluster
            .on_coordinator(CoordinatorType::Group, group, |_, connection| async move {
                let response = connection.call(request).await?;
                Error::check(response.error_code, response.error_message.as_deref(), operation)?;
                let mut each = ItemResults::new();
                for topic in &response.responses {
                    let Ok(name) = TopicName::new(&topic.topic_name) else { continue };
                    each.extend(topic.partitions.iter().map(|partition| {
                        let topic_partition = TopicPartition {
                            topic: name.clone(),
                            partition: PartitionIndex(partition.partition_index),
                        };
                        (
                            topic_partition,
                            Error::check(
                                partition.error_code,
                                partition.error_message.as_deref(),
                                operation,
                            ),
                        )
                    }));
                }
                Ok(each)
            })
            .await
    }

    /// Deletes the progress of a share group in whole topics. A group with members is refused
    /// (NON_EMPTY_GROUP).
    #[boxed]
    pub async fn delete_share_offsets(
        &self,
        group: &str,
        topics: &[&str],
    ) -> Result<ItemResults<String, ()>, Error> {
        let topics = topics.iter().map(|name| DeleteTopic { topic_name: text(name) }).collect();
        let request = &DeleteShareGroupOffsetsRequest { group_id: text(group), topics };
        let operation = || format!("delete offsets of share group \"{group}\"");
        self.cluster
            .on_coordinator(CoordinatorType::Group, group, |_, connection| async move {
                let response = connection.call(request).await?;
                Error::check(response.error_code, response.error_message.as_deref(), operation)?;
                let each = response.responses.iter();
                Ok(each
                    .map(|topic| {
                        (
                            topic.topic_name.to_string(),
                            Error::check(
                                topic.error_code,
                                topic.error_message.as_deref(),
                                operation,
                            ),
                        )
                    })
                    .collect())
            })
            .await
    }

    /// Asks all brokers about the unfinished records of a share group, and returns each answer with
    /// the leader that gave it. A leader knows only the partitions that it is delivering. Fails
    /// with Apache Kafka.
    #[boxed]
    pub async fn describe_queues(
        &self,
        group: &str,
    ) -> Result<PartialList<(NodeId, Queue)>, Error> {
        self.ask_all(
            &DescribeQueues { group: group.to_owned() },
            "describe the records of a share group",
        )
        .await
    }
}

pub(super) async fn describe(
    connection: &Connection,
    group: &str,
    coordinator: NodeId,
) -> Result<GroupDescription, Error> {
    let request = ShareGroupDescribeRequest {
        group_ids: vec![text(group)],
        include_authorized_operations: false,
    };
    let found = connection.call(&request).await?.groups.pop().ok_or_else(|| not_found(group))?;
    Error::check(found.error_code, found.error_message.as_deref(), || {
        format!("describe group \"{group}\"")
    })?;
    Ok(GroupDescription {
        group: group.to_owned(),
        group_type: GroupType::Share,
        state: found.group_state.to_string(),
        protocol_type: "share".to_owned(),
        assignor: found.assignor_name.to_string(),
        coordinator,
        epochs: Some((found.group_epoch, found.assignment_epoch)),
        members: found.members.iter().map(member).collect(),
    })
}

fn member(member: &Member) -> GroupMember {
    let topics = member.assignment.topic_partitions.iter();
    let assignment: Vec<_> =
        topics.flat_map(|topic| partitions_of(&topic.topic_name, &topic.partitions)).collect();
    GroupMember {
        member_id: member.member_id.to_string(),
        instance_id: None,
        client_id: member.client_id.to_string(),
        host: member.client_host.trim_start_matches('/').to_owned(),
        // A share group revokes nothing, so a member gets its target at once.
        target: Some((member.member_epoch, assignment.clone())),
        assignment,
    }
}
