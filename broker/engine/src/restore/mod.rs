//! The decisions of a restore: the first image of the new cluster, and the records of its
//! coordinators.
//!
//! Each node restores on its own, so all results depend on the backup and the [`Destination`]
//! alone: not on a clock, and not on the order of the brokers.

mod metadata;

use protocol::ids::{LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId, TopicName};
use uuid::Uuid;

pub use self::metadata::{Restored, image};
use crate::coordinator::PartitionMachine;
use crate::metadata::backup::{BackupKind, BackupName, CoordinatorBackup, CoordinatorRecord};
use crate::metadata::codec::Field;
use crate::metadata::{Image, Partition, Remote};
use crate::{group, share};

/// The cluster that a restore creates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destination {
    /// Its id, which no other cluster has.
    pub cluster_id: String,
    /// The id and the rack of each broker. There is at least one.
    pub brokers: Vec<(NodeId, Option<String>)>,
}

impl Destination {
    /// Returns each broker once, in ascending order.
    fn sorted_brokers(&self) -> Vec<(NodeId, Option<String>)> {
        let mut brokers = self.brokers.clone();
        brokers.sort();
        brokers.dedup_by_key(|(id, _)| *id);
        brokers
    }
}

/// Returns the empty backup that a restore writes first, so that the old cluster stops its garbage
/// collections. Its incremental series identifies the restore.
pub fn empty_backup(backup: &BackupName, to: &Destination) -> BackupName {
    let mut identity = Vec::new();
    backup.key().put(&mut identity);
    to.cluster_id.put(&mut identity);
    for (id, rack) in to.sorted_brokers() {
        id.put(&mut identity);
        rack.put(&mut identity);
    }
    BackupName {
        backup_generation: backup.backup_generation.saturating_add(1),
        series: Uuid::from_u128(fnv(&identity)),
        time: backup.time,
        kind: BackupKind::Empty,
        cluster_id: to.cluster_id.clone(),
    }
}

/// Returns whether a cluster was restored from this backup, or from a later one of the same
/// cluster. Any other backup may have records that this cluster has never had.
pub fn is_ancestor(backup: &BackupName, remote: &Remote) -> bool {
    remote.has_begun(lineage(&backup.cluster_id), backup.backup_generation)
}

/// Returns the id of a placeholder series, which has no backups. A restored image uses it to record
/// the backup generation of `cluster_id` from which it was restored.
fn lineage(cluster_id: &str) -> Uuid {
    Uuid::from_u128(fnv(cluster_id.as_bytes()))
}

/// Returns the FNV-1a hash, which is the same in every release.
fn fnv(bytes: &[u8]) -> u128 {
    const BASIS: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;
    const PRIME: u128 = (1 << 88) + 0x13b;
    bytes.iter().fold(BASIS, |hash, byte| (hash ^ u128::from(*byte)).wrapping_mul(PRIME))
}

/// Returns the leader epoch of the batches that a restore appends to a partition of the [restored
/// image](image). It is above all epochs of the old cluster. No leader has it, because the first
/// election raises it.
pub fn write_epoch(partition: &Partition) -> LeaderEpoch {
    partition.leader_epoch
}

/// Returns the records to append to a coordinator's partition, in this order. `image` is the
/// restored one, and `end_of` returns the end of a restored log. Offsets are capped at it, and
/// dropped if there is none.
pub fn coordinator_records(
    coordinator: &CoordinatorBackup,
    image: &Image,
    end_of: impl Fn((TopicId, PartitionIndex)) -> Option<Offset>,
) -> Vec<CoordinatorRecord> {
    match coordinator.topic.as_str() {
        TopicName::CONSUMER_OFFSETS => convert::<group::Coordinator>(coordinator, |records| {
            group::backup::restored(records, image, end_of)
        }),
        TopicName::SHARE_GROUP_STATE => convert::<share::Coordinator>(coordinator, |records| {
            records.into_iter().filter_map(|record| capped(record, &end_of)).collect()
        }),
        _ => Vec::new(),
    }
}

/// Changes the records of a coordinator. Like a replay, it skips those that this release cannot
/// read.
fn convert<M: PartitionMachine>(
    coordinator: &CoordinatorBackup,
    change: impl FnOnce(Vec<M::Record>) -> Vec<M::Record>,
) -> Vec<CoordinatorRecord> {
    let decode = |record: &CoordinatorRecord| {
        M::decode(record.key.clone(), Some(record.value.clone())).ok().flatten()
    };
    let records = change(coordinator.records.iter().filter_map(decode).collect());
    records.iter().map(M::encode).filter_map(CoordinatorRecord::of).collect()
}

/// Caps the start offset of a share-partition at the end of its log.
fn capped(
    record: share::Record,
    end_of: impl Fn((TopicId, PartitionIndex)) -> Option<Offset>,
) -> Option<share::Record> {
    let share::Record::Snapshot(key, Some(mut state)) = record else { return None };
    state.start_offset = state.start_offset.min(end_of((key.topic, key.partition))?.get());
    Some(share::Record::Snapshot(key, Some(state)))
}

#[cfg(test)]
mod tests;
