//! Records, as a consumer returns them.

use bytes::Bytes;
use protocol::batch::{Header, TimestampType};
use protocol::ids::{LeaderEpoch, Offset, TimestampMs, TopicPartition};

/// A record.
///
/// Keys, values and headers are slices of a fetch response. Copy them if you keep them for a long
/// time, or the whole response stays in memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The partition.
    pub partition: TopicPartition,
    /// The offset in the partition.
    pub offset: Offset,
    /// The epoch of the leader that appended it.
    pub leader_epoch: LeaderEpoch,
    /// The create time or the log append time, depending on the topic's configuration.
    pub timestamp: TimestampMs,
    /// The kind of timestamp.
    pub timestamp_type: TimestampType,
    /// The key.
    pub key: Option<Bytes>,
    /// The value; `None` for a tombstone.
    pub value: Option<Bytes>,
    /// The headers, in order.
    pub headers: Vec<Header>,
}

impl Record {
    /// Returns the memory of its key, its value and its headers, in bytes.
    pub fn size_in_bytes(&self) -> usize {
        let len = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let mut size = len(&self.key) + len(&self.value);
        for header in &self.headers {
            size += size_of::<Header>() + header.key.len() + len(&header.value);
        }
        size
    }
}
