//! Recovery: determines a log's content after a power cut, a crash, or an unclean shutdown.
//!
//! Everything below the recovery point was durable, so the scan begins at the last indexed batch
//! before that point, in the segment that holds the last record below it. From there on, every
//! batch is checked ([`scan`](super::scan)), and the log is truncated at the first *hole* (a
//! missing or torn batch). No later record was acknowledged, because an acknowledgement also waits
//! for all earlier records. Damage is different: recovery [removes only the damaged
//! bytes](super::salvage), and [keeps the evidence](super::suspect).
//!
//! A gap in the offsets between two segments may be a hole or the result of compaction. The earlier
//! segment's file shows which it is: its unused space is trimmed in the same step that makes the
//! whole segment durable, so if the data fills the file, nothing was lost. If the segment after a
//! gap is empty, the gap has a third cause: that segment is left over from an interrupted attempt
//! to replace the earlier segments.
//!
//! The segments after a hole are removed newest first, so that a crash during the removal leaves a
//! log with the same hole. The remaining data is synced before the log is opened: if only the
//! process crashed, it may exist only in the page cache. Where the disk allows it, the cached pages
//! are dropped before the scan, because a page whose sync failed looks fine in the cache but is not
//! on the disk.

use std::collections::VecDeque;
use std::sync::Arc;

use protocol::ids::{LeaderEpoch, Offset, TimestampMs};

use super::epoch::EpochCache;
use super::listing::FoundSegment;
use super::open::Loader;
use super::open_error::OpenError;
use super::scan::{BatchBounds, Scan, ScanEnd, ScanPoint};
use super::{Sealed, salvage, suspect};
use crate::disk::{Disk, DiskFile};
use crate::segment::index::OffsetEntry;
use crate::segment::name::FileKind;
use crate::segment::sparse::read_entries;
use crate::segment::time_index::TimeEntry;
use crate::segment::writer::{Writer, WriterState};
use crate::segment::{Access, Indexer, PositionedHeader, Segment, Walk};

/// The outcome of opening a log, for the broker to report.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Recovery {
    /// The log end offset.
    pub end_offset: Offset,
    /// The size of the batches that were read and checked; 0 after a clean shutdown.
    pub scanned_bytes: u64,
    /// The data that was truncated, unless it was all zeros.
    pub truncated: Option<TruncatedTail>,
    /// Records that had been durable and are missing. Before the next append, checkpoints that
    /// cover them must be lowered to the log's end, as for
    /// [`Log::truncate_to`](super::Log::truncate_to).
    pub lost: Option<Lost>,
    /// The first offset at which the scan found damage, or a gap that compaction does not explain.
    pub suspect: Option<Offset>,
}

/// A range of lost records: the end of a file, or whole files, are missing from the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lost {
    /// The first lost offset.
    pub from: Offset,
    /// The offset after the last lost one.
    pub up_to: Offset,
}

/// A hole in the log, and the data after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TruncatedTail {
    /// The new log end offset.
    pub at: Offset,
    /// The size of the removed data.
    pub bytes: u64,
}

/// The parts of a recovered log.
#[derive(Debug)]
pub(super) struct Recovered {
    pub(super) sealed: VecDeque<Sealed>,
    pub(super) active: Writer,
    pub(super) end: Offset,
    pub(super) epochs: EpochCache,
    pub(super) report: Recovery,
}

/// The leader epochs of a log during a scan.
struct Epochs {
    /// The epochs in the checkpoint file.
    stored: EpochCache,
    /// The epochs in the batches scanned so far.
    found: EpochCache,
}

/// A segment that has been scanned, but whose files have not been updated yet.
struct Scanned {
    /// The position at which the scan began.
    start_position: u64,
    /// The end of the valid data.
    size: u64,
    /// The bounds for the next batch. `expected` is the end offset of the valid data.
    next: BatchBounds,
    end: ScanEnd,
    /// The start of the invalid batch, if the end is [broken](ScanEnd::Broken).
    invalid_batch: ScanPoint,
    /// The start of the first gap in the offsets that neither compaction nor a deletion explains.
    unexplained_gap: Option<Offset>,
    /// The start of the last batch, if any gap precedes it, even an explained one.
    last_batch_after_gap: Option<ScanPoint>,
    first_timestamp: Option<TimestampMs>,
    indexer: Indexer,
}

impl Loader<'_> {
    /// Scans the log from its recovery point, truncates it at the first hole, and syncs the rest.
    /// `epochs` is the content of the leader epoch checkpoint, if that can be trusted.
    pub(super) fn recover(
        &self,
        mut segments: Vec<FoundSegment>,
        epochs: Option<EpochCache>,
    ) -> Result<Recovered, OpenError> {
        let recovery_point = if self.scans_all {
            Offset::ZERO
        } else if self.context.clean_shutdown {
            // The shutdown was clean, but the last segment turned out to be inconsistent.
            segments.last().map_or(Offset::ZERO, |last| last.segment.base())
        } else {
            self.context.recovery_point
        };
        // The scan begins in the segment with the last record below the recovery point.
        let begun_earlier = segments.partition_point(|found| found.segment.base() < recovery_point);
        let first = begun_earlier.saturating_sub(1);
        let stored = self.known_epochs(&segments, first, epochs)?;
        let mut epochs = Epochs { found: stored.clone(), stored };
        let mut report = Recovery::default();
        let (writer_state, end) =
            self.scan(&mut segments, first, recovery_point, &mut epochs, &mut report)?;
        // This sync has two purposes. A replay of the journal may have revoked the log's id.
        // The process may have ended between the creation of a segment and the sync of its name.
        self.files.disk().sync_dir(self.dir)?;
        let newest = segments.pop().expect("the last scanned segment remains");
        let active = Writer::new(newest.segment, self.config.limits(), writer_state);
        let sealed = segments.into_iter().map(FoundSegment::into_sealed).collect();
        Ok(Recovered { sealed, active, end, epochs: epochs.found, report })
    }

    /// Scans the segments in order, beginning with the index `first`, and removes those after a
    /// hole. Returns the state of the last remaining segment, and the log end offset.
    fn scan(
        &self,
        segments: &mut Vec<FoundSegment>,
        first: usize,
        recovery_point: Offset,
        epochs: &mut Epochs,
        report: &mut Recovery,
    ) -> Result<(WriterState, Offset), OpenError> {
        let mut index = first;
        let mut previous_epoch = LeaderEpoch::NONE;
        let mut removed_bytes = 0;
        loop {
            let current = segments.get(index).expect("the last segment ends the loop");
            let next = segments.get(index + 1);
            let is_newest = next.is_none();
            let bounds = BatchBounds::new(current.segment.base(), previous_epoch);
            let scanned = self.scan_segment(current, recovery_point, bounds, epochs)?;
            report.scanned_bytes += scanned.size - scanned.start_position;
            let successor = next.filter(|next| scanned.is_followed_by(next, current.len));
            let log_continues = successor.is_some();

            // The evidence of a gap must be durable before anything is removed.
            let unconfirmed = self.unconfirmed_batch(&scanned, log_continues);
            if let Some(gap) = self.first_suspect_gap(&scanned, successor, unconfirmed) {
                self.mark_suspect(gap, report)?;
            }

            // Damage, unlike a hole, does not end the log.
            if let Some(invalid) = scanned.batch_to_salvage(unconfirmed, next)
                && self.salvage(segments, index, invalid, report)?
            {
                continue;
            }

            // The later segments are removed first. If this one were truncated first, a crash would
            // hide the hole, and the next recovery would take the gap for the result of compaction.
            if !is_newest && !log_continues {
                removed_bytes += remove_segments_after(segments, index)?;
                self.files.disk().sync_dir(self.dir)?;
            }
            let current = segments.get_mut(index).expect("the scanned segment remains");
            if scanned.end == ScanEnd::Broken {
                removed_bytes += current.len - scanned.size;
            }
            let end = scanned.next.expected;
            previous_epoch = scanned.next.epoch;
            let writer_state = update_files(current, scanned, is_newest)?;
            if !log_continues {
                assert_eq!(segments.len(), index + 1, "no segment follows the end of the log");
                if removed_bytes > 0 {
                    report.truncated = Some(TruncatedTail { at: end, bytes: removed_bytes });
                }
                return Ok((writer_state, end));
            }
            index += 1;
        }
    }

    /// Returns the segment's last batch if it follows a gap, and nothing confirms its offset.
    ///
    /// No checksum covers that offset. Even in a compacted log, only a later batch or the
    /// checkpoint can show that it is right.
    fn unconfirmed_batch(&self, scanned: &Scanned, log_continues: bool) -> Option<ScanPoint> {
        let is_confirmed = log_continues || scanned.next.expected == self.context.recovery_point;
        if is_confirmed { None } else { scanned.last_batch_after_gap }
    }

    /// Returns the start of the first gap that may stand for lost records: within the segment,
    /// before its successor, or before an unconfirmed batch.
    fn first_suspect_gap(
        &self,
        scanned: &Scanned,
        successor: Option<&FoundSegment>,
        unconfirmed: Option<ScanPoint>,
    ) -> Option<Offset> {
        if let Some(gap) = scanned.unexplained_gap {
            return Some(gap);
        }
        if let Some(successor) = successor
            && let Some(gap) = self.unexplained_gap(scanned.next.expected, successor.segment.base())
        {
            return Some(gap);
        }
        unconfirmed.map(|batch| batch.bounds.expected)
    }

    /// Sets the invalid bytes of a segment aside, unless they are a torn write. Returns whether the
    /// segment at this index must be scanned again.
    fn salvage(
        &self,
        segments: &mut Vec<FoundSegment>,
        index: usize,
        invalid: ScanPoint,
        report: &mut Recovery,
    ) -> Result<bool, OpenError> {
        let next_base = segments.get(index + 1).map(|next| next.segment.base());
        let found = segments.get_mut(index).expect("the segment was scanned");
        let damaged_from = invalid.bounds.expected;
        let file = found.segment.log().file()?;
        let was_durable = damaged_from < self.durable();
        let Some(damaged) = salvage::find_damage(&file, invalid, was_durable)? else {
            return Ok(false);
        };
        self.mark_suspect(damaged_from, report)?;
        damaged.set_aside(&found.segment, damaged_from)?;
        // If no batch follows the damage, the caller simply truncates the log.
        let Some(up_to) = damaged.resumes_at.or(next_base) else { return Ok(false) };
        assert!(report.suspect.is_some(), "a log is marked as suspect before it loses records");
        damaged.remove(found, self.files, self.dir)?;
        if found.len == 0 {
            segments.remove(index).segment.remove()?;
        }
        // Records below the log start offset were deleted anyway.
        let from = damaged_from.max(self.context.log_start_offset);
        if report.lost.is_none() && from < up_to {
            report.lost = Some(Lost { from, up_to });
        }
        Ok(true)
    }

    fn mark_suspect(&self, from: Offset, report: &mut Recovery) -> std::io::Result<()> {
        let from = from.max(self.context.log_start_offset);
        suspect::mark(self.files.disk(), self.dir, &mut report.suspect, from)
    }

    /// Returns the start of the gap between two offsets, unless compaction or a deletion explains
    /// it.
    fn unexplained_gap(&self, from: Offset, to: Offset) -> Option<Offset> {
        (!self.config.compact && from.max(self.context.log_start_offset) < to).then_some(from)
    }

    /// Returns the epochs that are known before the scan. Without the checkpoint file, they are
    /// read from the batch headers.
    fn known_epochs(
        &self,
        segments: &[FoundSegment],
        first: usize,
        epochs: Option<EpochCache>,
    ) -> Result<EpochCache, OpenError> {
        if let Some(epochs) = epochs {
            return Ok(epochs);
        }
        let mut epochs = EpochCache::default();
        for found in segments.iter().take(first + 1) {
            let mut walk = Walk::new(&found.segment, 0, found.len, Access::Blocking);
            // Any damage here is in the last of these segments, and the scan handles it.
            while let Ok(Some(batch)) = walk.next() {
                record_epoch(&mut epochs, &batch);
            }
        }
        Ok(epochs)
    }

    /// Scans a segment from the last indexed batch before the recovery point.
    fn scan_segment(
        &self,
        found: &FoundSegment,
        recovery_point: Offset,
        first_bounds: BatchBounds,
        epochs: &mut Epochs,
    ) -> Result<Scanned, OpenError> {
        let interval = u64::from(self.config.index_interval_bytes);
        let FoundSegment { segment, len } = found;
        let file = segment.log().file()?;
        // A page whose sync has failed looks intact in the cache, but is not on the disk.
        file.forget_cached(0..u64::MAX)?;
        let (mut indexer, start) =
            find_scan_start(segment, *len, recovery_point, first_bounds, interval)?;
        // From here on, the batches determine the epochs.
        epochs.found.truncate_from_end(start.bounds.expected);
        let mut previous_end = start.bounds.expected;
        let mut scan = Scan::new(file, start.position, start.bounds)?;
        let mut first = None;
        let mut unexplained_gap = None;
        let mut last_batch_after_gap = None;
        while let Some(batch) = scan.next()? {
            let base_offset = batch.header.base_offset;
            if first.is_none() {
                first = Some(batch);
            }
            if unexplained_gap.is_none() {
                unexplained_gap = self.unexplained_gap(previous_end, base_offset);
            }
            last_batch_after_gap = if previous_end < base_offset {
                let bounds = BatchBounds { expected: previous_end, ..start.bounds };
                Some(ScanPoint { position: batch.position, bounds })
            } else {
                None
            };
            indexer.add(&batch);
            epochs.record_batch(&batch, previous_end);
            previous_end = batch.header.next_offset();
        }
        let size = scan.position();
        let next = scan.bounds();
        let end = scan.end();
        // The scan has skipped the segment's first batch, whose timestamp determines the next roll.
        if start.position > 0 {
            first = Walk::new(segment, 0, size, Access::Blocking).next()?;
        }
        indexer.finish();
        let first_timestamp = first.map(|first| first.header.max_timestamp);
        Ok(Scanned {
            start_position: start.position,
            size,
            next,
            end,
            invalid_batch: scan.invalid_batch(),
            unexplained_gap,
            last_batch_after_gap,
            first_timestamp,
            indexer,
        })
    }
}

impl Scanned {
    /// Returns whether `next` continues the log after this segment, whose file has `len` bytes.
    fn is_followed_by(&self, next: &FoundSegment, len: u64) -> bool {
        if self.end == ScanEnd::Broken {
            return false;
        }
        let next_base = next.segment.base();
        if next_base <= self.next.expected {
            return next_base == self.next.expected;
        }
        // The offsets have a gap. Unused space in this file shows that its last records may be
        // lost.
        let fills_its_file = self.size == len && self.size > 0;
        if !fills_its_file {
            return false;
        }
        // An empty segment after a gap is left over from an interrupted truncation. If the next
        // segment is damaged, its own scan handles that.
        let first_batch = Walk::new(&next.segment, 0, next.len, Access::Blocking).next();
        !matches!(first_batch, Ok(None))
    }

    /// Returns the batch that may be damaged: the one that has broken the scan, or an unconfirmed
    /// one whose offsets overlap those of the next segment.
    fn batch_to_salvage(
        &self,
        unconfirmed: Option<ScanPoint>,
        next: Option<&FoundSegment>,
    ) -> Option<ScanPoint> {
        if self.end == ScanEnd::Broken {
            return Some(self.invalid_batch);
        }
        let overlaps_next =
            next.is_some_and(|next| next.len > 0 && next.segment.base() < self.next.expected);
        if overlaps_next { unconfirmed } else { None }
    }
}

/// Durably updates the file and the indexes of a scanned segment. In the newest segment, zeros
/// after the data are space for appends.
fn update_files(
    found: &mut FoundSegment,
    scanned: Scanned,
    is_newest: bool,
) -> Result<WriterState, OpenError> {
    let FoundSegment { segment, len } = found;
    let Scanned { size, end, first_timestamp, indexer, .. } = scanned;
    let file = segment.log().file()?;
    let keeps_unused_space = is_newest && end == ScanEnd::Clean;
    if size < *len && !keeps_unused_space {
        file.set_len(size)?;
        *len = size;
    }
    // This is cheap for data that was already synced, since none of it is dirty.
    file.sync()?;
    let writer_state = WriterState {
        size,
        allocated: *len,
        since_entry: indexer.since_entry(),
        largest: indexer.largest,
        last_time_entry: indexer.last_time(),
        first_timestamp,
    };
    segment.install_and_save(indexer)?;
    Ok(writer_state)
}

/// Finds the start of the scan: the last index entry below the recovery point, if it points to the
/// right batch, or else the start of the segment. The time index must reach that entry, because the
/// scan would otherwise miss the timestamps in between.
///
/// Also returns an indexer with the entries up to there.
fn find_scan_start(
    segment: &Arc<Segment>,
    len: u64,
    recovery_point: Offset,
    first_bounds: BatchBounds,
    interval: u64,
) -> Result<(Indexer, ScanPoint), OpenError> {
    let segment_start = ScanPoint { position: 0, bounds: first_bounds };
    let mut indexer = Indexer::new(interval);

    let path = segment.path(FileKind::TimeIndex);
    let mut times: Vec<TimeEntry> =
        read_entries(segment.disk(), &path, segment.base(), usize::MAX, |_| true)?;
    let Some(last_time) = times.last().copied() else { return Ok((indexer, segment_start)) };

    let path = segment.path(FileKind::OffsetIndex);
    let is_usable = |entry: &OffsetEntry| {
        entry.last_offset < recovery_point
            && entry.last_offset <= last_time.offset
            && entry.position < len
    };
    let offsets = read_entries(segment.disk(), &path, segment.base(), usize::MAX, is_usable)?;
    let Some(entry) = offsets.last().copied() else { return Ok((indexer, segment_start)) };

    // Indexes are not synced, so the entry counts only if it matches its batch.
    let header = match Walk::new(segment, entry.position, len, Access::Blocking).next() {
        Ok(Some(batch)) if batch.header.last_offset() == entry.last_offset => batch.header,
        _ => return Ok((indexer, segment_start)),
    };
    times.retain(|time| time.offset <= entry.last_offset);
    indexer.resume(offsets, times);
    let bounds = BatchBounds { expected: header.base_offset, ..first_bounds };
    Ok((indexer, ScanPoint { position: entry.position, bounds }))
}

impl Epochs {
    /// Records the epoch of a batch. `previous_end` is the end offset of the previous batch.
    fn record_batch(&mut self, batch: &PositionedHeader, previous_end: Offset) {
        let gap = previous_end..batch.header.base_offset;
        // If the first records of an epoch were compacted away, only the checkpoint file still
        // records its start.
        for start in self.stored.starts() {
            if gap.contains(&start.start_offset)
                && start.epoch <= batch.header.partition_leader_epoch
            {
                self.found.assign(start.epoch, start.start_offset);
            }
        }
        record_epoch(&mut self.found, batch);
    }
}

fn record_epoch(epochs: &mut EpochCache, batch: &PositionedHeader) {
    if batch.header.partition_leader_epoch.get() >= 0 {
        epochs.assign(batch.header.partition_leader_epoch, batch.header.base_offset);
    }
}

/// Removes the segments after the last one to keep, newest first. Returns their total size.
fn remove_segments_after(segments: &mut Vec<FoundSegment>, last: usize) -> Result<u64, OpenError> {
    assert!(last < segments.len(), "a log keeps at least one segment");
    let mut bytes = 0;
    while segments.len() > last + 1 {
        let newest = segments.pop().expect("the list is not empty");
        bytes += newest.len;
        newest.segment.remove()?;
    }
    Ok(bytes)
}
