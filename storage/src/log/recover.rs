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

use protocol::ids::{LeaderEpoch, Offset, TimestampMs};

use super::epoch::{EpochCache, EpochStart};
use super::listing::FoundSegment;
use super::open::Loader;
use super::open_error::OpenError;
use super::scan::{BatchBounds, Scan, ScanEnd};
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
    /// The data that was cut off, unless it was all zeros.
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
    from: u64,
    /// The end of the data.
    size: u64,
    /// The rules for the next batch.
    next: BatchBounds,
    end: ScanEnd,
    /// The position and the rules of the invalid batch, if the end is broken.
    culprit: (u64, BatchBounds),
    /// The start of the first unexplained gap.
    gap: Option<Offset>,
    /// The position and the rules of the last batch, if it follows any gap.
    last_gap: Option<(u64, BatchBounds)>,
    first_timestamp: Option<TimestampMs>,
    indexer: Indexer,
}

impl Loader<'_> {
    pub(super) fn recover(
        &self,
        mut segments: Vec<FoundSegment>,
        epochs: Option<EpochCache>,
    ) -> Result<Recovered, OpenError> {
        let recovery_point = match self.context.clean_shutdown {
            _ if self.scans_all => Offset::ZERO,
            // The shutdown was clean, but the last segment turned out to be suspect.
            true => segments.last().map_or(Offset::ZERO, |last| last.segment.base()),
            false => self.context.recovery_point,
        };
        let before = segments.partition_point(|found| found.segment.base() < recovery_point);
        let first = before.saturating_sub(1);
        let stored = self.known_epochs(&segments, first, epochs)?;
        let mut epochs = Epochs { found: stored.clone(), stored };
        let mut report = Recovery::default();
        let (found, end) =
            self.scan(&mut segments, first, recovery_point, &mut epochs, &mut report)?;
        // The process may have ended between the creation of a segment and the sync of its name.
        self.files.disk().sync_dir(self.dir)?;
        let active = segments.pop().expect("the one that was scanned last").segment;
        let active = Writer::new(active, self.config.limits(), found);
        let sealed = segments.into_iter().map(FoundSegment::into_sealed).collect();
        Ok(Recovered { sealed, active, end, epochs: epochs.found, report })
    }

    /// Scans the segments in order, beginning with the one at `at`, and removes those after a hole.
    /// Returns the state of the last remaining segment, and the log end offset.
    fn scan(
        &self,
        segments: &mut Vec<FoundSegment>,
        mut at: usize,
        recovery_point: Offset,
        epochs: &mut Epochs,
        report: &mut Recovery,
    ) -> Result<(WriterState, Offset), OpenError> {
        let mut epoch = LeaderEpoch::NONE;
        let mut removed_bytes = 0;
        loop {
            let next = segments.get(at + 1);
            let segment = segments.get(at).expect("the last one ends the loop");
            let from = BatchBounds::new(segment.segment.base(), epoch);
            let scanned = self.scan_segment(segment, recovery_point, from, epochs)?;
            report.scanned_bytes += scanned.size - scanned.from;
            let is_newest = next.is_none();
            let continues = next.is_some_and(|next| scanned.is_followed_by(next, segment.len));
            let next_base = next.filter(|_| continues).map(|next| next.segment.base());
            let gap = scanned.gap.or_else(|| self.gap(scanned.next.expected, next_base?));
            // Even in a compacted log, only a later batch or the checkpoint confirms the offset of
            // a batch after a gap.
            let is_confirmed = continues || scanned.next.expected == self.context.recovery_point;
            let unconfirmed = scanned.last_gap.filter(|_| !is_confirmed);
            if let Some(gap) = gap.or(unconfirmed.map(|(_, rules)| rules.expected)) {
                self.mark_suspect(gap, report)?;
            }
            let overlaps =
                |next: &FoundSegment| next.len > 0 && next.segment.base() < scanned.next.expected;
            let culprit = match scanned.end {
                ScanEnd::Broken => Some(scanned.culprit),
                ScanEnd::Clean => unconfirmed.filter(|_| next.is_some_and(overlaps)),
            };
            if let Some(culprit) = culprit
                && self.salvage(segments, at, culprit, report)?
            {
                continue;
            }
            if !is_newest && !continues {
                removed_bytes += remove_segments_after(segments, at)?;
                self.files.disk().sync_dir(self.dir)?;
            }
            let segment = segments.get_mut(at).expect("it was scanned");
            if scanned.end == ScanEnd::Broken {
                removed_bytes += segment.len - scanned.size;
            }
            let BatchBounds { expected: end, epoch: latest, .. } = scanned.next;
            let found = update_files(segment, scanned, is_newest)?;
            if !continues {
                report.truncated =
                    (removed_bytes > 0).then_some(TruncatedTail { at: end, bytes: removed_bytes });
                return Ok((found, end));
            }
            (at, epoch) = (at + 1, latest);
        }
    }

    /// Sets the invalid bytes of a segment aside, unless they are a torn tail. Returns whether the
    /// segment must be scanned again.
    fn salvage(
        &self,
        segments: &mut Vec<FoundSegment>,
        at: usize,
        (position, rules): (u64, BatchBounds),
        report: &mut Recovery,
    ) -> Result<bool, OpenError> {
        let next_base = segments.get(at + 1).map(|next| next.segment.base());
        let found = segments.get_mut(at).expect("it was scanned");
        let from = rules.expected;
        let file = found.segment.log().file()?;
        let was_durable = from < self.durable();
        let Some(damaged) = salvage::find_damage(&file, position, rules, was_durable)? else {
            return Ok(false);
        };
        self.mark_suspect(from, report)?;
        damaged.set_aside(&found.segment, from)?;
        let Some(up_to) = damaged.resumes_at.or(next_base) else { return Ok(false) };
        damaged.remove(found, self.files, self.dir)?;
        if found.len == 0 {
            segments.remove(at).segment.remove()?;
        }
        let from = from.max(self.context.log_start_offset);
        report.lost = report.lost.or((from < up_to).then_some(Lost { from, up_to }));
        Ok(true)
    }

    fn mark_suspect(&self, from: Offset, report: &mut Recovery) -> std::io::Result<()> {
        let from = from.max(self.context.log_start_offset);
        suspect::mark(self.files.disk(), self.dir, &mut report.suspect, from)
    }

    /// Returns the start of the gap between two offsets, unless compaction or a deletion explains
    /// it.
    fn gap(&self, from: Offset, to: Offset) -> Option<Offset> {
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
        from: BatchBounds,
        epochs: &mut Epochs,
    ) -> Result<Scanned, OpenError> {
        let interval = u64::from(self.config.index_interval_bytes);
        let FoundSegment { segment, len } = found;
        let file = segment.log().file()?;
        file.forget_cached(0..u64::MAX)?;
        let (mut indexer, position, from) = begin(segment, *len, recovery_point, from, interval)?;
        epochs.found.truncate_from_end(from.expected);
        let mut previous_end = from.expected;
        let mut scan = Scan::new(file, position, from)?;
        let mut first = None;
        let mut gap = None;
        let mut last_gap = None;
        while let Some(batch) = scan.next()? {
            first.get_or_insert(batch);
            gap = gap.or_else(|| self.gap(previous_end, batch.header.base_offset));
            let before = (batch.position, BatchBounds { expected: previous_end, ..from });
            last_gap = (previous_end < batch.header.base_offset).then_some(before);
            indexer.add(&batch);
            epochs.record_batch(&batch, previous_end);
            previous_end = batch.header.next_offset();
        }
        let size = scan.position();
        let next = scan.bounds();
        let end = scan.end();
        if position > 0 {
            first = Walk::new(segment, 0, size, Access::Blocking).next()?;
        }
        indexer.finish();
        let first_timestamp = first.map(|first| first.header.max_timestamp);
        Ok(Scanned {
            from: position,
            size,
            next,
            end,
            culprit: scan.invalid_batch(),
            gap,
            last_gap,
            first_timestamp,
            indexer,
        })
    }
}

impl Scanned {
    /// Returns whether `next` continues the log after this segment, whose file has `len` bytes.
    fn is_followed_by(&self, next: &FoundSegment, len: u64) -> bool {
        let base = next.segment.base();
        let expected = self.next.expected;
        if self.end == ScanEnd::Broken || base <= expected {
            return self.end == ScanEnd::Clean && base == expected;
        }
        let is_whole = self.size == len && self.size > 0;
        // If the next segment is damaged, its own scan handles that.
        let first = || Walk::new(&next.segment, 0, next.len, Access::Blocking).next();
        let is_empty = || matches!(first(), Ok(None));
        is_whole && !is_empty()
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
    if size < *len && !(is_newest && end == ScanEnd::Clean) {
        file.set_len(size)?;
        *len = size;
    }
    // This is cheap for data that was already synced, since none of it is dirty.
    file.sync()?;
    let found = WriterState {
        size,
        allocated: *len,
        since_entry: indexer.since_entry(),
        largest: indexer.largest,
        last_time_entry: indexer.last_time(),
        first_timestamp,
    };
    segment.install_and_save(indexer)?;
    Ok(found)
}

/// Finds the start of the scan: the last index entry below the recovery point, if it points to the
/// right batch, or else the start of the segment. The time index must reach that entry, because the
/// scan would otherwise miss the timestamps in between.
fn begin(
    segment: &std::sync::Arc<Segment>,
    len: u64,
    recovery_point: Offset,
    from: BatchBounds,
    interval: u64,
) -> Result<(Indexer, u64, BatchBounds), OpenError> {
    let mut indexer = Indexer::new(interval);
    let path = segment.path(FileKind::TimeIndex);
    let mut times: Vec<TimeEntry> =
        read_entries(segment.disk(), &path, segment.base(), usize::MAX, |_| true)?;
    let Some(reach) = times.last().map(|time| time.offset) else { return Ok((indexer, 0, from)) };
    let path = segment.path(FileKind::OffsetIndex);
    let below = |entry: &OffsetEntry| {
        entry.last_offset < recovery_point && entry.last_offset <= reach && entry.position < len
    };
    let offsets = read_entries(segment.disk(), &path, segment.base(), usize::MAX, below)?;
    let Some(entry) = offsets.last().copied() else { return Ok((indexer, 0, from)) };
    let header = match Walk::new(segment, entry.position, len, Access::Blocking).next() {
        Ok(Some(batch)) if batch.header.last_offset() == entry.last_offset => batch.header,
        _ => return Ok((indexer, 0, from)),
    };
    times.retain(|time| time.offset <= entry.last_offset);
    indexer.resume(offsets, times);
    Ok((indexer, entry.position, BatchBounds { expected: header.base_offset, ..from }))
}

impl Epochs {
    /// Notes the epoch of a batch. `previous_end` is the end offset of the previous batch.
    fn record_batch(&mut self, batch: &PositionedHeader, previous_end: Offset) {
        let at = batch.header.base_offset;
        // If the first records of an epoch were compacted away, only the checkpoint file still
        // records its start.
        let is_between = |start: &&EpochStart| {
            (previous_end..at).contains(&start.start_offset)
                && start.epoch <= batch.header.partition_leader_epoch
        };
        for start in self.stored.starts().iter().filter(is_between) {
            self.found.assign(start.epoch, start.start_offset);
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
    let mut bytes = 0;
    while segments.len() > last + 1 {
        let gone = segments.pop().expect("there is one more");
        bytes += gone.len;
        gone.segment.remove()?;
    }
    Ok(bytes)
}
