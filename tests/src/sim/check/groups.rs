//! Groups: a partition has one owner, and an accepted commit is valid until the next one.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::{Offset, TopicPartition};

use super::{Evidence, Generations, Group, Violation};
use crate::sim::history::Event;

const ONE_OWNER: &str = "a partition has one owner";

/// The longest time that an unanswered request may remain in flight.
const IN_FLIGHT_MAX: Duration = Duration::from_secs(60);

pub(super) fn check(evidence: &Evidence<'_>) -> Vec<Violation> {
    evidence.groups.iter().flat_map(|group| check_group(evidence, group)).collect()
}

fn check_group(evidence: &Evidence<'_>, group: &Group) -> Vec<Violation> {
    let commits = commits(evidence, group);
    let mut violations = match group.generations {
        Generations::Shared => {
            [two_owners(evidence, group), late_commits(evidence, group, &commits)].concat()
        }
        Generations::PerMember => {
            [two_owners(evidence, group), commits_for_others(evidence, group, &commits)].concat()
        }
        Generations::PerCluster => interleaved_commits(evidence, &commits),
    };
    violations.extend(regressed_commits(evidence, group, &commits));
    violations
}

/// A commit, from the request to the response.
struct Commit<'a> {
    /// The position of the request in the history. Unlike the time, it also orders the events of
    /// one instant.
    position: usize,
    requested_at: Duration,
    /// The latest time at which it could have taken effect.
    applied_by: Duration,
    /// The latest time at which a stalled request could arrive after its retry. As in Kafka, the
    /// coordinator still accepts the request if the generation has not changed.
    delayed_until: Duration,
    is_accepted: bool,
    generation: i32,
    member: u32,
    offsets: &'a BTreeMap<TopicPartition, Offset>,
}

fn commits<'a>(evidence: &'a Evidence<'_>, group: &Group) -> Vec<Commit<'a>> {
    let mut commits: Vec<Commit<'a>> = Vec::new();
    for (position, timed) in evidence.events.iter().enumerate() {
        match &timed.event {
            Event::CommitSent { member, .. } | Event::Committed { member, .. }
                if !group.members.contains(member) => {}
            Event::CommitSent { member, generation, offsets } => commits.push(Commit {
                position,
                requested_at: timed.at,
                applied_by: timed.at + IN_FLIGHT_MAX,
                delayed_until: Duration::ZERO,
                is_accepted: false,
                generation: *generation,
                member: *member,
                offsets,
            }),
            Event::Committed { member, refused: None } => {
                let last = commits.iter_mut().rfind(|commit| commit.member == *member);
                if let Some(commit) = last {
                    (commit.applied_by, commit.is_accepted) = (timed.at, true);
                }
            }
            _ => {}
        }
    }
    for timed in evidence.events {
        let Event::Stalled(duration) = timed.event else { continue };
        let end = timed.at + duration + Duration::from_secs(1);
        let overlaps = |one: &&mut Commit<'_>| {
            one.requested_at < end && timed.at <= one.applied_by.max(one.delayed_until)
        };
        for one in commits.iter_mut().filter(overlaps) {
            one.delayed_until = one.delayed_until.max(end);
        }
    }
    commits
}

/// Returns the time of the last event that revealed a deletion of the group. A group is deleted if
/// all sessions expire before any commit. The next group with the same name then starts at
/// generation 1.
fn recreated(evidence: &Evidence<'_>, group: &Group) -> Duration {
    let mut generations = BTreeMap::new();
    let mut at = Duration::ZERO;
    for timed in evidence.events {
        match &timed.event {
            Event::Committed { member, refused } if group.members.contains(member) => {
                let Some(reason) = refused else { break };
                if reason.contains(ErrorCode::GroupIdNotFound.name()) {
                    at = timed.at;
                }
            }
            Event::Assigned { member, generation, partitions }
                if group.members.contains(member) =>
            {
                let Some((before, owned)) = generations.insert(member, (generation, partitions))
                else {
                    continue;
                };
                // The new group may reach the same generation. Within one generation, a classic
                // member never gains a partition.
                let has_gained = group.generations == Generations::Shared
                    && partitions.iter().any(|one| !owned.contains(one));
                if before > generation || before == generation && has_gained {
                    at = timed.at;
                }
            }
            _ => {}
        }
    }
    at
}

fn two_owners(evidence: &Evidence<'_>, group: &Group) -> Vec<Violation> {
    let mut owners: BTreeMap<(i32, &TopicPartition), u32> = BTreeMap::new();
    let mut violations = Vec::new();
    let since = recreated(evidence, group);
    for timed in evidence.events.iter().filter(|timed| timed.at >= since) {
        let Event::Assigned { member, generation, partitions } = &timed.event else { continue };
        if !group.members.contains(member) {
            continue;
        }
        for partition in partitions {
            let other = owners.insert((*generation, partition), *member);
            if let Some(other) = other.filter(|other| other != member) {
                let found = format!(
                    "members {other} and {member} both own {partition} in generation {generation}"
                );
                violations.push(Violation { guarantee: ONE_OWNER, found });
            }
        }
    }
    violations
}

/// Finds commits of members that had missed a rebalance. They must be rejected, because the
/// partitions may have new owners.
fn late_commits(evidence: &Evidence<'_>, group: &Group, commits: &[Commit<'_>]) -> Vec<Violation> {
    let since = recreated(evidence, group);
    let generations = evidence.events.iter().filter_map(|timed| match &timed.event {
        Event::Assigned { member, generation, .. }
            if group.members.contains(member) && timed.at >= since =>
        {
            Some((timed.at, *generation))
        }
        _ => None,
    });
    let generations: Vec<_> = generations.collect();
    // An empty commit is accepted from any member.
    let accepted = commits.iter().filter(|commit| commit.is_accepted && !commit.offsets.is_empty());
    let late = accepted.filter_map(|commit| {
        let before = generations.iter().take_while(|(at, _)| *at < commit.requested_at);
        let newest = before.map(|(_, generation)| *generation).max()?;
        (newest > commit.generation).then(|| {
            let found = format!(
                "at {:.3} s member {} committed for generation {} after {newest} had started",
                commit.requested_at.as_secs_f64(),
                commit.member,
                commit.generation
            );
            Violation { guarantee: ONE_OWNER, found }
        })
    });
    late.collect()
}

/// Finds commits for partitions of other members. In the consumer protocol, a partition gets a new
/// owner once the old one gives it up.
fn commits_for_others(
    evidence: &Evidence<'_>,
    group: &Group,
    commits: &[Commit<'_>],
) -> Vec<Violation> {
    let mut violations = Vec::new();
    let since = recreated(evidence, group);
    for commit in commits.iter().filter(|commit| commit.is_accepted) {
        for partition in commit.offsets.keys() {
            let before = evidence.events.iter().take(commit.position);
            let claims = before.filter_map(|timed| match &timed.event {
                Event::Assigned { member, generation, partitions }
                    if group.members.contains(member) && partitions.contains(partition) =>
                {
                    Some(((timed.at >= since, *generation), *member))
                }
                _ => None,
            });
            // The highest epoch wins, because a fenced member may receive a delayed assignment
            // after its successor has started.
            let owner = claims.max_by_key(|(rank, _)| *rank).map(|(_, member)| member);
            if let Some(owner) = owner.filter(|owner| *owner != commit.member) {
                let found = format!(
                    "at {:.3} s member {} committed for {partition}, which member {owner} owns",
                    commit.requested_at.as_secs_f64(),
                    commit.member
                );
                violations.push(Violation { guarantee: ONE_OWNER, found });
            }
        }
    }
    violations
}

/// Finds two owners without comparing generations. A member owns a partition from its assignment
/// until its last accepted commit under that assignment, so no commit of another member may be
/// accepted in between.
fn interleaved_commits(evidence: &Evidence<'_>, commits: &[Commit<'_>]) -> Vec<Violation> {
    let accepted = || commits.iter().filter(|commit| commit.is_accepted);
    let interleaved = accepted().filter_map(|commit| {
        let assigned = evidence.events.iter().take(commit.position).rposition(
            |timed| matches!(timed.event, Event::Assigned { member, .. } if member == commit.member),
        )?;
        let mut between = accepted().filter(|other| {
            other.member != commit.member
                && other.position > assigned
                && other.applied_by < commit.requested_at
        });
        between.find_map(|other| {
            let partition = commit.offsets.keys().find(|key| other.offsets.contains_key(*key))?;
            let found = format!(
                "at {:.3} s member {} committed for {partition}, although member {} had done so since its assignment",
                commit.requested_at.as_secs_f64(),
                commit.member,
                other.member
            );
            Some(Violation { guarantee: ONE_OWNER, found })
        })
    });
    interleaved.collect()
}

/// Finds fetched offsets that are older than the last commit known to have taken effect. In a
/// cluster, a former coordinator that is cut off from the other nodes returns stale offsets until
/// it learns of its successor, as in Kafka. It cannot commit anything.
fn regressed_commits(
    evidence: &Evidence<'_>,
    group: &Group,
    commits: &[Commit<'_>],
) -> Vec<Violation> {
    let mut violations = Vec::new();
    for timed in evidence.events {
        let Event::OffsetsFetched { group: name, requested_at, offsets } = &timed.event else {
            continue;
        };
        if *name != group.name {
            continue;
        }
        for partition in evidence.logs.keys() {
            let offset_in = |commit: &Commit<'_>| commit.offsets.get(partition).copied();
            let before = commits.iter().filter(|commit| offset_in(commit).is_some());
            let known_applied = before.clone().filter(|commit| {
                commit.is_accepted && commit.applied_by + evidence.takeover < *requested_at
            });
            let newest = known_applied.max_by_key(|commit| commit.requested_at);
            let fetched = offsets.get(partition).copied();
            let may_be_current = |commit: &Commit<'_>| {
                offset_in(commit) == fetched
                    && commit.requested_at <= timed.at
                    && newest.is_none_or(|newest| {
                        commit.applied_by.max(commit.delayed_until) >= newest.requested_at
                    })
            };
            let is_right = match fetched {
                None => newest.is_none(),
                Some(_) => before.clone().any(may_be_current),
            };
            if !is_right {
                let found = format!(
                    "at {:.3} s the committed offset of {partition} was {fetched:?} after {:?} had been committed",
                    timed.at.as_secs_f64(),
                    newest.and_then(offset_in)
                );
                violations.push(Violation { guarantee: "committed offsets never go back", found });
            }
        }
    }
    violations
}
