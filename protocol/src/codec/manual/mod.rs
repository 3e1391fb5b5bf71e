//! Bodies in versions that the codec of the `kafka-protocol` crate ("the crate" in these modules)
//! does not support.
//!
//! Most bodies use the crate's structs, and its codec in the versions that it supports. For later
//! versions, and one earlier version, the fields are encoded here in the order of Kafka's message
//! definitions.

mod api_versions;
mod delete_groups;
mod describe_log_dirs;
mod list_offsets;
mod offset_commit;
mod offset_fetch;
mod write_txn_markers;

use bytes::{BufMut, Bytes};

use super::ChunkWriter;
use crate::fields::{FieldError, Reader, Writer};

pub use list_offsets::offsets_max;

/// Decodes fields from the front of a body.
fn read_fields<T>(
    body: &mut Bytes,
    is_flexible: bool,
    read: impl FnOnce(&mut Reader) -> Result<T, FieldError>,
) -> Result<T, String> {
    let mut input = Reader::new(std::mem::take(body), 0, is_flexible);
    let read = read(&mut input).map_err(|error| error.to_string());
    *body = input.into_rest();
    read
}

/// Encodes the fields of a body.
fn write_fields(out: &mut ChunkWriter, is_flexible: bool, write: impl FnOnce(&mut Writer)) {
    out.put_slice(&Writer::encode(0, is_flexible, write));
}
