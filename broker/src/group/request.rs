//! The requests to the coordinator.
//!
//! The structs mirror Kafka's requests without their versions: where versions differ in meaning, a field makes it
//! explicit. The files in `api` create them from the requests of clients.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use protocol::control::EndTransactionMarker;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName};

use super::consumer::{Found, Places};
use super::ids::{Generation, GroupId, InstanceId, MemberId};
use super::records::ClassicMember;
use crate::machine::{MarkerCursor, Producer};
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
    /// The client id, from the request header. It makes the member id readable.
    pub client_id: Arc<str>,
    /// The address of the client, as Kafka prints it: `/127.0.0.1`.
    pub client_host: Arc<str>,
    /// The unique part of a new member id: a fresh UUID from the host, since a machine generates no random numbers.
    pub unique: Arc<str>,
    /// The session timeout.
    pub session_timeout: Duration,
    /// The rebalance timeout: the others wait this long for the member. Version 0 uses the session timeout.
    pub rebalance_timeout: Duration,
    /// `consumer`, `connect`…: all members of a group have the same.
    pub protocol_type: Arc<str>,
    /// The assignors that the member supports, best first, each with the member's subscription for it.
    pub protocols: Vec<Protocol>,
    /// The reason, as the client gives it (KIP-800, since version 8).
    pub reason: Option<Arc<str>>,
    /// True since version 4 (KIP-394): a dynamic member without an id is given one, and has to join again with it.
    pub requires_known_member_id: bool,
    /// True since version 9 (KIP-814): a static leader that comes back can be told to keep the assignment.
    pub supports_skipping_assignment: bool,
    /// The cluster metadata, for a group that uses the consumer protocol.
    pub image: Arc<Image>,
}

impl JoinGroup {
    /// The length of the longest string that would be recorded, including a member id that is yet to be generated.
    pub(super) fn text_bytes_max(&self) -> usize {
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
    /// The member's subscription under this protocol, for the leader. The coordinator reads it only for KIP-211.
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
    /// Since version 5: the protocol. If it is given, it must be the one from the response to the join.
    pub protocol: Option<Arc<str>>,
    /// From the leader: the assignment of each member.
    pub assignments: Vec<(MemberId, Bytes)>,
    /// The cluster metadata, for a group that uses the consumer protocol.
    pub image: Arc<Image>,
}

/// Heartbeat, versions 0 to 4.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heartbeat {
    /// The group.
    pub group: GroupId,
    /// The generation that the member knows.
    pub generation: Generation,
    /// The member id.
    pub member_id: MemberId,
    /// The instance id of a static member.
    pub instance_id: Option<InstanceId>,
}

/// LeaveGroup, versions 0 to 5. Before version 3 it names one member, and the response is for that member.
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

/// ConsumerGroupHeartbeat, versions 0 and 1. Fields that are missing have not changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerHeartbeat {
    /// The group.
    pub group: GroupId,
    /// The member id. Since version 1, the client chooses it.
    pub member_id: MemberId,
    /// The member epoch; 0: it joins, −1: it leaves, −2: it is static, and will soon be back.
    pub epoch: i32,
    /// The instance id of a static member.
    pub instance_id: Option<InstanceId>,
    /// The rack of the client.
    pub rack: Option<Arc<str>>,
    /// The client id.
    pub client_id: Arc<str>,
    /// The address of the client.
    pub client_host: Arc<str>,
    /// The rebalance timeout: the member has to revoke partitions in this time.
    pub rebalance_timeout: Option<Duration>,
    /// The topics that it subscribes to by name.
    pub topics: Option<BTreeSet<TopicName>>,
    /// The regular expression for further topics; `Some(None)` removes it.
    pub pattern: Option<Option<Arc<str>>>,
    /// The topics that match the pattern, if it was just evaluated.
    pub found: Option<Found>,
    /// The assignor that the member prefers.
    pub assignor: Option<Arc<str>>,
    /// The partitions that the member owns.
    pub reads: Option<Places>,
    /// The session timeout.
    pub session_timeout: Duration,
    /// The cluster metadata, with all topics.
    pub image: Arc<Image>,
    /// Set if the member uses the classic protocol.
    pub classic: Option<ClassicMember>,
}

/// One group of a ConsumerGroupDescribe request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeConsumers {
    /// The group.
    pub group: GroupId,
}

/// OffsetCommit, versions 2 to 10.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetCommit {
    /// The group.
    pub group: GroupId,
    /// The generation of the committer; [`Generation::NONE`] if it is not a member.
    pub generation: Generation,
    /// The member id of the committer; empty if it is not a member.
    pub member_id: MemberId,
    /// The instance id of a static member.
    pub instance_id: Option<InstanceId>,
    /// Versions 2 to 4: how long to keep these offsets, instead of the broker's retention.
    pub retention: Option<Duration>,
    /// True since version 9: the client knows GROUP_ID_NOT_FOUND. Older ones get ILLEGAL_GENERATION.
    pub knows_group_id_not_found: bool,
    /// The offsets, by topic.
    pub topics: Vec<CommitTopic>,
}

/// Offsets that take effect when a transaction is committed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StageOffsets {
    /// The producer of the transaction.
    pub producer: Producer,
    /// The partition's [`MarkerCursor`] when the transaction was confirmed as open: it may have ended since. `None`: the epoch fences late offsets.
    pub verified_at: Option<MarkerCursor>,
    /// The offsets, and their group.
    pub commit: OffsetCommit,
}

/// The end of a transaction that may have staged offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndStaged {
    /// The producer of the transaction.
    pub producer: Producer,
    /// The marker, with the outcome.
    pub marker: EndTransactionMarker,
    /// True if the offsets were staged under the previous epoch: those under this one belong to a later transaction.
    pub raises: bool,
}

/// The offsets to commit in one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitTopic {
    /// The topic name, under which the offsets are stored.
    pub name: TopicName,
    /// The topic id if it is known, else [`TopicId::ZERO`].
    pub id: TopicId,
    /// The offsets, by partition.
    pub partitions: Vec<CommitPartition>,
}

/// The offset to commit in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitPartition {
    /// The partition.
    pub partition: PartitionIndex,
    /// The next offset to read.
    pub offset: Offset,
    /// The epoch of the last record read (KIP-320), or [`LeaderEpoch::NONE`].
    pub leader_epoch: LeaderEpoch,
    /// Any text that the consumer wants to attach.
    pub metadata: Arc<str>,
}

/// OffsetFetch for one group, versions 1 to 10.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetFetch {
    /// The group.
    pub group: GroupId,
    /// The member id and the member epoch, if the client uses the consumer protocol (since version 9).
    pub member: Option<(MemberId, i32)>,
    /// The requested partitions; `None` for all that have a committed offset.
    pub topics: Option<Vec<FetchTopic>>,
    /// True if offsets that a transaction may still change must not be returned (KIP-447).
    pub require_stable: bool,
}

/// Partitions of one topic whose offsets are requested.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchTopic {
    /// The topic.
    pub name: TopicName,
    /// The topic id if it is known, else [`TopicId::ZERO`]. Offsets of another topic with the same name are not returned.
    pub id: TopicId,
    /// The partitions.
    pub partitions: Vec<PartitionIndex>,
}

/// OffsetDelete, version 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetDelete {
    /// The group.
    pub group: GroupId,
    /// The offsets to delete.
    pub topics: Vec<FetchTopic>,
}

/// One group of a DeleteGroups request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteGroup {
    /// The group.
    pub group: GroupId,
}

/// One group of a DescribeGroups request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeGroup {
    /// The group.
    pub group: GroupId,
}

/// ListGroups, versions 0 to 5.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ListGroups {
    /// The states to list, ignoring case (KIP-518, since version 4); empty for all.
    pub states: Vec<String>,
    /// The types to list, ignoring case (KIP-848, since version 5); empty for all.
    pub types: Vec<String>,
}
