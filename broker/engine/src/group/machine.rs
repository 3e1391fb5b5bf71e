//! The coordinator's state machine, which passes each input to its group.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ErrorCode;
use protocol::extension::DepartureCause;
use protocol::ids::{TimestampMs, TopicName};

use super::classic::ClassicGroup;
use super::config::GroupConfig;
use super::consumer::{ConsumerGroup, SoftState};
use super::context::Context;
use super::departures::Departures;
use super::group_types::unknown_member_of;
use super::ids::{GroupId, MemberId};
use super::input::{Input, Output, Reply, Request};
use super::messages::{
    EndStaged, Heartbeat, JoinGroup, JoinGroupReply, LeaveGroup, LeaveGroupReply, LeftMember,
    StageOffsets, SyncGroup, SyncGroupReply,
};
use super::records::Record;
use super::share::ShareSoftState;
use super::stored::Stored;
use super::streams::StreamsSoftState;
use super::timers::{Timer, Timers};
use super::topic_moves::PendingMoves;
use crate::machine::fields::TEXT_BYTES_MAX;
use crate::machine::{Instant, Machine, Now, Out, Ticket};

/// The coordinator of all groups whose state is in one partition of `__consumer_offsets`.
#[derive(Debug)]
pub struct Coordinator {
    pub(super) config: GroupConfig,
    /// Hard state: it is rebuilt from the log, and only `apply` changes it. Soft state exists only
    /// in memory.
    pub(super) stored: Stored,
    /// Soft: the classic groups with members or pending member ids. A stored classic group that is
    /// missing here is empty.
    pub(super) live: BTreeMap<GroupId, ClassicGroup>,
    pub(super) timers: Timers,
    /// Soft: the deleted and undeleted topics whose offsets have not been moved or deleted yet.
    pub(super) moves: PendingMoves,
    /// Soft: the metadata that each group of the consumer protocol last saw, and its unconfirmed
    /// assignments.
    pub(super) soft_state: BTreeMap<GroupId, SoftState>,
    /// Soft: when an expiry scan first found a group of the consumer protocol empty. The records do
    /// not say when its last member left.
    pub(super) empty_since: BTreeMap<GroupId, TimestampMs>,
    /// Soft: the state of the streams groups that have members.
    pub(super) streams: BTreeMap<GroupId, StreamsSoftState>,
    /// Soft: the state of the share groups that have members.
    pub(super) shares: BTreeMap<GroupId, ShareSoftState>,
    /// Soft: the members that have recently left each consumer group.
    pub(super) departures: Departures,
    /// Soft: the groups whose footprints may have changed since the host last asked.
    pub(super) resized: BTreeSet<GroupId>,
    /// Soft: true after the first input, which loads the stored groups that have members into
    /// `live`.
    is_loaded: bool,
    /// Soft: the number of generations that were started since this machine was created.
    pub(super) generations: u64,
}

impl Machine for Coordinator {
    type Input = Input;
    type Record = Record;
    type Output = Output;

    fn handle(&mut self, now: Now, input: Input, out: &mut Out<Self>) {
        self.load_groups(now, out);
        match input {
            Input::Request(ticket, request) => self.handle_request(now, ticket, request, out),
            Input::TopicsDeleted(topics) => {
                self.moves.delete(topics);
                self.timers.set(Timer::Moves, now.instant);
            }
            Input::TopicsMoved(moves) => {
                for one in moves {
                    self.moves.add(one);
                }
                self.timers.set(Timer::Moves, now.instant);
            }
            Input::Tick => self.tick(now, Some(now.wall), out),
            Input::TickWithoutWallClock => self.tick(now, None, out),
        }
    }

    fn apply(&mut self, record: &Record) {
        // The host measures all groups after a replay.
        if self.is_loaded {
            self.record_resized(record);
        }
        self.stored.apply(record);
    }

    fn wake_at(&self) -> Option<Instant> {
        if self.is_loaded {
            self.timers.next()
        } else {
            self.stored.groups().next().map(|_| Instant::default())
        }
    }
}

impl Coordinator {
    /// Handles a request. The replies that are sent here reveal stored state, so they wait for the
    /// log.
    fn handle_request(&mut self, now: Now, ticket: Ticket, request: Request, out: &mut Out<Self>) {
        if let Err(error) = self.check_type(&request, out) {
            return out.commit_then(Output { ticket, reply: request.refused(error) });
        }
        self.departures.observe(&request, now.instant);
        let reply = match request {
            Request::JoinGroup(request) => return self.join(now, ticket, request, out),
            Request::SyncGroup(request) => return self.sync(now, ticket, request, out),
            Request::Heartbeat(request) => return self.heartbeat(now, ticket, &request, out),
            Request::LeaveGroup(request) => return self.leave(now, ticket, request, out),
            Request::ConsumerHeartbeat(request) => {
                return self.consumer_heartbeat(now, ticket, &request, out);
            }
            Request::DescribeConsumers(request) => {
                Reply::DescribeConsumers(self.describe_consumers(request.group))
            }
            Request::ShareHeartbeat(request) => {
                Reply::ShareHeartbeat(self.share_heartbeat(now, request, out))
            }
            Request::ShareAdmin(request) => {
                self.invalidate_share_targets(&request.group);
                Reply::ShareAdmin(self.administer_share(request, out))
            }
            Request::StreamsHeartbeat(request) => {
                Reply::StreamsHeartbeat(self.streams_heartbeat(now, request, out))
            }
            Request::DescribeRoster(request) => {
                Reply::DescribeRoster(Ok(self.describe_roster(&request.group)))
            }
            Request::OffsetCommit(request) => {
                let reply = self.commit(now, &request, None, out);
                return send_reply(ticket, reply, Reply::OffsetCommit, out);
            }
            Request::StageOffsets(StageOffsets { producer, commit, .. }) => {
                let reply = self.commit(now, &commit, Some(producer), out);
                return send_reply(ticket, reply, Reply::StageOffsets, out);
            }
            Request::EndStaged(EndStaged { producer, marker, bumps_epoch }) => {
                let open = self.stored.staged_under(producer.id);
                let is_late = |open| open > producer.epoch || bumps_epoch && open == producer.epoch;
                if open.is_some_and(is_late) {
                    Reply::EndStaged(ErrorCode::InvalidProducerEpoch)
                } else {
                    out.record(Record::Ended { producer, marker });
                    Reply::EndStaged(ErrorCode::None)
                }
            }
            Request::OffsetFetch(request) => Reply::OffsetFetch(self.fetch(request)),
            Request::OffsetDelete(request) => {
                Reply::OffsetDelete(self.delete_offsets(request, out))
            }
            Request::DeleteGroup(request) => {
                Reply::DeleteGroup(self.delete_group(request.group, out))
            }
            Request::DescribeGroup(request) => Reply::DescribeGroup(self.describe(request.group)),
            Request::ListGroups(request) => Reply::ListGroups(self.list(&request)),
            Request::SampleGroups(request) => Reply::SampleGroups(Ok(self.sample(&request.groups))),
        };
        out.commit_then(Output { ticket, reply });
    }

    /// Creates an empty coordinator. Replay the partition's records into it before the first input.
    pub fn new(config: GroupConfig) -> Self {
        Self {
            config,
            stored: Stored::default(),
            live: BTreeMap::new(),
            timers: Timers::default(),
            moves: PendingMoves::default(),
            soft_state: BTreeMap::new(),
            empty_since: BTreeMap::new(),
            streams: BTreeMap::new(),
            shares: BTreeMap::new(),
            departures: Departures::default(),
            resized: BTreeSet::new(),
            is_loaded: false,
            generations: 0,
        }
    }

    /// Returns the number of generations that were started since this machine was created.
    pub fn generations(&self) -> u64 {
        self.generations
    }

    /// Returns the hard state: everything that the records contain.
    pub fn stored(&self) -> &Stored {
        &self.stored
    }

    /// Returns the tickets (request ids) of the joins and syncs that are waiting for a response;
    /// see [`Self::abandon`].
    pub fn parked(&self) -> impl Iterator<Item = Ticket> {
        self.live.values().flat_map(ClassicGroup::parked)
    }

    /// Drops the coordinator, and answers every parked join and sync with `error`. The caller must
    /// fail the responses that it is still holding back.
    pub fn abandon(self, error: ErrorCode) -> Vec<Output> {
        let members = self.live.values().flat_map(|group| group.members.iter());
        let refused = members.flat_map(|member| {
            let join = |id: &MemberId| Reply::JoinGroup(JoinGroupReply::refused(error, id.clone()));
            let join = member.join.map(|ticket| Output { ticket, reply: join(&member.id) });
            let sync = || Reply::SyncGroup(SyncGroupReply::refused(error));
            let sync = member.sync.map(|ticket| Output { ticket, reply: sync() });
            [join, sync]
        });
        refused.flatten().collect()
    }

    /// Returns the topics in which any group has an offset, or may get one from a transaction.
    /// After a replay, the caller compares them with the metadata image, and sends
    /// [`Input::TopicsDeleted`] for those that are gone.
    pub fn topics(&self) -> BTreeSet<&TopicName> {
        let committed = self.stored.groups().flat_map(|(_, group)| group.offsets.keys());
        committed.chain(self.stored.staged().map(|(_, topic, _)| topic)).collect()
    }

    /// Replaces the configuration. Earlier decisions stay valid.
    pub fn set_config(&mut self, config: GroupConfig) {
        self.config = config;
    }

    /// Checks the invariants that hold between inputs, for tests and debugging. The error names the
    /// one that is violated.
    pub fn check(&self) -> Result<(), String> {
        for (id, group) in &self.live {
            group.check()?;
            if group.is_idle() {
                return Err(format!("the idle group {id} is live"));
            }
        }
        for (id, group) in self.stored.groups() {
            let consumer = group.consumer.as_deref().map_or(Ok(()), ConsumerGroup::check);
            consumer.map_err(|reason| format!("group {id}: {reason}"))?;
        }
        let is_not_live = |id: &GroupId| self.is_loaded && !self.live.contains_key(id);
        match self.stored.groups().find(|(id, group)| group.has_members() && is_not_live(id)) {
            Some((id, _)) => Err(format!("group {id} has members but is not live")),
            None => Ok(()),
        }
    }

    /// Loads the stored groups into `live` after a replay: each one is stable, and every member
    /// gets a full session timeout.
    fn load_groups(&mut self, now: Now, out: &mut Out<Self>) {
        if std::mem::replace(&mut self.is_loaded, true) {
            return;
        }
        self.timers.set(Timer::Expiry, now.instant.after(self.first_expiry_in()));
        for (id, group) in self.stored.groups().filter(|(_, group)| group.has_members()) {
            let metadata = group.metadata.as_ref().expect("a group with members has metadata");
            self.live.insert(id.clone(), ClassicGroup::loaded(id.clone(), metadata));
        }
        self.start_consumer_timers(now);
        self.start_roster_timers(now);
        for id in self.live.keys().cloned().collect::<Vec<_>>() {
            self.with_group(now, &id, out, |group, context| {
                for member in group.members.ids() {
                    group.restart_session(context, &member);
                }
                if group.members.len() > context.config.size_max {
                    group.prepare_rebalance(context, "the group exceeds its maximum size");
                }
            });
        }
    }

    /// Calls `act` with the group, if it is live.
    pub(super) fn with_group<R>(
        &mut self,
        now: Now,
        id: &GroupId,
        out: &mut Out<Self>,
        act: impl FnOnce(&mut ClassicGroup, &mut Context<'_>) -> R,
    ) -> Option<R> {
        let Self { config, live, timers, departures, generations, resized, .. } = self;
        let group = live.get_mut(id)?;
        resized.insert(id.clone());
        let result = act(group, &mut Context { now, config, timers, departures, out, generations });
        if group.is_idle() {
            self.forget_live(id);
        }
        Some(result)
    }

    /// Drops the soft state of a group that is empty or gone.
    pub(super) fn forget_live(&mut self, id: &GroupId) {
        let Some(group) = self.live.remove(id) else { return };
        self.resized.insert(id.clone());
        self.timers.cancel(&Timer::Join(id.clone()));
        self.timers.cancel(&Timer::Sync(id.clone()));
        for member in group.pending.keys() {
            self.timers.cancel(&Timer::Session(id.clone(), member.clone()));
        }
    }

    fn join(&mut self, now: Now, ticket: Ticket, request: JoinGroup, out: &mut Out<Self>) {
        if let Err(error) = self.validate_join(&request) {
            let reply = Reply::JoinGroup(JoinGroupReply::refused(error, request.member_id));
            return out.now(Output { ticket, reply });
        }
        let id = request.group.clone();
        if !self.convert_to_classic(now, &request, out) {
            return self.classic_joins(now, ticket, request, out);
        }
        let stored = self.stored.group(&id).and_then(|group| group.metadata.as_ref());
        self.live.entry(id.clone()).or_insert_with(|| ClassicGroup::empty(id.clone(), stored));
        self.with_group(now, &id, out, |group, context| group.join(context, ticket, request));
    }

    /// Returns whether an id is too long for a new group. The limit does not apply to existing
    /// groups, which Kafka may have created.
    pub(super) fn is_refused_id(&self, id: &GroupId) -> bool {
        id.len() > GroupId::LENGTH_MAX && self.stored.group(id).is_none()
    }

    fn validate_join(&self, request: &JoinGroup) -> Result<(), ErrorCode> {
        let allowed = self.config.session_timeout_min..=self.config.session_timeout_max;
        let is_known =
            self.live.contains_key(&request.group) || self.stored.group(&request.group).is_some();
        match () {
            () if request.group.is_empty() => Err(ErrorCode::InvalidGroupId),
            () if request.text_bytes_max() > TEXT_BYTES_MAX => Err(ErrorCode::InvalidRequest),
            () if self.is_refused_id(&request.group) => Err(ErrorCode::InvalidGroupId),
            () if !allowed.contains(&request.session_timeout) => {
                Err(ErrorCode::InvalidSessionTimeout)
            }
            // Only a client without a member id can create a group.
            () if !is_known && !request.member_id.is_empty() => Err(ErrorCode::UnknownMemberId),
            () => Ok(()),
        }
    }

    fn sync(&mut self, now: Now, ticket: Ticket, request: SyncGroup, out: &mut Out<Self>) {
        let id = request.group.clone();
        if let Some(reply) = self.classic_sync(&request) {
            let reply = if reply.error.is_none() { Ok(reply) } else { Err(reply) };
            return send_reply(ticket, reply, Reply::SyncGroup, out);
        }
        let act = |group: &mut ClassicGroup, context: &mut Context<'_>| {
            group.sync(context, ticket, request)
        };
        if self.with_group(now, &id, out, act).is_none() {
            let reply = Reply::SyncGroup(SyncGroupReply::refused(unknown_member_of(&id)));
            out.now(Output { ticket, reply });
        }
    }

    fn heartbeat(&mut self, now: Now, ticket: Ticket, request: &Heartbeat, out: &mut Out<Self>) {
        let id = &request.group;
        if let Some(error) = self.classic_heartbeat(now, request) {
            return out.now(Output { ticket, reply: Reply::Heartbeat(error) });
        }
        let error =
            self.with_group(now, id, out, |group, context| group.heartbeat(context, request));
        let reply = Reply::Heartbeat(error.unwrap_or_else(|| unknown_member_of(id)));
        out.now(Output { ticket, reply });
    }

    fn leave(&mut self, now: Now, ticket: Ticket, request: LeaveGroup, out: &mut Out<Self>) {
        let LeaveGroup { group: id, members } = request;
        let reply = if id.is_empty() {
            LeaveGroupReply { error: ErrorCode::InvalidGroupId, members: Vec::new() }
        } else if let Some(members) = self.classic_leave(now, &id, &members, out) {
            LeaveGroupReply { error: ErrorCode::None, members }
        } else if self.live.contains_key(&id) {
            let left =
                self.with_group(now, &id, out, |group, context| group.leave(context, members));
            LeaveGroupReply { error: ErrorCode::None, members: left.unwrap_or_default() }
        } else {
            let unknown = members.into_iter().map(|member| LeftMember {
                member_id: member.member_id,
                instance_id: member.instance_id,
                error: ErrorCode::UnknownMemberId,
            });
            LeaveGroupReply { error: ErrorCode::None, members: unknown.collect() }
        };
        out.commit_then(Output { ticket, reply: Reply::LeaveGroup(reply) });
    }

    /// Runs the timers that are due, but stops after one that writes records, so that they are
    /// applied before the next timer runs. The caller ticks again at once if more timers are due.
    /// `wall_time` is the time for offset expiry, or `None` if the wall clock is untrusted.
    fn tick(&mut self, now: Now, wall_time: Option<TimestampMs>, out: &mut Out<Self>) {
        while out.records().is_empty()
            && let Some(timer) = self.timers.pop_due(now.instant)
        {
            match timer {
                Timer::Session(id, member) => {
                    let reason = "its session expired";
                    if !self.expire_consumer(now, &id, &member, DepartureCause::SessionTimeout, out)
                        && !self.remove_from_roster(&id, &member, reason, out)
                    {
                        self.with_group(now, &id, out, |group, context| {
                            group.handle_session_timeout(context, &member)
                        });
                    }
                }
                Timer::Revoke(id, member) => {
                    self.expire_consumer(now, &id, &member, DepartureCause::RebalanceTimeout, out);
                    self.remove_from_roster(&id, &member, "it did not revoke its tasks", out);
                }
                Timer::Join(id) => {
                    self.with_group(now, &id, out, ClassicGroup::handle_join_timeout);
                }
                Timer::Sync(id) => {
                    self.with_group(now, &id, out, ClassicGroup::handle_sync_timeout);
                }
                Timer::Moves => self.move_offsets(now, out),
                Timer::Expiry => self.expire_offsets(now, wall_time, out),
            }
        }
    }
}

/// Sends a successful reply once its records are committed, and an error at once.
fn send_reply<T>(
    ticket: Ticket,
    reply: Result<T, T>,
    wrap: fn(T) -> Reply,
    out: &mut Out<Coordinator>,
) {
    match reply {
        Ok(reply) => out.commit_then(Output { ticket, reply: wrap(reply) }),
        Err(reply) => out.now(Output { ticket, reply: wrap(reply) }),
    }
}
