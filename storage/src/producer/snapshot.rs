//! A producer snapshot: the file `<end offset>.snapshot`, which saves startup from reading the
//! whole log.
//!
//! This is Kafka's format, version 1, with big-endian numbers:
//!
//! ```text
//! version       i16   1
//! crc           u32   CRC-32C of everything after it
//! count         i32   number of rows
//! row, 46 bytes:
//!   producer id          i64
//!   epoch                i16
//!   last sequence        i32   −1: the epoch has written no record
//!   last offset          i64   −1: the epoch has written no record
//!   offset delta         i32   from the batch's first to its last offset
//!   timestamp            i64   the latest of the batch, or of a marker after it
//!   coordinator epoch    i32   −1: no marker yet
//!   transaction began at i64   −1: none is open
//! ```
//!
//! Kafka writes one row per producer, and so remembers one batch instead of five across a restart:
//! a client that retries an earlier one then gets an out-of-order error. We write a row for each of
//! the last five batches, oldest first. When Kafka reads such a file, a later row replaces an
//! earlier one with the same ID, so Kafka ends up with the row that it would have written itself.
//! Sapwood keeps all rows. (`docs/decisions/kafka-formats.md`)
//!
//! The CRC and the exact length protect the file's integrity. If a snapshot is damaged, nothing is
//! lost: the caller takes the next older one, and reads more of the log.

use std::collections::BTreeSet;

use protocol::crc32c::crc32c;
use protocol::ids::{Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};

use super::{KnownBatch, ProducerState, Producers};

/// The suffix of snapshot files.
pub const SUFFIX: &str = ".snapshot";

const VERSION: i16 = 1;
const CRC_AT: usize = 2;
const COUNT_AT: usize = 6;
const ROWS_AT: usize = 10;
const ROW_LEN: usize = 46;

/// A snapshot to be written by atomic replacement. [`file_name`] derives the file's name from the
/// end offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// The snapshot covers every batch below this offset.
    pub end: Offset,
    /// The file's content.
    pub bytes: Vec<u8>,
}

/// The reason why a snapshot is invalid. The caller takes the next older one, or replays the whole
/// log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CorruptSnapshot {
    /// The file is shorter or longer than its header says.
    #[error("the file has {found} bytes, but its header declares {declared:?} rows")]
    Length {
        /// Its length.
        found: usize,
        /// The number of rows in its header, if there is a header.
        declared: Option<i32>,
    },
    /// A version other than 1.
    #[error("unknown version {0}")]
    Version(i16),
    /// The content has changed since it was written.
    #[error("the file has CRC-32C {stored:08x}, but its content has {computed:08x}")]
    Crc {
        /// The checksum in the file.
        stored: u32,
        /// The checksum of the content.
        computed: u32,
    },
    /// A row has impossible values, although the CRC is correct.
    #[error("row {row} (producer {producer_id}) has invalid values")]
    Row {
        /// The row's number, counted from 0.
        row: usize,
        /// The row's producer.
        producer_id: ProducerId,
    },
    /// Two transactions begin at the same offset, which is impossible.
    #[error("two transactions begin at offset {0}")]
    SharedOffset(Offset),
}

/// Returns the name of the snapshot that covers every batch below `end`.
pub fn file_name(end: Offset) -> String {
    format!("{:020}{SUFFIX}", end.get())
}

/// Returns the snapshots that startup may load for a log from `log_start` to `log_end`, newest
/// first. All others lie outside the log, and must be deleted.
pub fn candidates(snapshots: &[Offset], log_start: Offset, log_end: Offset) -> Vec<Offset> {
    let within = |end: &&Offset| **end > log_start && **end <= log_end;
    let mut found: Vec<_> = snapshots.iter().filter(within).copied().collect();
    found.sort_unstable_by(|a, b| b.cmp(a));
    found
}

/// Returns the snapshots that belong to no segment, and must be deleted. A snapshot taken at a roll
/// belongs to the new segment, and is named after that segment's base offset. Of the other
/// snapshots, only the latest is kept, and only if it lies above every base offset: a clean
/// shutdown wrote it.
pub fn strays(snapshots: &[Offset], segment_bases: &[Offset]) -> Vec<Offset> {
    let bases: BTreeSet<_> = segment_bases.iter().copied().collect();
    let newest = snapshots.iter().max().filter(|newest| bases.last() < Some(newest));
    let stray = |end: &&Offset| !bases.contains(*end) && Some(*end) != newest;
    snapshots.iter().filter(stray).copied().collect()
}

impl Snapshot {
    pub(super) fn of(producers: &Producers) -> Self {
        let mut bytes = Vec::with_capacity(ROWS_AT + ROW_LEN * producers.len());
        bytes.extend(VERSION.to_be_bytes());
        bytes.extend([0; ROWS_AT - CRC_AT]);
        let mut count = 0i32;
        for (id, state) in producers.iter() {
            count += write_rows(&mut bytes, id, state);
        }
        put(&mut bytes, COUNT_AT, count.to_be_bytes());
        let crc = crc32c(bytes.get(COUNT_AT..).unwrap_or_default());
        put(&mut bytes, CRC_AT, crc.to_be_bytes());
        Self { end: producers.end(), bytes }
    }

    /// Parses the file for `end`. Its producers count as last seen at `now`, so that a restart
    /// expires none of them; see [`Producers::forget`].
    ///
    /// # Errors
    /// [`CorruptSnapshot`]: the caller continues without this file.
    pub fn load(end: Offset, bytes: &[u8], now: TimestampMs) -> Result<Producers, CorruptSnapshot> {
        let rows = Row::read_all(bytes)?;
        let mut producers = Producers::new(end);
        for (row, fields) in rows.iter().enumerate() {
            fields
                .check(end)
                .ok_or(CorruptSnapshot::Row { row, producer_id: fields.producer_id })?;
            fields.restore(&mut producers, now);
        }
        let open =
            producers.producers.iter().filter_map(|(id, state)| Some((*id, state.open_since?)));
        for (id, first_offset) in open {
            if !producers.transactions.begin(id, first_offset) {
                return Err(CorruptSnapshot::SharedOffset(first_offset));
            }
        }
        Ok(producers)
    }
}

/// Checks the header and the CRC, and splits the rest into rows.
fn split_rows(bytes: &[u8]) -> Result<&[[u8; ROW_LEN]], CorruptSnapshot> {
    let short = CorruptSnapshot::Length { found: bytes.len(), declared: None };
    let (version, rest) = bytes.split_first_chunk().ok_or(short)?;
    let (crc, checksummed) = rest.split_first_chunk().ok_or(short)?;
    let (count, rows) = checksummed.split_first_chunk().ok_or(short)?;
    let version = i16::from_be_bytes(*version);
    if version != VERSION {
        return Err(CorruptSnapshot::Version(version));
    }
    let stored = u32::from_be_bytes(*crc);
    let computed = crc32c(checksummed);
    if stored != computed {
        return Err(CorruptSnapshot::Crc { stored, computed });
    }
    let declared = i32::from_be_bytes(*count);
    let (rows, rest) = rows.as_chunks();
    if !rest.is_empty() || usize::try_from(declared) != Ok(rows.len()) {
        return Err(CorruptSnapshot::Length { found: bytes.len(), declared: Some(declared) });
    }
    Ok(rows)
}

/// A row: a producer, and at most one of its batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    /// The producer.
    pub producer_id: ProducerId,
    /// Its epoch when the snapshot was taken.
    pub epoch: ProducerEpoch,
    /// The last sequence of the batch; [`Sequence::NONE`] if the epoch has written no record.
    pub last_sequence: Sequence,
    /// The last offset of the batch; −1 if there is none.
    pub last_offset: Offset,
    /// The difference between the batch's last and first offset.
    pub offset_delta: i32,
    /// The latest timestamp of the batch, or of a marker after it.
    pub timestamp: TimestampMs,
    /// The coordinator epoch of the last marker; −1 if there was none.
    pub coordinator_epoch: i32,
    /// The first offset of the open transaction; −1 if none is open.
    pub open_since: Offset,
}

impl Row {
    /// Returns the rows of a file whose length and checksum are correct, without checking their
    /// values.
    pub fn read_all(bytes: &[u8]) -> Result<Vec<Self>, CorruptSnapshot> {
        Ok(split_rows(bytes)?.iter().map(Self::read).collect())
    }

    fn write(&self, into: &mut Vec<u8>) {
        into.extend(self.producer_id.get().to_be_bytes());
        into.extend(self.epoch.get().to_be_bytes());
        into.extend(self.last_sequence.get().to_be_bytes());
        into.extend(self.last_offset.get().to_be_bytes());
        into.extend(self.offset_delta.to_be_bytes());
        into.extend(self.timestamp.get().to_be_bytes());
        into.extend(self.coordinator_epoch.to_be_bytes());
        into.extend(self.open_since.get().to_be_bytes());
    }

    fn read(bytes: &[u8; ROW_LEN]) -> Self {
        let mut rest = bytes.as_slice();
        let row = Self {
            producer_id: ProducerId(i64::from_be_bytes(take(&mut rest))),
            epoch: ProducerEpoch(i16::from_be_bytes(take(&mut rest))),
            last_sequence: Sequence(i32::from_be_bytes(take(&mut rest))),
            last_offset: Offset(i64::from_be_bytes(take(&mut rest))),
            offset_delta: i32::from_be_bytes(take(&mut rest)),
            timestamp: TimestampMs(i64::from_be_bytes(take(&mut rest))),
            coordinator_epoch: i32::from_be_bytes(take(&mut rest)),
            open_since: Offset(i64::from_be_bytes(take(&mut rest))),
        };
        assert!(rest.is_empty(), "the fields of a row fill it");
        row
    }

    /// Returns `Some` if the values are possible in a log up to `end`.
    fn check(&self, end: Offset) -> Option<()> {
        let is_valid = self.producer_id.get() >= 0
            && self.epoch >= ProducerEpoch::NONE
            && self.last_sequence >= Sequence::NONE
            && self.last_offset < end
            && (0..=self.last_offset.get().max(0)).contains(&i64::from(self.offset_delta))
            && self.open_since < end;
        is_valid.then_some(())
    }

    fn restore(&self, producers: &mut Producers, now: TimestampMs) {
        let state = producers.producers.entry(self.producer_id).or_default();
        if state.epoch != self.epoch {
            **state = ProducerState::new(self.epoch);
        }
        state.coordinator_epoch = self.coordinator_epoch;
        state.last_timestamp = self.timestamp;
        state.touched = now;
        state.open_since = (self.open_since >= Offset::ZERO).then_some(self.open_since);
        if self.last_offset >= Offset::ZERO {
            state.restore(KnownBatch {
                last_sequence: self.last_sequence,
                last_offset: self.last_offset,
                offset_delta: self.offset_delta,
                timestamp: self.timestamp,
            });
        }
    }
}

/// Writes a row for each tracked batch of the producer, or a single row if it has no batches.
/// Returns the number of rows.
fn write_rows(into: &mut Vec<u8>, producer_id: ProducerId, state: &ProducerState) -> i32 {
    let mut row = Row {
        producer_id,
        epoch: state.epoch,
        last_sequence: Sequence::NONE,
        last_offset: Offset(-1),
        offset_delta: 0,
        timestamp: state.last_timestamp,
        coordinator_epoch: state.coordinator_epoch,
        open_since: state.open_since.unwrap_or(Offset(-1)),
    };
    let batches = state.batches();
    if batches.is_empty() {
        row.write(into);
        return 1;
    }
    for (at, batch) in batches.iter().enumerate() {
        let newest = at + 1 == batches.len();
        row.last_sequence = batch.last_sequence;
        row.last_offset = batch.last_offset;
        row.offset_delta = batch.offset_delta;
        row.timestamp = if newest { state.last_timestamp } else { batch.timestamp };
        row.write(into);
    }
    i32::try_from(batches.len()).expect("a window is small")
}

fn put<const N: usize>(bytes: &mut [u8], at: usize, value: [u8; N]) {
    let field = bytes.get_mut(at..at + N).expect("the head has been reserved");
    field.copy_from_slice(&value);
}

fn take<const N: usize>(bytes: &mut &[u8]) -> [u8; N] {
    let (field, rest) = bytes.split_first_chunk().expect("a row holds all its fields");
    *bytes = rest;
    *field
}
