//! The heartbeat: a member reports its subscription and its partitions, and receives its
//! assignment.

use std::sync::Arc;

use protocol::ErrorCode;

use super::assignors::ASSIGNORS;
use super::draft::Draft;
use super::group::member_tombstones;
use super::pattern_search::PatternSearch;
use super::soft_state::SoftState;
use super::subscriptions::Subscriptions;
use super::{ConsumerGroup, JOIN_EPOCH, LEAVE_EPOCH, PartitionSet, STATIC_LEAVE_EPOCH};
use crate::group::ids::{GroupId, MemberId};
use crate::group::input::{Output, Reply};
use crate::group::machine::Coordinator;
use crate::group::messages::{ApiError, ConsumerHeartbeat, ConsumerHeartbeatReply};
use crate::group::records::{ConsumerEntry, Current, MemberState, Subscription};
use crate::group::size::check_items;
use crate::group::timers::Timer;
use crate::machine::fields::TEXT_BYTES_MAX;
use crate::machine::{Now, Out, Ticket};

/// The limit on [`Subscriptions::assignment_steps`]. The other groups of the coordinator wait
/// during an assignment.
const ASSIGNMENT_STEPS_MAX: usize = 1_000_000;

impl Coordinator {
    pub(in crate::group) fn consumer_heartbeat(
        &mut self,
        now: Now,
        ticket: Ticket,
        request: &ConsumerHeartbeat,
        out: &mut Out<Self>,
    ) {
        let answer = match request.epoch {
            LEAVE_EPOCH | STATIC_LEAVE_EPOCH => self.consumer_leaves(now, request, out),
            _ => self.consumer_joins_or_stays(now, request, out),
        };
        match answer {
            Ok(reply) => {
                out.commit_then(Output { ticket, reply: Reply::ConsumerHeartbeat(Ok(reply)) });
            }
            Err(refused) => {
                out.now(Output { ticket, reply: Reply::ConsumerHeartbeat(Err(refused)) });
            }
        }
    }

    pub(super) fn consumer_joins_or_stays(
        &mut self,
        now: Now,
        request: &ConsumerHeartbeat,
        out: &mut Out<Self>,
    ) -> Result<ConsumerHeartbeatReply, ApiError> {
        validate(request)?;
        let id = &request.group;
        if self.is_refused_id(id) {
            let message = format!("A group id may have at most {} bytes.", GroupId::LENGTH_MAX);
            return Err(ApiError::new(ErrorCode::InvalidGroupId, message));
        }
        self.check_subscription_size(request)?;
        // Decide on a draft, so that a refused heartbeat leaves the group's state as it was.
        let (tombstone, conversion) = self.convert_to_consumer(request)?;
        let empty = ConsumerGroup::default();
        let group = match self.stored.consumer_group(id) {
            Some(group) => group,
            None if request.epoch == JOIN_EPOCH => &empty,
            None => return Err(no_such_member(&request.member_id)),
        };
        let before = group.current(&request.member_id);
        let converted = (!conversion.is_empty()).then(|| group.after(&conversion));
        let mut draft = Draft::continuing(converted.as_ref().unwrap_or(group), conversion);
        let replaced = admit(&mut draft, request, self.config.consumer_size_max)?;
        let is_urgent = request.is_urgent(draft.members.get(&request.member_id));
        let has_changed = subscribe(&mut draft, request);
        if has_changed {
            check_assignment_steps(&group.subscriptions, &draft.subscriptions)?;
        }
        let soft_state = self.soft_state.get(id);
        // Hashing the subscribed topics is costly, so it is skipped while the metadata is the same.
        let has_seen_image =
            soft_state.is_some_and(|state| Arc::ptr_eq(&state.image, &request.image));
        if has_changed || !has_seen_image {
            let bumped = draft.bump_epoch(has_changed, Some(&request.image));
            self.generations += u64::from(bumped);
        }
        let assignment_interval = match soft_state {
            Some(state) if !is_urgent => state.assignment_interval,
            // Without an earlier assignment to count from, there is no wait.
            _ => Default::default(),
        };
        let wait =
            assignment_interval.wait(now.instant, draft.members.len(), request.assignment_interval);
        let has_assigned =
            wait.is_none() && draft.assign(&request.image, self.config.consumer_assignor);
        draft.reconcile(&request.member_id, request.owned.as_ref());
        if !draft.fits(self.config.record_bytes_max) {
            return Err(too_large());
        }
        let current = draft.current(&request.member_id);
        let stale_pattern = stale_pattern(&draft, request, soft_state);
        let rebalance_timeout = draft.members[&request.member_id].rebalance_timeout;
        // Nothing fails from here on: write the records, and update the soft state and the timers.
        if let Some(record) = tombstone {
            out.record(record);
        }
        for record in draft.into_records(id) {
            out.record(record);
        }
        self.drop_classic_state(now, id, out);
        let soft_state = self.soft_state.entry(id.clone()).or_default();
        if has_assigned {
            soft_state.assignment_interval.restart(now.instant);
        }
        if let Some(replaced) = replaced {
            soft_state.unconfirmed.remove(&replaced);
        }
        let sends_assignment = self.record_heartbeat(now, request, &before, &current);
        let revoke = Timer::Revoke(id.clone(), request.member_id.clone());
        match current.state {
            // A heartbeat must not extend the deadline of a revocation that is in progress.
            MemberState::Revoking if before.revoking == current.revoking => {}
            MemberState::Revoking => {
                self.timers.set(revoke, now.instant.after(rebalance_timeout));
            }
            MemberState::Stable | MemberState::Waiting => self.timers.cancel(&revoke),
        }
        Ok(ConsumerHeartbeatReply {
            member_id: request.member_id.clone(),
            epoch: current.epoch,
            assigned: sends_assignment.then(|| current.assigned.into_keys().collect()),
            stale_pattern,
            retry_in: wait.filter(|_| has_changed),
        })
    }

    /// Refuses a subscription that is too large for a record, or for its group.
    fn check_subscription_size(&self, request: &ConsumerHeartbeat) -> Result<(), ApiError> {
        let Some(names) = &request.topics else { return Ok(()) };
        if names.iter().map(|name| name.len() + 4).sum::<usize>() > self.config.record_bytes_max {
            return Err(too_large());
        }
        let Some(group) = self.stored.consumer_group(&request.group) else { return Ok(()) };
        let holder = || group.members.get(group.holder(request.instance_id.as_ref()?)?);
        let known = group.members.get(&request.member_id).or_else(holder);
        let known = known.map_or(0, |member| member.topics.len());
        check_items(known, names.len(), group.subscriptions.name_count())
    }

    /// Restarts the member's session, and stores its metadata image. Returns whether the response
    /// must contain the assignment.
    fn record_heartbeat(
        &mut self,
        now: Now,
        request: &ConsumerHeartbeat,
        before: &Current,
        current: &Current,
    ) -> bool {
        let session = Timer::Session(request.group.clone(), request.member_id.clone());
        self.timers.set(session, now.instant.after(request.session_timeout));
        self.empty_since.remove(&request.group);
        let soft_state = self.soft_state.entry(request.group.clone()).or_default();
        soft_state.image = Arc::clone(&request.image);
        if let Some((pattern, _)) = &request.matched {
            // The image of an unused pattern would keep old metadata alive.
            let used = self
                .stored
                .consumer_group(&request.group)
                .map(|consumers| &consumers.subscriptions);
            soft_state
                .patterns
                .retain(|pattern, _| used.is_some_and(|all| all.patterns.contains_key(pattern)));
            soft_state.patterns.insert(pattern.clone(), Arc::clone(&request.image));
        }
        let is_current = |owned: &PartitionSet| owned.iter().eq(current.assigned.keys());
        let is_confirmed = request.owned.as_ref().map(is_current);
        if current.assigned != before.assigned || is_confirmed == Some(false) {
            soft_state.unconfirmed.insert(request.member_id.clone());
        } else if is_confirmed == Some(true) {
            soft_state.unconfirmed.remove(&request.member_id);
        }
        let is_unconfirmed = soft_state.unconfirmed.contains(&request.member_id);
        request.is_full() || request.epoch != before.epoch || is_unconfirmed
    }
}

fn refuse<T>(error: ErrorCode, message: impl Into<String>) -> Result<T, ApiError> {
    Err(ApiError::new(error, message))
}

fn too_large() -> ApiError {
    let message = "The subscription or the assignment is too large for a record.";
    ApiError::new(ErrorCode::InvalidRequest, message)
}

pub(super) fn no_such_group(id: &GroupId) -> ApiError {
    let message = format!("Group {id} is not a consumer group.");
    ApiError::new(ErrorCode::GroupIdNotFound, message)
}

/// Returns the error that makes a client rejoin. GROUP_ID_NOT_FOUND is not used, because clients
/// treat it as fatal even if the group has merely expired or been converted.
pub(super) fn no_such_member(id: &MemberId) -> ApiError {
    let message = format!("Unknown member {id}: it must rejoin.");
    ApiError::new(ErrorCode::UnknownMemberId, message)
}

/// Checks everything that does not depend on the group.
fn validate(request: &ConsumerHeartbeat) -> Result<(), ApiError> {
    let invalid = |message: &str| refuse::<()>(ErrorCode::InvalidRequest, message);
    let is_known = |name: &str| ASSIGNORS.iter().any(|(known, _)| *known == name);
    let subscribes = request.topics.is_some() || request.pattern.is_some();
    match &request.assignor {
        Some(name) if !is_known(name) => {
            let known = ASSIGNORS.map(|(name, _)| name).join(", ");
            let message = format!("Assignor {name} is not supported; use one of {known}.");
            return refuse(ErrorCode::UnsupportedAssignor, message);
        }
        _ => {}
    }
    match () {
        () if request.group.is_empty() => invalid("The group id must not be empty."),
        () if request.text_bytes_max() > TEXT_BYTES_MAX => invalid("A string is too long."),
        () if request.member_id.is_empty() => invalid("The member id must not be empty."),
        () if request.instance_id.as_ref().is_some_and(|id| id.is_empty()) => {
            invalid("The instance id must not be empty.")
        }
        () if request.epoch < STATIC_LEAVE_EPOCH => invalid("The member epoch is invalid."),
        () if request.epoch != JOIN_EPOCH => Ok(()),
        () if request.rebalance_timeout.is_none() => {
            invalid("A joining member must set its rebalance timeout.")
        }
        () if request.owned.as_ref().is_none_or(|owned| !owned.is_empty()) => {
            invalid("A joining member must not own any partitions.")
        }
        () if !subscribes => invalid("A joining member must subscribe to topics."),
        () => Ok(()),
    }
}

/// Checks that the member may join or stay. On success, the draft contains the member, unless it is
/// a new one. Returns the static member that it replaces.
fn admit(
    draft: &mut Draft<'_>,
    request: &ConsumerHeartbeat,
    size_max: usize,
) -> Result<Option<MemberId>, ApiError> {
    let id = &request.member_id;
    let joins = request.epoch == JOIN_EPOCH;
    let holder = match &request.instance_id {
        None => draft.members.contains_key(id).then(|| id.clone()),
        Some(instance) => draft.holder(instance).cloned(),
    };
    // If the old or the new static member uses the classic protocol, the old one need not have sent
    // a leave request.
    let involves_classic =
        |holder: &MemberId| request.classic.is_some() || draft.members[holder].classic.is_some();
    match holder {
        None if joins && draft.members.len() >= size_max => {
            let message = format!("The group has reached its maximum size of {size_max} members.");
            refuse(ErrorCode::GroupMaxSizeReached, message)
        }
        None if joins => Ok(None),
        None => Err(no_such_member(id)),
        // The client has started over, or has missed the response.
        Some(holder) if holder == *id && joins => {
            if draft.current(id) != Current::default() {
                draft.add(ConsumerEntry::Current(id.clone(), Some(Current::default())));
            }
            Ok(None)
        }
        Some(holder) if holder == *id => check_epoch(&draft.current(id), request).map(|()| None),
        Some(holder) if !joins => {
            let message = format!("The group.instance.id now belongs to member {holder}.");
            refuse(ErrorCode::FencedInstanceId, message)
        }
        Some(holder)
            if draft.current(&holder).epoch != STATIC_LEAVE_EPOCH && !involves_classic(&holder) =>
        {
            let message = format!("The group.instance.id is still in use by member {holder}.");
            refuse(ErrorCode::UnreleasedInstanceId, message)
        }
        Some(holder) => {
            replace(draft, &holder, id);
            Ok(Some(holder))
        }
    }
}

/// Replaces a static member that has returned under a new id. The new one inherits its subscription
/// and its target.
fn replace(draft: &mut Draft<'_>, old: &MemberId, new: &MemberId) {
    let member = draft.members.get(old).cloned();
    let target = draft.targets.get(old).cloned();
    for entry in member_tombstones(old) {
        draft.add(entry);
    }
    draft.add(ConsumerEntry::Member(new.clone(), member));
    draft.add(ConsumerEntry::Target(new.clone(), target));
}

/// Fences a member that sends the wrong epoch: its partitions may have new owners.
fn check_epoch(current: &Current, request: &ConsumerHeartbeat) -> Result<(), ApiError> {
    let owns_only_assigned = || {
        let owned = request.owned.as_ref();
        owned.is_some_and(|owned| {
            owned.iter().all(|partition| current.assigned.contains_key(partition))
        })
    };
    // The response with the new epoch may have been lost.
    let has_missed_response = request.epoch == current.previous && owns_only_assigned();
    if request.epoch == current.epoch || request.epoch < current.epoch && has_missed_response {
        return Ok(());
    }
    let message = format!(
        "Fenced: the member sent epoch {}, the current epoch is {}. It must revoke its partitions and rejoin.",
        request.epoch, current.epoch
    );
    refuse(ErrorCode::FencedMemberEpoch, message)
}

/// Stores the member's subscription. Returns whether the group's subscriptions have changed.
fn subscribe(draft: &mut Draft<'_>, request: &ConsumerHeartbeat) -> bool {
    let before = draft.members.get(&request.member_id);
    if before.is_some_and(|before| request.leaves_unchanged(before)) {
        return false;
    }
    let before = before.cloned();
    let after = request.subscription(before.as_ref());
    let has_changed = before
        .as_ref()
        .is_none_or(|before| (&before.topics, &before.pattern) != (&after.topics, &after.pattern));
    if before.as_ref() != Some(&after) {
        draft.add(ConsumerEntry::Member(request.member_id.clone(), Some(after)));
    }
    let new_match = request.matched.as_ref().filter(|(pattern, topics)| {
        draft.subscriptions.patterns.get(pattern).is_none_or(|known| **known != *topics)
    });
    if let Some((pattern, topics)) = new_match {
        draft.add(ConsumerEntry::Pattern(pattern.clone(), Some(topics.clone())));
    }
    if has_changed {
        draft.forget_patterns();
    }
    has_changed || new_match.is_some()
}

/// Refuses a change of subscriptions that makes the assignment too costly. The client retries, and
/// succeeds once others have left.
pub(super) fn check_assignment_steps(
    before: &Subscriptions,
    after: &Subscriptions,
) -> Result<(), ApiError> {
    let steps = after.assignment_steps();
    if steps <= ASSIGNMENT_STEPS_MAX || steps <= before.assignment_steps() {
        return Ok(());
    }
    let message = format!(
        "The group's assignment would take {steps} steps; the maximum is {ASSIGNMENT_STEPS_MAX}. Give its members the same subscription, or split the group."
    );
    refuse(ErrorCode::CoordinatorLoadInProgress, message)
}

/// Returns the member's pattern if topics or ACLs have changed since it was last evaluated. The
/// caller then evaluates it again, using the member's permissions.
fn stale_pattern(
    draft: &Draft<'_>,
    request: &ConsumerHeartbeat,
    soft_state: Option<&SoftState>,
) -> Option<PatternSearch> {
    let pattern = draft.members[&request.member_id].pattern.clone()?;
    let is_matched = request.matched.as_ref().is_some_and(|(matched, _)| *matched == pattern);
    let looked_up = soft_state.and_then(|soft_state| soft_state.patterns.get(&pattern));
    let is_current = looked_up.is_some_and(|image| {
        image.topics().has_same_topics(request.image.topics())
            && image.acls() == request.image.acls()
    });
    (!is_matched && !is_current).then(|| {
        let found = draft.subscriptions.patterns.get(&pattern).cloned();
        PatternSearch { last: looked_up.cloned().zip(found), pattern }
    })
}

impl ConsumerHeartbeat {
    /// Returns whether this is a full request, which clients send after an error. A full request
    /// gets a full response.
    fn is_full(&self) -> bool {
        let has_all_fields =
            self.rebalance_timeout.is_some() && self.topics.is_some() && self.owned.is_some();
        self.epoch == JOIN_EPOCH || has_all_fields
    }

    /// Returns whether the member cannot wait for the next batch of changes. Its old target may
    /// have topics that it no longer wants.
    fn is_urgent(&self, known: Option<&Subscription>) -> bool {
        let drops_topics = |known: &Subscription| {
            let changes_pattern = self.pattern.as_ref().is_some_and(|sent| *sent != known.pattern);
            self.topics.as_ref().is_some_and(|sent| !known.topics.is_subset(sent))
                || (changes_pattern && known.pattern.is_some())
        };
        known.is_some_and(drops_topics)
    }

    /// Returns whether the request leaves a subscription as it is, without comparing its topics.
    /// Most heartbeats do.
    fn leaves_unchanged(&self, known: &Subscription) -> bool {
        self.topics.is_none()
            && self.pattern.is_none()
            && self.matched.is_none()
            && self.assignor.is_none()
            && self.rebalance_timeout.is_none_or(|timeout| timeout == known.rebalance_timeout)
            && (self.instance_id.is_none() || self.instance_id == known.instance_id)
            && (self.rack.is_none() || self.rack == known.rack)
            && self.client_id == known.client_id
            && self.client_host == known.client_host
            && self.classic == known.classic
    }

    /// The length of the longest string in the request.
    fn text_bytes_max(&self) -> usize {
        let names = [&*self.group, &*self.member_id, &*self.client_id, &*self.client_host];
        let others = [
            self.rack.as_deref(),
            self.instance_id.as_deref(),
            self.pattern.as_ref().and_then(|text| text.as_deref()),
        ];
        names.into_iter().chain(others.into_iter().flatten()).map(str::len).max().unwrap_or(0)
    }

    /// Returns the member's new subscription. Missing fields keep their previous values.
    fn subscription(&self, before: Option<&Subscription>) -> Subscription {
        let topics = || before.map(|before| before.topics.clone()).unwrap_or_default();
        let sent_or_known =
            |sent: &Option<Arc<str>>, known: fn(&Subscription) -> &Option<Arc<str>>| {
                sent.clone().or_else(|| before.and_then(|before| known(before).clone()))
            };
        Subscription {
            instance_id: self
                .instance_id
                .clone()
                .or_else(|| before.and_then(|before| before.instance_id.clone())),
            rack: sent_or_known(&self.rack, |before| &before.rack),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            topics: self.topics.clone().map_or_else(topics, Arc::new),
            pattern: match &self.pattern {
                Some(sent) => sent.clone(),
                None => before.and_then(|before| before.pattern.clone()),
            },
            rebalance_timeout: self
                .rebalance_timeout
                .or_else(|| before.map(|before| before.rebalance_timeout))
                .unwrap_or_default(),
            assignor: sent_or_known(&self.assignor, |before| &before.assignor),
            classic: self.classic.clone(),
        }
    }
}
