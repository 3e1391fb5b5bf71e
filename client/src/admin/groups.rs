//! Groups: listing, describing and deleting them.

use protocol::consumer as group_protocol;
use protocol::ids::{NodeId, PartitionIndex, TopicName, TopicPartition};
use protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use protocol::messages::{
    ConsumerGroupDescribeRequest, DeleteGroupsRequest, DescribeGroupsRequest, ListGroupsRequest,
    consumer_group_describe_response, streams,
};
use protocol::{ErrorCode, StrBytes};

use super::{Admin, ItemResults, share_groups, streams_groups, text};
use crate::boxed;
use crate::cluster::{ConnectionType, CoordinatorType};
use crate::connection::Connection;
use crate::error::Error;

/// A group in the list of groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedGroup {
    /// The group's id.
    pub group: String,
    /// `consumer`, `connect`, or empty for a group that only stores offsets.
    pub protocol_type: String,
    /// Kafka's name for its state, such as `Stable` or `Empty`; `None` from brokers older than 2.6.
    pub state: Option<String>,
    /// `classic`, `consumer`, `share` or `streams`; `None` from brokers older than 3.8.
    pub group_type: Option<String>,
    /// Its coordinator.
    pub coordinator: NodeId,
}

/// The description of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupDescription {
    /// The group's id.
    pub group: String,
    /// The protocol of its members.
    pub group_type: GroupType,
    /// Kafka's name for its state.
    pub state: String,
    /// `consumer` for groups of consumers.
    pub protocol_type: String,
    /// The assignor that its members agreed on.
    pub assignor: String,
    /// Its coordinator.
    pub coordinator: NodeId,
    /// The group epoch and the assignment epoch, unless it is a classic group.
    pub epochs: Option<(i32, i32)>,
    /// Its members. An empty group keeps its committed offsets.
    pub members: Vec<GroupMember>,
}

/// The protocol by which a group assigns its work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupType {
    /// A member assigns the partitions.
    Classic,
    /// The coordinator assigns the partitions (KIP-848).
    Consumer,
    /// The members share partitions, and acknowledge each record (KIP-932).
    Share,
    /// The coordinator assigns the tasks of a topology (KIP-1071).
    Streams(Box<streams::DescribedGroup>),
}

impl GroupType {
    /// Returns Kafka's name for the type.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Classic => "classic",
            Self::Consumer => "consumer",
            Self::Share => "share",
            Self::Streams(_) => "streams",
        }
    }
}

impl GroupDescription {
    /// Returns whether this is a share group, which has start offsets instead of committed ones.
    pub fn is_share(&self) -> bool {
        self.group_type == GroupType::Share
    }
}

impl ListedGroup {
    /// Returns whether this is a share group, which has start offsets instead of committed ones.
    pub fn is_share(&self) -> bool {
        self.group_type.as_deref().is_some_and(|name| name.eq_ignore_ascii_case("share"))
    }

    /// Returns whether this is a streams group.
    pub fn is_streams(&self) -> bool {
        self.group_type.as_deref().is_some_and(|name| name.eq_ignore_ascii_case("streams"))
    }
}

/// One member of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMember {
    /// The id that the coordinator assigned.
    pub member_id: String,
    /// `group.instance.id` of a static member.
    pub instance_id: Option<String>,
    /// `client.id`.
    pub client_id: String,
    /// The address that it connects from.
    pub host: String,
    /// The partitions that are assigned to it.
    pub assignment: Vec<TopicPartition>,
    /// Its epoch and its target assignment, unless its group is a classic one.
    pub target: Option<(i32, Vec<TopicPartition>)>,
}

impl Admin {
    /// Lists the groups of all coordinators. Fails if a partition of `__consumer_offsets` has no
    /// leader, provided that the user may describe that topic.
    #[boxed]
    pub async fn list_groups(&self) -> Result<Vec<ListedGroup>, Error> {
        self.known_groups().await?.complete()
    }

    /// Lists the groups that one broker coordinates.
    #[boxed]
    pub async fn list_groups_of(&self, id: NodeId) -> Result<Vec<ListedGroup>, Error> {
        self.cluster
            .retrying(|| async {
                let connection = self.cluster.node(id, ConnectionType::Ordinary).await?;
                let response = connection.call(&ListGroupsRequest::default()).await?;
                let operation = || format!("list the groups of broker {id}");
                Error::check(response.error_code, None, operation)?;
                let known = |text: &StrBytes| Some(text.to_string()).filter(|t| !t.is_empty());
                let groups = response.groups.iter().map(|group| ListedGroup {
                    group: group.group_id.to_string(),
                    protocol_type: group.protocol_type.to_string(),
                    state: known(&group.group_state),
                    group_type: known(&group.group_type),
                    coordinator: id,
                });
                Ok(groups.collect())
            })
            .await
    }

    /// Describes classic and consumer groups. Any other group, or one that does not exist, fails
    /// with GROUP_ID_NOT_FOUND, even with brokers older than 4.0, which describe it as `Dead`.
    #[boxed]
    pub async fn describe_groups(
        &self,
        groups: &[&str],
    ) -> Result<ItemResults<String, GroupDescription>, Error> {
        let mut each = ItemResults::new();
        for group in groups {
            let described = self
                .cluster
                .on_coordinator(
                    CoordinatorType::Group,
                    group,
                    |coordinator, connection| async move {
                        describe_group(&connection, group, coordinator).await
                    },
                )
                .await;
            each.push(((*group).to_owned(), described));
        }
        Ok(each)
    }

    /// Describes a group of any type.
    #[boxed]
    pub async fn describe_any_group(&self, group: &str) -> Result<GroupDescription, Error> {
        let is_absent = |result: &Result<_, Error>| {
            result.as_ref().is_err_and(|error| {
                matches!(error, Error::Unsupported { .. })
                    || matches!(
                        error.code(),
                        Some(ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion)
                    )
            })
        };
        self.cluster
            .on_coordinator(CoordinatorType::Group, group, |coordinator, connection| async move {
                let consumers = describe_group(&connection, group, coordinator).await;
                if !is_absent(&consumers) {
                    return consumers;
                }
                let mut other = share_groups::describe(&connection, group, coordinator).await;
                if is_absent(&other) {
                    other = streams_groups::describe(&connection, group, coordinator).await;
                }
                if is_absent(&other) { consumers } else { other }
            })
            .await
    }

    /// Deletes groups and their offsets. A group with members is refused (NON_EMPTY_GROUP).
    #[boxed]
    pub async fn delete_groups(&self, groups: &[&str]) -> Result<ItemResults<String, ()>, Error> {
        let mut each = ItemResults::new();
        for group in groups {
            let request =
                &DeleteGroupsRequest::default().with_groups_names(vec![text(group).into()]);
            let deleted = self.cluster.on_coordinator(
                CoordinatorType::Group,
                group,
                |_, connection| async move {
                    let response = connection.call(request).await?;
                    for result in &response.results {
                        Error::check(result.error_code, None, || {
                            format!("delete group \"{group}\"")
                        })?;
                    }
                    Ok(())
                },
            );
            each.push(((*group).to_owned(), deleted.await));
        }
        Ok(each)
    }
}

pub(super) fn not_found(group: &str) -> Error {
    Error::refused(format!("describe group \"{group}\""), ErrorCode::GroupIdNotFound, None)
}

/// Returns these partitions of a topic, or none if the name is invalid.
pub(super) fn partitions_of(topic: &str, indexes: &[i32]) -> Vec<TopicPartition> {
    let Ok(topic) = TopicName::new(topic) else { return Vec::new() };
    indexes
        .iter()
        .map(|index| TopicPartition { topic: topic.clone(), partition: PartitionIndex(*index) })
        .collect()
}

async fn describe_group(
    connection: &Connection,
    group: &str,
    coordinator: NodeId,
) -> Result<GroupDescription, Error> {
    let request = DescribeGroupsRequest::default().with_groups(vec![text(group).into()]);
    let response = connection.call(&request).await?;
    match description(response.groups.first().ok_or_else(|| not_found(group))?, coordinator) {
        // No classic group has this id, but the group may use the consumer protocol (KIP-848).
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {
            describe_consumers(connection, group, coordinator).await?.ok_or(error)
        }
        described => described,
    }
}

/// Describes a group that uses the consumer protocol. Returns `None` if it does not exist or the
/// broker does not support that protocol.
async fn describe_consumers(
    connection: &Connection,
    group: &str,
    coordinator: NodeId,
) -> Result<Option<GroupDescription>, Error> {
    let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![text(group).into()]);
    let response = match connection.call(&request).await {
        Err(Error::Unsupported { .. }) => return Ok(None),
        response => response?,
    };
    let Some(found) = response.groups.first() else { return Ok(None) };
    // Brokers that support the protocol but have it disabled answer UNSUPPORTED_VERSION.
    let absent_codes = [ErrorCode::GroupIdNotFound, ErrorCode::UnsupportedVersion];
    if absent_codes.iter().any(|code| code.code() == found.error_code) {
        return Ok(None);
    }
    let operation = || format!("describe group \"{group}\"");
    Error::check(found.error_code, found.error_message.as_deref(), operation)?;
    Ok(Some(GroupDescription {
        group: group.to_owned(),
        group_type: GroupType::Consumer,
        state: found.group_state.to_string(),
        protocol_type: "consumer".to_owned(),
        assignor: found.assignor_name.to_string(),
        coordinator,
        epochs: Some((found.group_epoch, found.assignment_epoch)),
        members: found.members.iter().map(consumer).collect(),
    }))
}

fn consumer(member: &consumer_group_describe_response::Member) -> GroupMember {
    let partitions = |assignment: &consumer_group_describe_response::Assignment| {
        let topics = assignment.topic_partitions.iter();
        topics.flat_map(|topic| partitions_of(&topic.topic_name, &topic.partitions)).collect()
    };
    GroupMember {
        member_id: member.member_id.to_string(),
        instance_id: member.instance_id.as_ref().map(ToString::to_string),
        client_id: member.client_id.to_string(),
        host: member.client_host.trim_start_matches('/').to_owned(),
        assignment: partitions(&member.assignment),
        target: Some((member.member_epoch, partitions(&member.target_assignment))),
    }
}

fn description(group: &DescribedGroup, coordinator: NodeId) -> Result<GroupDescription, Error> {
    let name = group.group_id.to_string();
    let operation = || format!("describe group \"{name}\"");
    Error::check(group.error_code, group.error_message.as_deref(), operation)?;
    if group.group_state.as_str() == "Dead" {
        return Err(not_found(&name));
    }
    Ok(GroupDescription {
        group_type: GroupType::Classic,
        state: group.group_state.to_string(),
        protocol_type: group.protocol_type.to_string(),
        assignor: group.protocol_data.to_string(),
        coordinator,
        epochs: None,
        members: group.members.iter().map(member).collect(),
        group: name,
    })
}

fn member(member: &DescribedGroupMember) -> GroupMember {
    // Only consumers store an assignment in a format that we can parse. Other groups are reported
    // without assignments.
    let assignment = group_protocol::Assignment::decode(&member.member_assignment);
    GroupMember {
        member_id: member.member_id.to_string(),
        instance_id: member.group_instance_id.as_ref().map(ToString::to_string),
        client_id: member.client_id.to_string(),
        host: member.client_host.trim_start_matches('/').to_owned(),
        assignment: assignment.map(|assignment| assignment.partitions).unwrap_or_default(),
        target: None,
    }
}
