//! The archive: all remote segments and incremental segments that were ever sent to the store. It
//! reads a backup as a restore would, but with its own code.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use engine::group::Record as GroupRecord;
use engine::metadata::Image;
use engine::metadata::backup::{Backup, LogBackup};
use protocol::batch::batches;
use protocol::control::{EndTransactionMarker, Outcome};
use protocol::ids::{Offset, PartitionIndex, ProducerId, TopicId, TopicName, TopicPartition};
use storage::remote::{
    IncrementalSegmentDirectory, IncrementalSegmentName, IncrementalSlice, RemoteLog,
    RemoteSegment, RemoteSegmentName,
};

use super::model::{Contents, Entry, Log};
use crate::sim::history::RecordId;

type Key = (TopicId, PartitionIndex);

/// The records and the markers in a remote segment or a slice.
type Items = Vec<(Offset, Item)>;

#[derive(Debug)]
enum Item {
    /// A record, with its producer if it is in a transaction.
    Record(Option<ProducerId>, Entry),
    Marker(ProducerId, Outcome),
}

#[derive(Debug, Default)]
pub(super) struct Archive {
    /// The remote segments of each partition by their keys, which ascend with their first offsets.
    remote_segments: BTreeMap<Key, BTreeMap<String, (RemoteSegment, Items)>>,
    incremental_segments: BTreeMap<IncrementalSegmentName, Vec<(IncrementalSlice, Items)>>,
}

impl Archive {
    /// Adds an object, if it is a remote segment or an incremental segment.
    pub(super) fn add(&mut self, key: &str, content: &Bytes) -> Result<()> {
        if let Some(RemoteSegmentName { partition, remote_segment }) = RemoteSegmentName::parse(key)
        {
            let items = read_items(part(content, 0, remote_segment.bytes)?)?;
            self.remote_segments
                .entry(partition)
                .or_default()
                .insert(key.to_owned(), (remote_segment, items));
        } else if let Some(name) = IncrementalSegmentName::parse(key) {
            let skipped = u64::from(name.directory_bytes);
            let mut slices = Vec::new();
            for slice in IncrementalSegmentDirectory::decode(&part(content, 0, skipped)?)?.0 {
                let items = read_items(part(content, skipped + slice.position, slice.bytes)?)?;
                slices.push((slice, items));
            }
            self.incremental_segments.insert(name, slices);
        }
        Ok(())
    }

    /// Returns the keys of the committed remote segments.
    pub(super) fn remote_segment_keys(
        &self,
        partition: Key,
        remote: &RemoteLog,
    ) -> Result<Vec<String>> {
        let remote_segments = Vec::from_iter(self.remote_segments_in(partition, remote));
        for epoch_range in remote.epoch_ranges.iter() {
            let ranges = remote_segments
                .iter()
                .map(|(_, (remote_segment, _))| remote_segment.first..remote_segment.end)
                .collect();
            check_cover(epoch_range.first.max(remote.start)..epoch_range.end, ranges)
                .with_context(|| format!("the remote segments of {partition:?} with {remote:?}"))?;
        }
        Ok(remote_segments.into_iter().map(|(key, _)| key.clone()).collect())
    }

    /// Returns the keys of all objects that a backup names.
    pub(super) fn objects_of(&self, backup: &Backup) -> Result<Vec<String>> {
        let mut keys =
            Vec::from_iter(backup.incremental_segments.iter().map(IncrementalSegmentName::key));
        for log in &backup.logs {
            keys.extend(self.remote_segment_keys(log.partition, &log.remote)?);
        }
        Ok(keys)
    }

    /// Returns the contents of a backup once its open transactions are aborted.
    pub(super) fn contents_of(&self, backup: &Backup) -> Result<Contents> {
        let image = Image::default().apply(&backup.records);
        let mut contents = Contents::default();
        for log in &backup.logs {
            let topic = image.topics().by_id(log.partition.0).context("a log has no topic")?;
            let topic_partition =
                TopicPartition { topic: topic.name.clone(), partition: log.partition.1 };
            let read = self
                .read_log(backup, log)
                .with_context(|| format!("{topic_partition} is {log:?}"))?;
            contents.logs.insert(topic_partition, read);
        }
        let coordinators = backup.coordinators.iter();
        let of_groups = coordinators.filter(|it| it.topic.as_str() == TopicName::CONSUMER_OFFSETS);
        for record in of_groups.flat_map(|it| &it.records) {
            let decoded = GroupRecord::decode(record.key.clone(), Some(record.value.clone()))?;
            if let Some(GroupRecord::Offset { group, topic, partition, value: Some(value) }) =
                decoded
            {
                let group_partition = (String::from(&*group), TopicPartition { topic, partition });
                contents.offsets.insert(group_partition, value.offset);
            }
        }
        Ok(contents)
    }

    fn remote_segments_in<'a>(
        &'a self,
        partition: Key,
        remote: &'a RemoteLog,
    ) -> impl Iterator<Item = (&'a String, &'a (RemoteSegment, Items))> {
        let all = self.remote_segments.get(&partition).into_iter().flatten();
        all.filter(move |(_, (remote_segment, _))| remote.contains(remote_segment))
    }

    fn read_log(&self, backup: &Backup, log: &LogBackup) -> Result<Log> {
        let start = log.remote.start;
        let mut items = BTreeMap::new();
        for (_, (remote_segment, all)) in self.remote_segments_in(log.partition, &log.remote) {
            items.extend(within(all, remote_segment.first.max(start)..remote_segment.end));
        }
        let mut ranges = Vec::new();
        if let Some(slice_sequence) = log.slice_sequence {
            let is_own = |it: &&IncrementalSegmentName| {
                (it.series, it.node) == (slice_sequence.series, slice_sequence.node)
            };
            for name in backup.incremental_segments.iter().filter(is_own) {
                for (slice, all) in self
                    .incremental_segments
                    .get(name)
                    .context("an incremental segment was never sent")?
                {
                    if (slice.partition, slice.slice_sequence)
                        == (log.partition, slice_sequence.number)
                    {
                        ranges.push(slice.first..slice.end);
                        items.extend(within(all, log.incremental_start..log.end));
                    }
                }
            }
        }
        check_cover(log.incremental_start..log.end, ranges).context("the incremental segments")?;
        Ok(Log { start, end: log.end, records: committed_among(items) })
    }
}

fn within(items: &Items, range: Range<Offset>) -> impl Iterator<Item = (Offset, &Item)> {
    items.iter().filter(move |(at, _)| range.contains(at)).map(|(at, item)| (*at, item))
}

/// Returns the records that are in no transaction, or in one with a commit marker.
fn committed_among(items: BTreeMap<Offset, &Item>) -> BTreeMap<Offset, Entry> {
    let mut outcomes = BTreeMap::new();
    let mut committed = Vec::new();
    for (offset, item) in items.into_iter().rev() {
        match item {
            Item::Marker(producer, outcome) => {
                outcomes.insert(*producer, *outcome);
            }
            Item::Record(producer, entry) => {
                if producer.is_none_or(|id| outcomes.get(&id) == Some(&Outcome::Commit)) {
                    committed.push((offset, entry.clone()));
                }
            }
        }
    }
    committed.into_iter().rev().collect()
}

fn check_cover(wanted: Range<Offset>, mut ranges: Vec<Range<Offset>>) -> Result<()> {
    ranges.sort_by_key(|range| range.start);
    let extend = |end: Offset, it: &Range<Offset>| if it.contains(&end) { it.end } else { end };
    let covered = ranges.iter().fold(wanted.start, extend);
    ensure!(covered >= wanted.end, "none has offset {covered}");
    Ok(())
}

fn part(content: &Bytes, position: u64, bytes: u64) -> Result<Bytes> {
    let range = usize::try_from(position)?..usize::try_from(position + bytes)?;
    ensure!(range.end <= content.len(), "it has only {} bytes", content.len());
    Ok(content.slice(range))
}

fn read_items(bytes: Bytes) -> Result<Items> {
    let mut items = Items::new();
    for batch in batches(bytes) {
        let batch = batch?;
        batch.verify_crc()?;
        let header = batch.header();
        let producer = header.is_transactional().then_some(header.producer_id);
        for record in batch.records()? {
            let record = record?;
            let item = if header.is_control() {
                let marker = EndTransactionMarker::of(&record).context("an unknown marker")?;
                Item::Marker(header.producer_id, marker.outcome)
            } else {
                let record_id = record.value.as_deref().and_then(RecordId::of);
                Item::Record(producer, Entry { key: record.key, record_id })
            };
            items.push((record.offset, item));
        }
    }
    Ok(items)
}
