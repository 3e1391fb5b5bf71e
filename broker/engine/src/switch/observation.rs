//! An observation: the state of both clusters, as far as a switch depends on it.

use std::time::Duration;

use protocol::ids::{Offset, PartitionIndex, ProducerId, TopicName, TopicPartition};

use crate::metadata::codec::structs;

/// The state of the topics of a switch on both sides. The source is read first, so this cluster's offsets are never the older ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Observation {
    /// Every partition of the topics, always in the same order.
    pub partitions: Vec<(Progress, SourceEnd)>,
    /// The group members that are connected to the source directly.
    pub direct_members: Vec<DirectMember>,
    /// The groups that have members on the side that takes over, which prevents their offsets from being handed over.
    pub occupied_groups: Vec<String>,
    /// The transactions that are open on the side that hands over, each with its age.
    pub open_transactions: Vec<(String, Duration)>,
}

/// The report of a partition's leader in this cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The topic.
    pub topic: TopicName,
    /// The partition.
    pub index: PartitionIndex,
    /// The high watermark.
    pub high_watermark: Offset,
    /// The offset up to which the records survive a power failure, as those acknowledged for `acks=all` do.
    pub durable: Offset,
    /// The log end offset.
    pub end: Offset,
    /// True if the source has acknowledged a forwarded batch that has not been copied yet, or if the end of the source's log is not
    /// known to be a copy of the end here.
    pub awaits_copy: bool,
    /// The producers that have recently written to the source directly.
    pub direct_writers: Vec<ProducerId>,
    /// True if at least `min.insync.replicas` replicas are in sync.
    pub has_replicas: bool,
    /// True if the leader's log directory accepts records.
    pub has_space: bool,
    /// The highest coordinator epoch among the transaction markers in the log, or −1 if there are none.
    pub coordinator_epoch: i32,
}

structs! {
    Progress {
        topic, index, high_watermark, durable, end, awaits_copy, direct_writers, has_replicas, has_space, coordinator_epoch
    }
}

/// The end of a partition at the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceEnd {
    /// The high watermark.
    pub high_watermark: Offset,
    /// The last stable offset, which is lower while a transaction is open.
    pub last_stable: Offset,
    /// False if the leader may have records beyond the high watermark, which it may have acknowledged for `acks=1`.
    pub is_replicated: bool,
}

/// A group member that has not moved to this cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectMember {
    /// Its group.
    pub group: String,
    /// Its `client.id`.
    pub client_id: String,
    /// The address that it connects from.
    pub host: String,
}

impl Progress {
    /// Returns the partition that the report is about.
    pub fn partition(&self) -> TopicPartition {
        TopicPartition { topic: self.topic.clone(), partition: self.index }
    }
}

impl Observation {
    /// Returns the end of each partition at the source.
    pub(super) fn source_ends(&self) -> impl Iterator<Item = Offset> {
        self.partitions.iter().map(|(_, source)| source.high_watermark)
    }
}
