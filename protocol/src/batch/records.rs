//! Reads the records of a batch lazily and without copying.
//!
//! ```text
//! length          varint     bytes after this field
//! attributes      1 byte     unused
//! timestamp delta varlong    from the batch's base timestamp
//! offset delta    varint     from the batch's base offset
//! key             varint + bytes, −1: null
//! value           varint + bytes, −1: null (a tombstone, on a compacted topic)
//! headers         varint count, each: varint + key, varint + value (−1: null)
//! ```
//!
//! [`RawRecord`] has borrowed slices, and is the type that parses this format. [`Record`] is the
//! public type: its keys and values are [`Bytes`] that share the memory of the batch, or of its
//! decompressed records.

use bytes::Bytes;

use super::error::{BatchError, RecordProblem};
use super::header::{BatchHeader, TimestampType};
use crate::ids::{Offset, TimestampMs};
use crate::varint::{self, VarintError};

/// A record of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The position in the partition.
    pub offset: Offset,
    /// The producer's time, or the append time of the batch if the topic uses that.
    pub timestamp: TimestampMs,
    /// The key, which determines the partition, and which compaction uses.
    pub key: Option<Bytes>,
    /// The payload. On a compacted topic, `None` is a tombstone.
    pub value: Option<Bytes>,
    /// The headers in the producer's order. Keys can repeat.
    pub headers: Vec<Header>,
}

/// A header of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Header {
    /// The name. By convention, it is UTF-8 text, but this is never checked.
    pub key: Bytes,
    /// The value.
    pub value: Option<Bytes>,
}

impl Header {
    /// Creates a header.
    pub fn new(key: impl Into<Bytes>, value: Option<impl Into<Bytes>>) -> Self {
        Self { key: key.into(), value: value.map(Into::into) }
    }
}

/// A record as slices of the batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RawRecord<'a> {
    /// Unused bits, which are currently zero.
    pub attributes: u8,
    /// The timestamp relative to the batch's base timestamp.
    pub timestamp_delta: i64,
    /// The offset relative to the batch's base offset.
    pub offset_delta: i32,
    /// The key, or null.
    pub key: Option<&'a [u8]>,
    /// The value, or null.
    pub value: Option<&'a [u8]>,
    /// The number of headers.
    pub header_count: i32,
    /// The encoded headers. [`RawRecord::take`] does not check them.
    pub headers: &'a [u8],
}

impl<'a> RawRecord<'a> {
    /// Takes a record from the front of `bytes`. Does not check its headers.
    // Always inline it, together with its callees: a call would return eleven words through memory
    // for each record.
    #[inline(always)]
    pub fn take(bytes: &mut &'a [u8]) -> Result<Self, RecordProblem> {
        let mut rest = *bytes;
        let len =
            usize::try_from(varint::read_i32(&mut rest)?).map_err(|_| RecordProblem::Length)?;
        let (mut body, rest) = rest.split_at_checked(len).ok_or(RecordProblem::Truncated)?;
        let record = Self::read_body(&mut body)?;
        *bytes = rest;
        Ok(record)
    }

    /// Reads the fields after the length.
    #[inline(always)]
    fn read_body(body: &mut &'a [u8]) -> Result<Self, RecordProblem> {
        let (&attributes, rest) = body.split_first().ok_or(RecordProblem::Truncated)?;
        *body = rest;
        let timestamp_delta = varint::read_i64(body)?;
        let offset_delta = varint::read_i32(body)?;
        let key = take_nullable(body)?;
        let value = take_nullable(body)?;
        let header_count = varint::read_i32(body)?;
        // A header has at least two bytes, so a higher count is invalid.
        if header_count < 0 || header_count as usize > body.len() / 2 {
            return Err(RecordProblem::Length);
        }
        if header_count == 0 && !body.is_empty() {
            return Err(RecordProblem::Size);
        }
        Ok(Self {
            attributes,
            timestamp_delta,
            offset_delta,
            key,
            value,
            header_count,
            headers: body,
        })
    }

    /// Returns the headers, one by one. Stops after the first invalid one.
    pub fn headers(&self) -> RawHeaders<'a> {
        RawHeaders { left: self.header_count, rest: self.headers }
    }

    /// Checks all headers.
    #[inline]
    pub fn check_headers(&self) -> Result<(), RecordProblem> {
        // Most records have no headers. Without this check, setting up the loop takes a tenth of
        // the time to scan a batch.
        if self.header_count == 0 {
            return Ok(());
        }
        self.headers().try_for_each(|header| header.map(drop))
    }
}

/// The headers of a [`RawRecord`], with names and values as slices.
#[derive(Clone, Debug)]
pub struct RawHeaders<'a> {
    left: i32,
    rest: &'a [u8],
}

impl<'a> RawHeaders<'a> {
    fn take(&mut self) -> Result<(&'a [u8], Option<&'a [u8]>), RecordProblem> {
        let key = take_nullable(&mut self.rest)?.ok_or(RecordProblem::Length)?;
        let value = take_nullable(&mut self.rest)?;
        if self.left == 0 && !self.rest.is_empty() {
            return Err(RecordProblem::Size);
        }
        Ok((key, value))
    }
}

impl<'a> Iterator for RawHeaders<'a> {
    type Item = Result<(&'a [u8], Option<&'a [u8]>), RecordProblem>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.left == 0 {
            return None;
        }
        self.left -= 1;
        let header = self.take();
        if header.is_err() {
            self.left = 0;
        }
        Some(header)
    }
}

/// Takes a length, followed by that many bytes. A length of −1 means null.
#[inline]
fn take_nullable<'a>(bytes: &mut &'a [u8]) -> Result<Option<&'a [u8]>, RecordProblem> {
    let len = match varint::read_i32(bytes)? {
        -1 => return Ok(None),
        len => usize::try_from(len).map_err(|_| RecordProblem::Length)?,
    };
    let (field, rest) = bytes.split_at_checked(len).ok_or(RecordProblem::Length)?;
    *bytes = rest;
    Ok(Some(field))
}

/// The records of a batch, in order. Returns as many as the header counts, or stops after the first
/// error.
#[derive(Clone, Debug)]
pub struct Records {
    /// The uncompressed data. Returned records share its memory.
    data: Bytes,
    /// The number of bytes of `data` that have been read.
    read: usize,
    /// The number of records that have been returned.
    at: i32,
    /// The total number of records.
    count: i32,
    base_offset: Offset,
    base_timestamp: TimestampMs,
    log_append_time: Option<TimestampMs>,
    headers_max: usize,
}

impl Records {
    /// Creates an iterator over the records in `data`, which must be uncompressed.
    pub(super) fn new(header: &BatchHeader, data: Bytes) -> Self {
        let append_time = header.timestamp_type() == TimestampType::LogAppendTime;
        Self {
            data,
            read: 0,
            at: 0,
            count: header.record_count,
            base_offset: header.base_offset,
            base_timestamp: header.base_timestamp,
            log_append_time: append_time.then_some(header.max_timestamp),
            headers_max: usize::MAX,
        }
    }

    /// Ignores the headers of a record beyond this number. A header of two bytes takes 64 bytes
    /// once it is decoded.
    pub fn with_headers_max(self, headers_max: usize) -> Self {
        Self { headers_max, ..self }
    }

    /// Returns the uncompressed size of all records.
    pub(super) fn size_in_bytes(&self) -> usize {
        self.data.len()
    }

    fn take(&mut self) -> Result<Record, RecordProblem> {
        let all = self.data.get(self.read..).unwrap_or_default();
        let mut rest = all;
        let raw = RawRecord::take(&mut rest)?;
        let record = self.to_record(&raw)?;
        self.read += all.len() - rest.len();
        if self.at + 1 == self.count && self.read != self.data.len() {
            return Err(RecordProblem::TrailingBytes);
        }
        Ok(record)
    }

    /// Converts a record to one that shares the memory and has absolute values.
    fn to_record(&self, raw: &RawRecord<'_>) -> Result<Record, RecordProblem> {
        let offset = self.base_offset.0.checked_add(i64::from(raw.offset_delta));
        let timestamp = self.base_timestamp.0.checked_add(raw.timestamp_delta);
        let share = |slice: &[u8]| self.data.slice_ref(slice);
        let headers = raw.headers().take(self.headers_max).map(|header| {
            header.map(|(key, value)| Header { key: share(key), value: value.map(share) })
        });
        Ok(Record {
            offset: Offset(offset.ok_or(RecordProblem::Range)?),
            timestamp: match self.log_append_time {
                Some(time) => time,
                None => TimestampMs(timestamp.ok_or(RecordProblem::Range)?),
            },
            key: raw.key.map(share),
            value: raw.value.map(share),
            headers: headers.collect::<Result<_, _>>()?,
        })
    }
}

impl Iterator for Records {
    type Item = Result<Record, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.at >= self.count {
            return None;
        }
        let at = self.at;
        let record = self.take().map_err(|problem| BatchError::Record { at, problem });
        self.at = if record.is_ok() { at + 1 } else { self.count };
        Some(record)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        // Do not trust the declared count: every record takes at least seven bytes.
        let left = usize::try_from(self.count - self.at).unwrap_or(0);
        (0, Some(left.min(self.data.len() / RECORD_LEN_MIN + 1)))
    }
}

/// The length of the shortest record: length, attributes, two deltas, two null lengths, no headers.
pub const RECORD_LEN_MIN: usize = 7;

impl From<VarintError> for RecordProblem {
    fn from(error: VarintError) -> Self {
        match error {
            VarintError::Truncated => Self::Truncated,
            VarintError::TooLong => Self::Number,
        }
    }
}
