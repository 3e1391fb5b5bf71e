//! Completes [reassignments](super::reassignments): removes the old replicas once the new ones are
//! in sync and alive.

use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, TopicId};
use protocol::replication::required_in_sync;

use super::draft::Draft;
use super::eligible::{NextReplicas, eligible};
use super::handovers;
use crate::metadata::{Anomaly, LeaderChange, Partition, PartitionChangeRecord, Reassignment};

/// Finishes the reassignments of all partitions that are ready, after a change of
/// `min.insync.replicas`.
pub(super) fn finish_all(draft: &mut Draft) {
    let image = draft.image().clone();
    for (topic, index, _) in image.topics().with_anomaly(Anomaly::Reassigning) {
        finish(topic.id, index, draft);
    }
}

/// Removes the old replicas of a reassignment if all new ones are in sync and alive, and enough
/// complete replicas remain.
pub(super) fn finish(topic: TopicId, index: PartitionIndex, draft: &mut Draft) {
    let Some((name, partition)) = &draft.partition(topic, index) else { return };
    if partition.reassignment.is_none() {
        return;
    }
    let Reassignment { adding, removing } = &partition.reassignment;
    let isr = without(&partition.isr, removing);
    let replicas = without(&partition.replicas, removing);
    // Count only live replicas: a dead one stays in the ISR until the leader removes it, and the
    // old replicas may hold the only other copies of the data.
    let alive = |id: &&NodeId| draft.can_lead(**id, (topic, index));
    let confirmed: Vec<&NodeId> = isr.iter().filter(alive).collect();
    let required = draft.topic_rules(name).min_insync_replicas;
    let are_enough = confirmed.len() >= required_in_sync(required, replicas.len());
    if !are_enough || !without(adding, removing).iter().all(|id| confirmed.contains(&id)) {
        return;
    }
    if isr.len() < required_copies(partition, replicas.len()) {
        return;
    }
    let key = (topic, index);
    if partition.leader.is_some_and(|leader| removing.contains(&leader)) {
        let best = confirmed.iter().map(|id| **id).min_by_key(|id| draft.condition(*id, key));
        // The end of the handover brings the reassignment back here.
        let successor = partition.successor.or(best);
        if successor.is_some_and(|successor| handovers::begin(key, successor, draft)) {
            return;
        }
    }
    let removes_complete = removing.iter().any(|id| is_complete(partition, *id));
    if removes_complete && !confirmed.iter().any(|id| draft.is_live(**id)) {
        return draft.postpone(topic, index);
    }
    debug_assert!(!isr.is_empty(), "a reassignment leaves no replica in sync: {partition:?}");
    let next = NextReplicas { isr: &isr, replicas: &replicas, adding: 0 };
    draft.add(PartitionChangeRecord {
        leader: next_leadership(partition, &replicas, &isr, draft),
        eligible: Some(eligible(name, partition, next, draft)),
        replicas: Some(replicas.into()),
        isr: Some(isr.into()),
        reassignment: Reassignment::none(),
        ..partition.next_change(topic, index)
    });
}

/// Returns how many of the `target` remaining replicas must be in sync before the others are
/// deleted, whatever `min.insync.replicas` says. The state of those others does not matter: one
/// that has just left the ISR for a restart may still be the second-best copy.
fn required_copies(partition: &Partition, target: usize) -> usize {
    if partition.reassignment.removing.is_empty() {
        0
    } else if target < partition.original_replica_count() {
        target
    } else {
        target.min(2)
    }
}

/// Returns the new leadership, or `None` if it does not change. Removing a replica bumps the epoch:
/// see [`super::reassignments`].
pub(super) fn next_leadership(
    partition: &Partition,
    replicas: &[NodeId],
    isr: &[NodeId],
    draft: &Draft,
) -> Option<LeaderChange> {
    let is_removed = |id: &NodeId| !replicas.contains(id);
    let stays = partition.leader.is_none_or(|leader| isr.contains(&leader));
    if stays && !partition.replicas.iter().any(is_removed) {
        return None;
    }
    let alive = |id: &NodeId| draft.image().brokers().may_lead(*id);
    let leader = partition.leader.filter(|leader| isr.contains(leader));
    let leader = leader.or_else(|| isr.iter().copied().find(alive));
    Some(LeaderChange { leader, epoch: LeaderEpoch(partition.leader_epoch.get() + 1) })
}

/// Returns whether a replica is known to have every acknowledged record.
pub(super) fn is_complete(partition: &Partition, id: NodeId) -> bool {
    partition.isr.contains(&id) || partition.eligible.contains(&id)
}

pub(super) fn without(nodes: &[NodeId], those: &[NodeId]) -> Vec<NodeId> {
    nodes.iter().copied().filter(|id| !those.contains(id)).collect()
}
