//! The batches in which records are read from the log, and written to it.

use bytes::Bytes;
use protocol::batch::{BatchBuilder, BatchError, BatchOptions, Header, Record, RecordBatch};
use protocol::extension::{SchemaCursor, SchemaLogPart};
use protocol::ids::{Offset, TimestampMs};

use crate::catalog::Parsed;
use crate::record::Entry;

/// The header with the principal to which a record is charged.
const OWNER: &str = "sapwood.owner";

/// The facts about the log's leader on which new ids depend. See [`SchemaLogPart`].
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Leadership {
    pub(crate) epoch: i32,
    /// Changes whenever acknowledged records may have been lost.
    pub(crate) losses: i64,
    /// Grows whenever a former leader may have kept a record that was never acknowledged.
    pub(crate) elections: i32,
}

/// A decoded [`SchemaLogPart`].
#[derive(Debug, Default)]
pub(crate) struct DecodedPart {
    pub(crate) restarts: bool,
    pub(crate) next: SchemaCursor,
    pub(crate) is_complete: bool,
    pub(crate) leadership: Leadership,
    pub(crate) records: Vec<Parsed>,
    /// The last offset with a damaged batch, or with a record without a key.
    pub(crate) unreadable: Option<i64>,
    /// True if any offset has no record.
    pub(crate) has_gap: bool,
}

impl DecodedPart {
    /// Decodes the leader's response to a read after a cursor.
    pub(crate) fn decode(after: SchemaCursor, read: &SchemaLogPart) -> Self {
        let SchemaLogPart { restarts, next, is_complete, losses, elections, .. } = *read;
        let leadership = Leadership { epoch: read.leader_epoch, losses, elections };
        let mut part = Self { restarts, next, is_complete, leadership, ..Self::default() };
        let from = if restarts { 0 } else { after.offset };
        let last = next.offset - 1;
        let mut rest = read.batches.clone();
        let mut offsets = 0;
        while !rest.is_empty() {
            let Ok(batch) = RecordBatch::take(&mut rest) else {
                part.record_unreadable(last);
                break;
            };
            let Ok(records) = intact_records(&batch) else {
                part.record_unreadable(batch.header().base_offset.get().min(last).max(from));
                continue;
            };
            for record in records.into_iter().filter(|record| record.offset.get() >= from) {
                offsets += 1;
                if !batch.header().is_control() {
                    part.add(record);
                }
            }
        }
        Self { has_gap: offsets < next.offset - from, ..part }
    }

    fn add(&mut self, record: Record) {
        let Record { offset, key, value, headers, .. } = record;
        let owner = headers.iter().find(|header| header.key == OWNER);
        let owner =
            owner.and_then(|header| Some(String::from_utf8_lossy(header.value.as_ref()?).into()));
        match key {
            Some(key) => self.records.push(Parsed::new(offset.get(), Entry { key, value, owner })),
            None => self.record_unreadable(offset.get()),
        }
    }

    fn record_unreadable(&mut self, offset: i64) {
        self.unreadable = self.unreadable.max(Some(offset));
    }
}

fn intact_records(batch: &RecordBatch) -> Result<Vec<Record>, BatchError> {
    batch.verify_crc()?;
    batch.records()?.collect()
}

/// Encodes the entries of a change as one batch. There must be at least one.
pub(crate) fn batch_of(entries: &[Entry], now: TimestampMs) -> Bytes {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    for Entry { key, value, owner } in entries {
        let owner = owner.as_ref().map(|owner| Header::new(OWNER, Some(owner.to_string())));
        batch.append(now, Some(key), value.as_deref(), owner.as_slice());
    }
    batch.build(Offset::ZERO).expect("a change has a record").into_bytes()
}
