//! Converts fetched batches to a message set.
//!
//! As in Kafka, headers and control records are dropped, and so are timestamps in format 0.

use bytes::Bytes;

use super::COMPRESSED_COST_MIN;
use super::message::{Format, Message};
use crate::batch::{BatchError, Compression, Record, RecordBatch, Records, batches};
use crate::ids::{Offset, TimestampMs};

/// Limits the work of converting the partitions of one fetch.
#[derive(Debug)]
pub struct Budget {
    /// The maximum uncompressed size of a compressed batch.
    batch_len_max: usize,
    /// The number of uncompressed bytes that may still be decompressed or written.
    left: usize,
}

impl Budget {
    /// Returns a budget that suffices to decompress a batch of this size, and to write as many
    /// bytes again.
    pub const fn for_batches_up_to(batch_len_max: usize) -> Self {
        Self { batch_len_max, left: 2 * batch_len_max }
    }

    const fn spend(&mut self, len: usize) {
        self.left = self.left.saturating_sub(len);
    }

    /// Returns the records of a batch, and subtracts their decompressed size from the budget.
    fn open(&mut self, batch: &RecordBatch) -> Result<Records, BatchError> {
        let records = batch.records_within(self.batch_len_max);
        if batch.header().compression() != Compression::None {
            let len = records.as_ref().map_or(self.batch_len_max, Records::size_in_bytes);
            self.spend(len.max(COMPRESSED_COST_MIN));
        }
        records
    }
}

/// The result of a conversion.
#[derive(Debug)]
pub struct Converted {
    /// The message set. It is empty if the batches have no record for this consumer, for example
    /// only transaction markers.
    pub messages: Vec<u8>,
    /// The number of records in the message set.
    pub count: u64,
    /// The offset after the last batch that was read to its end.
    pub next: Offset,
}

/// Converts the records from offset `from` on. Stops when the message set has reached `bytes_max`,
/// or when `budget` is spent, but converts at least one record unless the budget is zero from the
/// start.
///
/// A damaged batch is an error only if no record precedes it. Otherwise, the consumer's next fetch
/// reports it.
pub fn from_batches(
    stored: Bytes,
    (format, from, bytes_max): (Format, Offset, usize),
    budget: &mut Budget,
) -> Result<Converted, BatchError> {
    let mut set = Conversion { format, from, bytes_max, budget, out: Vec::new(), count: 0 };
    let mut next = from;
    for batch in batches(stored) {
        if set.budget.left == 0 || (!set.out.is_empty() && set.out.len() >= bytes_max) {
            break;
        }
        match batch.and_then(|batch| set.append(&batch)) {
            Ok(Some(end)) => next = end,
            Err(error) if set.out.is_empty() => return Err(error),
            Ok(None) | Err(_) => break,
        }
    }
    Ok(Converted { messages: set.out, count: set.count, next })
}

struct Conversion<'a> {
    format: Format,
    from: Offset,
    bytes_max: usize,
    budget: &'a mut Budget,
    out: Vec<u8>,
    count: u64,
}

impl Conversion<'_> {
    /// Appends the records of a batch. Returns the offset after the batch, or `None` if some
    /// records did not fit.
    fn append(&mut self, batch: &RecordBatch) -> Result<Option<Offset>, BatchError> {
        // The messages get new checksums, so the consumer could not detect damage.
        batch.verify_crc()?;
        let header = batch.header();
        if header.is_control() || header.record_count == 0 {
            return Ok(Some(header.next_offset()));
        }
        let records = self.budget.open(batch)?;
        let is_wrapped = header.compression() != Compression::None;
        let mut inner = Vec::new();
        let mut first = None;
        let mut last = None::<Message<'static>>;
        let mut is_complete = true;
        for record in records.with_headers_max(0) {
            let Record { offset, timestamp, key, value, .. } = record?;
            if offset < self.from {
                continue;
            }
            let base = *first.get_or_insert(offset.get());
            let outer = Message {
                offset: offset.get(),
                format: self.format,
                compression: Compression::None,
                timestamp_type: header.timestamp_type(),
                timestamp: timestamp.max(last.map_or(TimestampMs::NONE, |last| last.timestamp)),
                key: None,
                value: None,
            };
            let is_relative = is_wrapped && self.format == Format::V1;
            let offset = offset.get() - if is_relative { base } else { 0 };
            let key = key.as_deref();
            let value = value.as_deref();
            let message = Message { offset, timestamp, key, value, ..outer };
            let size = message.size_in_bytes();
            let fits =
                self.budget.left > 0 && (is_wrapped || self.out.len() + size <= self.bytes_max);
            if !fits && (last.is_some() || !self.out.is_empty()) {
                is_complete = false;
                break;
            }
            message.write(if is_wrapped { &mut inner } else { &mut self.out });
            self.budget.spend(size);
            self.count += 1;
            last = Some(outer);
        }
        if let Some(last) = last.filter(|_| is_wrapped) {
            self.wrap(header.compression(), last, &inner)?;
        }
        Ok(is_complete.then(|| header.next_offset()))
    }

    /// Appends a wrapper. `last` has the offset of the last inner message, and the highest
    /// timestamp.
    fn wrap(
        &mut self,
        codec: Compression,
        last: Message<'_>,
        inner: &[u8],
    ) -> Result<(), BatchError> {
        // Old clients lack zstd. Kafka returns an error, but every client can read gzip.
        let compression = if codec == Compression::Zstd { Compression::Gzip } else { codec };
        let compressed = self.format.compress(compression, inner)?;
        Message { compression, value: Some(&compressed), ..last }.write(&mut self.out);
        Ok(())
    }
}
