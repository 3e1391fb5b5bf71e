//! Corrects produced batches in the cases where Kafka corrects them rather than rejecting them.

use super::compression::{Compression, CompressionError, recompress};
use super::header::{BatchHeader, TimestampType};
use super::validate::{Rejected, Rules, Summary, check_size, invalid, rejected};
use super::{BatchBuilder, BatchOptions, HEADER_LEN, RecordBatch, patch};
use crate::error::ErrorCode;
use crate::ids::{LeaderEpoch, Offset};

/// Returns the batch to be stored. It has the same bytes if nothing needs to be corrected.
pub(super) fn correct(
    batch: RecordBatch,
    seen: &Summary,
    rules: &Rules,
) -> Result<RecordBatch, Rejected> {
    let mut header = *batch.header();
    let target = rules.compression.unwrap_or((header.compression(), None));
    if !seen.offsets_consecutive {
        let rebuilt = rebuild(&batch, target)?;
        check_size(rebuilt.size_in_bytes(), rules)?;
        return Ok(rebuilt);
    }
    if rules.timestamp_type == TimestampType::CreateTime {
        header.max_timestamp = seen.max_timestamp;
    }
    if target.0 != header.compression() {
        return recompressed(&batch, seen, header, target, rules);
    }
    if header == *batch.header() { Ok(batch) } else { Ok(patch::with_header(&batch, header)) }
}

/// Compresses the records with another codec.
fn recompressed(
    batch: &RecordBatch,
    seen: &Summary,
    mut header: BatchHeader,
    target: (Compression, Option<i32>),
    rules: &Rules,
) -> Result<RecordBatch, Rejected> {
    let capacity = rules.max_batch_size.saturating_sub(HEADER_LEN);
    let compressed = match &seen.walked.decompressed {
        Some(records) => recompress(Compression::None, records, target, capacity),
        None => recompress(header.compression(), &batch.stored_records(), target, capacity),
    };
    let compressed = compressed.map_err(|error| match error {
        CompressionError::TooLarge { .. } => rejected(
            ErrorCode::MessageTooLarge,
            format!(
                "with the topic's compression.type={}, the batch exceeds the {} bytes of its max.message.bytes",
                target.0.name(),
                rules.max_batch_size
            ),
        ),
        error => invalid(error.to_string()),
    })?;
    header.attributes = header.attributes.with_compression(target.0);
    Ok(patch::from_parts(header, compressed.into()))
}

/// The maximum uncompressed size of a batch with wrong offsets, which must be rebuilt in memory. No
/// current client sends such batches.
const REBUILT_LEN_MAX: usize = 64 << 20;

/// The maximum number of headers of a record in such a batch. Decoded, a header of two bytes
/// takes 64.
const REBUILT_HEADERS_MAX: usize = 100_000;

/// Rebuilds the batch with consecutive offsets.
fn rebuild(
    batch: &RecordBatch,
    (compression, compression_level): (Compression, Option<i32>),
) -> Result<RecordBatch, Rejected> {
    let header = batch.header();
    let mut builder = BatchBuilder::new(BatchOptions {
        compression,
        compression_level,
        timestamp_type: TimestampType::CreateTime,
        producer_id: header.producer_id,
        producer_epoch: header.producer_epoch,
        base_sequence: header.base_sequence,
        transactional: header.is_transactional(),
        control: false,
        leader_epoch: LeaderEpoch::NONE,
    });
    let records = batch.records_within(REBUILT_LEN_MAX);
    let records = records.map_err(|error| invalid(error.to_string()))?;
    for record in records.with_headers_max(REBUILT_HEADERS_MAX + 1) {
        let record = record.map_err(|error| invalid(error.to_string()))?;
        if record.headers.len() > REBUILT_HEADERS_MAX {
            let reason = format!(
                "a batch with wrong offsets has a record with over {REBUILT_HEADERS_MAX} headers"
            );
            return Err(rejected(ErrorCode::MessageTooLarge, reason));
        }
        let key = record.key.as_deref();
        let value = record.value.as_deref();
        builder.append(record.timestamp, key, value, &record.headers);
    }
    builder.build(Offset::ZERO).map_err(|error| invalid(error.to_string()))
}
