//! Describes batches to a window, and selects those to send. The records of a batch are decoded
//! only for a group with delays, expiry, backoff or key order, if it has gaps, or if it is large
//! and a member takes a small part of it. That happens on a connection's thread only for the small
//! batch of a [read-ahead](crate::queues::read_ahead).

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use config::GroupSettings;
use engine::share::{Acquired, Batch, RecordMetadata};
use protocol::ErrorCode;
use protocol::batch::{Preview, RecordBatch};
use protocol::ids::Offset;

use super::reduction::RecordCursor;
use crate::Broker;
use crate::api::meter::QuotaOwner;
use crate::logs::reads::{Chunk, DECOMPRESSED_BYTES_MAX, joined};
use crate::queues::partition::SharePartition;

/// The most that reduced batches, which are not compressed, may add to the records of a partition.
const GROWTH_BYTES_MAX: usize = 1 << 20;

/// The size up to which sending a whole batch costs less than reducing it, if the next members take
/// the rest.
const WHOLE_BYTES_MAX: usize = 32 << 10;
/// That size for each acquired record.
const WHOLE_BYTES_PER_RECORD_MAX: usize = 4 << 10;

/// The most new records that are passed to a window at once. It keeps an entry for each, and a
/// batch can have millions.
const RECORDS_MAX: usize = 20_000;

fn offsets(batch: &RecordBatch) -> Range<i64> {
    batch.header().base_offset.get()..batch.header().next_offset().get()
}

/// Returns whether compaction has removed some of a batch's records, but not all.
pub(super) fn has_gaps(batch: &RecordBatch) -> bool {
    let offsets = offsets(batch);
    (1..offsets.end - offsets.start).contains(&batch.header().record_count.into())
}

/// Describes the batches of a chunk. With `decoding`, those that end after its offset get their
/// records.
pub(super) async fn describe(
    broker: &Broker,
    quota_owner: &QuotaOwner,
    share: &Arc<SharePartition>,
    chunk: &Chunk,
    decoding: Option<(i64, Arc<GroupSettings>)>,
) -> Result<Vec<Batch>, ErrorCode> {
    let plain = |batch: &RecordBatch| {
        let header = batch.header();
        let is_aborted = header.is_transactional()
            && chunk.aborted.iter().any(|transaction| {
                transaction.producer_id == header.producer_id
                    && (transaction.first_offset..transaction.marker_offset)
                        .contains(&header.base_offset)
            });
        let is_deliverable = !(header.is_control() || is_aborted || header.record_count == 0);
        Batch {
            offsets: offsets(batch),
            is_deliverable,
            records: (!is_deliverable).then(Vec::new),
            records_from: header.base_offset.get(),
        }
    };
    let described: Vec<_> = chunk.batches.iter().map(plain).collect();
    let Some((from, settings)) =
        decoding.filter(|(from, _)| described.last().is_some_and(|last| last.offsets.end > *from))
    else {
        return Ok(described);
    };
    let batches = chunk.batches.clone();
    let source = Arc::clone(share);
    let decode = move || {
        let name = Some(settings.time_header.as_bytes()).filter(|name| !name.is_empty());
        add_records(&batches, described, from, name, |record| {
            record_metadata(&source, &settings, record)
        })
    };
    quota_owner.run(&broker.records.decompressions, decode).await.map_err(|offset| {
        broker.partitions.read_checks.force_inspection(&share.hosted, Some(offset));
        ErrorCode::KafkaStorageError
    })
}

/// Adds the records from offset `from` on. The descriptions end early if there are too many. Fails
/// with the offset of a damaged batch.
fn add_records(
    batches: &[RecordBatch],
    described: Vec<Batch>,
    from: i64,
    header: Option<&[u8]>,
    record_metadata: impl Fn(Preview<'_>) -> RecordMetadata,
) -> Result<Vec<Batch>, Offset> {
    let mut decoded = Vec::new();
    let mut left = RECORDS_MAX;
    for (batch, mut description) in batches.iter().zip(described) {
        if left == 0 {
            break;
        }
        if description.is_deliverable && description.offsets.end > from {
            description.records_from = from;
            let records = description.records.insert(Vec::new());
            let end = &mut description.offsets.end;
            let on_record = |record: Preview<'_>| match record.offset.get() {
                offset if offset < from => {}
                offset if records.len() == left => *end = offset.min(*end),
                _ => records.push(record_metadata(record)),
            };
            batch.preview(header, on_record).map_err(|_| batch.header().base_offset)?;
            left -= records.len();
        }
        decoded.push(description);
    }
    Ok(decoded)
}

fn record_metadata(
    share: &SharePartition,
    settings: &GroupSettings,
    record: Preview<'_>,
) -> RecordMetadata {
    let deliver_at =
        record.header.and_then(|value| std::str::from_utf8(value).ok()?.trim().parse().ok());
    share.metrics.malformed_headers.add((record.header.is_some() && deliver_at.is_none()).into());
    let hash = |key| {
        let mut hasher = DefaultHasher::new();
        (share.seed, key).hash(&mut hasher);
        hasher.finish()
    };
    let key = record.key.filter(|_| settings.has_key_order).map(hash);
    RecordMetadata {
        offset: record.offset.get(),
        timestamp: record.timestamp.get(),
        deliver_at,
        key,
    }
}

/// A batch with acquired records, its position in its chunk, and their offsets if it is sparse.
type SelectedBatch = (RecordBatch, Range<usize>, Option<Vec<Range<i64>>>);

/// The choices of [`select`].
#[derive(Clone, Copy)]
pub(super) struct SelectOptions {
    /// True if the next members may not take the rest of a batch. Small ones are then reduced too.
    pub(super) is_scattered: bool,
    /// True if the records that follow the acquired ones are wanted for a read-ahead.
    pub(super) reads_ahead: bool,
}

/// Returns the batches that have acquired records. If less than a quarter of a batch is acquired,
/// it is reduced to those records. Otherwise, a batch with a thousand records would be sent a
/// thousand times.
///
/// The second result is the batch for a read-ahead, if one is wanted and the last batch is reduced.
pub(super) async fn select(
    broker: &Broker,
    quota_owner: &QuotaOwner,
    chunk: Chunk,
    acquired: &[Acquired],
    options: SelectOptions,
) -> (Bytes, Option<RecordBatch>) {
    let mut selected = Vec::new();
    let mut position = 0;
    for batch in chunk.batches {
        let Range { start, end } = offsets(&batch);
        let bytes = position..position + batch.size_in_bytes();
        let later = &acquired[acquired.partition_point(|range| range.offsets.end <= start)..];
        let within = later
            .iter()
            .take_while(|range| range.offsets.start < end)
            .map(|range| range.offsets.start.max(start)..range.offsets.end.min(end));
        let ranges: Vec<_> = within.collect();
        let count: i64 = ranges.iter().map(|range| range.end - range.start).sum();
        let whole_max = WHOLE_BYTES_MAX.min(count as usize * WHOLE_BYTES_PER_RECORD_MAX);
        let may_reduce = options.is_scattered || bytes.len() > whole_max;
        let is_sparse = may_reduce && 4 * count < batch.header().record_count.into();
        position = bytes.end;
        if count > 0 {
            selected.push((batch, bytes, is_sparse.then_some(ranges)));
        }
    }
    let bytes_of = |is_sparse: bool| -> usize {
        let alike = selected.iter().filter(|(.., sparse)| sparse.is_some() == is_sparse);
        alike.map(|(_, bytes, _)| bytes.len()).sum()
    };
    // An exact fetch usually begins and ends within a batch. These partial batches do not justify a
    // copy of the whole response.
    if bytes_of(true) <= bytes_of(false) {
        let bytes = match &selected[..] {
            [(_, first, _), .., (_, last, _)]
                if selected.is_sorted_by(|one, next| one.1.end == next.1.start) =>
            {
                chunk.bytes.slice(first.start..last.end)
            }
            _ => joined(selected.into_iter().map(|(batch, ..)| batch.into_bytes()).collect()),
        };
        return (bytes, None);
    }
    let len_max = broker.decompression_limits().held_len_max().min(DECOMPRESSED_BYTES_MAX);
    let job = move || rebuild(selected, len_max, options.reads_ahead);
    quota_owner.run(&broker.records.decompressions, job).await
}

/// Reduces the sparse batches, unless they exceed `len_max` bytes when decompressed. Returns the
/// results of [`select`].
fn rebuild(
    selected: Vec<SelectedBatch>,
    len_max: usize,
    reads_ahead: bool,
) -> (Bytes, Option<RecordBatch>) {
    let count = selected.len();
    let mut parts = Vec::new();
    let mut following = None;
    let mut growth_left = GROWTH_BYTES_MAX;
    for (mut batch, _, sparse) in selected {
        if let Some(ranges) = sparse
            && let Some(mut cursor) = RecordCursor::new(&batch, len_max)
            && let Some(reduced) = cursor.reduce(&ranges)
        {
            let growth = reduced.size_in_bytes().saturating_sub(batch.size_in_bytes());
            if growth <= growth_left {
                growth_left -= growth;
                batch = reduced;
            }
            if reads_ahead && parts.len() + 1 == count {
                following = cursor.read_ahead();
            }
        }
        parts.push(batch.into_bytes());
    }
    (joined(parts), following)
}

/// Returns the acquired records of a read-ahead. It is small and not compressed, so this takes less
/// time than a switch to another thread.
pub(super) fn select_from_read_ahead(batch: &RecordBatch, acquired: &[Acquired]) -> Bytes {
    let ranges = Vec::from_iter(acquired.iter().map(|range| range.offsets.clone()));
    let cursor = RecordCursor::new(batch, batch.size_in_bytes());
    let reduced = cursor.and_then(|mut cursor| cursor.reduce(&ranges));
    reduced.unwrap_or_else(|| batch.clone()).into_bytes()
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::TimestampMs;

    use super::*;

    #[test]
    fn a_huge_batch_is_passed_to_the_window_in_parts() {
        let count = RECORDS_MAX as i64 * 3 / 2;
        let mut huge = BatchBuilder::new(BatchOptions::default());
        for _ in 0..count {
            huge.append(TimestampMs(0), None, None, &[]);
        }
        let batches = [huge.build(Offset::ZERO).expect("it has records")];
        let part = |from| {
            let plain =
                Batch { offsets: 0..count, is_deliverable: true, records: None, records_from: 0 };
            let record_metadata = |record: Preview<'_>| RecordMetadata {
                offset: record.offset.get(),
                timestamp: 0,
                deliver_at: None,
                key: None,
            };
            let decoded = add_records(&batches, vec![plain], from, None, record_metadata)
                .expect("it is valid");
            let records = decoded[0].records.as_ref().expect("it is opened");
            assert_eq!(decoded[0].records_from, from);
            (records[0].offset, records.len(), decoded[0].offsets.end)
        };
        let middle = RECORDS_MAX as i64;
        assert_eq!(part(0), (0, RECORDS_MAX, middle));
        assert_eq!(part(middle), (middle, RECORDS_MAX / 2, count));
    }
}
