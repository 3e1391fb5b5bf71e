//! An observation: the state of both clusters, as far as a switch depends on it.

use std::time::Duration;

use protocol::ids::Offset;
use protocol::link::Progress;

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

impl Observation {
    /// Returns the end of each partition at the source.
    pub(super) fn source_ends(&self) -> impl Iterator<Item = Offset> {
        self.partitions.iter().map(|(_, source)| source.high_watermark)
    }
}
