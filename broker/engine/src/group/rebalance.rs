//! The join phase of a rebalance: from the first membership change until all JoinGroup requests are
//! answered.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::extension::DepartureCause;

use super::classic::{ClassicGroup, InitialDelay, refuse_sync};
use super::context::Context;
use super::ids::MemberId;
use super::input::Reply;
use super::messages::JoinGroupReply;
use super::state::GroupState;
use super::timers::Timer;

impl ClassicGroup {
    /// Handles a membership change: starts a rebalance, or completes the current one if all have
    /// joined.
    pub(super) fn rebalance(&mut self, context: &mut Context<'_>, reason: &str) {
        if self.state == GroupState::PreparingRebalance {
            self.try_complete_joins(context);
        } else {
            self.prepare_rebalance(context, reason);
        }
    }

    /// Starts a rebalance. From now on, joins are parked.
    pub(super) fn prepare_rebalance(&mut self, context: &mut Context<'_>, reason: &str) {
        tracing::info!(group = %self.id, generation = %self.generation, from = %self.state, reason, "preparing a rebalance");
        if self.state == GroupState::CompletingRebalance {
            self.cancel_assignment(context);
        }
        self.unsynced.clear();
        context.timers.cancel(&Timer::Sync(self.id.clone()));
        let first = self.state == GroupState::Empty;
        self.transition_to(GroupState::PreparingRebalance, context.wall());
        if first {
            self.delay_first_rebalance(context);
        } else if self.all_members_joined() {
            self.complete_joins(context);
        } else {
            self.wait_for_joins(context);
        }
    }

    /// Cancels the assignment of this generation. Members that wait for it have to rejoin.
    fn cancel_assignment(&mut self, context: &mut Context<'_>) {
        self.members.assign(BTreeMap::new());
        for id in self.members.ids() {
            if let Some(ticket) = self.members.take_sync(&id) {
                refuse_sync(context, ticket, ErrorCode::RebalanceInProgress);
                self.restart_session(context, &id);
            }
        }
    }

    fn delay_first_rebalance(&mut self, context: &mut Context<'_>) {
        let period = context.config.initial_rebalance_delay;
        let remaining = self.members.rebalance_timeout().saturating_sub(period);
        self.initial_delay = Some(InitialDelay { period, remaining, joined: false });
        let deadline = context.after(period);
        context.timers.set(Timer::Join(self.id.clone()), deadline);
    }

    fn wait_for_joins(&mut self, context: &mut Context<'_>) {
        let deadline = context.after(self.members.rebalance_timeout());
        context.timers.set(Timer::Join(self.id.clone()), deadline);
    }

    /// Waits again, because only static members are left and none has joined. A member that returns
    /// waits at most one more rebalance timeout for the others; if none returns, their sessions
    /// expire. A timeout of zero is legal, but must not cause a busy loop.
    fn wait_for_joins_again(&mut self, context: &mut Context<'_>) {
        let deadline = context.after(self.members.rebalance_timeout().max(Duration::from_secs(1)));
        context.timers.set(Timer::Join(self.id.clone()), deadline);
    }

    /// Completes the join phase if all members have joined, except during the initial delay, when
    /// more members may still arrive.
    pub(super) fn try_complete_joins(&mut self, context: &mut Context<'_>) {
        let preparing = self.state == GroupState::PreparingRebalance;
        if preparing && self.initial_delay.is_none() && self.all_members_joined() {
            self.complete_joins(context);
        }
    }

    /// Handles the rebalance timeout, or the end of a period of the initial delay.
    pub(super) fn handle_join_timeout(&mut self, context: &mut Context<'_>) {
        if self.state != GroupState::PreparingRebalance {
            return;
        }
        match self.initial_delay {
            Some(delay) if delay.joined && !delay.remaining.is_zero() => {
                self.extend_initial_delay(context, delay)
            }
            _ => self.complete_joins(context),
        }
    }

    fn extend_initial_delay(&mut self, context: &mut Context<'_>, last: InitialDelay) {
        let period = context.config.initial_rebalance_delay.min(last.remaining);
        let remaining = last.remaining.saturating_sub(last.period);
        self.initial_delay = Some(InitialDelay { period, remaining, joined: false });
        let deadline = context.after(period);
        context.timers.set(Timer::Join(self.id.clone()), deadline);
    }

    /// Continues with the members that have joined. Static members are kept even if they have not
    /// joined: they are expected to return.
    fn complete_joins(&mut self, context: &mut Context<'_>) {
        context.timers.cancel(&Timer::Join(self.id.clone()));
        self.initial_delay = None;
        let is_missing = |id: &MemberId| {
            self.members.get(id).is_some_and(|member| member.join.is_none() && !member.is_static())
        };
        let missing: Vec<_> = self.members.ids().into_iter().filter(is_missing).collect();
        for id in &missing {
            self.record_departure(context, id, DepartureCause::RebalanceTimeout, None);
            self.remove_member(context, id);
        }
        if self.members.is_empty() {
            self.become_empty(context);
        } else if self.members.elect_leader() {
            self.begin_generation(context);
        } else {
            self.wait_for_joins_again(context);
        }
    }

    /// Records that the last member is gone. The offset retention starts now.
    fn become_empty(&mut self, context: &mut Context<'_>) {
        self.generation = self.generation.next();
        self.protocol = None;
        self.subscribed = None;
        self.transition_to(GroupState::Empty, context.wall());
        tracing::info!(group = %self.id, generation = %self.generation, "the group is empty");
        context.record(self.as_record());
    }

    /// Starts a generation, and answers all joins. The leader gets all subscriptions, and has to
    /// send an assignment.
    fn begin_generation(&mut self, context: &mut Context<'_>) {
        *context.generations += 1;
        self.generation = self.generation.next();
        let protocol = self.members.elect_protocol();
        self.protocol = Some(protocol.expect("a join without a common protocol is rejected"));
        self.subscribed = self.read_subscriptions();
        self.transition_to(GroupState::CompletingRebalance, context.wall());
        tracing::info!(group = %self.id, generation = %self.generation, members = self.members.len(), "all members have joined");
        for id in self.members.ids() {
            if let Some(ticket) = self.members.take_join(&id) {
                let reply = self.joined(&id);
                context.reply_when_committed(ticket, Reply::JoinGroup(reply));
            }
            self.members.set_known(&id);
            self.restart_session(context, &id);
        }
        self.unsynced = self.members.ids().into_iter().collect();
        let deadline = context.after(self.members.rebalance_timeout());
        context.timers.set(Timer::Sync(self.id.clone()), deadline);
    }

    /// Returns the response to a member's join, in the group's current state.
    pub(super) fn joined(&self, id: &MemberId) -> JoinGroupReply {
        let protocol = self.protocol.as_deref();
        let members = if self.members.is_leader(id) {
            self.members.iter().map(|member| member.as_joined(protocol)).collect()
        } else {
            Vec::new()
        };
        JoinGroupReply {
            error: ErrorCode::None,
            member_id: id.clone(),
            generation: self.generation,
            protocol_type: self.protocol_type.clone(),
            protocol: self.protocol.clone(),
            leader: self.members.leader().cloned().unwrap_or_default(),
            skip_assignment: false,
            members,
        }
    }

    /// Restarts a member's session.
    pub(super) fn restart_session(&self, context: &mut Context<'_>, id: &MemberId) {
        if let Some(member) = self.members.get(id) {
            context.set_session_timer(&self.id, id, member.session_timeout);
        }
    }
}
