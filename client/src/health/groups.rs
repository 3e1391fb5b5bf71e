//! The rules for groups that make no progress, fall behind, or have lost records.
//! [`Backlog::trend`] decides when progress is overdue, or too slow.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use protocol::extension::{Backlog, CommitWait, LagTrend, Pipelines};

use super::dismissal::Occurrence;
use super::display;
use super::problem::{Problem, ProblemKind};
use super::report::{Finding, Severity};
use crate::replay::{COPY_SUFFIX, POSITION_SUFFIX};

/// The time without a further loss after which a group that reads again counts as recovered.
const RECOVERED_AFTER_MS: i64 = 60_000;

/// The time before the deletion of unread records from which a warning may become an error.
const EXPIRY_ERROR_MS: i64 = 6 * 3_600_000;

/// The prefix of the groups of kafka-console-consumer.sh, which never commit.
const CONSOLE_CONSUMER: &str = "console-consumer-";

/// Returns the worst problem of each group, beginning with the groups that have lost the most or
/// waited the longest.
pub(super) fn problems(reports: &[Pipelines]) -> Vec<Problem> {
    let backlogs = reports.iter().flat_map(|report| &report.backlogs);
    let mut found =
        Vec::from_iter(backlogs.filter_map(|backlog| Some((classify(backlog)?, backlog))));
    for ((severity, kind), backlog) in &mut found {
        // A loss is only a warning for an experiment, which stays one.
        let may_escalate = *severity == Severity::Warning && *kind != ProblemKind::DeletedUnread;
        if may_escalate && is_about_to_lose(backlog) {
            *severity = Severity::Error;
        }
    }
    found.sort_by_key(|((severity, kind), backlog)| {
        (Reverse(*severity), *kind, Reverse((backlog.deleted_unread, backlog.stalled_ms)))
    });
    let mut seen = BTreeSet::new();
    found.retain(|&(_, backlog)| seen.insert(&backlog.group));
    found.into_iter().map(|((severity, kind), backlog)| problem(backlog, severity, kind)).collect()
}

/// Returns the problem of a group whose consumer waits for each commit before it goes on.
pub(super) fn slow_commits(wait: &CommitWait) -> Problem {
    let CommitWait { commits_per_second, percent, .. } = wait;
    let group = display::name(&wait.group);
    let cause = format!(
        "Group {group} is limited by its commits: a consumer waits for {commits_per_second} a second, {percent}% of its time."
    );
    let mut advice = "Commit less often, for example with CommitInterval in kafka-go, or \
        enable.auto.commit in other clients."
        .to_owned();
    if wait.is_synced {
        advice += " Or let commits skip the sync, as in Kafka, with `sapwood topic alter \
            __consumer_offsets -c write.caching=true`. A power failure of all its replicas can then \
            undo a minute of commits.";
    }
    let finding = Finding { severity: Severity::Warning, cause, advice };
    let subject = display::phrase(&wait.group);
    Problem { kind: ProblemKind::SlowCommits, variant: 0, subject, finding, occurrence: None }
}

/// A group that has run only briefly was probably an experiment, so its problems are one
/// step less severe.
fn classify(backlog: &Backlog) -> Option<(Severity, ProblemKind)> {
    use {ProblemKind as K, Severity as S};
    if !backlog.needs_attention() || backlog.group.ends_with(COPY_SUFFIX) {
        return None;
    }
    let was_experiment = backlog.is_short_lived && backlog.members == 0 && backlog.dropouts == 0;
    Some(match backlog.trend() {
        _ if is_losing(backlog) && was_experiment => (S::Warning, K::DeletedUnread),
        _ if is_losing(backlog) => (S::Error, K::DeletedUnread),
        LagTrend::Stuck if backlog.is_unassigned => (S::Warning, K::UnreadTopic),
        LagTrend::Stuck if backlog.uncommitted_partition.is_none() => (S::Warning, K::StuckGroup),
        LagTrend::Stuck if backlog.group.starts_with(CONSOLE_CONSUMER) => return None,
        LagTrend::Stuck if backlog.blocked_partition.is_some() => (S::Warning, K::StuckGroup),
        LagTrend::Stuck => (S::Warning, K::NeverCommitted),
        LagTrend::Stopped if was_experiment => (S::Notice, K::StoppedGroup),
        LagTrend::Stopped => (S::Warning, K::StoppedGroup),
        LagTrend::FallingBehind if backlog.is_far_behind() => (S::Warning, K::FallingBehind),
        // The rule for dropouts reports it.
        LagTrend::Rebalancing => return None,
        LagTrend::CaughtUp | LagTrend::Reading | LagTrend::FallingBehind | LagTrend::Abandoned => {
            (S::Notice, K::DeletedUnread)
        }
    })
}

/// Returns whether the time until a group loses records is only hours, and less than its oldest
/// record has waited. That makes a warning an error.
pub(super) fn is_about_to_lose(backlog: &Backlog) -> bool {
    // A group that reads has more time than its oldest record.
    let left_ms = if backlog.is_stalled() { backlog.expires_ms } else { backlog.loss_ms };
    left_ms.is_some_and(|ms| ms < backlog.age_ms.unwrap_or(0).min(EXPIRY_ERROR_MS))
}

/// The lost records never come back. The loss counts as over once the group has moved past them,
/// and loses no more.
fn is_losing(backlog: &Backlog) -> bool {
    backlog.is_in_gap || backlog.lost_ms.is_some_and(|ago| ago < RECOVERED_AFTER_MS)
}

fn problem(backlog: &Backlog, severity: Severity, kind: ProblemKind) -> Problem {
    let subject = display::phrase(&backlog.group);
    let group = display::name(&backlog.group);
    let (statement, advice) = match kind {
        ProblemKind::DeletedUnread => loss(backlog),
        ProblemKind::FallingBehind => falling_behind(backlog),
        _ => lack_of_progress(backlog),
    };
    let finding = Finding { severity, cause: format!("Group {group} {statement}."), advice };
    let is_blocked = kind == ProblemKind::StuckGroup && backlog.blocked_partition.is_some();
    let mut occurrence = None;
    if matches!(backlog.trend(), LagTrend::Stopped | LagTrend::Stuck) {
        occurrence = Occurrence::of(&backlog.group, backlog.stalled_ms);
    }
    Problem { kind, variant: i16::from(is_blocked), subject, finding, occurrence }
}

/// Returns the statement about deleted records, and the advice.
fn loss(backlog: &Backlog) -> (String, String) {
    let records = display::records(backlog.deleted_unread);
    let topic = display::name(&backlog.topic);
    if !is_losing(backlog) {
        let ago = display::duration(backlog.lost_ms.unwrap_or(0));
        let advice = "It has moved past the gap. If you need those records, send them again from their source.";
        return (format!("lost {records} of topic {topic} {ago} ago"), advice.into());
    }
    let group = display::argument(&backlog.group, "GROUP");
    let topic_word = display::argument(&backlog.topic, "TOPIC");
    let remedy = match backlog.members {
        _ if backlog.dropouts > 0 => "Its consumers keep losing their membership.".to_owned(),
        0 => format!(
            "Start its consumers, or accept the loss with `sapwood group seek {group} --topics {topic_word} --to start --execute`."
        ),
        _ if backlog.is_unassigned => resume_or_delete_offsets(backlog),
        _ => format!("`sapwood group describe {group}` shows the members that are too slow."),
    };
    let advice = format!("{remedy} {}", keep_longer(&backlog.topic));
    (format!("has lost {records} of topic {topic}, deleted before it read them"), advice)
}

/// Returns the statement about a group that reads too slowly, and the advice.
fn falling_behind(backlog: &Backlog) -> (String, String) {
    let topic = display::name(&backlog.topic);
    let written = display::rate(backlog.written_per_hour);
    let read = display::rate(backlog.read_per_hour);
    let state = if backlog.is_growing { "is falling behind" } else { "cannot catch up in time" };
    let mut statement = format!("{state} in topic {topic}: written {written}, read {read}");
    let mut advice = format!(
        "Its lag is {}, and the oldest is {} old. Make the consumers faster, or add some. \
        Except in a queue, more consumers than partitions do not help. \
        `sapwood group describe {}` shows the lag of each partition.",
        display::records(backlog.lag),
        display::duration(backlog.age_ms.unwrap_or(0)),
        display::argument(&backlog.group, "GROUP"),
    );
    if let Some(loss_ms) = backlog.loss_ms {
        statement += &match loss_ms {
            ..1_000 => "; unread records can be deleted at any time".to_owned(),
            // Retention deletes whole segments, so the loss may come much later.
            _ => {
                format!("; records expire unread in {} at the earliest", display::duration(loss_ms))
            }
        };
        advice += &format!(" {}", keep_longer(&backlog.topic));
    }
    (statement, advice)
}

/// Returns the advice for records that are deleted too soon, by age or by size.
pub(super) fn keep_longer(topic: &str) -> String {
    format!(
        "To gain time, keep records longer with `sapwood topic alter {} -c retention.ms=TIME`, \
        and raise any limit on the topic's size.",
        display::argument(topic, "TOPIC")
    )
}

/// Returns the statement about a group without progress, and the advice.
fn lack_of_progress(backlog: &Backlog) -> (String, String) {
    let topic = display::name(&backlog.topic);
    let stalled = display::duration(backlog.stalled_ms);
    let group = display::argument(&backlog.group, "GROUP");
    let find = format!("`sapwood group describe {group}` shows the members; read their logs.");
    let (statement, remedy) = match backlog {
        _ if backlog.trend() == LagTrend::Stopped => (
            format!("has stopped: it has no members, and has not read topic {topic} for {stalled}"),
            restart_or_delete(&backlog.group),
        ),
        Backlog { is_unassigned: true, .. } => (
            format!("no longer reads topic {topic}, in which a record has waited for {stalled}"),
            resume_or_delete_offsets(backlog),
        ),
        Backlog { blocked_partition: Some(index), .. } => (
            format!("has waited for {stalled} behind an open transaction in partition {index} of topic {topic}"),
            "`sapwood txn list` shows the open transactions. If the producer does not end its own, \
            run `sapwood txn terminate ID`, or `sapwood txn find-hanging` if it is not listed."
                .to_owned(),
        ),
        Backlog { has_committed: false, .. } => (
            format!(
                "has never committed, although it has been assigned topic {topic} for {stalled}"
            ),
            format!("Its consumers may hang. {find}"),
        ),
        Backlog { uncommitted_partition: Some(index), .. } => (
            format!(
                "has never committed in partition {index} of topic {topic}, where a record has waited for {stalled}"
            ),
            find,
        ),
        _ => (format!("is stuck: it has made no progress in topic {topic} for {stalled}"), find),
    };
    let expiry = backlog.expires_ms.map_or_else(String::new, |ms| {
        format!(", and retention deletes the oldest in {}", display::duration(ms))
    });
    (statement, format!("Its lag is {}{expiry}. {remedy}", display::records(backlog.lag)))
}

/// Returns the remedy for a group without members. Deleting the position of a replay would repeat
/// its jobs.
fn restart_or_delete(group: &str) -> String {
    match group.strip_suffix(POSITION_SUFFIX) {
        Some(queue) => format!(
            "If these are dead letters, `sapwood queue replay {}` writes them back. Otherwise, start its consumers.",
            display::argument(queue, "GROUP")
        ),
        None => format!(
            "Start its consumers. If it is no longer needed, run `sapwood group delete {}`.",
            display::argument(group, "GROUP")
        ),
    }
}

/// Returns the remedy for offsets in a topic that no member reads.
fn resume_or_delete_offsets(backlog: &Backlog) -> String {
    format!(
        "No member reads the topic. Start one, or delete the offsets with `sapwood group delete-offsets {} --topics {}`.",
        display::argument(&backlog.group, "GROUP"),
        display::argument(&backlog.topic, "TOPIC"),
    )
}
