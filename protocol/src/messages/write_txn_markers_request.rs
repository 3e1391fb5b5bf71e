//! The request of WriteTxnMarkers, versions 1 and 2.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::{ProducerId, TopicName};

/// The outcomes of transactions, sent to a broker that leads some of their partitions.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WriteTxnMarkersRequest {
    /// The markers, one for each transaction.
    pub markers: Vec<WritableTxnMarker>,
    /// Fields from newer brokers.
    pub unknown_tagged_fields: BTreeMap<i32, Bytes>,
}

/// The outcome of a transaction.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WritableTxnMarker {
    /// The producer of the transaction.
    pub producer_id: ProducerId,
    /// The producer epoch with which the transaction ends.
    pub producer_epoch: i16,
    /// True if the transaction was committed.
    pub transaction_result: bool,
    /// The partitions to write the marker to.
    pub topics: Vec<WritableTxnMarkerTopic>,
    /// The leader epoch of the coordinator's partition of `__transaction_state`.
    pub coordinator_epoch: i32,
    /// The level of `transaction.version` with which the transaction ended. Since version 2
    /// (KIP-1228).
    pub transaction_version: i8,
    /// Fields from newer brokers.
    pub unknown_tagged_fields: BTreeMap<i32, Bytes>,
}

/// Partitions of a topic.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WritableTxnMarkerTopic {
    /// The topic.
    pub name: TopicName,
    /// The partitions.
    pub partition_indexes: Vec<i32>,
    /// Fields from newer brokers.
    pub unknown_tagged_fields: BTreeMap<i32, Bytes>,
}

impl WriteTxnMarkersRequest {
    /// Sets the markers.
    pub fn with_markers(self, markers: Vec<WritableTxnMarker>) -> Self {
        Self { markers, ..self }
    }
}
