//! The requests that commit, fetch and delete offsets, and their replies.

use std::sync::Arc;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::control::EndTransactionMarker;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicName};

use crate::group::ids::{Generation, GroupId, InstanceId, MemberId};
use crate::machine::{MarkerCursor, Producer};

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
    /// True since version 9: the client understands GROUP_ID_NOT_FOUND. Older clients get
    /// ILLEGAL_GENERATION.
    pub knows_group_id_not_found: bool,
    /// The offsets, by topic.
    pub topics: Vec<CommitTopic>,
}

impl OffsetCommit {
    /// Returns a reply with the given error for each partition.
    pub(in crate::group) fn reply_with(
        &self,
        error: impl Fn(&CommitPartition) -> ErrorCode,
    ) -> OffsetCommitReply {
        let topic = |topic: &CommitTopic| CommittedTopic {
            name: topic.name.clone(),
            id: topic.id,
            partitions: topic.partitions.iter().map(|one| (one.partition, error(one))).collect(),
        };
        OffsetCommitReply { topics: self.topics.iter().map(topic).collect() }
    }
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

/// The response to an OffsetCommit, in the order of the request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetCommitReply {
    /// The results by topic.
    pub topics: Vec<CommittedTopic>,
}

impl OffsetCommitReply {
    pub(in crate::group) fn refused(mut self, error: ErrorCode) -> Self {
        let partitions = self.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
        for (_, outcome) in partitions {
            *outcome = error;
        }
        self
    }
}

/// The results for one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedTopic {
    /// The topic.
    pub name: TopicName,
    /// The topic id from the request.
    pub id: TopicId,
    /// The error for each partition. NONE: the offset is durable.
    pub partitions: Vec<(PartitionIndex, ErrorCode)>,
}

/// Offsets that take effect when a transaction is committed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StageOffsets {
    /// The producer of the transaction.
    pub producer: Producer,
    /// The partition's [`MarkerCursor`] at the time when the transaction was verified as open. It
    /// is used to detect that the transaction may have ended since. `None` if the producer epoch
    /// alone is enough to fence late commits.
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
    /// True if ending the transaction bumps the producer epoch. Its offsets were then staged under
    /// the previous epoch, and any offsets with the marker's epoch belong to a later transaction.
    pub bumps_epoch: bool,
}

/// OffsetFetch for one group, versions 1 to 10.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetFetch {
    /// The group.
    pub group: GroupId,
    /// The member id and the member epoch, if the client uses the consumer protocol (since version
    /// 9).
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
    /// The topic id if it is known, else [`TopicId::ZERO`]. Offsets of another topic with the same
    /// name are not returned.
    pub id: TopicId,
    /// The partitions.
    pub partitions: Vec<PartitionIndex>,
}

/// The response to an OffsetFetch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetFetchReply {
    /// The group.
    pub group: GroupId,
    /// The error for the group as a whole.
    pub error: ErrorCode,
    /// The offsets by topic.
    pub topics: Vec<FetchedTopic>,
}

/// The committed offsets of a group in one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchedTopic {
    /// The topic.
    pub name: TopicName,
    /// The topic id, or [`TopicId::ZERO`] if it is not known.
    pub id: TopicId,
    /// The offsets by partition.
    pub partitions: Vec<FetchedPartition>,
}

/// The committed offset of a group in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchedPartition {
    /// The partition.
    pub partition: PartitionIndex,
    /// The committed offset, or −1 if there is none.
    pub offset: Offset,
    /// The epoch of the last record read, if the consumer gave one.
    pub leader_epoch: LeaderEpoch,
    /// The text that the consumer attached.
    pub metadata: Arc<str>,
    /// The time of the commit, if there is one.
    pub committed: Option<TimestampMs>,
    /// The error for this partition.
    pub error: ErrorCode,
}

impl FetchedPartition {
    /// Returns the result for a partition without a committed offset.
    pub fn none(partition: PartitionIndex) -> Self {
        Self::failed(partition, ErrorCode::None)
    }

    /// Returns the result for a partition with an error.
    pub fn failed(partition: PartitionIndex, error: ErrorCode) -> Self {
        Self {
            partition,
            offset: Offset(-1),
            leader_epoch: LeaderEpoch::NONE,
            metadata: "".into(),
            committed: None,
            error,
        }
    }
}

/// OffsetDelete, version 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetDelete {
    /// The group.
    pub group: GroupId,
    /// The offsets to delete.
    pub topics: Vec<FetchTopic>,
}

/// The response to an OffsetDelete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetDeleteReply {
    /// The error for the request as a whole. If it is set, there are no topics.
    pub error: ErrorCode,
    /// The results in the order of the request. NONE means that the offset is deleted.
    pub topics: Vec<(TopicName, Vec<(PartitionIndex, ErrorCode)>)>,
}
