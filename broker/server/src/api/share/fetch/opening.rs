//! Describes batches to a window, and selects those to send. A batch is opened only for a group with delays, expiry, backoff or key
//! order, and never on a connection's thread.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use config::GroupSettings;
use engine::share::{Acquired, Batch, RecordFacts};
use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, BatchOptions, Preview, Record, RecordBatch};
use protocol::ids::Offset;

use crate::Broker;
use crate::api::meter::Payer;
use crate::logs::reads::{Chunk, OPENED_BYTES_MAX, joined};
use crate::queues::partition::SharePartition;

/// The most that reduced batches, which are not compressed, may add to the records of a partition.
const GROWTH_BYTES_MAX: usize = 1 << 20;

/// The most new records that a window is shown at once. It keeps an entry for each, and a batch can have millions.
const RECORDS_MAX: usize = 20_000;

/// A batch is not reduced if a record has more headers. Decoded, a header of two bytes takes 64.
const HEADERS_MAX: usize = 100_000;

fn offsets(batch: &RecordBatch) -> Range<i64> {
    batch.header().base_offset.get()..batch.header().next_offset().get()
}

/// Describes the batches of a chunk. With `opened`, those that end after its offset get their records.
pub(super) async fn describe(
    broker: &Broker,
    account: &Payer,
    share: &Arc<SharePartition>,
    chunk: &Chunk,
    opened: Option<(i64, Arc<GroupSettings>)>,
) -> Result<Vec<Batch>, ErrorCode> {
    let plain = |batch: &RecordBatch| {
        let header = batch.header();
        let is_aborted = header.is_transactional()
            && chunk.aborted.iter().any(|it| {
                it.producer_id == header.producer_id
                    && (it.first_offset..it.marker_offset).contains(&header.base_offset)
            });
        let is_delivered = !(header.is_control() || is_aborted || header.record_count == 0);
        Batch {
            offsets: offsets(batch),
            is_delivered,
            records: (!is_delivered).then(Vec::new),
            records_from: header.base_offset.get(),
        }
    };
    let described: Vec<_> = chunk.batches.iter().map(plain).collect();
    let Some((from, settings)) =
        opened.filter(|(from, _)| described.last().is_some_and(|last| last.offsets.end > *from))
    else {
        return Ok(described);
    };
    let (batches, source) = (chunk.batches.clone(), Arc::clone(share));
    let open = move || {
        let name = Some(settings.time_header.as_bytes()).filter(|name| !name.is_empty());
        add_records(&batches, described, from, name, |record| facts(&source, &settings, record))
    };
    account.run(&broker.records.decompressions, open).await.map_err(|offset| {
        broker.partitions.read_checks.insist(&share.hosted, Some(offset));
        ErrorCode::KafkaStorageError
    })
}

/// Adds the records from offset `from` on. The descriptions end early if there are too many. Fails with the offset of a damaged batch.
fn add_records(
    batches: &[RecordBatch],
    described: Vec<Batch>,
    from: i64,
    header: Option<&[u8]>,
    facts: impl Fn(Preview<'_>) -> RecordFacts,
) -> Result<Vec<Batch>, Offset> {
    let (mut opened, mut left) = (Vec::new(), RECORDS_MAX);
    for (batch, mut it) in batches.iter().zip(described) {
        if left == 0 {
            break;
        }
        if it.is_delivered && it.offsets.end > from {
            it.records_from = from;
            let (records, end) = (it.records.insert(Vec::new()), &mut it.offsets.end);
            let visit = |record: Preview<'_>| match record.offset.get() {
                offset if offset < from => {}
                offset if records.len() == left => *end = offset.min(*end),
                _ => records.push(facts(record)),
            };
            batch.preview(header, visit).map_err(|_| batch.header().base_offset)?;
            left -= records.len();
        }
        opened.push(it);
    }
    Ok(opened)
}

fn facts(share: &SharePartition, settings: &GroupSettings, record: Preview<'_>) -> RecordFacts {
    let wanted_at =
        record.header.and_then(|value| std::str::from_utf8(value).ok()?.trim().parse().ok());
    share.metrics.malformed_headers.add((record.header.is_some() && wanted_at.is_none()).into());
    let hash = |key| {
        let mut hasher = DefaultHasher::new();
        (share.seed, key).hash(&mut hasher);
        hasher.finish()
    };
    let key = record.key.filter(|_| settings.has_key_order).map(hash);
    RecordFacts { offset: record.offset.get(), timestamp: record.timestamp.get(), wanted_at, key }
}

/// Returns the batches that have acquired records. If `may_rebuild`, a batch of which less than a quarter is acquired is reduced to those
/// records. Otherwise, a batch with a thousand records of one key would be sent a thousand times.
pub(super) async fn select(
    broker: &Broker,
    account: &Payer,
    chunk: Chunk,
    acquired: &[Acquired],
    may_rebuild: bool,
) -> Bytes {
    let (mut selected, mut position) = (Vec::new(), 0);
    for batch in chunk.batches {
        let (Range { start, end }, bytes) =
            (offsets(&batch), position..position + batch.size_in_bytes());
        let later = &acquired[acquired.partition_point(|it| it.offsets.end <= start)..];
        let within = later
            .iter()
            .take_while(|it| it.offsets.start < end)
            .map(|it| it.offsets.start.max(start)..it.offsets.end.min(end));
        let ranges: Vec<_> = within.collect();
        let count: i64 = ranges.iter().map(|range| range.end - range.start).sum();
        let is_sparse = may_rebuild && 4 * count < batch.header().record_count.into();
        position = bytes.end;
        selected.extend((count > 0).then(|| (batch, bytes, is_sparse.then_some(ranges))));
    }
    if selected.iter().all(|(.., sparse)| sparse.is_none()) {
        return match &selected[..] {
            [(_, first, _), .., (_, last, _)]
                if selected.is_sorted_by(|one, next| one.1.end == next.1.start) =>
            {
                chunk.bytes.slice(first.start..last.end)
            }
            _ => joined(selected.into_iter().map(|(batch, ..)| batch.into_bytes()).collect()),
        };
    }
    let len_max = broker.records.unpacking.held_len_max().min(OPENED_BYTES_MAX);
    let rebuild = move || {
        let mut growth_left = GROWTH_BYTES_MAX;
        let reduced = |(batch, _, sparse): (RecordBatch, _, Option<Vec<_>>)| {
            let Some(reduced) = sparse.and_then(|ranges| reduce(&batch, &ranges, len_max)) else {
                return batch;
            };
            let growth = reduced.size_in_bytes().saturating_sub(batch.size_in_bytes());
            if growth > growth_left {
                return batch;
            }
            growth_left -= growth;
            reduced
        };
        joined(selected.into_iter().map(reduced).map(RecordBatch::into_bytes).collect())
    };
    account.run(&broker.records.decompressions, rebuild).await
}

/// Returns a batch with only these records, as compaction would.
fn reduce(batch: &RecordBatch, ranges: &[Range<i64>], len_max: usize) -> Option<RecordBatch> {
    let (header, end) = (batch.header(), ranges.last()?.end);
    let (timestamp_type, leader_epoch) = (header.timestamp_type(), header.partition_leader_epoch);
    let mut reduced =
        BatchBuilder::new(BatchOptions { timestamp_type, leader_epoch, ..BatchOptions::default() });
    for record in batch.records_within(len_max).ok()?.with_headers_max(HEADERS_MAX + 1) {
        let Record { offset, timestamp, key, value, headers } = record.ok()?;
        if headers.len() > HEADERS_MAX {
            return None;
        }
        if offset.get() >= end {
            break;
        } else if ranges[ranges.partition_point(|range| range.end <= offset.get())]
            .contains(&offset.get())
        {
            reduced.append_at(
                (offset.get() - header.base_offset.get()) as i32,
                timestamp,
                key.as_deref(),
                value.as_deref(),
                &headers,
            );
        }
    }
    reduced.build(header.base_offset).ok()
}

#[cfg(test)]
mod tests {
    use protocol::ids::TimestampMs;

    use super::*;

    #[test]
    fn a_window_sees_a_huge_batch_in_parts() {
        let count = RECORDS_MAX as i64 * 3 / 2;
        let mut huge = BatchBuilder::new(BatchOptions::default());
        for _ in 0..count {
            huge.append(TimestampMs(0), None, None, &[]);
        }
        let batches = [huge.build(Offset::ZERO).expect("it has records")];
        let part = |from| {
            let plain =
                Batch { offsets: 0..count, is_delivered: true, records: None, records_from: 0 };
            let facts = |record: Preview<'_>| RecordFacts {
                offset: record.offset.get(),
                timestamp: 0,
                wanted_at: None,
                key: None,
            };
            let opened =
                add_records(&batches, vec![plain], from, None, facts).expect("it is valid");
            let records = opened[0].records.as_ref().expect("it is opened");
            assert_eq!(opened[0].records_from, from);
            (records[0].offset, records.len(), opened[0].offsets.end)
        };
        let middle = RECORDS_MAX as i64;
        assert_eq!(part(0), (0, RECORDS_MAX, middle));
        assert_eq!(part(middle), (middle, RECORDS_MAX / 2, count));
    }
}
