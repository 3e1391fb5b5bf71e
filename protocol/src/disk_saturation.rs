//! The saturation of a log directory's disk. Sapwood adds it to DescribeLogDirs in a tagged field
//! that other clients skip (KIP-482).

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;

use crate::tags;

/// The share of the last ten seconds or so in which appends were waiting for a [slow
/// sync](Self::SLOW_SYNC), unless it was slow for lack of processors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskSaturation {
    /// From 0 to 100.
    pub percent: u8,
}

impl DiskSaturation {
    /// The wait from which a sync counts as slow. Even an idle hard disk is faster.
    pub const SLOW_SYNC: Duration = Duration::from_millis(20);

    /// Reads the saturation from a directory's tagged fields. Without the field, it is 0.
    pub fn of(fields: &BTreeMap<i32, Bytes>) -> Self {
        Self {
            percent: fields
                .get(&tags::DISK_SATURATION)
                .and_then(|field| field.first().copied())
                .unwrap_or(0),
        }
    }

    /// Adds the saturation to a directory's tagged fields, unless it is 0.
    pub fn put(self, fields: &mut BTreeMap<i32, Bytes>) {
        if self.percent > 0 {
            fields.insert(tags::DISK_SATURATION, vec![self.percent].into());
        }
    }
}
