//! Reads all records of a batch in one pass, without keeping them.
//!
//! A broker walks over each batch that it accepts, so that later readers never find an invalid
//! record, a wrong count or a wrong offset, which would permanently stop a consumer. Compressed
//! records of more than a megabyte are decompressed incrementally through a small buffer, so a
//! decompression bomb costs only the time that it takes to reach the size limit, and little memory.

use std::io::Read;

use super::compression::{self, Compression, CompressionError, one_shot};
use super::error::{BatchError, RecordProblem};
use super::{HEADER_LEN, RawRecord, RecordBatch, TimestampType};
use crate::ids::{Offset, TimestampMs};
use crate::varint;

/// The number of bytes to decompress at a time.
const CHUNK_LEN: usize = 16 * 1024;

/// The properties of a record that a walk reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    /// The index of the record, from 0.
    pub at: i32,
    /// The timestamp relative to the batch's base timestamp.
    pub timestamp_delta: i64,
    /// The offset relative to the batch's base offset.
    pub offset_delta: i32,
    /// True if the key is not null.
    pub has_key: bool,
    /// The uncompressed size without the length field; 0 if the batch is not compressed.
    pub decompressed_len: usize,
}

/// The result of a walk.
#[derive(Default)]
pub(super) struct WalkSummary {
    /// The number of bytes that were decompressed.
    pub(super) decompressed_len: usize,
    /// The decompressed records, if they were small enough to be decompressed at once.
    pub(super) decompressed: Option<Vec<u8>>,
}

/// The number of bytes of a field that a [`Preview`] has.
const PREVIEW_LEN: usize = 4 * 1024;

/// A record without its value. Each field has its full length, and its first 4 KiB.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Preview<'a> {
    /// The offset.
    pub offset: Offset,
    /// The timestamp.
    pub timestamp: TimestampMs,
    /// The key, or null.
    pub key: Option<(usize, &'a [u8])>,
    /// The value of the last header with the wanted name; empty if it is null.
    pub header: Option<&'a [u8]>,
}

/// A field that has a length.
#[derive(Clone, Copy)]
enum Field {
    Key,
    HeaderName,
    HeaderValue,
}

impl RecordBatch {
    /// Passes a preview of each record to `visit`, with the header that has this name. Like a walk,
    /// it needs little memory.
    pub fn preview(
        &self,
        wanted: Option<&[u8]>,
        mut visit: impl FnMut(Preview<'_>),
    ) -> Result<(), BatchError> {
        let stored = self.bytes().get(HEADER_LEN..).unwrap_or_default();
        let batch = self.header();
        let mut input = Decompressor::new(batch.compression(), stored, Self::DECOMPRESSED_LEN_MAX)?;
        let [mut key, mut name, mut header] = [const { Vec::new() }; 3];
        for at in 0..batch.record_count {
            let mut key_len = None;
            let mut has_header = false;
            let read = |field, body: &mut Body<'_, _>| match field {
                Field::Key => body
                    .read_nullable(&mut key)
                    .inspect(|len| key_len = *len)
                    .map(|len| len.is_some()),
                Field::HeaderName => body.read_nullable(&mut name).map(|len| len.is_some()),
                Field::HeaderValue if wanted == Some(&name) => {
                    has_header = true;
                    body.read_nullable(&mut header).map(|len| len.is_some())
                }
                Field::HeaderValue => body.skip_nullable(),
            };
            let step = walk_record(&mut input, at, read).map_err(|stop| stop.at(at))?;
            visit(Preview {
                offset: Offset(batch.base_offset.get().wrapping_add(step.offset_delta.into())),
                timestamp: match batch.timestamp_type() {
                    TimestampType::LogAppendTime => batch.max_timestamp,
                    _ => TimestampMs(batch.base_timestamp.get().wrapping_add(step.timestamp_delta)),
                },
                key: key_len.map(|len| (len, &key[..])),
                header: has_header.then_some(&header),
            });
        }
        Ok(())
    }

    /// Reads all records and passes each to `visit`. Fails if the number of valid records differs
    /// from the header's count, or if they decompress to more than `limit` bytes. Returns the
    /// number of decompressed bytes.
    pub fn walk(&self, limit: usize, visit: impl FnMut(Step)) -> Result<usize, BatchError> {
        Ok(self.walk_and_keep(limit, visit)?.decompressed_len)
    }

    /// Like [`Self::walk`], but also returns the records if it has them in one buffer.
    pub(super) fn walk_and_keep(
        &self,
        limit: usize,
        visit: impl FnMut(Step),
    ) -> Result<WalkSummary, BatchError> {
        let stored = self.bytes().get(HEADER_LEN..).unwrap_or_default();
        let count = self.header().record_count;
        match self.header().compression() {
            Compression::None => {
                walk_uncompressed(stored, count, visit).map(|()| WalkSummary::default())
            }
            codec => {
                let mut input = Decompressor::new(codec, stored, limit)?;
                walk(&mut input, count, visit)?;
                Ok(WalkSummary {
                    decompressed_len: limit - input.left,
                    decompressed: input.reader.is_none().then_some(input.chunk),
                })
            }
        }
    }
}

/// Reads uncompressed records. This is the hot path of every produce request.
fn walk_uncompressed(
    mut rest: &[u8],
    count: i32,
    mut visit: impl FnMut(Step),
) -> Result<(), BatchError> {
    if count < 0 {
        return Err(Stop::Record(RecordProblem::Count).at(0));
    }
    for at in 0..count {
        let step;
        (step, rest) = match skip_plain(rest, at) {
            Some(skipped) => skipped,
            None => skip_any(rest, at).map_err(|problem| BatchError::Record { at, problem })?,
        };
        visit(step);
    }
    if rest.is_empty() { Ok(()) } else { Err(Stop::Record(RecordProblem::TrailingBytes).at(count)) }
}

/// Checks the first record, and returns it with the bytes after it.
#[inline(always)]
fn skip_any(mut bytes: &[u8], at: i32) -> Result<(Step, &[u8]), RecordProblem> {
    let record = RawRecord::take(&mut bytes)?;
    record.check_headers()?;
    let RawRecord { timestamp_delta, offset_delta, key, .. } = record;
    Ok((
        Step { at, timestamp_delta, offset_delta, has_key: key.is_some(), decompressed_len: 0 },
        bytes,
    ))
}

/// A faster [`skip_any`], only for a valid record with a value, no headers, and small, non-negative
/// numbers.
#[inline(always)]
fn skip_plain(bytes: &[u8], at: i32) -> Option<(Step, &[u8])> {
    // The fixed size saves the bounds checks. The numbers stay in zigzag form: doubled, and odd if
    // negative.
    let head: &[u8; 16] = bytes.first_chunk()?;
    let (len, body) = varint::read_short_at(head, 0)?;
    let (record, rest) = bytes.split_at_checked(body + len / 2)?;
    let [fields @ .., 0] = record else { return None };
    let (timestamp, next) = varint::read_short_at(head, body + 1)?;
    let (offset, next) = varint::read_short_at(head, next)?;
    let (key, next) = varint::read_short_at(head, next)?;
    let (value, next) = varint::read_short_at(fields, next + key / 2)?;
    let has_key = key != 1;
    let signs = len | timestamp | offset | value | if has_key { key } else { 0 };
    let timestamp_delta = (timestamp / 2) as i64;
    let offset_delta = (offset / 2) as i32;
    (signs % 2 == 0 && next + value / 2 == fields.len())
        .then_some((Step { at, timestamp_delta, offset_delta, has_key, decompressed_len: 0 }, rest))
}

fn walk<I: Input>(
    input: &mut I,
    count: i32,
    mut visit: impl FnMut(Step),
) -> Result<(), BatchError> {
    if count < 0 {
        return Err(Stop::Record(RecordProblem::Count).at(0));
    }
    for at in 0..count {
        visit(walk_record(input, at, |_, body| body.skip_nullable()).map_err(|stop| stop.at(at))?);
    }
    if input.at_end().map_err(|stop| stop.at(count))? {
        Ok(())
    } else {
        Err(Stop::Record(RecordProblem::TrailingBytes).at(count))
    }
}

/// Reads a record. `read` takes a field, and returns false for null.
fn walk_record<I: Input>(
    input: &mut I,
    at: i32,
    mut read: impl FnMut(Field, &mut Body<'_, I>) -> Result<bool, Stop>,
) -> Result<Step, Stop> {
    let len = input.varint()?;
    let decompressed_len = usize::try_from(len).map_err(|_| RecordProblem::Length)?;
    let mut left = decompressed_len;
    let body = &mut Body { input, left: &mut left };
    body.byte()?;
    let timestamp_delta = body.varlong()?;
    let offset_delta = body.varint()?;
    let has_key = read(Field::Key, body)?;
    body.skip_nullable()?;
    let headers = body.varint()?;
    if headers < 0 {
        return Err(RecordProblem::Length.into());
    }
    for _ in 0..headers {
        if !read(Field::HeaderName, body)? {
            return Err(RecordProblem::Length.into());
        }
        read(Field::HeaderValue, body)?;
    }
    match left {
        0 => Ok(Step { at, timestamp_delta, offset_delta, has_key, decompressed_len }),
        _ => Err(RecordProblem::Size.into()),
    }
}

/// The reason why a walk ends early.
#[derive(Debug)]
enum Stop {
    Record(RecordProblem),
    Compression(CompressionError),
}

impl Stop {
    fn at(self, at: i32) -> BatchError {
        match self {
            Self::Record(problem) => BatchError::Record { at, problem },
            Self::Compression(error) => error.into(),
        }
    }
}

impl From<RecordProblem> for Stop {
    fn from(problem: RecordProblem) -> Self {
        Self::Record(problem)
    }
}

/// The source of the data.
trait Input {
    fn byte(&mut self) -> Result<u8, Stop>;
    fn skip(&mut self, len: usize) -> Result<(), Stop>;
    fn at_end(&mut self) -> Result<bool, Stop>;

    #[inline]
    fn varlong(&mut self) -> Result<i64, Stop> {
        let zigzag = unsigned(|| self.byte(), 10)?;
        Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64))
    }

    #[inline]
    fn varint(&mut self) -> Result<i32, Stop> {
        let zigzag = unsigned(|| self.byte(), 5)?;
        let zigzag = u32::try_from(zigzag).map_err(|_| RecordProblem::Number)?;
        Ok((zigzag >> 1) as i32 ^ -((zigzag & 1) as i32))
    }
}

#[inline]
fn unsigned(mut byte: impl FnMut() -> Result<u8, Stop>, len_max: u32) -> Result<u64, Stop> {
    let mut value = 0u64;
    for at in 0..len_max {
        let next = byte()?;
        let bits = u64::from(next & 0x7f);
        if at == 9 && bits > 1 {
            return Err(RecordProblem::Number.into());
        }
        value |= bits << (7 * at);
        if next < 0x80 {
            return Ok(value);
        }
    }
    Err(RecordProblem::Number.into())
}

/// The data of a record. Fields cannot extend past its end.
struct Body<'a, I> {
    input: &'a mut I,
    left: &'a mut usize,
}

impl<I: Input> Body<'_, I> {
    /// Reads a length and that many bytes, and keeps the first ones. Returns the length, or `None`
    /// for null.
    fn read_nullable(&mut self, first: &mut Vec<u8>) -> Result<Option<usize>, Stop> {
        first.clear();
        let len = match self.varint()? {
            -1 => return Ok(None),
            len => usize::try_from(len).map_err(|_| RecordProblem::Length)?,
        };
        for _ in 0..len.min(PREVIEW_LEN) {
            first.push(self.byte()?);
        }
        self.skip(len - first.len()).map(|()| Some(len))
    }

    /// Skips a length and that many bytes. Returns false for null.
    #[inline]
    fn skip_nullable(&mut self) -> Result<bool, Stop> {
        match self.varint()? {
            -1 => Ok(false),
            len => {
                self.skip(usize::try_from(len).map_err(|_| RecordProblem::Length)?)?;
                Ok(true)
            }
        }
    }
}

impl<I: Input> Input for Body<'_, I> {
    #[inline]
    fn byte(&mut self) -> Result<u8, Stop> {
        *self.left = self.left.checked_sub(1).ok_or(RecordProblem::Truncated)?;
        self.input.byte()
    }

    #[inline]
    fn skip(&mut self, len: usize) -> Result<(), Stop> {
        *self.left = self.left.checked_sub(len).ok_or(RecordProblem::Length)?;
        self.input.skip(len)
    }

    fn at_end(&mut self) -> Result<bool, Stop> {
        Ok(*self.left == 0)
    }
}

/// Records that are decompressed incrementally, or at once if they are small.
struct Decompressor<'a> {
    /// The source of further chunks, or `None` if the first chunk has all records.
    reader: Option<Box<dyn Read + 'a>>,
    codec: Compression,
    chunk: Vec<u8>,
    /// The number of bytes of the chunk that have been read.
    read: usize,
    /// The number of bytes that may still be decompressed.
    left: usize,
    limit: usize,
}

impl<'a> Decompressor<'a> {
    fn new(codec: Compression, stored: &'a [u8], limit: usize) -> Result<Self, BatchError> {
        if let Some(chunk) = one_shot::decompress(codec, stored, limit) {
            let left = limit - chunk.len();
            return Ok(Self { reader: None, codec, chunk, read: 0, left, limit });
        }
        compression::check_blocks(codec, stored, limit)?;
        let reader = compression::reader(codec, stored)
            .map_err(|error| compression::damaged(codec, error))?;
        Ok(Self { reader: Some(reader), codec, chunk: Vec::new(), read: 0, left: limit, limit })
    }

    /// Decompresses the next chunk. Returns false at the end.
    fn refill(&mut self) -> Result<bool, Stop> {
        let Some(reader) = &mut self.reader else { return Ok(false) };
        self.chunk.resize(CHUNK_LEN, 0);
        let len = loop {
            match reader.read(&mut self.chunk) {
                Ok(len) => break len,
                Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
                Err(error) => {
                    return Err(Stop::Compression(compression::damaged(self.codec, error)));
                }
            }
        };
        self.chunk.truncate(len);
        self.read = 0;
        let codec = self.codec;
        let limit = self.limit;
        let too_large = Stop::Compression(CompressionError::TooLarge { codec, limit });
        self.left = self.left.checked_sub(len).ok_or(too_large)?;
        Ok(len > 0)
    }
}

impl Input for Decompressor<'_> {
    #[inline]
    fn byte(&mut self) -> Result<u8, Stop> {
        loop {
            if let Some(byte) = self.chunk.get(self.read) {
                self.read += 1;
                return Ok(*byte);
            }
            if !self.refill()? {
                return Err(RecordProblem::Truncated.into());
            }
        }
    }

    #[inline]
    fn skip(&mut self, mut len: usize) -> Result<(), Stop> {
        loop {
            let ready = self.chunk.len() - self.read;
            if len <= ready {
                self.read += len;
                return Ok(());
            }
            len -= ready;
            if !self.refill()? {
                return Err(RecordProblem::Truncated.into());
            }
        }
    }

    fn at_end(&mut self) -> Result<bool, Stop> {
        Ok(self.read == self.chunk.len() && !self.refill()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fast_path_agrees_with_the_parser_whichever_two_bytes_change() {
        let keyed = [24, 0, 0x82, 1, 4, 4, b'k', b'k', 6, 1, 0, 2, 0, 0, 0, 0];
        let keyless = [0x94, 0, 0, 2, 0x80, 0x80, 1, 1, 4, 0, 1, 0, 0, 0, 0, 0];
        for record in [keyed, keyless] {
            assert!(skip_plain(&record, 0).is_some());
            let changes = (0..14).flat_map(|at| (0..=255).map(move |byte| (at, byte)));
            for (at, byte) in changes.clone() {
                for (other_at, other) in changes.clone().filter(|(_, byte)| byte & 0x7f < 16) {
                    let mut bytes = record;
                    (bytes[other_at], bytes[at]) = (other, byte);
                    if let Some(skipped) = skip_plain(&bytes, 0) {
                        assert_eq!(skip_any(&bytes, 0), Ok(skipped), "{bytes:?}");
                    }
                }
            }
        }
    }
}
