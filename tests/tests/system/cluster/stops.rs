//! Stops that cannot hand over (docs/decisions/handovers.md).

use std::time::Duration;

use protocol::ErrorCode;
use protocol::messages::ProduceRequest;
use sapwood_tests::fixtures::cluster::{await_all_brokers, short_timeouts};
use sapwood_tests::process::{Cluster, run_sapwood, signal, wait};
use sapwood_tests::raw_client::{RawClient, frame, one_record};

const LIMIT: Duration = Duration::from_secs(60);

/// Previously, the leader accepted records again once its successor was fenced, and then left
/// silently.
#[test]
fn a_leader_whose_successor_hangs_stays_sealed_and_logs_what_is_at_risk() {
    let mut cluster = Cluster::start_with(3, short_timeouts).expect("three brokers");
    await_all_brokers(&cluster);
    run_sapwood(&cluster.bootstrap(), "topic create logs --replica-assignment 2:3 -c min.acks=1")
        .expect("a topic");
    let mut client = RawClient::connect(cluster.brokers[1].address());
    let request = frame(9, &one_record("logs", 300).with_acks(1));
    let mut write = || {
        let response = RawClient::decode::<ProduceRequest>(9, client.try_send(&request)?);
        Some(response.responses[0].partition_responses[0].error_code)
    };
    wait::until("the leader to serve", LIMIT, || write().filter(|code| *code == 0))
        .expect("in time");

    signal::freeze(cluster.brokers[2].pid());
    assert_eq!(write(), Some(0), "only the leader has this record");
    let mut codes = Vec::new();
    std::thread::scope(|scope| {
        scope.spawn(|| cluster.brokers[1].stop().expect("a clean shutdown"));
        while let Some(code) = write() {
            codes.push(code);
        }
    });
    signal::thaw(cluster.brokers[2].pid());
    codes.dedup();
    assert!(codes.contains(&ErrorCode::NotLeaderOrFollower.code()), "{codes:?}");
    assert!(!codes[1..].contains(&0), "{codes:?}");
    let log = cluster.brokers[1].child().output();
    assert!(log.contains("these offsets that were written with acks=1 may be lost"), "{log}");
}
