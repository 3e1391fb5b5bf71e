//! The requests that delete, describe and list groups, and their replies.

use std::sync::Arc;

use bytes::Bytes;
use protocol::ErrorCode;

use super::{DescribedConsumerGroup, FetchedTopic};
use crate::group::ids::{GroupId, InstanceId, MemberId};
use crate::group::share::ShareGroup;
use crate::group::state::GroupState;
use crate::group::streams::{StreamsGroup, StreamsSoftState};

/// One group of a DeleteGroups request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteGroup {
    /// The group.
    pub group: GroupId,
}

/// The response to the deletion of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteGroupReply {
    /// The group.
    pub group: GroupId,
    /// NONE if the group and its offsets are deleted.
    pub error: ErrorCode,
}

/// One group of a DescribeGroups request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeGroup {
    /// The group.
    pub group: GroupId,
}

/// The description of a classic group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedGroup {
    /// GROUP_ID_NOT_FOUND for an unknown group, whose state is then Dead.
    pub error: ErrorCode,
    /// The group.
    pub group: GroupId,
    /// The state of the group.
    pub state: GroupState,
    /// The protocol type; empty if the group never had members.
    pub protocol_type: Arc<str>,
    /// The selected protocol; empty unless the group is stable.
    pub protocol: Arc<str>,
    /// The members, sorted by id.
    pub members: Vec<DescribedMember>,
}

impl DescribedGroup {
    /// Returns a description with nothing but `error`.
    pub fn dead(error: ErrorCode, group: GroupId) -> Self {
        Self {
            error,
            group,
            state: GroupState::Dead,
            protocol_type: "".into(),
            protocol: "".into(),
            members: Vec::new(),
        }
    }
}

/// The description of a member of a classic group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedMember {
    /// The member id.
    pub member_id: MemberId,
    /// The instance id of a static member.
    pub instance_id: Option<InstanceId>,
    /// The client id.
    pub client_id: Arc<str>,
    /// The address of the client.
    pub client_host: Arc<str>,
    /// The subscription; empty unless the group is stable.
    pub metadata: Bytes,
    /// The assignment.
    pub assignment: Bytes,
}

/// One group of a ShareGroupDescribe or a StreamsGroupDescribe request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeRoster {
    /// The group.
    pub group: GroupId,
}

/// The state of a share group or a streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DescribedRoster {
    /// A share group.
    Share(Box<ShareGroup>),
    /// A streams group, with the offsets that its members have reported.
    Streams(Box<StreamsGroup>, StreamsSoftState),
    /// The group does not exist, or has another type.
    Other,
}

/// Asks one coordinator for some of its groups, to measure their lag. Only the broker sends it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SampleGroups {
    /// The groups. Those that do not exist are left out of the reply.
    pub groups: Vec<GroupId>,
}

/// A group with its members and offsets. Only the description of its own type has members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SampledGroup {
    /// Its id, type and state.
    pub listed: ListedGroup,
    /// Its description as a classic group.
    pub classic: DescribedGroup,
    /// Its description as a group of the consumer protocol.
    pub consumers: DescribedConsumerGroup,
    /// Its description as a share group or a streams group.
    pub roster: DescribedRoster,
    /// Its committed offsets, sorted by topic and partition.
    pub offsets: Vec<FetchedTopic>,
}

/// ListGroups, versions 0 to 5.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ListGroups {
    /// The states to list, ignoring case (KIP-518, since version 4); empty for all.
    pub states: Vec<String>,
    /// The types to list, ignoring case (KIP-848, since version 5); empty for all.
    pub types: Vec<String>,
}

/// The response to a ListGroups: the groups of one coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListGroupsReply {
    /// COORDINATOR_LOAD_IN_PROGRESS if the coordinator does not know its groups yet.
    pub error: ErrorCode,
    /// The groups that pass the filters, sorted by name.
    pub groups: Vec<ListedGroup>,
}

/// A group in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedGroup {
    /// The group.
    pub group: GroupId,
    /// The protocol type; empty if the group never had members.
    pub protocol_type: Arc<str>,
    /// Kafka's name for the group's state.
    pub state: &'static str,
    /// The type of the group, as in ListGroups: `classic`, `consumer`, `share` or `streams`.
    pub kind: &'static str,
}
