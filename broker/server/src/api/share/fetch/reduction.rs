//! Copies some records of a batch into new batches, which are not compressed.

use std::ops::Range;

use bytes::Bytes;
use protocol::batch::compression::decompress;
use protocol::batch::{
    BatchBuilder, BatchHeader, BatchOptions, Header, RawRecord, RecordBatch, TimestampType,
};
use protocol::ids::{Offset, TimestampMs};

use crate::queues::read_ahead;

/// A batch is not reduced if a record has more headers. Decoded, a header of two bytes takes 64.
const HEADERS_MAX: i32 = 100_000;

/// Walks once through the records of a batch. Its methods return `None` if they are damaged.
pub(super) struct RecordCursor {
    header: BatchHeader,
    /// The decompressed records that it has not passed yet.
    rest: Bytes,
}

impl RecordCursor {
    /// Returns `None` also if the decompressed records exceed `len_max` bytes.
    pub(super) fn new(batch: &RecordBatch, len_max: usize) -> Option<Self> {
        let header = *batch.header();
        let rest = decompress(header.compression(), &batch.stored_records(), len_max).ok()?;
        Some(Self { header, rest })
    }

    /// Returns a batch with only these records, as compaction would, and stops after the last one.
    /// It skips the others without copying anything.
    pub(super) fn reduce(&mut self, ranges: &[Range<i64>]) -> Option<RecordBatch> {
        let mut wanted = ranges.first()?.start..ranges.last()?.end;
        let mut reduced = self.builder();
        let mut rest = &self.rest[..];
        while !rest.is_empty() && !wanted.is_empty() {
            let record = RawRecord::take(&mut rest).ok()?;
            let offset = self.offset_of(&record);
            if offset >= wanted.end {
                break;
            } else if offset >= wanted.start
                && ranges[ranges.partition_point(|range| range.end <= offset)].contains(&offset)
            {
                self.append(&mut reduced, record.offset_delta, &record)?;
                wanted.start = offset + 1;
            }
        }
        self.rest = self.rest.slice_ref(rest);
        reduced.build(self.header.base_offset).ok()
    }

    /// Returns a batch with as many of the next records as a read-ahead holds, if there are any.
    pub(super) fn read_ahead(self) -> Option<RecordBatch> {
        let mut rest = &self.rest[..];
        // The batch must begin at its first record, and end before a gap. A window would take any
        // missing offset for one that compaction has removed.
        let base_offset = self.offset_of(&RawRecord::take(&mut &*rest).ok()?);
        let mut following = self.builder();
        for offset_delta in 0..read_ahead::RECORDS_MAX as i32 {
            let len_before = rest.len();
            let Ok(record) = RawRecord::take(&mut rest) else { break };
            let size = following.size_in_bytes() + len_before - rest.len();
            let is_next = self.offset_of(&record) == base_offset + i64::from(offset_delta);
            if size > read_ahead::BYTES_MAX || !is_next {
                break;
            }
            self.append(&mut following, offset_delta, &record)?;
        }
        following.build(Offset(base_offset)).ok()
    }

    fn offset_of(&self, record: &RawRecord<'_>) -> i64 {
        self.header.base_offset.get() + i64::from(record.offset_delta)
    }

    fn builder(&self) -> BatchBuilder {
        BatchBuilder::new(BatchOptions {
            timestamp_type: self.header.timestamp_type(),
            leader_epoch: self.header.partition_leader_epoch,
            ..BatchOptions::default()
        })
    }

    fn append(
        &self,
        builder: &mut BatchBuilder,
        offset_delta: i32,
        record: &RawRecord<'_>,
    ) -> Option<()> {
        let header = &self.header;
        let timestamp = match header.timestamp_type() {
            TimestampType::LogAppendTime => header.max_timestamp,
            _ => TimestampMs(header.base_timestamp.get().checked_add(record.timestamp_delta)?),
        };
        let headers = headers_of(record, &self.rest)?;
        builder.append_at(offset_delta, timestamp, record.key, record.value, &headers);
        Some(())
    }
}

/// Returns the headers of a record that lies in `data`, unless there are too many.
fn headers_of(record: &RawRecord<'_>, data: &Bytes) -> Option<Vec<Header>> {
    if record.header_count > HEADERS_MAX {
        return None;
    }
    let shared = |(key, value): (&[u8], Option<&[u8]>)| Header {
        key: data.slice_ref(key),
        value: value.map(|value| data.slice_ref(value)),
    };
    record.headers().map(|header| header.ok().map(shared)).collect()
}
