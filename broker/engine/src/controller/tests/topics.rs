//! Tests of creating and deleting topics.

use super::*;

#[test]
fn partitions_and_leaders_are_spread_over_the_live_brokers() {
    let mut harness = Harness::with_brokers(&[1, 2, 3]);
    let created = harness.create("logs", 6, 2);
    assert_eq!((created.partitions, created.replication_factor), (6, 2));
    let leaders: Vec<i32> = (0..6)
        .map(|index| harness.partition("logs", index))
        .map(|partition| {
            assert_eq!(partition.replicas.len(), 2);
            assert_ne!(partition.replicas[0], partition.replicas[1]);
            assert_eq!(partition.isr, partition.replicas);
            partition.leader.expect("a leader").get()
        })
        .collect();
    for id in 1..=3 {
        assert_eq!(leaders.iter().filter(|leader| **leader == id).count(), 2, "{leaders:?}");
    }
}

#[test]
fn the_brokers_defaults_apply_to_unset_values() {
    let options = Options { partitions_default: 7, ..Options::default() };
    let mut harness = Harness::new(options);
    harness.call(registration(1, false)).expect("registered");
    let created = harness.create("logs", -1, -1);
    assert_eq!((created.partitions, created.replication_factor), (7, 1));
}

#[test]
fn invalid_topics_are_rejected_with_kafkas_error_codes() {
    let mut harness = Harness::with_brokers(&[1]);
    harness.create("logs.a", 1, 1);
    let table = [
        ("logs.a", 1, 1, ErrorCode::TopicAlreadyExists),
        ("logs_a", 1, 1, ErrorCode::InvalidTopicException),
        ("a/b", 1, 1, ErrorCode::InvalidTopicException),
        ("", 1, 1, ErrorCode::InvalidTopicException),
        ("__cluster_metadata", 1, 1, ErrorCode::InvalidRequest),
        ("new", 0, 1, ErrorCode::InvalidPartitions),
        ("new", -2, 1, ErrorCode::InvalidPartitions),
        ("new", 1, 0, ErrorCode::InvalidReplicationFactor),
        ("new", 1, -2, ErrorCode::InvalidReplicationFactor),
        ("new", 1, 2, ErrorCode::InvalidReplicationFactor),
    ];
    for (name, partitions, replication_factor, expected) in table {
        let topic = harness.new_topic(name, partitions, replication_factor);
        let before = harness.log.len();
        assert_eq!(
            code(harness.create_one(topic)),
            expected,
            "{name:?} {partitions} {replication_factor}"
        );
        assert_eq!(harness.log.len(), before, "a rejected request writes nothing");
    }
}

#[test]
fn topic_names_that_differ_only_in_dots_and_underscores_collide() {
    let mut harness = Harness::with_brokers(&[1]);
    for name in ["a.b_c", "_x", "plain", "a.b"] {
        harness.create(name, 1, 1);
    }
    for name in ["a_b_c", "a.b.c", "a_b.c", ".x", "a_b"] {
        let topic = harness.new_topic(name, 1, 1);
        assert_eq!(code(harness.create_one(topic)), ErrorCode::InvalidTopicException, "{name}");
    }
    for name in ["a.b_", "a_b_c_d", "a", "plain.", "x"] {
        harness.create(name, 1, 1);
    }
}

#[test]
fn the_error_for_too_few_brokers_contains_their_number() {
    let mut harness = Harness::with_brokers(&[1]);
    let topic = harness.new_topic("logs", 1, 3);
    let refusal = harness.create_one(topic).expect_err("one broker cannot host three replicas");
    assert!(refusal.message.contains("replication factor of 3"), "{}", refusal.message);
    assert!(refusal.message.contains("only 1 broker(s) are registered"), "{}", refusal.message);
}

#[test]
fn no_topic_is_created_without_a_live_broker() {
    let mut harness = Harness::new(Options::default());
    harness.call(registration(1, true)).expect("registered");
    let topic = harness.new_topic("logs", 1, 1);
    assert_eq!(code(harness.create_one(topic)), ErrorCode::InvalidReplicationFactor);
}

#[test]
fn topics_of_one_request_are_checked_against_each_other_and_fail_separately() {
    let mut harness = Harness::with_brokers(&[1]);
    let names = ["a.b", "a_b", "twice", "twice", "fine"];
    let topics = names.map(|name| harness.new_topic(name, 1, 1)).to_vec();
    let reply = harness.call(CreateTopics { topics, validate_only: false });
    let codes: Vec<_> = reply
        .into_iter()
        .map(|topic| topic.map_or_else(|refusal| refusal.code, |_| ErrorCode::None))
        .collect();
    let expected = [
        ErrorCode::None,
        ErrorCode::InvalidTopicException,
        ErrorCode::InvalidRequest,
        ErrorCode::InvalidRequest,
        ErrorCode::None,
    ];
    assert_eq!(codes, expected);
    let names: Vec<_> =
        harness.controller.image().topics().iter().map(|topic| topic.name.to_string()).collect();
    assert_eq!(names, ["a.b", "fine"]);
}

#[test]
fn validate_only_returns_the_usual_reply_and_writes_nothing() {
    let mut harness = Harness::with_brokers(&[1]);
    let topics = vec![harness.new_topic("logs", 3, 1), harness.new_topic("bad", 3, 9)];
    let before = harness.log.len();
    let reply = harness.call(CreateTopics { topics, validate_only: true });
    assert_eq!(reply[0].as_ref().map(|created| created.partitions), Ok(3));
    assert_eq!(code(reply[1].clone()), ErrorCode::InvalidReplicationFactor);
    assert_eq!(harness.log.len(), before);
    assert!(harness.controller.image().topic("logs").is_none());
}

#[test]
fn the_number_of_partitions_that_a_request_creates_is_limited() {
    let mut harness = Harness::with_brokers(&[1]);
    let topics = vec![harness.new_topic("a", 6_000, 1), harness.new_topic("b", 6_000, 1)];
    let reply = harness.call(CreateTopics { topics, validate_only: false });
    for topic in reply {
        assert_eq!(code(topic), ErrorCode::PolicyViolation);
    }
    let huge = harness.new_topic("c", i32::MAX, 1);
    assert_eq!(code(harness.create_one(huge)), ErrorCode::PolicyViolation);
}

#[test]
fn a_manual_assignment_is_applied_unchanged() {
    let mut harness = Harness::with_brokers(&[1, 2]);
    let mut topic = harness.new_topic("logs", -1, -1);
    topic.assignments =
        vec![(PartitionIndex(1), nodes(&[1, 2])), (PartitionIndex(0), nodes(&[2, 1]))];
    let created = harness.create_one(topic).expect("created");
    assert_eq!((created.partitions, created.replication_factor), (2, 2));
    assert_eq!(*harness.partition("logs", 0).replicas, nodes(&[2, 1]));
    assert_eq!(harness.partition("logs", 1).leader, Some(NodeId(1)));
}

#[test]
fn an_invalid_manual_assignment_is_rejected() {
    let mut harness = Harness::with_brokers(&[1, 2]);
    harness.call(registration(3, true)).expect("registered");
    let assignment = ErrorCode::InvalidReplicaAssignment;
    type Assignment = &'static [(i32, &'static [i32])];
    let table: [(Assignment, ErrorCode); 7] = [
        (&[(0, &[])], assignment),
        (&[(0, &[1, 1])], assignment),
        (&[(0, &[9])], assignment),
        (&[(0, &[3])], assignment),
        (&[(1, &[1])], assignment),
        (&[(0, &[1]), (0, &[2])], assignment),
        (&[(0, &[1]), (1, &[1, 2])], assignment),
    ];
    for (assignments, expected) in table {
        let mut topic = harness.new_topic("logs", -1, -1);
        let row = |(partition, ids): &(i32, &[i32])| (PartitionIndex(*partition), nodes(ids));
        topic.assignments = assignments.iter().map(row).collect();
        assert_eq!(code(harness.create_one(topic)), expected, "{assignments:?}");
    }
    for (partitions, replication_factor) in [(1, -1), (-1, 1)] {
        let mut topic = harness.new_topic("logs", partitions, replication_factor);
        topic.assignments = vec![(PartitionIndex(0), nodes(&[1]))];
        assert_eq!(code(harness.create_one(topic)), ErrorCode::InvalidRequest);
    }
}

#[test]
fn the_name_of_a_deleted_topic_can_be_reused() {
    let mut harness = Harness::with_brokers(&[1]);
    let first = harness.create("logs", 1, 1);
    let by_name = |name: &str| DeleteTopics { topics: vec![TopicRef::Name(name.into())] };
    let deleted = harness.call(by_name("logs"));
    assert_eq!(deleted[0].as_ref().map(|topic| topic.id), Ok(first.id));
    assert_eq!(code(harness.call(by_name("logs"))[0].clone()), ErrorCode::UnknownTopicOrPartition);
    let second = harness.create("logs", 1, 1);
    assert_ne!(first.id, second.id);
    let by_id = |id| DeleteTopics { topics: vec![TopicRef::Id(id)] };
    assert_eq!(code(harness.call(by_id(first.id))[0].clone()), ErrorCode::UnknownTopicId);
    assert!(harness.call(by_id(second.id))[0].is_ok());
    assert!(harness.controller.image().topics().is_empty());
}

#[test]
fn topics_are_not_deleted_if_delete_topic_enable_is_false() {
    let mut harness = Harness::new(Options { delete_topics: false, ..Options::default() });
    harness.call(registration(1, false)).expect("registered");
    harness.create("logs", 1, 1);
    let reply = harness.call(DeleteTopics { topics: vec![TopicRef::Name("logs".into())] });
    assert_eq!(code(reply[0].clone()), ErrorCode::TopicDeletionDisabled);
}

#[test]
fn replicas_are_spread_over_the_racks() {
    let mut harness = Harness::new(Options::default());
    for (id, rack) in [(1, "a"), (2, "a"), (3, "b"), (4, "b")] {
        let request = RegisterBroker { rack: Some(rack.into()), ..registration(id, false) };
        harness.call(request).expect("registered");
    }
    harness.create("logs", 8, 2);
    let rack = |id: NodeId| {
        harness.controller.image().brokers().get(id).and_then(|broker| broker.rack.clone())
    };
    let in_two_racks = (0..8)
        .map(|index| harness.partition("logs", index))
        .filter(|partition| rack(partition.replicas[0]) != rack(partition.replicas[1]));
    assert_eq!(in_two_racks.count(), 8);
}

#[test]
fn only_the_coordinators_topics_use_cordoned_brokers_and_only_as_a_last_resort() {
    let mut harness = Harness::with_brokers(&[1, 2]);
    let epoch = harness.controller.image().brokers().last_epoch();
    harness.call(BrokerCordoned { id: NodeId(2), epoch, setting: None }).expect("a current epoch");
    let wide = harness.new_topic("wide", 1, 2);
    assert_eq!(code(harness.create_one(wide)), ErrorCode::InvalidReplicationFactor);
    harness.create("__transaction_state", 2, 1);
    harness.create("__consumer_offsets", 1, 2);
    assert!((0..2).all(|at| *harness.partition("__transaction_state", at).replicas == nodes(&[1])));
}

#[test]
fn automatic_balancing_is_refused_if_its_plan_is_out_of_date() {
    let mut harness = Harness::with_brokers(&[1]);
    harness.create("logs", 2, 1);
    harness.call(registration(2, false)).expect("registered");
    let mut balance = |partition, before| {
        let topic = "logs".into();
        let replicas = Some(nodes(&[2]));
        let reassign = Reassign { topic, partition: PartitionIndex(partition), replicas };
        harness.call(BalanceReplicas { moves: vec![(reassign, nodes(&[before]))] }).is_ok()
    };
    assert!(!balance(0, 3), "the partition has changed");
    assert!(balance(0, 1));
    assert!(!balance(1, 1), "another reassignment is in progress");
}
