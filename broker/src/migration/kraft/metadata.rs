//! The metadata of a Kafka cluster, as one of its nodes has stored it.

use std::collections::{BTreeMap, BTreeSet};

use engine::metadata::{Image, METADATA_VERSION};
use protocol::ids::{NodeId, PartitionIndex, TopicId};
use uuid::Uuid;

use super::position::Position;
use super::releases;

/// The metadata of a Kafka cluster, as one of its nodes has stored it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KafkaMetadata {
    /// The cluster in its stopped state: all brokers are fenced and no partition has a leader, so
    /// the first election raises each leader epoch. The features are at Sapwood's highest levels,
    /// and the configuration is not validated. The cluster id is unset, because Kafka stores it
    /// only in `meta.properties`.
    pub image: Image,
    /// The levels that Kafka had finalized. They include a supported level of `metadata.version`.
    pub features: BTreeMap<String, i16>,
    /// The end of the snapshot that was read, if there was one.
    pub snapshot: Option<Position>,
    /// The end of the log, which includes uncommitted records.
    pub end: Position,
    /// The registered controllers. Controllers register since Kafka 3.7.
    pub controllers: BTreeSet<NodeId>,
    /// The voters with their directory ids (KIP-853). Empty for a static quorum.
    pub voters: BTreeMap<NodeId, Uuid>,
    /// The log dir of each replica whose log dir is known (KIP-858).
    pub directories: BTreeMap<(TopicId, PartitionIndex, NodeId), Uuid>,
    /// True if a migration from ZooKeeper has begun and is not finished (KIP-866).
    pub is_migrating: bool,
}

impl KafkaMetadata {
    /// Returns the name of Kafka's `metadata.version`, such as `4.3-IV0`.
    pub fn release_name(&self) -> &'static str {
        let level = self.features.get(METADATA_VERSION).copied();
        level.and_then(releases::at_level).map_or("unknown", |(name, ..)| name)
    }
}
