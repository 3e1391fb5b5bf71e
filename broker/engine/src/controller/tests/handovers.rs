//! Tests of the moves that wait for share groups.

use protocol::ids::TopicName;

use super::*;

const FIRST: PartitionIndex = PartitionIndex(0);

/// Three brokers, and a topic whose two partitions broker 1 leads. It has reported the first as held.
fn stage() -> Harness {
    let mut harness = Harness::with_brokers(&[1, 2, 3]);
    let assignments = (0..2).map(|index| (PartitionIndex(index), nodes(&[1, 2, 3]))).collect();
    let topic = NewTopic { assignments, ..harness.new_topic("jobs", -1, -1) };
    harness.create_one(topic).expect("created");
    assert!(!is_named(&mut harness, 1, |_| {}));
    harness
}

/// Sends a report of broker 1, and returns whether the reply names a partition.
fn is_named(harness: &mut Harness, number: u64, change: fn(&mut QueuesAtWork)) -> bool {
    let held = vec![(harness.controller.image().topic("jobs").expect("it exists").id, FIRST)];
    let (id, released) = (NodeId(1), Vec::new());
    let mut report = QueuesAtWork { id, epoch: 1, number, held, released, is_stopping: false };
    change(&mut report);
    !harness.call(report).expect("a current epoch").is_empty()
}

fn release(report: &mut QueuesAtWork) {
    report.released = std::mem::take(&mut report.held);
}

fn reassign(harness: &mut Harness, replicas: &[i32]) {
    let one = Reassign { topic: "jobs".into(), partition: FIRST, replicas: Some(nodes(replicas)) };
    let request = AlterReassignments { partitions: vec![one], may_change_factor: true };
    assert_eq!(harness.call(request), [Ok(())]);
}

/// Asks for broker 2 as the leader, and returns whether the election is pending.
fn elect(harness: &mut Harness) -> bool {
    reassign(harness, &[2, 1, 3]);
    let partitions = Some(vec![("jobs".into(), FIRST)]);
    harness.call(ElectLeaders { partitions })[0].is_pending()
}

fn leaders(harness: &Harness) -> [i32; 2] {
    [0, 1].map(|index| harness.partition("jobs", index).leader.map_or(-1, NodeId::get))
}

#[test]
fn an_election_is_announced_once_and_made_when_the_partition_is_released() {
    let mut harness = stage();
    assert!(elect(&mut harness));
    assert_eq!(harness.partition("jobs", 0).partition_epoch, 2, "the order, and the announcement");
    let records = harness.log.len();
    assert!(elect(&mut harness) && is_named(&mut harness, 3, |_| {}));
    assert!(is_named(&mut harness, 2, release), "a delayed report is ignored");
    assert_eq!(harness.log.len(), records);
    assert!(!is_named(&mut harness, 4, release));
    assert_eq!(leaders(&harness), [2, 1]);
}

#[test]
fn a_released_partition_stays_named_until_its_reassignment_has_ended() {
    let mut harness = stage();
    reassign(&mut harness, &[2, 3]);
    assert!(is_named(&mut harness, 2, release), "no new replica has proven that it is alive");
    let (id, want_fence, want_shut_down, read_only) = (NodeId(2), false, false, false);
    let beat = Heartbeat { id, epoch: 2, caught_up: true, want_fence, want_shut_down, read_only };
    harness.call(beat).expect("a current epoch");
    assert_eq!(leaders(&harness), [2, 1]);
    assert!(!is_named(&mut harness, 3, release));
}

#[test]
fn a_move_that_has_become_impossible_is_no_longer_named() {
    let mut harness = stage();
    assert!(elect(&mut harness));
    harness.call(BrokerGone { id: NodeId(2), epoch: 2 }).expect("a current epoch");
    assert!(!is_named(&mut harness, 2, |_| {}));
}

#[test]
fn a_failure_does_not_wait() {
    let mut harness = stage();
    harness.call(BrokerGone { id: NodeId(1), epoch: 1 }).expect("a current epoch");
    assert_eq!(leaders(&harness), [2, 2]);
}

#[test]
fn a_stopping_broker_leads_only_the_partitions_that_it_holds() {
    let mut harness = stage();
    is_named(&mut harness, 2, |it| it.is_stopping = true);
    assert_eq!(leaders(&harness), [1, 2]);
    is_named(&mut harness, 3, |it| (it.is_stopping, it.held) = (true, Vec::new()));
    assert_eq!(leaders(&harness), [2, 2]);
}

#[test]
fn a_new_controller_waits_half_a_session_for_reports() {
    let mut harness = stage();
    harness.create(TopicName::SHARE_GROUP_STATE, 1, 1);
    harness.controller = harness.controller.restart_from(harness.controller.image().clone());
    assert!(elect(&mut harness));
    harness.later(Options::default().session_timeout / 2);
    assert_eq!(harness.controller.wake_at(), Some(harness.now.instant));
    harness.tick();
    assert_eq!(leaders(&harness), [2, 1]);
}
