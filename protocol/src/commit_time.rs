//! The time at which an offset was committed. Sapwood adds it to OffsetFetch in a tagged field
//! (KIP-482), if the request asks for it.

use std::collections::BTreeMap;

use bytes::{Buf, Bytes};

use crate::ids::TimestampMs;
use crate::tags;

/// Returns the tagged fields of a request that asks for the times.
pub fn request_fields() -> BTreeMap<i32, Bytes> {
    BTreeMap::from([(tags::COMMIT_TIME, Bytes::new())])
}

/// Returns whether the tagged fields of a request ask for the times.
pub fn is_requested(fields: &BTreeMap<i32, Bytes>) -> bool {
    fields.contains_key(&tags::COMMIT_TIME)
}

/// Reads the time from the tagged fields of a partition.
pub fn of(fields: &BTreeMap<i32, Bytes>) -> Option<TimestampMs> {
    fields.get(&tags::COMMIT_TIME)?.clone().try_get_i64().ok().map(TimestampMs)
}

/// Returns the time, if there is one, as tagged fields.
pub fn to_fields(time: Option<TimestampMs>) -> BTreeMap<i32, Bytes> {
    let field =
        |time: TimestampMs| (tags::COMMIT_TIME, Bytes::copy_from_slice(&time.get().to_be_bytes()));
    time.into_iter().map(field).collect()
}
