//! Tests of the findings about groups that fall behind, or keep losing their members.

use super::*;

fn slow() -> Backlog {
    Backlog {
        stalled_ms: 0,
        lag: 1_200,
        age_ms: Some(120_000),
        written_per_hour: 10 * HOUR,
        read_per_hour: 2 * HOUR,
        is_growing: true,
        loss_ms: Some(225_000),
        ..stuck()
    }
}

/// Returns the report about a group with this number of dropouts.
fn dropping_out(count: i32, backlog: Option<Backlog>) -> Vec<Pipelines> {
    let dropouts = Dropouts {
        group: "indexer".into(),
        count,
        span_ms: 40_000,
        cause: DepartureCause::PollTimeout.name().into(),
        reason: "consumer poll timeout has expired.".into(),
        client_id: "logstash".into(),
        address: "10.0.0.7".into(),
        rebalance_timeout_ms: 10_000,
    };
    let backlogs = Vec::from_iter(backlog.map(|backlog| Backlog { dropouts: count, ..backlog }));
    vec![Pipelines { dropouts: vec![dropouts], backlogs, ..Pipelines::default() }]
}

#[test]
fn a_group_that_falls_behind_is_named_with_both_rates_and_the_time_left() {
    let far_behind = Backlog { lag: 100_000, age_ms: Some(4_000_000), loss_ms: None, ..slow() };
    for (backlog, expected) in [
        (
            slow(),
            "written 10/s, read 2/s; records expire unread in 3 min at the earliest. Its lag is 1,200",
        ),
        (slow(), "more consumers than partitions do not help"),
        (Backlog { loss_ms: Some(0), ..slow() }, "; unread records can be deleted at any time."),
        (Backlog { read_per_hour: 90, ..far_behind }, "written 10/s, read 1.5/min. Its lag"),
        (Backlog { is_growing: false, ..slow() }, r#"cannot catch up in time in topic "logs""#),
    ] {
        let text = read(coordinating([backlog])).concat();
        assert!(text.contains(expected), "{text}");
    }
    let cases: [Case; 3] = [
        ("a near loss", coordinating([slow()]), &[(Warning, FallingBehind)]),
        ("a distant loss", coordinating([Backlog { loss_ms: Some(1_200_001), ..slow() }]), &[]),
        (
            "a loss that has begun",
            coordinating([Backlog { lost_ms: Some(0), ..slow() }]),
            &[(Error, DeletedUnread)],
        ),
    ];
    check(cases);
}

#[test]
fn a_warning_becomes_an_error_when_records_are_about_to_expire() {
    let expiring = |seconds: i64| Backlog { expires_ms: Some(seconds * 1000), ..stuck() };
    let old = Backlog { age_ms: Some(100 * HOUR * 1000), ..expiring(7 * HOUR) };
    let overtaken = Backlog { loss_ms: Some(100_000), ..slow() };
    let keeps_ahead = Backlog { expires_ms: Some(1_000), ..slow() };
    let cases: [Case; 6] = [
        ("less than half of the retention", coordinating([expiring(91)]), &[(Warning, StuckGroup)]),
        ("more than half", coordinating([expiring(89)]), &[(Error, StuckGroup)]),
        ("many hours are left", coordinating([old]), &[(Warning, StuckGroup)]),
        ("a slow group", coordinating([overtaken]), &[(Error, FallingBehind)]),
        ("it reads the oldest in time", coordinating([keeps_ahead]), &[(Warning, FallingBehind)]),
        ("a rebalance loop", dropping_out(3, Some(expiring(89))), &[(Error, RebalanceLoop)]),
    ];
    check(cases);
}

#[test]
fn a_group_whose_consumers_drop_out_is_never_called_stopped() {
    let reading = || Some(Backlog { stalled_ms: 0, ..stuck() });
    let losing = Backlog { is_in_gap: true, is_short_lived: true, ..stopped() };
    let just_left = Backlog { idle_ms: 10_000, ..stopped() };
    let cases: [Case; 7] = [
        ("a loop without offsets", dropping_out(3, None), &[(Warning, RebalanceLoop)]),
        ("a loop with progress", dropping_out(3, reading()), &[(Warning, RebalanceLoop)]),
        ("a loop without members", dropping_out(3, Some(stopped())), &[(Warning, RebalanceLoop)]),
        ("a first long batch", dropping_out(1, Some(stopped())), &[(Warning, RebalanceLoop)]),
        ("two accidents", dropping_out(2, reading()), &[]),
        ("a member that has just left", coordinating([just_left]), &[(Warning, StuckGroup)]),
        (
            "a loop that loses records",
            dropping_out(3, Some(losing)),
            &[(Error, DeletedUnread), (Warning, RebalanceLoop)],
        ),
    ];
    for (claim, reports, _) in &cases {
        let text = read(reports.clone()).concat();
        for untrue in ["stopped", "group delete", "Start its consumers"] {
            assert!(!text.contains(untrue), "{claim}: {text}");
        }
    }
    check(cases);
}

#[test]
fn a_rebalance_loop_has_its_cause_and_the_reason_of_the_client() {
    use DepartureCause::*;
    for (cause, reason, expected) in [
        (PollTimeout, "poll timeout.", "10.0.0.7 exceeds its max.poll.interval.ms of 10 s."),
        (PollTimeout, "", "10.0.0.7 probably exceeds its max.poll.interval.ms of 10 s."),
        (SessionTimeout, "", "sends no heartbeat within its session timeout."),
        (RebalanceTimeout, "", "does not respond to a rebalance within 10 s."),
        (Left, "\" `rm`\x1b", r#"3 times in 40 s, with the reason "\" 'rm'\u001b"."#),
    ] {
        let mut reports = dropping_out(3, None);
        reports[0].dropouts[0].cause = cause.name().into();
        reports[0].dropouts[0].reason = reason.into();
        let text = read(reports).concat();
        let start = r#"Group "indexer" is in a rebalance loop: consumer "logstash" at 10.0.0.7 "#;
        assert!(text.starts_with(start) && text.contains(expected), "{text}");
    }
}

#[test]
fn a_rebalance_loop_is_hidden_from_a_user_who_may_not_describe_the_group() {
    let mut reports = dropping_out(3, None);
    reports[0].restrict("User:eve", |_, name| name != "indexer");
    assert_eq!(read(reports), [""; 0]);
}
