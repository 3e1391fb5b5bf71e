//! Samples the lag of groups in the background, with a fixed budget for each tick.
//!
//! The groups are sampled round-robin. Those without members or commits have a small budget of
//! their own, so that any number of them costs little, and does not delay the others.

use std::sync::Arc;
use std::time::Duration;

use engine::group::{GroupId, ListedGroup};

use super::Coordinators;
use super::positions::{self, Group};

/// The number of offsets of active groups that a tick samples, on average.
const ACTIVE_OFFSETS: usize = 5_000;
/// The same for idle groups. Their leaders read a few kilobytes for each.
const IDLE_OFFSETS: usize = 64;
/// The number of groups that a tick lists, on average. More groups are listed less often.
const LISTED_GROUPS: usize = 1_000;
/// The number of steps in which a budget is spent, because the size of a group is known only after
/// it was described.
const STEPS: usize = 8;

/// Chooses the groups of each sample.
#[derive(Debug, Default)]
pub struct LagSampler {
    ticks_until_listing: usize,
    active: RoundRobin,
    idle: RoundRobin,
}

/// A list of groups, and the round-robin position in it.
#[derive(Debug, Default)]
struct RoundRobin {
    /// Sorted by id.
    groups: Vec<ListedGroup>,
    /// The group that was sampled last.
    last: Option<GroupId>,
    /// The number of offsets by which earlier ticks have exceeded their budgets.
    overrun: usize,
}

impl LagSampler {
    /// Like [`Coordinators::groups_with_lag`], for the next groups in round-robin order.
    pub async fn tick(&mut self, coordinators: &Arc<Coordinators>, wait: Duration) -> Vec<Group> {
        if self.ticks_until_listing == 0 {
            self.list(coordinators).await;
        } else {
            self.ticks_until_listing -= 1;
        }
        let describe = |listed: Vec<ListedGroup>| positions::describe(coordinators, listed);
        let mut groups = self.active.take(ACTIVE_OFFSETS, describe).await;
        groups.extend(self.idle.take(IDLE_OFFSETS, describe).await);
        coordinators.add_lag(&mut groups, wait).await;
        groups
    }

    async fn list(&mut self, coordinators: &Coordinators) {
        let listed = coordinators.list_sampled_groups().await;
        self.ticks_until_listing = listed.len() / LISTED_GROUPS;
        let now = coordinators.node.wall_time().get();
        let backlogs = coordinators.backlogs.lock();
        (self.active.groups, self.idle.groups) =
            listed.into_iter().partition(|group| backlogs.is_active(group, now));
    }
}

impl RoundRobin {
    /// Describes the next groups until the budget is spent, but none of them twice.
    async fn take<F: Future<Output = Vec<Group>>>(
        &mut self,
        budget: usize,
        describe: impl Fn(Vec<ListedGroup>) -> F,
    ) -> Vec<Group> {
        let last = self.last.as_ref();
        let first = self.groups.partition_point(|listed| Some(&listed.group) <= last);
        let mut next = first;
        let end = first + self.groups.len();
        let mut groups = Vec::new();
        while next < end && self.overrun < budget {
            let positions = next..end.min(next + budget / STEPS);
            next = positions.end;
            let listed =
                Vec::from_iter(positions.map(|at| self.groups[at % self.groups.len()].clone()));
            self.last = listed.last().map(|listed| listed.group.clone());
            let asked = listed.len();
            let described = describe(listed).await;
            self.overrun += asked.max(described.iter().map(|group| group.positions.len()).sum());
            groups.extend(described);
        }
        self.overrun = self.overrun.saturating_sub(budget);
        groups
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use futures::{FutureExt, future};
    use protocol::ids::{Offset, PartitionIndex, TopicName};

    use super::*;
    use crate::coordinators::positions::Position;

    fn rotation(count: usize) -> RoundRobin {
        let listed = |number| ListedGroup {
            group: GroupId::new(&format!("{number:05}")),
            protocol_type: "".into(),
            state: "Empty",
            kind: "classic",
        };
        RoundRobin { groups: (0..count).map(listed).collect(), ..RoundRobin::default() }
    }

    /// Returns the groups of one tick, if each has offsets in this number of partitions.
    fn tick(rotation: &mut RoundRobin, partitions: i32) -> Vec<GroupId> {
        let topic = TopicName::new("logs").expect("a name");
        let position = |index| Position::new(topic.clone(), PartitionIndex(index), Offset::ZERO);
        let group = |listed: ListedGroup| Group {
            id: listed.group,
            kind: listed.kind,
            state: listed.state,
            members: 0,
            dropouts: 0,
            positions: (0..partitions).map(position).collect(),
            has_all_positions: true,
            assigned_topics: BTreeSet::new(),
            backlogs: Vec::new(),
        };
        let describe = |all: Vec<ListedGroup>| future::ready(all.into_iter().map(group).collect());
        let groups = rotation.take(IDLE_OFFSETS, describe).now_or_never();
        groups.expect("nothing waits").into_iter().map(|group| group.id).collect()
    }

    #[test]
    fn few_groups_are_sampled_once_in_each_tick() {
        let mut rotation = rotation(11);
        assert_eq!([(); 3].map(|()| tick(&mut rotation, 3).len()), [11; 3]);
    }

    #[test]
    fn many_groups_rotate_within_the_budget() {
        for partitions in [1, 64] {
            let mut rotation = rotation(960);
            let ticks = 960 * partitions as usize / IDLE_OFFSETS;
            let sampled = Vec::from_iter((0..ticks).flat_map(|_| tick(&mut rotation, partitions)));
            assert_eq!((sampled.len(), BTreeSet::from_iter(&sampled).len()), (960, 960));
        }
    }
}
