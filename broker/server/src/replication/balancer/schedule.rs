//! The schedule of automatic balancing: decides when to look for an imbalance, and when to act on
//! it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine::machine::Instant;
use protocol::ids::NodeId;

/// The number of intervals in the cooldown after a plan.
const COOLDOWN_INTERVALS: u32 = 30;

/// The number of checks in a row that must find the same broker overloaded. At the default
/// interval, they take longer than a burst stays in the measured traffic.
const OVERLOAD_CHECKS: u32 = 15;

/// Lets a plan start only if two checks in a row have found an imbalance, and not soon after the
/// previous plan. `T` identifies a target for replicas: a broker or a log dir.
#[derive(Debug)]
pub(super) struct BalanceSchedule<T> {
    checked_at: Option<Instant>,
    /// The targets at the last check. A change ends the cooldown, so that a new broker or disk is
    /// filled promptly.
    targets: Vec<T>,
    was_imbalanced: bool,
    cooldown_since: Option<Instant>,
}

impl<T> Default for BalanceSchedule<T> {
    fn default() -> Self {
        Self { checked_at: None, targets: Vec::new(), was_imbalanced: false, cooldown_since: None }
    }
}

impl<T: PartialEq> BalanceSchedule<T> {
    /// Returns whether a check is due. If so, the next one is due after `interval`.
    pub(super) fn begin_check(&mut self, now: Instant, interval: Duration) -> bool {
        let is_due = self.checked_at.is_none_or(|at| now.since(at) >= interval);
        if is_due {
            self.checked_at = Some(now);
            self.cooldown_since
                .take_if(|at| now.since(*at) >= interval.saturating_mul(COOLDOWN_INTERVALS));
        }
        is_due
    }

    /// Records the result of a check, and returns whether to start a plan.
    pub(super) fn end_check(&mut self, targets: Vec<T>, is_imbalanced: bool) -> bool {
        if targets != self.targets {
            self.targets = targets;
            self.was_imbalanced = false;
            self.cooldown_since = None;
        }
        let is_imbalanced = is_imbalanced && self.cooldown_since.is_none();
        std::mem::replace(&mut self.was_imbalanced, is_imbalanced) && is_imbalanced
    }

    /// Returns the targets at the last check.
    pub(super) fn targets(&self) -> &[T] {
        &self.targets
    }

    /// Begins a cooldown.
    pub(super) fn start_cooldown(&mut self, now: Instant) {
        self.was_imbalanced = false;
        self.cooldown_since = Some(now);
    }
}

/// The number of checks in a row in which each broker has had too much traffic.
#[derive(Debug, Default)]
pub(super) struct Overloads(BTreeMap<NodeId, u32>);

impl Overloads {
    /// Records the result of a check, and returns whether an overload has lasted long enough to act
    /// on it.
    pub(super) fn record(&mut self, overloaded: BTreeSet<NodeId>) -> bool {
        let checks = |id| (id, self.0.get(&id).map_or(1, |checks| checks.saturating_add(1)));
        self.0 = overloaded.into_iter().map(checks).collect();
        self.0.values().any(|checks| *checks >= OVERLOAD_CHECKS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traffic_that_moves_between_brokers_is_not_a_lasting_overload() {
        let mut overloads = Overloads::default();
        let mut record = |id| overloads.record(BTreeSet::from([NodeId(id)]));
        assert!(!(0..100).any(|check| record(check / 14 % 2)));
        assert_eq!((1..100).find(|_| record(7)), Some(15));
    }

    #[test]
    fn a_plan_needs_a_lasting_imbalance_and_a_cooldown_unless_the_targets_change() {
        let at = |minutes: u64| Instant(Duration::from_secs(60 * minutes));
        let mut schedule = BalanceSchedule::default();
        let mut starts = |minute, targets: u8, is_imbalanced| {
            let starts = schedule.begin_check(at(minute), Duration::from_secs(60))
                && schedule.end_check((0..targets).collect(), is_imbalanced);
            if starts {
                schedule.start_cooldown(at(minute));
            }
            starts
        };
        assert!(!starts(0, 3, true) && !starts(1, 3, false) && !starts(2, 3, true));
        assert!(!starts(2, 3, true), "the next check is not due yet");
        assert!(starts(3, 3, true));
        assert_eq!((4..40).find(|minute| starts(*minute, 3, true)), Some(34));
        assert_eq!((35..40).find(|minute| starts(*minute, 4, true)), Some(36));
    }
}
