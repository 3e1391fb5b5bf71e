//! The heartbeat of a streams group: a member reports its topology and its tasks, and receives its
//! assignment.

use std::sync::Arc;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::coordinator::queues::*;
use protocol::fields::text;
use protocol::messages::streams::*;

use super::response::{NO_ENDPOINTS, response};
use super::soft_state::{GroupStatus, TaskOffsets, reported_offsets};
use super::{Layout, Roles, STABLE, Streams, StreamsGroup, StreamsSoftState, UNREVOKED, WARMUP};
use super::{assignment, assignor, lay_out, reconcile, roles, tasks, topics};
use crate::group::group_types::{Caller, fingerprint, not_of_type, too_large};
use crate::group::ids::{GroupId, MemberId};
use crate::group::machine::Coordinator;
use crate::group::overlay::Overlay;
use crate::group::records::Record;
use crate::group::roster::{Draft, Entry};
use crate::group::size::{TOPOLOGY_ITEMS_MAX, check_items, topology_items};
use crate::group::timers::Timer;
use crate::machine::fields::duration;
use crate::machine::{ApiError, Now, Out};

/// The member epoch of a static member that has left temporarily.
const STATIC_LEAVE_EPOCH: i32 = -2;
/// The time, after the initial delay, for which the members of a new group send their heartbeats
/// more often.
const FAST_HEARTBEAT_PERIOD: Duration = Duration::from_secs(5);

/// StreamsGroupHeartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsHeartbeat {
    /// The sender.
    pub caller: Caller,
    /// The request.
    pub request: Box<StreamsGroupHeartbeatRequest>,
    /// The settings of the group.
    pub settings: StreamsSettings,
}

/// The settings of a streams group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct StreamsSettings {
    /// `streams.num.standby.replicas`.
    pub standbys: usize,
    /// `streams.num.warmup.replicas`.
    pub warmups_max: usize,
    /// `streams.acceptable.recovery.lag`.
    pub recovery_lag_max: i64,
    /// `streams.initial.rebalance.delay.ms`.
    pub initial_delay: Duration,
    /// The time after which a warm-up ends if its member has not reported a lag. It never reports
    /// one for an empty changelog.
    pub max_wait: Duration,
}

/// The response to a heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsHeartbeatReply {
    /// The response, without its intervals.
    pub response: Box<StreamsGroupHeartbeatResponse>,
    /// The internal topics that the host should create with the member's permissions.
    pub missing: Vec<TopicInfo>,
    /// True if the member's first tasks are about to be ready.
    pub should_heartbeat_soon: bool,
    /// The time after which the member's next heartbeat finds new targets, if its change waits for
    /// them.
    pub retry_in: Option<Duration>,
    /// True if the member has warm-ups, and so should report its offsets with each heartbeat.
    pub is_warming_up: bool,
}

impl Coordinator {
    pub(in crate::group) fn streams_heartbeat(
        &mut self,
        now: Now,
        StreamsHeartbeat { caller, request, settings }: StreamsHeartbeat,
        out: &mut Out<Self>,
    ) -> Result<StreamsHeartbeatReply, ApiError> {
        let reported = validate(&caller, &request)?;
        let id = &caller.group;
        let member = &caller.member;
        let (group, former) = self.streams_group(id, request.member_epoch == 0)?;
        let soft_state = self.streams.get(id);
        check_size(group, soft_state, member, &request)?;
        let mut draft = Draft::of(group);
        let mut group_status =
            soft_state.map(|state| state.group_status.clone()).unwrap_or_default();
        // The initial rebalance delay starts with the first member.
        if group_status.began.is_none() && draft.members.is_empty() {
            group_status.began = Some(now.instant);
        }
        let replaced = admit(&mut draft, &caller, &request)?;
        if request.shutdown_application && group_status.shutdown_by.is_none() {
            group_status.shutdown_by = Some(member.clone());
        }
        let new_offsets =
            reported_offsets(soft_state.and_then(|state| state.offsets.get(member)), &request);
        let before = draft.current.get(member).cloned().unwrap_or_default();
        if request.member_epoch < 0 {
            self.store_soft_state(&caller, group_status, new_offsets);
            return Ok(self.streams_member_leaves(&caller, &request, out));
        }
        let mut offsets = Overlay::of(soft_state.map(|state| &state.offsets));
        if new_offsets.is_some() {
            offsets.set(member, new_offsets.clone());
        }
        let has_changed = store_member(&mut draft, &caller, &request)?;
        let layout =
            lay_out(draft.partitions_or_topology().unwrap_or(&Topology::default()), &caller.image)?;
        let is_delayed = group_status
            .began
            .is_some_and(|began| now.instant < began.after(settings.initial_delay));
        let wait = group_status.assignment_interval.wait(
            now.instant,
            draft.members.len(),
            caller.assignment_interval,
        );
        let may_assign = !is_delayed && wait.is_none();
        let has_assigned = assign(
            &mut draft,
            member,
            has_changed,
            &layout,
            &offsets,
            &settings,
            may_assign.then_some(now),
        );
        let current = reconcile::next(&draft, member, &before, reported.as_ref());
        draft.add(Entry::Current(member.clone(), Some(current.clone())));
        let [assigned, revoking] = reconcile::owned(&current);
        let has_new_assignment = request.member_epoch != before.member_epoch
            || request.member_epoch == 0
            || reconcile::owned(&before)[0] != assigned;
        let sent = (has_new_assignment || reported.is_some_and(|tasks| tasks != assigned))
            .then(|| assignment(&assigned));
        let response = response(&draft, member, &request, &layout, &group_status, is_delayed, sent);
        let rebalance_timeout = duration(draft.members[member].rebalance_timeout_ms);
        let entries = draft.finish(self.config.record_bytes_max).ok_or_else(too_large)?;
        // Nothing fails from here on: write the records, and update the soft state and the timers.
        for tombstone in former {
            out.record(tombstone);
        }
        for entry in entries {
            out.record(Record::Streams(id.clone(), entry.into()));
        }

        let is_new = group_status.began.is_some_and(|began| {
            now.instant < began.after(settings.initial_delay + FAST_HEARTBEAT_PERIOD)
        });
        // Kafka Streams stops if a source is missing for two heartbeat intervals, so that interval
        // must not shrink.
        let should_heartbeat_soon =
            is_new && (is_delayed && layout.status.is_none() || !layout.missing.is_empty());
        let retry_in = wait.filter(|_| has_changed && layout.status.is_none());
        self.generations += u64::from(has_assigned);
        self.forget_live(id);
        self.empty_since.remove(id);
        if has_assigned {
            group_status.assignment_interval.restart(now.instant);
        }
        group_status.endpoint_epoch = Some(response.endpoint_information_epoch);
        let soft_state = self.store_soft_state(&caller, group_status, new_offsets);
        if let Some(replaced) = replaced {
            soft_state.set_offsets(&replaced, None);
        }
        self.timers.set(
            Timer::Session(id.clone(), member.clone()),
            now.instant.after(caller.session_timeout),
        );
        let revoke = Timer::Revoke(id.clone(), member.clone());
        // The deadline restarts only if there are other tasks to revoke.
        if current.state != UNREVOKED || revoking != reconcile::owned(&before)[1] {
            self.timers.cancel(&revoke);
        }
        if current.state == UNREVOKED {
            self.timers.set_first(revoke, now.instant.after(rebalance_timeout));
        }
        Ok(StreamsHeartbeatReply {
            response: response.into(),
            missing: layout.missing,
            should_heartbeat_soon,
            retry_in,
            is_warming_up: !assigned[WARMUP].is_empty(),
        })
    }

    /// Stores the soft state after a heartbeat, with the member's offsets if it has reported any.
    fn store_soft_state(
        &mut self,
        caller: &Caller,
        group_status: GroupStatus,
        offsets: Option<TaskOffsets>,
    ) -> &mut StreamsSoftState {
        let soft_state = self.streams.entry(caller.group.clone()).or_default();
        soft_state.group_status = group_status;
        if offsets.is_some() {
            soft_state.set_offsets(&caller.member, offsets);
            self.resized.insert(caller.group.clone());
        }
        soft_state
    }

    /// Returns the streams group, and the tombstones of an empty group of another type that it
    /// replaces.
    fn streams_group(
        &self,
        id: &GroupId,
        joins: bool,
    ) -> Result<(Option<&StreamsGroup>, Vec<Record>), ApiError> {
        let stored = self.stored.group(id);
        let is_used = self.live.get(id).is_some_and(|live| !live.members.is_empty());
        if is_used || stored.is_some_and(|group| group.has_consumers() || group.share().is_some()) {
            return Err(not_of_type(id, "streams"));
        }
        let Some(group) = stored.filter(|group| joins && group.streams().is_none()) else {
            return Ok((stored.and_then(|group| group.streams()), Vec::new()));
        };
        let classic =
            group.metadata.as_ref().map(|_| Record::Group { group: id.clone(), value: None });
        let consumer = group
            .consumer
            .iter()
            .flat_map(|roster| roster.tombstones())
            .map(|entry| Record::Consumer { group: id.clone(), entry: entry.into() });
        Ok((None, classic.into_iter().chain(consumer).chain(group.roster_tombstones(id)).collect()))
    }

    fn streams_member_leaves(
        &mut self,
        Caller { group: id, member, .. }: &Caller,
        request: &StreamsGroupHeartbeatRequest,
        out: &mut Out<Self>,
    ) -> StreamsHeartbeatReply {
        let current = self.stored.group(id).and_then(|group| group.streams()?.current.get(member));
        if let Some(current) = current.filter(|_| request.member_epoch == STATIC_LEAVE_EPOCH) {
            // Its tasks are reserved until its session ends.
            let departed = reconcile::value(
                current,
                (STATIC_LEAVE_EPOCH, STABLE),
                [&reconcile::owned(current)[0], &Roles::default()],
            );
            out.record(Record::Streams(
                id.clone(),
                Entry::Current(member.clone(), Some(departed)).into(),
            ));
            self.timers.cancel(&Timer::Revoke(id.clone(), member.clone()));
        } else {
            self.remove_from_roster(id, member, "it has left", out);
        }
        let member_id = text(member);
        let member_epoch = request.member_epoch;
        let response = StreamsGroupHeartbeatResponse {
            member_id,
            member_epoch,
            status: Some(Vec::new()),
            ..Default::default()
        };
        StreamsHeartbeatReply { response: response.into(), ..StreamsHeartbeatReply::default() }
    }

    /// Drops the soft state of a member that is being removed, and that of its group if it is the
    /// last one.
    pub(in crate::group) fn forget_streams_member(&mut self, id: &GroupId, member: &MemberId) {
        if self
            .stored
            .group(id)
            .and_then(|group| group.streams())
            .is_none_or(|group| group.members.len() <= 1)
        {
            self.streams.remove(id);
        }
        if let Some(soft_state) = self.streams.get_mut(id) {
            soft_state.set_offsets(member, None);
            soft_state.group_status.endpoint_epoch.take_if(|epoch| *epoch != NO_ENDPOINTS);
        }
    }
}

/// Checks everything that does not depend on the group. Returns the tasks that the member lists.
fn validate(
    caller: &Caller,
    request: &StreamsGroupHeartbeatRequest,
) -> Result<Option<Roles>, ApiError> {
    caller.check([])?;
    topics::check_ids(request)?;
    if request
        .topology
        .as_ref()
        .is_some_and(|topology| topology_items(topology) > TOPOLOGY_ITEMS_MAX)
    {
        let reason = format!("A topology lists at most {TOPOLOGY_ITEMS_MAX} topics and settings.");
        return Err(ApiError::new(ErrorCode::StreamsInvalidTopology, reason));
    }
    let lists = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
    let reported = lists
        .iter()
        .all(|list| list.is_some())
        .then(|| lists.map(|list| tasks(list.as_deref().unwrap_or_default())));
    let reason = match request.member_epoch {
        ..STATIC_LEAVE_EPOCH => "The member epoch is invalid.",
        STATIC_LEAVE_EPOCH if request.instance_id.is_none() => {
            "Only a static member can leave with epoch -2."
        }
        _ if reported.is_none() && lists.iter().any(|list| list.is_some()) => {
            "If one task-type is non-null, all must be non-null."
        }
        0 if request.rebalance_timeout_ms < 0 || request.topology.is_none() => {
            "A joining member must send its rebalance timeout and topology."
        }
        0 if reported != Some(Roles::default()) => "A joining member must not own any tasks.",
        epoch if epoch != 0 && request.topology.is_some() => {
            "Topology can only be provided when (re-)joining."
        }
        _ => return request.topology.iter().try_for_each(topics::check).map(|()| reported),
    };
    Err(ApiError::new(ErrorCode::InvalidRequest, reason))
}

/// Refuses tags and task offsets that are too many for the group.
fn check_size(
    group: Option<&StreamsGroup>,
    soft_state: Option<&StreamsSoftState>,
    member: &MemberId,
    request: &StreamsGroupHeartbeatRequest,
) -> Result<(), ApiError> {
    let tags = group
        .and_then(|stored| stored.members.get(member))
        .map_or(0, |stored| stored.client_tags.len());
    let offsets = soft_state.and_then(|state| state.offsets.get(member));
    let [restored, ends] = offsets.map_or([0, 0], |lists| lists.each_ref().map(Vec::len));
    let sent = request.client_tags.as_ref().map_or(tags, Vec::len)
        + request.task_offsets.as_ref().map_or(restored, Vec::len)
        + request.task_end_offsets.as_ref().map_or(ends, Vec::len);
    let all =
        group.map_or(0, |counted| counted.items) + soft_state.map_or(0, |counted| counted.items);
    check_items(tags + restored + ends, sent, all)
}

/// Checks that the member may join or stay. Returns the static member that it replaces.
fn admit(
    draft: &mut Draft<'_, Streams>,
    caller: &Caller,
    request: &StreamsGroupHeartbeatRequest,
) -> Result<Option<MemberId>, ApiError> {
    let id = &caller.member;
    let epoch = request.member_epoch;
    let named = draft.before.zip(request.instance_id.clone());
    let holder =
        named.and_then(|(group, name)| group.instances.get(name).find(|holder| *holder != id));
    if let Some(holder) = holder.cloned() {
        if epoch != 0 {
            return Err(ApiError::new(
                ErrorCode::FencedInstanceId,
                format!("The group.instance.id now belongs to member {holder}."),
            ));
        } else if draft
            .current
            .get(&holder)
            .is_some_and(|current| current.member_epoch != STATIC_LEAVE_EPOCH)
        {
            return Err(ApiError::new(
                ErrorCode::UnreleasedInstanceId,
                format!("The group.instance.id is still in use by member {holder}."),
            ));
        }
        let member = Arc::as_ref(&draft.members[&holder]).clone();
        let target = draft.targets.get(&holder).cloned();
        draft.remove(&holder);
        draft.add(Entry::Member(id.clone(), Some(member)));
        draft.add(Entry::Target(id.clone(), target));
        return Ok(Some(holder));
    }
    let epochs = draft
        .current
        .get(id)
        .map_or((0, 0), |current| (current.member_epoch, current.previous_member_epoch));
    caller.admit(epoch, draft.members.contains_key(id).then_some(epochs), draft.members.len())?;
    if epoch == 0 {
        // The client has started over, and owns nothing.
        draft.add(Entry::Current(id.clone(), None));
    }
    Ok(None)
}

/// Stores the member and the topology. Returns whether the assignment may depend on a change.
fn store_member(
    draft: &mut Draft<'_, Streams>,
    caller: &Caller,
    request: &StreamsGroupHeartbeatRequest,
) -> Result<bool, ApiError> {
    let mut has_changed = false;
    if let Some(sent) = &request.topology {
        // Unlike Kafka, a group without members accepts a changed application.
        let has_others =
            draft.members.len() > usize::from(draft.members.contains_key(&caller.member));
        match draft.partitions_or_topology().filter(|_| has_others) {
            Some(known) if sent.epoch >= known.epoch && sent != known => {
                let reason = "The topology differs from that of the running members. Stop all of them first.";
                return Err(ApiError::new(ErrorCode::InvalidRequest, reason));
            }
            Some(_) => {}
            None => has_changed = draft.add(Entry::PartitionsOrTopology(Some(sent.clone()))),
        }
    }
    let known = draft.members.get(&caller.member).map(Arc::as_ref).cloned();
    let joins = request.member_epoch == 0;
    let was = known.clone().unwrap_or_default();
    let member = StreamsMemberValue {
        instance_id: request.instance_id.clone().or(was.instance_id),
        rack_id: request.rack_id.clone().or(was.rack_id),
        client_id: text(&caller.client_id),
        client_host: text(&caller.client_host),
        rebalance_timeout_ms: if request.rebalance_timeout_ms < 0 {
            was.rebalance_timeout_ms
        } else {
            request.rebalance_timeout_ms
        },
        topology_epoch: request
            .topology
            .as_ref()
            .map_or(was.topology_epoch, |topology| topology.epoch),
        process_id: request.process_id.clone().unwrap_or(was.process_id),
        user_endpoint: request.user_endpoint.clone().or(was.user_endpoint.filter(|_| !joins)),
        client_tags: request.client_tags.clone().unwrap_or(was.client_tags),
    };
    has_changed |= known.is_none_or(|known| {
        (&known.process_id, known.topology_epoch) != (&member.process_id, member.topology_epoch)
    });
    draft.add(Entry::Member(caller.member.clone(), Some(member)));
    Ok(has_changed)
}

/// Raises the group epoch if anything has changed, and computes the targets unless `now` is `None`.
/// Returns whether it computed them.
fn assign(
    draft: &mut Draft<'_, Streams>,
    member: &MemberId,
    has_changed: bool,
    layout: &Layout,
    offsets: &Overlay<'_, TaskOffsets>,
    settings: &StreamsSettings,
    now: Option<Now>,
) -> bool {
    let warming = draft.targets.get(member).map(roles).unwrap_or_default();
    let is_overdue = now.zip(draft.target_epoch.as_ref()).is_some_and(|(now, target)| {
        u128::from(now.wall.get().abs_diff(target.assignment_timestamp))
            > settings.max_wait.as_millis()
    });
    let is_warm = warming[WARMUP].iter().any(|task| {
        let lag = offsets.get(member).and_then(|offsets| assignor::lag(offsets, task));
        lag.map_or(is_overdue, |lag| lag <= settings.recovery_lag_max)
    });
    let metadata_hash = fingerprint(&(&layout.tasks, &layout.counts, settings));
    if has_changed
        || is_warm
        || draft.group.as_ref().is_none_or(|group| group.metadata_hash != metadata_hash)
    {
        let validated_topology_epoch = draft
            .partitions_or_topology()
            .filter(|_| layout.status.is_none())
            .map_or(-1, |topology| topology.epoch);
        let group = StreamsGroupValue {
            epoch: draft.epoch() + 1,
            metadata_hash,
            validated_topology_epoch,
            ..Default::default()
        };
        draft.add(Entry::Group(Some(group)));
    }
    let assignment_epoch = draft.epoch();
    let Some(now) = now.filter(|_| assignment_epoch != draft.assignment_epoch()) else {
        return false;
    };
    let targets = assignor::assign(&draft.materialize(), layout, offsets, settings, is_overdue);
    for (id, target) in targets {
        draft.add(Entry::Target(id, Some(assignment(&target))));
    }
    draft.add(Entry::TargetEpoch(Some(StreamsTargetEpochValue {
        assignment_epoch,
        assignment_timestamp: now.wall.get(),
    })))
}
