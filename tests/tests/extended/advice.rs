//! The advice of errors and findings helps: each test runs the suggested command, and tries again.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::process::Command;
use std::time::Duration;

use config::{Class, TOPIC_DEFINITIONS};
use protocol::fields::text;
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::{ApiVersionsRequest, MetadataRequest, OffsetCommitRequest};
use sapwood_tests::fixtures::acls::enable_acls;
use sapwood_tests::fixtures::command_line::words;
use sapwood_tests::fixtures::doctor::{await_finding, doctor, follow_advice, suggested_command};
use sapwood_tests::fixtures::listeners::MODULE;
use sapwood_tests::fixtures::logins::login;
use sapwood_tests::fixtures::pipeline::{LIMIT, Pipeline, assert_has};
use sapwood_tests::fixtures::registry;
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{
    CmdOutput, Properties, Sapwood, binary, free_port, is_serving, sapwood_command, wait,
};
use sapwood_tests::raw_client::{RawClient, frame};
use tempfile::TempDir;

/// Commands that a user without any ACL is denied.
const DENIED: &[&str] = &[
    "topic create new",
    "topic describe logs",
    "topic alter logs -c retention.ms=30d",
    "topic config list logs",
    "topic add-partitions logs --to 2",
    "topic produce logs --file line",
    "topic consume logs -n 1",
    "topic consume logs -n 1 -g readers -o start",
    "topic offsets logs",
    "topic dump logs --file dump",
    "topic trim old --offset 0 -y",
    "topic delete old -y",
    "group describe idle",
    "group config list idle",
    "group seek idle --topics logs --to start --execute",
    "group delete idle -y",
    "queue create jobs",
    "schema register logs-value schema.avsc",
    "schema get logs-value",
    "schema config logs-value --compatibility NONE",
    "schema config --compatibility NONE",
    "acl list",
    "quota list",
    "quota set --user bob --produce 1MB",
    "user list",
    "user create bob --password his",
    "cluster config list",
    "cluster config set log.retention.ms=30d",
    "cluster logdirs",
    "cluster quorum",
];

/// The commands with which a team works on its own prefix.
const OF_TEAM: &[&str] = &[
    "topic create team.logs",
    "topic produce team.logs --file line",
    "topic describe team.logs",
    "topic alter team.logs -c retention.ms=30d",
    "topic consume team.logs -g team.readers -o start -n 1",
    "group describe team.readers",
    "group delete team.readers -y",
    "schema register team.logs-value schema.avsc",
    "queue create team.jobs --group team.workers",
    "topic delete team.logs -y",
];

/// A command that prepares a failure, the one that fails, and whether the advice lets it succeed.
/// Other advice only shows where to look.
const FAILURES: &[(&str, &str, bool)] = &[
    ("topic create kept -c deletion.protection=true", "topic delete kept --dry-run", true),
    ("topic create any", "topic describe missing", false),
    ("topic create other", "group describe missing", false),
    ("topic create third", "txn describe missing", false),
    ("topic create fourth", "topic undelete missing", false),
];

/// A broker that enforces ACLs, with one user for each of [`DENIED`].
struct SecuredBroker {
    pipeline: Pipeline,
    logins: String,
}

impl SecuredBroker {
    fn start() -> Self {
        let mut logins = String::new();
        let pipeline = Pipeline::start_with(|properties| {
            logins = enable_acls(properties);
            registry::enable(properties);
            let mut users = MODULE.to_owned();
            for number in 0..DENIED.len() {
                users += &format!(" user_u{number}=\"secret\"");
            }
            properties.set("listener.name.sasl_plaintext.plain.sasl.jaas.config", &(users + ";"));
        });
        let dir = pipeline.0.properties().dir();
        fs::write(dir.join("line"), "an event\n").expect("a file");
        fs::write(dir.join("schema.avsc"), r#""string""#).expect("a file");
        Self { pipeline, logins }
    }

    fn run_as(&self, user: &str, line: &str) -> CmdOutput {
        let mut command = sapwood_command().expect("the binary");
        for setting in login(&self.logins, "PLAIN", user, "secret") {
            command.arg("-X").arg(setting);
        }
        command.args(words(line)).current_dir(self.pipeline.0.properties().dir());
        CmdOutput::by(&mut command).expect("sapwood runs")
    }

    /// Grants a user what each denial suggests, until its command succeeds.
    fn follow_denials(&self, user: &str, line: &str) -> Result<(), String> {
        let mut granted = Vec::new();
        loop {
            let output = self.run_as(user, line);
            if output.code == Some(0) && granted.is_empty() {
                return Err(format!("{line}: it is not denied"));
            }
            if output.code == Some(0) {
                return Ok(());
            }
            let grant = suggested_command(&output.err).filter(|it| it.starts_with("acl create "));
            let Some(grant) = grant.filter(|it| !granted.contains(it)) else {
                return Err(format!("{line}: after {granted:?}: {}", output.err));
            };
            follow_advice(&self.pipeline.0.address().to_string(), &output.err);
            granted.push(grant);
        }
    }
}

#[test]
fn the_advice_of_each_denial_grants_what_is_missing() {
    let secured = SecuredBroker::start();
    secured.pipeline.run("topic create logs old");
    secured.pipeline.produce("logs", b"an event\n");
    secured.pipeline.run("topic consume logs -g idle -o start -n 1");
    let mut failures = Vec::new();
    for (number, line) in DENIED.iter().enumerate() {
        failures.extend(secured.follow_denials(&format!("u{number}"), line).err());
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn one_grant_gives_a_team_its_prefix_and_nothing_else() {
    let secured = SecuredBroker::start();
    assert_has(&secured.pipeline.fail("acl create --allow u0 --owner team.*"), "without a star");
    secured.pipeline.run("acl create --allow u0 --owner team.");
    for line in OF_TEAM {
        let output = secured.run_as("u0", line);
        assert_eq!(output.code, Some(0), "{line}: {}", output.err);
        let foreign = secured.run_as("u0", &line.replace("team.", "other."));
        assert_ne!(foreign.code, Some(0), "{line} works with another prefix");
    }
}

#[test]
fn the_command_that_an_error_suggests_works() {
    let pipeline = Pipeline::start();
    for &(preparation, line, is_remedy) in FAILURES {
        pipeline.run(preparation);
        follow_advice(&pipeline.0.address().to_string(), &pipeline.fail(line));
        if is_remedy {
            pipeline.run(line);
        }
    }
}

#[test]
fn a_topic_setting_without_effect_is_refused_or_causes_a_warning() {
    let pipeline = Pipeline::start();
    let removed = pipeline.fail("topic create old -c message.timestamp.difference.max.ms=1");
    assert_has(&removed, "message.timestamp.before.max.ms");
    pipeline.run("topic create logs");
    let bootstrap = pipeline.0.address().to_string();
    for inherited in
        TOPIC_DEFINITIONS.iter().filter(|it| matches!(it.definition.class, Class::NoEffect(_)))
    {
        let key = inherited.definition.key;
        let value = if inherited.definition.accepts("true").is_ok() { "true" } else { "1" };
        let setting = format!("{key}={value}");
        let arguments = ["topic", "alter", "logs", "-c", &setting, "-b", &bootstrap];
        let output = CmdOutput::by_sapwood(&arguments).expect("sapwood runs");
        assert_has(&output.err, &format!("warning: {key} has no effect"));
    }
}

#[test]
fn the_topic_decides_whether_a_record_is_too_large() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs");
    let record = vec![b'x'; 3_000_000];
    assert_has(&pipeline.produce("logs", &record).err, "max.message.bytes");
    pipeline.run("topic alter logs -c max.message.bytes=5MB");
    assert_eq!(pipeline.produce("logs", &record).code, Some(0));
}

#[tokio::test]
async fn a_trim_frees_the_storage_quota_even_in_the_active_segment() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create team.logs");
    pipeline.write("team.logs", 101, 100_000).await;
    pipeline.run("quota set --topic team.* --storage 5MB");
    let used_percent = |row: &serde_json::Value| row["used_percent"].as_i64().unwrap_or(-1);
    pipeline.await_row("quota list --usage", |row| used_percent(row) > 200);
    pipeline.run("topic trim team.logs --offset 90 -y");
    pipeline.await_row("quota list --usage", |row| (0..50).contains(&used_percent(row)));
    assert_eq!(pipeline.run("topic consume team.logs -e -f %o\\n").lines().count(), 11);
    assert_eq!(pipeline.produce("team.logs", b"more\n").code, Some(0));
}

#[test]
fn the_operator_gets_in_at_the_limit_of_connections_and_can_raise_it() {
    let http = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
    let mut pipeline = Pipeline::start_with(|properties| {
        properties.set("max.connections", "40").set("http.listener", &http.to_string());
    });
    let address = pipeline.0.address();
    let bootstrap = address.to_string();
    let connect = || {
        let mut client = RawClient::connect(address);
        client.try_send(&frame(0, &ApiVersionsRequest::default())).map(|_| client)
    };
    let mut clients = Vec::from_iter((0..34).map(|_| connect().expect("a free slot")));
    await_finding(&bootstrap, "will soon refuse connections of \"127.0.0.1\"");

    clients.extend(std::iter::from_fn(connect));
    // Neither connections that pose as the operator's, nor silent ones, may keep it out.
    let impersonating = ApiVersionsRequest::default()
        .with_client_software_name(text("sapwood"))
        .with_client_software_version(text("1"));
    for _ in 0..100 {
        let mut client = RawClient::connect(address);
        client.call(3, &impersonating);
        clients.push(client);
    }
    let _silent = [(); 100].map(|()| TcpStream::connect(address).expect("a connection"));
    let finding = await_finding(&bootstrap, "has refused connections of \"127.0.0.1\"");
    let refusals = Samples::of(http).expect("the metrics");
    assert!(refusals.get("sapwood_limit_refusals_total{limit=\"connections\"}") >= Some(1.0));
    let is_logged = || pipeline.0.child().output().contains("a limit has refused").then_some(());
    wait::until("the warning", LIMIT, is_logged).expect("the log names the limit");

    follow_advice(&bootstrap, &finding);
    wait::until("a free slot", LIMIT, connect).expect("the limit is raised");
}

#[test]
fn the_operator_gets_in_while_clients_of_all_ports_want_every_file_descriptor() {
    let dir = TempDir::new().expect("a directory");
    let http = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
    let mut properties = Properties::alone(dir.path());
    properties.set("http.listener", &http.to_string());
    let mut command = Command::new("sh");
    command.args(["-c", r#"ulimit -n 1024 && exec "$@""#, "sh"]).arg(binary().expect("a binary"));
    let broker = Sapwood::launch(&properties, command).expect("a broker");
    let address = properties.address();
    wait::until("the broker", LIMIT, || is_serving(address).then_some(())).expect("it serves");

    let mut clients = Vec::new();
    loop {
        let mut client = RawClient::connect(address);
        if client.try_send(&frame(0, &ApiVersionsRequest::default())).is_none() {
            break;
        }
        clients.push(client);
    }
    let _silent = [(); 120].map(|()| TcpStream::connect(http).expect("a connection"));
    await_finding(&address.to_string(), "has refused connections of \"127.0.0.1\"");
    let log = broker.output();
    assert!(!log.contains("Too many open files"), "{log}");
}

/// The health report waits for half a minute, so this test has two clients with different problems.
#[test]
fn the_health_report_names_a_collision_and_a_group_that_its_commits_limit() {
    let http = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
    let pipeline = Pipeline::start_with(|properties| {
        properties.set("http.listener", &http.to_string());
    });
    let bootstrap = pipeline.0.address().to_string();
    pipeline.run("topic create app.a_b");
    pipeline.produce("app.a_b", b"an event\n");
    pipeline.run("topic consume app.a_b -g fluent -o start -n 1");
    let mut shipper = RawClient::connect(pipeline.0.address());
    let colliding = MetadataRequestTopic::default().with_name(Some(text("app.a.b").into()));
    let metadata = MetadataRequest::default().with_topics(Some(vec![colliding]));
    let mut reader = RawClient::connect(pipeline.0.address());
    let mut offset = 0;
    let mut commit = || {
        offset += 1;
        let partition = OffsetCommitRequestPartition::default().with_committed_offset(offset);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(text("app.a_b").into())
            .with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default()
            .with_group_id(text("fluent").into())
            .with_generation_id_or_member_epoch(-1)
            .with_topics(vec![topic]);
        assert_eq!(reader.call(8, &request).topics[0].partitions[0].error_code, 0);
    };

    let mut collision = None;
    let mut slow_commits = None;
    let are_both_found = || {
        shipper.call(9, &metadata);
        let began = wait::now();
        while began.elapsed() < Duration::from_secs(4) {
            commit();
        }
        for row in doctor(&bootstrap) {
            if row.contains("app.a.b") {
                collision = Some(row);
            } else if row.contains("Group \"fluent\" is limited by its commits") {
                slow_commits = Some(row);
            }
        }
        collision.clone().zip(slow_commits.clone())
    };
    let (collision, slow_commits) = wait::until("both findings", 3 * LIMIT, are_both_found)
        .expect("the health report has them");
    assert_has(&collision, r#"collides with that of topic "app.a_b""#);
    assert!(!collision.contains("topic create"), "{collision}");

    let mut syncs_of_200_commits = || {
        let syncs = || Samples::of(http).expect("the metrics").get("sapwood_flush_seconds_count");
        let before = syncs().expect("a count");
        for _ in 0..200 {
            commit();
        }
        syncs().expect("a count") - before
    };
    assert!(syncs_of_200_commits() >= 200.0);
    follow_advice(&bootstrap, &slow_commits);
    let are_cached = || (syncs_of_200_commits() < 20.0).then_some(());
    wait::until("commits without syncs", LIMIT, are_cached).expect("the setting has its effect");
}
