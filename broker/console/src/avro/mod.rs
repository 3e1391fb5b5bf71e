//! Decodes Avro's binary encoding to JSON, for display.
//!
//! A value may be an object container file, which includes its schema. Otherwise the user supplies the writer's schema, and the value is
//! a plain datum or has Confluent's framing. Neither the schema nor the data is trusted: nesting, output and decompression are limited.

mod datum;
mod schema;
#[cfg(test)]
mod tests;

use std::io::{ErrorKind, Read};

use bytes::Bytes;
use protocol::batch::{Compression, compression};
use serde_json::Value;

use datum::Reader;
pub(crate) use schema::Schema;

const CONTAINER_MAGIC: &[u8] = b"Obj\x01";
/// The size of the marker after the header and after each block of a container file.
const SYNC_BYTES: usize = 16;
/// The maximum total size of a container file's blocks after decompression.
const UNPACKED_BYTES_MAX: usize = 1 << 20;
/// The maximum number of blocks in a container file. Each one needs a new decompressor.
const BLOCKS_MAX: usize = 1000;

pub(crate) fn is_container(data: &[u8]) -> bool {
    data.starts_with(CONTAINER_MAGIC)
}

/// Returns the decoded value and the name of its framing, or the reason why it cannot be decoded.
pub(crate) fn decode(data: &[u8], schema: Option<&Schema>) -> Result<(Value, String), String> {
    if let Some(file) = data.strip_prefix(CONTAINER_MAGIC) {
        return Ok((container(file)?, "Avro container".into()));
    }
    let schema = schema.ok_or("the value is not a container file, so it needs a writer schema")?;
    // A plain datum may begin with a zero too. The framing that accounts for every byte is the right one.
    if let [0, a, b, c, d, datum @ ..] = data
        && let Ok(value) = whole_datum(datum, schema)
    {
        return Ok((value, format!("Avro, schema id {}", u32::from_be_bytes([*a, *b, *c, *d]))));
    }
    Ok((whole_datum(data, schema)?, "Avro".into()))
}

fn whole_datum(data: &[u8], schema: &Schema) -> Result<Value, String> {
    let mut reader = Reader::new(data);
    let value = reader.datum(schema)?;
    match reader.rest.len() {
        0 => Ok(value),
        left => Err(format!("{left} bytes remain after the last field of the schema")),
    }
}

/// Decodes the objects of a container file: one object as itself, any other number as an array.
fn container(data: &[u8]) -> Result<Value, String> {
    let mut file = Reader::new(data);
    let (mut schema, mut codec) = (&b""[..], &b"null"[..]);
    file.blocks(|file| {
        match (file.bytes()?, file.bytes()?) {
            (b"avro.schema", value) => schema = value,
            (b"avro.codec", value) => codec = value,
            _ => {}
        }
        Ok(())
    })?;
    let schema = Schema::parse(schema)?;
    file.take(SYNC_BYTES)?;
    let (mut count, mut unpacked) = (0_u64, Vec::new());
    for block in 0.. {
        if file.rest.is_empty() {
            break;
        }
        if block == BLOCKS_MAX {
            return Err(format!("the container file has more than {BLOCKS_MAX} blocks"));
        }
        count = count.saturating_add(file.long()?.unsigned_abs());
        unpacked.extend(unpack(codec, file.bytes()?, UNPACKED_BYTES_MAX - unpacked.len())?);
        file.take(SYNC_BYTES)?;
    }
    let mut objects = Reader::new(&unpacked);
    match count {
        1 => objects.datum(&schema),
        _ => (0..count).map(|_| objects.datum(&schema)).collect(),
    }
}

fn unpack(codec: &[u8], block: &[u8], limit: usize) -> Result<Vec<u8>, String> {
    let (codec, block) = match codec {
        b"null" => (Compression::None, block),
        b"deflate" => return inflate(block, limit),
        // A checksum follows the compressed data.
        b"snappy" => (Compression::Snappy, &block[..block.len().saturating_sub(4)]),
        b"zstandard" => (Compression::Zstd, block),
        other => return Err(format!("the codec {} is not supported", other.escape_ascii())),
    };
    let unpacked = compression::decompress(codec, &Bytes::copy_from_slice(block), limit);
    unpacked.map(Vec::from).map_err(|error| error.to_string())
}

/// Decompresses raw deflate data with the decoder for gzip, which is the same format between a header and a trailer (RFC 1952).
fn inflate(block: &[u8], limit: usize) -> Result<Vec<u8>, String> {
    let gzip = [&[0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff], block].concat();
    let mut unpacked = Vec::new();
    let read = compression::reader(Compression::Gzip, &gzip)
        .and_then(|reader| reader.take(limit as u64 + 1).read_to_end(&mut unpacked));
    match read {
        _ if unpacked.len() > limit => Err(format!("a block is larger than {limit} bytes")),
        // The decoder misses the trailer after it has returned all data.
        Err(error) if error.kind() != ErrorKind::UnexpectedEof => Err(error.to_string()),
        _ => Ok(unpacked),
    }
}
