//! Records, as an application gives them to a producer.

use bytes::Bytes;
use protocol::batch::Header;
use protocol::ids::{PartitionIndex, TimestampMs, TopicName};

/// A record to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The topic.
    pub topic: TopicName,
    /// The partition. If `None`, the partitioner chooses it, based on the key if there is one.
    pub partition: Option<PartitionIndex>,
    /// The timestamp; `None` for the current time.
    pub timestamp: Option<TimestampMs>,
    /// The key: records with the same key stay in order, and compaction keeps the last of them.
    pub key: Option<Bytes>,
    /// The value; `None` for a tombstone.
    pub value: Option<Bytes>,
    /// The headers, in order. Keys may repeat.
    pub headers: Vec<Header>,
}

impl Record {
    /// Creates a record with only a value.
    pub fn new(topic: TopicName, value: impl Into<Bytes>) -> Self {
        Self { value: Some(value.into()), ..Self::tombstone(topic) }
    }

    /// Creates a record without a value.
    pub fn tombstone(topic: TopicName) -> Self {
        let headers = Vec::new();
        Self { topic, partition: None, timestamp: None, key: None, value: None, headers }
    }

    /// Sets the key.
    pub fn key(mut self, key: impl Into<Bytes>) -> Self {
        self.key = Some(key.into());
        self
    }

    /// Sets the partition.
    pub fn partition(mut self, partition: PartitionIndex) -> Self {
        self.partition = Some(partition);
        self
    }

    /// Sets the timestamp.
    pub fn timestamp(mut self, timestamp: TimestampMs) -> Self {
        self.timestamp = Some(timestamp);
        self
    }

    /// Adds a header.
    pub fn header(mut self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Self {
        self.headers.push(Header { key: key.into(), value: Some(value.into()) });
        self
    }

    /// Returns the maximum size of the record in a batch before compression.
    pub(super) fn size_in_bytes(&self) -> usize {
        /// The maximum overhead of a record: the attributes byte, and six varints of up to five or
        /// ten bytes each.
        const OVERHEAD_MAX: usize = 1 + 5 + 10 + 5 + 5 + 5 + 5;
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let header = |header: &Header| 10 + header.key.len() + length(&header.value);
        OVERHEAD_MAX
            + length(&self.key)
            + length(&self.value)
            + self.headers.iter().map(header).sum::<usize>()
    }
}
