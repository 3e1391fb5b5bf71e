//! Tests of eligible leader replicas (KIP-966).

use protocol::ids::TopicName;

use super::*;
use crate::metadata::ConfigResource;

/// Returns brokers 1, 2 and 3, and a topic with one partition on all of them and `min.insync.replicas=2`.
fn wants_two() -> Stage {
    let mut stage = Stage::with_brokers(&[1, 2, 3]);
    let mut topic = stage.new_topic("logs", -1, -1);
    topic.assignments = vec![(PartitionIndex(0), nodes(&[1, 2, 3]))];
    topic.configs = vec![("min.insync.replicas".into(), Some("2".into()))];
    stage.create_one(topic).expect("created");
    stage
}

fn dies(stage: &mut Stage, id: i32) {
    let id = NodeId(id);
    let epoch = stage.controller.image().brokers().get(id).expect("it is registered").epoch;
    stage.ask(BrokerGone { id, epoch }).expect("a current epoch");
    stage.leaders_react();
}

/// Restarts a broker, which may lead at once.
fn returns(stage: &mut Stage, id: i32) {
    let again = RegisterBroker { incarnation: Uuid::from_u128(99), ..registration(id, false) };
    stage.ask(again).expect("registered");
}

fn state(stage: &Stage) -> (Option<i32>, Vec<NodeId>, Vec<NodeId>) {
    let Partition { leader, isr, eligible, .. } = stage.partition("logs", 0);
    (leader.map(NodeId::get), isr.to_vec(), eligible.to_vec())
}

fn set(stage: &mut Stage, key: &str, value: &str) {
    let change = ConfigChange {
        key: key.into(),
        operation: protocol::ConfigOperation::Set,
        value: Some(value.into()),
    };
    let logs = ConfigResource::topic(&TopicName::new("logs").expect("a valid topic name"));
    let request =
        IncrementalAlterConfigs { resources: vec![(logs, vec![change])], validate_only: false };
    assert_eq!(stage.ask(request), [Ok(())]);
}

#[test]
fn an_eligible_replica_may_lead_when_the_last_in_sync_replica_is_gone() {
    let mut stage = wants_two();
    dies(&mut stage, 3);
    assert_eq!(state(&stage), (Some(1), nodes(&[1, 2]), nodes(&[])), "two are enough");
    dies(&mut stage, 2);
    assert_eq!(state(&stage), (Some(1), nodes(&[1]), nodes(&[2])));
    dies(&mut stage, 1);
    assert_eq!(state(&stage), (None, nodes(&[1]), nodes(&[2])));
    returns(&mut stage, 3);
    assert_eq!(state(&stage).0, None, "it may lack records of the other two");
    returns(&mut stage, 2);
    assert_eq!(state(&stage), (Some(2), nodes(&[2]), nodes(&[1])));
    assert_eq!(stage.controller.image().check(), Ok(()));
}

#[test]
fn a_replica_that_may_lack_acknowledged_records_is_not_eligible() {
    let mut stage = wants_two();
    set(&mut stage, "write.caching", "true");
    (1..=3).rev().for_each(|id| dies(&mut stage, id));
    returns(&mut stage, 2);
    assert_eq!(state(&stage), (None, nodes(&[1]), nodes(&[])));
    returns(&mut stage, 1);
    assert_eq!(state(&stage).0, Some(1));
}

#[test]
fn lowering_min_insync_replicas_clears_the_eligible_replicas() {
    let mut stage = wants_two();
    (2..=3).for_each(|id| dies(&mut stage, id));
    assert_eq!(state(&stage), (Some(1), nodes(&[1]), nodes(&[3])));
    set(&mut stage, "min.insync.replicas", "1");
    assert_eq!(state(&stage), (Some(1), nodes(&[1]), nodes(&[])));
}

#[test]
fn lowering_min_insync_replicas_completes_a_reassignment() {
    let mut stage = wants_two();
    dies(&mut stage, 3);
    let one = Reassign {
        topic: "logs".into(),
        partition: PartitionIndex(0),
        replicas: Some(nodes(&[1, 3])),
    };
    let request = AlterReassignments { partitions: vec![one], may_change_factor: true };
    assert_eq!(stage.ask(request), [Ok(())]);
    assert_eq!(state(&stage).1, nodes(&[1, 2]), "without broker 2, the ISR would have one replica");
    set(&mut stage, "min.insync.replicas", "1");
    super::partitions::hear_from(&mut stage, 1);
    assert_eq!(*stage.partition("logs", 0).replicas, nodes(&[1, 3])[..]);
}
