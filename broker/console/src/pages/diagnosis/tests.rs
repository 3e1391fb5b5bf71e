//! Each situation, with the text that an operator reads.

use std::sync::Arc;

use protocol::ids::TimestampMs;

use super::*;
use crate::report::{Report, Usage};

/// 04:04 on the first day of 1970.
const FOUR_PAST_FOUR: TimestampMs = TimestampMs((4 * 60 + 4) * 60_000);

/// Returns three healthy brokers with five partitions.
fn cluster() -> Survey {
    let member = |(id, host, rack): (i32, &str, &str)| Member {
        id: NodeId(id),
        address: format!("{host}:9093"),
        rack: Some(rack.into()),
        ..Member::default()
    };
    Survey {
        here: NodeId(1),
        controller: Some(NodeId(1)),
        voters: [1, 2, 3].map(|id| (NodeId(id), false)).into(),
        members: [(1, "one", "a"), (2, "two", "b"), (3, "three", "c")].map(member).into(),
        partitions: 5,
        ..Survey::default()
    }
}

fn trouble(survey: &mut Survey, topic: &str, count: i32, condition: Condition, blamed: i32) {
    for index in 0..count {
        let topic = TopicName::new(topic).expect("a valid name");
        let id = TopicPartition { topic, partition: PartitionIndex(index) };
        survey.troubled.push(Troubled { id, condition, blamed: vec![NodeId(blamed)] });
    }
    survey.troubled.sort_by_key(Troubled::rank);
}

/// Returns a line for each finding. The topic `secret` may not be named.
fn read(survey: &Survey) -> Vec<String> {
    let line = |Finding { severity, cause, effects, advice, .. }| {
        let sentences = [vec![cause], effects, vec![advice]].concat().join(" ");
        format!("{severity:?}: {}", sentences.replace('\u{a0}', " "))
    };
    diagnose(survey, &|topic| topic != "secret").into_iter().map(line).collect()
}

#[test]
fn a_healthy_cluster_has_no_findings() {
    assert_eq!(read(&cluster()), [""; 0]);
}

#[test]
fn a_dead_broker_is_one_finding_that_begins_with_the_partitions_that_reject_writes() {
    let mut survey = cluster();
    (survey.members[2].status, survey.members[2].fenced_since) =
        (Status::Down, Some(FOUR_PAST_FOUR));
    survey.voters[2].1 = true;
    trouble(&mut survey, "__consumer_offsets", 50, Condition::UnderReplicated, 3);
    trouble(&mut survey, "orders", 1, Condition::UnderReplicated, 3);
    trouble(&mut survey, "old-audit", 3, Condition::Offline, 3);
    let expected = "Critical: Broker 3 (three:9093, rack c) has been down since 04:04 UTC. \
        3 partitions are offline and reject reads and writes: old-audit-0, -1, -2. \
        51 partitions are under-replicated, but accept writes: orders-0, __consumer_offsets-0, -1, -2, -3, -4, -5 and 44 more. \
        Start broker 3. If it is running, check the network.";
    assert_eq!(read(&survey), [expected]);
    survey.taken = TimestampMs(86_400_000);
    assert!(read(&survey)[0].contains("since 1970-01-01 04:04 UTC."));
}

#[test]
fn the_loss_of_the_majority_says_which_brokers_to_start() {
    let mut survey = cluster();
    survey.controller = None;
    (survey.members[1].status, survey.members[2].status) = (Status::Down, Status::Down);
    trouble(&mut survey, "orders", 4, Condition::Stalled, 2);
    assert!(!read(&survey)[0].contains("Nothing can be written"), "one partition still works");
    trouble(&mut survey, "logs", 1, Condition::Offline, 3);
    let expected = "Critical: 2 of 3 brokers are down and there is no active controller. Nothing can be written with acks=all. \
        1 partition is offline and rejects reads and writes: logs-0. \
        4 partitions cannot acknowledge writes with acks=all: orders-0, -1, -2, -3. \
        No leader can be elected, and topics and settings cannot be changed. \
        Broker 2 (two:9093, rack b) is down. Broker 3 (three:9093, rack c) is down. Start broker 2 or 3.";
    assert_eq!(read(&survey), [expected]);
}

#[test]
fn controllers_that_are_not_brokers_are_named_separately() {
    let mut survey = cluster();
    survey.voters = vec![(NodeId(101), false), (NodeId(102), false), (NodeId(103), true)];
    let expected = "Degraded: Controller 103 does not respond to the active controller. \
        The cluster needs 2 of its 3 controllers, and has 2. Start node 103. If it is running, check the network.";
    assert_eq!(read(&survey), [expected]);
    survey.controller = None;
    let found = read(&survey).concat();
    assert!(found.starts_with("Critical: There is no active controller."), "{found}");
    assert!(found.contains("at least 2 of the controllers (101, 102 and 103)"), "{found}");
}

#[test]
fn a_node_that_is_cut_off_does_not_blame_the_others() {
    let mut survey = cluster();
    (survey.controller, survey.is_cut_off) = (None, true);
    survey.members[2].status = Status::Down;
    let causes = |survey: &Survey| -> Vec<String> {
        diagnose(survey, &|_| true).into_iter().map(|finding| finding.cause).collect()
    };
    assert_eq!(causes(&survey), ["No other node responds to this node (1)."]);
    survey.is_cut_off = false;
    survey.members[1].report = Some(Report { is_active_controller: true, ..Report::default() });
    assert_eq!(causes(&survey), ["This node (1) is cut off from the active controller, node 2."]);
}

#[test]
fn a_bad_log_dir_explains_its_broker_and_its_partitions() {
    let mut survey = cluster();
    let with = |dir| Some(Report { log_dirs: vec![dir], ..Report::default() });
    let failure = Some("Input/output error".into());
    survey.members[1].report = with(LogDir { path: "/a".into(), failure, ..LogDir::default() });
    survey.members[2].report =
        with(LogDir { path: "/b".into(), is_full: true, ..LogDir::default() });
    survey.members[2].status = Status::ReadOnly;
    trouble(&mut survey, "logs", 1, Condition::Full, 3);
    let [full, failed] = &read(&survey)[..] else { panic!("{:?}", read(&survey)) };
    assert!(full.starts_with(
        "Critical: The log dir /b of broker 3 is full. 1 partition rejects writes: logs-0."
    ));
    assert!(failed.starts_with(
        "Degraded: The log dir /a of broker 2 has failed: Input/output error. Repair"
    ));
}

#[test]
fn a_hanging_transaction_comes_before_a_reassignment_and_hidden_topics_are_only_counted() {
    let mut survey = cluster();
    let usage =
        Usage { hanging: vec![("secret".into(), 0), ("orders".into(), 4)], ..Usage::default() };
    survey.members[1].report = Some(Report { usage: Some(Arc::new(usage)), ..Report::default() });
    trouble(&mut survey, "secret", 1, Condition::Moving, 2);
    let [hanging, moving] = &read(&survey)[..] else { panic!("{:?}", read(&survey)) };
    assert!(
        hanging.starts_with(
            "Critical: Transactions are hanging in 2 partitions: orders-4 and 1 more."
        )
    );
    assert!(moving.starts_with("Notice: A reassignment is moving 1 partition. No action"));
}

#[test]
fn partitions_without_a_known_cause_are_still_reported() {
    let mut survey = cluster();
    trouble(&mut survey, "orders", 1, Condition::BelowMinIsr, 2);
    let expected = "Critical: 1 partition is below min.insync.replicas and rejects writes with acks=all: orders-0.";
    assert!(read(&survey).concat().starts_with(expected));
}

#[test]
fn an_offline_partition_on_running_brokers_is_not_expected_to_catch_up() {
    let mut survey = cluster();
    trouble(&mut survey, "single", 1, Condition::Offline, 3);
    let [found] = &read(&survey)[..] else { panic!("{:?}", read(&survey)) };
    assert!(found.starts_with("Critical: 1 partition is offline"), "{found}");
    assert!(found.ends_with("`sapwood topic elect --unclean TOPIC`."), "{found}");
}
