//! Converts the messages in another broker's log to batches with the same offsets.
//!
//! Each wrapper, and each message outside a wrapper, becomes one batch. The batches therefore do
//! not depend on where a fetch began or ended, and all brokers that copy a log get the same ones.

use bytes::Bytes;

use super::message::{Format, Message};
use super::up::{decompress_wrapper, take, unnested};
use super::{COMPRESSED_COST_MIN, DECOMPRESSED_LEN_MAX};
use crate::batch::validate::{Rejected, exceeds_decompression_limit, invalid};
use crate::batch::{
    BatchBuilder, BatchOptions, Compression, LOG_OVERHEAD, RecordBatch, TimestampType,
};
use crate::ids::Offset;

/// Returns the beginning of a fetched record set as batches. If it begins with batches, they are
/// returned unchanged, up to the first message. If it begins with messages, their records from
/// offset `from` on are converted, up to the first batch. Converted batches have no leader epoch.
///
/// The conversion stops once it has decompressed [`DECOMPRESSED_LEN_MAX`] bytes. A damaged message
/// is an error only if no record precedes it. In each case, the next fetch returns the rest.
pub fn fetched_to_batches(fetched: &Bytes, from: Offset) -> Result<Bytes, Rejected> {
    if Format::of_first(fetched).is_none() {
        let mut rest = fetched.clone();
        while RecordBatch::take(&mut rest).is_ok() {}
        let excess = Format::of_first(&rest).map_or(0, |_| rest.len());
        return Ok(fetched.slice(..fetched.len() - excess));
    }
    let mut out = Vec::new();
    let mut decompressed_len = 0;
    let mut rest: &[u8] = fetched;
    while begins_with_whole_message(rest) && decompressed_len < DECOMPRESSED_LEN_MAX {
        match take(&mut rest).and_then(|message| convert(&message, from, &mut out)) {
            Ok(len) => decompressed_len += len,
            Err(error) if out.is_empty() => return Err(error),
            Err(_) => break,
        }
    }
    Ok(out.into())
}

/// Returns whether the first message is complete: a broker truncates a fetch response at the
/// requested size. A negative length counts as complete, so that it is reported as damage.
fn begins_with_whole_message(rest: &[u8]) -> bool {
    let length = rest.get(..LOG_OVERHEAD).and_then(<[u8]>::last_chunk).copied();
    let length = length.and_then(|length| usize::try_from(i32::from_be_bytes(length)).ok());
    Format::of_first(rest).is_some() && LOG_OVERHEAD + length.unwrap_or(0) <= rest.len()
}

/// Appends the batch for a message to `out`. Returns the cost of its decompression, in bytes.
fn convert(outer: &Message<'_>, from: Offset, out: &mut Vec<u8>) -> Result<usize, Rejected> {
    let Message { compression, timestamp_type, .. } = *outer;
    let options = BatchOptions { compression, timestamp_type, ..BatchOptions::default() };
    let mut batch = Batch { builder: BatchBuilder::new(options), from, offsets: None };
    if compression == Compression::None {
        batch.append(outer)?;
        return batch.write(out).map(|()| 0);
    }
    let inner = decompress_wrapper(outer, DECOMPRESSED_LEN_MAX)?;
    let inner = inner.ok_or_else(|| exceeds_decompression_limit(DECOMPRESSED_LEN_MAX))?;
    // Relative offsets need not begin at 0 after compaction, so only the last one relates them to
    // the wrapper's offset.
    let mut shift = 0;
    if outer.format == Format::V1 {
        for_each_inner(&inner, |message| {
            shift = outer.offset.saturating_sub(message.offset);
            Ok(())
        })?;
    }
    for_each_inner(&inner, |message| {
        let timestamp = match timestamp_type {
            TimestampType::CreateTime => message.timestamp,
            TimestampType::LogAppendTime => outer.timestamp,
        };
        batch.append(&Message {
            offset: message.offset.saturating_add(shift),
            timestamp,
            ..message
        })
    })?;
    batch.write(out).map(|()| inner.len().max(COMPRESSED_COST_MIN))
}

fn for_each_inner(
    mut rest: &[u8],
    mut visit: impl FnMut(Message<'_>) -> Result<(), Rejected>,
) -> Result<(), Rejected> {
    loop {
        visit(unnested(take(&mut rest)?)?)?;
        if rest.is_empty() {
            return Ok(());
        }
    }
}

/// A batch whose records keep their offsets.
struct Batch {
    builder: BatchBuilder,
    /// Records before this offset are left out.
    from: Offset,
    /// The first and the last offset so far.
    offsets: Option<(i64, i64)>,
}

impl Batch {
    fn append(&mut self, message: &Message<'_>) -> Result<(), Rejected> {
        let Message { offset, timestamp, key, value, .. } = *message;
        let (first, delta) = match self.offsets {
            None if offset < self.from.get() => return Ok(()),
            None => (offset, 0),
            Some((first, last)) => match i32::try_from(offset.saturating_sub(first)) {
                Ok(delta) if offset > last => (first, delta),
                _ => {
                    let reason =
                        format!("a compressed message has offset {offset} after offset {last}");
                    return Err(invalid(reason));
                }
            },
        };
        self.builder.append_at(delta, timestamp, key, value, &[]);
        self.offsets = Some((first, offset));
        Ok(())
    }

    fn write(self, out: &mut Vec<u8>) -> Result<(), Rejected> {
        if let Some((first, _)) = self.offsets {
            let built = self.builder.build(Offset(first));
            out.extend_from_slice(built.map_err(|error| invalid(error.to_string()))?.bytes());
        }
        Ok(())
    }
}
