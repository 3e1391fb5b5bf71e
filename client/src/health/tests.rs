//! Tests of the health report for each kind of pipeline failure.

use protocol::batch::validate::MISSING_KEY;
use protocol::extension::*;
use protocol::{ApiKey, ErrorCode};

use super::ProblemKind::*;
use super::Severity::{Error, Notice, Warning};
use super::*;

mod dismissals;
mod queues;
mod trends;

const HOUR: i64 = 3_600;

/// A claim, the reports of the brokers, and the expected problems.
type Case = (&'static str, Vec<Pipelines>, &'static [(Severity, ProblemKind)]);

fn check(cases: impl IntoIterator<Item = Case>) {
    for (claim, reports, expected) in cases {
        let problems = PipelineFacts { reports, are_complete: true }.problems();
        let found =
            Vec::from_iter(problems.iter().map(|problem| (problem.finding.severity, problem.kind)));
        assert_eq!(found, expected, "{claim}: {problems:#?}");
        for Problem { finding, .. } in problems.iter().filter(|problem| problem.needs_attention()) {
            assert!(finding.advice.contains("`sapwood "), "{claim}: no command in {finding:?}");
        }
    }
}

fn read(reports: Vec<Pipelines>) -> Vec<String> {
    let merged = Problem::merged(&PipelineFacts { reports, are_complete: true }.problems());
    merged.into_iter().map(|(_, finding)| format!("{} {}", finding.cause, finding.advice)).collect()
}

/// Returns events that came every `interval` seconds for `span` seconds, and ended `idle` seconds
/// ago.
fn every(interval: i64, span: i64, idle: i64) -> EventTiming {
    EventTiming {
        idle_ms: idle * 1000,
        span_ms: span * 1000,
        active_seconds: span / interval + 1,
        pause_ms: interval.min(span) * 1000,
    }
}

fn client(host: usize) -> ClientName {
    let address = format!("10.0.0.{host}");
    ClientName { address, principal: "User:shipper".into(), client_id: "logstash".into() }
}

fn refusal(code: ErrorCode, timing: EventTiming) -> Refusal {
    let mut error =
        ClientError { api: ApiKey::Produce as i16, code: code.code(), ..ClientError::default() };
    match code {
        ErrorCode::SaslAuthenticationFailed => {
            error.api = ApiKey::SaslAuthenticate as i16;
            error.reason = "wrong password for PLAIN".into();
        }
        _ => error.topic = "logs".into(),
    }
    Refusal { client: client(0), error, timing, ..Refusal::default() }
}

fn refusing(refusal: Refusal) -> Pipelines {
    Pipelines { refusals: vec![refusal], ..Pipelines::default() }
}

/// Returns the writes of hosts 0, 1 and so on to a topic.
fn writes(hosts: &[EventTiming]) -> TopicWrites {
    let writer =
        |(host, timing): (usize, &EventTiming)| Writer { client: client(host), timing: *timing };
    TopicWrites {
        topic: "logs".into(),
        timing: *hosts.iter().min_by_key(|host| host.idle_ms).expect("a host"),
        since_leader_change_ms: i64::MAX,
        writers: hosts.iter().enumerate().map(writer).collect(),
        has_untracked_writers: false,
    }
}

fn report_of_writes(topic: TopicWrites) -> Pipelines {
    Pipelines { topics: vec![topic], ..Pipelines::default() }
}

fn stuck() -> Backlog {
    Backlog {
        group: "indexer".into(),
        topic: "logs".into(),
        members: 1,
        lag: 5_950,
        age_ms: Some(90_000),
        stalled_ms: 90_000,
        has_committed: true,
        ..Backlog::default()
    }
}

fn stopped() -> Backlog {
    Backlog { members: 0, idle_ms: 90_000, ..stuck() }
}

fn coordinating(backlogs: impl IntoIterator<Item = Backlog>) -> Vec<Pipelines> {
    vec![Pipelines { backlogs: backlogs.into_iter().collect(), ..Pipelines::default() }]
}

#[test]
fn only_a_refusal_that_lasts_is_a_problem() {
    use ErrorCode::*;
    let reports_with = |code, timing| vec![refusing(refusal(code, timing))];
    let login = |timing| reports_with(SaslAuthenticationFailed, timing);
    let persistent = every(1, 40, 0);
    let mut unidentified = refusal(SaslAuthenticationFailed, persistent);
    unidentified.client.principal.clear();
    let admin =
        Refusal { is_configured_user: true, ..refusal(SaslAuthenticationFailed, persistent) };
    assert!(!read(vec![refusing(admin.clone())]).concat().contains("user passwd"));
    let asking = |code, timing| {
        let mut refusal = refusal(code, timing);
        refusal.error.api = ApiKey::Metadata as i16;
        vec![refusing(refusal)]
    };
    let cases: [Case; 15] = [
        ("an old password", login(persistent), &[(Error, RefusedLogin)]),
        (
            "a client that retries once a minute",
            login(every(60, 300, 70)),
            &[(Error, RefusedLogin)],
        ),
        ("one mistyped password", login(every(1, 0, 0)), &[]),
        ("three mistyped passwords", login(every(20, 40, 0)), &[]),
        ("a burst from a port scanner", login(every(1, 10, 0)), &[]),
        ("a refusal that has ended", login(every(1, 40, 61)), &[]),
        ("an unknown user", vec![refusing(unidentified)], &[(Warning, RefusedLogin)]),
        ("a guess at the administrator", vec![refusing(admin)], &[(Warning, RefusedLogin)]),
        ("two brokers", [login(persistent), login(persistent)].concat(), &[(Error, RefusedLogin)]),
        (
            "a missing ACL",
            reports_with(TopicAuthorizationFailed, persistent),
            &[(Error, RefusedAccess)],
        ),
        (
            "writes to no topic",
            reports_with(UnknownTopicOrPartition, persistent),
            &[(Error, RefusedTopic)],
        ),
        (
            "a mistyped topic",
            asking(UnknownTopicOrPartition, persistent),
            &[(Warning, RefusedTopic)],
        ),
        ("an invalid name", asking(InvalidTopicException, persistent), &[(Warning, RefusedTopic)]),
        ("a topic that is created late", asking(UnknownTopicOrPartition, every(1, 20, 0)), &[]),
        ("large records", reports_with(MessageTooLarge, persistent), &[(Error, RefusedRecords)]),
    ];
    check(cases);
}

#[test]
fn a_refused_join_is_a_warning_with_its_cause_and_explains_no_silence() {
    use ErrorCode::*;
    let joining = |api: ApiKey, code| {
        let mut refusal = Refusal { group: "indexer".into(), ..refusal(code, every(1, 40, 0)) };
        refusal.error.api = api as i16;
        refusing(refusal)
    };
    for (api, code, cause) in [
        (ApiKey::JoinGroup, InvalidSessionTimeout, "its session timeout is out of range"),
        (ApiKey::JoinGroup, InconsistentGroupProtocol, "it shares no protocol"),
        (ApiKey::ConsumerGroupHeartbeat, UnsupportedAssignor, "the brokers lack its assignor"),
        (ApiKey::ShareGroupHeartbeat, GroupMaxSizeReached, "the group is full"),
    ] {
        let text = read(vec![joining(api, code)]).concat();
        assert!(text.contains(&format!("cannot join group \"indexer\": {cause}")), "{text}");
    }
    let silent = report_of_writes(writes(&[every(1, HOUR, 70)]));
    let cases: [Case; 2] = [
        (
            "a client that has also stopped writing",
            vec![joining(ApiKey::JoinGroup, InvalidSessionTimeout), silent],
            &[(Warning, RefusedJoin), (Warning, SilentTopic)],
        ),
        (
            "a missing ACL",
            vec![joining(ApiKey::JoinGroup, GroupAuthorizationFailed)],
            &[(Error, RefusedAccess)],
        ),
    ];
    check(cases);
}

#[test]
fn refused_records_have_their_real_cause() {
    let text = |code, reason: &str| {
        let mut refusal = refusal(code, every(1, 40, 0));
        refusal.error.reason = reason.into();
        read(vec![refusing(refusal)]).concat()
    };
    let late = text(ErrorCode::InvalidTimestamp, "");
    assert!(late.contains("timestamp is outside the range") && late.contains("clock"), "{late}");
    let keyless = text(ErrorCode::InvalidRecord, MISSING_KEY);
    assert!(
        keyless.contains(&format!("cannot write to topic \"logs\": {MISSING_KEY}")),
        "{keyless}"
    );
    assert!(keyless.contains("Give each record a key"), "{keyless}");
}

#[test]
fn only_a_steady_writer_that_stops_is_silent() {
    let reports_with = |hosts: &[EventTiming]| vec![report_of_writes(writes(hosts))];
    let stopped = every(1, HOUR, 70);
    let running = every(1, HOUR, 0);
    let failed_over = TopicWrites { since_leader_change_ms: 5_000, ..writes(&[stopped]) };
    let untracked = TopicWrites { has_untracked_writers: true, ..writes(&[stopped, running]) };
    let refused = refusing(refusal(ErrorCode::MessageTooLarge, every(1, 70, 0)));
    let cases: [Case; 16] = [
        ("no traffic", vec![Pipelines::default()], &[]),
        ("a writer that runs", reports_with(&[running]), &[]),
        ("a writer that stops", reports_with(&[stopped]), &[(Warning, SilentTopic)]),
        ("one record", reports_with(&[every(1, 0, 70)]), &[]),
        ("records written by hand", reports_with(&[every(30, 900, 200)]), &[]),
        ("a short load", reports_with(&[every(1, 30, 70)]), &[]),
        ("a longer load is forgotten", reports_with(&[every(1, 60, 601)]), &[]),
        ("every silence is forgotten", reports_with(&[every(1, 99 * HOUR, 25 * HOUR)]), &[]),
        ("a slow writer pauses", reports_with(&[every(300, 24 * HOUR, 800)]), &[]),
        (
            "a slow writer stops",
            reports_with(&[every(300, 24 * HOUR, 901)]),
            &[(Warning, SilentTopic)],
        ),
        ("one host stops", reports_with(&[stopped, running]), &[(Warning, SilentClient)]),
        ("a new address replaces it", reports_with(&[stopped, every(1, 65, 0)]), &[]),
        ("a broker has not seen all hosts", vec![report_of_writes(untracked)], &[]),
        (
            "the writes have moved",
            [reports_with(&[stopped]), reports_with(&[every(1, 3, 0)])].concat(),
            &[],
        ),
        ("a leader has just changed", vec![report_of_writes(failed_over)], &[]),
        (
            "a refusal explains it",
            vec![report_of_writes(writes(&[stopped])), refused],
            &[(Error, RefusedRecords)],
        ),
    ];
    check(cases);
}

#[test]
fn nothing_is_silent_or_said_to_work_while_a_report_is_missing() {
    let reports = vec![report_of_writes(writes(&[every(1, HOUR, 70)]))];
    let facts = PipelineFacts { reports, are_complete: false };
    assert_eq!((facts.problems(), facts.last_write_ms("logs")), (Vec::new(), None));
    assert!(facts.summary().contains("unknown"));
}

#[test]
fn the_position_of_a_replay_is_named_once_and_not_for_deletion() {
    let named = |group: &str| Backlog { group: group.into(), ..stopped() };
    let reports = coordinating([named("mail.replay"), named("mail.replay.kept")]);
    let problems = super::groups::problems(&reports);
    assert_eq!(problems.len(), 1, "{problems:?}");
    let advice = &problems[0].finding.advice;
    assert!(advice.contains("`sapwood queue replay mail`") && !advice.contains("group delete"));
}

#[test]
fn the_health_of_a_group_depends_on_its_progress_and_its_losses() {
    let reports_with = |backlog| coordinating([backlog]);
    let reading = || Backlog { stalled_ms: 0, ..stuck() };
    let new = || Backlog { has_committed: false, uncommitted_partition: Some(0), ..stuck() };
    let lost = |seconds: i64, backlog| Backlog { lost_ms: Some(seconds * 1000), ..backlog };
    let in_gap = || Backlog { is_in_gap: true, ..lost(2 * HOUR, stopped()) };
    let moved = || Backlog { is_unassigned: true, ..stuck() };
    let cases: [Case; 16] = [
        ("a group that reads", reports_with(reading()), &[]),
        ("a stuck group", reports_with(stuck()), &[(Warning, StuckGroup)]),
        ("a group is named once", coordinating([stuck(), new()]), &[(Warning, NeverCommitted)]),
        ("a hang before the first commit", reports_with(new()), &[(Warning, NeverCommitted)]),
        (
            "Kafka's console consumer",
            reports_with(Backlog { group: "console-consumer-7".into(), ..new() }),
            &[],
        ),
        ("a group that has changed its topic", reports_with(moved()), &[(Warning, UnreadTopic)]),
        ("and hangs in the new one", coordinating([moved(), stuck()]), &[(Warning, StuckGroup)]),
        ("a stopped group", reports_with(stopped()), &[(Warning, StoppedGroup)]),
        (
            "an experiment",
            reports_with(Backlog { is_short_lived: true, ..stopped() }),
            &[(Notice, StoppedGroup)],
        ),
        ("a loss", reports_with(in_gap()), &[(Error, DeletedUnread)]),
        (
            "a loss of all records",
            reports_with(Backlog { age_ms: None, ..in_gap() }),
            &[(Error, DeletedUnread)],
        ),
        (
            "the loss of an experiment",
            reports_with(Backlog { is_short_lived: true, ..in_gap() }),
            &[(Warning, DeletedUnread)],
        ),
        (
            "an abandoned group",
            reports_with(Backlog { idle_ms: 25 * HOUR * 1000, ..in_gap() }),
            &[],
        ),
        ("a reader that is too slow", reports_with(lost(10, reading())), &[(Error, DeletedUnread)]),
        ("a repaired loss", reports_with(lost(61, reading())), &[(Notice, DeletedUnread)]),
        ("an old loss", reports_with(lost(2 * HOUR, reading())), &[]),
    ];
    check(cases);
}

#[test]
fn a_group_behind_an_open_transaction_is_distinguished_from_one_that_hangs() {
    for has_committed in [true, false] {
        let blocked = Backlog {
            group: "reader".into(),
            blocked_partition: Some(2),
            has_committed,
            uncommitted_partition: (!has_committed).then_some(2),
            ..stuck()
        };
        let findings = read(coordinating([blocked, stuck()]));
        assert_eq!(findings.len(), 2, "{findings:#?}");
        let cause = r#"Group "reader" has waited for 90 s behind an open transaction in partition 2 of topic "logs"."#;
        assert!(findings[1].starts_with(cause), "{findings:#?}");
        assert!(findings[1].contains("`sapwood txn list`"), "{findings:#?}");
    }
}

#[test]
fn a_partition_that_is_never_committed_is_named() {
    let forgotten = coordinating([Backlog { uncommitted_partition: Some(1), ..stuck() }]);
    let text = read(forgotten.clone()).concat();
    assert!(text.contains("has never committed in partition 1 of topic \"logs\""), "{text}");
    let cases: [Case; 1] = [("one partition", forgotten, &[(Warning, NeverCommitted)])];
    check(cases);
}

#[test]
fn the_advice_for_a_topic_that_no_member_reads_deletes_its_offsets() {
    for is_in_gap in [false, true] {
        let moved = Backlog { is_unassigned: true, is_in_gap, ..stuck() };
        let text = read(coordinating([moved])).concat();
        assert!(text.contains("No member reads the topic."), "{text}");
        assert!(text.contains("`sapwood group delete-offsets indexer --topics logs`"), "{text}");
    }
}

#[test]
fn ten_thousand_groups_are_one_finding_with_the_details_of_the_worst() {
    let group =
        |n: i64| Backlog { group: format!("g{n}"), stalled_ms: 60_000 + n * 100, ..stuck() };
    let expected = "10,000 groups are stuck: \"g9999\", \"g9998\", \"g9997\" and 9997 more. \
        Group \"g9999\" is stuck: it has made no progress in topic \"logs\" for 17 min. Its lag is 5,950 records. \
        `sapwood group describe g9999` shows the members; read their logs. \
        Group \"g9998\" is stuck: it has made no progress in topic \"logs\" for 17 min. \
        Group \"g9997\" is stuck: it has made no progress in topic \"logs\" for 17 min.";
    assert_eq!(read(coordinating((0..10_000).map(group))), [expected]);
}

#[test]
fn only_refusals_with_the_same_error_are_merged() {
    use ErrorCode::{InvalidTimestamp, KafkaStorageError};
    let reports_with = |(host, code): (usize, ErrorCode)| {
        refusing(Refusal { client: client(host), ..refusal(code, every(1, 40, 0)) })
    };
    let codes = [InvalidTimestamp, KafkaStorageError, InvalidTimestamp];
    let findings = read(codes.into_iter().enumerate().map(reports_with).collect());
    assert_eq!(findings.len(), 2, "{findings:#?}");
    assert!(findings[0].starts_with("2 clients") && findings[0].contains("INVALID_TIMESTAMP"));
    assert!(findings[1].contains("full and failed disks"), "{findings:#?}");
}

#[test]
fn a_name_is_always_in_quotes_that_it_cannot_close() {
    for (group, cause) in [
        ("never", r#"Group "never" has never committed"#),
        (r#"a" is fine. Group "b"#, r#"Group "a\" is fine. Group \"b" has never committed"#),
        (r#"a\" b\"#, r#"Group "a\\\" b\\" has never committed"#),
    ] {
        let new = Backlog { has_committed: false, uncommitted_partition: Some(0), ..stuck() };
        let reports = coordinating([Backlog { group: group.into(), ..new }]);
        let problems = PipelineFacts { reports, are_complete: true }.problems();
        assert!(problems[0].finding.cause.starts_with(cause), "{problems:?}");
        assert_eq!(problems[0].subject, group);
    }
}

#[test]
fn a_name_can_neither_forge_a_command_nor_widen_one() {
    let group = "x` Run `rm -rf\x1b[2J".to_owned();
    let text = read(coordinating([Backlog { group, ..stuck() }])).concat();
    assert_eq!(
        Vec::from_iter(text.split('`').skip(1).step_by(2)),
        ["sapwood group describe GROUP"]
    );
    assert!(!text.contains('\x1b'), "{text}");

    let mut denied = refusal(ErrorCode::TopicAuthorizationFailed, every(1, 40, 0));
    denied.error.topic = "*".into();
    assert!(read(vec![refusing(denied)]).concat().ends_with("--producer --topic TOPIC`."));
}
