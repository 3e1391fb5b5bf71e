//! A single message of format 0 or 1.

use bytes::{Buf, BufMut, Bytes};
use twox_hash::XxHash32;

use crate::batch::compression::{self, Compression, CompressionError};
use crate::batch::{LOG_OVERHEAD, TimestampType};
use crate::ids::TimestampMs;

const CODEC_BITS: u8 = 0b111;
const LOG_APPEND_TIME_BIT: u8 = 0b1000;
const CRC_LEN: usize = 4;

/// The format of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// The format of Kafka 0.8 and 0.9.
    V0 = 0,
    /// The format of Kafka 0.10, which adds timestamps (KIP-32).
    V1 = 1,
}

impl Format {
    /// Returns the newest format that a consumer with this version of Fetch can read; `None` if it
    /// can read batches.
    pub const fn of_fetch(version: i16) -> Option<Self> {
        match version {
            ..=1 => Some(Self::V0),
            2 | 3 => Some(Self::V1),
            _ => None,
        }
    }

    /// Returns the format of the first message; `None` if the data does not begin with a message.
    pub(super) fn of_first(messages: &[u8]) -> Option<Self> {
        match messages.get(LOG_OVERHEAD + CRC_LEN)? {
            0 => Some(Self::V0),
            1 => Some(Self::V1),
            _ => None,
        }
    }

    /// Compresses the value of a wrapper.
    pub(super) fn compress(
        self,
        codec: Compression,
        data: &[u8],
    ) -> Result<Vec<u8>, CompressionError> {
        let mut compressed = compression::compress(codec, None, data)?;
        if (self, codec) == (Self::V0, Compression::Lz4) {
            set_lz4_checksum(&mut compressed, 0);
        }
        Ok(compressed)
    }

    /// Decompresses the value of a wrapper to at most `limit` bytes.
    pub(super) fn decompress(
        self,
        codec: Compression,
        data: &[u8],
        limit: usize,
    ) -> Result<Bytes, CompressionError> {
        let mut compressed = data.to_vec();
        if (self, codec) == (Self::V0, Compression::Lz4) {
            set_lz4_checksum(&mut compressed, LZ4_MAGIC_LEN);
        }
        compression::decompress(codec, &compressed.into(), limit)
    }
}

const LZ4_MAGIC_LEN: usize = 4;

/// Sets the checksum of an lz4 frame's header, computed from byte `start` on. The correct checksum
/// excludes the frame's magic number, but clients of format 0 include it (KIP-57).
fn set_lz4_checksum(frame: &mut [u8], start: usize) {
    let has_content_size = frame.get(LZ4_MAGIC_LEN).is_some_and(|flags| flags & 0b1000 != 0);
    let end = LZ4_MAGIC_LEN + 2 + if has_content_size { 8 } else { 0 };
    if let Some([covered @ .., checksum]) = frame.get_mut(start..=end) {
        *checksum = (XxHash32::oneshot(0, covered) >> 8) as u8;
    }
}

/// A message, as slices of its message set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Message<'a> {
    pub(super) offset: i64,
    pub(super) format: Format,
    pub(super) compression: Compression,
    pub(super) timestamp_type: TimestampType,
    /// [`TimestampMs::NONE`] in a message of format 0.
    pub(super) timestamp: TimestampMs,
    pub(super) key: Option<&'a [u8]>,
    pub(super) value: Option<&'a [u8]>,
}

impl<'a> Message<'a> {
    /// Takes a message from the front of `rest`, and checks its CRC. The error describes the
    /// damage.
    pub(super) fn take(rest: &mut &'a [u8]) -> Result<Self, &'static str> {
        let format = Format::of_first(rest).ok_or("it is truncated, or has another format")?;
        let offset = rest.get_i64();
        let mut body = take_nullable(rest)?.ok_or(INVALID_LENGTH)?;
        if body.try_get_u32().map_err(|_| INVALID_LENGTH)? != crc32fast::hash(body) {
            return Err("its checksum is wrong");
        }
        let [_magic, attributes] = body.try_get_u16().map_err(|_| INVALID_LENGTH)?.to_be_bytes();
        let compression = Compression::from_bits((attributes & CODEC_BITS).into());
        let (timestamp, is_append_time) = match format {
            Format::V0 => (TimestampMs::NONE, false),
            Format::V1 => (
                TimestampMs(body.try_get_i64().map_err(|_| INVALID_LENGTH)?),
                attributes & LOG_APPEND_TIME_BIT != 0,
            ),
        };
        let key = take_nullable(&mut body)?;
        let value = take_nullable(&mut body)?;
        if !body.is_empty() {
            return Err(INVALID_LENGTH);
        }
        let compression = compression.ok_or("its compression codec is unknown")?;
        let timestamp_type =
            if is_append_time { TimestampType::LogAppendTime } else { TimestampType::CreateTime };
        Ok(Self { offset, format, compression, timestamp_type, timestamp, key, value })
    }

    /// Returns the encoded size.
    pub(super) fn size_in_bytes(&self) -> usize {
        let data = self.key.map_or(0, <[u8]>::len) + self.value.map_or(0, <[u8]>::len);
        let timestamp = if self.format == Format::V1 { 8 } else { 0 };
        LOG_OVERHEAD + CRC_LEN + 2 + timestamp + 2 * 4 + data
    }

    /// Appends the message to a message set.
    pub(super) fn write(&self, out: &mut Vec<u8>) {
        out.put_i64(self.offset);
        out.put_i32((self.size_in_bytes() - LOG_OVERHEAD) as i32);
        let crc_at = out.len();
        out.put_u32(0);
        out.put_u8(self.format as u8);
        let codec = self.compression.bits() as u8;
        match (self.format, self.timestamp_type) {
            (Format::V1, TimestampType::LogAppendTime) => out.put_u8(codec | LOG_APPEND_TIME_BIT),
            _ => out.put_u8(codec),
        }
        if self.format == Format::V1 {
            out.put_i64(self.timestamp.get());
        }
        for field in [self.key, self.value] {
            out.put_i32(field.map_or(-1, |data| data.len() as i32));
            out.put_slice(field.unwrap_or_default());
        }
        let (crc, covered) = out.split_at_mut(crc_at).1.split_at_mut(CRC_LEN);
        crc.copy_from_slice(&crc32fast::hash(covered).to_be_bytes());
    }
}

const INVALID_LENGTH: &str = "it has an invalid length";

/// Takes a length, followed by that many bytes. A length of −1 means null.
fn take_nullable<'a>(rest: &mut &'a [u8]) -> Result<Option<&'a [u8]>, &'static str> {
    match rest.try_get_i32().map_err(|_| INVALID_LENGTH)? {
        -1 => Ok(None),
        len => {
            let len = usize::try_from(len).map_err(|_| INVALID_LENGTH)?;
            rest.split_off(..len).map(Some).ok_or(INVALID_LENGTH)
        }
    }
}
