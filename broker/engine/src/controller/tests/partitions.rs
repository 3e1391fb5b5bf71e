//! Tests of adding partitions, ISR changes, elections and reassignments.

use super::*;
use protocol::ids::{LeaderEpoch, TopicName};

use crate::metadata::ConfigResource;

fn grow(
    harness: &mut Harness,
    count: i32,
    assignments: Option<Vec<Vec<NodeId>>>,
) -> Result<(), ApiError> {
    let topics = vec![MorePartitions { name: "logs".into(), count, assignments }];
    harness.call(CreatePartitions { topics, validate_only: false }).remove(0)
}

/// Regression: 32 of 40 groups lost their offsets, since a group's partition depends on the number
/// of partitions.
#[test]
fn coordinator_topics_cannot_get_more_partitions() {
    let mut harness = Harness::with_brokers(&[1]);
    for name in ["__consumer_offsets", "__transaction_state"] {
        harness.create(name, 50, 1);
        let topics = vec![MorePartitions { name: name.into(), count: 60, assignments: None }];
        let reply = harness.call(CreatePartitions { topics, validate_only: false }).remove(0);
        assert_eq!(code(reply), ErrorCode::InvalidPartitions);
    }
}

#[test]
fn a_topic_that_a_request_names_twice_is_neither_extended_nor_deleted() {
    let mut harness = Harness::with_brokers(&[1]);
    harness.create("logs", 1, 1);
    let more = |count| MorePartitions { name: "logs".into(), count, assignments: None };
    let reply =
        harness.call(CreatePartitions { topics: vec![more(2), more(3)], validate_only: false });
    for topic in reply {
        assert_eq!(code(topic), ErrorCode::InvalidRequest);
    }
    let topic = || TopicRef::Name("logs".into());
    let reply = harness.call(DeleteTopics { topics: vec![topic(), topic()] });
    for topic in reply {
        assert_eq!(code(topic), ErrorCode::InvalidRequest);
    }
    assert_eq!(harness.partition("logs", 0).replicas.len(), 1);
}

#[test]
fn the_partition_count_can_only_increase() {
    let mut harness = Harness::with_brokers(&[1, 2]);
    harness.create("logs", 2, 2);
    assert_eq!(grow(&mut harness, 5, None), Ok(()));
    assert_eq!(harness.partition("logs", 4).replicas.len(), 2);
    assert_eq!(grow(&mut harness, 6, Some(vec![nodes(&[2, 1])])), Ok(()));
    assert_eq!(*harness.partition("logs", 5).replicas, nodes(&[2, 1]));
    for count in [6, 5, 0, -1] {
        assert_eq!(code(grow(&mut harness, count, None)), ErrorCode::InvalidPartitions);
    }
    let few = Some(vec![nodes(&[1, 2])]);
    assert_eq!(code(grow(&mut harness, 8, few)), ErrorCode::InvalidReplicaAssignment);
    let too_few_replicas = Some(vec![nodes(&[1])]);
    assert_eq!(code(grow(&mut harness, 7, too_few_replicas)), ErrorCode::InvalidReplicaAssignment);
    assert_eq!(code(grow(&mut harness, 50_000, None)), ErrorCode::PolicyViolation);
    assert_eq!(harness.controller.image().topics().partition_count(), 6);
}

#[test]
fn the_limit_for_new_partitions_applies_to_the_whole_request() {
    let mut harness = Harness::with_brokers(&[1]);
    let names = ["a", "b", "c"];
    for name in names.iter() {
        drop(harness.create(name, 1, 1));
    }
    let more =
        |name: &&str| MorePartitions { name: (*name).into(), count: 5_001, assignments: None };
    let topics = names.iter().map(more).collect();
    let reply = harness.call(CreatePartitions { topics, validate_only: false });
    let codes: Vec<_> =
        reply.into_iter().map(|grown| grown.err().map(|reason| reason.code)).collect();
    assert_eq!(codes, [None, None, Some(ErrorCode::PolicyViolation)]);
}

/// Returns a harness with a topic whose partition 0 is led by broker 1, with broker 2 in sync.
fn led_by_1() -> Harness {
    let mut harness = Harness::with_brokers(&[1, 2]);
    let mut topic = harness.new_topic("logs", -1, -1);
    topic.assignments = vec![(PartitionIndex(0), nodes(&[1, 2]))];
    harness.create_one(topic).expect("created");
    harness
}

pub(super) fn proposal(harness: &Harness, isr: &[i32]) -> IsrChange {
    let partition = harness.partition("logs", 0);
    IsrChange {
        topic_id: harness.controller.image().topic("logs").expect("it exists").id,
        partition: PartitionIndex(0),
        leader_epoch: partition.leader_epoch,
        partition_epoch: partition.partition_epoch,
        isr: nodes(isr),
        joining: isr.iter().filter_map(|id| Some((NodeId(*id), epoch_of(harness, *id)?))).collect(),
    }
}

fn epoch_of(harness: &Harness, id: i32) -> Option<i64> {
    Some(harness.controller.image().brokers().get(NodeId(id))?.epoch)
}

pub(super) fn propose(
    harness: &mut Harness,
    broker: i32,
    change: IsrChange,
) -> Result<PartitionState, ApiError> {
    let broker = NodeId(broker);
    let broker_epoch = harness.controller.image().brokers().get(broker).expect("registered").epoch;
    let request = AlterPartition { broker, broker_epoch, partitions: vec![change] };
    harness.call(request).expect("a current epoch").remove(0)
}

#[test]
fn an_isr_change_requires_the_current_partition_epoch() {
    let mut harness = led_by_1();
    let shrink = proposal(&harness, &[1]);
    let state = propose(&mut harness, 1, shrink.clone()).expect("the ISR shrinks");
    assert_eq!((&*state.isr, state.partition_epoch), (&nodes(&[1])[..], 1));
    assert_eq!(code(propose(&mut harness, 1, shrink)), ErrorCode::InvalidUpdateVersion);
    let expand = proposal(&harness, &[1, 2]);
    assert!(propose(&mut harness, 1, expand).is_ok());
    assert_eq!(harness.partition("logs", 0).partition_epoch, 2);
}

#[test]
fn invalid_isr_changes_are_rejected() {
    let mut harness = led_by_1();
    let good = proposal(&harness, &[1]);
    let ahead = IsrChange { leader_epoch: LeaderEpoch(9), ..good.clone() };
    let unknown = IsrChange { topic_id: TopicId::ZERO, ..good.clone() };
    let missing = IsrChange { partition: PartitionIndex(7), ..good.clone() };
    let table = [
        (1, ahead, ErrorCode::NotController),
        (1, unknown, ErrorCode::UnknownTopicId),
        (1, missing, ErrorCode::UnknownTopicOrPartition),
        (2, good.clone(), ErrorCode::InvalidRequest),
        (1, proposal(&harness, &[2]), ErrorCode::InvalidRequest),
        (1, proposal(&harness, &[1, 1]), ErrorCode::InvalidRequest),
        (1, proposal(&harness, &[1, 3]), ErrorCode::InvalidRequest),
    ];
    for (broker, change, expected) in table {
        assert_eq!(code(propose(&mut harness, broker, change.clone())), expected, "{change:?}");
    }
    let request = AlterPartition { broker: NodeId(1), broker_epoch: 99, partitions: vec![good] };
    assert_eq!(code(harness.call(request)), ErrorCode::StaleBrokerEpoch);
}

#[test]
fn a_fenced_broker_cannot_join_the_isr() {
    let mut harness = led_by_1();
    fence(&mut harness, 2);
    assert_eq!(*harness.partition("logs", 0).isr, nodes(&[1]));
    let expand = proposal(&harness, &[1, 2]);
    assert_eq!(code(propose(&mut harness, 1, expand)), ErrorCode::IneligibleReplica);
}

#[test]
fn a_restarted_broker_cannot_join_the_isr_with_its_previous_epoch() {
    let mut harness = led_by_1();
    fence(&mut harness, 2);
    let heartbeat = harness.heartbeat(2);
    harness.call(heartbeat).expect("a current epoch");
    let expand = proposal(&harness, &[1, 2]);
    harness.later(Duration::from_secs(60));
    let again = RegisterBroker { incarnation: Uuid::from_u128(9), ..registration(2, false) };
    harness.call(again).expect("registered again");
    assert_eq!(harness.partition("logs", 0).partition_epoch, expand.partition_epoch);
    assert_eq!(code(propose(&mut harness, 1, expand)), ErrorCode::IneligibleReplica);
    let without_epochs = IsrChange { joining: Vec::new(), ..proposal(&harness, &[1, 2]) };
    assert_eq!(code(propose(&mut harness, 1, without_epochs)), ErrorCode::IneligibleReplica);
    let expand = proposal(&harness, &[1, 2]);
    assert!(propose(&mut harness, 1, expand).is_ok());
}

/// Sends a heartbeat of a healthy broker.
pub(super) fn send_heartbeat(harness: &mut Harness, id: i32) {
    let request = harness.heartbeat(id);
    assert!(!harness.call(request).expect("a current epoch").fenced);
}

fn fence(harness: &mut Harness, id: i32) {
    let request = Heartbeat { want_fence: true, ..harness.heartbeat(id) };
    assert!(harness.call(request).expect("a current epoch").fenced);
    harness.shrink_isrs();
}

/// Regression: three brokers lost power and two returned. The ISR had shrunk to the third, although
/// the other two had missed no writes.
#[test]
fn when_all_replicas_fail_at_once_the_first_to_return_leads() {
    let mut harness = Harness::with_brokers(&[1, 2, 3]);
    let mut topic = harness.new_topic("logs", -1, -1);
    topic.assignments = vec![(PartitionIndex(0), nodes(&[1, 2, 3]))];
    harness.create_one(topic).expect("created");
    for id in [1, 2, 3] {
        let request = Heartbeat { want_fence: true, ..harness.heartbeat(id) };
        assert!(harness.call(request).expect("a current epoch").fenced);
    }
    let partition = harness.partition("logs", 0);
    assert_eq!((partition.leader, &*partition.isr), (None, &nodes(&[1, 2, 3])[..]));
    let again = RegisterBroker { incarnation: Uuid::from_u128(9), ..registration(2, true) };
    harness.call(again).expect("registered again");
    let heartbeat = harness.heartbeat(2);
    assert!(!harness.call(heartbeat).expect("a current epoch").fenced);
    assert_eq!(harness.partition("logs", 0).leader, Some(NodeId(2)));
}

/// Regression: 3,780 of 4,000 acknowledged records were lost, since a replica that was removed and
/// added again counted as in sync.
#[test]
fn a_removed_replica_ends_the_leader_epoch() {
    let mut harness = Harness::with_brokers(&[1, 2, 3]);
    let mut topic = harness.new_topic("logs", -1, -1);
    topic.assignments = vec![(PartitionIndex(0), nodes(&[2, 3]))];
    harness.create_one(topic).expect("created");
    assert_eq!(reassign(&mut harness, Some(&[2])), Ok(()));
    send_heartbeat(&mut harness, 2);
    let partition = harness.partition("logs", 0);
    assert_eq!((partition.leader, partition.leader_epoch), (Some(NodeId(2)), LeaderEpoch(1)));
    // The leader does not know of the change yet, and believes that broker 3 has all records.
    let before = IsrChange { leader_epoch: LeaderEpoch(0), ..proposal(&harness, &[2, 3]) };
    assert_eq!(reassign(&mut harness, Some(&[3])), Ok(()));
    assert_eq!(code(propose(&mut harness, 2, before)), ErrorCode::FencedLeaderEpoch);
    assert_eq!(*harness.partition("logs", 0).replicas, nodes(&[3, 2]));
    assert_eq!(reassign(&mut harness, None), Ok(()));
    let partition = harness.partition("logs", 0);
    assert_eq!((&*partition.replicas, partition.leader_epoch), (&nodes(&[2])[..], LeaderEpoch(2)));
}

#[test]
fn old_replicas_stay_until_the_new_ones_are_alive_and_in_sync() {
    let mut harness = with_replica_on_1();
    assert_eq!(reassign(&mut harness, Some(&[2, 3])), Ok(()));
    let expand = proposal(&harness, &[1, 2]);
    propose(&mut harness, 1, expand).expect("2 has caught up");
    let request = Heartbeat { want_fence: true, ..harness.heartbeat(2) };
    harness.call(request).expect("a current epoch");
    let expand = proposal(&harness, &[1, 2, 3]);
    propose(&mut harness, 1, expand).expect("3 has caught up");
    assert_eq!(harness.partition("logs", 0).replicas.len(), 3, "2 is down");
    let heartbeat = harness.heartbeat(2);
    harness.call(heartbeat).expect("a current epoch");
    harness.hand_over("logs");
    send_heartbeat(&mut harness, 2);
    assert_eq!(*harness.partition("logs", 0).replicas, nodes(&[2, 3]));
}

#[test]
fn a_replica_that_lost_records_leaves_the_isr_even_if_it_is_the_last_one() {
    let mut harness = led_by_1();
    let topic = harness.controller.image().topic("logs").expect("it exists").id;
    let partitions = vec![(topic, PartitionIndex(0)), (TopicId::ZERO, PartitionIndex(0))];
    let shrink = proposal(&harness, &[1]);
    propose(&mut harness, 1, shrink).expect("2 is behind");
    fence(&mut harness, 1);
    let again = RegisterBroker { incarnation: Uuid::from_u128(9), ..registration(1, true) };
    let epoch = harness.call(again).expect("registered again");
    assert_eq!(harness.call(ReplicasLost { id: NodeId(1), epoch, partitions }), Ok(()));
    let heartbeat = harness.heartbeat(1);
    harness.call(heartbeat).expect("a current epoch");
    let partition = harness.partition("logs", 0);
    assert_eq!((partition.leader, &*partition.isr), (None, &nodes(&[])[..]));
}

#[test]
fn a_fenced_leader_is_replaced_from_the_isr_which_always_keeps_its_last_replica() {
    let mut harness = led_by_1();
    fence(&mut harness, 1);
    let partition = harness.partition("logs", 0);
    assert_eq!((partition.leader, partition.leader_epoch), (Some(NodeId(2)), LeaderEpoch(1)));
    assert_eq!(*partition.isr, nodes(&[2]));
    fence(&mut harness, 2);
    let partition = harness.partition("logs", 0);
    assert_eq!((partition.leader, partition.leader_epoch), (None, LeaderEpoch(2)));
    assert_eq!(*partition.isr, nodes(&[2]), "only broker 2 is known to be complete");
    let heartbeat = harness.heartbeat(1);
    assert!(!harness.call(heartbeat).expect("a current epoch").fenced);
    assert_eq!(harness.partition("logs", 0).leader, None, "broker 1 may lack records");
    let heartbeat = harness.heartbeat(2);
    harness.call(heartbeat).expect("a current epoch");
    let partition = harness.partition("logs", 0);
    assert_eq!((partition.leader, partition.leader_epoch), (Some(NodeId(2)), LeaderEpoch(3)));
}

fn elect_preferred(harness: &mut Harness) -> Result<(), ApiError> {
    let partitions = Some(vec![("logs".to_owned(), PartitionIndex(0))]);
    harness.call(ElectLeaders { partitions }).remove(0).outcome
}

/// `replicas` lists the replicas that have reported their log end offsets, best first.
fn elect_unclean(
    harness: &mut Harness,
    replicas: &[i32],
    only_if_enabled: bool,
) -> Result<(), ApiError> {
    let replicas = nodes(replicas);
    let election = UncleanElection { topic: "logs".into(), partition: PartitionIndex(0), replicas };
    let request = UncleanElections { partitions: vec![election], only_if_enabled };
    harness.call(request).remove(0).outcome
}

#[test]
fn the_preferred_replica_is_elected_if_it_is_in_sync() {
    let mut harness = led_by_1();
    assert_eq!(code(elect_preferred(&mut harness)), ErrorCode::ElectionNotNeeded);
    fence(&mut harness, 1);
    assert_eq!(code(elect_preferred(&mut harness)), ErrorCode::PreferredLeaderNotAvailable);
    let heartbeat = harness.heartbeat(1);
    harness.call(heartbeat).expect("a current epoch");
    let expand = proposal(&harness, &[2, 1]);
    propose(&mut harness, 2, expand).expect("the ISR expands");
    assert_eq!(code(elect_preferred(&mut harness)), ErrorCode::RequestTimedOut, "it is pending");
    harness.hand_over("logs");
    assert_eq!(harness.partition("logs", 0).leader, Some(NodeId(1)));
    let unknown = ElectLeaders { partitions: Some(vec![("x".into(), PartitionIndex(0))]) };
    assert_eq!(code(harness.call(unknown).remove(0).outcome), ErrorCode::UnknownTopicOrPartition);
}

#[test]
fn an_unclean_election_picks_the_best_live_replica_and_only_when_there_is_no_leader() {
    let mut harness = Harness::with_brokers(&[1, 2, 3]);
    let mut topic = harness.new_topic("logs", -1, -1);
    topic.assignments = vec![(PartitionIndex(0), nodes(&[1, 2, 3]))];
    // Otherwise the followers would stay eligible.
    topic.configs = vec![("min.insync.replicas".into(), Some("1".into()))];
    harness.create_one(topic).expect("created");
    let refused = elect_unclean(&mut harness, &[3, 2], false);
    assert_eq!(code(refused), ErrorCode::ElectionNotNeeded);
    let shrink = proposal(&harness, &[1]);
    propose(&mut harness, 1, shrink).expect("the others are behind");
    fence(&mut harness, 1);
    let refused = elect_unclean(&mut harness, &[], false);
    assert_eq!(code(refused), ErrorCode::EligibleLeadersNotAvailable);
    let refused = elect_unclean(&mut harness, &[9], false);
    assert_eq!(code(refused), ErrorCode::EligibleLeadersNotAvailable, "it has no replica");
    assert_eq!(elect_unclean(&mut harness, &[1, 3, 2], false), Ok(()));
    let partition = harness.partition("logs", 0);
    assert_eq!((partition.leader, &*partition.isr), (Some(NodeId(3)), &nodes(&[3])[..]));
}

#[test]
fn an_automatic_unclean_election_must_be_enabled_for_the_topic() {
    let mut harness = led_by_1();
    let shrink = proposal(&harness, &[1]);
    propose(&mut harness, 1, shrink).expect("2 is behind");
    fence(&mut harness, 1);
    let refused = elect_unclean(&mut harness, &[2], true);
    assert_eq!(code(refused), ErrorCode::EligibleLeadersNotAvailable);
    let allow = ConfigChange::set("unclean.leader.election.enable".into(), "true".into());
    let logs = ConfigResource::topic(&TopicName::new("logs").expect("a valid topic name"));
    let resources = vec![(logs, vec![allow])];
    harness.call(IncrementalAlterConfigs { resources, validate_only: false });
    assert_eq!(elect_unclean(&mut harness, &[2], true), Ok(()));
    let partition = harness.partition("logs", 0);
    assert_eq!((partition.leader, &*partition.isr), (Some(NodeId(2)), &nodes(&[2])[..]));
}

pub(super) fn reassign(harness: &mut Harness, replicas: Option<&[i32]>) -> Result<(), ApiError> {
    reassign_with(harness, replicas, true)
}

fn reassign_with(
    harness: &mut Harness,
    replicas: Option<&[i32]>,
    may_change_factor: bool,
) -> Result<(), ApiError> {
    let one = Reassign {
        topic: "logs".into(),
        partition: PartitionIndex(0),
        replicas: replicas.map(nodes),
    };
    harness.call(AlterReassignments { partitions: vec![one], may_change_factor }).remove(0)
}

/// Returns a harness with three brokers, and a topic whose only replica is on broker 1.
fn with_replica_on_1() -> Harness {
    let mut harness = Harness::with_brokers(&[1, 2, 3]);
    let mut topic = harness.new_topic("logs", -1, -1);
    topic.assignments = vec![(PartitionIndex(0), nodes(&[1]))];
    harness.create_one(topic).expect("created");
    harness
}

#[test]
fn a_replica_can_be_moved_without_permission_to_change_the_replication_factor() {
    let mut harness = with_replica_on_1();
    let refused = reassign_with(&mut harness, Some(&[1, 2]), false).expect_err("a factor of two");
    assert_eq!(refused.code, ErrorCode::InvalidReplicationFactor);
    assert_eq!(reassign_with(&mut harness, Some(&[2]), false), Ok(()));
    // While broker 2 copies the log, brokers 1 and 2 are both replicas, but broker 1 is about to be
    // removed.
    assert_eq!(reassign_with(&mut harness, Some(&[3]), false), Ok(()));
    assert_eq!(reassign_with(&mut harness, None, false), Ok(()));
    assert_eq!(*harness.partition("logs", 0).replicas, nodes(&[1])[..]);
}

#[test]
fn old_replicas_are_removed_once_all_new_ones_are_in_sync() {
    let mut harness = with_replica_on_1();
    assert_eq!(reassign(&mut harness, Some(&[2, 3])), Ok(()));
    let partition = harness.partition("logs", 0);
    assert_eq!((&*partition.replicas, &*partition.isr), (&nodes(&[2, 3, 1])[..], &nodes(&[1])[..]));
    assert_eq!((partition.leader, partition.original_replica_count()), (Some(NodeId(1)), 1));
    let expand = proposal(&harness, &[1, 2]);
    propose(&mut harness, 1, expand).expect("2 has caught up");
    assert_eq!(harness.partition("logs", 0).replicas.len(), 3, "3 has not");
    let expand = proposal(&harness, &[1, 2, 3]);
    propose(&mut harness, 1, expand).expect("3 has caught up");
    harness.hand_over("logs");
    send_heartbeat(&mut harness, 2);
    let partition = harness.partition("logs", 0);
    assert_eq!((&*partition.replicas, &*partition.isr), (&nodes(&[2, 3])[..], &nodes(&[2, 3])[..]));
    assert_eq!((partition.leader, partition.leader_epoch), (Some(NodeId(2)), LeaderEpoch(2)));
    assert!(partition.reassignment.is_none());
}

#[test]
fn coordinator_topics_get_more_replicas_when_brokers_join() {
    let names = [TopicName::CONSUMER_OFFSETS, TopicName::TRANSACTION_STATE];
    let mut harness = Harness::new(Options {
        offsets_replication_factor: 3,
        transactions_replication_factor: 2,
        ..Options::default()
    });
    harness.call(registration(1, false)).expect("registered");
    for name in names {
        let topic = harness.new_topic(name, 3, 1);
        harness.create_one(topic).expect("created");
    }
    for id in [2, 3, 4] {
        harness.call(registration(id, true)).expect("registered");
        let heartbeat = harness.heartbeat(id);
        harness.call(heartbeat).expect("a current epoch");
    }
    for (name, replication_factor) in names.into_iter().zip([3, 2]) {
        for index in 0..3 {
            let partition = harness.partition(name, index);
            assert_eq!(
                (partition.replicas.len(), &*partition.isr),
                (replication_factor, &nodes(&[1])[..])
            );
        }
    }
}

#[test]
fn a_reassignment_in_progress_can_be_cancelled() {
    let mut harness = with_replica_on_1();
    assert_eq!(code(reassign(&mut harness, None)), ErrorCode::NoReassignmentInProgress);
    assert_eq!(reassign(&mut harness, Some(&[2, 3])), Ok(()));
    assert_eq!(reassign(&mut harness, None), Ok(()));
    let partition = harness.partition("logs", 0);
    assert_eq!((&*partition.replicas, &*partition.isr), (&nodes(&[1])[..], &nodes(&[1])[..]));
    assert!(partition.reassignment.is_none());
    for invalid in [&[][..], &[9], &[1, 1]] {
        let refused = reassign(&mut harness, Some(invalid));
        assert_eq!(code(refused), ErrorCode::InvalidReplicaAssignment, "{invalid:?}");
    }
}

/// Regression, found in simulation: the original replica had just lost its disk when the
/// reassignment was cancelled.
#[test]
fn a_cancelled_replica_that_is_complete_stays_until_the_others_prove_that_they_are_alive() {
    let mut harness = with_replica_on_1();
    assert_eq!(reassign(&mut harness, Some(&[1, 2, 3])), Ok(()));
    let expand = proposal(&harness, &[1, 2]);
    propose(&mut harness, 1, expand).expect("2 has caught up");
    for _ in 0..2 {
        assert_eq!(reassign(&mut harness, None), Ok(()));
        assert_eq!(*harness.partition("logs", 0).replicas, nodes(&[1, 2]));
    }
    send_heartbeat(&mut harness, 1);
    let partition = harness.partition("logs", 0);
    assert_eq!((&*partition.replicas, &*partition.isr), (&nodes(&[1])[..], &nodes(&[1])[..]));
    assert!(partition.reassignment.is_none());
}

/// Regression, found in simulation: a broker had lost its disk, but its session had not expired
/// yet. All other replicas were deleted.
#[test]
fn complete_replicas_stay_until_a_remaining_one_proves_that_it_is_alive() {
    let mut harness = led_by_1();
    assert_eq!(reassign(&mut harness, Some(&[2])), Ok(()));
    send_heartbeat(&mut harness, 1);
    assert_eq!(*harness.partition("logs", 0).replicas, nodes(&[2, 1]), "2 may be dead");
    let epoch = epoch_of(&harness, 2).expect("it is registered");
    let topic = harness.controller.image().topic("logs").expect("it exists").id;
    let partitions = vec![(topic, PartitionIndex(0))];
    assert_eq!(harness.call(ReplicasLost { id: NodeId(2), epoch, partitions }), Ok(()));
    send_heartbeat(&mut harness, 2);
    let partition = harness.partition("logs", 0);
    assert_eq!((&*partition.replicas, &*partition.isr), (&nodes(&[2, 1])[..], &nodes(&[1])[..]));
}

#[test]
fn a_surplus_replica_is_removed_unless_it_alone_is_in_sync() {
    let mut harness = led_by_1();
    assert_eq!(reassign(&mut harness, Some(&[2])), Ok(()));
    send_heartbeat(&mut harness, 2);
    harness.hand_over("logs");
    send_heartbeat(&mut harness, 2);
    let partition = harness.partition("logs", 0);
    assert_eq!((&*partition.replicas, partition.leader), (&nodes(&[2])[..], Some(NodeId(2))));

    let mut harness = led_by_1();
    let shrink = proposal(&harness, &[1]);
    propose(&mut harness, 1, shrink).expect("2 is behind");
    assert_eq!(reassign(&mut harness, Some(&[2])), Ok(()));
    assert_eq!(harness.partition("logs", 0).leader, Some(NodeId(1)));
    let expand = proposal(&harness, &[2, 1]);
    propose(&mut harness, 1, expand).expect("2 has caught up");
    harness.hand_over("logs");
    send_heartbeat(&mut harness, 2);
    let partition = harness.partition("logs", 0);
    assert_eq!((&*partition.replicas, partition.leader), (&nodes(&[2])[..], Some(NodeId(2))));
}

/// Regression, found in simulation: a reassignment deleted one of two complete replicas, and the
/// other one lost its disk.
#[test]
fn a_reassignment_waits_for_a_lagging_replica_only_if_it_would_leave_too_few_copies() {
    // The replicas, those in sync once the new ones have caught up, the target, and whether the
    // reassignment waits.
    let table: [([&[i32]; 3], bool); 10] = [
        ([&[1, 2, 3], &[1, 2], &[1, 3]], true),
        ([&[1, 2, 3], &[1, 2], &[2, 3]], true),
        ([&[1, 2, 3, 4], &[1, 2, 3], &[1, 2, 4]], true),
        ([&[1, 2, 3], &[1], &[1, 2]], true),
        ([&[1, 2], &[1, 3], &[2, 3]], true),
        ([&[1, 2, 3], &[1, 2], &[1, 2]], false),
        ([&[1, 2, 3], &[1, 2], &[2]], false),
        ([&[1, 2], &[1, 3], &[1, 3]], false),
        ([&[1, 2, 3], &[1, 2, 4], &[2, 3, 4]], false),
        ([&[1, 2], &[1, 3], &[1, 2, 3]], false),
    ];
    for row @ ([replicas, isr, target], waits) in table {
        let mut harness = Harness::with_brokers(&[1, 2, 3, 4]);
        let mut topic = harness.new_topic("logs", -1, -1);
        topic.assignments = vec![(PartitionIndex(0), nodes(replicas))];
        harness.create_one(topic).expect("created");
        let set_isr = |harness: &mut Harness, is_in_sync: &dyn Fn(&i32) -> bool| {
            let replicas = harness.partition("logs", 0).replicas;
            let isr = Vec::from_iter(replicas.iter().map(|id| id.get()).filter(is_in_sync));
            let change = proposal(harness, &isr);
            propose(harness, 1, change).expect("a valid ISR");
            for id in 1..=4 {
                send_heartbeat(harness, id);
            }
            if harness.partition("logs", 0).successor.is_some() {
                harness.hand_over("logs");
                for id in 1..=4 {
                    send_heartbeat(harness, id);
                }
            }
        };
        set_isr(&mut harness, &|id| isr.contains(id));
        assert_eq!(reassign(&mut harness, Some(target)), Ok(()));
        set_isr(&mut harness, &|id| isr.contains(id));
        assert_eq!(harness.partition("logs", 0).reassignment.is_none(), !waits, "{row:?}");
        if waits {
            set_isr(&mut harness, &|_| true);
        }
        assert_eq!(*harness.partition("logs", 0).replicas, nodes(target), "{row:?}");
    }
}

#[test]
fn a_restart_of_the_old_replica_does_not_end_a_waiting_reassignment() {
    let mut harness = led_by_1();
    harness.call(registration(3, false)).expect("registered");
    fence(&mut harness, 2);
    assert_eq!(reassign(&mut harness, Some(&[3, 2])), Ok(()));
    let expand = proposal(&harness, &[1, 3]);
    propose(&mut harness, 1, expand).expect("3 has caught up");
    fence(&mut harness, 1);
    send_heartbeat(&mut harness, 3);
    let partition = harness.partition("logs", 0);
    assert_eq!((&*partition.replicas, &*partition.isr), (&nodes(&[3, 2, 1])[..], &nodes(&[3])[..]));
}

/// Previously, the topic did not grow, because a reassignment cannot name an unregistered broker.
#[test]
fn a_growing_internal_topic_replaces_an_unregistered_broker() {
    const TOPIC: &str = "__consumer_offsets";
    let mut harness = Harness::new(Options { offsets_replication_factor: 3, ..Options::default() });
    for id in [1, 2] {
        harness.call(registration(id, false)).expect("registered");
    }
    harness.create(TOPIC, 1, 2);
    assert_eq!(harness.call(UnregisterBroker { id: NodeId(2) }), Ok(()));
    for id in [3, 4] {
        harness.call(registration(id, true)).expect("registered");
        harness.call(harness.heartbeat(id)).expect("unfenced");
    }
    let reassignment = harness.partition(TOPIC, 0).reassignment;
    assert_eq!(*reassignment.adding, *nodes(&[3, 4]));
    assert_eq!(*reassignment.removing, *nodes(&[2]));
}
