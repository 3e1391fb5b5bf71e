//! The requests and replies of the classic protocol.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use protocol::ErrorCode;

use crate::group::ids::{Generation, GroupId, InstanceId, MemberId};
use crate::metadata::Image;

/// JoinGroup, versions 0 to 9.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroup {
    /// The group to join.
    pub group: GroupId,
    /// The id from an earlier response; empty in the first request.
    pub member_id: MemberId,
    /// The instance id of a static member (KIP-345, since version 5).
    pub instance_id: Option<InstanceId>,
    /// The client id, from the request header. It becomes the prefix of a dynamic member's id,
    /// which makes that id easy to recognize.
    pub client_id: Arc<str>,
    /// The address of the client, as Kafka prints it: `/127.0.0.1`.
    pub client_host: Arc<str>,
    /// The port of the client's connection. A process that has restarted has another one.
    pub client_port: u16,
    /// The unique part of a new member id: a fresh UUID. The caller generates it because the
    /// coordinator is deterministic.
    pub unique: Arc<str>,
    /// The session timeout.
    pub session_timeout: Duration,
    /// The rebalance timeout: the other members wait this long for this member to rejoin. Version 0
    /// uses the session timeout.
    pub rebalance_timeout: Duration,
    /// `consumer`, `connect`…: the same for all members of a group.
    pub protocol_type: Arc<str>,
    /// The assignors that the member supports, best first, each with the member's subscription for
    /// it.
    pub protocols: Vec<Protocol>,
    /// The reason, as the client gives it (KIP-800, since version 8).
    pub reason: Option<Arc<str>>,
    /// True since version 4 (KIP-394): a dynamic member without an id is given one, and has to
    /// rejoin with it.
    pub requires_known_member_id: bool,
    /// True since version 9 (KIP-814): a static leader that comes back can be told to keep the
    /// assignment.
    pub supports_skipping_assignment: bool,
    /// The cluster metadata, for a group that uses the consumer protocol.
    pub image: Arc<Image>,
}

impl JoinGroup {
    /// The length of the longest string that would be recorded, including a member id that is yet
    /// to be generated.
    pub(in crate::group) fn text_bytes_max(&self) -> usize {
        let instance = self.instance_id.as_ref().map_or(0, |name| name.len());
        let new_id = instance.max(self.client_id.len()) + 1 + self.unique.len();
        let protocols = self.protocols.iter().map(|protocol| protocol.name.len());
        let others = [
            self.group.len(),
            self.member_id.len(),
            self.client_host.len(),
            self.protocol_type.len(),
            new_id,
        ];
        protocols.chain(others).max().unwrap_or(0)
    }
}

/// An assignor that a member supports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protocol {
    /// `range`, `cooperative-sticky`…
    pub name: Arc<str>,
    /// The member's subscription under this protocol, for the leader. The coordinator reads it to
    /// learn the subscribed topics.
    pub metadata: Bytes,
}

/// The response to a JoinGroup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroupReply {
    /// NONE: continue with SyncGroup. MEMBER_ID_REQUIRED: rejoin with [`Self::member_id`].
    /// Otherwise the join is refused.
    pub error: ErrorCode,
    /// The id to use from now on; empty if the client has to start over without one.
    pub member_id: MemberId,
    /// The generation that has started, or [`Generation::NONE`].
    pub generation: Generation,
    /// The group's protocol type.
    pub protocol_type: Option<Arc<str>>,
    /// The selected protocol: the one that most members prefer, among those that all support.
    pub protocol: Option<Arc<str>>,
    /// The member that computes the assignment; empty if the join is refused.
    pub leader: MemberId,
    /// Tells a leader to keep the current assignment (KIP-814).
    pub skip_assignment: bool,
    /// For the leader only: all members with their subscriptions.
    pub members: Vec<JoinedMember>,
}

impl JoinGroupReply {
    /// Returns the response to a join that is refused.
    pub fn refused(error: ErrorCode, member_id: MemberId) -> Self {
        Self {
            error,
            member_id,
            generation: Generation::NONE,
            protocol_type: None,
            protocol: None,
            leader: MemberId::default(),
            skip_assignment: false,
            members: Vec::new(),
        }
    }
}

/// A member, as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinedMember {
    /// The member id.
    pub member_id: MemberId,
    /// The instance id of a static member.
    pub instance_id: Option<InstanceId>,
    /// The subscription for the selected protocol.
    pub metadata: Bytes,
}

/// SyncGroup, versions 0 to 5.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncGroup {
    /// The group.
    pub group: GroupId,
    /// The generation from the response to the join.
    pub generation: Generation,
    /// The member id.
    pub member_id: MemberId,
    /// The instance id of a static member.
    pub instance_id: Option<InstanceId>,
    /// Since version 5: the protocol type. If it is given, it must be the group's.
    pub protocol_type: Option<Arc<str>>,
    /// Since version 5: the protocol. If it is given, it must be the one from the response to the
    /// join.
    pub protocol: Option<Arc<str>>,
    /// From the leader: the assignment of each member.
    pub assignments: Vec<(MemberId, Bytes)>,
    /// The cluster metadata, for a group that uses the consumer protocol.
    pub image: Arc<Image>,
}

/// The response to a SyncGroup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncGroupReply {
    /// NONE: start consuming. REBALANCE_IN_PROGRESS: rejoin.
    pub error: ErrorCode,
    /// The group's protocol type, on success.
    pub protocol_type: Option<Arc<str>>,
    /// The selected protocol, on success.
    pub protocol: Option<Arc<str>>,
    /// The member's assignment, in the format of the protocol.
    pub assignment: Bytes,
}

impl SyncGroupReply {
    /// Returns the response to a sync that is refused.
    pub fn refused(error: ErrorCode) -> Self {
        Self { error, protocol_type: None, protocol: None, assignment: Bytes::new() }
    }
}

/// Heartbeat, versions 0 to 4.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heartbeat {
    /// The group.
    pub group: GroupId,
    /// The member's current generation.
    pub generation: Generation,
    /// The member id.
    pub member_id: MemberId,
    /// The instance id of a static member.
    pub instance_id: Option<InstanceId>,
}

/// LeaveGroup, versions 0 to 5. Before version 3 it names one member, and the response is for that
/// member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaveGroup {
    /// The group.
    pub group: GroupId,
    /// The members that leave.
    pub members: Vec<LeavingMember>,
}

/// A member that leaves a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeavingMember {
    /// The member id; empty when an administrator removes a static member by its instance id.
    pub member_id: MemberId,
    /// The instance id of a static member.
    pub instance_id: Option<InstanceId>,
    /// The reason, as the client gives it (KIP-800, since version 5).
    pub reason: Option<Arc<str>>,
}

/// The response to a LeaveGroup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaveGroupReply {
    /// The error for the request as a whole.
    pub error: ErrorCode,
    /// The members, in the order of the request.
    pub members: Vec<LeftMember>,
}

/// The result for one member of a LeaveGroup request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftMember {
    /// The id from the request.
    pub member_id: MemberId,
    /// The instance id from the request.
    pub instance_id: Option<InstanceId>,
    /// NONE if the member has left.
    pub error: ErrorCode,
}
