//! The check of a backup before a restore. Anyone who can write to the store can give an object the
//! right checksum.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ids::Offset;

use super::{Backup, LogBackup};
use crate::metadata::Record;

/// No log reaches this offset, and no sum of lower ones overflows.
const OFFSET_MAX: Offset = Offset(i64::MAX / 2);

impl Backup {
    /// Returns the reason why no cluster can have written it, if there is one. Applying its records
    /// to an image may panic then.
    pub fn check(&self) -> Result<(), &'static str> {
        if !is_snapshot(&self.records) {
            return Err("its metadata contradicts itself");
        }
        let ascends = self.logs.is_sorted_by(|one, next| one.partition < next.partition);
        if ascends && self.logs.iter().all(has_possible_offsets) {
            Ok(())
        } else {
            Err("its partitions are out of order, or have impossible offsets")
        }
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
        Record::Topic(it) => {
            live.insert(it.id, &it.name);
            names.insert(&it.name) && partitions.insert(it.id, 0).is_none()
        }
        Record::Partition(it) => {
            let Some(count) = partitions.get_mut(&it.topic_id) else { return false };
            let is_next = it.partition.get() == *count;
            *count += 1;
            is_next
                && live.contains_key(&it.topic_id)
                && it.reassignment.removing.len() <= it.replicas.len()
        }
        Record::TrashTopic(it) => live.remove(&it.id).is_some_and(|name| names.remove(name)),
        Record::Broker(it) => brokers.insert(it.id),
        Record::BrokerChange(it) => brokers.contains(&it.id),
        Record::TrashState(it) => histories.insert(it.id),
        Record::MissedMarker(it) => histories.contains(&it.id),
        Record::RemoveTopic(_)
        | Record::RestoreTopic(_)
        | Record::PartitionChange(_)
        | Record::RemoveBroker(_) => false,
        _ => true,
    });
    is_coherent && partitions.values().all(|count| *count > 0)
}
