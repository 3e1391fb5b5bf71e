//! Each situation, with the text that an operator reads.

use std::sync::Arc;

use protocol::extension::PeerFailure;
use protocol::ids::{NodeId, TimestampMs};

use super::*;
use crate::report::{Failure, Report, Usage};

/// 04:04 on the first day of 1970.
const FOUR_PAST_FOUR: TimestampMs = TimestampMs((4 * 60 + 4) * 60_000);

/// Returns three healthy brokers with five partitions.
fn cluster() -> ClusterSnapshot {
    let member = |(id, host, rack): (i32, &str, &str)| Member {
        id: NodeId(id),
        address: format!("{host}:9093"),
        rack: Some(rack.into()),
        ..Member::default()
    };
    ClusterSnapshot {
        here: NodeId(1),
        controller: Some(NodeId(1)),
        voters: [1, 2, 3].map(|id| (NodeId(id), false)).into(),
        members: [(1, "one", "a"), (2, "two", "b"), (3, "three", "c")].map(member).into(),
        partitions: 5,
        ..ClusterSnapshot::default()
    }
}

fn add_unhealthy(
    snapshot: &mut ClusterSnapshot,
    topic: &str,
    count: i32,
    condition: Condition,
    blamed: i32,
) {
    for index in 0..count {
        let topic = TopicName::new(topic).expect("a valid name");
        let id = TopicPartition { topic, partition: PartitionIndex(index) };
        snapshot.unhealthy.push(UnhealthyPartition { id, condition, blamed: vec![NodeId(blamed)] });
    }
    snapshot.unhealthy.sort_by_key(UnhealthyPartition::rank);
}

/// Returns a line for each finding. The topic `secret` may not be named.
fn read(snapshot: &ClusterSnapshot) -> Vec<String> {
    let line = |Finding { severity, cause, effects, advice, .. }| {
        let sentences = [vec![cause], effects, vec![advice]].concat().join(" ");
        format!("{severity:?}: {}", sentences.replace('\u{a0}', " "))
    };
    diagnose(snapshot, &|topic| topic != "secret").into_iter().map(line).collect()
}

#[test]
fn a_healthy_cluster_has_no_findings() {
    assert_eq!(read(&cluster()), [""; 0]);
}

#[test]
fn a_dead_broker_is_one_finding_that_begins_with_the_partitions_that_reject_writes() {
    let mut snapshot = cluster();
    (snapshot.members[2].status, snapshot.members[2].fenced_since) =
        (Status::Down, Some(FOUR_PAST_FOUR));
    snapshot.voters[2].1 = true;
    add_unhealthy(&mut snapshot, "__consumer_offsets", 50, Condition::UnderReplicated, 3);
    add_unhealthy(&mut snapshot, "orders", 1, Condition::UnderReplicated, 3);
    add_unhealthy(&mut snapshot, "old-audit", 3, Condition::Offline, 3);
    let expected = "Critical: Broker 3 (three:9093, rack c) has been down since 1970-01-01 04:04 UTC. \
        3 partitions are offline and reject reads and writes: old-audit-0, -1, -2. \
        51 partitions are under-replicated, but accept writes: orders-0, __consumer_offsets-0, -1, -2, -3, -4, -5 and 44 more. \
        Start broker 3. If it is running, check its log and the network.";
    assert_eq!(read(&snapshot), [expected]);
}

#[test]
fn the_loss_of_the_majority_says_which_brokers_to_start() {
    let mut snapshot = cluster();
    snapshot.controller = None;
    (snapshot.members[1].status, snapshot.members[2].status) = (Status::Down, Status::Down);
    add_unhealthy(&mut snapshot, "orders", 4, Condition::Stalled, 2);
    assert!(!read(&snapshot)[0].contains("No write can be"), "one partition still works");
    add_unhealthy(&mut snapshot, "logs", 1, Condition::Offline, 3);
    let expected = "Critical: 2 of 3 brokers are down and there is no active controller. No write can be acknowledged. \
        1 partition is offline and rejects reads and writes: logs-0. \
        4 partitions cannot acknowledge writes: orders-0, -1, -2, -3. \
        No leader can be elected, and topics and settings cannot be changed. \
        Broker 2 (two:9093, rack b) is down. Broker 3 (three:9093, rack c) is down. Start broker 2 or 3. \
        If it is running, check its log and the network. \
        If the disks are lost permanently, see `sapwood server recover-quorum --help`.";
    assert_eq!(read(&snapshot), [expected]);
}

#[test]
fn controllers_that_are_not_brokers_are_named_separately() {
    let mut snapshot = cluster();
    snapshot.voters = vec![(NodeId(101), false), (NodeId(102), false), (NodeId(103), true)];
    let expected = "Degraded: Controller 103 does not respond to the active controller. \
        The cluster needs 2 of its 3 controllers, and has 2. Start node 103. If it is running, check its log and the network.";
    assert_eq!(read(&snapshot), [expected]);
    snapshot.controller = None;
    let found = read(&snapshot).concat();
    assert!(found.starts_with("Critical: There is no active controller."), "{found}");
    assert!(found.contains("at least 2 of the controllers (101, 102 and 103)"), "{found}");
}

#[test]
fn a_silent_broker_that_is_not_fenced_may_only_be_unreachable() {
    let mut snapshot = cluster();
    snapshot.members[2].status = Status::Unresponsive;
    let expected = "Degraded: Broker 3 (three:9093, rack c) is down or unreachable from node 1. \
        Start broker 3. If it is running, check its advertised.listeners and the network.";
    assert_eq!(read(&snapshot), [expected]);
}

#[test]
fn a_node_that_is_cut_off_does_not_blame_the_others() {
    let mut snapshot = cluster();
    snapshot.controller = None;
    snapshot.is_isolated = true;
    snapshot.members[2].status = Status::Down;
    let causes = |snapshot: &ClusterSnapshot| -> Vec<String> {
        diagnose(snapshot, &|_| true).into_iter().map(|finding| finding.cause).collect()
    };
    assert_eq!(causes(&snapshot), ["No other node responds to this node (1)."]);
    snapshot.members[1].report = Some(Report::default());
    let one_link = "This node (1) is cut off from the active controller, which broker 2 reaches.";
    assert_eq!(causes(&snapshot), [one_link]);
    snapshot.is_isolated = false;
    snapshot.members[1].report = Some(Report { is_active_controller: true, ..Report::default() });
    assert_eq!(causes(&snapshot), ["This node (1) is cut off from the active controller, node 2."]);

    let reason = "no metadata arrives".to_owned();
    let inbound = PeerFailure { broker: None, is_login_refused: false, is_inbound: true, reason };
    snapshot.members[0].report =
        Some(Report { peer_failures: vec![Failure(inbound)], ..Report::default() });
    let effects = &diagnose(&snapshot, &|_| true)[0].effects;
    assert_eq!(effects[1..], ["Node 2 cannot reach broker 1 (no metadata arrives)."]);
}

#[test]
fn a_bad_log_dir_is_the_cause_for_its_broker_and_its_partitions() {
    let mut snapshot = cluster();
    let with = |dir| Some(Report { log_dirs: vec![dir], ..Report::default() });
    let failure = Some("Input/output error".into());
    snapshot.members[1].report = with(LogDir { path: "/a".into(), failure, ..LogDir::default() });
    snapshot.members[2].report =
        with(LogDir { path: "/b".into(), is_full: true, ..LogDir::default() });
    snapshot.members[2].status = Status::ReadOnly;
    add_unhealthy(&mut snapshot, "logs", 1, Condition::Full, 3);
    let [full, failed] = &read(&snapshot)[..] else { panic!("{:?}", read(&snapshot)) };
    assert!(full.starts_with(
        "Critical: The log dir /b of broker 3 is full. 1 partition rejects writes: logs-0."
    ));
    assert!(failed.starts_with(
        "Degraded: The log dir /a of broker 2 has failed: Input/output error. Repair"
    ));
}

#[test]
fn a_hanging_transaction_comes_before_a_reassignment_and_hidden_topics_are_only_counted() {
    let mut snapshot = cluster();
    let usage =
        Usage { hanging: vec![("secret".into(), 0), ("orders".into(), 4)], ..Usage::default() };
    snapshot.members[1].report = Some(Report { usage: Some(Arc::new(usage)), ..Report::default() });
    add_unhealthy(&mut snapshot, "secret", 1, Condition::Moving, 2);
    let [hanging, moving] = &read(&snapshot)[..] else { panic!("{:?}", read(&snapshot)) };
    assert!(
        hanging.starts_with(
            "Critical: Transactions are hanging in 2 partitions: orders-4 and 1 more."
        )
    );
    assert!(moving.starts_with("Notice: A reassignment is moving 1 partition. No action"));
}

#[test]
fn partitions_without_a_known_cause_are_still_reported() {
    let mut snapshot = cluster();
    add_unhealthy(&mut snapshot, "orders", 1, Condition::BelowMinIsr, 2);
    let expected =
        "Critical: 1 partition is below min.insync.replicas and rejects writes: orders-0.";
    assert!(read(&snapshot).concat().starts_with(expected));
}

#[test]
fn an_offline_partition_on_running_brokers_is_not_expected_to_catch_up() {
    let mut snapshot = cluster();
    add_unhealthy(&mut snapshot, "single", 1, Condition::Offline, 3);
    let [found] = &read(&snapshot)[..] else { panic!("{:?}", read(&snapshot)) };
    assert!(found.starts_with("Critical: 1 partition is offline"), "{found}");
    assert!(found.ends_with("`sapwood topic elect --unclean TOPIC`."), "{found}");
}
