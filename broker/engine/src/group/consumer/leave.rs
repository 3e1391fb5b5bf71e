//! Removes members of the consumer protocol that leave or time out.

use protocol::ErrorCode;
use protocol::extension::DepartureCause;

use super::STATIC_LEAVE_EPOCH;
use super::draft::Draft;
use super::heartbeat::no_such_group;
use crate::group::departures::Departure;
use crate::group::ids::{GroupId, MemberId};
use crate::group::machine::Coordinator;
use crate::group::messages::{ApiError, ConsumerHeartbeat, ConsumerHeartbeatReply};
use crate::group::records::{ConsumerEntry, MemberState};
use crate::group::timers::Timer;
use crate::machine::{Now, Out};

impl Coordinator {
    /// Gives every member a full session timeout after a replay, and a full rebalance timeout if it
    /// has to revoke partitions.
    pub(in crate::group) fn start_consumer_timers(&mut self, now: Now) {
        let groups =
            self.stored.groups().filter_map(|(id, group)| Some((id, group.consumer.as_deref()?)));
        for (id, group) in groups {
            for (member, subscription) in &group.members {
                let classic = subscription.classic.as_ref().map(|classic| classic.session_timeout);
                let session = classic.unwrap_or(self.config.consumer_session_timeout);
                let session = now.instant.after(session);
                self.timers.set(Timer::Session(id.clone(), member.clone()), session);
                if group.current(member).state == MemberState::Revoking {
                    let until = now.instant.after(subscription.rebalance_timeout);
                    self.timers.set(Timer::Revoke(id.clone(), member.clone()), until);
                }
            }
        }
    }

    pub(super) fn consumer_leaves(
        &mut self,
        now: Now,
        request: &ConsumerHeartbeat,
        out: &mut Out<Self>,
    ) -> Result<ConsumerHeartbeatReply, ApiError> {
        let id = &request.group;
        let member = &request.member_id;
        let group = self.stored.consumer_group(id).ok_or_else(|| no_such_group(id))?;
        let Some(known) = group.members.get(member) else {
            let holder = request.instance_id.as_ref().and_then(|instance| group.holder(instance));
            let error = match holder {
                Some(_) => ErrorCode::FencedInstanceId,
                None => ErrorCode::UnknownMemberId,
            };
            return Err(ApiError::new(error, format!("Unknown member {member}.")));
        };
        let departure = Departure::of_consumer(member, known, DepartureCause::Left, now.instant);
        self.departures.record(id, departure);
        if request.epoch == STATIC_LEAVE_EPOCH && known.instance_id.is_some() {
            // Its partitions are reserved until its session ends.
            let mut draft = Draft::of(group);
            let mut departed = draft.current(member);
            departed.epoch = STATIC_LEAVE_EPOCH;
            departed.state = MemberState::Stable;
            departed.revoking.clear();
            draft.add(ConsumerEntry::Current(member.clone(), Some(departed)));
            for record in draft.into_records(id) {
                out.record(record);
            }
            self.timers.cancel(&Timer::Revoke(id.clone(), member.clone()));
        } else {
            tracing::info!(group = %id, %member, "a member left the group");
            self.remove_consumers(id, std::slice::from_ref(member), out);
        }
        let member_id = member.clone();
        let epoch = request.epoch;
        Ok(ConsumerHeartbeatReply {
            member_id,
            epoch,
            assigned: None,
            stale_pattern: None,
            retry_in: None,
        })
    }

    /// Removes a member whose session has expired, or that has not revoked its partitions in time.
    /// Returns whether the member existed.
    pub(in crate::group) fn expire_consumer(
        &mut self,
        now: Now,
        id: &GroupId,
        member: &MemberId,
        cause: DepartureCause,
        out: &mut Out<Self>,
    ) -> bool {
        let group = self.stored.consumer_group(id);
        let Some(known) = group.and_then(|group| group.members.get(member)) else { return false };
        tracing::info!(group = %id, %member, reason = cause.name(), "removing a member");
        self.departures.record(id, Departure::of_consumer(member, known, cause, now.instant));
        self.remove_consumers(id, std::slice::from_ref(member), out);
        true
    }

    pub(super) fn remove_consumers(
        &mut self,
        id: &GroupId,
        members: &[MemberId],
        out: &mut Out<Self>,
    ) {
        for member in members {
            self.timers.cancel(&Timer::Session(id.clone(), member.clone()));
            self.timers.cancel(&Timer::Revoke(id.clone(), member.clone()));
        }
        let group = self.stored.consumer_group(id).expect("the group has these members");
        let mut draft = Draft::of(group);
        draft.remove(members);
        draft.bump_epoch(true, self.soft_state.get(id).map(|soft_state| &*soft_state.image));
        self.generations += 1;
        if draft.members.is_empty() {
            self.soft_state.remove(id);
        } else if let Some(soft_state) = self.soft_state.get_mut(id) {
            for member in members {
                soft_state.unconfirmed.remove(member);
            }
        }
        for record in draft.into_records(id) {
            out.record(record);
        }
    }
}
