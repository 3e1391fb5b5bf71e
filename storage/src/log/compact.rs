//! Compaction of a log: collects the input for a pass, and replaces segments with rewritten ones.
//!
//! ```text
//! under the lock   let compaction = log.compaction(last_stable);
//! without it       let dirty_range = compaction.dirty_range(cleaner_point, now, &policy)?;
//!                  compaction.run(dirty_range, now, limits, throttle, |swap| …)?
//! under the lock       log.swap_in(swap)              once for each group of segments
//! ```

use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use protocol::ids::{Offset, ProducerId, TimestampMs};

use super::append::AppendError;
use super::{Log, Removal, Sealed};
use crate::compact::rewrite::Step;
use crate::compact::schedule::{DirtyRange, Policy};
use crate::compact::swap::OldFiles;
use crate::compact::{
    CompactError, CompactionLimits, CompactionPass, LastRecord, SegmentSummary, Swap, ThrottleFn,
};
use crate::disk::{AnyDisk, DirSync, Disk, is_resource_exhausted};
use crate::segment::txn_index::AbortedTransaction;
use crate::segment::{Access, Segment, View, Walk};

/// A log's sealed segments at the time when a pass was planned.
#[derive(Debug)]
pub struct Compaction {
    disk: AnyDisk,
    dir: Arc<Path>,
    sealed: Vec<View>,
    /// The active segment, which may hold markers of earlier transactions.
    active: Arc<Segment>,
    /// The end of the part that may be compacted. Later records may be in open transactions,
    /// unreplicated, unsynced, or needed to restore the state of their producers after a restart.
    up_to: Offset,
    producers: BTreeMap<ProducerId, LastRecord>,
}

impl Log {
    /// Collects the input for a compaction of this log. This is cheap.
    pub fn compaction(&self, last_stable: Offset) -> Compaction {
        let mut producers = BTreeMap::new();
        for (id, state) in self.producers.iter() {
            let last_data_offset = state.last_batch().map(|batch| batch.last_offset);
            producers.insert(id, LastRecord { last_data_offset, epoch: state.epoch });
        }
        // A record may supersede older ones only once no abort, truncation or power cut can remove
        // it.
        let mut up_to = last_stable.min(self.offsets.flushed);
        // A restart derives the state of the producers from the batches after their snapshot.
        if let Some(replay_start) = self.producers.replay_start() {
            up_to = up_to.min(replay_start);
        }
        Compaction {
            disk: self.disk().clone(),
            dir: self.dir.clone(),
            sealed: self.sealed_views(0).collect(),
            active: self.active.segment().clone(),
            up_to,
            producers,
        }
    }

    /// Replaces segments with the rewritten one. Returns `None` without any change if retention or
    /// a truncation has changed the old segments, or no file descriptor is free: the caller must
    /// then end the pass. Blocks for a few directory syncs.
    ///
    /// # Errors
    /// The disk failed in the middle of the swap. The log is fenced, and the swap is completed when
    /// it is next opened.
    pub fn swap_in(&mut self, swap: &Swap) -> Result<Option<Removal>, AppendError> {
        let Some(first) = self.index_of_replaced(swap) else { return Ok(None) };
        if self.is_failed() {
            return Ok(None);
        }
        let sync_dir = match self.prepare_swap() {
            Ok(sync_dir) => sync_dir,
            Err(error) if is_resource_exhausted(&error) => return Ok(None),
            Err(error) => return Err(self.disk_error(error)),
        };
        let replaced = first..first + swap.replaced().len();
        assert!(replaced.end <= self.sealed.len(), "a swap replaces only sealed segments");

        // The new segment has the name of the first old one, so no reader may open these by name.
        for old in self.sealed.range(replaced.clone()) {
            old.segment.retire();
        }
        let disk = self.disk().clone();
        swap.commit(&disk, &sync_dir).map_err(|error| self.disk_error(error))?;
        swap.install(&disk, &sync_dir, OldFiles::Retire).map_err(|error| self.disk_error(error))?;

        // The new segment has no offset or time index yet. The first search that needs one builds
        // it.
        let size = swap.stats().bytes_after;
        let segment = Segment::existing(&self.files, &self.dir, swap.base(), size, 0, 0);
        segment.mark_trimmed(size);
        segment.save_aborted_checksum();
        // The producer snapshot at the base offset is the only old file that stays.
        segment.set_snapshot_bytes(self.sealed[first].segment.snapshot_bytes());
        let freed_bytes = self.sealed.range(replaced.clone()).map(|old| self.space_of(old)).sum();
        self.sealed.drain(replaced);
        self.sealed.insert(first, Sealed { segment, size });
        self.beyond_repair.retain(|range| !swap.replaced().contains(&range.start));
        self.save_manifest();
        let delay = self.config.file_delete_delay();
        Ok(Some(Removal::new(disk, swap.retired_paths(), freed_bytes, delay)))
    }

    /// Performs the steps of a swap that need a file descriptor, so that the others cannot fail for
    /// lack of one. Returns the function that syncs the directory.
    fn prepare_swap(&mut self) -> io::Result<DirSync> {
        // The journal's entries refer to positions in the old segments.
        self.revoke_entries()?;
        self.disk().open_dir(&self.dir)
    }

    /// Returns the index of the first segment that the swap replaces, if those segments are all
    /// present, consecutive and synced.
    fn index_of_replaced(&self, swap: &Swap) -> Option<usize> {
        let first = self.sealed.partition_point(|sealed| sealed.segment.base() < swap.base());
        let sealed_bases = self.sealed.iter().skip(first).map(|sealed| sealed.segment.base());
        let mut bases = sealed_bases.chain([self.active.base()]);
        for replaced in swap.replaced() {
            if bases.next() != Some(*replaced) {
                return None;
            }
        }
        let has_same_end = bases.next() == Some(swap.end());
        let is_synced = swap.end() <= self.offsets.flushed;
        (has_same_end && is_synced).then_some(first)
    }
}

impl Compaction {
    /// Returns the dirty part of the log. `cleaner_point` comes from the checkpoint. This blocks,
    /// as it may read timestamps from segments.
    pub fn dirty_range(
        &self,
        cleaner_point: Offset,
        now: TimestampMs,
        policy: &Policy,
    ) -> io::Result<DirtyRange> {
        let needs_timestamps = policy.lag_ms_min > 0 || policy.lag_ms_max < i64::MAX;
        let summaries = self.summaries(needs_timestamps)?;
        Ok(DirtyRange::of(&summaries, cleaner_point, self.up_to, now, policy))
    }

    /// Runs one pass. This blocks for a long time. `swap_in` is called for each rewritten group,
    /// and calls [`Log::swap_in`] under the log's lock. If `swap_in` or `throttle` returns `Break`,
    /// the pass ends early. Returns the new cleaner point for the checkpoint, or `None` if the
    /// pass ended early.
    pub fn run(
        &self,
        dirty_range: DirtyRange,
        now: TimestampMs,
        limits: CompactionLimits,
        throttle: ThrottleFn<'_>,
        swap_in: impl FnMut(&Swap) -> ControlFlow<()>,
    ) -> Result<Option<Offset>, CompactError> {
        match self.run_to_end(dirty_range, now, limits, throttle, swap_in) {
            Err(CompactError::Stopped) => Ok(None),
            result => result,
        }
    }

    fn run_to_end(
        &self,
        dirty_range: DirtyRange,
        now: TimestampMs,
        limits: CompactionLimits,
        throttle: ThrottleFn<'_>,
        mut swap_in: impl FnMut(&Swap) -> ControlFlow<()>,
    ) -> Result<Option<Offset>, CompactError> {
        let segments = self.summaries(false)?;
        let aborted = self.aborted()?;
        let pass = CompactionPass {
            disk: &self.disk,
            dir: &self.dir,
            segments: &segments,
            dirty_range,
            aborted: &aborted,
            producers: &self.producers,
            now,
            limits,
            throttle,
        };
        let map = pass.read()?;
        let mut rewriter = pass.rewriter(&map);
        while let Some(step) = rewriter.next_group()? {
            let Step::Swap(swap) = step else { continue };
            if swap_in(&swap).is_break() {
                swap.discard(&self.disk)?;
                return Ok(None);
            }
        }
        Ok(Some(map.end()))
    }

    /// Returns the segments' properties for the schedule, with timestamps only if they are needed.
    fn summaries(&self, with_timestamps: bool) -> io::Result<Vec<SegmentSummary>> {
        let mut summaries = Vec::with_capacity(self.sealed.len());
        for view in &self.sealed {
            let (first_timestamp, largest_timestamp) =
                if with_timestamps { Self::timestamps(view)? } else { Default::default() };
            summaries.push(SegmentSummary {
                base: view.segment.base(),
                end: view.end,
                bytes: view.size,
                first_timestamp,
                largest_timestamp,
            });
        }
        Ok(summaries)
    }

    /// Returns the timestamp of a segment's first batch, and its largest one.
    fn timestamps(source: &View) -> io::Result<(TimestampMs, TimestampMs)> {
        let first = Walk::new(&source.segment, 0, source.size, Access::Blocking).next()?;
        let first = first.map_or(TimestampMs::NONE, |first| first.header.max_timestamp);
        let largest = source.largest()?;
        Ok((first, largest.map_or(TimestampMs::NONE, |largest| largest.timestamp)))
    }

    /// Returns the aborted transactions with records in sealed segments. Their markers may be in
    /// the active segment.
    fn aborted(&self) -> Result<Vec<AbortedTransaction>, CompactError> {
        let mut aborted = Vec::new();
        for segment in self.sealed.iter().map(|view| &view.segment).chain([&self.active]) {
            aborted.extend_from_slice(segment.read_aborted()?.entries());
        }
        Ok(aborted)
    }
}
