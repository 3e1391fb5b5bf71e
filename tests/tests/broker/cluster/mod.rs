//! Clusters of broker processes, with our own client.

mod console;
mod defaults;
mod diagnostics;
mod group_features;
mod leadership;
mod links;
mod mass_deletion;
mod reassignments;
mod switches;
mod zookeeper;

use protocol::StrBytes;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{BrokerId, FetchRequest, ProduceResponse, TopicName};
use sapwood_tests::fixtures::cluster::{await_all_brokers, run_cli, succeeds_in_time};
use sapwood_tests::process::{Cluster, CmdOutput, Properties, signal, wait};
use sapwood_tests::raw_client::{RawClient, one_record};
use std::fs;
use std::os::unix::fs::FileExt;
use std::time::Duration;

#[test]
fn a_health_check_tells_whether_a_broker_can_be_stopped() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let created = run_cli(&cluster, &["topic", "create", "orders", "-p", "3"]);
    assert_eq!(created.code, Some(0), "{created:?}");
    succeeds_in_time(&cluster, &["cluster", "health", "--can-stop", "1"]);
    cluster.brokers[2].kill();
    let refused = || run_cli(&cluster, &["cluster", "health", "--can-stop", "1"]);
    assert_ne!(refused().code, Some(0), "another broker is already down");
    let is_explained = || refused().out.contains("1 of 3 voters would remain").then_some(());
    wait::until("the failure to be detected", Duration::from_secs(30), is_explained)
        .unwrap_or_else(|late| panic!("{late:?}, {:?}", refused()));
    let unknown = run_cli(&cluster, &["cluster", "health", "--can-stop", "9"]);
    assert!(unknown.out.contains("broker 9 is not running"), "{unknown:?}");
    cluster.brokers[2].restart().expect("the broker comes back");
    succeeds_in_time(&cluster, &["cluster", "health", "--can-stop", "1"]);
}

/// The isolated broker's last metadata still shows a healthy cluster.
#[test]
fn an_isolated_broker_reports_that_it_is_isolated() {
    let cluster = Cluster::start(3).expect("three brokers");
    await_all_brokers(&cluster);
    let others = [cluster.brokers[1].pid(), cluster.brokers[2].pid()];
    others.iter().copied().for_each(signal::freeze);
    let alone = cluster.brokers[0].address().to_string();
    let health =
        || CmdOutput::by_sapwood(&["cluster", "health", "--brokers", &alone]).expect("output");
    let is_reported =
        || health().out.contains("no majority of the controllers responds").then_some(());
    let noticed = wait::until("the isolation to be noticed", Duration::from_secs(30), is_reported);
    let last = health();
    others.iter().copied().for_each(signal::thaw);
    noticed.unwrap_or_else(|late| panic!("{late:?}, {last:?}"));
    assert_eq!(last.code, Some(10), "{last:?}");
    assert!(last.out.contains("broker 2 does not respond"), "{last:?}");
    succeeds_in_time(&cluster, &["cluster", "health"]);
}

/// Previously, each request's timeout began when the previous one was answered. A client with five
/// requests in flight was blocked for minutes, and so was the metadata request behind them, which
/// would have named the new leader.
#[test]
fn pipelined_produce_requests_time_out_together() {
    let cluster = Cluster::start(3).expect("three brokers");
    let created = run_cli(&cluster, &["topic", "create", "late", "--replica-assignment", "1:2:3"]);
    assert_eq!(created.code, Some(0), "{created:?}");
    let mut client = RawClient::connect(cluster.brokers[0].address());
    let mut write = |count| -> Vec<i16> {
        let responses = client.call_at_once(count, 9, &one_record("late", 1_000));
        let code =
            |response: &ProduceResponse| response.responses[0].partition_responses[0].error_code;
        responses.iter().map(code).collect()
    };
    wait::until("the leader to serve", Duration::from_secs(30), || (write(1) == [0]).then_some(()))
        .expect("in time");
    let others = [cluster.brokers[1].pid(), cluster.brokers[2].pid()];
    others.iter().copied().for_each(signal::freeze);
    let began = wait::now();
    let responses = write(5);
    let took = began.elapsed();
    others.iter().copied().for_each(signal::thaw);
    assert_eq!(responses, [7; 5], "REQUEST_TIMED_OUT");
    assert!(took < Duration::from_secs(3), "requests did not time out together: {took:?}");
}

/// Puts each broker in its own rack, such as r1 for broker 1.
fn in_racks(id: usize, properties: &mut Properties) {
    let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    properties.set("broker.rack", &format!("r{id}")).set("replica.selector.class", selector);
}

#[test]
fn a_consumer_fetches_from_the_replica_in_its_rack() {
    let cluster = Cluster::start_with(3, in_racks).expect("three brokers");
    let created = run_cli(&cluster, &["topic", "create", "near", "--replica-assignment", "1:2:3"]);
    assert_eq!(created.code, Some(0), "{created:?}");
    let words = "bench produce -t near --no-create -n 500".split(' ').collect::<Vec<_>>();
    assert_eq!(run_cli(&cluster, &words).code, Some(0));
    let fetch = |broker: usize, rack: &'static str| {
        let partition = FetchPartition::default().with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default()
            .with_topic(TopicName(StrBytes::from_static_str("near")))
            .with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_max_bytes(1 << 20)
            .with_replica_id(BrokerId(-1))
            .with_rack_id(StrBytes::from_static_str(rack))
            .with_topics(vec![topic]);
        let mut client = RawClient::connect(cluster.brokers[broker - 1].address());
        let response = client.call(11, &request).responses.remove(0).partitions.remove(0);
        let bytes = response.records.map_or(0, |records| records.len());
        (response.error_code, response.preferred_read_replica.0, bytes > 0)
    };
    let is_sent = || (fetch(1, "r3") == (0, 3, false)).then_some(());
    wait::until("broker 3 to be in sync", Duration::from_secs(30), is_sent)
        .unwrap_or_else(|late| panic!("{late:?}, {:?}", fetch(1, "r3")));
    assert_eq!(fetch(3, "r3"), (0, -1, true), "the replica serves it");
    assert_eq!(fetch(1, "r1"), (0, -1, true), "the leader is in the same rack");
    assert_eq!(fetch(1, ""), (0, -1, true), "the client has no rack");
    assert_eq!(fetch(1, "r9"), (0, -1, true), "no replica is in that rack");
}

/// Settings that verify full segments every second.
fn often_verified(_: usize, properties: &mut Properties) {
    properties.set("log.segment.bytes", "1048576").set("log.verify.interval.ms", "1000");
}

#[test]
fn a_damaged_segment_is_restored_from_another_replica() {
    let cluster = Cluster::start_with(3, often_verified).expect("three brokers");
    let created = run_cli(&cluster, &["topic", "create", "old", "--replica-assignment", "1:2:3"]);
    assert_eq!(created.code, Some(0), "{created:?}");
    let words = "bench produce -t old --no-create -s 1000 -n 4000".split(' ').collect::<Vec<_>>();
    assert_eq!(run_cli(&cluster, &words).code, Some(0));
    let leader_and_follower = [1, 2];
    for broker in leader_and_follower {
        let dir = cluster.brokers[broker - 1].properties().log_dir();
        let path = dir.join("old-0/00000000000000000000.log");
        // Compare only the data: the file may end with preallocated space, which is released
        // meanwhile.
        let data = || fs::read(&path).map(|bytes| bytes[..900_000].to_vec()).ok();
        let whole = data().expect("the first segment is full");
        let file = fs::OpenOptions::new().write(true).open(&path).expect("the segment exists");
        file.write_all_at(&[!whole[500_000]], 500_000).expect("overwrite a byte");
        let is_repaired = || (data().as_ref() == Some(&whole)).then_some(());
        wait::until("the segment to be repaired", Duration::from_secs(60), is_repaired)
            .unwrap_or_else(|late| panic!("broker {broker}: {late:?}"));
    }
}
