//! Quotas for clients.

use std::process::{Command, Stdio};
use std::time::Duration;

use protocol::fields::text;
use protocol::messages::MetadataRequest;
use protocol::messages::metadata_request::MetadataRequestTopic;
use sapwood_tests::fixtures::pipeline::{Pipeline, assert_has};
use sapwood_tests::process::{CmdOutput, Sapwood, run_sapwood, sapwood_command, wait};
use sapwood_tests::raw_client::RawClient;

/// Runs a command that writes or reads a few megabytes, and returns how long it took.
fn time_command(command: &mut Command) -> Duration {
    let began = wait::now();
    let output = CmdOutput::by(command.stdin(Stdio::null())).expect("sapwood runs");
    assert_eq!(output.code, Some(0), "{output:?}");
    began.elapsed()
}

/// The test checks only that throttled clients take a minimum time, so it also passes on slow
/// machines.
#[test]
fn produce_and_fetch_quotas_limit_a_client() {
    let broker = Sapwood::start().expect("a broker");
    let address = broker.address().to_string();
    let sapwood = |arguments: &[&str]| {
        let mut sapwood = sapwood_command().expect("the binary");
        sapwood.args(["-b", &address]).args(arguments);
        sapwood
    };
    let run_ok = |arguments: &[&str]| time_command(&mut sapwood(arguments));
    run_ok(&["topic", "create", "logs"]);
    run_ok(&["quota", "set", "--client", "noisy", "--produce", "1MB", "--fetch", "1MB"]);

    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), format!("{}\n", "x".repeat(99_999)).repeat(40)).expect("written");
    let write = |client: &str| {
        let input = std::fs::File::open(file.path()).expect("the file exists");
        let client = format!("client.id={client}");
        let mut produce =
            sapwood(&["topic", "produce", "logs", "-X", &client, "-X", "batch.size=200000"]);
        let began = wait::now();
        let status = produce.stdin(input).status().expect("sapwood runs");
        assert!(status.success());
        began.elapsed()
    };
    // The data allowed for the first second is not throttled, and the last request need not wait.
    assert!(write("noisy") >= Duration::from_secs(2));
    write("quiet");
    let read = |client: &str| {
        let client = format!("client.id={client}");
        let settings = ["-X", &client, "-X", "fetch.max.bytes=500000"];
        run_ok(
            &[&["topic", "consume", "logs", "-o", "start", "-e", "-f", ""], &settings[..]].concat(),
        )
    };
    assert!(read("noisy") >= Duration::from_secs(5));
    read("quiet");

    let listed =
        CmdOutput::by(&mut sapwood(&["quota", "list", "--no-headers"])).expect("output").out;
    assert!(listed.contains("noisy"), "{listed}");
    run_ok(&["quota", "unset", "--client", "noisy"]);
    let listed =
        CmdOutput::by(&mut sapwood(&["quota", "list", "--no-headers"])).expect("output").out;
    assert_eq!(listed, "");
}

/// A client that exceeds a quota gets an error that names the quota, and can continue later.
#[test]
fn topics_connections_and_mutations_can_have_quotas_too() {
    let broker = Sapwood::start().expect("a broker");
    let address = broker.address().to_string();
    let sapwood = |arguments: &[&str]| {
        let mut sapwood = sapwood_command().expect("the binary");
        CmdOutput::by(sapwood.args(["-b", &address]).args(arguments)).expect("sapwood runs")
    };
    let run_ok = |arguments: &[&str]| {
        let output = sapwood(arguments);
        assert_eq!(output.code, Some(0), "{output:?}");
        output
    };
    run_ok(&["topic", "create", "logs"]);
    run_ok(&["quota", "set", "--topic", "logs", "--produce", "1MB"]);
    run_ok(&["quota", "set", "--address", "127.0.0.1", "--connections", "1000"]);
    run_ok(&["quota", "set", "--user", "*", "--mutations", "0.5", "--request-time", "50"]);
    let listed = run_ok(&["quota", "list", "--no-headers"]).out;
    assert_eq!(listed.lines().count(), 3, "{listed}");
    let wrong = sapwood(&["quota", "set", "--address", "127.0.0.1", "--produce", "1MB"]);
    assert!(wrong.err.contains("connection_creation_rate"), "{wrong:?}");

    let line = "x".repeat(99_999);
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), format!("{line}\n").repeat(40)).expect("written");
    let mut produce = sapwood_command().expect("the binary");
    produce.args(["-b", &address, "topic", "produce", "logs", "-X", "batch.size=200000"]);
    let input = std::fs::File::open(file.path()).expect("the file exists");
    let began = wait::now();
    assert!(produce.stdin(input).status().expect("sapwood runs").success());
    assert!(began.elapsed() >= Duration::from_secs(2), "{:?}", began.elapsed());

    // Ten partitions cost twenty seconds of this quota, and the burst allowance covers eleven. So
    // requests are refused for nine seconds.
    run_ok(&["topic", "create", "wide", "--partitions", "10"]);
    let refused = sapwood(&["topic", "create", "one-more"]);
    assert!(refused.err.contains("controller_mutation_rate"), "{refused:?}");
    run_ok(&["quota", "unset", "--user", "*"]);
    run_ok(&["topic", "create", "one-more"]);
}

/// Regression test: the broker created these topics as if for itself, however many they were.
#[test]
fn topics_that_are_created_on_first_use_count_as_mutations() {
    let broker = Sapwood::start().expect("a broker");
    let words = "quota set --user * --mutations 0.5";
    run_sapwood(&broker.address().to_string(), words).expect("the quota is set");
    let topic = |number: u32| {
        MetadataRequestTopic::default().with_name(Some(text(&format!("new-{number}")).into()))
    };
    let request = MetadataRequest::default()
        .with_allow_auto_topic_creation(true)
        .with_topics(Some((0..100).map(topic).collect()));
    let response = RawClient::connect(broker.address()).call(12, &request);
    let created = response.topics.iter().filter(|topic| !topic.partitions.is_empty()).count();
    assert!((1..50).contains(&created), "{created} topics");
}

#[test]
fn one_noisy_host_is_capped_by_its_client_id_as_the_error_advises() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs");
    let error = pipeline.fail("quota set --address 127.0.0.1 --produce 100kB");
    assert_has(&error, "use --client CLIENT-ID instead of --address; add --user if");

    let throttled = |ids: [&str; 2]| {
        for id in ids {
            pipeline.produce(&format!("logs -X client.id={id}"), &[b'x'; 150_000]);
        }
        let mut clients = pipeline.rows("client list --throttled");
        clients.retain(|client| ids.iter().any(|id| client["client"] == *id));
        Vec::from_iter(clients.into_iter().map(|mut client| client["client"].take()))
    };
    pipeline.run("quota set --client web-1 --produce 100kB");
    assert_eq!(throttled(["web-1", "web-2"]), ["web-1"]);
    pipeline.run("quota set --user ANONYMOUS --produce 100MB");
    pipeline.run("quota set --client web-3 --user ANONYMOUS --produce 100kB");
    assert_eq!(throttled(["web-3", "web-4"]), ["web-3"]);
}
