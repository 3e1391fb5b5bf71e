//! Tests of leaders that are alive, but from which followers cannot fetch.

use super::partitions::send_heartbeat;
use super::*;

/// Returns three brokers and a topic that broker 1 leads. These followers have reported a stall.
fn stalled_at(followers: &[i32]) -> Harness {
    let mut harness = Harness::with_brokers(&[1, 2, 3]);
    harness.create_on("logs", &[1, 2, 3]);
    for follower in followers {
        let Heartbeat { id, epoch, .. } = harness.heartbeat(*follower);
        let stalled_leaders = vec![(NodeId(1), 1)];
        let report = ReplicaConditions { id, epoch, partitions: Vec::new(), stalled_leaders };
        assert_eq!(harness.call(report), Ok(()));
    }
    harness
}

fn leader_and_isr(harness: &Harness) -> (Option<NodeId>, Vec<NodeId>) {
    let partition = harness.partition("logs", 0);
    (partition.leader, partition.isr.to_vec())
}

#[test]
fn nothing_changes_until_the_leader_proves_to_be_alive() {
    let mut harness = stalled_at(&[2, 3]);
    send_heartbeat(&mut harness, 2);
    assert_eq!(leader_and_isr(&harness), (Some(NodeId(1)), nodes(&[1, 2, 3])));
}

#[test]
fn one_stalled_follower_leaves_the_isr() {
    let mut harness = stalled_at(&[3]);
    send_heartbeat(&mut harness, 1);
    assert_eq!(leader_and_isr(&harness), (Some(NodeId(1)), nodes(&[1, 2])));
}

#[test]
fn a_leader_that_no_follower_reaches_is_replaced() {
    let mut harness = stalled_at(&[2, 3]);
    send_heartbeat(&mut harness, 1);
    assert_eq!(leader_and_isr(&harness), (Some(NodeId(2)), nodes(&[2, 3])));
}

#[test]
fn a_stalled_follower_keeps_no_other_one_out_of_the_isr() {
    let mut harness = stalled_at(&[3]);
    let mut propose = |isr: &[i32]| {
        let partition = harness.partition("logs", 0);
        let joining = isr.iter().map(|id| (NodeId(*id), harness.heartbeat(*id).epoch)).collect();
        let change = IsrChange {
            topic_id: harness.controller.image().topic("logs").expect("the topic").id,
            partition: PartitionIndex(0),
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            isr: nodes(isr),
            joining,
        };
        let request =
            AlterPartition { broker: NodeId(1), broker_epoch: 1, partitions: vec![change] };
        harness.call(request).expect("a current epoch").remove(0).map(|state| state.isr.to_vec())
    };
    assert_eq!(propose(&[1]), Ok(nodes(&[1])));
    assert_eq!(propose(&[1, 2, 3]), Ok(nodes(&[1, 2])));
    assert_eq!(code(propose(&[1, 2, 3])), ErrorCode::IneligibleReplica);
}
