//! The traffic of a partition. Sapwood adds it to DescribeLogDirs in a tagged field that other
//! clients skip (KIP-482).

use std::collections::BTreeMap;

use bytes::{Buf, Bytes};

use crate::tags;

/// The recent traffic between clients and a partition's leader, in bytes per second. A follower
/// reports zeros. The field is absent if the leader has only just taken over.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Traffic {
    /// The rate at which producers write.
    pub bytes_in: u64,
    /// The rate at which consumers read.
    pub bytes_out: u64,
}

impl Traffic {
    /// The highest rate that is accepted from a broker, so that sums of rates cannot overflow.
    const RATE_MAX: u64 = 1 << 36;

    /// Reads the traffic from a partition's tagged fields.
    pub fn of(fields: &BTreeMap<i32, Bytes>) -> Option<Self> {
        let mut field = fields.get(&tags::TRAFFIC)?.clone();
        let mut rate = || Some(field.try_get_u64().ok()?.min(Self::RATE_MAX));
        Some(Self { bytes_in: rate()?, bytes_out: rate()? })
    }

    /// Adds the traffic to a partition's tagged fields.
    pub fn put(self, fields: &mut BTreeMap<i32, Bytes>) {
        let field = [self.bytes_in, self.bytes_out].map(u64::to_be_bytes).concat();
        fields.insert(tags::TRAFFIC, field.into());
    }
}
