//! The health report names consumers that are too slow, and none that merely restart or drain a
//! spike. The scenarios of each test run side by side, and mostly wait.

use std::time::Duration;

use client::health::PipelineFacts;
use client::producer::Record;
use protocol::extension::DescribePipelines;
use sapwood_tests::fixtures::doctor::doctor;
use sapwood_tests::fixtures::pipeline::{Pipeline, assert_has, name};
use sapwood_tests::peers::Peer;
use sapwood_tests::process::{Child, wait};
use sapwood_tests::raw_client::RawClient;

/// The time within which a failing pipeline is named.
const LIMIT: Duration = Duration::from_secs(180);

const CLASSIC: &str = "group.protocol=classic session.timeout.ms=3000 heartbeat.interval.ms=300";
const MODERN: &str = "group.protocol=consumer";

/// Starts a consumer with the arguments of `slow_consumer.py` that follow the address.
fn consumer(pipeline: &Pipeline, peer: &Peer, arguments: &str) -> Child {
    let mut command = peer.new_command();
    command.arg(pipeline.0.address().to_string()).args(arguments.split(' '));
    let log = tempfile::NamedTempFile::new_in(pipeline.0.properties().dir()).expect("a file");
    let (_, log) = log.keep().expect("it is kept");
    Child::start(arguments, &mut command, &log).expect("a consumer")
}

/// Returns the findings of `doctor` about groups.
fn findings(pipeline: &Pipeline) -> String {
    let mut rows = doctor(&pipeline.0.address().to_string());
    rows.retain(|row| row.contains("Group \""));
    rows.join("\n")
}

/// Returns the value of a column of `group lag`.
fn lag_cell(pipeline: &Pipeline, group: &str, column: &str) -> serde_json::Value {
    pipeline.rows(&format!("group lag {group}"))[0][column].clone()
}

/// Starts three members, and replaces each of them three times. One round kills them, if `kills`.
fn restart_repeatedly(pipeline: &Pipeline, peer: &Peer, arguments: &str, kills: bool) {
    let start = || {
        let member = consumer(pipeline, peer, arguments);
        let is_assigned = || member.output().contains("assigned").then_some(());
        wait::until_slowly("an assignment", LIMIT, is_assigned).expect(arguments);
        member
    };
    let mut members = [(); 3].map(|()| start());
    for round in 0..3 {
        for member in &mut members {
            if kills && round == 1 {
                member.kill();
            } else {
                member.stop(LIMIT).expect("it stops");
            }
            *member = start();
        }
    }
}

#[test]
fn a_rebalance_loop_is_named_with_its_cause_but_a_rolling_restart_is_not() {
    let [java, librdkafka] = Peer::slow_consumers().expect("the clients");
    let pipeline = Pipeline::start_with(|properties| {
        properties.set("group.min.session.timeout.ms", "1000");
        properties.set("group.initial.rebalance.delay.ms", "0");
        properties.set("group.consumer.min.heartbeat.interval.ms", "300");
        properties.set("group.consumer.heartbeat.interval.ms", "300");
    });
    pipeline.run("topic create logs -p 3");
    pipeline.produce("logs", "a line\n".repeat(1_000).as_bytes());
    // Each batch takes six seconds. Only Java's classic protocol says why the member leaves.
    let loops = [
        ("java-classic", &java, 1_200, CLASSIC, "exceeds"),
        ("java-modern", &java, 1_200, MODERN, "probably exceeds"),
        ("rdkafka-classic", &librdkafka, 6_000, CLASSIC, "probably exceeds"),
        ("rdkafka-modern", &librdkafka, 6_000, MODERN, "probably exceeds"),
    ];
    let mut consumers = Vec::new();
    for (group, peer, record_ms, protocol, _) in loops {
        let arguments = format!("logs {group} {record_ms} {protocol} max.poll.interval.ms=3000");
        consumers.push(consumer(&pipeline, peer, &arguments));
    }
    restart_repeatedly(&pipeline, &librdkafka, &format!("logs rolled-old 0 {CLASSIC}"), true);
    restart_repeatedly(&pipeline, &librdkafka, &format!("logs rolled-new 0 {MODERN}"), false);

    let mut raw = RawClient::connect(pipeline.0.address());
    let mut facts = PipelineFacts::default();
    let has_all_loops = wait::until_slowly("the loops", LIMIT, || {
        facts.reports = vec![raw.call(0, &DescribePipelines::default()).content?];
        let dropouts = &facts.reports[0].dropouts;
        (dropouts.iter().filter(|series| series.is_loop()).count() >= loops.len()).then_some(())
    });
    has_all_loops.unwrap_or_else(|late| panic!("{late}: {facts:#?}"));
    assert_eq!(facts.reports[0].dropouts.len(), loops.len(), "no restart counts: {facts:#?}");
    let problems = facts.problems();
    for (group, .., verb) in loops {
        let problem = problems.iter().find(|problem| problem.subject == group).expect(group);
        let cause = format!("at 127.0.0.1 {verb} its max.poll.interval.ms of 3 s.");
        assert_has(&problem.finding.cause, &cause);
    }
    let report = findings(&pipeline);
    assert_has(&report, "rebalance loop | warning | 4 groups keep losing members");
    assert_has(&report, r#"with the reason "consumer poll timeout has expired""#);
    pipeline.await_row("group lag rdkafka-classic", |row| row["trend"] == "rebalancing");
    for untrue in ["stopped", "group delete", "rolled"] {
        assert!(!findings(&pipeline).contains(untrue), "{report}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: a lag must grow for two minutes"]
async fn a_group_that_falls_behind_is_named_but_not_one_that_drains_a_spike() {
    let [java, _] = Peer::slow_consumers().expect("the clients");
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs spiky -p 3 -c retention.ms=300000");
    // Each topic gets ten records a second. The groups can read two and twenty-five.
    let _indexer = consumer(&pipeline, &java, "logs indexer 500");
    let _drainer = consumer(&pipeline, &java, "spiky drainer 40");
    let client = pipeline.client();
    let started = wait::now();
    let mut named = None;
    let mut largest_spike = 0;
    for second in 1..=200 {
        let spike = if (21..=40).contains(&second) { 100 } else { 10 };
        let mut records = Vec::new();
        for (topic, count) in [("logs", 10), ("spiky", spike)] {
            for number in 0..count {
                records.push(Record::new(name(topic), "a line").key(format!("{second}-{number}")));
            }
        }
        client.write(records).await.expect("records are written");
        if second % 5 == 0 {
            let report = findings(&pipeline);
            assert!(!report.contains("drainer") && !report.contains("stuck"), "{report}");
            if named.is_none() && report.contains("is falling behind") {
                named = Some((second, report));
            }
        }
        if second == 40 {
            largest_spike = lag_cell(&pipeline, "drainer", "lag").as_i64().expect("a lag");
        }
        let next = started + Duration::from_secs(second);
        wait::pause(next.saturating_duration_since(wait::now()));
    }
    let (second, report) = named.expect("the indexer is named");
    assert!(second <= LIMIT.as_secs(), "only after {second} seconds");
    assert_has(&report, r#"Group "indexer" is falling behind in topic "logs": written "#);
    assert_has(&report, "; records expire unread in ");
    assert_eq!(lag_cell(&pipeline, "indexer", "trend"), "falling behind");
    let drained = lag_cell(&pipeline, "drainer", "lag").as_i64().expect("a lag");
    assert!(largest_spike > 1_000 && drained < 200, "from {largest_spike} to {drained}");
}
