//! The Java client as used by Logstash's Kafka plugin, and transactions with all client versions
//! that support them.

use std::fmt::Write as _;
use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::time::Duration;

use sapwood_tests::fixtures::tiers::{EARLIEST_LOCAL, TempStore, list_offset};
use sapwood_tests::peers::{CODECS, Peer, debian};
use sapwood_tests::process::{AccessLog, Cluster, Sapwood, run_sapwood, wait, write_numbers};

const SCENARIOS: &[&str] = &[
    "threads-range",
    "threads-round-robin",
    "threads-sticky",
    "threads-cooperative-sticky",
    "threads-static",
    "acks-all",
    "auto-create",
    "topics-pattern",
    "manual-commit",
    "fenced",
    "too-large",
    "transactions",
    "group-kip848",
];

#[test]
fn logstash_settings_work_with_the_java_client_4_2() {
    logstash_on("4.2.0");
}

#[test]
#[ignore = "soak tier"]
fn logstash_settings_work_with_the_newest_java_client() {
    logstash_on("4.4.0");
}

/// Logstash 8.10 to 8.16.1 bundle this client, which once failed at ApiVersions (KAFKA-17011).
#[test]
fn logstash_with_the_java_client_3_4_ships_every_line_in_order_while_a_broker_is_killed() {
    let mut command = Peer::logstash("3.4.1").expect("the peer").into_command();
    let lines = tempfile::NamedTempFile::new().expect("a file");
    write_access_log(lines.path());
    let mut cluster = Cluster::start(3).expect("three brokers");
    let bootstrap = &cluster.bootstrap();
    // Each broker leads some of the eight partitions.
    run_sapwood(bootstrap, "topic create logs-failover -p 8").expect("a topic");
    for (id, broker) in (1..).zip(&cluster.brokers) {
        command.env(format!("PEER_PID_{id}"), broker.pid().to_string());
    }
    Peer::new("logstash", command)
        .run_on(bootstrap, lines.path(), "logs-", &["failover".to_owned()])
        .unwrap_or_else(|error| panic!("{error:#}"));
    let ended = cluster.brokers.iter_mut().filter_map(|broker| broker.child().ended());
    assert_eq!(ended.map(|status| status.signal()).collect::<Vec<_>>(), [Some(libc::SIGKILL)]);
}

#[test]
fn logstash_waits_at_its_storage_quota_and_resumes_without_loss() {
    let peer = Peer::logstash("4.2.0").expect("the peer");
    let lines = tempfile::NamedTempFile::new().expect("a file");
    write_access_log(lines.path());
    let broker = Sapwood::start().expect("a broker");
    let bootstrap = &broker.address().to_string();
    let await_text = |words: &str, text: &str| {
        let has_text = || run_sapwood(bootstrap, words).expect(words).contains(text).then_some(());
        wait::until_slowly(text, Duration::from_secs(60), has_text).expect("in time");
    };
    run_sapwood(bootstrap, "topic create logs-earlier").expect("a topic");
    write_numbers(bootstrap, "logs-earlier", 0..100).expect("records");
    run_sapwood(bootstrap, "quota set --topic logs-* --storage 100").expect("a quota");
    std::thread::scope(|scope| {
        scope.spawn(|| {
            await_text("client list --errors --topic logs-acks-all", "KAFKA_STORAGE_ERROR");
            run_sapwood(bootstrap, "quota set --topic logs-* --storage 1GB")
                .expect("a higher quota");
        });
        peer.run_on(bootstrap, lines.path(), "logs-", &["acks-all".to_owned()])
            .unwrap_or_else(|error| panic!("{error:#}"));
    });
}

#[test]
fn logstash_reads_every_line_in_order_from_far_behind_the_local_log() {
    let peer = Peer::logstash("4.2.0").expect("the peer");
    let lines = tempfile::NamedTempFile::new().expect("a file");
    AccessLog::of(101 * 500, 7).write_to(lines.path()).expect("the lines");
    let folder = TempStore::create();
    let mut broker = Sapwood::start_with(|it| folder.configure(it)).expect("a broker");
    let address = broker.address();
    let bootstrap = &broker.address().to_string();
    let run = |words: &str| run_sapwood(bootstrap, words).expect(words);
    let run_peer = |scenario: &str| {
        peer.run_on(bootstrap, lines.path(), "logs-", &[scenario.to_owned()])
            .unwrap_or_else(|error| panic!("{error:#}"));
    };
    run("topic create history -p 3 -c remote.storage.enable=true");
    run_peer("fall-behind");

    run("topic alter history -c local.retention.ms=1");
    let local_start = |index| list_offset(address, ("history", index), EARLIEST_LOCAL);
    let is_remote = || ((0..3).map(local_start).sum::<i64>() == 100 * 500).then_some(());
    wait::until("the lines to leave the disk", Duration::from_secs(60), is_remote)
        .expect("in time");
    run("topic alter history -c local.retention.ms=1h");
    // The group finds an empty cache, and a leader that has not listed its remote segments.
    broker.restart().expect("the broker restarts");
    run_peer("catch-up");
}

/// Writes the access log that Logstalgia ships as its example, with the client's host as the key of
/// each line.
fn write_access_log(path: &Path) {
    let package = debian::Root::unpacked("logstalgia", &["logstalgia"]).expect("the package");
    let log = fs::read_to_string(package.path("usr/share/logstalgia/example.log")).expect("a log");
    assert!(log.lines().count() > 3_000, "the log is too short for a failover in its middle");
    let mut rows = String::new();
    for (seq, line) in log.lines().enumerate() {
        let (host, _) = line.split_once(' ').expect("a host");
        writeln!(rows, "{seq}\t{host}\t{line}").expect("write to a string");
    }
    fs::write(path, rows).expect("write the lines");
}

/// Members of the consumer protocol notice each other only at their next heartbeat, so this takes a
/// while.
#[test]
#[ignore = "soak tier"]
fn logstash_threads_share_partitions_in_the_consumer_protocol() {
    let peer = Peer::logstash("4.2.0").expect("the peer");
    peer.run(&[&["threads-consumer-protocol"]]).expect("the threads share the partitions");
}

#[test]
#[ignore = "soak tier"]
fn transactions_work_with_every_java_client_that_has_them() {
    for version in ["0.11.0.3", "1.1.1", "2.8.2", "3.9.2", "4.4.0"] {
        let peer = Peer::java(version, "Transactions").expect("the peer");
        peer.run(&[&["commits", "copies", "fenced"]])
            .unwrap_or_else(|error| panic!("{version}: {error:#}"));
    }
}

fn logstash_on(version: &str) {
    let peer = Peer::logstash(version).expect("the peer");
    peer.run(&[&CODECS, SCENARIOS]).expect("the Java client with Logstash's settings");
}
