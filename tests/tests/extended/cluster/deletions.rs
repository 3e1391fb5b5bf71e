//! DeleteRecords in a cluster: deleted records must stay deleted, even if the leader dies
//! afterwards.

use protocol::StrBytes;
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{BrokerId, DeleteRecordsRequest, ListOffsetsRequest, TopicName};
use sapwood_tests::fixtures::cluster::{run_cli, short_timeouts};
use sapwood_tests::process::{Cluster, Sapwood, signal, wait};
use sapwood_tests::raw_client::{RawClient, one_record};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(30);
const TIMED_OUT: i16 = 7;

/// Starts brokers without retention, which runs after each deletion, and would delete these records
/// of 1970.
fn three_brokers() -> Cluster {
    let started = Cluster::start_with(3, |id, properties| {
        short_timeouts(id, properties);
        properties.set("log.retention.ms", "-1");
    });
    started.expect("three brokers")
}

fn name() -> TopicName {
    TopicName(StrBytes::from_static_str("deleted"))
}

/// Deletes the records before an offset, and returns the error code and the low watermark.
fn delete(leader: &Sapwood, before: i64, timeout_ms: i32) -> (i16, i64) {
    let partition = DeleteRecordsPartition::default().with_offset(before);
    let topic = DeleteRecordsTopic::default().with_name(name()).with_partitions(vec![partition]);
    let request =
        DeleteRecordsRequest::default().with_topics(vec![topic]).with_timeout_ms(timeout_ms);
    let answer = RawClient::connect(leader.address()).call(2, &request);
    let result = &answer.topics[0].partitions[0];
    (result.error_code, result.low_watermark)
}

/// The start offset of the partition, or `None` if this broker is not the leader.
fn start(broker: &Sapwood) -> Option<i64> {
    const EARLIEST: i64 = -2;
    let partition = ListOffsetsPartition::default().with_timestamp(EARLIEST);
    let topic = ListOffsetsTopic::default().with_name(name()).with_partitions(vec![partition]);
    let request =
        ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![topic]);
    let answer = RawClient::connect(broker.address()).call(6, &request);
    let result = &answer.topics[0].partitions[0];
    (result.error_code == 0).then_some(result.offset)
}

fn write(leader: &Sapwood, count: usize) {
    let mut client = RawClient::connect(leader.address());
    let mut write = || {
        let answer = client.call(9, &one_record("deleted", 10_000));
        (answer.responses[0].partition_responses[0].error_code == 0).then_some(())
    };
    for _ in 0..count {
        wait::until("a record to be acknowledged", LIMIT, &mut write).expect("in time");
    }
}

/// Previously, the response was sent as soon as the leader had deleted the records, and the next
/// leader still had them.
#[test]
fn deleted_records_do_not_reappear_with_a_new_leader() {
    let mut cluster = three_brokers();
    let words = ["topic", "create", "deleted", "--replica-assignment", "1:2:3"];
    assert_eq!(run_cli(&cluster, &words).code, Some(0));
    write(&cluster.brokers[0], 20);
    for before in [5, 10, 15] {
        let leads = |broker: &Sapwood| start(broker).is_some();
        let find = || cluster.brokers.iter().position(leads);
        let leader = wait::until("a leader", LIMIT, find).expect("a leader is elected");
        assert_eq!(delete(&cluster.brokers[leader], before, 30_000), (0, before));
        cluster.brokers[leader].kill();
        let others = || {
            let others = cluster.brokers.iter().enumerate().filter(|(at, _)| *at != leader);
            others.filter_map(|(_, broker)| start(broker)).next()
        };
        let start = wait::until("another leader", LIMIT, others).expect("a leader is elected");
        assert_eq!(start, before, "deleted records have reappeared");
        cluster.brokers[leader].restart().expect("the broker restarts");
    }
}

#[test]
fn a_deletion_waits_for_a_silent_replica_until_it_leaves_the_isr() {
    let cluster = three_brokers();
    let words = [
        "topic",
        "create",
        "deleted",
        "--replica-assignment",
        "1:2",
        "-c",
        "min.insync.replicas=1",
    ];
    assert_eq!(run_cli(&cluster, &words).code, Some(0));
    write(&cluster.brokers[0], 10);
    let follower = cluster.brokers[1].pid();
    signal::freeze(follower);
    let timed_out = delete(&cluster.brokers[0], 5, 500);
    let done = delete(&cluster.brokers[0], 6, 30_000);
    signal::thaw(follower);
    assert_eq!(timed_out, (TIMED_OUT, -1));
    assert_eq!(done, (0, 6), "one replica remains in sync");
}

/// Below `min.insync.replicas`, a replica that leaves the ISR may still be elected, and would bring
/// the records back.
#[test]
fn a_deletion_is_not_confirmed_while_an_eligible_replica_has_the_records() {
    let mut cluster = three_brokers();
    let words = [
        "topic",
        "create",
        "deleted",
        "--replica-assignment",
        "1:2",
        "-c",
        "min.insync.replicas=2",
    ];
    assert_eq!(run_cli(&cluster, &words).code, Some(0));
    write(&cluster.brokers[0], 10);
    cluster.brokers[1].stop().expect("a clean shutdown");
    assert_eq!(delete(&cluster.brokers[0], 5, 3_000), (TIMED_OUT, -1));
    assert_eq!(start(&cluster.brokers[0]), Some(5), "the leader can still free the space");
    cluster.brokers[1].restart().expect("the broker restarts");
    assert_eq!(delete(&cluster.brokers[0], 5, 30_000), (0, 5));
}
