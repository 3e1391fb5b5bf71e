//! Eligible replicas: those that may lead if no in-sync replica is alive (KIP-966).
//!
//! While the ISR is smaller than `min.insync.replicas`, no `acks=all` write is acknowledged and the
//! high watermark does not advance. A replica that leaves the ISR at that point keeps every
//! committed record. The leader learns the eligible replicas from the same record that removes them
//! from the ISR, so brokers cannot disagree about them, even if configured differently.

use std::sync::Arc;

use protocol::ids::{NodeId, TopicName};
use protocol::replication::required_in_sync;

use super::completion::is_complete;
use super::draft::Draft;
use crate::metadata::{Anomaly, Partition, PartitionChangeRecord};

/// The replicas of a partition after a change.
#[derive(Clone, Copy, Debug)]
pub(super) struct NextReplicas<'a> {
    pub(super) isr: &'a [NodeId],
    pub(super) replicas: &'a [NodeId],
    /// The number of replicas that a reassignment is adding (KIP-455).
    pub(super) adding: usize,
}

impl<'a> NextReplicas<'a> {
    /// Changes only the ISR.
    pub(super) fn with_isr(was: &'a Partition, isr: &'a [NodeId]) -> Self {
        Self { isr, replicas: &was.replicas, adding: was.reassignment.adding.len() }
    }
}

/// Returns the eligible replicas after the change.
pub(super) fn eligible(
    topic: &TopicName,
    was: &Partition,
    next: NextReplicas<'_>,
    draft: &Draft,
) -> Arc<[NodeId]> {
    let NextReplicas { isr, replicas, adding } = next;
    let original_replica_count = replicas.len().saturating_sub(adding);
    let is_enough = || {
        isr.len()
            >= required_in_sync(
                draft.topic_rules(topic).min_insync_replicas,
                original_replica_count,
            )
    };
    // Records are committed without the other replicas, which therefore fall behind.
    if isr.len() >= original_replica_count || is_enough() {
        return Arc::default();
    }
    // Nothing is committed from now on, so each replica that is complete now stays complete.
    replicas.iter().copied().filter(|id| is_complete(was, *id) && !isr.contains(id)).collect()
}

/// Clears the eligible replicas if a change of `min.insync.replicas` makes the ISR large enough.
/// Records can then be committed without those replicas.
pub(super) fn clear_if_isr_suffices(draft: &mut Draft) {
    let image = draft.image().clone();
    for (topic, index, partition) in image.topics().with_anomaly(Anomaly::HasEligible) {
        let next = NextReplicas::with_isr(partition, &partition.isr);
        if eligible(&topic.name, partition, next, draft).is_empty() {
            draft.add(PartitionChangeRecord {
                eligible: Some(Arc::default()),
                ..partition.next_change(topic.id, index)
            });
        }
    }
}
