//! Decides which part of a batch compaction keeps: all of it, some records, only the header, or
//! nothing.

use std::collections::BTreeMap;

use bytes::Bytes;
use protocol::batch::compression::{Compression, compress, decompress};
use protocol::batch::{
    BatchError, BatchHeader, HEADER_LEN, LOG_OVERHEAD, RawRecord, RecordBatch, TimestampType,
    header::at,
};
use protocol::control::EndTransactionMarker;
use protocol::crc32c::crc32c;
use protocol::ids::{Offset, ProducerEpoch, ProducerId, TimestampMs};
use protocol::varint;

use super::OffsetMap;
use super::transactions::{MarkerUse, Transactions};
use crate::segment::txn_index::AbortedTransaction;

/// The last batch of a producer in the producer state. Compaction keeps this batch, or at least its
/// header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastRecord {
    /// The last offset of the producer's last data batch in its current epoch; `None` if the epoch
    /// has only a marker.
    pub last_data_offset: Option<Offset>,
    /// The producer's current epoch.
    pub epoch: ProducerEpoch,
}

/// Decides which batches and records to keep, for one pass through the log.
#[derive(Debug)]
pub(super) struct BatchFilter<'a> {
    pub(super) map: &'a OffsetMap,
    pub(super) producers: &'a BTreeMap<ProducerId, LastRecord>,
    pub(super) transactions: Transactions,
    pub(super) now: TimestampMs,
    pub(super) delete_retention_ms: i64,
    pub(super) keeps_expired_from: Offset,
    pub(super) decompressed_bytes_max: usize,
    /// The aborted transactions whose markers are kept in the segment that is being written.
    pub(super) aborted: Vec<AbortedTransaction>,
}

/// The part of a batch that is kept.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Kept {
    Nothing,
    Original,
    Rewritten(Vec<u8>),
}

/// The decisions about a batch as a whole.
struct Decision {
    /// True if none of the batch's records is kept.
    discard: bool,
    /// True if the batch is a marker whose transaction has no records left. The marker is dropped
    /// after `delete.retention.ms`.
    is_obsolete_marker: bool,
    /// True if the batch's header is kept even if all of its records are dropped.
    keeps_header: bool,
}

/// The records of a batch that are kept. A batch can have millions, so each needs only a flag.
#[derive(Default)]
struct Selection {
    /// For each record of the batch, true if it is kept.
    flags: Vec<bool>,
    count: i32,
    /// The size of the kept records, before their timestamps change.
    len: usize,
    has_null_value: bool,
}

impl BatchFilter<'_> {
    /// Decides which part of the log's next batch to keep. `group_end` is the end offset of its
    /// group of segments.
    pub(super) fn batch(
        &mut self,
        batch: &RecordBatch,
        group_end: Offset,
    ) -> Result<Kept, BatchError> {
        let header = batch.header();
        let decision = self.decide(batch, group_end)?;
        if decision.discard {
            return Ok(without_records(header, &decision));
        }
        let records = self.decompressed_records(batch)?;
        let kept = self.select(header, &records)?;
        if kept.count == 0 {
            return Ok(without_records(header, &decision));
        }
        // The first pass that meets a tombstone or an obsolete marker stores the time from which a
        // later pass may drop it (KIP-534).
        let has_tombstone = !header.is_control() && kept.has_null_value;
        let needs_horizon =
            (has_tombstone || decision.is_obsolete_marker) && delete_horizon(header).is_none();
        if !needs_horizon && kept.count == header.record_count {
            return Ok(Kept::Original);
        }
        let mut horizon = None;
        if needs_horizon {
            horizon = Some(TimestampMs(self.now.get().saturating_add(self.delete_retention_ms)));
        }
        Ok(Kept::Rewritten(rewritten(header, records, &kept, horizon)?))
    }

    fn decide(&mut self, batch: &RecordBatch, group_end: Offset) -> Result<Decision, BatchError> {
        let header = batch.header();
        let is_producers_last = self.is_producers_last(header);
        // The last batch of a producer has its last sequence number. The last batch of a group has
        // the segment's end offset, from which recovery completes an interrupted swap.
        let mut decision = Decision {
            discard: false,
            is_obsolete_marker: false,
            keeps_header: is_producers_last || header.next_offset() == group_end,
        };
        if header.is_control() {
            match self.marker_use(batch)? {
                Some(MarkerUse::Obsolete) => {
                    decision.is_obsolete_marker = true;
                    decision.discard = self.has_expired(header) && !is_producers_last;
                }
                Some(MarkerUse::NeededForAbort(transaction)) => self.aborted.push(transaction),
                Some(MarkerUse::Needed) | None => {}
            }
        } else if header.is_transactional() {
            decision.discard =
                self.transactions.is_aborted(header.producer_id, header.last_offset());
        }
        Ok(decision)
    }

    /// Returns `None` for a control batch that does not end a transaction.
    fn marker_use(&mut self, batch: &RecordBatch) -> Result<Option<MarkerUse>, BatchError> {
        let Some(marker) = EndTransactionMarker::of_batch(batch)? else { return Ok(None) };
        let header = batch.header();
        Ok(Some(self.transactions.end(header.producer_id, marker.outcome, header.base_offset)))
    }

    fn is_producers_last(&self, header: &BatchHeader) -> bool {
        let Some(last) = self.producers.get(&header.producer_id) else { return false };
        match last.last_data_offset {
            Some(offset) => header.last_offset() == offset,
            None => header.is_control() && header.producer_epoch == last.epoch,
        }
    }

    /// Returns the uncompressed records. Those that are stored that way are not copied.
    fn decompressed_records(&self, batch: &RecordBatch) -> Result<Bytes, BatchError> {
        match batch.header().compression() {
            Compression::None => Ok(batch.stored_records()),
            codec => Ok(decompress(codec, &batch.stored_records(), self.decompressed_bytes_max)?),
        }
    }

    /// Selects the records of the batch that are kept.
    fn select(&self, header: &BatchHeader, mut records: &[u8]) -> Result<Selection, BatchError> {
        let mut kept = Selection::default();
        for at in 0..header.record_count {
            let before = records.len();
            let record = RawRecord::take(&mut records);
            let record = record.map_err(|problem| BatchError::Record { at, problem })?;
            let is_kept = header.is_control() || self.is_kept(header, &record);
            kept.flags.push(is_kept);
            if is_kept {
                kept.count += 1;
                kept.len += before - records.len();
                kept.has_null_value |= record.value.is_none();
            }
        }
        Ok(kept)
    }

    fn is_kept(&self, header: &BatchHeader, record: &RawRecord<'_>) -> bool {
        let offset = header.base_offset.plus(i64::from(record.offset_delta));
        // The map knows nothing about the records that the pass has not read.
        if offset >= self.map.end() {
            return true;
        }
        let Some(key) = record.key else { return false };
        let is_superseded = self.map.get(key).is_some_and(|latest| offset < latest);
        if is_superseded {
            return false;
        }
        let is_tombstone = record.value.is_none();
        !(is_tombstone && self.has_expired(header))
    }

    /// Returns whether the tombstones or the marker of a batch may be dropped.
    fn has_expired(&self, header: &BatchHeader) -> bool {
        header.last_offset() < self.keeps_expired_from
            && delete_horizon(header).is_some_and(|horizon| horizon <= self.now)
    }
}

/// Returns the time from which the batch's tombstones or its marker may be dropped (KIP-534).
fn delete_horizon(header: &BatchHeader) -> Option<TimestampMs> {
    header.attributes.has_delete_horizon().then_some(header.base_timestamp)
}

/// Returns the part that is kept of a batch whose records are all dropped.
fn without_records(header: &BatchHeader, decision: &Decision) -> Kept {
    if !decision.keeps_header {
        Kept::Nothing
    } else if header.record_count == 0 {
        Kept::Original
    } else {
        Kept::Rewritten(empty(header))
    }
}

/// Returns a batch without records that keeps the offsets and sequence numbers of the original.
fn empty(header: &BatchHeader) -> Vec<u8> {
    let attributes = header.attributes.with_compression(Compression::None);
    serialize(BatchHeader { attributes, record_count: 0, ..*header }, &[])
}

/// Returns the batch with only these records, and sets its delete horizon if `horizon` is given.
fn rewritten(
    header: &BatchHeader,
    decompressed: Bytes,
    kept: &Selection,
    horizon: Option<TimestampMs>,
) -> Result<Vec<u8>, BatchError> {
    debug_assert!(kept.count > 0, "a batch without records is not rewritten here");
    // The horizon takes the place of the base timestamp, so each record's delta must make up for
    // it.
    let base_timestamp = horizon.unwrap_or(header.base_timestamp);
    let timestamp_shift = header.base_timestamp.get().wrapping_sub(base_timestamp.get());
    let mut records = Vec::with_capacity(kept.len);
    let mut largest = None;
    let mut rest: &[u8] = &decompressed;
    for (at, is_kept) in (0..).zip(&kept.flags) {
        let record = RawRecord::take(&mut rest);
        let record = record.map_err(|problem| BatchError::Record { at, problem })?;
        if *is_kept {
            write(&mut records, &record, record.timestamp_delta.wrapping_add(timestamp_shift));
            let timestamp = header.base_timestamp.get().wrapping_add(record.timestamp_delta);
            largest = largest.max(Some(TimestampMs(timestamp)));
        }
    }
    drop(decompressed);
    let largest = match header.timestamp_type() {
        TimestampType::CreateTime => largest,
        TimestampType::LogAppendTime => None,
    };
    let codec = header.compression();
    let compressed = match codec {
        Compression::None => records,
        codec => compress(codec, None, &records)?,
    };
    let header = BatchHeader {
        attributes: header
            .attributes
            .with_delete_horizon(horizon.is_some() || delete_horizon(header).is_some()),
        base_timestamp,
        max_timestamp: largest.unwrap_or(header.max_timestamp),
        record_count: kept.count,
        ..*header
    };
    Ok(serialize(header, &compressed))
}

/// Serializes a batch, and sets its length and CRC.
fn serialize(mut header: BatchHeader, records: &[u8]) -> Vec<u8> {
    let length = records.len() + HEADER_LEN - LOG_OVERHEAD;
    header.batch_length = i32::try_from(length).expect("a batch that fit still fits");
    let mut bytes = header.to_bytes().to_vec();
    bytes.extend_from_slice(records);
    let crc = crc32c(bytes.get(at::ATTRIBUTES..).unwrap_or_default());
    bytes.splice(at::CRC..at::ATTRIBUTES, crc.to_be_bytes());
    bytes
}

/// Writes a record with a new timestamp delta.
fn write(to: &mut Vec<u8>, record: &RawRecord<'_>, timestamp_delta: i64) {
    let start = to.len();
    to.push(record.attributes);
    varint::write_i64(to, timestamp_delta);
    varint::write_i32(to, record.offset_delta);
    for field in [record.key, record.value] {
        let len = field.map_or(-1, |field| i32::try_from(field.len()).expect("it fit before"));
        varint::write_i32(to, len);
        to.extend_from_slice(field.unwrap_or_default());
    }
    varint::write_i32(to, record.header_count);
    to.extend_from_slice(record.headers);
    // The length precedes the record. Moving the record in place avoids a second copy of it.
    let mut length = Vec::new();
    varint::write_i32(&mut length, i32::try_from(to.len() - start).expect("it fit before"));
    to.splice(start..start, length);
}
