//! Moves a member one step towards its target. An active task has one owner, and no process has a
//! task twice, in any role.

use std::collections::BTreeMap;

use protocol::coordinator::queues::{OwnedTasks, StreamsCurrentValue};
use protocol::messages::streams::Assignment;

use super::{ACTIVE, Roles, STABLE, Streams, Task, UNRELEASED, UNREVOKED, roles, task_ids};
use crate::group::ids::MemberId;
use crate::group::member_epoch;
use crate::group::roster::Draft;

/// Returns the tasks that a member is to keep, and those that it has to revoke.
pub(super) fn owned(current: &StreamsCurrentValue) -> [Roles; 2] {
    let set = |all: &Vec<OwnedTasks>| {
        all.iter()
            .flat_map(|tasks| {
                tasks.partitions.iter().map(|index| (tasks.subtopology_id.clone(), *index))
            })
            .collect()
    };
    [
        [&current.active_tasks, &current.standby_tasks, &current.warmup_tasks].map(set),
        [
            &current.active_tasks_pending_revocation,
            &current.standby_tasks_pending_revocation,
            &current.warmup_tasks_pending_revocation,
        ]
        .map(set),
    ]
}

/// Returns the epoch since which a member has had each of its active tasks.
pub(super) fn owned_since(current: &StreamsCurrentValue) -> BTreeMap<Task, i32> {
    let all = current.active_tasks.iter().chain(&current.active_tasks_pending_revocation);
    all.flat_map(|listed| {
        let epochs = listed.assignment_epochs.iter().flatten().copied();
        let tasks = listed.partitions.iter().map(|index| (listed.subtopology_id.clone(), *index));
        tasks.zip(epochs.chain(std::iter::repeat(current.member_epoch)))
    })
    .collect()
}

/// Returns whether a member needs no step, even if its epoch is older than the assignment epoch.
/// `members` is the size of its group.
pub(super) fn keeps_epoch(
    current: &StreamsCurrentValue,
    target: Option<&Assignment>,
    members: usize,
) -> bool {
    member_epoch::may_keep(current.member_epoch, current.previous_member_epoch, members)
        && current.state == STABLE
        && owned(current)[0] == target.map(roles).unwrap_or_default()
}

/// Returns the next assignment of a member. `reported` has its tasks, if it has listed them.
pub(super) fn next(
    group: &Draft<'_, Streams>,
    id: &MemberId,
    current: &StreamsCurrentValue,
    reported: Option<&Roles>,
) -> StreamsCurrentValue {
    if keeps_epoch(current, group.targets.get(id), group.members.len()) {
        return current.clone();
    }
    let [assigned, revoking] = owned(current);
    // The member may not have noticed yet that a task has changed its role.
    let still_has = |tasks: &Roles| {
        let has = |task| reported.is_none_or(|roles| roles.iter().any(|role| role.contains(task)));
        tasks.iter().flatten().any(has)
    };
    if still_has(&revoking) {
        return current.clone();
    }
    let target = group.targets.get(id).map(roles).unwrap_or_default();
    // A standby or a warm-up stays until it becomes active. If it were revoked first, the member
    // would discard a state in memory.
    let mut kept: Roles =
        std::array::from_fn(|role| &assigned[role] & &(&target[role] | &target[ACTIVE]));
    let revoking: Roles = std::array::from_fn(|role| &assigned[role] - &kept[role]);
    if still_has(&revoking) {
        return value(current, (current.member_epoch, UNREVOKED), [&kept, &revoking]);
    }
    if kept != target {
        for (role, wanted) in target.iter().enumerate() {
            let free = wanted.iter().filter(|task| !is_taken(group, id, task, role == ACTIVE));
            kept[role].extend(free.cloned());
        }
        let [active, copies @ ..] = &mut kept;
        for tasks in copies {
            tasks.retain(|task| !active.contains(task));
        }
    }
    value(
        current,
        (group.assignment_epoch(), if kept == target { STABLE } else { UNRELEASED }),
        [&kept, &Roles::default()],
    )
}

/// Returns whether a member must wait for a task: another member of its process has it, or both
/// would have it active.
fn is_taken(group: &Draft<'_, Streams>, id: &MemberId, task: &Task, wants_active: bool) -> bool {
    let Some(before) = group.before else { return false };
    let process = |id: &MemberId| group.members.get(id).map(|member| &member.process_id);
    [true, false].into_iter().any(|is_active| {
        // A heartbeat may remove another member, but changes its tasks in no other way.
        let holders = before.holders.get((task.0.clone(), task.1, is_active));
        let mut others = holders.filter(|other| *other != id && group.current.contains_key(other));
        others.any(|other| (is_active && wants_active) || process(other) == process(id))
    })
}

pub(super) fn value(
    before: &StreamsCurrentValue,
    (member_epoch, state): (i32, i8),
    roles: [&Roles; 2],
) -> StreamsCurrentValue {
    let epochs = owned_since(before);
    let list = |roles: &Roles| {
        std::array::from_fn::<Vec<_>, 3, _>(|role| {
            let with_epochs = |ids: protocol::messages::streams::TaskIds| {
                let since = |index: &i32| {
                    epochs
                        .get(&(ids.subtopology_id.clone(), *index))
                        .copied()
                        .unwrap_or(member_epoch)
                };
                let assignment_epochs =
                    (role == ACTIVE).then(|| ids.partitions.iter().map(since).collect());
                OwnedTasks {
                    subtopology_id: ids.subtopology_id,
                    partitions: ids.partitions,
                    assignment_epochs,
                }
            };
            task_ids(&roles[role]).into_iter().map(with_epochs).collect()
        })
    };
    let [[active_tasks, standby_tasks, warmup_tasks], [active, standby, warmup]] = roles.map(list);
    StreamsCurrentValue {
        member_epoch,
        previous_member_epoch: if member_epoch == before.member_epoch {
            before.previous_member_epoch
        } else {
            before.member_epoch
        },
        state,
        active_tasks,
        standby_tasks,
        warmup_tasks,
        active_tasks_pending_revocation: active,
        standby_tasks_pending_revocation: standby,
        warmup_tasks_pending_revocation: warmup,
    }
}
