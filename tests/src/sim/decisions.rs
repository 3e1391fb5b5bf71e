//! Decisions: the rules that the controller must follow for every partition, even if breaking them
//! does not lose records at once.

use engine::metadata::{Image, Partition};
use protocol::ids::{NodeId, TopicName};

use super::shape::{Replication, Shape};

/// Describes a rule that a partition breaks `now`, or has broken since the `last` check.
pub(super) fn broken_rule(
    (shape, image): (&Shape, &Image),
    topic: &TopicName,
    last: Option<&Partition>,
    now: &Partition,
) -> Option<&'static str> {
    if now.leader.is_some_and(|id| image.brokers().get(id).is_none()) {
        return Some("is led by a broker that is not registered");
    }
    if !now.eligible.is_empty()
        && !topic.is_internal()
        && now.isr.len() >= in_sync_min(shape, image, topic, now)
    {
        return Some("waits for eligible replicas although enough are in sync");
    }
    let last = last?;
    if now.partition_epoch == last.partition_epoch + 1 && has_deleted_last_spare(last, now) {
        return Some("has deleted all complete replicas but one");
    }
    has_finished_early(last, now)
        .then_some("has finished a reassignment before all new replicas were in sync")
}

/// Detects the removal of a replica that leaves a replicated partition with one complete copy. Only
/// a new replica that is not in sync may go at any time. A single decision must lie between the two
/// states, because a later one may shrink the ISR.
pub(super) fn has_deleted_last_spare(last: &Partition, now: &Partition) -> bool {
    let is_unfinished = |id| last.reassignment.adding.contains(id) && !last.isr.contains(id);
    last.replicas.iter().any(|id| !now.replicas.contains(id) && !is_unfinished(id))
        && now.isr.len() < now.replicas.len().min(2)
}

fn in_sync_min(shape: &Shape, image: &Image, topic: &TopicName, partition: &Partition) -> usize {
    let own = image.configs().of_topic(topic).and_then(|values| values.get("min.insync.replicas"));
    // Replicas that a reassignment is adding do not count yet.
    let replicas = partition.replicas.len() - partition.reassignment.adding.len();
    let of_cluster = match shape.replication {
        Replication::Explicit { in_sync_min } => in_sync_min,
        Replication::Defaults if replicas >= 3 => 2,
        Replication::Defaults => 1,
    };
    own.and_then(|value| value.parse().ok()).unwrap_or(of_cluster)
}

/// Detects a reassignment that ended before a new replica was in sync. Skips the check if the
/// partition has changed three or more times, because the replica may have joined the ISR and left
/// it again.
fn has_finished_early(last: &Partition, now: &Partition) -> bool {
    let is_established_replica = |partition: &Partition, id: &NodeId| {
        partition.replicas.contains(id) && !partition.reassignment.adding.contains(id)
    };
    let mut new = now
        .replicas
        .iter()
        .filter(|id| is_established_replica(now, id) && !is_established_replica(last, id));
    now.partition_epoch - last.partition_epoch < 3
        && new.any(|id| !last.isr.contains(id) && !now.isr.contains(id))
}
