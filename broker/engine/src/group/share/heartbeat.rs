//! The heartbeat of a share group: a member reports its subscription, and receives its partitions.

use std::collections::{BTreeMap, BTreeSet};

use protocol::coordinator::queues::*;
use protocol::fields::text;
use protocol::messages::share::TopicPartitions;
use protocol::{ErrorCode, StrBytes};

use super::partitions::{StateWork, Topics};
use super::{MEMBER_ID_MAX, Share, assignor, listed};
use crate::group::kinds::{Caller, fingerprint, not_of_type};
use crate::group::machine::Coordinator;
use crate::group::roster::{Draft, Entry};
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

/// The response to it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareHeartbeatReply {
    /// The member epoch to use from now on.
    pub epoch: i32,
    /// The partitions to read; `None` if the member knows them.
    pub assigned: Option<Vec<TopicPartitions>>,
    /// The work that the share coordinators still have to do.
    pub work: StateWork,
}

impl ShareHeartbeat {
    fn check(&self) -> Result<(), ApiError> {
        let Self { caller, epoch, rack, topics } = self;
        caller.check(rack.iter().chain(topics.iter().flatten()).map(|text| text.as_str()))?;
        let why = if *epoch < -1 || (*epoch == 0 && topics.as_ref().is_none_or(Vec::is_empty)) {
            "A member joins with epoch 0 and its topics, and leaves with epoch -1.".into()
        } else if caller.member.len() > MEMBER_ID_MAX {
            format!("A member id has at most {MEMBER_ID_MAX} characters.")
        } else {
            return Ok(());
        };
        Err(ApiError::new(ErrorCode::InvalidRequest, why))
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
        let (id, member) = (&caller.group, &caller.member);
        let mut draft = Draft::of(self.share_group(id)?);
        let before = draft.roster.current.get(member).cloned().unwrap_or_default();
        let known = draft.roster.members.get(member).cloned();
        caller.admit(
            epoch,
            known.as_ref().map(|_| (before.member_epoch, before.previous_member_epoch)),
            draft.roster.members.len(),
        )?;
        if epoch < 0 {
            self.remove_from_roster(id, member, "it has left", out);
            return Ok(ShareHeartbeatReply { epoch, ..ShareHeartbeatReply::default() });
        }
        let is_full = topics.is_some();
        let topics = topics.map(|names| Vec::from_iter(BTreeSet::from_iter(names)));
        let has_changed = topics.is_some()
            && topics.as_ref() != known.as_ref().map(|known| &known.subscribed_topic_names);
        let known = known.unwrap_or_default();
        let (client_id, client_host) = (text(&caller.client_id), text(&caller.client_host));
        let (rack_id, subscribed_topic_names) =
            (rack.or(known.rack_id), topics.unwrap_or(known.subscribed_topic_names));
        draft.add(Entry::Member(
            member.clone(),
            Some(ShareMemberValue { rack_id, client_id, client_host, subscribed_topic_names }),
        ));
        let (work, has_assigned) = assign(&mut draft, &caller, has_changed, now);
        let assigned =
            draft.roster.targets.get(member).cloned().unwrap_or_default().topic_partitions;
        let member_epoch = draft.roster.epoch();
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
        self.generations += u64::from(has_assigned);
        self.timers.set(
            Timer::Session(id.clone(), member.clone()),
            now.instant.after(caller.session_timeout),
        );
        let is_news =
            is_full || epoch != before.member_epoch || assigned != before.assigned_partitions;
        Ok(ShareHeartbeatReply { epoch: member_epoch, assigned: is_news.then_some(assigned), work })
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

/// Notes new partitions, and computes the targets if anything has changed. Returns the open work, and whether it computed them.
fn assign(
    draft: &mut Draft<'_, Share>,
    caller: &Caller,
    has_changed: bool,
    now: Now,
) -> (StateWork, bool) {
    let names: BTreeSet<_> = draft
        .roster
        .members
        .values()
        .flat_map(|member| &member.subscribed_topic_names)
        .cloned()
        .collect();
    let (image, mut topics, mut assignable) =
        (&caller.image, Topics::of(&draft.roster), BTreeMap::new());
    topics.forget_purged(image);
    for (name, topic) in names.iter().filter_map(|name| Some((name, image.topic(name)?))) {
        // The source of a link has the state of its copies.
        if !image.links().is_copy(topic.id) {
            assignable.insert(name, (topic.id, topics.subscribe(topic)));
        }
    }
    let metadata_hash = fingerprint(&assignable);
    if has_changed
        || draft.roster.group.as_ref().is_none_or(|group| group.metadata_hash != metadata_hash)
    {
        draft.add(Entry::Group(Some(ShareGroupValue {
            epoch: draft.roster.epoch() + 1,
            metadata_hash,
        })));
    }
    draft.add(Entry::Work(Some(topics.value())));
    let assignment_epoch = draft.roster.epoch();
    let is_due =
        draft.roster.target_epoch.as_ref().is_none_or(|it| it.assignment_epoch != assignment_epoch);
    if is_due {
        let targets = assignor::assign(&draft.roster, &assignable)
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
