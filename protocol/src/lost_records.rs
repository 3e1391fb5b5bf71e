//! The offset range of lost records. Sapwood adds it to DescribeLogDirs in a tagged field that
//! other clients skip (KIP-482).

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::ids::Offset;
use crate::tags;

/// Records that had been on disk, but were missing when the partition was opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LostRecords {
    /// The first missing offset.
    pub from: Offset,
    /// The offset after the last missing record.
    pub up_to: Offset,
}

impl LostRecords {
    /// Reads the range of lost records from a partition's tagged fields.
    pub fn of(fields: &BTreeMap<i32, Bytes>) -> Option<Self> {
        let mut field = fields.get(&tags::LOST_RECORDS)?.clone();
        let from = field.try_get_i64().ok()?;
        let up_to = field.try_get_i64().ok()?;
        Some(Self { from: Offset(from), up_to: Offset(up_to) })
    }

    /// Returns the range as tagged fields.
    pub fn to_fields(self) -> BTreeMap<i32, Bytes> {
        let mut field = BytesMut::with_capacity(16);
        field.put_i64(self.from.get());
        field.put_i64(self.up_to.get());
        BTreeMap::from([(tags::LOST_RECORDS, field.freeze())])
    }
}
