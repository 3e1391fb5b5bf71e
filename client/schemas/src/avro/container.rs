//! Object container files, which include their schema.
//!
//! The library's reader is not used: it limits each block but not their sum, and parses the schema
//! without our limits.

use std::io::{ErrorKind, Read};

use bytes::Bytes;
use protocol::batch::{Compression, compression};
use protocol::varint;
use serde_json::Value;

use super::{Schema, decoding};
use crate::model::Source;

const MAGIC: &[u8] = b"Obj\x01";
/// The size of the marker after the header and after each block.
const SYNC_BYTES: usize = 16;
/// The maximum size of the schema's text.
const SCHEMA_BYTES_MAX: usize = 256 << 10;
/// The maximum total size of the blocks after decompression.
const DECOMPRESSED_BYTES_MAX: usize = 1 << 20;
/// The maximum number of blocks. Each one needs a new decompressor.
const BLOCKS_MAX: usize = 1000;

/// Returns whether a value is an object container file.
pub fn is_container(data: &[u8]) -> bool {
    data.starts_with(MAGIC)
}

/// Decodes the objects of a container file: one object as itself, any other number as an array.
pub fn decode_container(data: &[u8]) -> Result<Value, String> {
    let mut file = File(data.strip_prefix(MAGIC).ok_or("the value is not a container file")?);
    let Header { schema, codec } = file.header()?;
    let schema = parse(schema)?;
    let (count, decompressed) = file.blocks(codec)?;
    let mut objects = &decompressed[..];
    decoding::run(&schema.types, schema.layout()?, |mut decoding| match count {
        1 => decoding.read(&mut objects),
        _ => (0..count).map(|_| decoding.read(&mut objects)).collect(),
    })
}

/// The rest of a container file.
struct File<'a>(&'a [u8]);

struct Header<'a> {
    schema: &'a [u8],
    codec: &'a [u8],
}

impl<'a> File<'a> {
    fn header(&mut self) -> Result<Header<'a>, String> {
        let mut header = Header { schema: b"", codec: b"null" };
        loop {
            let count = self.long()?;
            if count == 0 {
                return self.take(SYNC_BYTES).map(|_| header);
            }
            if count < 0 {
                // The size of the entries follows, for readers that skip them.
                self.long()?;
            }
            for _ in 0..count.unsigned_abs() {
                match (self.bytes()?, self.bytes()?) {
                    (b"avro.schema", value) => header.schema = value,
                    (b"avro.codec", value) => header.codec = value,
                    _ => {}
                }
            }
        }
    }

    /// Returns the number of objects in all blocks, and their bytes.
    fn blocks(&mut self, codec: &[u8]) -> Result<(u64, Vec<u8>), String> {
        let mut count = 0_u64;
        let mut decompressed = Vec::new();
        for _ in 0..=BLOCKS_MAX {
            if self.0.is_empty() {
                return Ok((count, decompressed));
            }
            count = count.saturating_add(self.long()?.unsigned_abs());
            decompressed.extend(decompress(
                codec,
                self.bytes()?,
                DECOMPRESSED_BYTES_MAX - decompressed.len(),
            )?);
            self.take(SYNC_BYTES)?;
        }
        Err(format!("the container file has more than {BLOCKS_MAX} blocks"))
    }

    fn long(&mut self) -> Result<i64, String> {
        varint::read_i64(&mut self.0).map_err(|_| "a number is invalid or cut off".into())
    }

    fn bytes(&mut self) -> Result<&'a [u8], String> {
        let length = self.long()?;
        self.take(length.try_into().map_err(|_| format!("the length {length} is invalid"))?)
    }

    fn take(&mut self, count: usize) -> Result<&'a [u8], String> {
        self.0.split_off(..count).ok_or_else(|| "the value ends too early".into())
    }
}

fn parse(text: &[u8]) -> Result<Schema, String> {
    if text.len() > SCHEMA_BYTES_MAX {
        return Err(format!("the schema is larger than {SCHEMA_BYTES_MAX} bytes"));
    }
    let text = str::from_utf8(text).map_err(|_| "the schema is not UTF-8")?;
    let source = Source { text: text.into(), is_stored: true, ..Source::default() };
    Schema::parse(&source).map_err(|reason| reason.to_string())
}

fn decompress(codec: &[u8], block: &[u8], limit: usize) -> Result<Vec<u8>, String> {
    let (codec, block) = match codec {
        b"null" => (Compression::None, block),
        b"deflate" => return inflate(block, limit),
        // A checksum follows the compressed data.
        b"snappy" => (Compression::Snappy, &block[..block.len().saturating_sub(4)]),
        b"zstandard" => (Compression::Zstd, block),
        other => return Err(format!("the codec {} is not supported", other.escape_ascii())),
    };
    let decompressed = compression::decompress(codec, &Bytes::copy_from_slice(block), limit);
    decompressed.map(Vec::from).map_err(|error| error.to_string())
}

/// Decompresses raw deflate data with the decoder for gzip, which is the same format between a
/// header and a trailer (RFC 1952).
fn inflate(block: &[u8], limit: usize) -> Result<Vec<u8>, String> {
    let gzip = [&[0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff], block].concat();
    let mut decompressed = Vec::new();
    let read = compression::reader(Compression::Gzip, &gzip)
        .and_then(|reader| reader.take(limit as u64 + 1).read_to_end(&mut decompressed));
    match read {
        _ if decompressed.len() > limit => Err(format!("a block is larger than {limit} bytes")),
        // The decoder reports the missing trailer only after it has returned all data.
        Err(error) if error.kind() != ErrorKind::UnexpectedEof => Err(error.to_string()),
        _ => Ok(decompressed),
    }
}
