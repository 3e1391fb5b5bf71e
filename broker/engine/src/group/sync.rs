//! SyncGroup: the leader sends the assignment, and every member gets its part.

use std::collections::BTreeMap;

use protocol::ErrorCode;
use protocol::extension::DepartureCause;

use super::classic::{ClassicGroup, refuse_sync};
use super::context::Context;
use super::ids::MemberId;
use super::input::Reply;
use super::messages::{SyncGroup, SyncGroupReply};
use super::state::GroupState;
use super::timers::Timer;
use crate::machine::Ticket;

impl ClassicGroup {
    /// Answers the sync, or parks it until the leader has sent the assignment.
    pub(super) fn sync(&mut self, context: &mut Context<'_>, ticket: Ticket, request: SyncGroup) {
        if let Err(error) = self.validate_sync(&request) {
            return refuse_sync(context, ticket, error);
        }
        match self.state {
            GroupState::Stable => {
                self.mark_synced(context, &request.member_id);
                let reply = self.assignment_reply(&request.member_id);
                context.reply_when_committed(ticket, Reply::SyncGroup(reply));
            }
            GroupState::CompletingRebalance => self.await_assignment(context, ticket, request),
            GroupState::PreparingRebalance => {
                refuse_sync(context, ticket, ErrorCode::RebalanceInProgress)
            }
            GroupState::Empty | GroupState::Dead => {
                refuse_sync(context, ticket, ErrorCode::UnknownMemberId)
            }
        }
    }

    fn validate_sync(&self, request: &SyncGroup) -> Result<(), ErrorCode> {
        self.validate(&request.member_id, request.instance_id.as_ref())?;
        if request.generation != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        let differs = |theirs: &Option<_>, ours: &Option<_>| {
            theirs.is_some() && ours.is_some() && theirs != ours
        };
        if differs(&request.protocol_type, &self.protocol_type)
            || differs(&request.protocol, &self.protocol)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        Ok(())
    }

    fn await_assignment(&mut self, context: &mut Context<'_>, ticket: Ticket, request: SyncGroup) {
        let id = request.member_id;
        if let Some(before) = self.members.park_sync(&id, ticket) {
            // The client has retried, and waits for the second response.
            refuse_sync(context, before, ErrorCode::RebalanceInProgress);
        }
        self.mark_synced(context, &id);
        if self.members.is_leader(&id) {
            self.assign(context, request.assignments);
        }
    }

    /// Records the generation with the leader's assignment. The parked syncs are answered once that
    /// is durable.
    fn assign(&mut self, context: &mut Context<'_>, assignments: Vec<(MemberId, bytes::Bytes)>) {
        let before = self.since;
        self.members.assign(assignments.into_iter().collect::<BTreeMap<_, _>>());
        self.transition_to(GroupState::Stable, context.wall());
        let record = self.as_record();
        if record.size_max() > context.config.record_bytes_max {
            self.state = GroupState::CompletingRebalance;
            self.since = before;
            return self.refuse_assignment(context);
        }
        context.record(record);
        for id in self.members.ids() {
            if let Some(ticket) = self.members.take_sync(&id) {
                let reply = self.assignment_reply(&id);
                context.reply_when_committed(ticket, Reply::SyncGroup(reply));
                self.restart_session(context, &id);
            }
        }
    }

    /// Refuses an assignment that is too large to store in a record. All members get an error, and
    /// a rebalance starts.
    fn refuse_assignment(&mut self, context: &mut Context<'_>) {
        tracing::warn!(group = %self.id, generation = %self.generation, "the assignment is too large for a record");
        for id in self.members.ids() {
            if let Some(ticket) = self.members.take_sync(&id) {
                refuse_sync(context, ticket, ErrorCode::UnknownServerError);
                self.restart_session(context, &id);
            }
        }
        self.prepare_rebalance(context, "the assignment could not be stored");
    }

    fn assignment_reply(&self, id: &MemberId) -> SyncGroupReply {
        SyncGroupReply {
            error: ErrorCode::None,
            protocol_type: self.protocol_type.clone(),
            protocol: self.protocol.clone(),
            assignment: self
                .members
                .get(id)
                .map(|member| member.assignment.clone())
                .unwrap_or_default(),
        }
    }

    fn mark_synced(&mut self, context: &mut Context<'_>, id: &MemberId) {
        self.unsynced.remove(id);
        if self.unsynced.is_empty() {
            context.timers.cancel(&Timer::Sync(self.id.clone()));
        }
    }

    /// Removes the members that have not sent a SyncGroup in time, even the leader. Otherwise a
    /// member that dies between its join and its sync would block the group forever (KAFKA-12890).
    pub(super) fn handle_sync_timeout(&mut self, context: &mut Context<'_>) {
        let is_awaited = matches!(self.state, GroupState::CompletingRebalance | GroupState::Stable);
        if !is_awaited || self.unsynced.is_empty() {
            return;
        }
        for id in std::mem::take(&mut self.unsynced) {
            tracing::info!(group = %self.id, member = %id, "a member did not sync in time");
            self.record_departure(context, &id, DepartureCause::RebalanceTimeout, None);
            self.remove_member(context, &id);
        }
        self.prepare_rebalance(context, "members did not sync in time");
    }
}
