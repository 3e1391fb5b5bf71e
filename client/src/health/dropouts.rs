//! The rule for rebalance loops: consumers that keep running, but keep losing their membership.

use std::collections::{BTreeMap, BTreeSet};

use protocol::extension::{ClientName, DepartureCause, Dropouts, LagTrend, Pipelines};

use super::dismissal::Occurrence;
use super::problem::{Problem, ProblemKind};
use super::report::{Finding, Severity};
use super::{display, groups};

/// Returns a problem for each group that is in a loop, or that a dropout has brought to a stop.
pub(super) fn problems(reports: &[Pipelines]) -> Vec<Problem> {
    let mut held_up = BTreeSet::new();
    let mut expiring_topics = BTreeMap::new();
    for backlog in reports.iter().flat_map(|report| &report.backlogs) {
        if backlog.trend() == LagTrend::Rebalancing {
            held_up.insert(&backlog.group);
            if groups::is_about_to_lose(backlog) {
                expiring_topics.insert(&backlog.group, backlog.topic.as_str());
            }
        }
    }
    let mut problems = Vec::new();
    for dropouts in reports.iter().flat_map(|report| &report.dropouts) {
        if dropouts.is_loop() || held_up.contains(&dropouts.group) {
            problems.push(problem(dropouts, expiring_topics.get(&dropouts.group).copied()));
        }
    }
    problems
}

fn problem(dropouts: &Dropouts, expiring_topic: Option<&str>) -> Problem {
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
    let mut finding = Finding {
        severity: Severity::Warning,
        cause: format!("Group {group} {state}: consumer {consumer} {behavior}."),
        advice: format!(
            "{history}. {remedy} `sapwood group describe {}` shows the members.",
            display::argument(&dropouts.group, "GROUP")
        ),
    };
    if let Some(topic) = expiring_topic {
        finding.severity = Severity::Error;
        finding.advice += &format!(
            " It is about to lose records of topic {}. {}",
            display::name(topic),
            groups::keep_longer(topic)
        );
    }
    let subject = display::phrase(&dropouts.group);
    let occurrence = Occurrence::of(&dropouts.group, dropouts.span_ms);
    Problem { kind: ProblemKind::RebalanceLoop, variant: 0, subject, finding, occurrence }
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
