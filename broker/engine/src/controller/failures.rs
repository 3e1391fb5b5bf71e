//! Failures: replicas that are unusable although their broker is alive, because a disk has failed (KIP-112) or records are missing.

use protocol::ids::{NodeId, PartitionIndex, TopicId};

use super::draft::Draft;
use super::leaders::{ClusterEvent, settled};
use super::{ApiError, Controller, brokers};
use crate::metadata::codec::structs;

/// A report that a broker cannot serve some of its replicas until it restarts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicasFailed {
    /// The broker.
    pub id: NodeId,
    /// Its epoch.
    pub epoch: i64,
    /// The partitions. Deleted ones are ignored.
    pub partitions: Vec<(TopicId, PartitionIndex)>,
}

/// A report from a starting broker that some of its replicas lack records: a disk was replaced or restored from a backup, or
/// directories are missing. It is sent before the broker is unfenced, so that the controller never assumes that these replicas
/// have every acknowledged record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicasLost {
    /// The broker.
    pub id: NodeId,
    /// Its epoch.
    pub epoch: i64,
    /// The partitions.
    pub partitions: Vec<(TopicId, PartitionIndex)>,
}

structs! {
    ReplicasFailed { id, epoch, partitions }
    ReplicasLost { id, epoch, partitions }
}

impl Controller {
    /// Moves the leadership to other in-sync replicas, if there are any.
    pub(super) fn replicas_failed(
        &self,
        request: &ReplicasFailed,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        brokers::check_epoch(request.id, request.epoch, draft)?;
        settle_each(&request.partitions, ClusterEvent::Failed(request.id), draft);
        Ok(())
    }

    /// Removes the replicas from the ISR, even if it becomes empty.
    pub(super) fn replicas_lost(
        &self,
        request: &ReplicasLost,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        brokers::check_epoch(request.id, request.epoch, draft)?;
        settle_each(&request.partitions, ClusterEvent::Emptied(request.id), draft);
        Ok(())
    }
}

/// Applies an event to these partitions only. Deleted ones are skipped.
fn settle_each(partitions: &[(TopicId, PartitionIndex)], event: ClusterEvent, draft: &mut Draft) {
    let image = draft.image().clone();
    for (topic, index) in partitions {
        let Some(topic) = image.topics().by_id(*topic) else { continue };
        let Some(partition) = topic.partition(*index) else { continue };
        if let Some(change) = settled(&topic.name, partition, event, draft) {
            draft.add(change.record(topic.id, *index, partition));
        }
    }
}
