//! The plan of a log: the parts of remote segments and incremental segments that have its batches.
//! It depends only on the backup and its objects.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use engine::metadata::backup::LogBackup;
use futures::future::try_join_all;
use platform::Store;
use protocol::ids::Offset;
use storage::remote::{
    IncrementalSegmentDirectory, IncrementalSegmentName, IncrementalSlice, RemoteSegment,
    RemoteSegmentName, SliceSequence,
};

use super::RestoreError;
use super::requests::{self, Location, REQUESTS_MAX};
use super::source::{Source, gaps};
use crate::logs::hosted::Key;

/// Whole batches in one object: a remote segment, or a slice of an incremental segment.
#[derive(Clone, Debug)]
pub(super) struct Extent {
    location: Location,
    offsets: Range<Offset>,
    /// The end of all its batches. Those after `offsets` are not part of the backup.
    object_end: Offset,
}

/// A part of an extent. It may begin and end within a batch.
#[derive(Debug)]
pub(super) struct Chunk {
    pub(super) location: Location,
    /// The offsets of the whole extent.
    pub(super) offsets: Range<Offset>,
    /// The end of all batches of the extent.
    pub(super) object_end: Offset,
    /// True if the extent ends with it.
    pub(super) is_last: bool,
}

/// The ranges of objects from which a log is restored.
#[derive(Debug, Default)]
pub(super) struct Plan {
    /// The offsets of the local log.
    pub(super) offsets: Range<Offset>,
    /// Their offsets ascend, but may overlap, and reach beyond `offsets`.
    pub(super) chunks: Vec<Chunk>,
    /// The offsets whose objects are missing.
    pub(super) gaps: Vec<Range<Offset>>,
    /// True if the log is compacted or includes its remote segments, and so continues after a gap.
    /// Any other log ends at its first gap.
    pub(super) skips_gaps: bool,
}

/// Returns the offsets of a restored local log without its abort markers, if nothing is missing.
pub(super) fn local_offsets(log: &LogBackup, downloads: bool) -> Range<Offset> {
    if !needs_remote_segments(log, downloads) {
        log.incremental_start..log.end
    } else if log.incremental_start == log.end {
        log.remote.start..log.remote.end()
    } else {
        log.remote.start..log.end
    }
}

/// Returns whether the remote segments belong on the disk. Otherwise, clients read their records
/// from the store.
fn needs_remote_segments(log: &LogBackup, downloads: bool) -> bool {
    (downloads || log.remote.is_compacted) && !log.remote.epoch_ranges.is_empty()
}

impl Plan {
    /// Plans a log with the slices of its slice sequence, in chunks of at most `chunk_bytes`.
    pub(super) fn new(
        source: &Source,
        log: &LogBackup,
        mut slices: Vec<Extent>,
        is_compacted: bool,
        downloads: bool,
        chunk_bytes: u64,
    ) -> Self {
        // The needed part of an overlong remote segment is read like a slice.
        if let Some(&(remote_segment, end)) = source.overlong_segments.get(&log.partition) {
            let whole = Extent::of_remote_segment(log.partition, remote_segment);
            slices.push(Extent { offsets: remote_segment.first..end, ..whole });
        }
        // Of the slices with the same start, the longest comes first, and makes the others useless.
        slices.sort_by_key(|slice| (slice.offsets.start, Reverse(slice.offsets.end)));

        let reads_remote_segments = needs_remote_segments(log, downloads);
        let mut extents = Vec::new();
        let mut missing = Vec::new();
        if reads_remote_segments {
            for remote_segment in source.remote_segments(log.partition) {
                extents.push(Extent::of_remote_segment(log.partition, *remote_segment));
            }
            missing = source.missing_remote_segments(log);
        }
        let sliced_offsets = slices.iter().map(|slice| slice.offsets.clone());
        missing.extend(gaps(log.incremental_start..log.end, sliced_offsets));
        extents.extend(slices);

        let Range { start, mut end } = local_offsets(log, downloads);
        let skips_gaps = is_compacted || reads_remote_segments;
        if !skips_gaps && let Some(first_gap) = missing.first() {
            // The log ends at its first gap, so all later records are lost too.
            let lost = first_gap.start..end;
            end = lost.start;
            missing = Vec::from_iter([lost]);
        }

        let mut chunks = Vec::new();
        let mut covered_to = start;
        for extent in extents {
            // Extents may overlap. One is read only if it has offsets that no earlier one has.
            let new_offsets = extent.offsets.start.max(covered_to)..extent.offsets.end.min(end);
            if !new_offsets.is_empty() {
                covered_to = extent.offsets.end;
                chunks.extend(extent.chunks(chunk_bytes));
            }
        }
        Self { offsets: start..end, chunks, gaps: missing, skips_gaps }
    }
}

impl Extent {
    fn of_remote_segment(partition: Key, remote_segment: RemoteSegment) -> Self {
        let key = RemoteSegmentName { partition, remote_segment }.key().into();
        Self {
            location: Location { key, range: 0..remote_segment.bytes },
            offsets: remote_segment.first..remote_segment.end,
            object_end: remote_segment.end,
        }
    }

    /// Returns `None` if the object, which has `size` bytes, ends too early.
    fn of_slice(directory: &Location, size: u64, slice: &IncrementalSlice) -> Option<Self> {
        let start = directory.range.end.checked_add(slice.position)?;
        let end = start.checked_add(slice.bytes).filter(|end| *end <= size)?;
        let location = Location { key: Arc::clone(&directory.key), range: start..end };
        Some(Self { location, offsets: slice.first..slice.end, object_end: slice.end })
    }

    /// Divides the extent into chunks of at most `chunk_bytes`.
    fn chunks(&self, chunk_bytes: u64) -> impl Iterator<Item = Chunk> {
        let Location { key, range } = &self.location;
        range.clone().step_by(chunk_bytes as usize).map(move |start| {
            let end = range.end.min(start + chunk_bytes);
            let location = Location { key: Arc::clone(key), range: start..end };
            Chunk {
                location,
                offsets: self.offsets.clone(),
                object_end: self.object_end,
                is_last: end == range.end,
            }
        })
    }
}

/// Reads the directories of the incremental segments, and returns the slices of these logs. A
/// damaged directory has none.
pub(super) async fn find_slices(
    store: &dyn Store,
    source: &Source,
    logs: &BTreeMap<Key, &LogBackup>,
) -> Result<BTreeMap<Key, Vec<Extent>>, RestoreError> {
    // Only the objects of the brokers that led these logs can have their slices.
    let mut writers = BTreeSet::new();
    for log in logs.values() {
        if let Some(sequence) = log.slice_sequence {
            writers.insert((sequence.series, sequence.node));
        }
    }
    let mut incremental_segments = Vec::from_iter(source.incremental_segments.iter().copied());
    incremental_segments.retain(|name| writers.contains(&(name.series, name.node)));

    let mut slices = BTreeMap::<Key, Vec<Extent>>::new();
    for names in incremental_segments.chunks(REQUESTS_MAX) {
        let mut requests = Vec::new();
        for &name in names {
            requests.push(slices_in(store, name, logs));
        }
        for (partition, slice) in try_join_all(requests).await?.into_iter().flatten() {
            slices.entry(partition).or_default().push(slice);
        }
    }
    Ok(slices)
}

/// Returns the slices of one incremental segment that these logs need.
async fn slices_in(
    store: &dyn Store,
    name: IncrementalSegmentName,
    logs: &BTreeMap<Key, &LogBackup>,
) -> Result<Vec<(Key, Extent)>, RestoreError> {
    let location = Location { key: name.key().into(), range: 0..u64::from(name.directory_bytes) };
    let bytes = requests::get(store, &location).await?;
    let directory = match IncrementalSegmentDirectory::decode(&bytes) {
        Ok(directory) => directory,
        // Its slices then show up as gaps in the plans.
        Err(error) => {
            tracing::warn!(incremental_segment = %location.key, %error, "cannot read the directory of an incremental segment");
            return Ok(Vec::new());
        }
    };
    let mut needed = Vec::new();
    for slice in &directory.0 {
        let Some(log) = logs.get(&slice.partition) else { continue };
        // A slice of another sequence may have other records at the same offsets, from before a
        // truncation or a change of leader.
        let sequence =
            SliceSequence { series: name.series, node: name.node, number: slice.slice_sequence };
        if log.slice_sequence != Some(sequence) || slice.end <= log.incremental_start {
            continue;
        }
        if let Some(extent) = Extent::of_slice(&location, name.bytes, slice) {
            needed.push((slice.partition, extent));
        }
    }
    Ok(needed)
}
