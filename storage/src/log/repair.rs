//! Finds damage in a segment, and repairs a sealed one by rewriting it from another replica's
//! batches.
//!
//! ```text
//! under the lock   let segments = log.segment_snapshots();
//! without it       let mut inspection = segment.inspect()?;
//!                  while inspection.advance(bytes)? {}                  fails if it is damaged
//!                  let mut repair = segment.repair()?;
//!                  while !repair.is_complete() { repair.add(batches)? }
//!                  let swap = repair.finish()?;
//! under the lock   log.swap_in(&swap)
//! ```

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use protocol::batch::{BatchError, BatchHeader, batches};
use protocol::ids::Offset;

use super::Log;
use super::epoch::EpochCache;
use crate::compact::rewrite::{Output, Stats};
use crate::compact::swap::{self, Swap, cleaned_path};
use crate::disk::{AnyDisk, AnyFile, Disk, DiskFile};
use crate::segment::name::FileKind;
use crate::segment::{Access, Batches, View, WalkError};

/// A segment, as it was when [`Log::segment_snapshots`] returned it.
#[derive(Clone, Debug)]
pub struct SegmentSnapshot {
    disk: AnyDisk,
    dir: Arc<Path>,
    view: View,
    /// The log start offset.
    start: Offset,
    epochs: Arc<EpochCache>,
    is_compacted: bool,
    is_sealed: bool,
}

/// The damage found in a segment.
#[derive(Debug, thiserror::Error)]
pub enum Damage {
    /// The file contains something other than intact batches.
    #[error("at byte {position}: {cause}")]
    Batch {
        /// The position in the file.
        position: u64,
        /// The problem with the batch.
        cause: BatchError,
    },
    /// The offset or the leader epoch of a batch, which its checksum does not cover, contradicts
    /// the rest of the log.
    #[error("the batch at byte {0} has a wrong offset or leader epoch")]
    Misplaced(u64),
    /// Another replica has records that this segment lacks.
    #[error("the records from offset {0} on are missing")]
    Missing(Offset),
    /// The disk cannot read the file.
    #[error("it cannot be read: {0}")]
    Unreadable(#[from] io::Error),
}

impl From<WalkError> for Damage {
    fn from(error: WalkError) -> Self {
        match error {
            WalkError::Damaged { position, cause } => Self::Batch { position, cause },
            other => Self::Unreadable(other.into()),
        }
    }
}

impl Log {
    /// Returns all segments, oldest first. The last one is the active segment.
    pub fn segment_snapshots(&self) -> impl Iterator<Item = SegmentSnapshot> {
        let epochs = Arc::new(self.epochs.clone());
        self.views_from(Offset(-1)).map(move |view| SegmentSnapshot {
            disk: self.disk().clone(),
            dir: self.dir.clone(),
            start: self.offsets.start,
            epochs: Arc::clone(&epochs),
            is_compacted: self.config.compact,
            is_sealed: view.segment.base() < self.active.base(),
            view: View { recent: None, ..view },
        })
    }
}

impl SegmentSnapshot {
    /// Returns the base offset.
    pub fn base(&self) -> Offset {
        self.view.segment.base()
    }

    /// Returns the base offset of the next segment, or the log end offset.
    pub fn end(&self) -> Offset {
        self.view.end
    }

    /// Returns whether the segment was no longer written to.
    pub fn is_sealed(&self) -> bool {
        self.is_sealed
    }

    /// Returns whether the segment was deleted, replaced or moved in the meantime.
    pub fn is_retired(&self) -> bool {
        self.view.segment.is_retired()
    }

    /// Returns whether the transaction index must be [rebuilt](Log::rebuild_aborted). This blocks.
    pub fn has_damaged_txn_index(&self) -> bool {
        self.view
            .segment
            .read_aborted()
            .is_err_and(|error| error.kind() == io::ErrorKind::InvalidData)
    }

    /// Starts to read the segment. This blocks. Pages that are cached for other readers are neither
    /// evicted nor reread from disk.
    pub fn inspect(&self) -> Result<Inspection, Damage> {
        // An open file stays readable after it was removed, so its name is checked separately.
        self.disk.info(&self.view.segment.path(FileKind::Log))?;
        let file = self.view.segment.log().file()?;
        let is_in_use = !self.is_sealed || file.read_resident_at(&mut [0], 0)?.is_some();
        let batches = Batches::new(Arc::clone(&file), 0, self.view.size);
        let segment = self.clone();
        let next = self.base();
        Ok(Inspection { segment, file, batches, is_in_use, next, gap: None, indexed: Some(0) })
    }

    /// Returns the bytes of the file that hold the records from the log start offset on. This
    /// blocks.
    pub fn live_bytes(&self) -> io::Result<Range<u64>> {
        let first = self.view.locate(self.start, Access::Blocking)?;
        Ok(first.map_or(self.view.size, |batch| batch.position)..self.view.size)
    }

    /// Rewrites a sealed segment without the batches before the log start offset, to free their
    /// space. This blocks.
    pub fn without_deleted(&self) -> io::Result<Swap> {
        let live = self.live_bytes()?;
        let mut batches = Batches::new(self.view.segment.log().file()?, live.start, live.end);
        let rewritten = self.rewrite_with(&mut batches);
        if rewritten.is_err() {
            // A file that cannot be removed now is removed at the next start.
            let _ = swap::remove_cleaned(&self.disk, &self.dir, self.base());
        }
        rewritten
    }

    fn rewrite_with(&self, batches: &mut Batches) -> io::Result<Swap> {
        let mut repair = self.repair()?;
        while let Some(batch) = batches.next_intact()? {
            repair.output.write(batch.bytes())?;
        }
        repair.finish()
    }

    /// Starts to rewrite the segment. This blocks.
    pub fn repair(&self) -> io::Result<SegmentRepair> {
        let output = Output::create(&self.disk, &cleaned_path(&self.dir, self.base()))?;
        Ok(SegmentRepair { segment: self.clone(), output, next: self.base().max(self.start) })
    }
}

/// A segment that is being checked.
#[derive(Debug)]
pub struct Inspection {
    segment: SegmentSnapshot,
    file: Arc<AnyFile>,
    batches: Batches,
    /// True if other readers seem to use the segment, so that its pages must stay in the cache.
    is_in_use: bool,
    /// The offset after the last batch.
    next: Offset,
    gap: Option<Range<Offset>>,
    /// The position in the last index entry, or `None` once an entry was wrong.
    indexed: Option<u64>,
}

impl Inspection {
    /// Reads at least `bytes` more bytes. Returns `false` when the whole segment was read and is
    /// intact, or is no longer part of the log. A wrong offset index is rebuilt. This blocks.
    pub fn advance(&mut self, bytes: u64) -> Result<bool, Damage> {
        // A slow inspection would keep a deleted file on the disk.
        if self.segment.is_retired() {
            return Ok(false);
        }
        let until = self.batches.position().saturating_add(bytes);
        while self.batches.position() < until {
            let position = self.batches.position();
            let Some(batch) = self.batches.next_intact()? else {
                return self.finish().map(|()| false);
            };
            self.check(position, batch.header())?;
        }
        Ok(true)
    }

    /// Returns the number of bytes that it has read.
    pub fn position(&self) -> u64 {
        self.batches.position()
    }

    /// Returns the first offsets that the segment lacks. Only another replica can tell whether they
    /// are lost, because the topic may have been compacted earlier, or in another cluster.
    pub fn gap(&self) -> Option<Range<Offset>> {
        self.gap.clone()
    }

    fn check(&mut self, position: u64, batch: &BatchHeader) -> Result<(), Damage> {
        let SegmentSnapshot { view, epochs, .. } = &self.segment;
        let is_inside = self.next <= batch.base_offset && batch.last_offset() < view.end;
        if !is_inside || epochs.contradicts(batch) {
            return Err(Damage::Misplaced(position));
        }
        // The index must lead either to this batch, or to the same one as for the previous batch.
        if let Some(previous) = self.indexed {
            let found = view.indexed_position(batch.last_offset(), Access::Blocking).ok();
            self.indexed = found.filter(|found| *found == previous || *found == position);
        }
        self.record_gap(batch.base_offset);
        self.next = batch.next_offset();
        Ok(())
    }

    fn finish(&mut self) -> Result<(), Damage> {
        self.record_gap(self.segment.end());
        if self.indexed.is_none() {
            let view = &self.segment.view;
            view.segment.rebuild(view.size, view.interval)?;
        }
        if !self.is_in_use {
            self.file.forget_cached(0..u64::MAX)?;
        }
        Ok(())
    }

    fn record_gap(&mut self, up_to: Offset) {
        let gap = self.next.max(self.segment.start)..up_to;
        if self.gap.is_none() && !gap.is_empty() && !self.segment.is_compacted {
            self.gap = Some(gap);
        }
    }
}

/// A segment that is being rewritten.
#[derive(Debug)]
pub struct SegmentRepair {
    segment: SegmentSnapshot,
    output: Output,
    next: Offset,
}

/// The reason why a segment cannot be repaired with another replica's batches.
#[derive(Debug, thiserror::Error)]
pub enum SegmentRepairError {
    /// The other replica has different batches.
    #[error("the other replica has a batch from {from} to {to} instead of {wanted}")]
    OtherBatches {
        /// The first offset of the batch.
        from: Offset,
        /// The last offset of the batch.
        to: Offset,
        /// The expected offset.
        wanted: Offset,
    },
    /// The received batch is also damaged.
    #[error("the other replica sent a damaged batch: {0}")]
    Damaged(#[from] BatchError),
    /// The disk failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl SegmentRepair {
    /// Returns the offset of the next batch that is needed.
    pub fn next(&self) -> Offset {
        self.next
    }

    /// Returns whether the segment is complete.
    pub fn is_complete(&self) -> bool {
        self.next >= self.segment.end()
    }

    /// Adds another replica's batches from [`SegmentRepair::next`] on. The last batch may be
    /// incomplete. This blocks.
    pub fn add(&mut self, records: Bytes) -> Result<(), SegmentRepairError> {
        let end = self.segment.end();
        for batch in batches(records) {
            let batch = match batch {
                Err(BatchError::Truncated { .. }) => break,
                batch => batch?,
            };
            batch.verify_crc()?;
            let header = batch.header();
            if header.base_offset >= end {
                // A compacted log may have no batches at the end of a segment.
                self.next = end;
                break;
            }
            // The log may start inside a batch.
            let base_offset_min =
                if self.next == self.segment.start { self.segment.base() } else { self.next };
            if header.base_offset < base_offset_min || header.next_offset() > end {
                let from = header.base_offset;
                let to = header.last_offset();
                return Err(SegmentRepairError::OtherBatches { from, to, wanted: self.next });
            }
            self.output.write(batch.bytes())?;
            self.next = header.next_offset();
        }
        Ok(())
    }

    /// Completes the segment, which can then be [swapped in](Log::swap_in). This blocks.
    pub fn finish(self) -> io::Result<Swap> {
        let SegmentSnapshot { disk, dir, view, .. } = &self.segment;
        // The new segment has the same records, and therefore the same aborted transactions.
        let aborted = view.segment.read_aborted()?;
        let bytes_after = self.output.finish()?;
        let stats = Stats { batches: 0, bytes_before: view.size, bytes_after };
        let base = view.segment.base();
        Swap::prepare(disk, dir, vec![base], view.end, aborted.entries(), stats)
    }

    /// Removes the unfinished files. Any that cannot be removed now are removed at the next start.
    pub fn discard(self) {
        let SegmentSnapshot { disk, dir, view, .. } = &self.segment;
        let _ = swap::remove_cleaned(disk, dir, view.segment.base());
    }
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::{LeaderEpoch, TimestampMs};

    use super::*;
    use crate::disk::MemDisk;
    use crate::files::{Budget, OpenFiles};
    use crate::log::{LeaderAppend, LogConfig, OpenContext, ReadLimits};
    use crate::producer::Origin;

    const DIR: &str = "/t-0";

    /// A log with a few sealed segments, completely synced.
    fn written() -> (MemDisk, Log) {
        let disk = MemDisk::new();
        let files = OpenFiles::new(disk.any(), Budget::default());
        let config = LogConfig { segment_bytes: 1_000, ..LogConfig::default() };
        let opening = OpenContext {
            topic_id: None,
            clean_shutdown: false,
            recovery_point: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            now: TimestampMs(0),
        };
        let (mut log, _) = Log::open(&files, Path::new(DIR), config, opening).expect("a new log");
        for number in 0..20_u8 {
            let mut batch = BatchBuilder::new(BatchOptions::default());
            batch.append(TimestampMs(0), None, Some(&[number; 200]), &[]);
            let batch = batch.build(Offset::ZERO).expect("a batch");
            let origin = Origin::Client { verified: false };
            let append = LeaderAppend { epoch: LeaderEpoch(0), origin, now: TimestampMs(0) };
            log.append_leader(vec![batch], append).expect("the disk has space");
        }
        let flushed = log.unflushed().expect("there is something").run().expect("the disk works");
        log.flushed(flushed);
        (disk, log)
    }

    fn read(log: &Log, from: Offset) -> Bytes {
        let limits = ReadLimits { max_bytes: 500, up_to: log.end_offset(), at_least_one: true };
        log.read(from, limits).expect("within").load().expect("read").concat().into()
    }

    fn inspect(segment: &SegmentSnapshot) -> Result<(), Damage> {
        let mut inspection = segment.inspect()?;
        while inspection.advance(300)? {}
        Ok(())
    }

    #[test]
    fn a_damaged_segment_is_repaired_from_another_replica() {
        let (disk, mut log) = written();
        let (_, other) = written();
        let segments: Vec<_> = log.segment_snapshots().filter(SegmentSnapshot::is_sealed).collect();
        assert!(segments.len() > 2 && segments.iter().all(|segment| inspect(segment).is_ok()));
        let damaged = segments[1].clone();
        disk.corrupt(&Path::new(DIR).join(format!("{:020}.log", damaged.base().get())), 300)
            .expect("the file is there");
        assert!(matches!(inspect(&damaged), Err(Damage::Batch { .. })));

        let mut repair = damaged.repair().expect("the disk has space");
        while !repair.is_complete() {
            repair.add(read(&other, repair.next())).expect("the same batches");
        }
        let swap = repair.finish().expect("the disk works");
        assert!(log.swap_in(&swap).expect("the disk works").is_some());
        assert!(log.segment_snapshots().all(|segment| inspect(&segment).is_ok()));
        for offset in 0..20 {
            assert_eq!(read(&log, Offset(offset)), read(&other, Offset(offset)));
        }
    }

    #[test]
    fn an_inspection_ends_when_its_segment_leaves_the_log() {
        let (_, mut log) = written();
        let first = log.segment_snapshots().next().expect("a segment");
        let mut inspection = first.inspect().expect("it exists");
        assert!(inspection.advance(1).expect("intact"));
        log.truncate_fully_and_start_at(Offset(100), |_| Ok(())).expect("the disk works");
        assert!(!inspection.advance(1).expect("no damage"));
    }

    #[test]
    fn batches_with_the_wrong_offsets_are_rejected() {
        let (_, log) = written();
        let segment = log.segment_snapshots().nth(1).expect("a second segment");
        let mut repair = segment.repair().expect("the disk has space");
        let refused = repair.add(read(&log, Offset::ZERO));
        assert!(matches!(refused, Err(SegmentRepairError::OtherBatches { .. })), "{refused:?}");
        repair.discard();
    }
}
