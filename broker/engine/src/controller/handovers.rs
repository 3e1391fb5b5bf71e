//! Handovers: the controller's part in a planned change of leader (docs/decisions/handovers.md).
//!
//! A stop, an election, a reassignment and a full disk all take the same steps, like the leadership
//! transfer of Raft (Ongaro's dissertation, section 3.10):
//!
//! 1. The controller names a [successor](Partition::successor) in the metadata ([`begin`]).
//! 2. The leader waits for its share groups, stops appending, and lets the successor catch up
//!    ([`Partition::seal`](crate::partition::Partition::seal)).
//! 3. It sends [`CompleteHandovers`], and the controller moves the leadership ([`complete`]).
//!
//! The request is a compare-and-swap on the partition epoch. A leader that sees a later epoch
//! therefore knows that its request can no longer take effect, and may append again, unless it
//! is shutting down.
//!
//! The leader limits the wait, so the controller needs no timer. Failures never wait: the next
//! leader is elected at once, which also ends the handover.

use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicName};

use super::completion::is_complete;
use super::draft::Draft;
use super::failures::{Condition, PartitionKey};
use super::leaders::{ClusterEvent, LeaderAndIsr, update_leaders_of};
use super::{ApiError, brokers};
use crate::metadata::codec::structs;
use crate::metadata::{HandoverRecord, Partition};

/// A leader's report that it has stopped appending to partitions that have a successor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompleteHandovers {
    /// The leader.
    pub id: NodeId,
    /// Its broker epoch.
    pub epoch: i64,
    /// The partitions. Those that have changed meanwhile are ignored.
    pub partitions: Vec<SealedPartition>,
}

/// A partition whose leader appends nothing until the partition epoch changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SealedPartition {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The partition epoch in which the leader has stopped appending.
    pub partition_epoch: i32,
    /// The in-sync followers that have all records. The successor is missing only if it is silent,
    /// or if the leader's time limit has passed.
    pub caught_up: Vec<NodeId>,
}

structs! {
    CompleteHandovers { id, epoch, partitions }
    SealedPartition { topic_id, partition, partition_epoch, caught_up }
}

/// Returns whether a partition's leader must hand it over before another replica leads.
pub(super) fn is_needed(
    topic: &TopicName,
    key: PartitionKey,
    partition: &Partition,
    draft: &Draft,
) -> bool {
    // Only coordinators write to internal topics, and they acknowledge only replicated records.
    if topic.is_internal() {
        return false;
    }
    // A leader in a worse condition than `Full` is unreachable, unverified or has failed. No
    // follower can catch up with it, so it is replaced at once.
    let condition = partition.leader.and_then(|leader| draft.condition(leader, key));
    condition.is_some_and(|condition| condition <= Condition::Full)
}

/// Asks the leader to hand over to `successor`. Returns false if no handover [is
/// needed](is_needed), so that the caller moves the leadership itself.
pub(super) fn begin(key: PartitionKey, successor: NodeId, draft: &mut Draft) -> bool {
    let Some((topic, partition)) = draft.partition(key.0, key.1) else { return false };
    if !is_needed(&topic, key, &partition, draft) {
        return false;
    }
    set_successor(key, Some(successor), draft);
    true
}

/// Begins, redirects or cancels a handover. Does nothing if the successor stays the same.
pub(super) fn set_successor(key: PartitionKey, successor: Option<NodeId>, draft: &mut Draft) {
    let (topic_id, index) = key;
    let Some((_, partition)) = draft.partition(topic_id, index) else { return };
    if partition.successor != successor {
        let partition_epoch = partition.partition_epoch + 1;
        draft.add(HandoverRecord { topic_id, partition: index, partition_epoch, successor });
    }
}

/// Returns the successor of an election or a reassignment, unless that move has become impossible.
pub(super) fn planned_successor(
    key: PartitionKey,
    partition: &Partition,
    draft: &Draft,
) -> Option<NodeId> {
    let successor = partition.successor.filter(|id| partition.isr.contains(id))?;
    let is_preferred = partition.replicas.first() == Some(&successor)
        && draft.condition(successor, key) == Some(Condition::Healthy);
    let replaces_leader = partition.reassignment.removing.contains(&partition.leader?)
        && draft.can_lead(successor, key);
    (is_preferred || replaces_leader).then_some(successor)
}

/// Moves the leaderships of the partitions that their leader has sealed. The leader learns each
/// outcome from the metadata.
pub(super) fn complete(request: &CompleteHandovers, draft: &mut Draft) -> Result<(), ApiError> {
    brokers::check_epoch(request.id, request.epoch, draft)?;
    let mut moved = Vec::new();
    for sealed in &request.partitions {
        let key = (sealed.topic_id, sealed.partition);
        let (topic_id, index) = key;
        let Some((topic, partition)) = draft.partition(topic_id, index) else { continue };
        // In a later partition epoch the seal has ended, and the leader may have appended records
        // that the followers in `caught_up` lack.
        if partition.leader != Some(request.id)
            || partition.partition_epoch != sealed.partition_epoch
        {
            continue;
        }
        let Some(new_leader) = next_leader(key, &partition, &sealed.caught_up, draft) else {
            // The cancellation bumps the partition epoch, which ends the seal.
            set_successor(key, None, draft);
            // A reassignment tries again after a heartbeat, and a full disk with its next report.
            // An election fails, and is not repeated.
            draft.postpone(topic_id, index);
            continue;
        };
        assert!(
            is_complete(&partition, new_leader),
            "a handover must keep all acknowledged records"
        );
        // An eligible replica does not inherit the ISR, whose members may have other records.
        let isr = if partition.isr.contains(&new_leader) {
            partition.isr.to_vec()
        } else {
            vec![new_leader]
        };
        // This record bumps the leader epoch, and so makes the old leader a follower.
        let elected = LeaderAndIsr::elected(&topic, &partition, new_leader, &isr, draft);
        draft.add(elected.record(topic_id, index, &partition));
        moved.push(key);
    }
    // A former leader with a full disk leaves the ISR, and a reassignment may end now.
    update_leaders_of(moved, ClusterEvent::Reported(request.id), draft);
    Ok(())
}

/// Returns the replica that takes over, or `None` if the leader should stay: the successor can no
/// longer lead, or no suitable follower has caught up.
fn next_leader(
    key: PartitionKey,
    partition: &Partition,
    caught_up: &[NodeId],
    draft: &Draft,
) -> Option<NodeId> {
    let successor = partition.successor?;
    if !draft.can_lead(successor, key) {
        return None;
    }
    let has_all_records = |id: NodeId| caught_up.contains(&id) && partition.isr.contains(&id);
    if has_all_records(successor) {
        return Some(successor);
    }

    // The successor is silent, or has not caught up in time. Another follower will do if it has,
    // and if the handover is due to the leader's condition. For a broker that shuts down, any
    // follower with all records is better than one without.
    let leader_condition = draft.condition(partition.leader?, key)?;
    let is_shutting_down = leader_condition == Condition::ShuttingDown;
    let is_suitable = |id: &NodeId| {
        let is_better =
            draft.condition(*id, key).is_some_and(|condition| condition < leader_condition);
        has_all_records(*id) && (is_better || (is_shutting_down && draft.can_lead(*id, key)))
    };
    let suitable = partition.replicas.iter().copied().filter(is_suitable);
    if let Some(id) = suitable.min_by_key(|id| draft.condition(*id, key)) {
        return Some(id);
    }

    // A follower that stops too may have all records. It gets its turn once this broker shuts down.
    let has_other_copy = partition.isr.iter().any(|id| has_all_records(*id));
    if leader_condition == Condition::Stopping && has_other_copy {
        return None;
    }
    // A broker that stops cannot keep the partition. The successor has all records that were
    // acknowledged with `acks=all`, and the leader has logged which others are at risk.
    let is_stopping = is_shutting_down || leader_condition == Condition::Stopping;
    if is_stopping && is_complete(partition, successor) {
        return Some(successor);
    }
    None
}
