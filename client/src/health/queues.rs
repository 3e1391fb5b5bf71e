//! The rules for share groups whose jobs keep failing, or whose dead letters cannot be written.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use protocol::extension::{DeadLetterFailure, FailedJobs, Pipelines};

use super::dismissal::Occurrence;
use super::display;
use super::problem::{Problem, ProblemKind};
use super::report::{Finding, Severity};
use crate::wording::counted;

/// The fewest failed jobs that are a problem. Fewer may just be malformed.
const FAILED_JOBS_MIN: i64 = 10;
/// The shortest series that is a problem. The jobs after a malformed batch end its series sooner.
const FAILING_MS_MIN: i64 = 30_000;
/// The shortest span of failed writes that is a problem. It outlasts an election, and is over just
/// before `errors.deadletterqueue.on.failure=drop` gives up.
const FAILED_WRITES_MS_MIN: i64 = 14_000;

/// Returns the problems, beginning with the groups in which the most jobs have failed.
pub(super) fn problems(reports: &[Pipelines]) -> Vec<Problem> {
    let mut by_queue = BTreeMap::<(&str, &str), FailedJobs>::new();
    for failed in reports.iter().flat_map(|report| &report.failed_jobs) {
        by_queue
            .entry((&failed.group, &failed.topic))
            .and_modify(|sum| sum.add(failed))
            .or_insert_with(|| failed.clone());
    }
    let mut failing = Vec::from_iter(by_queue.into_values());
    failing.retain(|jobs| jobs.total() >= FAILED_JOBS_MIN && jobs.lasted_ms >= FAILING_MS_MIN);
    failing.sort_by_key(|jobs| Reverse(jobs.total()));

    let mut problems = Vec::from_iter(failing.iter().map(failing_jobs));
    for failure in reports.iter().flat_map(|report| &report.dead_letter_failures) {
        if failure.span_ms >= FAILED_WRITES_MS_MIN {
            problems.push(failing_dead_letters(failure));
        }
    }
    problems
}

fn failing_jobs(jobs: &FailedJobs) -> Problem {
    let subject = display::phrase(&jobs.group);
    let name = display::name(&jobs.group);
    let topic = display::name(&jobs.topic);
    let count = counted(jobs.total() as usize, "job");
    let lasted = display::duration(jobs.lasted_ms);
    let (reason, remedy) = commonest_failure(jobs);
    let group = display::argument(&jobs.group, "GROUP");
    let recovery = if jobs.has_dead_letters {
        format!("Once that is fixed, `sapwood queue replay {group}` repeats the dead letters.")
    } else {
        format!(
            "The group has no dead letter topic, so it skips these jobs. To repeat them, stop the \
            workers and run `sapwood group seek {group} --topics {} --to @TIME --execute`.",
            display::argument(&jobs.topic, "TOPIC")
        )
    };
    let finding = Finding {
        severity: Severity::Warning,
        cause: format!("Group {name} has failed {count} of topic {topic} in {lasted}: {reason}."),
        advice: format!("{remedy} {recovery}"),
    };
    let occurrence = Occurrence::of(&jobs.group, jobs.lasted_ms);
    Problem { kind: ProblemKind::FailingJobs, variant: 0, subject, finding, occurrence }
}

/// Returns the way in which the most jobs have failed, and its remedy.
fn commonest_failure(jobs: &FailedJobs) -> (&'static str, String) {
    let group = display::argument(&jobs.group, "GROUP");
    let read_logs = format!("`sapwood group describe {group}` shows the workers; read their logs.");
    let most = jobs.rejected.max(jobs.released).max(jobs.timed_out).max(jobs.disconnected);
    if jobs.rejected == most {
        ("its workers reject them", read_logs)
    } else if jobs.released == most {
        ("its workers release them until the delivery limit", read_logs)
    } else if jobs.timed_out == most {
        let remedy = format!(
            "{read_logs} If the jobs need more time, run `sapwood group config set {group} \
            share.record.lock.duration.ms=TIME`."
        );
        ("their locks expire until the delivery limit", remedy)
    } else {
        let remedy = format!("The workers may crash. {read_logs}");
        ("its workers disconnect while they hold them, until the delivery limit", remedy)
    }
}

fn failing_dead_letters(failure: &DeadLetterFailure) -> Problem {
    let subject = display::phrase(&failure.group);
    let name = display::name(&failure.group);
    let topic = display::name(&failure.topic);
    let reason = display::phrase(failure.reason.trim_end_matches('.'));
    // Only the reason names the dead letter topic.
    let missing =
        reason.strip_prefix("topic ").and_then(|rest| rest.strip_suffix(" does not exist"));
    let remedy = match missing {
        Some(missing) => format!(
            "Run `sapwood topic create {} -c errors.deadletterqueue.group.enable=true`",
            display::argument(missing, "TOPIC")
        ),
        None => "Remove that cause".to_owned(),
    };
    let finding = Finding {
        severity: Severity::Error,
        cause: format!("Group {name} cannot write the dead letters of topic {topic}: {reason}."),
        advice: format!(
            "{remedy}; the broker tries again within 30 s. `sapwood group describe {}` \
            counts the records that wait. They stop their partition in the end, or are lost with \
            errors.deadletterqueue.on.failure=drop.",
            display::argument(&failure.group, "GROUP")
        ),
    };
    let kind = ProblemKind::FailingDeadLetters;
    Problem { kind, variant: 0, subject, finding, occurrence: None }
}
