//! A group id has one type. This module has the rules between the types, and those that share
//! groups and streams groups have in common.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use protocol::ErrorCode;

use super::ids::{GroupId, MemberId};
use super::input::Request;
use super::machine::Coordinator;
use super::records::Record;
use super::stored::StoredGroup;
use super::timers::Timer;
use crate::machine::fields::TEXT_BYTES_MAX;
use crate::machine::{ApiError, Now, Out};
use crate::metadata::Image;

/// The sender of a heartbeat, and the limits of its group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The group.
    pub group: GroupId,
    /// The member, which has chosen its own id.
    pub member: MemberId,
    /// The client id.
    pub client_id: Arc<str>,
    /// The address of the client.
    pub client_host: Arc<str>,
    /// The session timeout.
    pub session_timeout: Duration,
    /// The longest wait between two assignments.
    pub assignment_interval: Duration,
    /// The maximum number of members.
    pub size_max: usize,
    /// The cluster metadata.
    pub image: Arc<Image>,
}

impl Caller {
    /// Checks the ids, and the other strings that a record would store.
    pub(super) fn check<'a>(
        &self,
        texts: impl IntoIterator<Item = &'a str>,
    ) -> Result<(), ApiError> {
        let reason = match () {
            () if self.group.is_empty() => "The group id must not be empty.",
            () if self.member.is_empty() => "The member id must not be empty.",
            () if self.group.len().max(self.member.len()) > GroupId::LENGTH_MAX => {
                "An id is too long."
            }
            () if texts.into_iter().any(|text| text.len() > TEXT_BYTES_MAX) => {
                "A string is too long."
            }
            () => return Ok(()),
        };
        Err(ApiError::new(ErrorCode::InvalidRequest, reason))
    }

    /// Checks a member's epoch. `known` is its current and its previous one; the response with the
    /// current one may have been lost.
    pub(super) fn admit(
        &self,
        epoch: i32,
        known: Option<(i32, i32)>,
        members: usize,
    ) -> Result<(), ApiError> {
        let (code, reason) = match known {
            None if epoch != 0 => (
                ErrorCode::UnknownMemberId,
                format!("Unknown member {}: it must rejoin.", self.member),
            ),
            None if members >= self.size_max => (
                ErrorCode::GroupMaxSizeReached,
                format!("The group has reached its maximum size of {} members.", self.size_max),
            ),
            Some((current, previous))
                if epoch > 0 && epoch != current && (epoch != previous || epoch > current) =>
            {
                (
                    ErrorCode::FencedMemberEpoch,
                    format!(
                        "The member sent epoch {epoch}, but the current one is {current}. It must rejoin."
                    ),
                )
            }
            _ => return Ok(()),
        };
        Err(ApiError::new(code, reason))
    }
}

/// Returns a number that changes with the value. A new release may compute another one, which only
/// causes one more assignment.
pub(super) fn fingerprint(value: &impl Hash) -> i64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish().cast_signed()
}

/// Returns the error for a member of an unknown group. An empty group id has an error of its own.
pub(super) fn unknown_member_of(group: &GroupId) -> ErrorCode {
    if group.is_empty() { ErrorCode::InvalidGroupId } else { ErrorCode::UnknownMemberId }
}

pub(super) fn too_large() -> ApiError {
    ApiError::new(
        ErrorCode::InvalidRequest,
        "The subscription, the topology or the assignment is too large for a record.",
    )
}

pub(super) fn not_of_type(id: &GroupId, kind: &str) -> ApiError {
    ApiError::new(ErrorCode::GroupIdNotFound, format!("Group {id} is not a {kind} group."))
}

impl Coordinator {
    /// Refuses a request of the classic or the consumer protocol to a group of another type. An
    /// empty streams group is converted when a member joins, and keeps its offsets.
    pub(super) fn check_type(
        &self,
        request: &Request,
        out: &mut Out<Self>,
    ) -> Result<(), ErrorCode> {
        let Some((id, group)) = request.group().and_then(|id| Some((id, self.stored.group(id)?)))
        else {
            return Ok(());
        };
        let refusal = match request {
            Request::JoinGroup(_) => ErrorCode::InconsistentGroupProtocol,
            Request::ConsumerHeartbeat(_) => ErrorCode::GroupIdNotFound,
            Request::OffsetCommit(_)
            | Request::StageOffsets(_)
            | Request::OffsetFetch(_)
            | Request::OffsetDelete(_) => {
                return group.share().map_or(Ok(()), |_| Err(ErrorCode::GroupIdNotFound));
            }
            _ => return Ok(()),
        };
        if group.share().is_some()
            || group.streams().is_some_and(|streams| !streams.members.is_empty())
        {
            return Err(refusal);
        }
        for record in group.roster_tombstones(id) {
            out.record(record);
        }
        Ok(())
    }

    /// Gives the members of share groups and streams groups a full session timeout after a replay.
    pub(super) fn start_roster_timers(&mut self, now: Now) {
        for (id, group) in self.stored.groups() {
            let timeout = self.config.roster_session_timeouts[usize::from(group.share().is_none())];
            let share_members = group.share().into_iter().flat_map(|roster| roster.members.keys());
            for member in share_members
                .chain(group.streams().into_iter().flat_map(|roster| roster.members.keys()))
            {
                self.timers
                    .set(Timer::Session(id.clone(), member.clone()), now.instant.after(timeout));
            }
        }
    }

    /// Removes a member of a share group or a streams group. Returns whether there was one.
    pub(super) fn remove_from_roster(
        &mut self,
        id: &GroupId,
        member: &MemberId,
        reason: &str,
        out: &mut Out<Self>,
    ) -> bool {
        let Some(group) = self.stored.group(id) else { return false };
        let records: Vec<_> = match (group.share(), group.streams()) {
            (Some(share), _) if share.members.contains_key(member) => share
                .leave_entries(member)
                .map(|entry| Record::Share(id.clone(), entry.into()))
                .collect(),
            (_, Some(streams)) if streams.members.contains_key(member) => streams
                .leave_entries(member)
                .map(|entry| Record::Streams(id.clone(), entry.into()))
                .collect(),
            _ => return false,
        };
        tracing::info!(group = %id, %member, reason, "removing a member");
        for record in records {
            out.record(record);
        }
        self.timers.cancel(&Timer::Session(id.clone(), member.clone()));
        self.timers.cancel(&Timer::Revoke(id.clone(), member.clone()));
        if group.share().is_some_and(|share| share.members.len() == 1) {
            self.shares.remove(id);
        }
        self.invalidate_share_targets(id);
        self.forget_streams_member(id, member);
        self.generations += 1;
        true
    }
}

impl StoredGroup {
    /// Returns the share group. A Kafka release without share groups ignores their records, so a
    /// group of another type may have reused the id. The other group then takes precedence.
    pub fn share(&self) -> Option<&super::share::ShareGroup> {
        self.share.as_deref().filter(|_| {
            self.metadata.is_none() && self.consumer.is_none() && self.offsets.is_empty()
        })
    }

    /// Returns the streams group, by the same rule.
    pub fn streams(&self) -> Option<&super::streams::StreamsGroup> {
        self.streams.as_deref().filter(|_| self.metadata.is_none() && self.consumer.is_none())
    }

    /// Returns the topics that its members read, if it uses the consumer protocol or is a streams
    /// group.
    pub(super) fn subscribed_topics(&self) -> BTreeSet<&str> {
        let consumed = self.consumer.iter().flat_map(|group| group.subscriptions.topics());
        let streams = self.streams().filter(|group| !group.members.is_empty());
        let sources = streams.into_iter().flat_map(|group| group.readers().into_keys());
        consumed.map(|name| &**name).chain(sources).collect()
    }

    /// Returns the tombstones of its records as a share group or a streams group.
    pub(super) fn roster_tombstones(&self, id: &GroupId) -> impl Iterator<Item = Record> {
        let share = self
            .share
            .iter()
            .flat_map(|roster| roster.tombstones())
            .map(|entry| Record::Share(id.clone(), entry.into()));
        share.chain(
            self.streams
                .iter()
                .flat_map(|roster| roster.tombstones())
                .map(|entry| Record::Streams(id.clone(), entry.into())),
        )
    }
}
