//! The assignor `sticky`: spreads tasks evenly, and keeps each where its state is.
//!
//! A task with a state that should move stays with its owner until the new one has warmed it up. The warm-up is part of the stored
//! target, so a new coordinator continues it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use protocol::StrBytes;
use protocol::messages::streams::TaskOffset;

use super::heartbeat::StreamsSettings;
use super::{ACTIVE, Layout, Roles, STANDBY, StreamsGroup, StreamsMemory, Task, WARMUP, roles};
use crate::group::ids::MemberId;

/// The end offset of a changelog that a member has not read yet.
const UNKNOWN_OFFSET: i64 = i64::MAX;

struct Seat<'a> {
    id: &'a MemberId,
    process: &'a StrBytes,
    before: Roles,
    after: Roles,
}

impl StreamsMemory {
    /// Returns the number of changelog records that a member still has to restore for a task, if it has said so.
    pub(super) fn lag(&self, member: &MemberId, task: &Task) -> Option<i64> {
        let find = |all: &[TaskOffset]| {
            let place =
                |it: &TaskOffset| (&it.subtopology_id, it.partition).cmp(&(&task.0, task.1));
            Some(all[all.binary_search_by(place).ok()?].offset)
        };
        let [restored, ends] = self.offsets.get(member)?;
        let end = find(ends).filter(|end| *end != UNKNOWN_OFFSET)?;
        Some(end.saturating_sub(find(restored)?))
    }
}

/// Returns the target of each member. Members with an earlier topology get nothing. If `is_overdue`, warm-ups without a known lag end.
pub(super) fn assign(
    group: &StreamsGroup,
    layout: &Layout,
    memory: &StreamsMemory,
    settings: &StreamsSettings,
    is_overdue: bool,
) -> BTreeMap<MemberId, Roles> {
    let is_current = |epoch| group.work.as_ref().is_some_and(|topology| topology.epoch == epoch);
    let mut seats: Vec<_> =
        (group.members.iter().filter(|(_, member)| is_current(member.topology_epoch)))
            .map(|(id, member)| Seat {
                id,
                process: &member.process_id,
                before: group.targets.get(id).map(roles).unwrap_or_default(),
                after: Roles::default(),
            })
            .collect();
    let tasks = layout.all_tasks();
    if !seats.is_empty() {
        let owners: BTreeMap<Task, usize> = seats
            .iter()
            .enumerate()
            .flat_map(|(at, seat)| seat.before[ACTIVE].iter().map(move |task| (task.clone(), at)))
            .collect();
        let mut warmups = settings.warmups_max;
        for (task, to) in place_active(&mut seats, &tasks, memory) {
            let is_warm = memory
                .lag(seats[to].id, &task)
                .map_or(is_overdue && seats[to].before[WARMUP].contains(&task), |lag| {
                    lag <= settings.recovery_lag_max
                });
            // A member that reports no offsets would never count as warm.
            let can_warm_up = settings.warmups_max > 0
                && tasks[&task]
                && memory.offsets.contains_key(seats[to].id)
                && !is_warm;
            if let Some(from) = owners
                .get(&task)
                .copied()
                .filter(|from| can_warm_up && seats[*from].process != seats[to].process)
            {
                seats[to].after[ACTIVE].remove(&task);
                seats[to].after[WARMUP].extend((warmups > 0).then(|| task.clone()));
                warmups = warmups.saturating_sub(1);
                seats[from].after[ACTIVE].insert(task);
            }
        }
        let stateful = tasks.iter().filter(|(_, has_state)| **has_state);
        stateful.for_each(|(task, _)| place_standbys(&mut seats, task, settings.standbys));
    }
    let mut targets: BTreeMap<_, _> =
        group.members.keys().map(|id| (id.clone(), Roles::default())).collect();
    targets.extend(seats.into_iter().map(|seat| (seat.id.clone(), seat.after)));
    targets
}

/// Gives each task to a member, so that their numbers differ by at most one. Returns the tasks with a new owner, those first that it has
/// begun to warm up.
fn place_active(
    seats: &mut [Seat<'_>],
    tasks: &BTreeMap<Task, bool>,
    memory: &StreamsMemory,
) -> Vec<(Task, usize)> {
    let (least, mut extra) = (tasks.len() / seats.len(), tasks.len() % seats.len());
    let warming: BTreeSet<Task> =
        seats.iter().flat_map(|seat| seat.before[WARMUP].clone()).collect();
    let mut free: BTreeSet<&Task> = tasks.keys().collect();
    for seat in seats.iter_mut() {
        let mut own = Vec::from_iter(seat.before[ACTIVE].iter().filter(|task| free.contains(task)));
        // Sorting by partition keeps a part of each subtopology.
        own.sort_by_key(|task| (warming.contains(*task), task.1));
        own.truncate(least + usize::from(extra > 0));
        extra -= usize::from(own.len() > least);
        own.iter().for_each(|task| _ = free.remove(*task));
        seat.after[ACTIVE].extend(own.into_iter().cloned());
    }
    let mut free = Vec::from_iter(free);
    free.sort_by_key(|task| (!warming.contains(*task), !tasks[*task]));
    let mut place = |task: &Task| {
        let has_room = |at: &usize| seats[*at].after[ACTIVE].len() < least + usize::from(extra > 0);
        let nearness = |at: &usize| {
            let (seat, lag) = (&seats[*at], memory.lag(seats[*at].id, task));
            let [_, has_standby, has_warmup] =
                seat.before.each_ref().map(|tasks| tasks.contains(task));
            (Reverse((has_warmup, has_standby)), lag.unwrap_or(i64::MAX), seat.after[ACTIVE].len())
        };
        let at = (0..seats.len())
            .filter(has_room)
            .min_by_key(nearness)
            .expect("the shares add up to all tasks");
        seats[at].after[ACTIVE].insert(task.clone());
        extra -= usize::from(seats[at].after[ACTIVE].len() > least);
        (task.clone(), at)
    };
    free.into_iter().map(&mut place).collect()
}

/// Places the standbys of a task in processes that do not have it, preferably with members that had it.
fn place_standbys(seats: &mut [Seat<'_>], task: &Task, count: usize) {
    let has = |roles: &Roles| roles.iter().any(|tasks| tasks.contains(task));
    for _ in 0..count {
        let taken = BTreeSet::from_iter(
            seats.iter().filter(|seat| has(&seat.after)).map(|seat| seat.process),
        );
        let free = seats.iter_mut().filter(|seat| !taken.contains(seat.process));
        let best = free.min_by_key(|seat| {
            (!has(&seat.before), seat.after.iter().map(BTreeSet::len).sum::<usize>())
        });
        best.into_iter().for_each(|seat| _ = seat.after[STANDBY].insert(task.clone()));
    }
}
