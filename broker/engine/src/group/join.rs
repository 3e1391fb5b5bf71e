//! JoinGroup: a client becomes a member, or a member joins the next generation.

use protocol::ErrorCode;
use protocol::extension::DepartureCause;

use super::classic::{ClassicGroup, refuse_join, refuse_sync};
use super::context::Context;
use super::ids::{InstanceId, MemberId};
use super::input::Reply;
use super::member::Member;
use super::messages::{JoinGroup, JoinGroupReply};
use super::state::GroupState;
use crate::machine::Ticket;

impl ClassicGroup {
    /// Answers the join, or parks it until all members have joined.
    pub(super) fn join(&mut self, context: &mut Context<'_>, ticket: Ticket, request: JoinGroup) {
        if !self.has_capacity_for(&request.member_id, context.config.size_max) {
            self.reject_join(context, ticket, &request.member_id);
        } else if !self.supports_protocols(&request) {
            refuse_join(context, ticket, ErrorCode::InconsistentGroupProtocol, request.member_id);
        } else if request.member_id.is_empty() {
            self.join_without_id(context, ticket, request);
        } else if self.pending.contains_key(&request.member_id) && request.instance_id.is_none() {
            let id = request.member_id.clone();
            self.add_member(context, ticket, &id, request);
        } else {
            match self.validate(&request.member_id, request.instance_id.as_ref()) {
                Ok(()) => self.join_again(context, ticket, request),
                Err(error) => refuse_join(context, ticket, error, request.member_id),
            }
        }
    }

    /// Returns whether the group is below its maximum size. During a rebalance, only members that
    /// have already joined are counted, so an oversized group drops the members that rejoin last.
    fn has_capacity_for(&self, id: &MemberId, size_max: usize) -> bool {
        let member = self.members.get(id);
        match self.state {
            GroupState::Empty | GroupState::Dead => true,
            GroupState::PreparingRebalance => {
                member.is_some_and(|member| member.join.is_some())
                    || self.members.joining() < size_max
            }
            GroupState::CompletingRebalance | GroupState::Stable => {
                member.is_some() || self.members.len() < size_max
            }
        }
    }

    fn reject_join(&mut self, context: &mut Context<'_>, ticket: Ticket, id: &MemberId) {
        self.remove_member(context, id);
        refuse_join(context, ticket, ErrorCode::GroupMaxSizeReached, MemberId::default());
        self.try_complete_joins(context);
    }

    /// Returns whether the client has the group's protocol type, and a protocol that all members
    /// support.
    fn supports_protocols(&self, request: &JoinGroup) -> bool {
        if self.members.is_empty() {
            return !request.protocol_type.is_empty() && !request.protocols.is_empty();
        }
        self.protocol_type.as_ref() == Some(&request.protocol_type)
            && self.members.has_in_common(&request.protocols)
    }

    fn join_without_id(&mut self, context: &mut Context<'_>, ticket: Ticket, request: JoinGroup) {
        let Some(instance) = request.instance_id.clone() else {
            let id = MemberId::from(format!("{}-{}", request.client_id, request.unique));
            return if request.requires_known_member_id {
                self.assign_member_id(context, ticket, id, &request);
            } else {
                self.add_member(context, ticket, &id, request);
            };
        };
        let id = MemberId::from(format!("{instance}-{}", request.unique));
        match self.members.by_instance(&instance).cloned() {
            Some(old) => self.replace_static_member(context, ticket, &old, &id, request),
            None => self.add_member(context, ticket, &id, request),
        }
    }

    /// Gives the client a member id, and waits for the client to rejoin with that id (KIP-394). A
    /// client that times out and starts over then leaves behind only an id, not a member that all
    /// others wait for.
    fn assign_member_id(
        &mut self,
        context: &mut Context<'_>,
        ticket: Ticket,
        id: MemberId,
        request: &JoinGroup,
    ) {
        if self.pending.len() >= context.config.pending_members_max {
            self.evict_pending_id(context);
        }
        self.pending.insert(id.clone(), context.after(request.session_timeout));
        context.set_session_timer(&self.id, &id, request.session_timeout);
        refuse_join(context, ticket, ErrorCode::MemberIdRequired, id);
    }

    fn evict_pending_id(&mut self, context: &mut Context<'_>) {
        let first = self.pending.iter().min_by_key(|(_, until)| **until).map(|(id, _)| id.clone());
        if let Some(id) = first {
            self.remove_member(context, &id);
        }
    }

    fn add_member(
        &mut self,
        context: &mut Context<'_>,
        ticket: Ticket,
        id: &MemberId,
        request: JoinGroup,
    ) {
        if self.members.is_empty() {
            self.protocol_type = Some(request.protocol_type.clone());
        }
        if let Some(delay) = &mut self.initial_delay {
            delay.joined = true;
        }
        let cause = reason(&request, "a member joins");
        self.pending.remove(id);
        self.members.add(Member::joining(id.clone(), request));
        self.members.park_join(id, ticket);
        context.set_session_timer(&self.id, id, context.config.new_member_join_timeout);
        self.rebalance(context, &cause);
    }

    /// Handles a member that rejoins: a rebalance is in progress, the member wants to start one, or
    /// it has missed a response.
    fn join_again(&mut self, context: &mut Context<'_>, ticket: Ticket, request: JoinGroup) {
        let id = &request.member_id;
        let is_unchanged =
            self.members.get(id).is_some_and(|member| member.protocols == request.protocols);
        let is_answered = match self.state {
            // The member has probably missed its JoinGroup response.
            GroupState::CompletingRebalance => is_unchanged,
            // A follower's join may simply be late. A leader rejoins a stable group to compute a
            // new assignment after topics change.
            GroupState::Stable => is_unchanged && !self.members.is_leader(id),
            GroupState::PreparingRebalance | GroupState::Empty | GroupState::Dead => false,
        };
        if is_answered {
            let reply = self.joined(id);
            context.reply_when_committed(ticket, Reply::JoinGroup(reply));
        } else {
            let cause = reason(&request, "a member rejoins");
            let id = request.member_id.clone();
            self.members.update(&id, request);
            if let Some(before) = self.members.park_join(&id, ticket) {
                // The client has retried, and waits for the second response.
                refuse_join(context, before, ErrorCode::RebalanceInProgress, id);
            }
            self.rebalance(context, &cause);
        }
    }

    /// Replaces a static member that has returned without its member id (KIP-345). The old member
    /// is fenced.
    fn replace_static_member(
        &mut self,
        context: &mut Context<'_>,
        ticket: Ticket,
        old: &MemberId,
        new: &MemberId,
        request: JoinGroup,
    ) {
        let leader_before = self.members.leader().cloned().unwrap_or_default();
        let skips = request.supports_skipping_assignment;
        let cause = reason(&request, "a static member rejoins");
        // A static member never sends a request to leave, so it departs only now. One that is new
        // has merely repeated its first join.
        if self.members.get(old).is_some_and(|member| !member.is_new) {
            self.record_departure(context, old, DepartureCause::Left, None);
            context.departures.observe_join(&request, context.now.instant);
        }
        self.rename(context, old, new);
        self.members.update(new, request);
        self.restart_session(context, new);
        match self.state {
            GroupState::Stable if self.members.elect_protocol() == self.protocol => {
                self.keep_assignment(context, ticket, new, leader_before, skips);
            }
            // In CompletingRebalance the leader may already know the old id, and would assign
            // partitions to a member that is gone (KAFKA-9801).
            GroupState::Stable | GroupState::CompletingRebalance => {
                // Park the join first, so that the rebalance counts this member.
                self.members.park_join(new, ticket);
                self.prepare_rebalance(context, &cause);
            }
            GroupState::PreparingRebalance | GroupState::Empty | GroupState::Dead => {
                self.members.park_join(new, ticket);
                self.try_complete_joins(context);
            }
        }
    }

    /// Records the member's new id at once, without a rebalance. A coordinator that knew only the
    /// old id would fence the member after a failover (KAFKA-10284).
    fn keep_assignment(
        &mut self,
        context: &mut Context<'_>,
        ticket: Ticket,
        id: &MemberId,
        leader: MemberId,
        skips: bool,
    ) {
        let record = self.as_record();
        if record.size_max() > context.config.record_bytes_max {
            self.remove_member(context, id);
            refuse_join(context, ticket, ErrorCode::UnknownServerError, MemberId::default());
            return self.rebalance(context, "a static member's subscription is too large");
        }
        context.record(record);
        let is_leader = self.members.is_leader(id);
        let joined = self.joined(id);
        let reply = if skips {
            JoinGroupReply { skip_assignment: is_leader, ..joined }
        } else {
            // An older client would compute a new assignment if it learned that it is the leader.
            // It is told the previous leader's id, and so acts as a follower (KIP-814).
            JoinGroupReply { leader, members: Vec::new(), ..joined }
        };
        context.reply_when_committed(ticket, Reply::JoinGroup(reply));
    }

    /// Gives a static member its new id. The requests that are parked under the old id are fenced.
    fn rename(&mut self, context: &mut Context<'_>, old: &MemberId, new: &MemberId) {
        context.cancel_session_timer(&self.id, old);
        if self.unsynced.remove(old) {
            self.unsynced.insert(new.clone());
        }
        let Some((join, sync)) = self.members.rename(old, new.clone()) else { return };
        if let Some(ticket) = join {
            refuse_join(context, ticket, ErrorCode::FencedInstanceId, old.clone());
        }
        if let Some(ticket) = sync {
            refuse_sync(context, ticket, ErrorCode::FencedInstanceId);
        }
    }
}

/// Returns the reason for a rebalance, for the log.
fn reason(request: &JoinGroup, what: &str) -> String {
    let by = request.instance_id.as_ref().map_or(&*request.client_id, InstanceId::as_str);
    match &request.reason {
        Some(reason) => format!("{what}: {by}, {reason}"),
        None => format!("{what}: {by}"),
    }
}
