//! The requests that go to a coordinator, and what the relay needs to know about each.

use std::time::Duration;

use client::cluster::CoordinatorType;
use engine::machine::Instant;
use engine::switch::ArrivingGroup;
use protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, ConsumerGroupDescribeRequest,
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, DeleteGroupsRequest,
    DescribeGroupsRequest, EndTxnRequest, HeartbeatRequest, InitProducerIdRequest,
    JoinGroupRequest, LeaveGroupRequest, OffsetCommitRequest, OffsetDeleteRequest,
    OffsetFetchRequest, OffsetFetchResponse, StreamsGroupDescribeRequest,
    StreamsGroupHeartbeatRequest, SyncGroupRequest, TxnOffsetCommitRequest,
};

use super::arrival::{self, Arrival};
use crate::api::prelude::*;

/// The maximum time for which a forwarded request waits for the other members of its group.
const REBALANCE_WAIT_MAX: Duration = Duration::from_secs(30 * 60);

/// A request to the coordinator of a group or of a transactional id.
pub(in crate::api) trait Coordinated:
    Api + Clone + client::connection::Call
{
    /// The kind of coordinator.
    const COORDINATOR: CoordinatorType = CoordinatorType::Group;
    /// True if the request changes offsets, transactions or the owners of partitions, which a switch hands over.
    const IS_HELD: bool = false;

    /// Returns the groups or the transactional id that select the coordinators.
    fn ids(&self) -> Vec<&str>;

    /// Returns the transactional id, if the request belongs to a transaction.
    fn transactional_id(&self) -> Option<&str> {
        self.ids().pop().filter(|_| Self::COORDINATOR == CoordinatorType::Transaction)
    }

    /// Returns the topics that the request names.
    fn topics(&self) -> Vec<String> {
        Vec::new()
    }

    /// Removes the offsets to commit in the topics that `is_removed` selects, and returns them as a request.
    fn remove_topics(&mut self, _is_removed: &dyn Fn(&str) -> bool) -> Option<Self> {
        None
    }

    /// Returns one request for each group.
    fn split(self) -> Vec<Self> {
        vec![self]
    }

    /// Adds the response for one group to those for the previous groups.
    fn merge(merged: &mut Self::Response, part: Self::Response) {
        *merged = part;
    }

    /// Returns the time for which the coordinator may delay its response.
    fn wait(&self) -> Duration {
        Duration::ZERO
    }

    /// Removes leader epochs from committed offsets. A client at the source would wait forever for one of this cluster's epochs.
    fn remove_epochs(&mut self) {}

    /// Adapts a response of the source to a client of this cluster.
    fn adapt_response(_: &mut Self::Response) {}

    /// Decides on a request for a group whose coordinator has just moved.
    fn arrive(
        &mut self,
        _: &mut ArrivingGroup,
        _version: i16,
        _: Instant,
    ) -> Arrival<Self::Response> {
        Arrival::Proceed
    }
}

/// Implements `ids` for a request with one id.
macro_rules! id {
    ($field:ident) => {
        fn ids(&self) -> Vec<&str> {
            vec![self.$field.as_str()]
        }
    };
}

/// Implements `ids`, `split` and `merge` for a request with a list of groups.
macro_rules! groups {
    ($list:ident => $results:ident) => {
        fn ids(&self) -> Vec<&str> {
            self.$list.iter().map(|group| group.as_str()).collect()
        }

        fn split(mut self) -> Vec<Self> {
            let groups = std::mem::take(&mut self.$list).into_iter();
            groups
                .map(|group| {
                    let mut one = self.clone();
                    one.$list.push(group);
                    one
                })
                .collect()
        }

        fn merge(merged: &mut Self::Response, part: Self::Response) {
            merged.$results.extend(part.$results);
        }
    };
}

/// Implements the methods for the topics of a request that commits offsets.
macro_rules! commits {
    () => {
        fn topics(&self) -> Vec<String> {
            self.topics.iter().map(|topic| topic.name.to_string()).collect()
        }

        fn remove_topics(&mut self, is_removed: &dyn Fn(&str) -> bool) -> Option<Self> {
            let removed: Vec<_> = self.topics.extract_if(.., |it| is_removed(&it.name)).collect();
            (!removed.is_empty()).then(|| Self::default().with_topics(removed))
        }

        fn remove_epochs(&mut self) {
            for partition in self.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
                partition.committed_leader_epoch = -1;
            }
        }
    };
}

impl Coordinated for JoinGroupRequest {
    const IS_HELD: bool = true;

    id!(group_id);

    fn topics(&self) -> Vec<String> {
        let subscription = arrival::subscription(self);
        subscription.iter().flat_map(|it| &it.topics).map(ToString::to_string).collect()
    }

    fn wait(&self) -> Duration {
        duration(self.rebalance_timeout_ms.max(self.session_timeout_ms)).min(REBALANCE_WAIT_MAX)
    }

    fn arrive(
        &mut self,
        group: &mut ArrivingGroup,
        version: i16,
        _: Instant,
    ) -> Arrival<Self::Response> {
        arrival::join(self, group, version)
    }
}

impl Coordinated for SyncGroupRequest {
    id!(group_id);

    fn wait(&self) -> Duration {
        REBALANCE_WAIT_MAX
    }

    fn arrive(&mut self, group: &mut ArrivingGroup, _: i16, _: Instant) -> Arrival<Self::Response> {
        arrival::sync(self, group)
    }
}

impl Coordinated for HeartbeatRequest {
    id!(group_id);

    fn arrive(
        &mut self,
        group: &mut ArrivingGroup,
        _: i16,
        now: Instant,
    ) -> Arrival<Self::Response> {
        arrival::heartbeat(self, group, now)
    }
}

impl Coordinated for LeaveGroupRequest {
    const IS_HELD: bool = true;

    id!(group_id);

    fn arrive(&mut self, group: &mut ArrivingGroup, _: i16, _: Instant) -> Arrival<Self::Response> {
        group.release(&self.member_id);
        self.members.iter().for_each(|member| group.release(&member.member_id));
        Arrival::Proceed
    }
}

impl Coordinated for ConsumerGroupHeartbeatRequest {
    const IS_HELD: bool = true;

    id!(group_id);

    fn topics(&self) -> Vec<String> {
        self.subscribed_topic_names.iter().flatten().map(|name| name.to_string()).collect()
    }

    /// Makes a member rejoin if the source does not know its group, as after a switch back. Clients treat the source's error as fatal.
    fn adapt_response(response: &mut ConsumerGroupHeartbeatResponse) {
        if response.error_code == ErrorCode::GroupIdNotFound.code() {
            response.error_code = ErrorCode::UnknownMemberId.code();
        }
    }

    fn arrive(
        &mut self,
        group: &mut ArrivingGroup,
        _: i16,
        now: Instant,
    ) -> Arrival<Self::Response> {
        arrival::consumer_heartbeat(self, group, now)
    }
}

/// A switch waits until streams groups have no members, so none arrives.
impl Coordinated for StreamsGroupHeartbeatRequest {
    const IS_HELD: bool = true;

    id!(group_id);

    fn topics(&self) -> Vec<String> {
        self.topology.iter().flat_map(|it| it.topics()).map(ToString::to_string).collect()
    }
}

impl Coordinated for StreamsGroupDescribeRequest {
    groups!(group_ids => groups);
}

impl Coordinated for OffsetCommitRequest {
    const IS_HELD: bool = true;

    id!(group_id);

    commits!();

    fn arrive(&mut self, group: &mut ArrivingGroup, _: i16, _: Instant) -> Arrival<Self::Response> {
        if group.has(&self.member_id) {
            (self.member_id, self.group_instance_id) = (StrBytes::default(), None);
            self.generation_id_or_member_epoch = -1;
        }
        Arrival::Proceed
    }
}

impl Coordinated for OffsetFetchRequest {
    /// Before version 8, the request has a single group instead of a list.
    fn ids(&self) -> Vec<&str> {
        let single = Some(self.group_id.as_str()).filter(|group| !group.is_empty());
        self.groups.iter().map(|group| group.group_id.as_str()).chain(single).collect()
    }

    fn split(mut self) -> Vec<Self> {
        if self.groups.is_empty() {
            return vec![self];
        }
        let groups = std::mem::take(&mut self.groups).into_iter();
        groups.map(|group| self.clone().with_groups(vec![group])).collect()
    }

    fn merge(merged: &mut OffsetFetchResponse, part: OffsetFetchResponse) {
        match merged.groups.is_empty() {
            true => *merged = part,
            false => merged.groups.extend(part.groups),
        }
    }

    /// Removes the leader epochs. A client would mistake a copy that is behind for a truncated log.
    fn adapt_response(response: &mut OffsetFetchResponse) {
        for partition in response.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            partition.committed_leader_epoch = -1;
        }
        let topics = response.groups.iter_mut().flat_map(|group| &mut group.topics);
        for partition in topics.flat_map(|topic| &mut topic.partitions) {
            partition.committed_leader_epoch = -1;
        }
    }

    fn arrive(&mut self, group: &mut ArrivingGroup, _: i16, _: Instant) -> Arrival<Self::Response> {
        for requested in &mut self.groups {
            if requested.member_id.take_if(|member| group.has(member)).is_some() {
                requested.member_epoch = -1;
            }
        }
        Arrival::Proceed
    }
}

impl Coordinated for OffsetDeleteRequest {
    const IS_HELD: bool = true;

    id!(group_id);

    fn topics(&self) -> Vec<String> {
        self.topics.iter().map(|topic| topic.name.to_string()).collect()
    }
}

impl Coordinated for DescribeGroupsRequest {
    groups!(groups => groups);
}

impl Coordinated for ConsumerGroupDescribeRequest {
    groups!(group_ids => groups);
}

impl Coordinated for DeleteGroupsRequest {
    const IS_HELD: bool = true;

    groups!(groups_names => results);
}

impl Coordinated for InitProducerIdRequest {
    const COORDINATOR: CoordinatorType = CoordinatorType::Transaction;
    const IS_HELD: bool = true;

    /// A producer without a transactional id gets its producer id from this cluster.
    fn ids(&self) -> Vec<&str> {
        self.transactional_id.iter().map(|id| id.as_str()).collect()
    }
}

impl Coordinated for AddPartitionsToTxnRequest {
    const COORDINATOR: CoordinatorType = CoordinatorType::Transaction;
    const IS_HELD: bool = true;

    // Later versions are sent by brokers. They leave this field empty, and are never forwarded.
    id!(v3_and_below_transactional_id);

    fn topics(&self) -> Vec<String> {
        self.v3_and_below_topics.iter().map(|topic| topic.name.to_string()).collect()
    }
}

impl Coordinated for AddOffsetsToTxnRequest {
    const COORDINATOR: CoordinatorType = CoordinatorType::Transaction;
    const IS_HELD: bool = true;

    id!(transactional_id);
}

impl Coordinated for EndTxnRequest {
    const COORDINATOR: CoordinatorType = CoordinatorType::Transaction;
    const IS_HELD: bool = true;

    id!(transactional_id);
}

impl Coordinated for TxnOffsetCommitRequest {
    const IS_HELD: bool = true;

    id!(group_id);

    fn transactional_id(&self) -> Option<&str> {
        Some(self.transactional_id.as_str())
    }

    commits!();

    fn arrive(&mut self, group: &mut ArrivingGroup, _: i16, _: Instant) -> Arrival<Self::Response> {
        if group.has(&self.member_id) {
            (self.member_id, self.group_instance_id) = (StrBytes::default(), None);
            self.generation_id = -1;
        }
        Arrival::Proceed
    }
}
