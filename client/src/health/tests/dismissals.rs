//! Tests of dismissals, and of the order of warnings.

use super::*;

/// The time of the brokers' clocks, in seconds.
const NOW: i64 = 1_000 * HOUR;

fn member(id: &str, seconds_ago: i64) -> String {
    format!("{id}:{}", (NOW - seconds_ago) * 1000)
}

/// Adds the report of a broker that has only these members of the setting.
fn with(members: &[String], mut reports: Vec<Pipelines>) -> Vec<Pipelines> {
    let dismissals = members.to_vec();
    reports.push(Pipelines { dismissals, wall_time_ms: NOW * 1000, ..Pipelines::default() });
    reports
}

fn silent_for(seconds: i64) -> Vec<Pipelines> {
    vec![report_of_writes(writes(&[every(1, HOUR, seconds)]))]
}

#[test]
fn a_dismissal_covers_one_occurrence_of_one_warning() {
    let topic = [member("silent_topic:logs", 300)];
    let group = [member("stopped_group:indexer", 30)];
    let one_host = || writes(&[every(1, HOUR, 600), every(1, HOUR, 0)]);
    let later =
        TopicWrites { topic: "web".into(), ..writes(&[every(1, HOUR, 70), every(1, HOUR, 0)]) };
    let host = [member("silent_client:10.0.0.0", 300)];
    let cases: [Case; 11] = [
        ("a silence", with(&topic, silent_for(600)), &[(Notice, SilentTopic)]),
        ("the next silence", with(&topic, silent_for(200)), &[(Warning, SilentTopic)]),
        (
            "another topic",
            with(&[member("silent_topic:web", 300)], silent_for(600)),
            &[(Warning, SilentTopic)],
        ),
        (
            "a time in the future",
            with(&[member("silent_topic:logs", -HOUR)], silent_for(600)),
            &[(Warning, SilentTopic)],
        ),
        ("nonsense", with(&["logs".into()], silent_for(600)), &[(Warning, SilentTopic)]),
        ("a host", with(&host, vec![report_of_writes(one_host())]), &[(Notice, SilentClient)]),
        (
            "the host stops in another topic",
            with(&host, vec![report_of_writes(one_host()), report_of_writes(later)]),
            &[(Warning, SilentClient)],
        ),
        ("a group", with(&group, coordinating([stopped()])), &[(Notice, StoppedGroup)]),
        ("it returns, but hangs", with(&group, coordinating([stuck()])), &[(Warning, StuckGroup)]),
        (
            "its records are about to expire",
            with(&group, coordinating([Backlog { expires_ms: Some(80_000), ..stopped() }])),
            &[(Error, StoppedGroup)],
        ),
        (
            "it loses records",
            with(&group, coordinating([Backlog { is_in_gap: true, ..stopped() }])),
            &[(Error, DeletedUnread)],
        ),
    ];
    check(cases);
}

#[test]
fn a_plan_dismisses_any_name_and_removes_only_what_is_obsolete() {
    let old = [member("silent_topic:logs", 2 * HOUR), member("silent_topic:web", 2 * HOUR)];
    let odd = Backlog { group: "a:1, b%2C".into(), ..stuck() };
    let reports = [silent_for(3 * HOUR), coordinating([odd])].concat();
    let mut facts = PipelineFacts { reports: with(&old, reports.clone()), are_complete: true };
    let wanted = ["stuck_group".to_owned()];
    let plan = facts.plan_dismissal(&wanted).expect("it is a warning");
    assert_eq!(plan.obsolete, old[1..]);
    assert_eq!(plan.added, [member("stuck_group:a:1%2C b%252C", 0)]);
    let findings = read(with(&plan.added, reports));
    assert!(findings[1].starts_with("Dismissed: Group"), "{findings:#?}");
    assert!(facts.summary().ends_with("An operator has dismissed 1 warning."));

    let dismissed = ["silent_topic:logs".to_owned()];
    assert_eq!(facts.plan_dismissal(&dismissed).err(), Some("silent_topic:logs"));
    facts.reports[0].is_restricted = true;
    assert!(facts.plan_dismissal(&wanted).expect("it is a warning").obsolete.is_empty());
}

#[test]
fn a_report_keeps_only_the_dismissals_about_its_own_facts() {
    let ids = ["silent_topic:logs", "silent_client:10.0.0.0", "stuck_group:logs", "silent_topic:x"];
    let mut report = silent_for(600).remove(0);
    report.dismissals = ids.map(|id| member(id, 0)).into();
    retain_relevant_dismissals(&mut report);
    assert_eq!(report.dismissals, [member(ids[0], 0), member(ids[1], 0)]);
}

#[test]
fn a_silent_writer_ranks_below_a_stuck_group() {
    let reports = [silent_for(600), coordinating([stuck()])].concat();
    let cases: [Case; 1] = [("both", reports, &[(Warning, StuckGroup), (Warning, SilentTopic)])];
    check(cases);
}
