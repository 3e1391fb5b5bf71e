//! The backups in the store, and the check that one of them has all its objects.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use client::untrusted::command_line;
use engine::metadata::backup::{BACKUPS_PREFIX, Backup, BackupKind, BackupName, LogBackup};
use engine::metadata::{Image, RemoteOffsetRange, RemoteOffsetRanges};
use futures::FutureExt;
use futures::stream::{FuturesUnordered, StreamExt};
use platform::{Pages, Retries, Store, StoreError, Workers};
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs};
use storage::remote::{
    EpochRange, INCREMENTAL_SEGMENTS_PREFIX, IncrementalSegmentName, REMOTE_SEGMENTS_PREFIX,
    RemoteSegment, RemoteSegmentName,
};

use super::RestoreError;
use super::requests::{self, Location};
use crate::logs::hosted::Key;
use crate::logs::remote::damage::{Integrity, ObjectName};

/// The number of whole objects that a verification reads at once.
const VERIFIED_AT_ONCE: usize = 8;

/// Returns all backups in the store, in ascending order.
pub async fn list(store: &dyn Store) -> Result<Vec<BackupName>, RestoreError> {
    let objects = Pages::new(store, BACKUPS_PREFIX, Retries::MANY).collect().await?;
    let mut names =
        Vec::from_iter(objects.iter().filter_map(|object| BackupName::parse(&object.key)));
    names.sort();
    Ok(names)
}

/// Returns the newest consistent backup of the *new* cluster among `names`, which ascend. All
/// partitions had a leader then, so that cluster waits for no restore, and a node that is restored
/// now would take old records for the current ones.
pub fn superseding<'a>(names: &'a [BackupName], cluster_id: &str) -> Option<&'a BackupName> {
    names.iter().rfind(|name| name.cluster_id == cluster_id && name.kind == BackupKind::Consistent)
}

/// A backup that was read, and whose objects were checked.
#[derive(Debug)]
pub struct Source {
    /// Its name.
    pub name: BackupName,
    /// Its content.
    pub backup: Backup,
    /// One sentence for each missing or damaged incremental segment, and for each range of missing
    /// or damaged remote segments.
    pub missing: Vec<String>,
    /// The remedy for each partition whose consumers would wait at a missing remote segment.
    pub remedies: Vec<String>,
    /// Its incremental segments that the store has.
    pub(super) incremental_segments: BTreeSet<IncrementalSegmentName>,
    /// Its remote segments that the store has, in ascending order.
    remote_segments: BTreeMap<Key, Vec<RemoteSegment>>,
    /// The remote segments that reach beyond the backup's epoch ranges, each with the end of its
    /// epoch range. A repair has written them later.
    pub(super) overhangs: BTreeMap<Key, (RemoteSegment, Offset)>,
}

/// The state of a verification.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Verified {
    /// The number of objects that were read.
    pub objects: usize,
    /// Their size.
    pub bytes: u64,
    /// The size of all objects to read.
    pub bytes_total: u64,
}

/// The objects whose content [`Source::open`] reads.
pub enum Depth<'a> {
    /// Only those that the backup knows as damaged. Of the others, it checks the lengths.
    Listing,
    /// All that the backup needs. The function gets the progress.
    Content(&'a mut (dyn FnMut(Verified) + Send)),
}

impl std::fmt::Debug for Depth<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if matches!(self, Self::Listing) { "Listing" } else { "Content" })
    }
}

impl Source {
    /// Reads a backup, and checks its objects.
    pub async fn open(
        store: &dyn Store,
        workers: &Workers,
        name: &BackupName,
        depth: Depth<'_>,
    ) -> Result<Self, RestoreError> {
        let backup = read(store, name).await?;
        let image = Image::default().apply(&backup.records);
        let mut source = Self {
            name: name.clone(),
            backup,
            missing: Vec::new(),
            remedies: Vec::new(),
            incremental_segments: BTreeSet::new(),
            remote_segments: BTreeMap::new(),
            overhangs: BTreeMap::new(),
        };
        source.list_objects(store).await?;
        let damaged = match depth {
            Depth::Content(progress) => {
                verify(store, workers, source.objects().collect(), progress).await?
            }
            Depth::Listing => {
                let known = image.remote().damage().remote_segments();
                let is_suspect = |name: &ObjectName| matches!(name, ObjectName::RemoteSegment(remote_segment) if known.overlaps(RemoteOffsetRange::of_remote_segment(remote_segment)));
                verify(store, workers, source.objects().filter(is_suspect).collect(), &mut |_| {})
                    .await?
            }
        };
        for name in &damaged {
            source.forget(name);
        }
        source.cut_at_overhangs();
        source.describe_missing(&image);
        Ok(source)
    }

    /// Returns the time of its oldest remote segment that consumers can read. That remote segment's
    /// first records are a little older.
    pub fn oldest_remote_segment(&self) -> Option<TimestampMs> {
        self.remote_segments
            .values()
            .filter_map(|remote_segments| remote_segments.first())
            .map(|remote_segment| remote_segment.youngest)
            .min()
    }

    /// Finds the objects that it needs. One with an impossible length counts as missing.
    async fn list_objects(&mut self, store: &dyn Store) -> Result<(), RestoreError> {
        let needed = RemoteOffsetRanges::from_iter(self.backup.offset_ranges());
        for prefix in [REMOTE_SEGMENTS_PREFIX, INCREMENTAL_SEGMENTS_PREFIX] {
            let mut pages = Pages::new(store, prefix, Retries::MANY);
            while let Some(page) = pages.next_page().await? {
                for object in page {
                    match ObjectName::parse(&object.key)
                        .filter(|name| name.allows_length(object.bytes))
                    {
                        Some(ObjectName::RemoteSegment(name))
                            if needed.overlaps(RemoteOffsetRange::of_remote_segment(&name)) =>
                        {
                            self.remote_segments
                                .entry(name.partition)
                                .or_default()
                                .push(name.remote_segment);
                        }
                        Some(ObjectName::IncrementalSegment(name))
                            if self.backup.incremental_segments.binary_search(&name).is_ok() =>
                        {
                            self.incremental_segments.insert(name);
                        }
                        _ => {}
                    }
                }
            }
        }
        for remote_segments in self.remote_segments.values_mut() {
            remote_segments.sort_by_key(|remote_segment| {
                (remote_segment.first, remote_segment.end, remote_segment.bytes)
            });
        }
        Ok(())
    }

    fn objects(&self) -> impl Iterator<Item = ObjectName> {
        let remote_segments =
            self.remote_segments.iter().flat_map(|(&partition, remote_segments)| {
                remote_segments
                    .iter()
                    .map(move |&remote_segment| RemoteSegmentName { partition, remote_segment })
            });
        remote_segments
            .map(ObjectName::RemoteSegment)
            .chain(self.incremental_segments.iter().copied().map(ObjectName::IncrementalSegment))
    }

    fn forget(&mut self, name: &ObjectName) {
        match name {
            ObjectName::RemoteSegment(name) => self
                .remote_segments
                .entry(name.partition)
                .or_default()
                .retain(|remote_segment| *remote_segment != name.remote_segment),
            ObjectName::IncrementalSegment(name) => _ = self.incremental_segments.remove(name),
        }
    }

    /// Handles the repairs that have joined several lost remote segments into one, which now
    /// reaches beyond the end of this backup's epoch range. The new cluster cannot count such a
    /// remote segment, because it writes other records there. So its epoch range ends earlier, and
    /// the rest is downloaded like an incremental segment.
    fn cut_at_overhangs(&mut self) {
        for at in 0..self.backup.logs.len() {
            let log = &self.backup.logs[at];
            let Some(remote_segments) = self.remote_segments.get_mut(&log.partition) else {
                continue;
            };
            let beyond = Vec::from_iter(
                remote_segments
                    .extract_if(.., |remote_segment| !log.remote.contains(remote_segment)),
            );
            let Some(gap) = self
                .missing_remote_segments(log)
                .pop()
                .filter(|gap| gap.end == log.incremental_start)
            else {
                continue;
            };
            let Some(remote_segment) = beyond.into_iter().find(|remote_segment| {
                remote_segment.first <= gap.start && gap.end < remote_segment.end
            }) else {
                continue;
            };
            let before = self
                .remote_segments(log.partition)
                .iter()
                .rfind(|remote_segment| remote_segment.end == gap.start);
            let last_epoch =
                before.map_or(LeaderEpoch::NONE, |remote_segment| remote_segment.last_epoch);
            let log = &mut self.backup.logs[at];
            let shortened = log.remote.epoch_ranges.iter().map(|epoch_range| EpochRange {
                end: epoch_range.end.min(gap.start),
                ..*epoch_range
            });
            log.remote.epoch_ranges = shortened
                .filter(|epoch_range| epoch_range.end > epoch_range.first.max(log.remote.start))
                .collect();
            log.remote.last_epoch = last_epoch;
            log.incremental_start = gap.start;
            self.overhangs.insert(log.partition, (remote_segment, gap.end));
        }
    }

    /// Returns the remote segments of a partition.
    pub(super) fn remote_segments(&self, partition: Key) -> &[RemoteSegment] {
        self.remote_segments.get(&partition).map(Vec::as_slice).unwrap_or_default()
    }

    /// Returns the offsets of a partition's epoch ranges that no remote segment has.
    pub(super) fn missing_remote_segments(&self, log: &LogBackup) -> Vec<Range<Offset>> {
        let remote_segments = self.remote_segments(log.partition);
        let of_epoch_range = |epoch_range: &EpochRange| {
            let remote_segments = &remote_segments[remote_segments
                .partition_point(|remote_segment| remote_segment.first < epoch_range.first)..];
            let wanted = epoch_range.first.max(log.remote.start)..epoch_range.end;
            gaps(
                wanted,
                remote_segments
                    .iter()
                    .map(|remote_segment| remote_segment.first..remote_segment.end),
            )
        };
        log.remote.epoch_ranges.iter().flat_map(of_epoch_range).collect()
    }

    fn describe_missing(&mut self, image: &Image) {
        for incremental_segment in
            self.backup.incremental_segments.iter().filter(|incremental_segment| {
                !self.incremental_segments.contains(incremental_segment)
            })
        {
            self.missing.push(format!("{} is missing or damaged", incremental_segment.key()));
        }
        for log in &self.backup.logs {
            let (id, index) = log.partition;
            let gaps = self.missing_remote_segments(log);
            let Some(first) = gaps.first() else { continue };
            let trashed = image.trash().get(id).map(|it| &it.topic);
            let topic = image.topics().by_id(id).or(trashed);
            let topic = topic.map_or_else(|| id.to_string(), |it| it.name.to_string());
            for Range { start, end } in &gaps {
                let last = end.plus(-1);
                let prefix = RemoteSegmentName::prefix(log.partition);
                self.missing.push(format!(
                    "the offsets {start} to {last} of {topic}-{index} are missing or damaged in {prefix}"
                ));
            }
            if log.remote.may_have_history() {
                self.remedies.push(remedy(&topic, index, first.clone()));
            }
        }
    }
}

/// Reads whole objects, and returns those that are damaged.
async fn verify(
    store: &dyn Store,
    workers: &Workers,
    objects: Vec<ObjectName>,
    progress: &mut (dyn FnMut(Verified) + Send),
) -> Result<Vec<ObjectName>, StoreError> {
    let mut verified = Verified {
        bytes_total: objects.iter().map(ObjectName::bytes).sum(),
        ..Verified::default()
    };
    let mut waiting = objects.into_iter();
    let mut reading = FuturesUnordered::new();
    let mut damaged = Vec::new();
    loop {
        progress(verified);
        for name in waiting.by_ref().take(VERIFIED_AT_ONCE - reading.len()) {
            reading.push(async move {
                (name, Retries::MANY.run(|| name.verify(store, workers).boxed()).await)
            });
        }
        let Some((name, integrity)) = reading.next().await else { return Ok(damaged) };
        if integrity? != Integrity::Intact {
            damaged.push(name);
        }
        verified.objects += 1;
        verified.bytes += name.bytes();
    }
}

/// Describes the way past the first gap in a history. A trim beyond it would delete intact records;
/// `doctor` names the next gap.
fn remedy(topic: &str, index: PartitionIndex, gap: Range<Offset>) -> String {
    let Range { start, end } = gap;
    let trim = command_line("sapwood topic trim", topic, &format!("-p {index} -o {end}"));
    let dump = command_line(
        "sapwood topic dump",
        topic,
        &format!("-p {index} -o start:{start} --file FILE"),
    );
    format!(
        "consumers of {topic}-{index} will wait at offset {start}, until `{trim}` deletes all records before offset {end}. Save the \
         intact ones first, as in `{dump}`"
    )
}

async fn read(store: &dyn Store, name: &BackupName) -> Result<Backup, RestoreError> {
    let key = name.key();
    let unreadable = |why: String| RestoreError::Unreadable { key: name.key(), why };
    if name.kind == BackupKind::Empty {
        return Err(unreadable("it only announces a cluster, and has no data".into()));
    }
    let objects = Pages::new(store, BACKUPS_PREFIX, Retries::MANY).collect().await?;
    let Some(bytes) = objects.iter().find(|object| object.key == key).map(|it| it.bytes) else {
        return Err(RestoreError::NoBackup(key));
    };
    let whole = Location { key: key.into(), range: 0..bytes };
    let bytes = requests::get(store, &whole).await?;
    let backup = Backup::decode(&bytes).map_err(|error| unreadable(error.to_string()))?;
    backup.check().map_err(|why| unreadable(why.into()))?;
    Ok(backup)
}

/// Returns the offsets of `wanted` that no part has. The parts must be sorted by their starts.
pub(super) fn gaps(
    wanted: Range<Offset>,
    parts: impl Iterator<Item = Range<Offset>>,
) -> Vec<Range<Offset>> {
    let mut gaps = Vec::new();
    let mut covered = wanted.start;
    for part in parts.take_while(|part| part.start < wanted.end) {
        if covered < part.start {
            gaps.push(covered..part.start);
        }
        covered = covered.max(part.end);
    }
    if covered < wanted.end {
        gaps.push(covered..wanted.end);
    }
    gaps
}
