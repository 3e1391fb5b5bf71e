//! Converts groups from one protocol to the other, with all their members and partitions.
//!
//! The first heartbeat of the consumer protocol converts a classic group. Once all members use the
//! classic protocol and have reached their target assignments, they are told to rejoin, and the
//! first JoinGroup converts the group back. Epochs and partitions stay the same.
//!
//! A classic group whose assignments carry user data, as those of Kafka Streams do, is not
//! converted: the data would be lost (KIP-848).

use std::sync::Arc;

use bytes::Bytes;
use protocol::ErrorCode;
use protocol::consumer as embedded;
use protocol::ids::{TimestampMs, TopicPartition};

use super::draft::RECORD_OVERHEAD_BYTES;
use super::heartbeat::{no_such_group, no_such_member};
use super::{ConsumerGroup, JOIN_EPOCH, PartitionSet, TopicIdPartition};
use crate::group::classic::ClassicGroup;
use crate::group::config::GroupConfig;
use crate::group::ids::{Generation, GroupId, MemberId};
use crate::group::input::{Output, Reply};
use crate::group::machine::Coordinator;
use crate::group::member::Member;
use crate::group::messages::{
    ApiError, ConsumerHeartbeat, JoinGroup, JoinGroupReply, SyncGroupReply,
};
use crate::group::protocols::Support;
use crate::group::records::{
    ClassicMember, ConsumerEntry, Current, GroupEpoch, GroupMetadata, MemberMetadata, Record,
    Subscription,
};
use crate::group::state::GroupState;
use crate::group::subscription::CONSUMER;
use crate::group::timers::Timer;
use crate::machine::{Now, Out};
use crate::metadata::Image;

impl ConsumerGroup {
    /// Converts a classic group to records of the consumer protocol ([`ConsumerEntry`]s). Returns
    /// `None` if its members are not consumers. Each member keeps its partitions.
    pub(super) fn from_classic(group: &ClassicGroup, image: &Image) -> Option<Vec<ConsumerEntry>> {
        if !group.is_consumer() {
            return None;
        }
        let epoch = group.generation.0;
        let mut entries = vec![
            ConsumerEntry::Epoch(Some(GroupEpoch { epoch, topics: 0 })),
            ConsumerEntry::TargetEpoch(Some(epoch)),
        ];
        let mut taken = PartitionSet::new();
        for member in group.members.iter() {
            let sent = embedded::Subscription::decode(&member.protocols.first()?.metadata).ok()?;
            let assignment = embedded::Assignment::decode(&member.assignment).ok()?;
            // A member that has joined the next generation owns only the partitions that it lists.
            let has_rejoined =
                group.state == GroupState::CompletingRebalance || member.join.is_some();
            let mut owned = resolve_partitions(
                if has_rejoined { &sent.owned } else { &assignment.partitions },
                image,
            );
            owned.retain(|partition| taken.insert(*partition));
            let assigned = owned.iter().map(|partition| (*partition, epoch)).collect();
            let current = Current { epoch, previous: epoch, assigned, ..Current::default() };
            entries.extend([
                ConsumerEntry::Member(member.id.clone(), Some(of_classic(member, sent))),
                ConsumerEntry::Target(member.id.clone(), Some(owned)),
                ConsumerEntry::Current(member.id.clone(), Some(current)),
            ]);
        }
        Some(entries)
    }

    /// Returns the protocol that the members would select in a classic group. `None` if the group
    /// cannot be converted now.
    pub(super) fn common_protocol(&self, config: &GroupConfig) -> Option<Arc<str>> {
        if self.members.is_empty() || !self.is_all_classic() {
            return None;
        }
        let classic =
            Vec::from_iter(self.members.values().filter_map(|member| member.classic.as_ref()));
        let is_reconciled = |id| {
            let current = self.current.get(id);
            current.is_some_and(|current| {
                current.epoch == self.assignment_epoch && current.revoking.is_empty()
            })
        };
        if classic.len() > config.size_max || !self.members.keys().all(is_reconciled) {
            return None;
        }
        let mut support = Support::default();
        for member in classic.iter() {
            support.add(&member.protocols);
        }
        let preference_lists = classic.iter().map(|member| &member.protocols[..]);
        support
            .elect(preference_lists, classic.len())
            .filter(|_| self.size_max() <= config.record_bytes_max)
    }

    /// The maximum size of the group's records when it becomes classic, including the tombstones of
    /// the old ones.
    fn size_max(&self) -> usize {
        let size = |(id, member): (&MemberId, &Subscription)| {
            let member = ConsumerEntry::Member(id.clone(), Some(member.clone())).size_max();
            member
                + ConsumerEntry::Current(id.clone(), Some(self.current(id))).size_max()
                + RECORD_OVERHEAD_BYTES
        };
        RECORD_OVERHEAD_BYTES + self.members.iter().map(size).sum::<usize>()
    }

    /// Returns the classic group that results when `request` joins, or `None` if the group keeps
    /// its protocol. The joining member becomes the leader: if this coordinator fails, it rejoins
    /// at the next coordinator, and is told to compute the assignment.
    fn as_classic(
        &self,
        config: &GroupConfig,
        wall: TimestampMs,
        request: &JoinGroup,
    ) -> Option<GroupMetadata> {
        let protocol = if self.members.is_empty() {
            None
        } else if *request.protocol_type == *CONSUMER {
            Some(self.common_protocol(config)?)
        } else {
            return None;
        };
        let member = |(id, member): (&MemberId, &Subscription)| {
            let classic = member.classic.as_ref().expect("all members use the classic protocol");
            let sent =
                classic.protocols.iter().find(|known| Some(&known.name) == protocol.as_ref());
            MemberMetadata {
                member_id: id.clone(),
                instance_id: member.instance_id.clone(),
                client_id: Arc::clone(&member.client_id),
                client_host: Arc::clone(&member.client_host),
                rebalance_timeout: member.rebalance_timeout,
                session_timeout: classic.session_timeout,
                subscription: sent.map(|sent| sent.metadata.clone()).unwrap_or_default(),
                assignment: encode_assignment(&self.current(id), &request.image),
            }
        };
        let leader =
            self.members.get_key_value(&request.member_id).or(self.members.first_key_value());
        Some(GroupMetadata {
            protocol_type: Some(CONSUMER.into()),
            generation: Generation(self.assignment_epoch),
            leader: leader.map(|(id, _)| id.clone()),
            since: wall,
            members: self.members.iter().map(member).collect(),
            protocol,
        })
    }
}

/// Encodes a member's partitions as an assignment of the classic protocol.
pub(super) fn encode_assignment(current: &Current, image: &Image) -> Bytes {
    let partition = |(topic, partition): &TopicIdPartition| {
        let topic = image.topics().by_id(*topic)?.name.clone();
        Some(TopicPartition { topic, partition: *partition })
    };
    let partitions = current.assigned.keys().filter_map(partition).collect();
    embedded::Assignment { partitions, user_data: None }.encode()
}

/// Returns whether the assignor of a group sends its members data that the consumer protocol cannot
/// carry.
fn needs_user_data(group: &ClassicGroup) -> bool {
    // librdkafka's version of this assignor copies each subscription's user data into the
    // assignment, but never uses it.
    if group.protocol.as_deref() == Some("cooperative-sticky") {
        return false;
    }
    let assignments = group.members.iter().map(|one| embedded::Assignment::decode(&one.assignment));
    group.is_consumer()
        && assignments
            .flatten()
            .filter_map(|assignment| assignment.user_data)
            .any(|data| !data.is_empty())
}

fn of_classic(member: &Member, sent: embedded::Subscription) -> Subscription {
    Subscription {
        instance_id: member.instance_id.clone(),
        rack: sent.rack.map(Arc::from),
        client_id: Arc::clone(&member.client_id),
        client_host: Arc::clone(&member.client_host),
        topics: Arc::new(sent.topics.into_iter().collect()),
        pattern: None,
        rebalance_timeout: member.rebalance_timeout,
        assignor: None,
        classic: Some(ClassicMember {
            session_timeout: member.session_timeout,
            protocols: member.protocols.clone(),
        }),
    }
}

impl Coordinator {
    /// Converts a classic group to the consumer protocol. Returns the tombstone of the classic
    /// group's record, and the new records that describe the group and its members.
    pub(super) fn convert_to_consumer(
        &self,
        request: &ConsumerHeartbeat,
    ) -> Result<(Option<Record>, Vec<ConsumerEntry>), ApiError> {
        let id = &request.group;
        // A pending member id is not a member yet.
        let members = match self.live.get(id).filter(|live| !live.members.is_empty()) {
            None => Some(Vec::new()),
            Some(_) if request.epoch != JOIN_EPOCH => {
                return Err(no_such_member(&request.member_id));
            }
            Some(live) if needs_user_data(live) => {
                let message = format!(
                    "Cannot upgrade classic group {id} to consumer group because an unsupported custom assignor is in use. \
                     Please refer to the documentation or switch to a default assignor before re-attempting the upgrade."
                );
                return Err(ApiError::new(ErrorCode::GroupIdNotFound, message));
            }
            Some(live) => ConsumerGroup::from_classic(live, &request.image),
        };
        let metadata = self.stored.group(id).and_then(|group| group.metadata.as_ref());
        let record = metadata.map(|_| Record::Group { group: id.clone(), value: None });
        members.map(|members| (record, members)).ok_or_else(|| no_such_group(id))
    }

    /// Drops the in-memory state of the classic group. Members with parked requests are told to
    /// rejoin.
    pub(super) fn drop_classic_state(&mut self, now: Now, id: &GroupId, out: &mut Out<Self>) {
        let Some(group) = self.live.get(id) else { return };
        for member in group.members.iter() {
            let session = Timer::Session(id.clone(), member.id.clone());
            self.timers.set(session, now.instant.after(member.session_timeout));
            let error = ErrorCode::RebalanceInProgress;
            if let Some(ticket) = member.join {
                let reply = JoinGroupReply::refused(error, member.id.clone());
                out.now(Output { ticket, reply: Reply::JoinGroup(reply) });
            }
            if let Some(ticket) = member.sync {
                let reply = Reply::SyncGroup(SyncGroupReply::refused(error));
                out.now(Output { ticket, reply });
            }
        }
        self.forget_live(id);
    }

    /// Handles a JoinGroup: converts the group if all its members use the classic protocol. Returns
    /// whether the group is now classic.
    pub(in crate::group) fn convert_to_classic(
        &mut self,
        now: Now,
        request: &JoinGroup,
        out: &mut Out<Self>,
    ) -> bool {
        let id = &request.group;
        let Some(group) = self.stored.consumer_group(id) else { return true };
        let Some(metadata) = group.as_classic(&self.config, now.wall, request) else {
            return false;
        };
        for entry in group.tombstones() {
            out.record(Record::Consumer { group: id.clone(), entry: entry.into() });
        }
        self.become_classic(now, id, metadata, out);
        true
    }

    fn become_classic(
        &mut self,
        now: Now,
        id: &GroupId,
        metadata: GroupMetadata,
        out: &mut Out<Self>,
    ) {
        self.soft_state.remove(id);
        for member in &metadata.members {
            self.timers.cancel(&Timer::Revoke(id.clone(), member.member_id.clone()));
        }
        let has_members = !metadata.members.is_empty();
        let live = if has_members {
            ClassicGroup::loaded(id.clone(), &metadata)
        } else {
            ClassicGroup::empty(id.clone(), Some(&metadata))
        };
        self.live.insert(id.clone(), live);
        out.record(Record::Group { group: id.clone(), value: Some(metadata) });
        if has_members {
            // Rebalance, because no client knows that it is the leader yet, so none would notice
            // new partitions.
            self.with_group(now, id, out, |group, context| {
                group.prepare_rebalance(context, "all members use the classic protocol again");
            });
        }
    }
}

/// Resolves topic names to ids. Partitions of unknown topics are left out.
pub(super) fn resolve_partitions(partitions: &[TopicPartition], image: &Image) -> PartitionSet {
    let partition = |one: &TopicPartition| Some((image.topic(&one.topic)?.id, one.partition));
    partitions.iter().filter_map(partition).collect()
}
