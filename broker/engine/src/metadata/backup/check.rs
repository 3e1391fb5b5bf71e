//! The check of a backup before a restore. Anyone who can write to the store can give an object the
//! right checksum.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ids::Offset;

use super::{Backup, LogBackup};
use crate::metadata::{KNOWN_FEATURES, METADATA_TOPIC, Record};

/// No log reaches this offset, and no sum of lower ones overflows.
const OFFSET_MAX: Offset = Offset(i64::MAX / 2);

impl Backup {
    /// Returns the reason why the backup is invalid, if it is. Applying the records of an invalid
    /// backup to an image may panic.
    pub fn check(&self) -> Result<(), String> {
        if !is_snapshot(&self.records) {
            return Err("its metadata contradicts itself".into());
        }
        let features = self.features();
        features.check_known(KNOWN_FEATURES).map_err(|unknown| unknown.to_string())?;
        let level = features.metadata_version();
        if !self.records.iter().all(|record| record.is_allowed_at(level)) {
            return Err("it has records that its metadata.version does not allow".into());
        }
        let ascends = self.logs.is_sorted_by(|one, next| one.partition < next.partition);
        if !ascends || !self.logs.iter().all(has_possible_offsets) {
            return Err("its partitions are out of order, or have impossible offsets".into());
        }
        Ok(())
    }
}

fn has_possible_offsets(log: &LogBackup) -> bool {
    let epoch_ranges =
        log.remote.epoch_ranges.iter().flat_map(|epoch_range| [epoch_range.first, epoch_range.end]);
    let mut offsets = epoch_ranges.chain([log.remote.start, log.incremental_start, log.end]);
    offsets.all(|offset| (Offset::ZERO..OFFSET_MAX).contains(&offset))
}

/// Returns whether each record creates something new, and refers only to what exists by then.
fn is_snapshot(records: &[Record]) -> bool {
    let mut live = BTreeMap::new();
    let mut names = BTreeSet::new();
    let mut partitions = BTreeMap::new();
    let mut histories = BTreeSet::new();
    let mut brokers = BTreeSet::new();
    let is_coherent = records.iter().all(|record| match record {
        // Its partition would share a directory with the Raft log.
        Record::Topic(topic) if topic.name.as_str() == METADATA_TOPIC => false,
        Record::Topic(topic) => {
            live.insert(topic.id, &topic.name);
            names.insert(&topic.name) && partitions.insert(topic.id, 0).is_none()
        }
        Record::Partition(partition) => {
            let Some(count) = partitions.get_mut(&partition.topic_id) else { return false };
            let is_next = partition.partition.get() == *count;
            *count += 1;
            is_next
                && live.contains_key(&partition.topic_id)
                && partition.reassignment.removing.len() <= partition.replicas.len()
        }
        Record::TrashTopic(topic) => live.remove(&topic.id).is_some_and(|name| names.remove(name)),
        Record::Broker(broker) => brokers.insert(broker.id),
        Record::BrokerChange(broker) => brokers.contains(&broker.id),
        Record::TrashState(state) => histories.insert(state.id),
        Record::MissedMarker(marker) => histories.contains(&marker.id),
        Record::RemoveTopic(_)
        | Record::RestoreTopic(_)
        | Record::PartitionChange(_)
        | Record::RemoveBroker(_) => false,
        _ => true,
    });
    is_coherent && partitions.values().all(|count| *count > 0)
}
