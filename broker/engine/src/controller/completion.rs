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
///
/// The brokers delete the logs of those replicas, so every check here protects records.
pub(super) fn finish(topic: TopicId, index: PartitionIndex, draft: &mut Draft) {
    let key = (topic, index);
    let Some((name, partition)) = &draft.partition(topic, index) else { return };
    if partition.reassignment.is_none() {
        return;
    }
    let Reassignment { adding, removing } = &partition.reassignment;
    let isr = without(&partition.isr, removing);
    let replicas = without(&partition.replicas, removing);

    // Count only live replicas: a dead one stays in the ISR until the leader removes it, and the
    // old replicas may hold the only other copies of the data.
    let mut live_isr = isr.clone();
    live_isr.retain(|id| draft.can_lead(*id, key));
    let min_insync_replicas = draft.topic_rules(name).min_insync_replicas;
    if live_isr.len() < required_in_sync(min_insync_replicas, replicas.len()) {
        return;
    }
    let are_new_replicas_ready = without(adding, removing).iter().all(|id| live_isr.contains(id));
    if !are_new_replicas_ready {
        return;
    }
    if isr.len() < required_copies(partition, replicas.len()) {
        return;
    }

    // A leader that is removed hands over first. The end of the handover calls this function again.
    if partition.leader.is_some_and(|leader| removing.contains(&leader)) {
        let best = live_isr.iter().copied().min_by_key(|id| draft.condition(*id, key));
        if let Some(successor) = partition.successor.or(best)
            && handovers::begin(key, successor, draft)
        {
            return;
        }
    }

    // A broker that has just lost its disk still has a session, and is still in the ISR. So a
    // remaining replica must prove that it is alive before a complete one is deleted.
    let removes_complete = removing.iter().any(|id| is_complete(partition, *id));
    if removes_complete && !live_isr.iter().any(|id| draft.is_live(*id)) {
        draft.postpone(topic, index);
        return;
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
        // The replication factor is lowered, so no remaining replica may be behind (KAFKA-19975).
        target
    } else {
        // The records must survive the loss of one disk.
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
    let remaining_leader = partition.leader.filter(|leader| isr.contains(leader));
    let keeps_leader = remaining_leader == partition.leader;
    let keeps_replicas = partition.replicas.iter().all(|id| replicas.contains(id));
    if keeps_leader && keeps_replicas {
        return None;
    }
    let brokers = draft.image().brokers();
    let leader = remaining_leader.or_else(|| isr.iter().copied().find(|id| brokers.may_lead(*id)));
    Some(LeaderChange { leader, epoch: LeaderEpoch(partition.leader_epoch.get() + 1) })
}

/// Returns whether a replica is *complete*: known to have every acknowledged record.
pub(super) fn is_complete(partition: &Partition, id: NodeId) -> bool {
    partition.isr.contains(&id) || partition.eligible.contains(&id)
}

pub(super) fn without(nodes: &[NodeId], excluded: &[NodeId]) -> Vec<NodeId> {
    nodes.iter().copied().filter(|id| !excluded.contains(id)).collect()
}
