//! Tests of the rules for share groups.

use super::*;

fn rejected(rejected: i64, seconds: i64) -> FailedJobs {
    FailedJobs {
        group: "workers".into(),
        topic: "jobs".into(),
        lasted_ms: seconds * 1000,
        rejected,
        has_dead_letters: true,
        ..FailedJobs::default()
    }
}

/// Returns the reports of brokers that have each seen these failures.
fn leading(all: &[FailedJobs]) -> Vec<Pipelines> {
    let report =
        |jobs: &FailedJobs| Pipelines { failed_jobs: vec![jobs.clone()], ..Pipelines::default() };
    all.iter().map(report).collect()
}

#[test]
fn only_many_failures_that_last_are_a_problem() {
    let writing = |seconds: i64| {
        let failure = DeadLetterFailure { span_ms: seconds * 1000, ..DeadLetterFailure::default() };
        vec![Pipelines { dead_letter_failures: vec![failure], ..Pipelines::default() }]
    };
    let cases: [Case; 6] = [
        ("every job", leading(&[rejected(196, 40)]), &[(Warning, FailingJobs)]),
        ("a few malformed jobs", leading(&[rejected(3, 200)]), &[]),
        ("a malformed batch", leading(&[rejected(196, 5)]), &[]),
        ("two brokers", leading(&[rejected(5, 40), rejected(5, 20)]), &[(Warning, FailingJobs)]),
        ("an election in the dead letter topic", writing(7), &[]),
        ("a missing dead letter topic", writing(15), &[(Error, FailingDeadLetters)]),
    ];
    check(cases);
}

#[test]
fn failed_jobs_have_their_commonest_cause_and_a_way_back() {
    let few = rejected(2, 40);
    for (jobs, expected) in [
        (rejected(196, 40), "196 jobs of topic \"jobs\" in 40 s: its workers reject them."),
        (rejected(196, 40), "`sapwood queue replay workers`"),
        (FailedJobs { released: 20, ..few.clone() }, "release them until the delivery limit"),
        (FailedJobs { timed_out: 20, ..few.clone() }, "share.record.lock.duration.ms"),
        (FailedJobs { disconnected: 20, ..few }, "The workers may crash."),
        (FailedJobs { has_dead_letters: false, ..rejected(196, 40) }, "no dead letter topic"),
    ] {
        let text = read(leading(&[jobs])).concat();
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn a_missing_dead_letter_topic_has_the_command_that_creates_it() {
    for (reason, expected) in [
        (
            "topic dlq.jobs does not exist",
            "Run `sapwood topic create dlq.jobs -c errors.deadletterqueue.group.enable=true`",
        ),
        ("the disk is full", "Remove that cause;"),
    ] {
        let failure = DeadLetterFailure {
            span_ms: 15_000,
            reason: reason.into(),
            ..DeadLetterFailure::default()
        };
        let report = Pipelines { dead_letter_failures: vec![failure], ..Pipelines::default() };
        let text = read(vec![report]).concat();
        assert!(text.contains(expected), "{text}");
    }
}
