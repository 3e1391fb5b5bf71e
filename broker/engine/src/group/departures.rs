//! The members that have recently left a consumer group, and those of them that have joined again.
//!
//! The number of departures says nothing: a rolling restart causes as many as a rebalance loop. But
//! a process that has restarted has a new member id and a new connection. So a departure counts as
//! a *dropout* only if the same client turns out to be running still:
//!
//! - it joins again with its old member id (KIP-848), or on its old connection;
//! - it sends a heartbeat after the coordinator has removed it; or
//! - it has left because the application did not poll in time.
//!
//! This is soft state, and no decision of the coordinator depends on it. It is part of the group's
//! footprint.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use protocol::extension::{DepartureCause, Dropouts};

use super::consumer::JOIN_EPOCH;
use super::ids::{GroupId, MemberId};
use super::input::Request;
use super::machine::Coordinator;
use super::member::Member;
use super::messages::JoinGroup;
use super::records::Subscription;
use crate::machine::Instant;

/// The number of departures that a group keeps. One dropout among them is enough.
const DEPARTURES_MAX: usize = 32;
/// The length after which a client id or a reason is truncated, in bytes.
const TEXT_BYTES_MAX: usize = 128;
/// The memory of a history without its departures, and of the texts of one departure.
const HISTORY_BYTES: usize = 512;
const TEXTS_BYTES: usize = 3 * TEXT_BYTES_MAX;

/// The shortest time for which a departure is kept, and for which a series waits for its next one.
const RETAINED_MIN: Duration = Duration::from_secs(300);
/// The longest such time. Clients choose the timeout from which it follows.
const RETAINED_MAX: Duration = Duration::from_secs(3_600);
/// The shortest time without a dropout that ends a loop.
const QUIET_MIN: Duration = Duration::from_secs(60);
/// A loop has ended after this many times its longest pause.
const PAUSES_MAX: u32 = 3;

/// The recent departures from the groups of a coordinator.
#[derive(Debug, Default)]
pub(super) struct Departures(BTreeMap<GroupId, Box<History>>);

#[derive(Debug, Default)]
struct History {
    /// The last departure of each client, the oldest first.
    recent: VecDeque<Departure>,
    series: Option<Series>,
}

/// The end of a membership.
#[derive(Clone, Debug)]
pub(super) struct Departure {
    at: Instant,
    cause: DepartureCause,
    reason: Box<str>,
    /// A checksum of the member id, which may be long.
    member: u32,
    client_id: Box<str>,
    client_host: Arc<str>,
    /// The port of the member's connection, if it is known.
    client_port: Option<u16>,
    rebalance_timeout: Duration,
    /// The time at which the same client showed up again.
    returned_at: Option<Instant>,
}

/// Dropouts that have followed each other.
#[derive(Debug)]
struct Series {
    count: i32,
    began_at: Instant,
    longest_pause: Duration,
    last: Departure,
    /// The time at which the last one was recognized.
    counted_at: Instant,
}

impl Departure {
    /// Describes the departure of a member of a classic group.
    pub(super) fn of_classic(member: &Member, cause: DepartureCause, at: Instant) -> Self {
        Self {
            at,
            cause,
            reason: Box::default(),
            member: checksum(&member.id),
            client_id: truncated(&member.client_id),
            client_host: Arc::clone(&member.client_host),
            client_port: member.client_port,
            rebalance_timeout: member.rebalance_timeout,
            returned_at: None,
        }
    }

    /// Describes the departure of a member of a group of the consumer protocol.
    pub(super) fn of_consumer(
        id: &MemberId,
        member: &Subscription,
        cause: DepartureCause,
        at: Instant,
    ) -> Self {
        Self {
            at,
            cause,
            reason: Box::default(),
            member: checksum(id),
            client_id: truncated(&member.client_id),
            client_host: Arc::clone(&member.client_host),
            client_port: None,
            rebalance_timeout: member.rebalance_timeout,
            returned_at: None,
        }
    }

    /// Adds the reason with which the member has left (KIP-800).
    pub(super) fn with_reason(mut self, reason: Option<&str>) -> Self {
        self.reason = truncated(reason.unwrap_or_default());
        // Java says "consumer poll timeout has expired."
        if self.reason.contains("poll timeout") {
            self.cause = DepartureCause::PollTimeout;
        }
        self
    }

    fn is_of(&self, member: u32, host: &str, port: Option<u16>) -> bool {
        let has_same_connection =
            port.is_some() && self.client_port == port && *self.client_host == *host;
        self.member == member || has_same_connection
    }

    fn is_voluntary(&self) -> bool {
        matches!(self.cause, DepartureCause::Left | DepartureCause::PollTimeout)
    }

    /// Returns the time for which it is kept. Each iteration of a loop takes at least one
    /// `max.poll.interval.ms`.
    fn retention(&self) -> Duration {
        self.rebalance_timeout.saturating_mul(PAUSES_MAX).clamp(RETAINED_MIN, RETAINED_MAX)
    }

    fn has_expired(&self, now: Instant) -> bool {
        now.since(self.at) > self.retention()
    }
}

impl Departures {
    /// Records that a member is gone.
    pub(super) fn record(&mut self, group: &GroupId, mut departure: Departure) {
        let history = self.0.entry(group.clone()).or_default();
        let Departure { at, member, client_port, .. } = departure;
        history.recent.retain(|earlier| !earlier.has_expired(at));
        let is_same =
            |earlier: &Departure| earlier.is_of(member, &departure.client_host, client_port);
        let index = history.recent.iter().position(is_same);
        let earlier = index.and_then(|index| history.recent.remove(index));
        // librdkafka and the consumer protocol give no reason. A client that has left and come back
        // before, and now leaves after a whole poll interval, has most likely exceeded it.
        if let Some(earlier) = earlier
            && let Some(returned_at) = earlier.returned_at
            && earlier.is_voluntary()
            && departure.cause == DepartureCause::Left
            && departure.reason.is_empty()
            && at.since(returned_at) >= departure.rebalance_timeout
        {
            departure.cause = DepartureCause::PollTimeout;
        }
        if departure.cause == DepartureCause::PollTimeout {
            count_dropout(&mut history.series, &departure, at);
        }
        if history.recent.len() == DEPARTURES_MAX {
            history.recent.pop_front();
        }
        history.recent.push_back(departure);
    }

    /// Records the return of a client, if the request comes from one that has departed.
    pub(super) fn observe(&mut self, request: &Request, now: Instant) {
        match request {
            Request::JoinGroup(join) => self.observe_join(join, now),
            Request::ConsumerHeartbeat(join) if join.epoch == JOIN_EPOCH => {
                let member = checksum(&join.member_id);
                self.record_return(&join.group, now, |gone| gone.member == member);
            }
            Request::ConsumerHeartbeat(heartbeat) if heartbeat.epoch > JOIN_EPOCH => {
                self.observe_heartbeat(&heartbeat.group, &heartbeat.member_id, now);
            }
            Request::Heartbeat(heartbeat) => {
                self.observe_heartbeat(&heartbeat.group, &heartbeat.member_id, now);
            }
            _ => {}
        }
    }

    /// Like [`Self::observe`], for a join in the classic protocol.
    pub(super) fn observe_join(&mut self, join: &JoinGroup, now: Instant) {
        let member = checksum(&join.member_id);
        let is_sender =
            |gone: &Departure| gone.is_of(member, &join.client_host, Some(join.client_port));
        self.record_return(&join.group, now, is_sender);
    }

    fn observe_heartbeat(&mut self, group: &GroupId, member: &MemberId, now: Instant) {
        // A last heartbeat of a consumer that is closing may arrive after its request to leave.
        let is_sender = |gone: &Departure| !gone.is_voluntary() && gone.member == checksum(member);
        self.record_return(group, now, is_sender);
    }

    /// Records that the client of a departure is running.
    fn record_return(
        &mut self,
        group: &GroupId,
        now: Instant,
        is_sender: impl Fn(&Departure) -> bool,
    ) {
        let Some(history) = self.0.get_mut(group) else { return };
        for departure in &mut history.recent {
            if departure.returned_at.is_some() || departure.has_expired(now) {
                continue;
            }
            if is_sender(departure) {
                departure.returned_at = Some(now);
                if departure.cause != DepartureCause::PollTimeout {
                    count_dropout(&mut history.series, departure, now);
                } else if let Some(series) = &mut history.series
                    && series.last.member == departure.member
                {
                    series.last.returned_at = Some(now);
                }
            }
        }
    }

    /// Forgets a group that is deleted.
    pub(super) fn remove(&mut self, group: &GroupId) {
        self.0.remove(group);
    }

    /// Forgets the groups whose departures have all expired, and returns them.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<GroupId> {
        let mut expired = Vec::new();
        self.0.retain(|group, history| {
            let is_needed = history.recent.iter().any(|departure| !departure.has_expired(now));
            if !is_needed {
                expired.push(group.clone());
            }
            is_needed
        });
        expired
    }

    /// Returns the bytes that the history of a group takes, if it has one.
    pub(super) fn footprint(&self, group: &GroupId) -> Option<usize> {
        let history = self.0.get(group)?;
        // The series has a copy of one, and a queue keeps the capacity that it once needed.
        let slots = history.recent.capacity() * size_of::<Departure>();
        Some(HISTORY_BYTES + slots + (history.recent.len() + 1) * TEXTS_BYTES)
    }
}

/// Adds a dropout to the series of its group, or begins a new series.
fn count_dropout(series: &mut Option<Series>, departure: &Departure, now: Instant) {
    let Some(known) = series.as_mut().filter(|known| !known.last.has_expired(departure.at)) else {
        *series = Some(Series {
            count: 1,
            began_at: departure.at,
            longest_pause: Duration::ZERO,
            last: departure.clone(),
            counted_at: now,
        });
        return;
    };
    // One failure of the network or of a database makes many members drop out together. A loop is
    // a repetition, so only a departure after the last return counts. A member that stays away
    // must not hide the others for ever.
    let over_at = match known.last.returned_at {
        Some(returned_at) => returned_at,
        None => known.counted_at.after(known.last.rebalance_timeout),
    };
    if departure.at < over_at {
        return;
    }
    known.count = known.count.saturating_add(1);
    known.longest_pause = known.longest_pause.max(departure.at.since(known.last.at));
    known.last = departure.clone();
    known.counted_at = now;
}

impl Series {
    /// Returns whether the next dropout is overdue.
    fn has_ended(&self, now: Instant) -> bool {
        // The pace is unknown after the first one. Its consumer may still be busy with a batch,
        // and after its return it takes a whole poll interval to drop out again.
        if self.count == 1 {
            let quiet = self.last.rebalance_timeout.saturating_add(QUIET_MIN);
            let is_settled = self.last.returned_at.is_some_and(|at| now.since(at) > quiet);
            return is_settled || self.last.has_expired(now);
        }
        let quiet = self.longest_pause.saturating_mul(PAUSES_MAX).max(QUIET_MIN);
        self.last.has_expired(now) || now.since(self.counted_at) > quiet
    }
}

impl Coordinator {
    /// Returns the series of dropouts that have not ended, one for each group that has one.
    pub fn dropouts(&self, now: Instant) -> Vec<Dropouts> {
        let millis = |duration: Duration| duration.as_millis() as i64;
        let mut all = Vec::new();
        for (group, history) in &self.departures.0 {
            let Some(series) = &history.series else { continue };
            let last = &series.last;
            // A single timeout of a session is an accident, and explains nothing after the return.
            let is_accident = series.count == 1 && last.cause == DepartureCause::SessionTimeout;
            if is_accident || series.has_ended(now) {
                continue;
            }
            all.push(Dropouts {
                group: group.to_string(),
                count: series.count,
                span_ms: millis(now.since(series.began_at)),
                cause: last.cause.name().into(),
                reason: last.reason.to_string(),
                client_id: last.client_id.to_string(),
                address: last.client_host.trim_start_matches('/').into(),
                rebalance_timeout_ms: millis(last.rebalance_timeout),
            });
        }
        all
    }
}

fn checksum(member: &MemberId) -> u32 {
    crc32fast::hash(member.as_bytes())
}

fn truncated(text: &str) -> Box<str> {
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].into()
}
