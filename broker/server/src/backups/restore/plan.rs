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

/// The sources of a log.
#[derive(Debug, Default)]
pub(super) struct Plan {
    /// The offsets of the local log.
    pub(super) offsets: Range<Offset>,
    /// They ascend, but may overlap, and reach beyond `offsets`.
    pub(super) chunks: Vec<Chunk>,
    /// The offsets whose objects are missing.
    pub(super) gaps: Vec<Range<Offset>>,
    /// True if the log is compacted or has its remote segments, and so continues after a gap. Any
    /// other log ends at its first gap.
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

/// Returns whether the remote segments belong on the disk. Clients read all other history from the
/// store.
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
        if let Some(&(remote_segment, end)) = source.overhangs.get(&log.partition) {
            slices.push(Extent {
                offsets: remote_segment.first..end,
                ..Extent::of_remote_segment(log.partition, remote_segment)
            });
        }
        slices.sort_by_key(|slice| (slice.offsets.start, Reverse(slice.offsets.end)));
        let (remote_segments, mut missing) = if needs_remote_segments(log, downloads) {
            (source.remote_segments(log.partition), source.missing_remote_segments(log))
        } else {
            Default::default()
        };
        missing.extend(gaps(
            log.incremental_start..log.end,
            slices.iter().map(|slice| slice.offsets.clone()),
        ));
        let Range { start, mut end } = local_offsets(log, downloads);
        let skips_gaps = is_compacted || needs_remote_segments(log, downloads);
        if !skips_gaps && let Some(first) = missing.first() {
            let lost = first.start..end;
            end = lost.start;
            missing = Vec::from_iter([lost]);
        }

        let mut chunks = Vec::new();
        let mut covered = start;
        for extent in remote_segments
            .iter()
            .map(|remote_segment| Extent::of_remote_segment(log.partition, *remote_segment))
            .chain(slices)
        {
            if extent.offsets.start.max(covered) < extent.offsets.end.min(end) {
                covered = extent.offsets.end;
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
    let writers = BTreeSet::from_iter(logs.values().filter_map(|log| log.slice_sequence));
    let writers = BTreeSet::from_iter(writers.iter().map(|writer| (writer.series, writer.node)));
    let mut incremental_segments = Vec::from_iter(source.incremental_segments.iter().copied());
    incremental_segments.retain(|name| writers.contains(&(name.series, name.node)));
    let mut slices = BTreeMap::<Key, Vec<Extent>>::new();
    for some in incremental_segments.chunks(REQUESTS_MAX) {
        let mut requests = Vec::new();
        for &name in some {
            requests.push(slices_in(store, name, logs));
        }
        for (partition, slice) in try_join_all(requests).await?.into_iter().flatten() {
            slices.entry(partition).or_default().push(slice);
        }
    }
    Ok(slices)
}

async fn slices_in(
    store: &dyn Store,
    name: IncrementalSegmentName,
    logs: &BTreeMap<Key, &LogBackup>,
) -> Result<Vec<(Key, Extent)>, RestoreError> {
    let at = Location { key: name.key().into(), range: 0..u64::from(name.directory_bytes) };
    let bytes = requests::get(store, &at).await?;
    let slices =
        IncrementalSegmentDirectory::decode(&bytes).map(|directory| directory.0).unwrap_or_else(|error| {
            tracing::warn!(incremental_segment = %at.key, %error, "cannot read the directory of an incremental segment");
            Vec::new()
        });
    let needed = |slice: &IncrementalSlice| {
        let log = logs.get(&slice.partition)?;
        let slice_sequence =
            SliceSequence { series: name.series, node: name.node, number: slice.slice_sequence };
        if log.slice_sequence != Some(slice_sequence) || slice.end <= log.incremental_start {
            return None;
        }
        Some((slice.partition, Extent::of_slice(&at, name.bytes, slice)?))
    };
    Ok(slices.iter().filter_map(needed).collect())
}
