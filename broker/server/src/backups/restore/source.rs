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
/// now would treat old records as the current ones.
pub fn superseding<'a>(names: &'a [BackupName], cluster_id: &str) -> Option<&'a BackupName> {
    names.iter().rfind(|name| name.cluster_id == cluster_id && name.kind == BackupKind::Consistent)
}

/// A backup that was read, and whose objects were checked.
#[derive(Debug)]
pub struct Source {
    /// The name of the backup.
    pub name: BackupName,
    /// The content of the backup.
    pub backup: Backup,
    /// One message for each missing or damaged incremental segment, and for each range of missing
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
    pub(super) overlong_segments: BTreeMap<Key, (RemoteSegment, Offset)>,
}

/// The progress of a verification.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VerifyProgress {
    /// The number of objects that were read.
    pub objects: usize,
    /// Their size in bytes.
    pub bytes: u64,
    /// The size of all objects to read.
    pub bytes_total: u64,
}

/// The objects whose content [`Source::open`] reads.
pub enum Verification<'a> {
    /// Only those that the backup knows as damaged. Of the others, it checks the lengths.
    Listing,
    /// All that the backup needs. The function gets the progress.
    Content(&'a mut (dyn FnMut(VerifyProgress) + Send)),
}

impl std::fmt::Debug for Verification<'_> {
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
        verification: Verification<'_>,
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
            overlong_segments: BTreeMap::new(),
        };
        source.list_objects(store).await?;
        let mut objects = source.objects();
        let damaged = match verification {
            Verification::Content(progress) => verify(store, workers, objects, progress).await?,
            Verification::Listing => {
                // An operator may have put an object back since the backup recorded the damage.
                let known_damage = image.remote().damage().remote_segments();
                objects.retain(|name| match name {
                    ObjectName::RemoteSegment(segment) => {
                        known_damage.overlaps(RemoteOffsetRange::of_remote_segment(segment))
                    }
                    ObjectName::IncrementalSegment(_) => false,
                });
                verify(store, workers, objects, &mut |_| {}).await?
            }
        };
        // From here on, a damaged object counts as missing.
        for name in &damaged {
            source.remove(name);
        }
        for index in 0..source.backup.logs.len() {
            source.shorten_epoch_ranges(index);
        }
        source.describe_missing(&image);
        Ok(source)
    }

    /// Returns the time of its oldest remote segment that consumers can read. That remote segment's
    /// first records are a little older.
    pub fn oldest_remote_segment(&self) -> Option<TimestampMs> {
        self.remote_segments
            .values()
            .filter_map(|remote_segments| remote_segments.first())
            .map(|remote_segment| remote_segment.max_timestamp)
            .min()
    }

    /// Finds the objects that the backup needs. One with an impossible length counts as missing.
    async fn list_objects(&mut self, store: &dyn Store) -> Result<(), RestoreError> {
        let needed = RemoteOffsetRanges::from_iter(self.backup.offset_ranges());
        for prefix in [REMOTE_SEGMENTS_PREFIX, INCREMENTAL_SEGMENTS_PREFIX] {
            let mut pages = Pages::new(store, prefix, Retries::MANY);
            while let Some(page) = pages.next_page().await? {
                for object in page {
                    if let Some(name) = ObjectName::parse(&object.key)
                        && name.allows_length(object.bytes)
                    {
                        self.add_if_needed(name, &needed);
                    }
                }
            }
        }
        for segments in self.remote_segments.values_mut() {
            segments.sort_by_key(|segment| (segment.first, segment.end, segment.bytes));
        }
        Ok(())
    }

    fn add_if_needed(&mut self, name: ObjectName, needed: &RemoteOffsetRanges) {
        match name {
            ObjectName::RemoteSegment(name) => {
                if needed.overlaps(RemoteOffsetRange::of_remote_segment(&name)) {
                    self.remote_segments
                        .entry(name.partition)
                        .or_default()
                        .push(name.remote_segment);
                }
            }
            ObjectName::IncrementalSegment(name) => {
                if self.backup.incremental_segments.binary_search(&name).is_ok() {
                    self.incremental_segments.insert(name);
                }
            }
        }
    }

    /// Returns the needed objects that the store has.
    fn objects(&self) -> Vec<ObjectName> {
        let mut objects = Vec::new();
        for (&partition, segments) in &self.remote_segments {
            for &remote_segment in segments {
                let name = RemoteSegmentName { partition, remote_segment };
                objects.push(ObjectName::RemoteSegment(name));
            }
        }
        for &name in &self.incremental_segments {
            objects.push(ObjectName::IncrementalSegment(name));
        }
        objects
    }

    /// Treats an object as missing. It stays in the store.
    fn remove(&mut self, name: &ObjectName) {
        match name {
            ObjectName::RemoteSegment(name) => {
                let segments = self.remote_segments.entry(name.partition).or_default();
                segments.retain(|segment| *segment != name.remote_segment);
            }
            ObjectName::IncrementalSegment(name) => {
                self.incremental_segments.remove(name);
            }
        }
    }

    /// Handles an *overlong* remote segment in the log with this index in the backup.
    ///
    /// After the backup, a repair may have replaced several lost remote segments with a single one,
    /// which reaches beyond the end of the backup's epoch range. The new cluster cannot include it
    /// in its remote log, because it writes other records at those later offsets. So the epoch
    /// range ends earlier, and the rest is downloaded like an incremental segment.
    fn shorten_epoch_ranges(&mut self, index: usize) {
        let log = &self.backup.logs[index];
        let Some(segments) = self.remote_segments.get_mut(&log.partition) else { return };
        let outside =
            Vec::from_iter(segments.extract_if(.., |segment| !log.remote.contains(segment)));

        // Only a gap right before the incremental segments can be downloaded along with them.
        let Some(gap) = self.missing_remote_segments(log).pop() else { return };
        if gap.end != log.incremental_start {
            return;
        }
        let covers_gap =
            |segment: &RemoteSegment| segment.first <= gap.start && gap.end < segment.end;
        let Some(overlong) = outside.into_iter().find(covers_gap) else { return };
        let segments = self.remote_segments(log.partition);
        let before_gap = segments.iter().rfind(|segment| segment.end == gap.start);
        let last_epoch = before_gap.map_or(LeaderEpoch::NONE, |segment| segment.last_epoch);

        let log = &mut self.backup.logs[index];
        let mut shortened = Vec::new();
        for range in log.remote.epoch_ranges.iter() {
            let end = range.end.min(gap.start);
            if end > range.first.max(log.remote.start) {
                shortened.push(EpochRange { end, ..*range });
            }
        }
        log.remote.epoch_ranges = shortened.into();
        log.remote.last_epoch = last_epoch;
        log.incremental_start = gap.start;
        self.overlong_segments.insert(log.partition, (overlong, gap.end));
    }

    /// Returns the remote segments of a partition.
    pub(super) fn remote_segments(&self, partition: Key) -> &[RemoteSegment] {
        self.remote_segments.get(&partition).map(Vec::as_slice).unwrap_or_default()
    }

    /// Returns the offsets of a partition's epoch ranges that no remote segment has.
    pub(super) fn missing_remote_segments(&self, log: &LogBackup) -> Vec<Range<Offset>> {
        let segments = self.remote_segments(log.partition);
        let mut missing = Vec::new();
        for range in log.remote.epoch_ranges.iter() {
            let first_index = segments.partition_point(|segment| segment.first < range.first);
            let present = segments[first_index..].iter().map(|segment| segment.first..segment.end);
            // The records before the log start are deleted, and need no object.
            let wanted = range.first.max(log.remote.start)..range.end;
            missing.extend(gaps(wanted, present));
        }
        missing
    }

    /// Fills in `missing` and `remedies`.
    fn describe_missing(&mut self, image: &Image) {
        for name in &self.backup.incremental_segments {
            if !self.incremental_segments.contains(name) {
                self.missing.push(format!("{} is missing or damaged", name.key()));
            }
        }
        for log in &self.backup.logs {
            let (id, index) = log.partition;
            let gaps = self.missing_remote_segments(log);
            let Some(first) = gaps.first() else { continue };
            let trashed = image.trash().get(id).map(|trashed| &trashed.topic);
            let topic = image.topics().by_id(id).or(trashed);
            let topic = topic.map_or_else(|| id.to_string(), |topic| topic.name.to_string());
            for Range { start, end } in &gaps {
                let last = end.plus(-1);
                let prefix = RemoteSegmentName::prefix(log.partition);
                self.missing.push(format!(
                    "the offsets {start} to {last} of {topic}-{index} are missing or damaged in {prefix}"
                ));
            }
            if log.remote.may_have_remote_only_records() {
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
    progress: &mut (dyn FnMut(VerifyProgress) + Send),
) -> Result<Vec<ObjectName>, StoreError> {
    let mut verified = VerifyProgress {
        bytes_total: objects.iter().map(ObjectName::bytes).sum(),
        ..VerifyProgress::default()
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

/// Describes the way past the first gap in a remote log. A trim beyond it would delete intact
/// records; `doctor` names the next gap.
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

/// Reads a backup, and checks that its content is plausible.
async fn read(store: &dyn Store, name: &BackupName) -> Result<Backup, RestoreError> {
    let key = name.key();
    let unreadable = |reason: String| RestoreError::Unreadable { key: name.key(), reason };
    if name.kind == BackupKind::Empty {
        return Err(unreadable("it only announces a cluster, and has no data".into()));
    }
    let objects = Pages::new(store, BACKUPS_PREFIX, Retries::MANY).collect().await?;
    let Some(bytes) = objects.iter().find(|object| object.key == key).map(|object| object.bytes)
    else {
        return Err(RestoreError::NoBackup(key));
    };
    let whole = Location { key: key.into(), range: 0..bytes };
    let bytes = requests::get(store, &whole).await?;
    let backup = Backup::decode(&bytes).map_err(|error| unreadable(error.to_string()))?;
    backup.check().map_err(unreadable)?;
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
