//! A classic group that has members or pending member ids.
//!
//! This is soft (in-memory) state. It starts from the stored metadata and runs ahead of it while
//! the group rebalances. The two match again when the leader's assignment is recorded, and when the
//! last member is gone. The transitions are in the files named after them: `join`, `rebalance`,
//! `sync`, `leave`, `session`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::extension::DepartureCause;
use protocol::ids::TimestampMs;

use super::context::Context;
use super::departures::Departure;
use super::ids::{Generation, GroupId, InstanceId, MemberId};
use super::input::Reply;
use super::member::Member;
use super::members::Members;
use super::messages::{JoinGroupReply, SyncGroupReply};
use super::records::{GroupMetadata, Record};
use super::state::GroupState;
use super::subscription::{self, Subscribed};
use crate::machine::{Instant, Ticket};

/// A group with members, or with pending member ids. Between calls, [`ClassicGroup::check`]
/// succeeds.
#[derive(Clone, Debug)]
pub(super) struct ClassicGroup {
    pub(super) id: GroupId,
    /// Changed only by [`ClassicGroup::transition_to`].
    pub(super) state: GroupState,
    /// When the group entered its state.
    pub(super) since: TimestampMs,
    /// The generation. It is ahead of the stored one from the end of the join phase until the
    /// assignment is recorded.
    pub(super) generation: Generation,
    /// The protocol type of the members. An empty group keeps that of its last members.
    pub(super) protocol_type: Option<Arc<str>>,
    /// The selected protocol: chosen when all members have joined, `None` while the group is empty.
    pub(super) protocol: Option<Arc<str>>,
    pub(super) members: Members,
    /// The pending member ids: assigned, but not used to join yet (KIP-394). Each one has a
    /// deadline.
    pub(super) pending: BTreeMap<MemberId, Instant>,
    /// The members that have not sent a SyncGroup in this generation.
    pub(super) unsynced: BTreeSet<MemberId>,
    /// The topics that the members subscribed to, as of the last generation.
    pub(super) subscribed: Subscribed,
    /// Set while an empty group waits for more members after the first one has joined.
    pub(super) initial_delay: Option<InitialDelay>,
}

impl ClassicGroup {
    /// An empty group, with the protocol type and generation of its record, if there is one.
    pub(super) fn empty(id: GroupId, stored: Option<&GroupMetadata>) -> Self {
        let protocol_type = stored.and_then(|metadata| metadata.protocol_type.clone());
        Self {
            id,
            state: GroupState::Empty,
            since: stored.map_or(TimestampMs::NONE, |metadata| metadata.since),
            generation: stored.map_or(Generation(0), |metadata| metadata.generation),
            subscribed: None,
            protocol_type,
            protocol: None,
            members: Members::default(),
            pending: BTreeMap::new(),
            unsynced: BTreeSet::new(),
            initial_delay: None,
        }
    }

    /// A stable group, from a record that has members and their assignments.
    pub(super) fn loaded(id: GroupId, stored: &GroupMetadata) -> Self {
        let mut group = Self::empty(id, Some(stored));
        let protocol = stored.protocol.clone().unwrap_or_default();
        for member in &stored.members {
            group.members.add(Member::loaded(member, Arc::clone(&protocol)));
        }
        if let Some(leader) = &stored.leader {
            group.members.set_leader(leader);
        }
        group.state = GroupState::Stable;
        group.protocol = Some(protocol);
        group.subscribed = group.read_subscriptions();
        group
    }

    /// Moves to `next`. Panics if the state does not allow it: such a bug would fence or lose
    /// members.
    pub(super) fn transition_to(&mut self, next: GroupState, wall: TimestampMs) {
        assert!(
            self.state.may_become(next),
            "group {}: {} cannot become {next}",
            self.id,
            self.state
        );
        self.state = next;
        self.since = wall;
    }

    /// Returns whether the stored state describes the group completely, so that this soft state can
    /// be dropped.
    pub(super) fn is_idle(&self) -> bool {
        self.state == GroupState::Empty && self.pending.is_empty()
    }

    /// Returns whether all expected members have joined: none is missing, and no member id is
    /// pending.
    pub(super) fn all_members_joined(&self) -> bool {
        self.members.all_joined() && self.pending.is_empty()
    }

    /// Returns whether the protocol type is `consumer`, whose subscriptions we can read.
    pub(super) fn is_consumer(&self) -> bool {
        self.protocol_type.as_deref() == Some(subscription::CONSUMER)
    }

    /// Returns whether the members are consumers of `topic`. Subscriptions that we cannot read
    /// count as all topics.
    pub(super) fn wants(&self, topic: &str) -> bool {
        self.is_consumer() && self.subscribed.as_ref().is_none_or(|topics| topics.contains(topic))
    }

    /// Returns the topics that the members subscribe to under the selected protocol.
    pub(super) fn read_subscriptions(&self) -> Subscribed {
        if !self.is_consumer() {
            return None;
        }
        let protocol = self.protocol.as_deref();
        let sent: Vec<_> = self.members.iter().map(|member| member.metadata(protocol)).collect();
        subscription::union(sent.iter())
    }

    /// Checks that a request comes from a current member. A static member that was replaced is
    /// fenced.
    pub(super) fn validate(
        &self,
        member: &MemberId,
        instance: Option<&InstanceId>,
    ) -> Result<(), ErrorCode> {
        if let Some(instance) = instance {
            match self.members.by_instance(instance) {
                None => return Err(ErrorCode::UnknownMemberId),
                Some(holder) if holder != member => return Err(ErrorCode::FencedInstanceId),
                Some(_) => {}
            }
        }
        if self.members.contains(member) { Ok(()) } else { Err(ErrorCode::UnknownMemberId) }
    }

    /// Returns the record of the group in its current state.
    pub(super) fn as_record(&self) -> Record {
        let protocol = self.protocol.as_deref();
        Record::Group {
            group: self.id.clone(),
            value: Some(GroupMetadata {
                protocol_type: self.protocol_type.clone(),
                generation: self.generation,
                protocol: self.protocol.clone(),
                leader: self.members.leader().cloned(),
                since: self.since,
                members: self.members.iter().map(|member| member.as_stored(protocol)).collect(),
            }),
        }
    }

    /// Adds a member that is about to be removed to the recent departures.
    pub(super) fn record_departure(
        &self,
        context: &mut Context<'_>,
        id: &MemberId,
        cause: DepartureCause,
        reason: Option<&str>,
    ) {
        if let Some(member) = self.members.get(id) {
            let departure = Departure::of_classic(member, cause, context.now.instant);
            context.departures.record(&self.id, departure.with_reason(reason));
        }
    }

    /// Removes a member. Its parked requests are answered with UNKNOWN_MEMBER_ID, so a client that
    /// is still running rejoins.
    pub(super) fn remove_member(&mut self, context: &mut Context<'_>, id: &MemberId) {
        context.cancel_session_timer(&self.id, id);
        self.pending.remove(id);
        self.unsynced.remove(id);
        let Some(member) = self.members.remove(id) else { return };
        if let Some(ticket) = member.join {
            refuse_join(context, ticket, ErrorCode::UnknownMemberId, MemberId::default());
        }
        if let Some(ticket) = member.sync {
            refuse_sync(context, ticket, ErrorCode::UnknownMemberId);
        }
    }

    /// Returns the tickets (request ids) of all JoinGroup and SyncGroup requests that are waiting
    /// for a response.
    pub(super) fn parked(&self) -> impl Iterator<Item = Ticket> {
        self.members.iter().flat_map(|member| [member.join, member.sync]).flatten()
    }

    /// Checks the invariants that hold between calls.
    pub(super) fn check(&self) -> Result<(), String> {
        self.members.check()?;
        let parked_joins = self.members.joining() > 0;
        let parked_syncs = self.members.iter().any(|member| member.sync.is_some());
        let preparing = self.state == GroupState::PreparingRebalance;
        let completing = self.state == GroupState::CompletingRebalance;
        let violation = match () {
            () if self.state == GroupState::Empty && !self.members.is_empty() => {
                "an empty group has members"
            }
            () if parked_joins && !preparing => "a join is parked outside a rebalance",
            () if parked_syncs && !completing => "a sync is parked while no assignment is awaited",
            () if self.initial_delay.is_some() && !preparing => {
                "an initial delay has outlived its rebalance"
            }
            () if (completing || self.state == GroupState::Stable) && self.protocol.is_none() => {
                "no protocol is selected"
            }
            () if self.pending.keys().any(|id| self.members.contains(id)) => {
                "a member is also pending"
            }
            () if self.unsynced.iter().any(|id| !self.members.contains(id)) => {
                "an unknown member is expected to sync"
            }
            () => return Ok(()),
        };
        Err(format!("group {} in {}: {violation}", self.id, self.state))
    }
}

/// Answers a join with an error.
pub(super) fn refuse_join(
    context: &mut Context<'_>,
    ticket: Ticket,
    error: ErrorCode,
    member: MemberId,
) {
    context.reply_now(ticket, Reply::JoinGroup(JoinGroupReply::refused(error, member)));
}

/// Answers a sync with an error.
pub(super) fn refuse_sync(context: &mut Context<'_>, ticket: Ticket, error: ErrorCode) {
    context.reply_now(ticket, Reply::SyncGroup(SyncGroupReply::refused(error)));
}

/// The delay in which an empty group waits for more members after the first join (KIP-134). Each
/// period in which a member joins is followed by another period, until the longest rebalance
/// timeout is used up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct InitialDelay {
    /// The length of the current period.
    pub(super) period: Duration,
    /// The time that is left for later periods.
    pub(super) remaining: Duration,
    /// True if a member joined in this period, not counting the very first one.
    pub(super) joined: bool,
}
