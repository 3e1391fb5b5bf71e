//! Members that use the classic protocol, in a group of the consumer protocol. They allow a group
//! to change its protocol without downtime, one client at a time, and in either direction.
//!
//! Such a member sends JoinGroup, SyncGroup and Heartbeat as usual. Its generation is its member
//! epoch, there is no leader, and the coordinator computes its assignment. It revokes partitions by
//! rejoining, and is told to rejoin whenever its assignment changes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::consumer as embedded;
use protocol::extension::DepartureCause;

use super::conversion::{encode_assignment, resolve_partitions};
use super::{ConsumerGroup, JOIN_EPOCH};
use crate::group::departures::Departure;
use crate::group::ids::{Generation, GroupId, InstanceId, MemberId};
use crate::group::input::{Output, Reply};
use crate::group::machine::Coordinator;
use crate::group::messages::{
    ConsumerHeartbeat, Heartbeat, JoinGroup, JoinGroupReply, LeavingMember, LeftMember, SyncGroup,
    SyncGroupReply,
};
use crate::group::records::{ClassicMember, Current, MemberState};
use crate::group::subscription::CONSUMER;
use crate::group::timers::Timer;
use crate::machine::{Now, Out, Ticket};

impl ConsumerGroup {
    /// Returns the member with this id. Fails if it is unknown, has been replaced, or does not use
    /// the classic protocol.
    fn classic(
        &self,
        id: &MemberId,
        instance: Option<&InstanceId>,
    ) -> Result<(&ClassicMember, Current), ErrorCode> {
        self.check_instance_id(id, instance)?;
        let member = self.members.get(id).and_then(|member| member.classic.as_ref());
        member.map(|classic| (classic, self.current(id))).ok_or(ErrorCode::UnknownMemberId)
    }

    /// Fences a member whose instance id belongs to another member now. Otherwise the two would
    /// replace each other forever.
    fn check_instance_id(
        &self,
        id: &MemberId,
        instance: Option<&InstanceId>,
    ) -> Result<(), ErrorCode> {
        check_holder(id, instance.and_then(|instance| self.holder(instance)))
    }

    /// Returns whether a member must rejoin to learn of a change.
    fn needs_rejoin(&self, id: &MemberId, current: &Current) -> bool {
        let target = self.targets.get(id).into_iter().flatten();
        let mut missing = target.filter(|partition| !current.assigned.contains_key(*partition));
        match current.state {
            _ if current.epoch < self.epoch.epoch => true,
            MemberState::Revoking => true,
            MemberState::Waiting => {
                missing.any(|partition| self.owners(*partition).all(|owner| owner == id))
            }
            MemberState::Stable => false,
        }
    }
}

impl Coordinator {
    /// Handles the JoinGroup of a member that uses the classic protocol.
    pub(in crate::group) fn classic_joins(
        &mut self,
        now: Now,
        ticket: Ticket,
        request: JoinGroup,
        out: &mut Out<Self>,
    ) {
        let reply = self.classic_join(now, &request, out);
        let reply = reply.unwrap_or_else(|error| JoinGroupReply::refused(error, request.member_id));
        match reply.error {
            ErrorCode::None => {
                out.commit_then(Output { ticket, reply: Reply::JoinGroup(reply) });
            }
            _ => out.now(Output { ticket, reply: Reply::JoinGroup(reply) }),
        }
    }

    fn classic_join(
        &mut self,
        now: Now,
        request: &JoinGroup,
        out: &mut Out<Self>,
    ) -> Result<JoinGroupReply, ErrorCode> {
        let inconsistent = ErrorCode::InconsistentGroupProtocol;
        let protocol = request.protocols.first().ok_or(inconsistent)?;
        let sent = embedded::Subscription::decode(&protocol.metadata).map_err(|_| inconsistent)?;
        if *request.protocol_type != *CONSUMER {
            return Err(inconsistent);
        }
        let is_new = request.member_id.is_empty();
        let member_id = if is_new {
            MemberId::from(format!("{}-{}", request.client_id, request.unique))
        } else {
            request.member_id.clone()
        };
        if is_new && request.requires_known_member_id && request.instance_id.is_none() {
            return Ok(JoinGroupReply::refused(ErrorCode::MemberIdRequired, member_id));
        }
        let group = self.stored.consumer_group(&request.group).ok_or(ErrorCode::UnknownMemberId)?;
        if !is_new {
            group.check_instance_id(&member_id, request.instance_id.as_ref())?;
        }
        let known = group.members.contains_key(&member_id).then(|| group.current(&member_id));
        let heartbeat = ConsumerHeartbeat {
            group: request.group.clone(),
            member_id: member_id.clone(),
            epoch: known.as_ref().map_or(JOIN_EPOCH, |known| known.epoch),
            instance_id: request.instance_id.clone(),
            rack: sent.rack.as_deref().map(Arc::from),
            client_id: Arc::clone(&request.client_id),
            client_host: Arc::clone(&request.client_host),
            rebalance_timeout: Some(request.rebalance_timeout),
            topics: Some(sent.topics.iter().cloned().collect::<BTreeSet<_>>()),
            // A classic member has no pattern, even if the static member that it replaces had one.
            pattern: Some(None),
            matched: None,
            assignor: None,
            // If the member was removed, its previous partitions have other owners now.
            owned: Some(
                known.map(|_| resolve_partitions(&sent.owned, &request.image)).unwrap_or_default(),
            ),
            session_timeout: request.session_timeout,
            // A classic member would rejoin again and again until the target assignment is
            // recomputed.
            assignment_interval: Duration::ZERO,
            image: Arc::clone(&request.image),
            classic: Some(ClassicMember {
                session_timeout: request.session_timeout,
                protocols: request.protocols.clone(),
            }),
        };
        let reply =
            self.consumer_joins_or_stays(now, &heartbeat, out).map_err(|refused| refused.code)?;
        Ok(JoinGroupReply {
            generation: Generation(reply.epoch),
            protocol_type: Some(CONSUMER.into()),
            protocol: Some(Arc::clone(&protocol.name)),
            ..JoinGroupReply::refused(ErrorCode::None, member_id)
        })
    }

    /// Handles a SyncGroup. Returns `None` if the group uses the classic protocol.
    pub(in crate::group) fn classic_sync(&self, request: &SyncGroup) -> Option<SyncGroupReply> {
        let group = self.stored.consumer_group(&request.group)?;
        let reply = || {
            let (classic, current) =
                group.classic(&request.member_id, request.instance_id.as_ref())?;
            if current.epoch != request.generation.0 {
                return Err(ErrorCode::IllegalGeneration);
            }
            if current.epoch < group.epoch.epoch && current.state != MemberState::Revoking {
                return Err(ErrorCode::RebalanceInProgress);
            }
            Ok(SyncGroupReply {
                error: ErrorCode::None,
                protocol_type: Some(CONSUMER.into()),
                protocol: classic.protocols.first().map(|protocol| Arc::clone(&protocol.name)),
                assignment: encode_assignment(&current, &request.image),
            })
        };
        Some(reply().unwrap_or_else(SyncGroupReply::refused))
    }

    /// Handles a Heartbeat. Returns `None` if the group uses the classic protocol.
    pub(in crate::group) fn classic_heartbeat(
        &mut self,
        now: Now,
        request: &Heartbeat,
    ) -> Option<ErrorCode> {
        let group = self.stored.consumer_group(&request.group)?;
        let (classic, current) =
            match group.classic(&request.member_id, request.instance_id.as_ref()) {
                Ok(found) => found,
                Err(error) => return Some(error),
            };
        if current.epoch != request.generation.0 {
            return Some(ErrorCode::IllegalGeneration);
        }
        let must_rejoin = group.needs_rejoin(&request.member_id, &current)
            || group.common_protocol(&self.config).is_some();
        let rebalance_timeout = group.members[&request.member_id].rebalance_timeout;
        let until = now.instant.after(classic.session_timeout);
        self.timers.set(Timer::Session(request.group.clone(), request.member_id.clone()), until);
        // Limit the time that the member has to rejoin, because its new partitions are not consumed
        // until it does.
        let revoke_timer = Timer::Revoke(request.group.clone(), request.member_id.clone());
        if must_rejoin {
            self.timers.set_first(revoke_timer, now.instant.after(rebalance_timeout))
        } else {
            self.timers.cancel(&revoke_timer)
        }
        Some(if must_rejoin { ErrorCode::RebalanceInProgress } else { ErrorCode::None })
    }

    /// Handles a LeaveGroup. Returns `None` if the group uses the classic protocol.
    pub(in crate::group) fn classic_leave(
        &mut self,
        now: Now,
        id: &GroupId,
        members: &[LeavingMember],
        out: &mut Out<Self>,
    ) -> Option<Vec<LeftMember>> {
        let group = self.stored.consumer_group(id)?;
        let mut gone = BTreeSet::new();
        let mut leave = |member: &LeavingMember| {
            let holder = member.instance_id.as_ref().and_then(|name| group.holder(name));
            let leaves = if member.member_id.is_empty() { holder } else { Some(&member.member_id) };
            let leaves = leaves.ok_or(ErrorCode::UnknownMemberId).and_then(|id| {
                check_holder(id, holder)?;
                group.members.get_key_value(id).ok_or(ErrorCode::UnknownMemberId)
            });
            if let Ok((member_id, known)) = leaves
                && gone.insert(member_id.clone())
            {
                let departure =
                    Departure::of_consumer(member_id, known, DepartureCause::Left, now.instant);
                self.departures.record(id, departure.with_reason(member.reason.as_deref()));
            }
            LeftMember {
                member_id: member.member_id.clone(),
                instance_id: member.instance_id.clone(),
                error: leaves.err().unwrap_or(ErrorCode::None),
            }
        };
        let left = members.iter().map(&mut leave).collect();
        if !gone.is_empty() {
            self.remove_consumers(id, &Vec::from_iter(gone), out);
        }
        Some(left)
    }
}

/// Fails if the instance id that a member has sent belongs to another member.
fn check_holder(id: &MemberId, holder: Option<&MemberId>) -> Result<(), ErrorCode> {
    let is_replaced = holder.is_some_and(|holder| holder != id);
    if is_replaced { Err(ErrorCode::FencedInstanceId) } else { Ok(()) }
}
