//! `min.acks`, and the stop of a leader.

use std::time::Duration;

use protocol::ErrorCode;
use protocol::messages::MetadataRequest;
use sapwood_tests::fixtures::cluster::await_all_brokers;
use sapwood_tests::fixtures::doctor::rows;
use sapwood_tests::process::{Cluster, run_sapwood, signal, wait};
use sapwood_tests::raw_client::{RawClient, one_record};

const LIMIT: Duration = Duration::from_secs(30);

/// Writes a record with `acks=1`, and returns the error code.
fn write(client: &mut RawClient, topic: &'static str) -> i16 {
    let response = client.call(9, &one_record(topic, 300).with_acks(1));
    response.responses[0].partition_responses[0].error_code
}

#[test]
fn min_acks_makes_a_producer_wait_for_the_replicas_and_a_stopped_broker_is_not_listed() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    await_all_brokers(&cluster);
    let at = cluster.bootstrap();
    run_sapwood(&at, "topic create safe --replica-assignment 1:2:3 -c min.acks=all")
        .expect("a topic");
    run_sapwood(&at, "cluster config set min.acks=1").expect("a default");
    run_sapwood(&at, "topic create quick --replica-assignment 1:2:3").expect("a topic");
    let mut client = RawClient::connect(cluster.brokers[0].address());
    for (topic, acks) in [("safe", "all"), ("quick", "1")] {
        let is_written = || (write(&mut client, topic) == 0).then_some(());
        wait::until("the leader to serve", LIMIT, is_written).expect("in time");
        assert_eq!(rows(&at, &["client", "list"], &["acks"]), [acks]);
    }

    signal::freeze(cluster.brokers[2].pid());
    let codes = [write(&mut client, "quick"), write(&mut client, "safe")];
    signal::thaw(cluster.brokers[2].pid());
    assert_eq!(codes, [0, ErrorCode::RequestTimedOut.code()]);

    // Previously, it was listed for ten more seconds, and librdkafka's admin calls waited for it.
    cluster.brokers[0].stop().expect("a clean shutdown");
    let mut other = RawClient::connect(cluster.brokers[1].address());
    let is_unlisted = || {
        let listed = other.call(12, &MetadataRequest::default()).brokers;
        listed.iter().all(|broker| broker.node_id.0 != 1).then_some(())
    };
    wait::until("the broker to leave", Duration::from_secs(5), is_unlisted).expect("in time");
}
