//! The growth of a log directory. Sapwood adds it to DescribeLogDirs in a tagged field that other
//! clients skip (KIP-482).

use std::collections::BTreeMap;

use bytes::{Buf, Bytes};

use crate::tags;

/// The sustained growth of the logs in a directory, after retention. The field is absent if they do
/// not grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogGrowth {
    /// The rate of growth.
    pub bytes_per_day: u64,
}

impl LogGrowth {
    /// Reads the growth from a directory's tagged fields.
    pub fn of(fields: &BTreeMap<i32, Bytes>) -> Option<Self> {
        let bytes_per_day = fields.get(&tags::LOG_GROWTH)?.clone().try_get_u64().ok()?;
        Some(Self { bytes_per_day })
    }

    /// Returns the growth as tagged fields.
    pub fn to_fields(self) -> BTreeMap<i32, Bytes> {
        let field = Bytes::copy_from_slice(&self.bytes_per_day.to_be_bytes());
        BTreeMap::from([(tags::LOG_GROWTH, field)])
    }
}
