//! The assignor `sticky` (KIP-1071): spreads tasks evenly, and keeps each where its state is.
//!
//! A task with a state that should move stays with its owner until the new one has warmed it up.
//! The warm-up is part of the stored target, so a new coordinator continues it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use protocol::StrBytes;
use protocol::messages::streams::TaskOffset;

use super::heartbeat::StreamsSettings;
use super::loads::Loads;
use super::soft_state::TaskOffsets;
use super::{ACTIVE, Layout, Roles, STANDBY, StreamsGroup, Task, WARMUP, roles};
use crate::group::ids::MemberId;
use crate::group::overlay::Overlay;

/// The end offset of a changelog that a member has not read yet.
const UNKNOWN_OFFSET: i64 = i64::MAX;

struct MemberState<'a> {
    id: &'a MemberId,
    process: &'a StrBytes,
    /// The changelog offsets that the member has restored, and their ends.
    offsets: Option<&'a TaskOffsets>,
    before: Roles,
    after: Roles,
}

impl MemberState<'_> {
    fn lag(&self, task: &Task) -> Option<i64> {
        lag(self.offsets?, task)
    }
}

/// Returns the number of changelog records that a member still has to restore for a task, if it has
/// reported its offsets.
pub(super) fn lag([restored, ends]: &TaskOffsets, task: &Task) -> Option<i64> {
    let find = |all: &[TaskOffset]| {
        let compare = |offset: &TaskOffset| {
            (&offset.subtopology_id, offset.partition).cmp(&(&task.0, task.1))
        };
        Some(all[all.binary_search_by(compare).ok()?].offset)
    };
    let end = find(ends).filter(|end| *end != UNKNOWN_OFFSET)?;
    Some(end.saturating_sub(find(restored)?))
}

/// Returns the target of each member. Members with an earlier topology get nothing. If
/// `is_overdue`, warm-ups without a known lag end.
pub(super) fn assign(
    group: &StreamsGroup,
    layout: &Layout,
    offsets: &Overlay<'_, TaskOffsets>,
    settings: &StreamsSettings,
    is_overdue: bool,
) -> BTreeMap<MemberId, Roles> {
    let is_current = |epoch| {
        group.partitions_or_topology.as_ref().is_some_and(|topology| topology.epoch == epoch)
    };
    let mut member_states: Vec<_> =
        (group.members.iter().filter(|(_, member)| is_current(member.topology_epoch)))
            .map(|(id, member)| MemberState {
                id,
                process: &member.process_id,
                offsets: offsets.get(id),
                before: group.targets.get(id).map(roles).unwrap_or_default(),
                after: Roles::default(),
            })
            .collect();
    let tasks = layout.all_tasks();
    if !member_states.is_empty() {
        let owners: BTreeMap<Task, usize> = member_states
            .iter()
            .enumerate()
            .flat_map(|(at, member_state)| {
                member_state.before[ACTIVE].iter().map(move |task| (task.clone(), at))
            })
            .collect();
        let processes = loads(&member_states);
        let mut warmups = settings.warmups_max;
        for (task, to) in place_active(&mut member_states, &tasks) {
            let is_warm = member_states[to]
                .lag(&task)
                .map_or(is_overdue && member_states[to].before[WARMUP].contains(&task), |lag| {
                    lag <= settings.recovery_lag_max
                });
            // A member that reports no offsets would never count as warm.
            let can_warm_up = settings.warmups_max > 0
                && tasks[&task]
                && member_states[to].offsets.is_some()
                && !is_warm;
            if let Some(from) = owners
                .get(&task)
                .copied()
                .filter(|from| can_warm_up && processes.process(*from) != processes.process(to))
            {
                member_states[to].after[ACTIVE].remove(&task);
                if warmups > 0 {
                    member_states[to].after[WARMUP].insert(task.clone());
                }
                warmups = warmups.saturating_sub(1);
                member_states[from].after[ACTIVE].insert(task);
            }
        }
        let stateful = tasks.iter().filter(|(_, has_state)| **has_state);
        place_standbys(&mut member_states, stateful.map(|(task, _)| task), settings.standbys);
    }
    let mut targets: BTreeMap<_, _> =
        group.members.keys().map(|id| (id.clone(), Roles::default())).collect();
    targets.extend(
        member_states.into_iter().map(|member_state| (member_state.id.clone(), member_state.after)),
    );
    targets
}

/// Gives each task to a member, so that their numbers differ by at most one. Returns the tasks with
/// a new owner, starting with those that it has begun to warm up.
fn place_active(
    member_states: &mut [MemberState<'_>],
    tasks: &BTreeMap<Task, bool>,
) -> Vec<(Task, usize)> {
    let least = tasks.len() / member_states.len();
    let mut extra = tasks.len() % member_states.len();
    let warming: BTreeSet<Task> =
        member_states.iter().flat_map(|member_state| member_state.before[WARMUP].clone()).collect();
    let mut free: BTreeSet<&Task> = tasks.keys().collect();
    for member_state in member_states.iter_mut() {
        let mut own =
            Vec::from_iter(member_state.before[ACTIVE].iter().filter(|task| free.contains(task)));
        // Sorting by partition keeps a part of each subtopology.
        own.sort_by_key(|task| (warming.contains(*task), task.1));
        own.truncate(least + usize::from(extra > 0));
        extra -= usize::from(own.len() > least);
        for task in own.iter() {
            _ = free.remove(*task);
        }
        member_state.after[ACTIVE].extend(own.into_iter().cloned());
    }
    let mut free = Vec::from_iter(free);
    free.sort_by_key(|task| (!warming.contains(*task), !tasks[*task]));
    let with_state = holders(member_states, |member_state| {
        let restored = member_state.offsets.into_iter().flat_map(|[restored, _]| restored);
        let restored = restored.map(|offset| (offset.subtopology_id.clone(), offset.partition));
        member_state.before.iter().flatten().cloned().chain(restored).collect()
    });
    let mut loads = loads(member_states);
    let mut place = |task: &Task| {
        let has_capacity = |at: &usize| loads.load(*at) < least + usize::from(extra > 0);
        let cost = |at: &usize| {
            let member_state = &member_states[*at];
            let lag = member_states[*at].lag(task);
            let [_, has_standby, has_warmup] =
                member_state.before.each_ref().map(|tasks| tasks.contains(task));
            (Reverse((has_warmup, has_standby)), lag.unwrap_or(i64::MAX), loads.load(*at), *at)
        };
        let at = (with_state.get(task).into_iter().flatten().copied())
            .chain(loads.lightest(&BTreeSet::new()))
            .filter(has_capacity)
            .min_by_key(cost)
            .expect("the shares add up to all tasks");
        member_states[at].after[ACTIVE].insert(task.clone());
        loads.add(at);
        extra -= usize::from(loads.load(at) > least);
        (task.clone(), at)
    };
    free.into_iter().map(&mut place).collect()
}

/// Places the standbys of each task in processes that do not have it, preferably with members that
/// had it.
fn place_standbys<'a>(
    member_states: &mut [MemberState<'_>],
    tasks: impl Iterator<Item = &'a Task>,
    count: usize,
) {
    let had = holders(member_states, |member_state| {
        member_state.before.iter().flatten().cloned().collect()
    });
    let have = holders(member_states, |member_state| {
        member_state.after.iter().flatten().cloned().collect()
    });
    let mut loads = loads(member_states);
    for task in tasks {
        let mut taken = BTreeSet::from_iter(have[task].iter().map(|at| loads.process(*at)));
        for _ in 0..count {
            let former = had.get(task).into_iter().flatten().copied();
            let former = former.filter(|at| !taken.contains(&loads.process(*at)));
            let best = former.min_by_key(|at| loads.load(*at)).or_else(|| loads.lightest(&taken));
            let Some(at) = best else { break };
            member_states[at].after[STANDBY].insert(task.clone());
            taken.insert(loads.process(at));
            loads.add(at);
        }
    }
}

/// Returns the members that `tasks` lists each task for, in ascending order.
fn holders(
    member_states: &[MemberState<'_>],
    tasks: impl Fn(&MemberState<'_>) -> Vec<Task>,
) -> BTreeMap<Task, Vec<usize>> {
    let mut holders = BTreeMap::<_, Vec<_>>::new();
    for (at, member_state) in member_states.iter().enumerate() {
        for task in tasks(member_state) {
            holders.entry(task).or_default().push(at);
        }
    }
    holders
}

fn loads(member_states: &[MemberState<'_>]) -> Loads {
    Loads::new(member_states.iter().map(|member_state| {
        (member_state.process, member_state.after.iter().map(BTreeSet::len).sum())
    }))
}

#[cfg(test)]
mod tests {
    use protocol::coordinator::queues::StreamsMemberValue;
    use protocol::fields::text;

    use super::*;

    /// Regression: each task visited each member, which takes many minutes at this size.
    #[test]
    fn a_huge_group_is_balanced_and_has_its_standbys_in_other_processes() {
        let mut group =
            StreamsGroup { partitions_or_topology: Some(Default::default()), ..Default::default() };
        for number in 0..10_000 {
            let process_id = text(if number % 2 == 0 { "even" } else { "odd" });
            let member = StreamsMemberValue { process_id, ..Default::default() };
            group.members.insert(MemberId::new(&number.to_string()), member.into());
        }
        let layout = Layout { tasks: [(text("0"), (50_000, true))].into(), ..Layout::default() };
        let settings = StreamsSettings { standbys: 2, ..StreamsSettings::default() };
        let targets = assign(&group, &layout, &Overlay::of(None), &settings, false);
        assert!(targets.values().all(|roles| roles.each_ref().map(BTreeSet::len) == [5, 5, 0]));
    }
}
