//! Decides whether a broker accepts a produced batch.
//!
//! The checks have the same order and error codes as in Kafka (ProduceRequest, UnifiedLog and
//! LogValidator of 4.3), because clients use the code to decide whether to retry, split the batch,
//! or give up:
//!
//! | problem | code |
//! |---|---|
//! | not exactly one batch, or not in format 2 (Produce 3 and later) | INVALID_RECORD |
//! | zstd before Produce 7 | UNSUPPORTED_COMPRESSION_TYPE |
//! | a base offset other than 0 | INVALID_RECORD |
//! | larger than `max.message.bytes` | MESSAGE_TOO_LARGE |
//! | a wrong CRC, or an invalid header | CORRUPT_MESSAGE |
//! | a record count that does not match the last offset; a control batch; a negative sequence | INVALID_RECORD |
//! | a record without a key on a compacted topic | INVALID_RECORD, per record |
//! | a compressed record larger than `max.decompressed.message.bytes` | INVALID_RECORD, per record |
//! | a timestamp outside the topic's range, or with the type `LogAppendTime` | INVALID_TIMESTAMP, per record |
//!
//! # Reading the records
//!
//! All records are read, even compressed ones, as in Kafka: an invalid record in a batch with a
//! valid CRC would permanently stop every consumer of the partition at that offset.
//! `docs/decisions/validation.md` has measurements. As in Kafka, validation corrects a
//! wrong max timestamp in the header, and wrong offsets within the batch, instead of rejecting the
//! batch.
//!
//! # Differences from Kafka
//!
//! Trailing bytes, unknown attribute bits, unknown codecs, and transactional batches without a
//! producer id are rejected. No client sends them.
//!
//! # Cost
//!
//! A small batch is decompressed once, even if the topic has another codec. A large one is
//! decompressed incrementally, and a second time to compress it again. So memory use depends on the
//! stored size, not on the uncompressed size.
//! [`Rules::decompressed_len_max`] limits the time that this takes.

use bytes::Bytes;

use super::RecordBatch;
use super::compression::{Compression, CompressionError};
use super::correct::correct;
use super::error::BatchError;
use super::header::{BatchHeader, TimestampType};
use super::message_set;
use super::walk::{Step, WalkSummary};
use crate::error::ErrorCode;
use crate::ids::{Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};

/// A topic's rules for produced batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// The version of the Produce request. Old versions do not support zstd (KIP-110).
    pub produce_version: i16,
    /// `max.message.bytes`: the maximum size of a stored batch.
    pub max_batch_size: usize,
    /// True if `cleanup.policy` includes `compact`, so that every record needs a key.
    pub compacted: bool,
    /// `message.timestamp.type`. If the topic uses the broker's time, the records' own timestamps
    /// are ignored.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`: the maximum age of a record's timestamp.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`: how far in the future a record's timestamp may be.
    pub timestamp_after_max_ms: i64,
    /// The broker's current time.
    pub now: TimestampMs,
    /// `compression.type` with its level. `None` stands for `producer`, which keeps the batch's
    /// codec.
    pub compression: Option<(Compression, Option<i32>)>,
    /// `max.decompressed.message.bytes`: the maximum uncompressed size of a record in a compressed
    /// batch. Uncompressed records are only limited by the size of their batch.
    pub max_decompressed_record_size: usize,
    /// The maximum uncompressed size of all records together, which limits the time for validation.
    pub decompressed_len_max: usize,
}

/// A batch that can be appended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Valid {
    /// The batch, without its final offsets and leader epoch. It has the original bytes, unless
    /// something was corrected.
    pub batch: RecordBatch,
    /// The number of bytes that were decompressed or converted for the validation.
    pub decompressed_len: usize,
}

impl Rules {
    /// Returns Kafka's default rules for a topic, at this time and for the latest version of
    /// Produce.
    pub fn at(now: TimestampMs) -> Self {
        Self {
            produce_version: i16::MAX,
            max_batch_size: 1_048_588,
            compacted: false,
            timestamp_type: TimestampType::CreateTime,
            timestamp_before_max_ms: i64::MAX,
            timestamp_after_max_ms: 3_600_000,
            now,
            compression: None,
            max_decompressed_record_size: RecordBatch::DECOMPRESSED_LEN_MAX,
            decompressed_len_max: RecordBatch::DECOMPRESSED_LEN_MAX,
        }
    }
}

/// The reason why a produced batch is rejected, as reported in the response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{code}: {message}")]
pub struct Rejected {
    /// The partition's error.
    pub code: ErrorCode,
    /// The partition's error message (Produce 8, KIP-467).
    pub message: String,
    /// The invalid records, if the problem is in individual ones; at most [`RECORD_ERRORS_MAX`].
    pub record_errors: Vec<RecordError>,
    /// True if the records exceed [`Rules::decompressed_len_max`]. Then nothing else is known about
    /// them.
    pub exceeds_decompression_limit: bool,
}

/// An invalid record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordError {
    /// The index of the record in the batch, from 0.
    pub batch_index: i32,
    /// The problem.
    pub message: String,
}

/// The maximum number of invalid records that a rejection lists. A batch can contain a hundred
/// thousand records.
pub const RECORD_ERRORS_MAX: usize = 100;

/// The message for a record without a key on a compacted topic.
pub const MISSING_KEY: &str = "a compacted topic cannot accept a record without a key";

pub(super) fn rejected(code: ErrorCode, message: impl Into<String>) -> Rejected {
    Rejected {
        code,
        message: message.into(),
        record_errors: Vec::new(),
        exceeds_decompression_limit: false,
    }
}

pub(super) fn invalid(message: impl Into<String>) -> Rejected {
    rejected(ErrorCode::InvalidRecord, message)
}

/// Validates the records of a partition in a Produce request. They must be exactly one batch or,
/// before version 3, a message set.
pub fn produced(records: Bytes, rules: &Rules) -> Result<Valid, Rejected> {
    let (records, converted_len) = if rules.produce_version < message_set::PRODUCE_BATCHES_SINCE {
        message_set::to_batch(records, rules)?
    } else {
        (records, 0)
    };
    let batch = one_batch(records, rules)?;
    check_size(batch.size_in_bytes(), rules)?;
    batch.verify_crc().map_err(|error| rejected(ErrorCode::CorruptMessage, error.to_string()))?;
    check_header(batch.header())?;
    let seen = inspect(&batch, rules)?;
    let decompressed_len = seen.walked.decompressed_len.max(converted_len);
    Ok(Valid { decompressed_len, batch: correct(batch, &seen, rules)? })
}

/// Parses a record set, which must be exactly one batch.
fn one_batch(records: Bytes, rules: &Rules) -> Result<RecordBatch, Rejected> {
    if records.is_empty() {
        return Err(invalid("a produce request must have a record batch for each partition"));
    }
    let batch = RecordBatch::parse(records).map_err(|error| match error {
        BatchError::Truncated { .. } | BatchError::TrailingBytes(_) => invalid(format!(
            "a produce request must have exactly one record batch for each partition: {error}"
        )),
        BatchError::Magic(0 | 1) => invalid(error.to_string()),
        BatchError::UnknownCodec(_) => {
            rejected(ErrorCode::UnsupportedCompressionType, error.to_string())
        }
        error => rejected(ErrorCode::CorruptMessage, error.to_string()),
    })?;
    if batch.header().compression() == Compression::Zstd && rules.produce_version < 7 {
        return Err(rejected(
            ErrorCode::UnsupportedCompressionType,
            "zstd requires a Produce request of version 7 or later",
        ));
    }
    match batch.header().base_offset {
        Offset::ZERO => Ok(batch),
        other => Err(invalid(format!("the base offset must be 0, not {other}"))),
    }
}

pub(super) fn check_size(size: usize, rules: &Rules) -> Result<(), Rejected> {
    let limit = rules.max_batch_size;
    if size > limit {
        Err(rejected(
            ErrorCode::MessageTooLarge,
            format!("the batch has {size} bytes, but max.message.bytes of the topic is {limit}"),
        ))
    } else {
        Ok(())
    }
}

/// Checks the fields of the header.
fn check_header(header: &BatchHeader) -> Result<(), Rejected> {
    let count = i64::from(header.record_count);
    let spanned = i64::from(header.last_offset_delta) + 1;
    if spanned <= 0 {
        return Err(invalid(format!("the batch spans {spanned} offsets")));
    }
    if count <= 0 {
        return Err(invalid(format!("the batch declares {count} records")));
    }
    if count != spanned {
        return Err(invalid(format!(
            "the batch declares {count} records, but spans {spanned} offsets"
        )));
    }
    if header.is_control() {
        return Err(invalid("clients may not write control records"));
    }
    check_producer(header)?;
    if header.attributes.bits() & !ATTRIBUTES_OF_CLIENTS != 0 {
        return Err(invalid(format!("unknown attributes {:#06x}", header.attributes.bits())));
    }
    match header.timestamp_type() {
        TimestampType::CreateTime => Ok(()),
        TimestampType::LogAppendTime => Err(Rejected {
            code: ErrorCode::InvalidTimestamp,
            message: TIMESTAMPS_REJECTED.into(),
            record_errors: vec![RecordError {
                batch_index: 0,
                message: "a producer must not set the timestamp type to LogAppendTime".into(),
            }],
            exceeds_decompression_limit: false,
        }),
    }
}

const TIMESTAMPS_REJECTED: &str =
    "one or more records have been rejected due to invalid timestamps";
/// The codec, timestamp type, transactional and control bits. The last three are checked
/// separately.
const ATTRIBUTES_OF_CLIENTS: i16 = 0x3f;

fn check_producer(header: &BatchHeader) -> Result<(), Rejected> {
    let BatchHeader { producer_id, producer_epoch, base_sequence, .. } = *header;
    if !header.has_producer_id() {
        return if header.is_transactional() || producer_id < ProducerId::NONE {
            Err(invalid(format!("transactional batch with producer id {producer_id}")))
        } else {
            Ok(())
        };
    }
    if base_sequence < Sequence(0) {
        return Err(invalid(format!("invalid sequence {base_sequence} of producer {producer_id}")));
    }
    if producer_epoch < ProducerEpoch(0) {
        return Err(invalid(format!("invalid epoch {producer_epoch} of producer {producer_id}")));
    }
    Ok(())
}

/// The result of reading all records.
pub(super) struct Summary {
    pub(super) max_timestamp: TimestampMs,
    pub(super) offsets_consecutive: bool,
    pub(super) walked: WalkSummary,
}

/// Reads all records and checks them against the rules.
fn inspect(batch: &RecordBatch, rules: &Rules) -> Result<Summary, Rejected> {
    let base = batch.header().base_timestamp;
    let range = TimestampRange::of(rules);
    let mut invalid_records = InvalidRecords::default();
    let mut seen = Summary {
        max_timestamp: TimestampMs::NONE,
        offsets_consecutive: true,
        walked: WalkSummary::default(),
    };
    let walked = batch.walk_and_keep(
        rules.decompressed_len_max,
        #[inline(always)]
        |step| {
            // A timestamp that overflows would stop every reader that calculates it.
            let sum = base.0.checked_add(step.timestamp_delta);
            let timestamp = TimestampMs(sum.unwrap_or(i64::MIN));
            seen.max_timestamp = seen.max_timestamp.max(timestamp);
            seen.offsets_consecutive &= step.offset_delta == step.at;
            if step.decompressed_len > rules.max_decompressed_record_size {
                invalid_records.too_large(step, rules.max_decompressed_record_size);
            } else if rules.compacted && !step.has_key {
                invalid_records.no_key(step);
            } else if sum.is_none() || !range.contains(timestamp) {
                invalid_records.timestamp(step, timestamp, range);
            }
        },
    );
    seen.walked = walked.map_err(|error| match error {
        BatchError::Compression(CompressionError::TooLarge { limit, .. }) => {
            exceeds_decompression_limit(limit)
        }
        error => invalid(error.to_string()),
    })?;
    invalid_records.into_result().map(|()| seen)
}

pub(super) fn exceeds_decompression_limit(limit: usize) -> Rejected {
    let message = format!("the records of the batch decompress to more than {limit} bytes");
    Rejected { exceeds_decompression_limit: true, ..rejected(ErrorCode::MessageTooLarge, message) }
}

/// The timestamps that a topic accepts.
#[derive(Clone, Copy, Debug)]
struct TimestampRange {
    earliest: i64,
    latest: i64,
}

impl TimestampRange {
    fn of(rules: &Rules) -> Self {
        match rules.timestamp_type {
            TimestampType::LogAppendTime => Self { earliest: i64::MIN, latest: i64::MAX },
            TimestampType::CreateTime => Self {
                // Without a limit, a timestamp is never too old.
                earliest: match rules.timestamp_before_max_ms {
                    i64::MAX => i64::MIN,
                    before => rules.now.0.saturating_sub(before),
                },
                latest: rules.now.0.saturating_add(rules.timestamp_after_max_ms),
            },
        }
    }

    #[inline]
    fn contains(self, timestamp: TimestampMs) -> bool {
        (self.earliest..=self.latest).contains(&timestamp.0) || timestamp == TimestampMs::NONE
    }
}

/// The invalid records found so far.
#[derive(Default)]
struct InvalidRecords {
    count: usize,
    any_timestamp: bool,
    listed: Vec<RecordError>,
}

impl InvalidRecords {
    #[cold]
    fn too_large(&mut self, step: Step, limit: usize) {
        self.add(step, || {
            format!(
                "the decompressed record has {} bytes, but max.decompressed.message.bytes of the topic is {limit}",
                step.decompressed_len
            )
        });
    }

    #[cold]
    fn no_key(&mut self, step: Step) {
        self.add(step, || MISSING_KEY.into());
    }

    #[cold]
    fn timestamp(&mut self, step: Step, timestamp: TimestampMs, range: TimestampRange) {
        self.any_timestamp = true;
        let TimestampRange { earliest, latest } = range;
        self.add(step, || {
            format!("timestamp {timestamp} is outside the allowed range {earliest} to {latest}")
        });
    }

    fn add(&mut self, step: Step, message: impl FnOnce() -> String) {
        self.count += 1;
        if self.listed.len() < RECORD_ERRORS_MAX {
            self.listed.push(RecordError { batch_index: step.at, message: message() });
        }
    }

    fn into_result(self) -> Result<(), Rejected> {
        if self.count == 0 {
            return Ok(());
        }
        let (code, message): (_, String) = if self.any_timestamp {
            (ErrorCode::InvalidTimestamp, TIMESTAMPS_REJECTED.into())
        } else {
            (
                ErrorCode::InvalidRecord,
                format!("one or more records have been rejected due to {} errors", self.count),
            )
        };
        Err(Rejected { record_errors: self.listed, ..rejected(code, message) })
    }
}

#[cfg(test)]
#[path = "validate_tests.rs"]
mod tests;
