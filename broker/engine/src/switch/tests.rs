//! Runs switches against scripted clusters.

use std::time::Duration;

use protocol::ids::{Offset, PartitionIndex, ProducerId, TopicName};

use super::*;
use crate::link::{Check, Obstacle};
use crate::machine::Instant;

const FORWARD: Plan = Plan { direction: Direction::Forward, is_dry_run: false, is_fenced: false };
const BACK: Plan = Plan { direction: Direction::Back, ..FORWARD };

fn ends(here: i64, source: i64) -> Observation {
    let progress = Progress {
        topic: TopicName::new("logs").expect("a valid name"),
        index: PartitionIndex(0),
        high_watermark: Offset(here),
        durable: Offset(here),
        end: Offset(here),
        awaits_copy: false,
        direct_writers: Vec::new(),
        has_replicas: true,
        has_space: true,
        coordinator_epoch: -1,
    };
    let end = Offset(source);
    let source = SourceEnd { high_watermark: end, last_stable: end, is_replicated: true };
    Observation { partitions: vec![(progress, source)], ..Observation::default() }
}

/// Returns equal logs, with one change.
fn equal_but(change: impl FnOnce(&mut Observation)) -> Observation {
    let mut seen = ends(9, 9);
    change(&mut seen);
    seen
}

/// The steps of a switch other than observations, its outcome, and the duration of its hold.
struct Run {
    steps: Vec<Step>,
    outcome: Outcome,
    held: Duration,
}

/// Runs a switch. `observe` and `perform` get the steps so far, other than observations.
fn run(
    plan: Plan,
    mut observe: impl FnMut(&[Step]) -> Observation,
    perform: impl Fn(&[Step]) -> Event,
) -> Run {
    let (mut now, mut steps, mut held) = (Instant::default(), Vec::new(), Duration::ZERO);
    let (mut switch, mut step) = Switch::start(plan, now);
    loop {
        let event = match step {
            Step::Finish(outcome) => return Run { steps, outcome, held },
            Step::Observe { after, drains } => {
                assert_eq!(drains, !steps.is_empty(), "every observation during the hold drains");
                now = now.after(after);
                held += if drains { after } else { Duration::ZERO };
                Event::Observed(observe(&steps))
            }
            other => {
                steps.push(other);
                perform(&steps)
            }
        };
        step = switch.handle(now, event);
    }
}

fn switch(observe: impl FnMut(&[Step]) -> Observation) -> Run {
    run(FORWARD, observe, |_| Event::Done)
}

/// Runs a switch whose checks pass, and which then always observes `seen`.
fn held_with(seen: &Observation) -> Run {
    switch(|steps| if steps.is_empty() { ends(9, 9) } else { seen.clone() })
}

fn messages(outcome: &Outcome) -> Vec<String> {
    let Outcome::Blocked(obstacles) = outcome else { return Vec::new() };
    obstacles.iter().map(ToString::to_string).collect()
}

#[test]
fn a_switch_under_load_holds_hands_over_and_commits() {
    let mut end = 0;
    let run = switch(|steps| match steps.is_empty() {
        true => {
            end += 100;
            ends(end - 10, end)
        }
        false => ends(end, end),
    });
    assert_eq!(run.steps, [Step::Hold, Step::HandOver, Step::Commit]);
    assert_eq!(run.outcome, Outcome::Switched);
}

#[test]
fn a_dry_run_changes_nothing() {
    let run = run(Plan { is_dry_run: true, ..FORWARD }, |_| ends(9, 9), |_| Event::Done);
    assert_eq!((run.steps, run.outcome), (vec![], Outcome::Ready));
}

#[test]
fn all_obstacles_are_reported_before_any_request_is_held() {
    let mut seen = ends(2, 9);
    seen.partitions[0].0.direct_writers = vec![ProducerId::NONE, ProducerId(7)];
    seen.partitions[0].0.has_space = false;
    let (group, client_id, host) = ("g".into(), "c".into(), "/10.0.0.1".into());
    seen.direct_members.push(DirectMember { group, client_id, host });
    seen.open_transactions =
        vec![("young".into(), Duration::ZERO), ("old".into(), Duration::from_secs(60))];
    let run = switch(|_| seen.clone());
    assert!(run.steps.is_empty());
    assert_eq!(
        messages(&run.outcome),
        [
            "the copy is behind: logs-0 (lag 7, copying 0 records per second). Wait until it has caught up.",
            "producers write to the source directly: logs-0 (a producer without an id, producer id 7). \
             Move these producers to this cluster, or stop them.",
            "group members are connected to the source: client \"c\" at /10.0.0.1 in group \"g\". \
             Move these consumers to this cluster, or stop them.",
            "transactions are open: \"old\" (for 60 s). Wait until they end or time out.",
            "partitions cannot accept records: logs-0 (the leader's disk is full). Run `sapwood doctor` for details.",
        ]
    );
}

#[test]
fn a_direct_writer_ends_the_hold_at_once() {
    let run = held_with(&equal_but(|it| it.partitions[0].0.direct_writers.push(ProducerId(7))));
    assert_eq!((run.steps, run.held), (vec![Step::Hold, Step::Release], Duration::ZERO));
}

#[test]
fn a_switch_never_commits_while_the_sides_differ_and_releases_in_time() {
    let unsettled = [
        ends(8, 9),
        ends(10, 9),
        equal_but(|it| it.partitions[0].0.awaits_copy = true),
        equal_but(|it| it.partitions[0].0.durable = Offset(8)),
        equal_but(|it| {
            let here = &mut it.partitions[0].0;
            (here.high_watermark, here.durable) = (Offset(8), Offset(8));
        }),
        equal_but(|it| it.partitions[0].1.last_stable = Offset(8)),
        equal_but(|it| it.partitions[0].1.is_replicated = false),
        equal_but(|it| it.open_transactions.push(("t".into(), Duration::ZERO))),
    ];
    for seen in unsettled {
        let run = held_with(&seen);
        assert_eq!(run.steps, [Step::Hold, Step::Release], "{seen:?}");
        assert!(run.held < HOLD_MAX && !messages(&run.outcome).is_empty(), "{seen:?}");
    }
}

#[test]
fn the_handover_is_repeated_if_a_log_grows_during_it() {
    let run = switch(|steps| if steps.len() < 2 { ends(9, 9) } else { ends(10, 10) });
    assert_eq!(run.steps, [Step::Hold, Step::HandOver, Step::HandOver, Step::Commit]);
}

#[test]
fn every_failure_after_the_checks_is_followed_by_a_release() {
    for failing in [Step::Hold, Step::HandOver, Step::Commit] {
        let perform = |steps: &[Step]| match steps.last() == Some(&failing) {
            true => Event::Failed("no response".into()),
            false => Event::Done,
        };
        let run = run(FORWARD, |_| ends(9, 9), perform);
        assert!(run.steps.ends_with(&[failing, Step::Release]));
        assert_eq!(messages(&run.outcome), ["no response"]);
    }
}

#[test]
fn a_commit_whose_response_was_lost_counts() {
    let perform = |steps: &[Step]| match steps.last() {
        Some(Step::Commit) => Event::Failed("no response".into()),
        Some(Step::Release) => Event::AlreadyCommitted,
        _ => Event::Done,
    };
    assert_eq!(run(BACK, |_| ends(9, 9), perform).outcome, Outcome::Switched);
}

#[test]
fn switching_back_requires_a_complete_copy_at_the_source() {
    let run = run(Plan { is_dry_run: true, ..BACK }, |_| ends(9, 4), |_| Event::Done);
    assert_eq!(
        messages(&run.outcome),
        [
            "the copy is behind: logs-0 (lag 5, copying 0 records per second). Wait until it has caught up."
        ]
    );
}

#[test]
fn a_fenced_writer_is_no_obstacle_once_the_logs_are_at_rest() {
    let seen = equal_but(|it| it.partitions[0].0.direct_writers.push(ProducerId(7)));
    let run = run(Plan { is_fenced: true, ..FORWARD }, |_| seen.clone(), |_| Event::Done);
    assert_eq!(run.outcome, Outcome::Switched);
}

#[test]
fn a_difference_that_appears_during_the_hold_ends_it() {
    let perform = |steps: &[Step]| match steps.last() {
        Some(Step::HandOver) => Event::Blocked(vec![Obstacle::new(Check::Topics, "a new one", "")]),
        _ => Event::Done,
    };
    let run = run(FORWARD, |_| ends(9, 9), perform);
    assert_eq!(run.steps, [Step::Hold, Step::HandOver, Step::Release]);
    assert_eq!(messages(&run.outcome), ["a new one"]);
}
