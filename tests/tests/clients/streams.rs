//! Kafka Streams with `exactly_once_v2`: in streams groups, and in its own smoke test while its
//! processes and the brokers are killed.

use std::path::Path;
use std::time::Duration;

use sapwood_tests::peers::{Peer, STREAMS, Streams, apache};
use sapwood_tests::process::{Cluster, Properties, Sapwood, binary, run_sapwood, wait};

const LIMIT: Duration = Duration::from_secs(300);
const SECONDS: u32 = 60;

/// Shortens the intervals of streams groups.
fn short_timeouts(properties: &mut Properties) {
    properties
        .set("group.streams.initial.rebalance.delay.ms", "0")
        .set("group.streams.min.heartbeat.interval.ms", "500")
        .set("group.streams.heartbeat.interval.ms", "500");
}

/// This test cannot run against Apache Kafka, which assigns no warm-ups.
fn in_streams_groups(version: &str, scenarios: &[&str]) {
    let broker = Sapwood::start_with(short_timeouts).expect("a broker");
    let peer = Peer::with_streams(version, "StreamsGroups").expect("the peer");
    let scenarios: Vec<_> = scenarios.iter().map(ToString::to_string).collect();
    peer.run_on(&broker.address().to_string(), Path::new(""), "", &scenarios)
        .expect("Kafka Streams");
}

#[test]
fn kafka_streams_counts_exactly_in_a_streams_group() {
    let scenarios = ["admin", "standby", "warm-up", "static", "missing-source", "switch"];
    in_streams_groups(apache::VERSION, &scenarios);
}

/// Transactions abort, commit and stay open while the topic is in the trash.
#[test]
fn an_undeleted_output_topic_shows_exactly_the_committed_records() {
    let broker = Sapwood::start_with(|properties| {
        properties.set("auto.create.topics.enable", "false");
    });
    let broker = broker.expect("a broker");
    let sapwood = binary().expect("the binary");
    let peer = Peer::with_streams(apache::VERSION, "UndeletedOutput").expect("the peer");
    peer.run_on(&broker.address().to_string(), sapwood, "", &["undelete".to_owned()])
        .expect("Kafka Streams");
}

/// Static members and warm-ups need Kafka Streams 4.4.
#[test]
#[ignore = "soak tier"]
fn earlier_releases_of_kafka_streams_count_exactly_in_a_streams_group() {
    for version in ["4.2.2", "4.3.1"] {
        in_streams_groups(version, &["admin", "standby", "missing-source", "switch"]);
    }
}

#[test]
#[ignore = "soak tier"]
fn kafka_streams_processes_each_record_once_while_processes_and_brokers_are_killed() {
    for version in STREAMS {
        survives(version, "classic");
    }
}

#[test]
#[ignore = "soak tier"]
fn a_streams_group_processes_each_record_once_while_processes_and_brokers_are_killed() {
    survives(STREAMS[1], "streams");
}

fn survives(version: &str, protocol: &str) {
    // Before Kafka 4, the driver closes all windows with a record dated two days ahead, which
    // brokers now refuse by default (KIP-1030).
    let mut cluster = Cluster::start_with(3, |_, properties| {
        short_timeouts(properties);
        properties
            .set("log.message.timestamp.after.max.ms", &i64::MAX.to_string())
            .set("group.streams.min.session.timeout.ms", "6000")
            .set("group.streams.session.timeout.ms", "6000");
    })
    .expect("three brokers");
    let streams = Streams::at(cluster.bootstrap(), version).expect("Kafka Streams");
    let dir = tempfile::tempdir().expect("a directory");
    let mut driver = streams.driver(SECONDS, dir.path()).expect("the driver");
    let is_ready = || driver.output().contains("ready").then_some(());
    wait::until("the topics to be there", LIMIT, is_ready).expect("the topics are created");
    let names = ["one", "two"];
    let start =
        |name| streams.process(name, protocol, dir.path()).expect("a process of the application");
    let mut processes = names.map(start);
    for iteration in 0..4 {
        wait::pause(Duration::from_secs(10));
        let broker = &mut cluster.brokers[iteration % 3];
        broker.kill();
        processes[iteration % 2].kill();
        wait::pause(Duration::from_secs(1));
        broker.restart().expect("the broker restarts");
        processes[iteration % 2] = start(names[iteration % 2]);
    }
    let status = driver.wait(LIMIT).expect("the driver ends");
    assert!(status.success(), "{version}: {}", driver.output_tail());
    let groups = run_sapwood(&cluster.bootstrap(), "group list").expect("the groups");
    assert!(groups.lines().any(|it| it.contains("SmokeTest") && it.contains(protocol)), "{groups}");
}
