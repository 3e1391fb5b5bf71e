//! The inputs of the coordinator, and the outputs that answer them.
//!
//! This file lists the requests, with the group id and the error response of each. A request is
//! refused if it reached no coordinator ([`Request::refused`]), if the records that its reply
//! depends on were not stored ([`Reply::refused`]), or if the coordinator is dropped while the
//! request is parked ([`Coordinator::abandon`](super::Coordinator::abandon)).

use protocol::ErrorCode;
use protocol::ids::TopicName;

use super::ids::GroupId;
use super::messages::*;
use super::share::{ShareAdmin, ShareHeartbeat, ShareHeartbeatReply, StateWork};
use super::streams::{StreamsHeartbeat, StreamsHeartbeatReply};
use super::topic_moves::TopicMove;
use crate::machine::{Ticket, requests};

/// An input of the coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "an input lives for one decision")]
pub enum Input {
    /// A client's request, with its ticket: an id that the reply carries, too.
    Request(Ticket, Request),
    /// Topics that were deleted from the metadata image. Their offsets are deleted, too.
    TopicsDeleted(Vec<TopicName>),
    /// Topics that have entered or left the trash. This precedes the deletion of their old names.
    TopicsMoved(Vec<TopicMove>),
    /// Time has passed; see [`Machine::wake_at`](crate::machine::Machine::wake_at).
    Tick,
    /// Time has passed, but the wall clock cannot be trusted, so nothing expires by age.
    TickWithoutWallClock,
}

impl Input {
    /// Returns the ticket of a request, or `None` for other inputs.
    pub fn ticket(&self) -> Option<Ticket> {
        match self {
            Self::Request(ticket, _) => Some(*ticket),
            Self::TopicsDeleted(_)
            | Self::TopicsMoved(_)
            | Self::Tick
            | Self::TickWithoutWallClock => None,
        }
    }
}

/// A reply, and the ticket of its request. Every request is answered once, unless the coordinator
/// is dropped first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Output {
    /// The ticket of the request.
    pub ticket: Ticket,
    /// The reply.
    pub reply: Reply,
}

requests! {
    (Clone, Debug, PartialEq, Eq)
    /// Joins or rejoins a group. May be parked until all members have joined.
    JoinGroup => JoinGroupReply;
    /// Gets a member's assignment; the leader's request contains all assignments. May be parked
    /// until the leader has sent them.
    SyncGroup => SyncGroupReply;
    /// Keeps a member alive. REBALANCE_IN_PROGRESS asks it to rejoin.
    Heartbeat => ErrorCode;
    /// Removes members, at their own request or at an administrator's.
    LeaveGroup => LeaveGroupReply;
    /// Joins a group of the consumer protocol, stays in it, or leaves it.
    ConsumerHeartbeat => Result<ConsumerHeartbeatReply, ApiError>;
    /// Describes a group of the consumer protocol.
    DescribeConsumers => DescribedConsumerGroup;
    /// Joins a share group, stays in it, or leaves it.
    ShareHeartbeat => Result<ShareHeartbeatReply, ApiError>;
    /// Changes the partitions in which a share group has a state.
    ShareAdmin => Result<StateWork, ApiError>;
    /// Joins a streams group, stays in it, or leaves it.
    StreamsHeartbeat => Result<StreamsHeartbeatReply, ApiError>;
    /// Describes a share group or a streams group.
    DescribeRoster => Result<DescribedRoster, ApiError>;
    /// Commits offsets.
    OffsetCommit => OffsetCommitReply;
    /// Commits offsets as part of a transaction.
    StageOffsets => OffsetCommitReply;
    /// Commits or discards the offsets of a transaction.
    EndStaged => ErrorCode;
    /// Returns committed offsets.
    OffsetFetch => OffsetFetchReply;
    /// Deletes committed offsets.
    OffsetDelete => OffsetDeleteReply;
    /// Deletes a group with its offsets.
    DeleteGroup => DeleteGroupReply;
    /// Describes a classic group.
    DescribeGroup => DescribedGroup;
    /// Lists groups. Every coordinator is asked, and the responses are merged.
    ListGroups => ListGroupsReply;
    /// Describes many groups with their offsets.
    SampleGroups => Result<Vec<SampledGroup>, ApiError>;
}

impl Request {
    /// Returns the group, which determines the coordinator. `None` if the request is for a whole
    /// partition.
    pub fn group(&self) -> Option<&GroupId> {
        match self {
            Self::JoinGroup(request) => Some(&request.group),
            Self::SyncGroup(request) => Some(&request.group),
            Self::Heartbeat(request) => Some(&request.group),
            Self::LeaveGroup(request) => Some(&request.group),
            Self::ConsumerHeartbeat(request) => Some(&request.group),
            Self::DescribeConsumers(request) => Some(&request.group),
            Self::ShareHeartbeat(ShareHeartbeat { caller, .. })
            | Self::StreamsHeartbeat(StreamsHeartbeat { caller, .. }) => Some(&caller.group),
            Self::ShareAdmin(ShareAdmin { group, .. })
            | Self::DescribeRoster(DescribeRoster { group }) => Some(group),
            Self::OffsetCommit(request) => Some(&request.group),
            Self::StageOffsets(request) => Some(&request.commit.group),
            Self::OffsetFetch(request) => Some(&request.group),
            Self::OffsetDelete(request) => Some(&request.group),
            Self::DeleteGroup(request) => Some(&request.group),
            Self::DescribeGroup(request) => Some(&request.group),
            Self::EndStaged(_) | Self::ListGroups(_) | Self::SampleGroups(_) => None,
        }
    }

    /// Returns the error response to a request that no coordinator has seen.
    pub fn refused(self, error: ErrorCode) -> Reply {
        self.without_effect().refused(error)
    }

    /// Returns an empty response, which only repeats the names from the request.
    fn without_effect(self) -> Reply {
        let error = ErrorCode::None;
        match self {
            Self::JoinGroup(request) => {
                Reply::JoinGroup(JoinGroupReply::refused(error, request.member_id))
            }
            Self::SyncGroup(_) => Reply::SyncGroup(SyncGroupReply::refused(error)),
            Self::Heartbeat(_) => Reply::Heartbeat(error),
            Self::LeaveGroup(_) => {
                Reply::LeaveGroup(LeaveGroupReply { error, members: Vec::new() })
            }
            Self::ConsumerHeartbeat(_) => Reply::ConsumerHeartbeat(Err(without_message(error))),
            Self::ShareHeartbeat(_) => Reply::ShareHeartbeat(Err(without_message(error))),
            Self::ShareAdmin(_) => Reply::ShareAdmin(Err(without_message(error))),
            Self::StreamsHeartbeat(_) => Reply::StreamsHeartbeat(Err(without_message(error))),
            Self::DescribeRoster(_) => Reply::DescribeRoster(Err(without_message(error))),
            Self::DescribeConsumers(request) => {
                Reply::DescribeConsumers(DescribedConsumerGroup::failed(error, request.group))
            }
            Self::OffsetCommit(request) => Reply::OffsetCommit(request.reply_with(|_| error)),
            Self::StageOffsets(request) => {
                Reply::StageOffsets(request.commit.reply_with(|_| error))
            }
            Self::EndStaged(_) => Reply::EndStaged(error),
            Self::OffsetFetch(request) => {
                let topics = request.topics.unwrap_or_default().into_iter();
                let topics = topics.map(|FetchTopic { name, id, partitions }| {
                    let partitions = partitions.into_iter().map(FetchedPartition::none).collect();
                    FetchedTopic { name, id, partitions }
                });
                let topics = topics.collect();
                Reply::OffsetFetch(OffsetFetchReply { group: request.group, error, topics })
            }
            Self::OffsetDelete(_) => {
                Reply::OffsetDelete(OffsetDeleteReply { error, topics: Vec::new() })
            }
            Self::DeleteGroup(request) => {
                Reply::DeleteGroup(DeleteGroupReply { group: request.group, error })
            }
            Self::DescribeGroup(request) => {
                Reply::DescribeGroup(DescribedGroup::dead(error, request.group))
            }
            Self::ListGroups(_) => Reply::ListGroups(ListGroupsReply { error, groups: Vec::new() }),
            Self::SampleGroups(_) => Reply::SampleGroups(Err(without_message(error))),
        }
    }
}

impl Reply {
    /// Replaces a successful response with `error`. Clients of all versions then retry, or look up
    /// the coordinator again.
    pub fn refused(self, error: ErrorCode) -> Self {
        match self {
            Self::JoinGroup(reply) => {
                Self::JoinGroup(JoinGroupReply::refused(error, reply.member_id))
            }
            // As in Kafka, a member that waits for its assignment rejoins if the coordinator is
            // loading.
            Self::SyncGroup(_) if error == ErrorCode::CoordinatorLoadInProgress => {
                Self::SyncGroup(SyncGroupReply::refused(ErrorCode::RebalanceInProgress))
            }
            Self::SyncGroup(_) => Self::SyncGroup(SyncGroupReply::refused(error)),
            // No session expires while the coordinator is loading, so the member need not do
            // anything.
            Self::Heartbeat(_) if error == ErrorCode::CoordinatorLoadInProgress => {
                Self::Heartbeat(ErrorCode::None)
            }
            Self::Heartbeat(_) => Self::Heartbeat(error),
            Self::LeaveGroup(_) => Self::LeaveGroup(LeaveGroupReply { error, members: Vec::new() }),
            Self::ConsumerHeartbeat(_) => Self::ConsumerHeartbeat(Err(without_message(error))),
            Self::ShareHeartbeat(_) => Self::ShareHeartbeat(Err(without_message(error))),
            Self::ShareAdmin(_) => Self::ShareAdmin(Err(without_message(error))),
            Self::StreamsHeartbeat(_) => Self::StreamsHeartbeat(Err(without_message(error))),
            Self::DescribeRoster(_) => Self::DescribeRoster(Err(without_message(error))),
            Self::DescribeConsumers(reply) => {
                Self::DescribeConsumers(DescribedConsumerGroup::failed(error, reply.group))
            }
            Self::OffsetCommit(reply) => Self::OffsetCommit(reply.refused(error)),
            Self::StageOffsets(reply) => Self::StageOffsets(reply.refused(error)),
            Self::EndStaged(_) => Self::EndStaged(error),
            Self::OffsetFetch(mut reply) => {
                reply.error = offset_fetch_error(error);
                let partitions = reply.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
                for fetched in partitions {
                    *fetched = FetchedPartition::none(fetched.partition);
                }
                Self::OffsetFetch(reply)
            }
            Self::OffsetDelete(_) => {
                Self::OffsetDelete(OffsetDeleteReply { error, topics: Vec::new() })
            }
            Self::DeleteGroup(reply) => Self::DeleteGroup(DeleteGroupReply { error, ..reply }),
            Self::DescribeGroup(reply) => {
                Self::DescribeGroup(DescribedGroup::dead(error, reply.group))
            }
            Self::ListGroups(_) => Self::ListGroups(ListGroupsReply { error, groups: Vec::new() }),
            Self::SampleGroups(_) => Self::SampleGroups(Err(without_message(error))),
        }
    }
}

/// Returns an error without a message, because the error code is self-explanatory.
fn without_message(error: ErrorCode) -> ApiError {
    ApiError::new(error, String::new())
}

/// Replaces COORDINATOR_NOT_AVAILABLE, which consumers before 3.9 cannot handle in the response to
/// an OffsetFetch.
fn offset_fetch_error(error: ErrorCode) -> ErrorCode {
    if error == ErrorCode::CoordinatorNotAvailable { ErrorCode::NotCoordinator } else { error }
}

#[cfg(test)]
mod tests {
    use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName};

    use super::*;
    use crate::group::{Generation, MemberId};

    fn refused<A: TypedRequest>(request: A, error: ErrorCode) -> A::Reply {
        A::reply(request.into().refused(error)).expect("the reply matches the request")
    }

    fn logs() -> TopicName {
        TopicName::new("logs").expect("a valid topic name")
    }

    /// A consumer takes a response without partitions to mean that nothing is committed, and starts
    /// at the beginning.
    #[test]
    fn a_rejected_fetch_or_commit_lists_every_partition() {
        let partitions: Vec<_> = (0..2).map(PartitionIndex).collect();
        let topic = FetchTopic { name: logs(), id: TopicId::ZERO, partitions: partitions.clone() };
        let fetch = OffsetFetch {
            group: "g".into(),
            member: None,
            topics: Some(vec![topic]),
            require_stable: false,
        };
        let reply = refused(fetch, ErrorCode::CoordinatorLoadInProgress);
        assert_eq!(reply.error, ErrorCode::CoordinatorLoadInProgress);
        let offsets = reply.topics.iter().flat_map(|topic| &topic.partitions);
        let offsets: Vec<_> = offsets.map(|fetched| (fetched.partition, fetched.offset)).collect();
        assert_eq!(offsets, [(PartitionIndex(0), Offset(-1)), (PartitionIndex(1), Offset(-1))]);

        let position = |partition| CommitPartition {
            partition,
            offset: Offset(5),
            leader_epoch: LeaderEpoch::NONE,
            metadata: "".into(),
        };
        let positions = partitions.into_iter().map(position).collect();
        let commit = OffsetCommit {
            group: "g".into(),
            generation: Generation::NONE,
            member_id: MemberId::default(),
            instance_id: None,
            retention: None,
            knows_group_id_not_found: true,
            topics: vec![CommitTopic { name: logs(), id: TopicId::ZERO, partitions: positions }],
        };
        let reply = refused(commit, ErrorCode::CoordinatorLoadInProgress);
        let errors = reply.topics.iter().flat_map(|topic| &topic.partitions);
        let errors: Vec<_> = errors.map(|(_, error)| *error).collect();
        assert_eq!(errors, [ErrorCode::CoordinatorLoadInProgress; 2]);
    }

    /// The offset must not be returned, because the records that contain it were not stored.
    #[test]
    fn an_offset_that_was_not_stored_is_not_returned_and_all_consumers_retry() {
        let fetched =
            FetchedPartition { offset: Offset(5), ..FetchedPartition::none(PartitionIndex(0)) };
        let topic = FetchedTopic { name: logs(), id: TopicId::ZERO, partitions: vec![fetched] };
        let reply =
            OffsetFetchReply { group: "g".into(), error: ErrorCode::None, topics: vec![topic] };
        let reply = Reply::OffsetFetch(reply).refused(ErrorCode::CoordinatorNotAvailable);
        let Reply::OffsetFetch(reply) = reply else { panic!("the reply matches the request") };
        assert_eq!(reply.error, ErrorCode::NotCoordinator);
        assert_eq!(reply.topics[0].partitions[0].offset, Offset(-1));
    }

    /// No session expires while the coordinator is loading, so the members are not disturbed, as in
    /// Kafka.
    #[test]
    fn while_the_coordinator_loads_heartbeats_succeed_and_syncs_cause_a_rejoin() {
        let heartbeat = || Heartbeat {
            group: "g".into(),
            generation: Generation(1),
            member_id: "m".into(),
            instance_id: None,
        };
        assert_eq!(refused(heartbeat(), ErrorCode::CoordinatorLoadInProgress), ErrorCode::None);
        assert_eq!(refused(heartbeat(), ErrorCode::NotCoordinator), ErrorCode::NotCoordinator);
        let sync = SyncGroup {
            group: "g".into(),
            generation: Generation(1),
            member_id: "m".into(),
            instance_id: None,
            protocol_type: None,
            protocol: None,
            assignments: Vec::new(),
            image: Default::default(),
        };
        let error = refused(sync, ErrorCode::CoordinatorLoadInProgress).error;
        assert_eq!(error, ErrorCode::RebalanceInProgress);
    }
}
