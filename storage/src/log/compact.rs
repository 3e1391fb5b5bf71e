//! Compaction of a log: collects the input for a round, and replaces segments with rewritten ones.
//!
//! ```text
//! under the lock      let compaction = log.compaction(last_stable);
//! without it          let dirty_range = compaction.dirty_range(cleaner_point, now, &policy)?;    is a round needed?
//!                     compaction.run(dirty_range, now, rules, throttle, |swap| …)?                  reads and writes
//! under the lock           log.swap_in(swap)                                                  once for each group of segments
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
use crate::disk::{AnyDisk, Disk, is_resource_exhausted};
use crate::segment::txn_index::AbortedTransaction;
use crate::segment::{Access, Segment, View, Walk};

/// A log's sealed segments at the time when a round was planned.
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
        let last_record = |(id, state): (ProducerId, &crate::producer::ProducerState)| {
            let last_data_offset = state.last_batch().map(|batch| batch.last_offset);
            (id, LastRecord { last_data_offset, epoch: state.epoch })
        };
        let durable = last_stable.min(self.offsets.flushed);
        let snapshot = self.producers.replay_start().unwrap_or(durable);
        Compaction {
            disk: self.disk().clone(),
            dir: self.dir.clone(),
            sealed: self.sealed_views(0).collect(),
            active: self.active.segment().clone(),
            up_to: durable.min(snapshot),
            producers: self.producers.iter().map(last_record).collect(),
        }
    }

    /// Replaces segments with the rewritten one. Returns `None` without any change if retention or
    /// a truncation has changed the old segments, or no file descriptor is free: the caller must
    /// then end the round. Blocks for a few directory syncs.
    ///
    /// # Errors
    /// The disk failed in the middle of the swap. The log is fenced, and the swap is completed when
    /// it is next opened.
    pub fn swap_in(&mut self, swap: &Swap) -> Result<Option<Removal>, AppendError> {
        let Some(first) = self.position(swap).filter(|_| !self.is_failed()) else {
            return Ok(None);
        };
        let sync_dir = match self.revoke_entries().and_then(|()| self.disk().open_dir(&self.dir)) {
            Err(error) if is_resource_exhausted(&error) => return Ok(None),
            opened => opened.map_err(|error| self.disk_error(error))?,
        };
        let range = first..first + swap.replaced().len();
        for old in self.sealed.range(range.clone()) {
            old.segment.retire();
        }
        let disk = self.disk().clone();
        let swapped = swap
            .commit(&disk, &sync_dir)
            .and_then(|()| swap.install(&disk, &sync_dir, OldFiles::Retire));
        swapped.map_err(|error| self.disk_error(error))?;
        let size = swap.stats().bytes_after;
        let segment = Segment::existing(&self.files, &self.dir, swap.base(), size, 0, 0);
        segment.mark_trimmed(size);
        segment.save_aborted_checksum();
        segment.set_snapshot_bytes(
            self.sealed.get(first).map_or(0, |old| old.segment.snapshot_bytes()),
        );
        let space = self.sealed.range(range.clone()).map(|old| self.space_of(old)).sum();
        self.sealed.drain(range);
        self.sealed.insert(first, Sealed { segment, size });
        self.beyond_repair.retain(|range| !swap.replaced().contains(&range.start));
        self.save_manifest();
        Ok(Some(Removal::new(disk, swap.retired_paths(), space, self.config.file_delete_delay())))
    }

    /// Returns the position of the segments that the swap replaces, if they are all present,
    /// consecutive and synced.
    fn position(&self, swap: &Swap) -> Option<usize> {
        let first = self.sealed.partition_point(|sealed| sealed.segment.base() < swap.base());
        let bases = self.sealed.iter().skip(first).map(|sealed| sealed.segment.base());
        let mut found = bases.chain(std::iter::once(self.active.base()));
        let same = swap.replaced().iter().all(|base| found.next() == Some(*base));
        let ends = found.next() == Some(swap.end()) && swap.end() <= self.offsets.flushed;
        (same && ends).then_some(first)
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
        let summaries = self.summaries(policy.lag_ms_min > 0 || policy.lag_ms_max < i64::MAX)?;
        Ok(DirtyRange::of(&summaries, cleaner_point, self.up_to, now, policy))
    }

    /// Runs one round. This blocks for a long time. `swap_in` is called for each rewritten group,
    /// and calls [`Log::swap_in`] under the log's lock. If `swap_in` or `throttle` returns `Break`,
    /// the round ends early. Returns the new cleaner point for the checkpoint, or `None` if the
    /// round ended early.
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
        let summaries = |source: &View| {
            let timestamps =
                if with_timestamps { Self::timestamps(source)? } else { Default::default() };
            let (first_timestamp, largest_timestamp) = timestamps;
            let base = source.segment.base();
            let end = source.end;
            let bytes = source.size;
            Ok(SegmentSummary { base, end, bytes, first_timestamp, largest_timestamp })
        };
        self.sealed.iter().map(summaries).collect()
    }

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
