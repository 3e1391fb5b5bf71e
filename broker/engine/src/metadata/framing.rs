//! Encodes and decodes lists of records, for the log and for snapshots. [`codec`](super::codec)
//! describes the format.

use super::codec::{CodecError, Field, Reader, put_varint};
use super::feature::MetadataVersion;
use super::record::Record;

/// Appends `records` to `out`, in the newest layouts that all nodes of the cluster can read.
pub fn encode(records: &[Record], level: MetadataVersion, out: &mut Vec<u8>) {
    let mut body = Vec::new();
    for record in records {
        body.clear();
        body.push(record.kind());
        body.push(record.version(level));
        record.put_body(&mut body);
        put_varint(body.len() as u64, out);
        out.extend_from_slice(&body);
    }
}

/// Reads a list of records, up to the end of `bytes`.
pub fn decode(bytes: &[u8]) -> Result<Vec<Record>, CodecError> {
    let mut input = Reader::new(bytes);
    let mut records = Vec::new();
    while !input.is_empty() {
        records.push(decode_one(&mut input)?);
    }
    Ok(records)
}

fn decode_one(input: &mut Reader<'_>) -> Result<Record, CodecError> {
    let length = input.count()?;
    let mut frame = Reader::new(input.bytes(length)?);
    let kind = u8::take(&mut frame)?;
    let version = u8::take(&mut frame)?;
    let record = Record::take_body(kind, version, &mut frame)?;
    match frame.left() {
        0 => Ok(record),
        left => Err(CodecError::Trailing { kind, left }),
    }
}
