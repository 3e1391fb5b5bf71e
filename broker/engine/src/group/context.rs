//! The context that the coordinator passes to a classic group with each input.

use std::time::Duration;

use protocol::ids::TimestampMs;

use super::config::GroupConfig;
use super::departures::Departures;
use super::ids::{GroupId, MemberId};
use super::input::{Output, Reply};
use super::records::Record;
use super::timers::{Timer, Timers};
use crate::machine::{Effects, Instant, Now, Ticket};

/// Everything that a group may read or use while the coordinator handles one input.
pub(super) struct Context<'a> {
    pub(super) now: Now,
    pub(super) config: &'a GroupConfig,
    pub(super) timers: &'a mut Timers,
    pub(super) departures: &'a mut Departures,
    pub(super) out: &'a mut Effects<Record, Output>,
    /// The number of generations that were started, in all groups.
    pub(super) generations: &'a mut u64,
}

impl Context<'_> {
    /// The wall clock, for timestamps in records.
    pub(super) fn wall(&self) -> TimestampMs {
        self.now.wall
    }

    /// Returns the instant that is `wait` from now.
    pub(super) fn after(&self, wait: Duration) -> Instant {
        self.now.instant.after(wait)
    }

    /// Writes a record.
    pub(super) fn record(&mut self, record: Record) {
        self.out.record(record);
    }

    /// Sends a reply that does not depend on durable state, such as an error.
    pub(super) fn reply_now(&mut self, ticket: Ticket, reply: Reply) {
        self.out.now(Output { ticket, reply });
    }

    /// Sends a reply that clients may rely on, once everything that it depends on is committed.
    pub(super) fn reply_when_committed(&mut self, ticket: Ticket, reply: Reply) {
        self.out.commit_then(Output { ticket, reply });
    }

    /// Restarts a member's session, which ends `wait` from now.
    pub(super) fn set_session_timer(&mut self, group: &GroupId, member: &MemberId, wait: Duration) {
        let deadline = self.after(wait);
        self.timers.set(Timer::Session(group.clone(), member.clone()), deadline);
    }

    /// Stops the session timer of a member that is gone.
    pub(super) fn cancel_session_timer(&mut self, group: &GroupId, member: &MemberId) {
        self.timers.cancel(&Timer::Session(group.clone(), member.clone()));
    }
}
