//! Tests of planned changes of leader.

use protocol::ids::TopicName;

use super::partitions::{reassign, send_heartbeat};
use super::*;

/// Returns three brokers, and a topic whose partition broker 1 leads.
fn led_by_1() -> Harness {
    let mut harness = Harness::with_brokers(&[1, 2, 3]);
    harness.create_on("logs", &[1, 2, 3]);
    harness
}

/// Asks for broker 2 as the leader, and returns whether the election is pending.
fn elect_2(harness: &mut Harness) -> bool {
    assert_eq!(reassign(harness, Some(&[2, 1, 3])), Ok(()));
    let partitions = Some(vec![("logs".into(), PartitionIndex(0))]);
    harness.call(ElectLeaders { partitions })[0].is_pending()
}

/// Returns whether a broker that wants to shut down may do so.
fn may_shut_down(harness: &mut Harness, id: i32) -> bool {
    let request = Heartbeat { is_stopping: true, want_shut_down: true, ..harness.heartbeat(id) };
    harness.call(request).expect("a current epoch").should_shut_down
}

fn leader_and_successor(harness: &Harness) -> (Option<i32>, Option<i32>) {
    let partition = harness.partition("logs", 0);
    (partition.leader.map(NodeId::get), partition.successor.map(NodeId::get))
}

#[test]
fn an_election_waits_for_the_leader_even_under_a_new_controller() {
    let mut harness = led_by_1();
    assert!(elect_2(&mut harness));
    let records = harness.log.len();
    assert!(elect_2(&mut harness));
    assert_eq!(harness.log.len(), records, "a repeated election changes nothing");
    let snapshot = harness.controller.image().to_records();
    harness.controller = harness.controller.restart_from(Image::default().apply(&snapshot));
    harness.tick();
    assert_eq!(leader_and_successor(&harness), (Some(1), Some(2)));
    harness.hand_over("logs");
    assert_eq!(leader_and_successor(&harness), (Some(2), None));
}

#[test]
fn a_seal_of_an_earlier_partition_epoch_is_ignored() {
    let mut harness = led_by_1();
    assert!(elect_2(&mut harness));
    let delayed = harness.sealed("logs", &[2, 3]);
    harness.call(BrokerGone { id: NodeId(3), epoch: 3 }).expect("a current epoch");
    harness.shrink_isrs();
    assert_eq!(harness.call(delayed), Ok(()));
    assert_eq!(leader_and_successor(&harness), (Some(1), Some(2)), "it may have appended since");
}

#[test]
fn after_the_time_limit_only_a_stop_moves_to_a_successor_that_lacks_records() {
    for (is_stop, caught_up, leader) in [(false, &[3][..], 1), (true, &[3], 3), (true, &[], 2)] {
        let mut harness = led_by_1();
        if is_stop {
            assert!(!may_shut_down(&mut harness, 1));
        } else {
            assert!(elect_2(&mut harness));
        }
        let overdue = harness.sealed("logs", caught_up);
        assert_eq!(harness.call(overdue), Ok(()));
        assert_eq!(leader_and_successor(&harness), (Some(leader), None), "{caught_up:?}");
    }
}

#[test]
fn a_stop_prefers_a_stopping_follower_with_all_records_to_a_successor_without() {
    let mut harness = led_by_1();
    for id in [3, 1] {
        let stopping = Heartbeat { is_stopping: true, ..harness.heartbeat(id) };
        harness.call(stopping).expect("a current epoch");
    }
    for leader in [1, 3] {
        assert_eq!(leader_and_successor(&harness), (Some(1), Some(2)));
        let without_successor = harness.sealed("logs", &[3]);
        assert_eq!(harness.call(without_successor), Ok(()));
        assert_eq!(harness.partition("logs", 0).leader, Some(NodeId(leader)));
        may_shut_down(&mut harness, 1);
    }
}

#[test]
fn a_reassignment_removes_the_leader_only_after_its_handover() {
    let mut harness = led_by_1();
    assert_eq!(reassign(&mut harness, Some(&[2, 3])), Ok(()));
    send_heartbeat(&mut harness, 2);
    assert_eq!(leader_and_successor(&harness), (Some(1), Some(2)));
    harness.hand_over("logs");
    send_heartbeat(&mut harness, 2);
    assert_eq!(*harness.partition("logs", 0).replicas, nodes(&[2, 3]));
}

#[test]
fn a_handover_ends_when_its_reassignment_is_cancelled_or_its_successor_fails() {
    let mut harness = led_by_1();
    assert_eq!(reassign(&mut harness, Some(&[2, 3])), Ok(()));
    send_heartbeat(&mut harness, 2);
    assert_eq!(reassign(&mut harness, Some(&[1, 2, 3])), Ok(()));
    assert_eq!(leader_and_successor(&harness), (Some(1), None));
    assert!(elect_2(&mut harness));
    harness.call(BrokerGone { id: NodeId(2), epoch: 2 }).expect("a current epoch");
    assert_eq!(leader_and_successor(&harness), (Some(1), None));
}

#[test]
fn a_failure_does_not_wait() {
    let mut harness = led_by_1();
    assert!(elect_2(&mut harness));
    harness.call(BrokerGone { id: NodeId(1), epoch: 1 }).expect("a current epoch");
    assert_eq!(leader_and_successor(&harness), (Some(2), None));
}

#[test]
fn a_broker_may_shut_down_after_its_handovers() {
    let mut harness = led_by_1();
    harness.create_on("single", &[1]);
    harness.create_on(TopicName::SHARE_GROUP_STATE, &[1, 2]);
    assert!(!may_shut_down(&mut harness, 1));
    let internal = harness.partition(TopicName::SHARE_GROUP_STATE, 0);
    assert_eq!(internal.leader, Some(NodeId(2)), "it needs no handover");
    harness.hand_over("logs");
    assert!(may_shut_down(&mut harness, 1));
    assert_eq!(harness.partition("single", 0).leader, None);
}

#[test]
fn two_brokers_that_stop_together_do_not_hand_over_to_each_other_forever() {
    let mut harness = Harness::with_brokers(&[1, 2]);
    harness.create_on("logs", &[1, 2]);
    assert!(!may_shut_down(&mut harness, 1));
    assert!(!may_shut_down(&mut harness, 2));
    harness.hand_over("logs");
    assert!(may_shut_down(&mut harness, 1));
    assert!(may_shut_down(&mut harness, 2));
}
