//! The time at which an offset was committed. Sapwood adds it to OffsetFetch in a tagged field (KIP-482), if the request asks for it.

use std::collections::BTreeMap;

use bytes::{Buf, Bytes};

use crate::ids::TimestampMs;

/// The field's tag in the request, where it is empty, and in each partition of the response. Kafka numbers its own tags from 0.
const TAG: i32 = 10_040;

/// Returns the tagged fields of a request that asks for the times.
pub fn question() -> BTreeMap<i32, Bytes> {
    BTreeMap::from([(TAG, Bytes::new())])
}

/// Returns whether the tagged fields of a request ask for the times.
pub fn is_asked(fields: &BTreeMap<i32, Bytes>) -> bool {
    fields.contains_key(&TAG)
}

/// Reads the time from the tagged fields of a partition.
pub fn of(fields: &BTreeMap<i32, Bytes>) -> Option<TimestampMs> {
    fields.get(&TAG)?.clone().try_get_i64().ok().map(TimestampMs)
}

/// Returns the time, if there is one, as tagged fields.
pub fn to_fields(time: Option<TimestampMs>) -> BTreeMap<i32, Bytes> {
    let field = |time: TimestampMs| (TAG, Bytes::copy_from_slice(&time.get().to_be_bytes()));
    time.into_iter().map(field).collect()
}
