//! Metrics and health checks over HTTP, as monitoring sees them.

use client::admin::{LinkAction, LinkChange, LinkSpec, NewTopic};
use client::producer::Record;
use protocol::StrBytes;
use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use sapwood_tests::metrics::{
    AFTER_A_LOSS, ALL_METRICS, MetricsFixture, OF_LINKS, OF_QUEUES, READ, RECORD_BYTES, Samples,
    WHILE_CATCHING_UP,
};
use sapwood_tests::process::http::{Response, get, request};
use sapwood_tests::process::{
    Child, CmdOutput, Properties, Sapwood, binary, free_port, run_sapwood, signal, wait,
};
use sapwood_tests::test_client::TestClient;
use serde_json::Value;
use server::telemetry::MetricDefinition;
use server::telemetry::definitions;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(60);

/// The names of a metric: its own, and its aliases.
fn names(definition: &MetricDefinition) -> impl Iterator<Item = &'static str> + use<> {
    let name = definition.name;
    let aliases = definition.aliases;
    [name].into_iter().chain(aliases.iter().map(|alias| alias.name))
}

#[tokio::test]
async fn every_metric_is_on_the_metrics_page() {
    let fixture = MetricsFixture::begin(&[ALL_METRICS]).await.expect("a broker with metrics");
    let samples = Samples::of(fixture.http).expect("the page");
    let absent: Vec<&str> = definitions::all()
        .flat_map(names)
        .filter(|name| {
            ![AFTER_A_LOSS, WHILE_CATCHING_UP].contains(name)
                && !name.starts_with(OF_LINKS)
                && !name.starts_with(OF_QUEUES)
        })
        .filter(|name| samples.of_metric(name).next().is_none())
        .collect();
    assert_eq!(absent, Vec::<&str>::new(), "these metrics have no value");

    let topic = "{topic=\"observed\"}";
    let value = |sample: &str| samples.get(sample).unwrap_or_else(|| panic!("{sample}"));
    let written = value(&format!("sapwood_topic_records_in_total{topic}"));
    assert_eq!(value(&format!("kafka_server_brokertopicmetrics_messagesin_total{topic}")), written);
    assert_eq!(value("kafka_brokers"), 1.0);
    assert_eq!(value("sapwood_broker_state"), 3.0);
    let out = value(&format!("sapwood_topic_bytes_out_total{topic}"));
    assert!(written > READ as f64 && out >= (READ * RECORD_BYTES) as f64, "{written}, {out}");
    assert!(value("sapwood_response_errors_total{error=\"UNKNOWN_TOPIC_OR_PARTITION\"}") >= 1.0);
    let refused = "sapwood_connections_refused_total{listener=\"PLAINTEXT\",reason=\"address\"}";
    assert!(value(refused) >= 1.0);
    assert!(value("sapwood_flush_seconds_count") >= 1.0);
    let ours = "sapwood_client_connections{listener=\"PLAINTEXT\",software=\"sapwood\"";
    assert!(
        samples.of_metric("sapwood_client_connections").any(|(name, _)| name.starts_with(ours))
    );
    assert_eq!(value("sapwood_transactions{state=\"Ongoing\"}"), 1.0);
    assert!(
        value("sapwood_partition_open_transaction_idle_seconds{topic=\"ledger\",partition=\"0\"}")
            < 60.0
    );
    assert_eq!(value("sapwood_late_transaction_partitions"), 0.0);
    let page = get(fixture.http, "/transactions").expect("the page").body;
    assert!(page.contains("undecided") && page.contains("ledger-0"), "{page}");
    for (idle, _) in samples.of_metric("kafka_network_socketserver_networkprocessoravgidle_percent")
    {
        assert!((0.0..=1.0).contains(&value(idle)));
    }
    lag_is_that_of_the_command_line(&fixture);
}

#[tokio::test]
async fn by_default_a_partition_has_its_size_and_lag_and_a_topic_has_no_unused_rare_counters() {
    let http = http_address();
    let broker = Sapwood::start_with(|properties| {
        properties.set("http.listener", &http.to_string());
    });
    let broker = broker.expect("a broker");
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("logs").partitions(1)).await.expect("a topic");
    client.write([Record::new(topic, "x")]).await.expect("a record");
    let seek = "group seek readers --topics logs --to start --execute";
    run_sapwood(&broker.address().to_string(), seek).expect("an offset");

    let page = get(http, "/metrics").expect("the page").body;
    let of_partition = page.lines().filter(|line| line.contains("topic=\"logs\",partition="));
    let names = Vec::from_iter(of_partition.filter_map(|line| line.split('{').next()));
    let expected = [
        "kafka_consumergroup_lag",
        "kafka_log_log_size",
        "sapwood_group_lag",
        "sapwood_partition_size_bytes",
    ];
    assert_eq!(names, expected);
    assert!(!page.contains("sapwood_topic_fetch_conversions_total"), "{page}");
}

/// Regression: only the log's refusals were counted, but the validation refuses such a batch first.
#[tokio::test]
async fn a_batch_that_is_too_large_counts_as_rejected_bytes() {
    let http = http_address();
    let broker = Sapwood::start_with(|properties| {
        properties.set("http.listener", &http.to_string());
        properties.set("message.max.bytes", "1000");
    });
    let broker = broker.expect("a broker");
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("logs").partitions(1)).await.expect("a topic");
    let written = client.write([Record::new(topic, vec![b'x'; 2000])]).await;
    assert!(written.is_err());

    let samples = Samples::of(http).expect("the page");
    let rejected = samples.get("sapwood_topic_bytes_rejected_total{topic=\"logs\"}");
    assert!(rejected.is_some_and(|bytes| (2000.0..2100.0).contains(&bytes)), "{rejected:?}");
}

/// Compares the lag on the metrics page with that of the command line. Repeats this until they
/// agree, as retention may still be active.
fn lag_is_that_of_the_command_line(fixture: &MetricsFixture) {
    let mut seen = None;
    let agree = wait::until("both to report the same lag", LIMIT, || {
        seen = Some((lag_on_the_page(fixture), lag_by_the_command_line(fixture)));
        seen.as_ref().filter(|(page, line)| page.0 == *line && page.1 == *line).map(|_| ())
    });
    assert!(agree.is_ok(), "{seen:?}");
    assert!(seen.is_some_and(|(_, lag)| lag > 0.0), "{seen:?}");
}

/// Returns two values from the metrics page: the sum of the group's per-partition lags, and the
/// total that the page itself reports.
fn lag_on_the_page(fixture: &MetricsFixture) -> (f64, f64) {
    let samples = Samples::of(fixture.http).expect("the page");
    let value = |name: &str| samples.get(name).unwrap_or_else(|| panic!("{name}"));
    let group = "consumergroup=\"readers\",topic=\"observed\"";
    let series = |index: i32| format!("kafka_consumergroup_lag{{{group},partition=\"{index}\"}}");
    let all = (0..2).map(|index| samples.get(&series(index)).unwrap_or_default()).sum();
    (all, value(&format!("kafka_consumergroup_lag_sum{{{group}}}")))
}

fn lag_by_the_command_line(fixture: &MetricsFixture) -> f64 {
    let address = fixture.broker.address().to_string();
    let line = ["group", "lag", "readers", "--topics", "-o", "json", "-b", &address];
    let output = CmdOutput::by_sapwood(&line).expect("the command runs");
    let groups: Value = serde_json::from_str(&output.out).expect("JSON");
    groups[0]["lag"].as_f64().unwrap_or_else(|| panic!("{}", output.out))
}

#[tokio::test]
async fn the_metrics_of_a_deleted_topic_disappear_but_stay_in_the_total() {
    let fixture = MetricsFixture::begin(&[]).await.expect("a broker with metrics");
    let sum = |samples: &Samples| samples.get("kafka_server_brokertopicmetrics_messagesin_total");
    let before = sum(&Samples::of(fixture.http).expect("the page"));
    fixture
        .client
        .admin()
        .delete_topics(std::slice::from_ref(&fixture.topic))
        .await
        .expect("the topic is deleted");
    let gone = async || {
        let samples = Samples::of(fixture.http).expect("the page");
        !samples
            .of_metric("sapwood_partition_size_bytes")
            .any(|(name, _)| name.contains("\"observed\""))
    };
    wait::until_async("the topic's metrics to disappear", LIMIT, gone).await.expect("in time");
    assert_eq!(sum(&Samples::of(fixture.http).expect("the page")), before);
}

fn http_address() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, free_port()).into()
}

/// The names of the failed checks in a verbose response.
fn failed_checks(answer: &Response) -> BTreeSet<String> {
    let body: Value = serde_json::from_str(&answer.body).expect("JSON");
    let checks = body["checks"].as_array().expect("checks").iter();
    checks
        .filter(|check| check["ok"] == false)
        .map(|check| check["name"].as_str().expect("a name").to_owned())
        .collect()
}

#[tokio::test]
async fn readiness_fails_with_a_reason_while_a_broker_stops() {
    let http = http_address();
    let mut broker = Sapwood::start_with(|properties| {
        properties.set("http.listener", &http.to_string());
    })
    .expect("a broker");
    for path in ["/startupz", "/readyz", "/healthz"] {
        let answer = get(http, path).expect("an answer");
        assert_eq!((answer.status, answer.body.as_str()), (200, "ok\n"), "{path}");
        let verbose = get(http, &format!("{path}?verbose")).expect("an answer");
        assert_eq!((verbose.status, failed_checks(&verbose)), (200, BTreeSet::new()), "{path}");
        assert_eq!(verbose.header("content-type"), Some("application/json"));
        assert_eq!(verbose.header("cache-control"), Some("no-store"));
    }
    // Shutdown waits for a client whose request is still pending.
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("quiet").partitions(1)).await.expect("a topic");
    let partition = FetchPartition::default().with_partition(0).with_partition_max_bytes(1000);
    let topics = vec![
        FetchTopic::default()
            .with_topic(StrBytes::from_string(topic.to_string()).into())
            .with_partitions(vec![partition]),
    ];
    let fetch =
        FetchRequest::default().with_max_wait_ms(600_000).with_min_bytes(1000).with_topics(topics);
    let connection = client.cluster().any().await.expect("a connection");
    let waiting = connection.send(&fetch, 11, Duration::from_secs(600)).await.expect("a fetch");
    let waits = async || {
        let samples = Samples::of(http).expect("the page");
        samples.get("sapwood_waiting_fetch_requests") == Some(1.0)
    };
    wait::until_async("the fetch to wait", LIMIT, waits).await.expect("in time");
    signal::terminate(broker.pid());
    let stops = async || get(http, "/readyz").is_ok_and(|answer| answer.status == 503);
    wait::until_async("the broker to stop being ready", LIMIT, stops).await.expect("in time");
    let ready = get(http, "/readyz?verbose").expect("an answer");
    assert_eq!(
        (ready.status, failed_checks(&ready)),
        (503, ["stop".to_owned()].into()),
        "{ready:?}"
    );
    assert_eq!(get(http, "/healthz").expect("an answer").status, 200, "it must stay alive");
    assert_eq!(Samples::of(http).expect("the page").get("sapwood_broker_state"), Some(6.0));
    drop((waiting, connection, client));
    broker.kill();
}

#[test]
fn a_recovering_broker_is_alive_but_not_ready() {
    let dir = TempDir::new().expect("a directory");
    let http = http_address();
    let mut properties = Properties::alone(dir.path());
    properties.set("http.listener", &http.to_string());
    Sapwood::start_from(properties.clone()).expect("a broker").stop().expect("a clean shutdown");
    // Startup reads this file first. With a pipe in its place, the broker blocks until the pipe is
    // opened for writing.
    let pipe = properties.log_dir().join(".kafka_cleanshutdown");
    fs::remove_file(&pipe).expect("remove the clean shutdown marker");
    assert!(Command::new("mkfifo").arg(&pipe).status().expect("mkfifo runs").success());
    let mut recovering = Sapwood::launch(&properties, Command::new(binary().expect("the binary")))
        .expect("sapwood starts");
    let answers = || get(http, "/readyz?verbose").ok();
    let ready = wait::until("the HTTP port to be open", LIMIT, answers).expect("in time");
    assert_eq!((ready.status, failed_checks(&ready)), (503, ["start".to_owned()].into()));
    assert_eq!(get(http, "/startupz").expect("an answer").status, 503);
    assert_eq!(get(http, "/healthz").expect("an answer").status, 200);
    let samples = Samples::of(http).expect("the page");
    assert_eq!(samples.get("sapwood_broker_state"), Some(2.0));
    assert!(samples.get("process_resident_memory_bytes").is_some_and(|bytes| bytes > 0.0));
    File::options().write(true).open(&pipe).expect("open the pipe");
    let is_ready = || get(http, "/readyz").ok().filter(|answer| answer.status == 200);
    wait::until("the broker to be ready", LIMIT, is_ready).expect("the broker recovers");
    assert_eq!(get(http, "/startupz").expect("an answer").status, 200);
    recovering.kill();
}

/// Starts a broker whose HTTP port is taken, and waits until it serves or ends.
fn started_with(http: &str) -> (Child, Option<i32>, TempDir) {
    let dir = TempDir::new().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    properties.set("http.listener", http);
    let mut child = Sapwood::launch(&properties, Command::new(binary().expect("the binary")))
        .expect("sapwood starts");
    let address = properties.address();
    let outcome = wait::until("the broker to serve or to exit", LIMIT, || match child.ended() {
        Some(status) => Some(status.code()),
        None => sapwood_tests::process::is_serving(address).then_some(None),
    });
    (child, outcome.expect("the broker serves or exits"), dir)
}

#[test]
fn a_port_in_use_is_a_warning_for_the_default_port_and_an_error_otherwise() {
    // The bind may fail: the test also works if another process already holds the default port.
    let _taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 9644));
    let (child, ended, _dir) = started_with("127.0.0.1:9644");
    let output = child.output();
    assert_eq!(ended, None, "the broker must serve without it: {output}");
    assert!(output.contains("set http.listener to a free address, or leave it empty"), "{output}");

    let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let address = taken.local_addr().expect("an address").to_string();
    let (child, ended, _dir) = started_with(&address);
    let output = child.output();
    assert_eq!(ended, Some(1), "{output}");
    let expected = format!(
        "cannot listen on {address} for the listener http.listener: Address already in use (os error 98). \
         Another process is using the port: stop it, or choose another port"
    );
    assert!(output.contains(&expected), "{output}");
}

#[test]
fn unknown_pages_and_post_requests_are_rejected() {
    let http = http_address();
    let _broker = Sapwood::start_with(|properties| {
        properties.set("http.listener", &http.to_string()).set("metrics.compat", "exporter");
    })
    .expect("a broker");
    let status = |method: &str, path: &str| request(http, method, path).expect("an answer").status;
    assert_eq!(status("GET", "/no/such/page"), 404);
    assert_eq!(status("HEAD", "/metrics"), 200);
    let posted = request(http, "POST", "/metrics").expect("an answer");
    assert_eq!((posted.status, posted.header("allow")), (405, Some("GET,HEAD")));
    let page = get(http, "/metrics").expect("the page");
    assert_eq!(page.header("content-type"), Some("text/plain; version=0.0.4; charset=utf-8"));
    assert!(page.body.contains("\nkafka_brokers 1\n"), "{}", page.body);
    assert!(!page.body.contains("kafka_server_"), "JMX exporter names must be left out");
}

#[tokio::test]
#[ignore = "slow: waits for a switch"]
async fn the_metrics_of_a_link_follow_it_through_the_loss_of_its_source_and_a_switch() {
    let http = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
    let mut old = Sapwood::start().expect("a source");
    let new = Sapwood::start_with(|properties| {
        properties.set("http.listener", &http.to_string());
    });
    let new = new.expect("a broker");
    let source = TestClient::to(old.address());
    let target = TestClient::to(new.address());
    let topic = source.create(NewTopic::new("orders").partitions(1)).await.expect("a topic");
    let change = async |action| {
        let change = LinkChange { link: "old".into(), action, ..LinkChange::default() };
        let checks = target.admin().change_link(change).await.expect("the change is valid");
        assert!(checks.iter().all(|check| check.passed), "{checks:?}");
    };
    let reaches = async |metric: &str, labels: &str, is_right: fn(f64) -> bool| {
        let sample = format!("{OF_LINKS}{metric}{{link=\"old\"{labels}}}");
        let has_it =
            async || Samples::of(http).is_ok_and(|page| page.get(&sample).is_some_and(is_right));
        wait::until_async(&sample, LIMIT, has_it).await.expect("in time");
    };
    let partition = ",topic=\"orders\",partition=\"0\"";

    let bootstrap = old.address().to_string();
    let spec = LinkSpec { name: "old".into(), bootstrap, ..LinkSpec::default() };
    target.admin().create_link(spec).await.expect("the link is created");
    reaches("topics", ",state=\"copying\"", |count| count == 1.0).await;
    source.write([Record::new(topic.clone(), "x")]).await.expect("a record");
    reaches("copied_bytes_total", "", |bytes| bytes > 0.0).await;
    reaches("lag_records", partition, |lag| lag == 0.0).await;
    assert_every_link_metric_is_on(&Samples::of(http).expect("the page"));

    old.kill();
    reaches("errors_total", "", |count| count > 0.0).await;
    reaches("problems", "", |count| count > 0.0).await;
    reaches("stopped_topics", "", |count| count == 0.0).await;
    old.restart().expect("the source restarts");
    reaches("problems", "", |count| count == 0.0).await;

    change(LinkAction::Switch).await;
    reaches("topics", ",state=\"switched\"", |count| count == 1.0).await;
    change(LinkAction::Finish).await;
    let is_gone = async || {
        Samples::of(http).is_ok_and(|page| page.of_metric("sapwood_link_topics").next().is_none())
    };
    wait::until_async("the metrics to disappear", LIMIT, is_gone).await.expect("in time");
}

/// Covers the metrics that the other tests leave out because their brokers have no link.
fn assert_every_link_metric_is_on(page: &Samples) {
    let absent: Vec<&str> = definitions::all()
        .flat_map(names)
        .filter(|name| name.starts_with(OF_LINKS))
        .filter(|name| page.of_metric(name).next().is_none())
        .collect();
    assert_eq!(absent, Vec::<&str>::new(), "these metrics have no value");
}
