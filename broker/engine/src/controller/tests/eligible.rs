//! Tests of eligible leader replicas (KIP-966).

use protocol::ids::TopicName;

use super::partitions::{proposal, propose, reassign, send_heartbeat};
use super::*;
use crate::metadata::ConfigResource;

/// Returns a harness with brokers 1, 2 and 3, and a topic with one partition on all of them and
/// `min.insync.replicas=2`.
fn with_min_isr_2() -> Harness {
    let mut harness = Harness::with_brokers(&[1, 2, 3]);
    let mut topic = harness.new_topic("logs", -1, -1);
    topic.assignments = vec![(PartitionIndex(0), nodes(&[1, 2, 3]))];
    topic.configs = vec![("min.insync.replicas".into(), Some("2".into()))];
    harness.create_one(topic).expect("created");
    harness
}

fn kill(harness: &mut Harness, id: i32) {
    let id = NodeId(id);
    let epoch = harness.controller.image().brokers().get(id).expect("it is registered").epoch;
    harness.call(BrokerGone { id, epoch }).expect("a current epoch");
    harness.shrink_isrs();
}

/// Restarts a broker. It registers as unfenced, so it can become a leader at once.
fn restart(harness: &mut Harness, id: i32) {
    let again = RegisterBroker { incarnation: Uuid::from_u128(99), ..registration(id, false) };
    harness.call(again).expect("registered");
}

fn state(harness: &Harness) -> (Option<i32>, Vec<NodeId>, Vec<NodeId>) {
    let Partition { leader, isr, eligible, .. } = harness.partition("logs", 0);
    (leader.map(NodeId::get), isr.to_vec(), eligible.to_vec())
}

fn set(harness: &mut Harness, key: &str, value: &str) {
    let change = ConfigChange {
        key: key.into(),
        operation: protocol::ConfigOperation::Set,
        value: Some(value.into()),
    };
    let logs = ConfigResource::topic(&TopicName::new("logs").expect("a valid topic name"));
    let request =
        IncrementalAlterConfigs { resources: vec![(logs, vec![change])], validate_only: false };
    assert_eq!(harness.call(request), [Ok(())]);
}

#[test]
fn an_eligible_replica_may_lead_when_the_last_in_sync_replica_is_gone() {
    let mut harness = with_min_isr_2();
    kill(&mut harness, 3);
    assert_eq!(state(&harness), (Some(1), nodes(&[1, 2]), nodes(&[])), "two are enough");
    kill(&mut harness, 2);
    assert_eq!(state(&harness), (Some(1), nodes(&[1]), nodes(&[2])));
    kill(&mut harness, 1);
    assert_eq!(state(&harness), (None, nodes(&[1]), nodes(&[2])));
    restart(&mut harness, 3);
    assert_eq!(state(&harness).0, None, "it may lack records of the other two");
    restart(&mut harness, 2);
    assert_eq!(state(&harness), (Some(2), nodes(&[2]), nodes(&[1])));
    assert_eq!(harness.controller.image().check(), Ok(()));
}

#[test]
fn an_eligible_replica_replaces_a_leader_that_cannot_serve_but_not_a_full_one() {
    for (condition, leader) in
        [(Condition::Full, 1), (Condition::Unverified, 3), (Condition::Failed, 3)]
    {
        let mut harness = with_min_isr_2();
        for id in 2..=3 {
            kill(&mut harness, id);
        }
        restart(&mut harness, 3);
        let topic = harness.controller.image().topic("logs").expect("it exists").id;
        let partitions = vec![((topic, PartitionIndex(0)), condition)];
        assert_eq!(
            harness.call(ReplicaConditions {
                id: NodeId(1),
                epoch: 1,
                partitions,
                stalled_leaders: Vec::new()
            }),
            Ok(())
        );
        assert_eq!(state(&harness), (Some(leader), nodes(&[leader]), nodes(&[4 - leader])));
    }
}

#[test]
fn lowering_min_insync_replicas_clears_the_eligible_replicas() {
    let mut harness = with_min_isr_2();
    for id in 2..=3 {
        kill(&mut harness, id);
    }
    assert_eq!(state(&harness), (Some(1), nodes(&[1]), nodes(&[3])));
    set(&mut harness, "min.insync.replicas", "1");
    assert_eq!(state(&harness), (Some(1), nodes(&[1]), nodes(&[])));
}

#[test]
fn lowering_min_insync_replicas_completes_a_reassignment() {
    let mut harness = with_min_isr_2();
    harness.call(registration(4, false)).expect("registered");
    set(&mut harness, "min.insync.replicas", "3");
    kill(&mut harness, 3);
    assert_eq!(reassign(&mut harness, Some(&[1, 3, 4])), Ok(()));
    let expand = proposal(&harness, &[1, 2, 4]);
    propose(&mut harness, 1, expand).expect("4 has caught up");
    assert_eq!(state(&harness).1.len(), 3, "without broker 2, the ISR would have two replicas");
    set(&mut harness, "min.insync.replicas", "2");
    send_heartbeat(&mut harness, 1);
    assert_eq!(*harness.partition("logs", 0).replicas, nodes(&[1, 3, 4])[..]);
}
