//! A compaction pass: reads the dirty part, then rewrites each group of segments.
//!
//! ```text
//! let map = pass.read()?;                 // key ─► last offset, for as many keys as fit
//! let mut rewriter = pass.rewriter(&map);
//! while let Some(step) = rewriter.next_group()? {   // the caller may stop between two groups
//!     if let Step::Swap(swap) = step {
//!         // under the log's lock:
//!         swap.commit(..)?;               // from here on, the swap survives any crash
//!         swap.install(..)?;              // and update the log's list of segments
//!     }
//! }
//! // the cleaner point is now map.end()
//! ```

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, IoSlice};
use std::ops::{ControlFlow, Range};
use std::path::Path;
use std::sync::Arc;

use protocol::batch::BatchError;
use protocol::control::EndTransactionMarker;
use protocol::ids::{Offset, ProducerId, TimestampMs};

use super::offset_map::{MapFull, OffsetMap};
use super::retain::{BatchFilter, Kept, LastRecord};
use super::schedule::{DirtyRange, SegmentSummary, groups};
use super::swap::{self, Swap, cleaned_path, live_path};
use super::transactions::Transactions;
use crate::disk::{AnyDisk, AnyFile, Disk, DiskFile, OpenMode};
use crate::segment::txn_index::AbortedTransaction;
use crate::segment::{Batches, WalkError};

const BUFFER_LEN: usize = 1 << 20;

/// The limits of a pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompactionLimits {
    /// `delete.retention.ms`: the time that a tombstone is kept after the first pass that saw it.
    pub delete_retention_ms: i64,
    /// The offset from which tombstones and transaction markers stay even after that time, because
    /// a replica or the backup may not have copied them yet.
    pub keeps_expired_from: Offset,
    /// `segment.bytes`: the maximum size of a rewritten segment.
    pub segment_bytes: u64,
    /// `log.cleaner.dedupe.buffer.size`: the memory for the map.
    pub map_bytes_max: usize,
    /// The maximum size of a batch's records after decompression.
    pub decompressed_bytes_max: usize,
}

/// A callback that gets the size of each batch before the pass processes it. It may block, which
/// throttles the pass, or return `Break`, which ends the pass.
#[derive(Clone, Copy)]
pub struct ThrottleFn<'a>(&'a dyn Fn(u64) -> ControlFlow<()>);

impl<'a> ThrottleFn<'a> {
    /// Wraps a callback.
    pub fn new(callback: &'a dyn Fn(u64) -> ControlFlow<()>) -> Self {
        Self(callback)
    }

    /// Returns a callback that neither throttles the pass nor ends it.
    pub fn unlimited() -> Self {
        Self(&|_| ControlFlow::Continue(()))
    }

    fn check(self, bytes: usize) -> Result<(), CompactError> {
        match (self.0)(bytes as u64) {
            ControlFlow::Continue(()) => Ok(()),
            ControlFlow::Break(()) => Err(CompactError::Stopped),
        }
    }
}

impl fmt::Debug for ThrottleFn<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ThrottleFn")
    }
}

/// A compaction pass of one log. The fields hold the state at the time of planning; sealed
/// segments do not change.
#[derive(Clone, Debug)]
pub struct CompactionPass<'a> {
    /// The log's disk.
    pub disk: &'a AnyDisk,
    /// The partition's directory.
    pub dir: &'a Path,
    /// All sealed segments, in order.
    pub segments: &'a [SegmentSummary],
    /// The dirty part of the log.
    pub dirty_range: DirtyRange,
    /// The aborted transactions with records below `dirty_range.up_to`, from the log's start on.
    /// Their markers may lie after the last segment.
    pub aborted: &'a [AbortedTransaction],
    /// The last batch of each producer in the producer state.
    pub producers: &'a BTreeMap<ProducerId, LastRecord>,
    /// The current time, for tombstones.
    pub now: TimestampMs,
    /// The limits.
    pub limits: CompactionLimits,
    /// The throttle.
    pub throttle: ThrottleFn<'a>,
}

/// The reason why a pass ended early. Segments that were already swapped in stay, and the log
/// remains valid.
#[derive(Debug, thiserror::Error)]
pub enum CompactError {
    /// The disk failed. A failed sync is fatal for the log dir; a full disk is temporary.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A batch is damaged, or its format cannot be compacted. The log is not compacted until this
    /// is resolved.
    #[error(transparent)]
    Batch(#[from] BatchError),
    /// The pass's [`ThrottleFn`] ended it.
    #[error("the compaction was stopped")]
    Stopped,
}

impl From<WalkError> for CompactError {
    fn from(error: WalkError) -> Self {
        match error {
            WalkError::Damaged { cause, .. } => Self::Batch(cause),
            other => Self::Io(other.into()),
        }
    }
}

/// The statistics of a rewritten group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// The number of batches read.
    pub batches: u64,
    /// The size of the group before compaction, in bytes.
    pub bytes_before: u64,
    /// The size of the rewritten segment, in bytes.
    pub bytes_after: u64,
}

/// The outcome for a group.
#[derive(Debug)]
pub enum Step {
    /// The group was rewritten.
    Swap(Swap),
    /// The group stays as it is, since nothing in it could be dropped.
    Unchanged,
}

impl<'a> CompactionPass<'a> {
    /// Reads the dirty part into a map, as far as the map's memory allows. The last segment may be
    /// read only in part.
    pub fn read(&self) -> Result<OffsetMap, CompactError> {
        let DirtyRange { from, up_to, .. } = self.dirty_range;
        let mut dirty_segments = Vec::new();
        let mut records_max = 0usize;
        for segment in self.segments {
            if segment.end > from && segment.base < up_to {
                dirty_segments.push(segment);
                let offsets = usize::try_from(segment.end.get() - segment.base.get());
                records_max = records_max.saturating_add(offsets.unwrap_or(usize::MAX));
            }
        }
        let mut map = OffsetMap::new(records_max, self.limits.map_bytes_max);
        map.advance_end(from);
        // Leave out transactions whose markers precede the dirty segments: this pass would never
        // read those markers.
        let first_read = dirty_segments.first().map_or(from, |first| first.base);
        let aborted = self.aborted.iter().filter(|aborted| aborted.marker_offset >= first_read);
        let mut transactions = Transactions::new(aborted.copied());
        for segment in dirty_segments {
            if let Err(MapFull) = self.read_segment(segment, &mut map, &mut transactions)? {
                return Ok(map);
            }
            map.advance_end(segment.end);
        }
        Ok(map)
    }

    /// Adds the dirty records of a segment to the map. If the map becomes full, its end is the
    /// first record that it lacks.
    fn read_segment(
        &self,
        segment: &SegmentSummary,
        map: &mut OffsetMap,
        transactions: &mut Transactions,
    ) -> Result<Result<(), MapFull>, CompactError> {
        let file = self.disk.open(&live_path(self.dir, segment.base), OpenMode::Read)?;
        let mut batches = Batches::new(Arc::new(file), 0, segment.bytes);
        while let Some(batch) = batches.next_intact()? {
            self.throttle.check(batch.size_in_bytes())?;
            let header = batch.header();
            if header.is_control() {
                if let Some(marker) = EndTransactionMarker::of_batch(&batch)? {
                    // Only the rewrite decides whether to keep the marker.
                    let _ =
                        transactions.end(header.producer_id, marker.outcome, header.base_offset);
                }
                continue;
            }
            // An aborted record must not supersede a committed one.
            let is_aborted = header.is_transactional()
                && transactions.is_aborted(header.producer_id, header.last_offset());
            // The cleaner point may lie within the segment, or even within a batch.
            let is_clean = header.next_offset() <= self.dirty_range.from;
            if is_aborted || is_clean {
                continue;
            }
            let records = batch.records_within(self.limits.decompressed_bytes_max)?;
            for record in records.with_headers_max(0) {
                let record = record?;
                let Some(key) = record.key else { continue };
                if record.offset < self.dirty_range.from {
                    continue;
                }
                if let Err(full) = map.put(&key, record.offset) {
                    map.advance_end(record.offset);
                    return Ok(Err(full));
                }
            }
        }
        Ok(Ok(()))
    }

    /// Prepares to rewrite the segments, keeping the latest records according to `map`.
    pub fn rewriter(&self, map: &'a OffsetMap) -> Rewriter<'a> {
        Rewriter {
            pass: self.clone(),
            groups: groups(self.segments, map.end(), self.limits.segment_bytes).into_iter(),
            filter: BatchFilter {
                map,
                producers: self.producers,
                transactions: Transactions::new(self.aborted.iter().copied()),
                now: self.now,
                delete_retention_ms: self.limits.delete_retention_ms,
                keeps_expired_from: self.limits.keeps_expired_from,
                decompressed_bytes_max: self.limits.decompressed_bytes_max,
                aborted: Vec::new(),
            },
        }
    }
}

/// Rewrites the groups of segments one by one.
#[derive(Debug)]
pub struct Rewriter<'a> {
    pass: CompactionPass<'a>,
    groups: std::vec::IntoIter<Range<usize>>,
    filter: BatchFilter<'a>,
}

impl Rewriter<'_> {
    /// Rewrites the next group durably. Returns `None` after the last group.
    ///
    /// # Errors
    /// On failure, the unfinished files are removed, since they may have filled the disk. Do not
    /// call this again after an error.
    pub fn next_group(&mut self) -> Result<Option<Step>, CompactError> {
        let Some(group) = self.groups.next() else { return Ok(None) };
        let segments = self.pass.segments.get(group).expect("groups are made of these segments");
        let written = self.write_group(segments);
        if written.is_err() {
            let base = segments.first().expect("a group is not empty").base;
            // A file that cannot be removed now is removed at the next start.
            let _ = swap::remove_cleaned(self.pass.disk, self.pass.dir, base);
        }
        written.map(Some)
    }

    /// Writes the kept batches of consecutive segments to one `.cleaned` file.
    fn write_group(&mut self, segments: &[SegmentSummary]) -> Result<Step, CompactError> {
        let disk = self.pass.disk;
        let dir = self.pass.dir;
        let first = segments.first().expect("a group is not empty");
        let end = segments.last().expect("a group is not empty").end;
        let path = cleaned_path(dir, first.base);
        let mut output = Output::create(disk, &path)?;
        let mut stats = Stats::default();
        for segment in segments {
            let file = disk.open(&live_path(dir, segment.base), OpenMode::Read)?;
            let mut batches = Batches::new(Arc::new(file), 0, segment.bytes);
            while let Some(batch) = batches.next_intact()? {
                self.pass.throttle.check(batch.size_in_bytes())?;
                stats.batches += 1;
                match self.filter.batch(&batch, end)? {
                    Kept::Nothing => output.changed = true,
                    Kept::Original => output.write(batch.bytes())?,
                    Kept::Rewritten(bytes) => {
                        output.changed = true;
                        output.write(&bytes)?;
                    }
                }
            }
            stats.bytes_before += segment.bytes;
        }
        let aborted = std::mem::take(&mut self.filter.aborted);
        // Several segments are merged even if nothing was dropped.
        if segments.len() == 1 && !output.changed {
            drop(output);
            disk.remove_file(&path)?;
            return Ok(Step::Unchanged);
        }
        stats.bytes_after = output.finish()?;
        let replaced = segments.iter().map(|segment| segment.base).collect();
        Ok(Step::Swap(Swap::prepare(disk, dir, replaced, end, &aborted, stats)?))
    }
}

/// A segment file that is being written.
#[derive(Debug)]
pub(crate) struct Output {
    file: AnyFile,
    buffer: Vec<u8>,
    written: u64,
    /// True if a batch was dropped or rewritten.
    changed: bool,
}

impl Output {
    pub(crate) fn create(disk: &AnyDisk, path: &Path) -> io::Result<Self> {
        let file = disk.open(path, OpenMode::Create)?;
        // A file may be left over from a pass that ended early.
        file.set_len(0)?;
        Ok(Self { file, buffer: Vec::new(), written: 0, changed: false })
    }

    pub(crate) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() < BUFFER_LEN { Ok(()) } else { self.flush() }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.write_at(&[IoSlice::new(&self.buffer)], self.written)?;
        self.written += u64::try_from(self.buffer.len()).map_err(io::Error::other)?;
        self.buffer.clear();
        Ok(())
    }

    /// Makes the file's content durable, but not its name, and returns the file's length.
    pub(crate) fn finish(mut self) -> io::Result<u64> {
        self.flush()?;
        self.file.sync()?;
        Ok(self.written)
    }
}
