//! Saved logs: the records of a replica, as a power cut would leave them on its disk.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use engine::txn::Transaction;
use engine::{group, txn};
use protocol::batch::{RecordBatch, batches};
use protocol::ids::{NodeId, Offset, ProducerId, TopicName, TopicPartition};
use storage::disk::Saved;
use storage::journal::{Extent, LogId};

use super::history::RecordId;
use super::world::World;

/// The meaning of a record.
pub(super) enum Fact {
    /// A record of a writer.
    Written(RecordId),
    /// The end of a transaction of this producer.
    Marker(ProducerId),
    /// An offset that a group has committed.
    Commit {
        group: String,
        topic_partition: TopicPartition,
        offset: Offset,
    },
    /// A state of a transaction.
    Transaction(Box<Transaction>),
    Other,
}

/// The records of a batch, in order.
type Records = Vec<(Offset, Fact)>;

/// The replicas of one partition, as they were last read.
#[derive(Default)]
pub(super) struct SavedLogs {
    replicas: BTreeMap<NodeId, SavedLog>,
    batches: Batches,
}

/// Every batch that any replica ever had, by base offset and checksum.
type Batches = BTreeMap<(Offset, u32), Arc<Records>>;

/// The segments of one replica, by file name.
#[derive(Default)]
pub(super) struct SavedLog(BTreeMap<String, Segment>);

struct Segment {
    saved: Saved,
    /// The extents that a replay of the journal would write into it.
    replayed: Vec<Extent>,
    batches: Vec<Arc<Records>>,
    /// The offset after the segment's last batch, or its base offset if it is empty.
    end: Offset,
    /// The same without the journal.
    flushed_end: Offset,
}

impl SavedLogs {
    /// Reads what a replica has synced since the last call. Returns its log, and whether that has
    /// changed.
    pub(super) fn read(
        &mut self,
        world: &World,
        id: NodeId,
        topic_partition: &TopicPartition,
    ) -> (&SavedLog, bool) {
        let log = self.replicas.entry(id).or_default();
        let mut before = std::mem::take(&mut log.0);
        let mut has_changed = false;
        let files = world.saved_files(id, topic_partition);
        let mut entries = Vec::new();
        for log in files.iter().filter_map(|(name, _)| LogId::parse(name)) {
            for dir in world.shape.dirs() {
                entries.extend(world.journals.entries((id, world.disk(id)), &dir, log));
            }
        }
        for (name, saved) in files {
            // Include the output of a finished compaction, even if its files have not been renamed
            // yet.
            if !name.ends_with(".log") && !name.ends_with(".log.swap") {
                continue;
            }
            let base = name.split('.').next().and_then(|digits| digits.parse().ok());
            let base = Offset(base.expect("a segment is named after its base offset"));
            let own: Vec<_> = entries.iter().filter(|(it, _)| it.segment == base).collect();
            let same = before.remove(&name).filter(|known| {
                saved.is_unchanged_since(&known.saved)
                    && own.iter().map(|(it, _)| it).eq(&known.replayed)
            });
            has_changed |= same.is_none();
            let segment = same.unwrap_or_else(|| {
                Segment::read(base, saved, &own, topic_partition, &mut self.batches)
            });
            log.0.insert(name, segment);
        }
        (log, has_changed || !before.is_empty())
    }

    /// Returns the records that were ever read from any replica, by offset.
    pub(super) fn ever(&self) -> impl Iterator<Item = &(Offset, Fact)> {
        self.batches.values().flat_map(|records| records.iter())
    }
}

impl Segment {
    fn read(
        base: Offset,
        saved: Saved,
        entries: &[&(Extent, Bytes)],
        topic_partition: &TopicPartition,
        known: &mut Batches,
    ) -> Self {
        let mut bytes = saved.to_bytes();
        // A batch that ends in zeros is complete even if its last page was only allocated.
        bytes.resize(bytes.len() + 4096, 0);
        let mut first_restored = usize::MAX;
        for (extent, copy) in entries {
            let range = extent.position as usize..extent.position as usize + copy.len();
            bytes.resize(bytes.len().max(range.end), 0);
            let differs = range.clone().zip(copy).find(|(at, byte)| bytes[*at] != **byte);
            first_restored = differs.map_or(first_restored, |(at, _)| at.min(first_restored));
            bytes[range].copy_from_slice(copy);
        }
        let mut whole = Vec::new();
        let mut end = base;
        let mut flushed_end = base;
        let mut position = 0;
        // The last batch is followed by preallocated space, or by a torn batch. The checksum does
        // not cover the base offset.
        for batch in batches(bytes.into()).map_while(Result::ok) {
            let header = batch.header();
            if header.base_offset < end || batch.verify_crc().is_err() {
                break;
            }
            (end, position) = (header.next_offset(), position + batch.size_in_bytes());
            if position <= first_restored {
                flushed_end = end;
            }
            let decoded = known.entry((header.base_offset, header.crc));
            whole.push(Arc::clone(
                decoded.or_insert_with(|| Arc::new(records(&batch, topic_partition))),
            ));
        }
        let replayed = entries.iter().map(|(extent, _)| *extent).collect();
        Self { saved, replayed, batches: whole, end, flushed_end }
    }
}

impl SavedLog {
    pub(super) fn records(&self) -> impl Iterator<Item = &(Offset, Fact)> {
        let batches = self.0.values().flat_map(|segment| &segment.batches);
        batches.flat_map(|records| records.iter())
    }

    /// Returns the end of the synced segments, or `None` if there is no segment.
    pub(super) fn flushed_end(&self) -> Option<Offset> {
        self.0.values().map(|segment| segment.flushed_end).max()
    }

    /// Returns the log end offset after a replay of the journal.
    pub(super) fn end(&self) -> Option<Offset> {
        self.0.values().map(|segment| segment.end).max()
    }

    /// Returns the records that writers have sent.
    pub(super) fn written(&self) -> BTreeMap<Offset, RecordId> {
        let written = self.records().filter_map(|(at, fact)| match fact {
            Fact::Written(record_id) => Some((*at, *record_id)),
            _ => None,
        });
        written.collect()
    }
}

fn records(batch: &RecordBatch, topic_partition: &TopicPartition) -> Records {
    let header = batch.header();
    if header.is_control() {
        return vec![(header.base_offset, Fact::Marker(header.producer_id))];
    }
    let records = batch.records().into_iter().flatten().map_while(Result::ok);
    records
        .map(|one| {
            (one.offset, fact(&topic_partition.topic, one.key, one.value).unwrap_or(Fact::Other))
        })
        .collect()
}

fn fact(topic: &str, key: Option<Bytes>, value: Option<Bytes>) -> Option<Fact> {
    match topic {
        TopicName::CONSUMER_OFFSETS => match group::Record::decode(key?, value).ok()? {
            Some(group::Record::Offset { group, topic, partition, value }) => {
                let topic_partition = TopicPartition { topic, partition };
                Some(Fact::Commit {
                    group: group.to_string(),
                    topic_partition,
                    offset: value?.offset,
                })
            }
            _ => None,
        },
        TopicName::TRANSACTION_STATE => {
            Some(Fact::Transaction(txn::Record::decode(key?, value).ok()??.value?.into()))
        }
        _ => RecordId::of(&value?).map(Fact::Written),
    }
}
