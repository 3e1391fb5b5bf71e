//! Runs Kafka Streams' own smoke test with `exactly_once_v2`, while the application's processes and the brokers are killed.

use std::time::Duration;

use sapwood_tests::peers::{STREAMS, Streams};
use sapwood_tests::process::{Cluster, wait};

const LIMIT: Duration = Duration::from_secs(300);
const SECONDS: u32 = 60;

#[test]
#[ignore = "soak tier"]
fn kafka_streams_processes_each_record_once_while_processes_and_brokers_are_killed() {
    STREAMS.iter().for_each(|version| survives(version));
}

fn survives(version: &str) {
    // Before Kafka 4, the driver closes all windows with a record dated two days ahead, which brokers now refuse by default (KIP-1030).
    let mut cluster = Cluster::start_with(3, |_, properties| {
        properties.set("log.message.timestamp.after.max.ms", &i64::MAX.to_string());
    })
    .expect("three brokers");
    let streams = Streams::at(cluster.bootstrap(), version).expect("Kafka Streams");
    let dir = tempfile::tempdir().expect("a directory");
    let mut driver = streams.driver(SECONDS, dir.path()).expect("the driver");
    let is_ready = || driver.output().contains("ready").then_some(());
    wait::until("the topics to be there", LIMIT, is_ready).expect("the topics are created");
    let names = ["one", "two"];
    let start = |name| streams.process(name, dir.path()).expect("a process of the application");
    let mut processes = names.map(start);
    for turn in 0..4 {
        wait::pause(Duration::from_secs(10));
        let broker = &mut cluster.brokers[turn % 3];
        broker.kill();
        processes[turn % 2].kill();
        wait::pause(Duration::from_secs(1));
        broker.restart().expect("the broker restarts");
        processes[turn % 2] = start(names[turn % 2]);
    }
    let status = driver.wait(LIMIT).expect("the driver ends");
    assert!(status.success(), "{version}: {}", driver.output_tail());
}
