//! The minimum interval between assignments in consumer groups, share groups and streams groups.
//!
//! An assignment visits the whole group, so one for each join would take quadratic time. A large
//! group therefore waits between two assignments, and the next one covers all changes since the
//! last (compare KIP-1263). Meanwhile its members move towards the old targets. The first heartbeat
//! after the wait computes the new ones, so no timer is needed. A member that has just joined is
//! told to send it then.

use std::time::Duration;

use crate::machine::Instant;

/// The size up to which a group never waits, and all its members move to each new epoch.
const SMALL_MEMBERS_MAX: usize = 32;
/// The wait for each member of a larger group. It gives the assignments of each group about the
/// same small share of a processor.
const WAIT_PER_MEMBER: Duration = Duration::from_millis(2);

/// Returns whether a group with this number of members is large.
pub(super) fn is_large(members: usize) -> bool {
    members > SMALL_MEMBERS_MAX
}

/// The time of a group's last assignment. It is soft state, so a new coordinator assigns at once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct AssignmentInterval(Option<Instant>);

impl AssignmentInterval {
    /// Returns the time until a group with this number of members may compute its targets, or
    /// `None` if it may now. It never waits longer than `interval`.
    pub(super) fn wait(self, now: Instant, members: usize, interval: Duration) -> Option<Duration> {
        let wait = WAIT_PER_MEMBER.saturating_mul(u32::try_from(members).unwrap_or(u32::MAX));
        let left = wait.min(interval).saturating_sub(now.since(self.0?));
        // Clients count whole milliseconds, and must not return too early.
        (is_large(members) && !left.is_zero()).then(|| left + Duration::from_millis(1))
    }

    /// Records that the group has computed its targets.
    pub(super) fn restart(&mut self, now: Instant) {
        self.0 = Some(now);
    }
}
