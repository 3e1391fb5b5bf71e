//! Appends records: a leader assigns their offsets, and a follower keeps those that its leader
//! assigned.
//!
//! The steps are: check, roll, reserve space, write, update the state. Nothing important changes
//! before the write, so a rejected append leaves the log as it was; a full disk is such a
//! rejection. A failed write fences the log (it rejects all further appends), because the file's
//! content is then unknown.

use std::io;

use bytes::Bytes;
use protocol::batch::{BatchError, RecordBatch, Stamp, StampedBatch, TimestampType, batches};
use protocol::ids::{LeaderEpoch, Offset, ProducerId, TimestampMs};

use super::{Log, Sealed, produced};
use crate::disk::is_resource_exhausted;
use crate::producer::{AppendCheck, Origin, ProducedBatch, Rejected};
use crate::segment::Segment;
use crate::segment::txn_index::AbortedTransaction;
use crate::segment::writer::Writer;

/// The parameters of an append on the leader.
#[derive(Clone, Copy, Debug)]
pub struct LeaderAppend {
    /// The leader's epoch.
    pub epoch: LeaderEpoch,
    /// The current time, for LogAppendTime and for the ages of segments and producers.
    pub now: TimestampMs,
    /// The sender of the records, which determines which producer checks apply.
    pub origin: Origin,
}

/// The result of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// The offset of the first record.
    pub base_offset: Offset,
    /// The offset of the last record. An acknowledgement waits until the durable offset or the high
    /// watermark has passed it.
    pub last_offset: Offset,
    /// The timestamp of all records, if the topic uses LogAppendTime.
    pub log_append_time: Option<TimestampMs>,
    /// The log start offset.
    pub log_start_offset: Offset,
    /// True if the log already had these batches at these offsets, so nothing was appended. They
    /// may still be unflushed.
    pub duplicate: bool,
}

/// The result of a follower's append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerAppended {
    /// The new log end offset.
    pub end_offset: Offset,
    /// The number of bytes appended.
    pub bytes: usize,
}

/// The reason why nothing was appended.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// The producer may not append these batches. The client gets the error code.
    #[error(transparent)]
    Producer(#[from] Rejected),
    /// A batch is larger than `max.message.bytes`: MESSAGE_TOO_LARGE.
    #[error("a batch of {size} bytes exceeds the maximum of {max}")]
    MessageTooLarge {
        /// The size of the batch.
        size: usize,
        /// The maximum size.
        max: u32,
    },
    /// All batches together are larger than a segment: RECORD_LIST_TOO_LARGE.
    #[error("batches of {size} bytes exceed the segment size of {max}")]
    RecordListTooLarge {
        /// The total size of the batches.
        size: u64,
        /// `segment.bytes`.
        max: u64,
    },
    /// The leader's batches do not continue this log. The follower fetches again from the right
    /// offset.
    #[error(
        "a batch begins at offset {found} in epoch {epoch}, but the log ends at {end} in epoch {latest}"
    )]
    OutOfOrder {
        /// The batch's base offset.
        found: Offset,
        /// The batch's epoch.
        epoch: LeaderEpoch,
        /// The log end offset.
        end: Offset,
        /// The log's latest epoch.
        latest: LeaderEpoch,
    },
    /// The leader's data arrived damaged. The follower fetches it again.
    #[error(transparent)]
    Corrupt(#[from] BatchError),
    /// The disk is full, a quota is reached, or too many files are open. This is temporary: clients
    /// are told to retry.
    #[error("cannot write at the moment: {0}")]
    NoSpace(#[source] io::Error),
    /// This write failed. The log is fenced, and the log dir must be taken offline.
    #[error("the write failed")]
    Failed(#[source] io::Error),
    /// An earlier write or sync failed.
    #[error("an earlier write or sync of this log failed")]
    Fenced,
}

impl Log {
    /// Appends a producer's batches, either all or none. They must have been validated.
    ///
    /// # Panics
    /// If there are no batches, or the epoch is below that of the latest record: the partition let
    /// a fenced leader write.
    #[expect(clippy::needless_pass_by_value, reason = "the log takes ownership of the batches")]
    pub fn append_leader(
        &mut self,
        batches: Vec<RecordBatch>,
        append: LeaderAppend,
    ) -> Result<Appended, AppendError> {
        assert!(!batches.is_empty(), "an append has a batch");
        assert!(append.epoch >= self.latest_epoch(), "a fenced leader does not append");
        self.refuse_if_failed()?;
        let stamped = self.stamp(&batches, &append);
        self.check_sizes(&stamped)?;
        let produced = produced_by(&batches, &stamped)?;
        if let Some(known) = self.check_producers(&produced, append.origin)? {
            return Ok(known);
        }
        self.write(&stamped, append.now)?;
        self.update_state(&stamped, &produced, append.now);
        let (first, last) = first_and_last_offset(&stamped);
        Ok(Appended {
            base_offset: first,
            last_offset: last,
            log_append_time: self.log_append_time(append.now),
            log_start_offset: self.offsets.start,
            duplicate: false,
        })
    }

    /// Appends batches as the leader stores them. They may begin after the log's end, if the
    /// records in between were compacted away. Only the first batch of an empty log may begin
    /// before the log's end, since the leader's log may start in the middle of that batch. An
    /// incomplete last batch is ignored. If the leader's log is being truncated, a batch may
    /// contain zeros, which the checksum reveals.
    pub fn append_follower(
        &mut self,
        records: Bytes,
        now: TimestampMs,
    ) -> Result<FollowerAppended, AppendError> {
        self.refuse_if_failed()?;
        let mut stamped = Vec::new();
        let mut end = self.offsets.end;
        let mut latest = self.latest_epoch();
        let mut originals = Vec::new();
        for batch in batches(records) {
            let batch = batch?;
            batch.verify_crc()?;
            let header = *batch.header();
            let found = header.base_offset;
            let epoch = header.partition_leader_epoch;
            let spans_start_of_empty_log =
                || stamped.is_empty() && self.size_bytes() == 0 && header.next_offset() > end;
            let follows = found >= end || spans_start_of_empty_log();
            if !follows || epoch < latest {
                return Err(AppendError::OutOfOrder { found, epoch, end, latest });
            }
            end = header.next_offset();
            latest = epoch;
            let unchanged =
                Stamp { base_offset: found, leader_epoch: epoch, log_append_time: None };
            stamped.push(batch.stamped(unchanged));
            originals.push(batch);
        }
        let bytes = stamped.iter().map(StampedBatch::size_in_bytes).sum();
        if !stamped.is_empty() {
            let produced = produced_by(&originals, &stamped)?;
            self.write(&stamped, now)?;
            self.update_state(&stamped, &produced, now);
        }
        Ok(FollowerAppended { end_offset: self.offsets.end, bytes })
    }

    /// Begins a new segment if the active one is older than `segment.ms`. Returns whether it did.
    pub fn roll_if_due(&mut self, now: TimestampMs) -> Result<bool, AppendError> {
        let old = self.active_since.is_some_and(|since| self.config.is_old(since, now));
        Ok(old && self.try_roll()?)
    }

    /// Returns the time before which [`Self::roll_if_due`] does nothing, or `None` if it waits for
    /// a record.
    pub fn next_roll(&self) -> Option<TimestampMs> {
        self.active_since.map(|since| self.config.roll_deadline(since))
    }

    /// Rolls if the disk has space for a new segment, and returns whether it did. Otherwise the
    /// active one stays, and the next check tries again.
    pub fn try_roll(&mut self) -> Result<bool, AppendError> {
        if self.active.size() == 0 || self.is_failed() {
            return Ok(false);
        }
        match self.roll(self.offsets.end) {
            Err(AppendError::NoSpace(_)) => Ok(false),
            rolled => rolled.map(|()| true),
        }
    }

    fn refuse_if_failed(&self) -> Result<(), AppendError> {
        if self.is_failed() { Err(AppendError::Fenced) } else { Ok(()) }
    }

    fn log_append_time(&self, now: TimestampMs) -> Option<TimestampMs> {
        (self.config.timestamp_type == TimestampType::LogAppendTime).then_some(now)
    }

    /// Assigns offsets to the batches.
    fn stamp(&self, batches: &[RecordBatch], append: &LeaderAppend) -> Vec<StampedBatch> {
        let mut base_offset = self.offsets.end;
        let log_append_time = self.log_append_time(append.now);
        let mut all_stamped = Vec::with_capacity(batches.len());
        for batch in batches {
            let stamp = Stamp { base_offset, leader_epoch: append.epoch, log_append_time };
            let stamped = batch.stamped(stamp);
            base_offset = stamped.header.next_offset();
            all_stamped.push(stamped);
        }
        all_stamped
    }

    fn check_sizes(&self, batches: &[StampedBatch]) -> Result<(), AppendError> {
        let batch_bytes_max = self.config.max_message_bytes;
        let mut total_bytes = 0;
        for batch in batches {
            let size = batch.size_in_bytes();
            if size > batch_bytes_max as usize {
                return Err(AppendError::MessageTooLarge { size, max: batch_bytes_max });
            }
            total_bytes += size as u64;
        }
        let segment_bytes = self.config.limits().segment_bytes;
        if total_bytes > segment_bytes {
            return Err(AppendError::RecordListTooLarge { size: total_bytes, max: segment_bytes });
        }
        Ok(())
    }

    /// Returns the result of the original append if these batches are a retry of it.
    fn check_producers(
        &self,
        batches: &[ProducedBatch],
        origin: Origin,
    ) -> Result<Option<Appended>, AppendError> {
        match self.producers.check(batches, origin)? {
            AppendCheck::Append => Ok(None),
            AppendCheck::Duplicate(known) => Ok(Some(Appended {
                base_offset: known.base_offset(),
                last_offset: known.last_offset,
                log_append_time: self.log_append_time(known.timestamp),
                log_start_offset: self.offsets.start,
                duplicate: true,
            })),
        }
    }

    /// Writes the batches to the active segment, or to a new one. The log end offset stays
    /// unchanged until [`Self::update_state`].
    fn write(&mut self, batches: &[StampedBatch], now: TimestampMs) -> Result<(), AppendError> {
        let bytes = batches.iter().map(|batch| batch.size_in_bytes() as u64).sum();
        let (first, last) = first_and_last_offset(batches);
        if self.active.size() > 0 && self.must_roll(bytes, last, batches, now) {
            self.roll(self.offsets.end)?;
        }
        // A follower's batches may begin before the base of an empty segment, or far beyond it.
        if self.active.size() == 0 && !self.active.can_index(first, last) {
            self.rebase_empty_segment(first).map_err(|error| self.space_error(error))?;
        }
        self.active.reserve(bytes).map_err(|error| self.space_error(error))?;
        self.active.append(batches).map_err(|error| self.disk_error(error))
    }

    /// Replaces the empty active segment with one that begins at `base`.
    fn rebase_empty_segment(&mut self, base: Offset) -> io::Result<()> {
        assert_eq!(self.active.size(), 0, "the replaced segment has no records");
        // This counts as a truncation, or a flush in progress would mistake the new segment for a
        // synced one.
        self.begin_truncation()?;
        self.replace_newest(base)?;
        self.unsynced.record_name_change();
        if self.sealed.is_empty() {
            self.offsets.start = self.offsets.start.max(base);
        }
        Ok(())
    }

    fn must_roll(
        &self,
        bytes: u64,
        last: Offset,
        batches: &[StampedBatch],
        now: TimestampMs,
    ) -> bool {
        if !self.active.has_space_for(bytes, last) {
            return true;
        }
        // A segment's age is based on the timestamps of its records, so that records replayed in
        // bulk are divided into segments as if they had arrived at their original times (KIP-32).
        let largest = batches.iter().map(|batch| batch.header.max_timestamp).max();
        match (self.active.first_timestamp(), largest) {
            (Some(first), Some(largest)) if first.get() >= 0 => self.config.is_old(first, largest),
            _ => self.active_since.is_some_and(|since| self.config.is_old(since, now)),
        }
    }

    /// Seals the active segment, and begins the next one at `base`.
    pub(super) fn roll(&mut self, base: Offset) -> Result<(), AppendError> {
        let segment = Segment::new(&self.files, &self.dir, base, 0, 0);
        // Only this step can fail, so a failed roll changes nothing.
        segment.create().map_err(|error| self.space_error(error))?;
        segment.record_nothing_aborted();
        let next = self.active.successor(segment);
        let mut full: Writer = std::mem::replace(&mut self.active, next);
        let file = full.seal();
        let segment = full.segment().clone();
        // The next flush syncs the old segment and the new name, and writes the producer snapshot.
        self.unsynced.sealed.push((segment.clone(), file));
        self.unsynced.record_name_change();
        if let Some(snapshot) = self.producers.snapshot() {
            self.unsynced.snapshot = Some(snapshot);
        }
        if let Some(snapshot) = &self.unsynced.snapshot {
            self.active.segment().set_snapshot_bytes(snapshot.bytes.len() as u64);
        }
        self.sealed.push_back(Sealed { segment, size: full.size() });
        self.active_since = None;
        Ok(())
    }

    /// Converts an I/O error. A lack of space, quota or file descriptors only rejects the append;
    /// any other error fences the log.
    fn space_error(&self, error: io::Error) -> AppendError {
        if is_resource_exhausted(&error) {
            AppendError::NoSpace(error)
        } else {
            self.disk_error(error)
        }
    }

    /// Fences the log after an I/O error, and converts the error.
    pub(super) fn disk_error(&self, error: io::Error) -> AppendError {
        self.fence();
        AppendError::Failed(error)
    }

    /// Updates the log's state after batches were written.
    fn update_state(
        &mut self,
        batches: &[StampedBatch],
        produced: &[ProducedBatch],
        now: TimestampMs,
    ) {
        for batch in batches {
            let header = &batch.header;
            // A follower's log may start within its first batch.
            let epoch_start = header.base_offset.max(self.offsets.start);
            if header.partition_leader_epoch.get() >= 0
                && self.epochs.assign(header.partition_leader_epoch, epoch_start)
            {
                self.unsynced.record_epoch_change();
            }
        }
        for batch in produced.iter().filter(|batch| batch.producer_id != ProducerId::NONE) {
            let completed = self.producers.apply(now, batch);
            if let Some(aborted) = completed.as_ref().and_then(AbortedTransaction::of) {
                self.active.segment().record_aborted(aborted);
            }
        }
        let (_, last_offset) = first_and_last_offset(batches);
        self.offsets.end = last_offset.next();
        self.offsets.check();
        self.producers.advance_end(self.offsets.end);
        self.active_since.get_or_insert(now);
        self.active.segment().record_write(now);
    }
}

/// Returns the first and the last offset of the batches. There must be at least one batch.
fn first_and_last_offset(batches: &[StampedBatch]) -> (Offset, Offset) {
    let first = batches.first().map(|batch| batch.header.base_offset);
    let last = batches.last().map(|batch| batch.header.last_offset());
    first.zip(last).expect("an append has a batch")
}

/// Extracts the producer data from the batches. Most batches have no producer ID, and are not
/// parsed.
fn produced_by(
    batches: &[RecordBatch],
    stamped: &[StampedBatch],
) -> Result<Vec<ProducedBatch>, BatchError> {
    if !batches.iter().any(|batch| batch.header().has_producer_id()) {
        return Ok(Vec::new());
    }
    let mut produced = Vec::with_capacity(batches.len());
    for (batch, stamped) in batches.iter().zip(stamped) {
        if let Some(produced_batch) = produced::of_batch(&stamped.header, batch)? {
            produced.push(produced_batch);
        }
    }
    Ok(produced)
}
