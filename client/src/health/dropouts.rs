//! The rule for rebalance loops: consumers that keep running, but keep losing their membership.

use std::collections::BTreeSet;

use protocol::extension::{ClientName, DepartureCause, Dropouts, LagTrend, Pipelines};

use super::display;
use super::problem::{Problem, ProblemKind};
use super::report::{Finding, Severity};

/// Returns a problem for each group that is in a loop, or that a dropout has brought to a stop.
pub(super) fn problems(reports: &[Pipelines]) -> Vec<Problem> {
    let mut held_up = BTreeSet::new();
    for backlog in reports.iter().flat_map(|report| &report.backlogs) {
        if backlog.trend() == LagTrend::Rebalancing {
            held_up.insert(&backlog.group);
        }
    }
    let mut problems = Vec::new();
    for dropouts in reports.iter().flat_map(|report| &report.dropouts) {
        if dropouts.is_loop() || held_up.contains(&dropouts.group) {
            problems.push(problem(dropouts));
        }
    }
    problems
}

fn problem(dropouts: &Dropouts) -> Problem {
    let group = display::name(&dropouts.group);
    let consumer = display::client(&ClientName {
        address: dropouts.address.clone(),
        principal: String::new(),
        client_id: dropouts.client_id.clone(),
    });
    let (behavior, remedy) = explanation(dropouts);
    let span = display::duration(dropouts.span_ms);
    let (state, mut history) = match dropouts.count {
        1 => ("has lost a member", format!("It dropped out {span} ago")),
        count => ("is in a rebalance loop", format!("Members dropped out {count} times in {span}")),
    };
    if !dropouts.reason.is_empty() {
        let reason = display::name(dropouts.reason.trim_end_matches('.'));
        history += &format!(", with the reason {reason}");
    }
    let finding = Finding {
        severity: Severity::Warning,
        cause: format!("Group {group} {state}: consumer {consumer} {behavior}."),
        advice: format!(
            "{history}. {remedy} `sapwood group describe {}` shows the members.",
            display::argument(&dropouts.group, "GROUP")
        ),
    };
    let subject = display::phrase(&dropouts.group);
    Problem { kind: ProblemKind::RebalanceLoop, variant: 0, subject, finding, occurrence: None }
}

/// Returns what the consumer does, and the remedy.
fn explanation(dropouts: &Dropouts) -> (String, &'static str) {
    const POLL_SOONER: &str = "Let it take fewer records at a time (max.poll.records), or raise \
        its max.poll.interval.ms above the time that a batch takes.";
    let timeout = display::duration(dropouts.rebalance_timeout_ms);
    match DepartureCause::named(&dropouts.cause) {
        Some(DepartureCause::PollTimeout) => {
            // Without a reason from the client, the coordinator has inferred it from the timing.
            let verb = if dropouts.reason.is_empty() { "probably exceeds" } else { "exceeds" };
            (format!("{verb} its max.poll.interval.ms of {timeout}"), POLL_SOONER)
        }
        Some(DepartureCause::RebalanceTimeout) => {
            (format!("does not respond to a rebalance within {timeout}"), POLL_SOONER)
        }
        Some(DepartureCause::SessionTimeout) => (
            "sends no heartbeat within its session timeout".into(),
            "Look for pauses of its process and of the network, or raise the session timeout. A \
            member with a group.instance.id also does this when it exceeds max.poll.interval.ms.",
        ),
        Some(DepartureCause::Left) | None => (
            "leaves and joins again".into(),
            "Its log says why: it may exceed max.poll.interval.ms, or subscribe again and again.",
        ),
    }
}
