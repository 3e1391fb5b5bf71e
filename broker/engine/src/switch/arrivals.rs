//! Arrivals: the groups whose coordinator has just moved, while their members still own partitions from the old one.
//!
//! Membership does not move. A member that learned this from the new coordinator would give up its partitions without committing, and
//! their records would be processed twice. So the group stays empty at first: its members are asked to release their partitions, their
//! commits are accepted as commits from outside the group, and joins are delayed until all members have released their partitions.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use protocol::link::MovingGroup;

use crate::machine::Instant;

/// The maximum time for which a group waits for its members. It is twice the longest heartbeat interval that Kafka allows by default.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// The time for which members keep their partitions after a switch is announced. The switch starts new leader epochs, and a Java
/// consumer omits a partition from its commits while it validates its position in a new epoch.
const VALIDATION_TIME: Duration = Duration::from_secs(5);

/// The groups that are arriving, or will arrive if the switch in progress succeeds.
#[derive(Debug, Default)]
pub struct Arrivals(BTreeMap<String, ArrivingGroup>);

/// A group that waits for its members to release their partitions.
#[derive(Debug)]
pub struct ArrivingGroup {
    /// True if it moves to the source, false if it moves here, and `None` once it has left its old coordinator for good.
    to_source: Option<bool>,
    /// The time from which members are asked to release their partitions.
    revokes_from: Instant,
    deadline: Instant,
    /// The member ids, each with true until the member has released its partitions.
    members: BTreeMap<String, bool>,
    /// The empty assignments of the cooperative members that have rejoined, in the format of their assignors.
    pub assignments: BTreeMap<String, Bytes>,
}

impl Arrivals {
    /// Replaces the groups of an earlier switch. Those that are still arriving continue, on whichever side they end up.
    pub fn announce(&mut self, groups: Vec<MovingGroup>, to_source: bool, now: Instant) {
        self.0.retain(|_, group| group.is_arriving(!to_source, now));
        let revokes_from = now.after(VALIDATION_TIME);
        for group in self.0.values_mut() {
            (group.to_source, group.revokes_from) = (None, revokes_from);
        }
        for MovingGroup { id, members } in groups {
            let group = ArrivingGroup {
                to_source: Some(to_source),
                revokes_from,
                deadline: now.after(WAIT_MAX),
                members: members.into_iter().collect(),
                assignments: BTreeMap::new(),
            };
            self.0.insert(id, group);
        }
    }

    /// Returns whether no group is expected.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a group if it is arriving at the side that coordinates it now.
    pub fn get(
        &mut self,
        id: &str,
        is_at_source: bool,
        now: Instant,
    ) -> Option<&mut ArrivingGroup> {
        // The deadlines are at most one switch apart.
        if self.0.values().all(|group| now >= group.deadline) {
            self.0.clear();
        }
        self.0.get_mut(id).filter(|group| group.is_arriving(is_at_source, now))
    }
}

impl ArrivingGroup {
    /// Returns whether the old coordinator knew this member.
    pub fn has(&self, member: &str) -> bool {
        self.members.contains_key(member)
    }

    /// Returns whether it is time to ask the members to release their partitions.
    pub fn revokes(&self, now: Instant) -> bool {
        now >= self.revokes_from
    }

    /// Records that a member owns no partitions any more.
    pub fn release(&mut self, member: &str) {
        if let Some(owns) = self.members.get_mut(member) {
            *owns = false;
        }
    }

    /// Returns whether all members have released their partitions.
    pub fn is_released(&self) -> bool {
        !self.members.values().any(|owns| *owns)
    }

    fn is_arriving(&self, is_at_source: bool, now: Instant) -> bool {
        self.to_source.is_none_or(|to_source| to_source == is_at_source)
            && now < self.deadline
            && !self.is_released()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Instant = Instant(Duration::ZERO);

    fn moving_here() -> Arrivals {
        let members = vec![("a".into(), true), ("b".into(), true), ("idle".into(), false)];
        let mut arrivals = Arrivals::default();
        arrivals.announce(vec![MovingGroup { id: "g".into(), members }], false, START);
        arrivals
    }

    #[test]
    fn a_group_arrives_from_the_switch_until_its_last_owner_has_released() {
        let mut arrivals = moving_here();
        assert!(arrivals.get("g", true, START).is_none(), "the switch has not been committed");
        for member in ["a", "b"] {
            arrivals.get("g", false, START).expect("a member owns partitions").release(member);
        }
        assert!(arrivals.get("g", false, START).is_none());
    }

    #[test]
    fn members_keep_their_partitions_for_a_while_after_each_switch() {
        let (mut arrivals, later) = (moving_here(), START.after(VALIDATION_TIME));
        let group = arrivals.get("g", false, START).expect("the group is arriving");
        assert_eq!([group.revokes(START), group.revokes(later)], [false, true]);
        arrivals.announce(Vec::new(), true, later);
        assert!(!arrivals.get("g", true, later).expect("it is still arriving").revokes(later));
    }

    #[test]
    fn a_silent_member_delays_its_group_for_a_limited_time() {
        let mut arrivals = moving_here();
        assert!(arrivals.get("g", false, START.after(WAIT_MAX)).is_none());
        assert!(arrivals.is_empty());
    }

    #[test]
    fn a_group_continues_to_arrive_if_the_switch_is_reversed_at_once() {
        let mut arrivals = moving_here();
        arrivals.announce(Vec::new(), true, START);
        assert!(arrivals.get("g", false, START).is_some());
        assert!(arrivals.get("g", true, START).is_some());
    }

    #[test]
    fn the_groups_of_a_failed_switch_are_forgotten_by_the_next() {
        let mut arrivals = moving_here();
        arrivals.announce(Vec::new(), false, START);
        assert!(arrivals.is_empty());
    }
}
