//! Sessions of classic members: heartbeats, and the removal of members whose session has expired.

use protocol::ErrorCode;
use protocol::extension::DepartureCause;

use super::classic::ClassicGroup;
use super::context::Context;
use super::ids::MemberId;
use super::messages::Heartbeat;
use super::state::GroupState;

impl ClassicGroup {
    /// Handles a heartbeat. The response tells the member whether it must rejoin.
    pub(super) fn heartbeat(
        &mut self,
        context: &mut Context<'_>,
        request: &Heartbeat,
    ) -> ErrorCode {
        if let Err(error) = self.validate(&request.member_id, request.instance_id.as_ref()) {
            return error;
        }
        if request.generation != self.generation {
            return ErrorCode::IllegalGeneration;
        }
        self.restart_session(context, &request.member_id);
        match self.state {
            GroupState::PreparingRebalance => ErrorCode::RebalanceInProgress,
            // Clients send heartbeats as soon as their join is answered, while they still wait for
            // the assignment.
            GroupState::CompletingRebalance | GroupState::Stable => ErrorCode::None,
            GroupState::Empty | GroupState::Dead => ErrorCode::UnknownMemberId,
        }
    }

    /// Removes a member, or a pending member id, that has been silent for too long.
    pub(super) fn handle_session_timeout(&mut self, context: &mut Context<'_>, id: &MemberId) {
        if self.pending.remove(id).is_some() {
            return self.try_complete_joins(context);
        }
        // A member that waits for a join or sync response cannot send heartbeats; the response
        // restarts its session. A new member is not exempt: its client may have given up and joined
        // again under another id, abandoning this member (KAFKA-9752).
        if self.members.get(id).is_none_or(|member| member.awaits_response()) {
            return;
        }
        tracing::info!(group = %self.id, member = %id, "the session of a member expired");
        self.record_departure(context, id, DepartureCause::SessionTimeout, None);
        self.remove_member(context, id);
        self.rebalance(context, "the session of a member expired");
    }
}
