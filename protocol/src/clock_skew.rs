//! The clock skew of a broker. Sapwood adds it to DescribeLogDirs in a tagged field that other
//! clients skip (KIP-482).

use std::collections::BTreeMap;

use bytes::{Buf, Bytes};

use crate::tags;

/// The clock skew of a broker whose clock disagrees with the other nodes' clocks. Such a broker
/// does not delete records by age.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockSkew {
    /// The amount by which the clock is ahead of the other nodes' clocks; negative if it is behind.
    pub ahead_ms: i64,
}

impl ClockSkew {
    /// Reads the skew from the tagged fields of a response.
    pub fn of(fields: &BTreeMap<i32, Bytes>) -> Option<Self> {
        let ahead_ms = fields.get(&tags::CLOCK_SKEW)?.clone().try_get_i64().ok()?;
        Some(Self { ahead_ms })
    }

    /// Returns the skew as tagged fields.
    pub fn to_fields(self) -> BTreeMap<i32, Bytes> {
        let field = Bytes::copy_from_slice(&self.ahead_ms.to_be_bytes());
        BTreeMap::from([(tags::CLOCK_SKEW, field)])
    }
}
