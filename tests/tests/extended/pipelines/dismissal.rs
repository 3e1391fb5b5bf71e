//! An operator dismisses a warning of the health report.

use std::time::Duration;

use protocol::extension::DescribePipelines;
use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::fixtures::console_client::{ConsoleClient, assert_fails};
use sapwood_tests::fixtures::doctor::{await_finding, doctor};
use sapwood_tests::fixtures::logins::{add_logins, login, with};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::wait;
use sapwood_tests::raw_client::RawClient;

use super::{LIMIT, Pipeline, assert_has};

const ID: &str = "stopped_group:archiver";
const WARNING: &str = "stopped group | warning | Group \"archiver\" has stopped";
const DISMISSED: &str = "Dismissed: Group \"archiver\" has stopped";

/// Starts a broker whose report has [`WARNING`]. The user `ops` may do anything, `ada` may see the
/// group, and `eve` nothing. Also returns the address at which they log in.
fn start(console: &ConsoleClient) -> (Pipeline, String) {
    let mut logins = String::new();
    let mut pipeline = Pipeline::start_with(|properties| {
        logins = add_logins(properties);
        properties.set("authorizer.class.name", AUTHORIZER);
        let audit = properties.dir().join("audit.log").display().to_string();
        properties.set("super.users", "User:ANONYMOUS;User:ops").set("audit.log.file", &audit);
        properties.set("http.listener", &console.address.to_string());
    });
    pipeline.run("topic create logs");
    pipeline.run("group seek archiver --topics logs --to start --execute");
    pipeline.produce("logs", b"a line\n");
    for user in ["ops", "ada", "eve"] {
        pipeline.run(&format!("user create {user} --password secret"));
    }
    pipeline.run("acl create --allow ada --operation describe --topic logs");
    pipeline.run("acl create --allow ada --operation describe --group archiver");
    // A group stops after a minute. It is only a note until a restart makes the broker forget that
    // it has hardly run.
    wait::pause(Duration::from_secs(60));
    pipeline.0.restart().expect("the broker restarts");
    await_finding(&address(&pipeline), WARNING);
    (pipeline, logins)
}

fn address(pipeline: &Pipeline) -> String {
    pipeline.0.address().to_string()
}

/// Waits for these numbers of problems that raise an alert, and of dismissed ones.
fn await_metrics(ops: &ConsoleClient, expected: [f64; 2]) {
    let are_expected = || {
        let samples = Samples::parse(&ops.get("/metrics").body).ok()?;
        let sums = ["sapwood_pipeline_problems", "sapwood_pipeline_dismissed_problems"]
            .map(|name| samples.of_metric(name).map(|(_, value)| value).sum::<f64>());
        (sums == expected).then_some(())
    };
    wait::until_slowly("the metrics", LIMIT, are_expected).expect("they have these values");
}

#[test]
fn a_dismissal_needs_a_permission_holds_for_everyone_and_survives_a_restart() {
    let console = ConsoleClient::of_free_port();
    let (mut pipeline, logins) = start(&console);
    let ops = console.logged_in("ops:secret");
    let ada = login(&logins, "SCRAM-SHA-256", "ada", "secret");
    await_metrics(&ops, [1.0, 0.0]);
    assert_has(&doctor(&address(&pipeline)).concat(), &format!("`sapwood doctor --dismiss {ID}`"));
    assert_has(&pipeline.fail("doctor --dismiss stopped_group:other"), ID);
    assert_has(&pipeline.fail("doctor --dismiss stoped_group:archiver"), "unknown kind of finding");
    assert_eq!(with(&ada, &["doctor", "--dismiss", ID]).code, Some(4), "she may only see it");

    assert_has(&pipeline.run(&format!("doctor --dismiss {ID}")), "dismissed: Group \"archiver\"");
    await_metrics(&ops, [0.0, 1.0]);
    assert_has(&with(&ada, &["doctor", "-o", "csv"]).out, "Dismissed: Group");
    assert_has(&pipeline.fail(&format!("doctor --dismiss {ID}")), "is already dismissed");
    let mut eve = RawClient::log_in(logins.parse().expect("an address"), "eve", "secret");
    let facts = eve.call(0, &DescribePipelines::default()).content.expect("the facts");
    assert!(facts.dismissals.is_empty(), "she may not learn the group's name: {facts:?}");
    assert!(!pipeline.run("cluster export").contains("health.dismissed"));

    pipeline.0.restart().expect("the broker restarts");
    await_finding(&address(&pipeline), DISMISSED);
    assert!(!ops.get("/brokers").body.contains("has stopped"), "the banner is gone");

    pipeline.run("cluster config unset health.dismissed.findings");
    ops.sees("/", "has stopped: it has no members");
    await_metrics(&ops, [1.0, 0.0]);
    assert_has(&ops.get("/").body, &format!("name=\"id\" value=\"{ID}\""));
    pipeline.run("acl create --allow ada --operation describe --cluster");
    let viewer = console.logged_in("ada:secret");
    assert!(!viewer.complete("/").contains("/dismiss"), "she has no button");
    ops.submit("/dismiss", &[("id", ID)]).expect("it is dismissed");
    ops.sees("/", DISMISSED);
    assert_fails(ops.submit("/dismiss", &[("id", ID)]), "has ended, or is dismissed");

    let audit = pipeline.0.properties().dir().join("audit.log");
    let is_change = |line: &str| line.contains("User:ops") && line.contains("ALTER_CONFIGS");
    let is_audited = || std::fs::read_to_string(&audit).ok()?.lines().any(is_change).then_some(());
    wait::until("the audit log", LIMIT, is_audited).expect("it has the change");
}
