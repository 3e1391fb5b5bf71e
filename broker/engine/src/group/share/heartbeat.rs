//! The heartbeat of a share group: a member reports its subscription, and receives its partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use protocol::coordinator::queues::*;
use protocol::fields::text;
use protocol::messages::share::TopicPartitions;
use protocol::{ErrorCode, StrBytes};

use super::partitions::{StateWork, Topics};
use super::{MEMBER_ID_MAX, Share, assignor, candidates, listed, next_epoch};
use crate::group::group_types::{Caller, fingerprint, not_of_type, too_large};
use crate::group::machine::Coordinator;
use crate::group::member_epoch;
use crate::group::roster::{Draft, Entry};
use crate::group::size::check_items;
use crate::group::timers::Timer;
use crate::machine::{ApiError, Now, Out};

/// ShareGroupHeartbeat. Fields that are `None` have not changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareHeartbeat {
    /// The sender.
    pub caller: Caller,
    /// The member epoch, or 0 to join, or −1 to leave.
    pub epoch: i32,
    /// The rack of the client.
    pub rack: Option<StrBytes>,
    /// The topics that it subscribes to.
    pub topics: Option<Vec<StrBytes>>,
}

/// The response to a heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareHeartbeatReply {
    /// The member epoch to use from now on.
    pub epoch: i32,
    /// The partitions to read; `None` if the member knows them.
    pub assigned: Option<Vec<TopicPartitions>>,
    /// The work that the share coordinators still have to do.
    pub work: StateWork,
    /// The time after which the member's next heartbeat finds new targets, if its change waits for
    /// them.
    pub retry_in: Option<Duration>,
}

impl ShareHeartbeat {
    fn check(&self) -> Result<(), ApiError> {
        let Self { caller, epoch, rack, topics } = self;
        caller.check(rack.iter().chain(topics.iter().flatten()).map(|text| text.as_str()))?;
        let reason = if *epoch < -1 || (*epoch == 0 && topics.as_ref().is_none_or(Vec::is_empty)) {
            "A member joins with epoch 0 and its topics, and leaves with epoch -1.".into()
        } else if caller.member.len() > MEMBER_ID_MAX {
            format!("A member id has at most {MEMBER_ID_MAX} characters.")
        } else {
            return Ok(());
        };
        Err(ApiError::new(ErrorCode::InvalidRequest, reason))
    }
}

impl Coordinator {
    pub(in crate::group) fn share_heartbeat(
        &mut self,
        now: Now,
        request: ShareHeartbeat,
        out: &mut Out<Self>,
    ) -> Result<ShareHeartbeatReply, ApiError> {
        request.check()?;
        let ShareHeartbeat { caller, epoch, rack, topics } = request;
        let id = &caller.group;
        let member = &caller.member;
        let mut draft = Draft::of(self.share_group(id)?);
        let before = draft.current.get(member).cloned().unwrap_or_default();
        let is_known = draft.members.contains_key(member);
        caller.admit(
            epoch,
            is_known.then_some((before.member_epoch, before.previous_member_epoch)),
            draft.members.len(),
        )?;
        if epoch < 0 {
            self.remove_from_roster(id, member, "it has left", out);
            return Ok(ShareHeartbeatReply { epoch, ..ShareHeartbeatReply::default() });
        }
        let is_full = topics.is_some();
        if let Some(names) = &topics {
            check_size(&draft, &caller, names, self.config.record_bytes_max)?;
        }
        let earlier = draft.members.get(member).cloned();
        let has_changed = subscribe(&mut draft, &caller, rack, topics);
        let soft_state = self.shares.get(id);
        // The targets stay valid until a subscription or the metadata changes.
        let targets_image = soft_state.and_then(|state| state.targets_image.as_ref());
        let are_targets_current =
            !has_changed && targets_image.is_some_and(|image| Arc::ptr_eq(image, &caller.image));
        // The old target of a member may have topics that it no longer wants.
        let is_urgent = has_changed
            && earlier.is_some_and(|previous| drops_topics(&previous, &draft.members[member]));
        let assignment_interval = match soft_state {
            Some(state) if !is_urgent => state.assignment_interval,
            // Without an earlier assignment to count from, there is no wait.
            _ => Default::default(),
        };
        let wait =
            assignment_interval.wait(now.instant, draft.members.len(), caller.assignment_interval);
        let may_assign = wait.is_none();
        let (work, has_assigned) = if may_assign && !are_targets_current {
            assign(&mut draft, &caller, has_changed, now)
        } else {
            if has_changed {
                draft.add(next_epoch(draft.epoch(), draft.group.as_ref()));
            }
            (StateWork { epoch: draft.epoch(), ..StateWork::default() }, false)
        };
        let assigned = draft.targets.get(member).cloned().unwrap_or_default().topic_partitions;
        let keeps_epoch = (epoch, &assigned) == (before.member_epoch, &before.assigned_partitions)
            && member_epoch::may_keep_share_epoch(epoch, draft.members.len());
        let member_epoch = if keeps_epoch { epoch } else { draft.assignment_epoch() };
        if (member_epoch, &assigned) != (before.member_epoch, &before.assigned_partitions) {
            // The member knows the epoch that it has sent, even if it has missed the last one.
            let current = ShareCurrentValue {
                member_epoch,
                previous_member_epoch: epoch,
                state: 0,
                assigned_partitions: assigned.clone(),
            };
            draft.add(Entry::Current(member.clone(), Some(current)));
        }
        self.record_share(id, draft, out)?;
        if !are_targets_current {
            let is_complete = may_assign && work.initialize.is_empty() && work.delete.is_empty();
            let soft_state = self.shares.entry(id.clone()).or_default();
            soft_state.targets_image = is_complete.then(|| Arc::clone(&caller.image));
            if may_assign {
                soft_state.assignment_interval.restart(now.instant);
            }
        }
        self.generations += u64::from(has_assigned);
        self.timers.set(
            Timer::Session(id.clone(), member.clone()),
            now.instant.after(caller.session_timeout),
        );
        let has_new_assignment =
            is_full || epoch != before.member_epoch || assigned != before.assigned_partitions;
        Ok(ShareHeartbeatReply {
            epoch: member_epoch,
            assigned: has_new_assignment.then_some(assigned),
            work,
            retry_in: wait.filter(|_| has_changed),
        })
    }

    /// Makes a later heartbeat of a share group check whether its targets are still complete.
    pub(in crate::group) fn invalidate_share_targets(&mut self, id: &crate::group::GroupId) {
        if let Some(soft_state) = self.shares.get_mut(id) {
            soft_state.targets_image = None;
        }
    }

    /// Returns a share group, or `None` if the id is free.
    pub(super) fn share_group(
        &self,
        id: &crate::group::GroupId,
    ) -> Result<Option<&super::ShareGroup>, ApiError> {
        match self.stored.group(id) {
            None if self.live.get(id).is_none_or(|live| live.members.is_empty())
                && !self.stored.has_staged(id) =>
            {
                Ok(None)
            }
            group => group
                .and_then(|group| group.share())
                .map(Some)
                .ok_or_else(|| not_of_type(id, "share")),
        }
    }
}

/// Refuses a subscription that is too large for a record, or for its group.
fn check_size(
    draft: &Draft<'_, Share>,
    caller: &Caller,
    names: &[StrBytes],
    record_bytes_max: usize,
) -> Result<(), ApiError> {
    if names.iter().map(|name| name.len() + 1).sum::<usize>() > record_bytes_max {
        return Err(too_large());
    }
    let known =
        draft.members.get(&caller.member).map_or(0, |member| member.subscribed_topic_names.len());
    check_items(known, names.len(), draft.before.map_or(0, |group| group.items))
}

/// Returns whether a member has given up any of its topics, which are sorted.
fn drops_topics(before: &ShareMemberValue, after: &ShareMemberValue) -> bool {
    let mut names = before.subscribed_topic_names.iter();
    names.any(|name| after.subscribed_topic_names.binary_search(name).is_err())
}

/// Stores the member. Returns whether its topics have changed.
fn subscribe(
    draft: &mut Draft<'_, Share>,
    caller: &Caller,
    rack: Option<StrBytes>,
    topics: Option<Vec<StrBytes>>,
) -> bool {
    let known = draft.members.get(&caller.member).map(Arc::as_ref);
    let client_id = text(&caller.client_id);
    let client_host = text(&caller.client_host);
    let is_same_client = known
        .is_some_and(|member| member.client_id == client_id && member.client_host == client_host);
    if is_same_client && rack.is_none() && topics.is_none() {
        return false;
    }
    let topics = topics.map(|names| Vec::from_iter(BTreeSet::from_iter(names)));
    let has_changed =
        topics.is_some() && topics.as_ref() != known.map(|known| &known.subscribed_topic_names);
    let known = known.cloned().unwrap_or_default();
    let member = ShareMemberValue {
        rack_id: rack.or(known.rack_id),
        client_id,
        client_host,
        subscribed_topic_names: topics.unwrap_or(known.subscribed_topic_names),
    };
    draft.add(Entry::Member(caller.member.clone(), Some(member)));
    has_changed
}

/// Records new partitions, and computes the targets if anything has changed. Returns the pending
/// work, and whether it computed them.
fn assign(
    draft: &mut Draft<'_, Share>,
    caller: &Caller,
    has_changed: bool,
    now: Now,
) -> (StateWork, bool) {
    let group = draft.materialize();
    let lists = group.members.values().map(|member| &member.subscribed_topic_names);
    let mut lists = Vec::from_iter(lists);
    // The members of a group usually have the same topics.
    lists.dedup();
    let all = caller.image.topics();
    let existing = lists
        .into_iter()
        .flat_map(|names| candidates(names, all.len(), all.iter().map(|topic| topic.name.as_str())))
        .filter(|name| caller.image.topic(name).is_some());
    let names: BTreeSet<StrBytes> = existing.cloned().collect();
    let image = &caller.image;
    let mut topics = Topics::of(&group);
    let mut assignable = BTreeMap::new();
    topics.forget_purged(image);
    for (name, topic) in names.iter().filter_map(|name| Some((name, image.topic(name)?))) {
        // While a link copies a topic, its share state is at the source.
        if !image.links().is_copy(topic.id) {
            assignable.insert(name, (topic.id, topics.subscribe(topic)));
        }
    }
    let metadata_hash = fingerprint(&assignable);
    if has_changed || draft.group.as_ref().is_none_or(|group| group.metadata_hash != metadata_hash)
    {
        draft.add(Entry::Group(Some(ShareGroupValue { epoch: draft.epoch() + 1, metadata_hash })));
    }
    draft.add(Entry::PartitionsOrTopology(Some(topics.value())));
    let assignment_epoch = draft.epoch();
    let is_due = draft
        .target_epoch
        .as_ref()
        .is_none_or(|stored| stored.assignment_epoch != assignment_epoch);
    if is_due {
        let targets = assignor::assign(&group, &assignable)
            .into_iter()
            .map(|(id, target)| (id.clone(), listed(target)));
        for (id, topic_partitions) in Vec::from_iter(targets) {
            draft.add(Entry::Target(id, Some(ShareTargetValue { topic_partitions })));
        }
        draft.add(Entry::TargetEpoch(Some(ShareTargetEpochValue {
            assignment_epoch,
            assignment_timestamp: now.wall.get(),
        })));
    }
    (topics.work(assignment_epoch), is_due)
}
