//! A produced batch: the producer data in its header, or in the record of a marker.

use protocol::control::EndTransactionMarker;
use protocol::ids::{Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};

/// The properties of a batch that matter for its producer's state. The offsets are those that the
/// leader assigned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducedBatch {
    /// [`ProducerId::NONE`] if the producer is not idempotent; such a batch passes every check.
    pub producer_id: ProducerId,
    /// The epoch of the producer ID.
    pub producer_epoch: ProducerEpoch,
    /// The sequence of the first record; [`Sequence::NONE`] in markers and in a coordinator's own
    /// batches.
    pub base_sequence: Sequence,
    /// The offset of the first record, even if a compaction has removed it.
    pub base_offset: Offset,
    /// The difference between the last and the first offset; not negative.
    pub last_offset_delta: i32,
    /// The largest timestamp of its records.
    pub max_timestamp: TimestampMs,
    /// Data, or the end of a transaction.
    pub kind: Kind,
}

/// The purpose of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Records of a client, or of a coordinator on its behalf.
    Data {
        /// True if they belong to a transaction, and stay invisible to read-committed consumers
        /// until it ends.
        transactional: bool,
    },
    /// The marker with which the transaction coordinator ends the producer's transaction.
    Marker(EndTransactionMarker),
}

impl ProducedBatch {
    /// Returns the offset of the last record.
    pub fn last_offset(&self) -> Offset {
        self.base_offset.plus(i64::from(self.last_offset_delta))
    }

    /// Returns the sequence of the last record, or [`Sequence::NONE`] if the batch has no
    /// sequences.
    pub fn last_sequence(&self) -> Sequence {
        if self.base_sequence == Sequence::NONE {
            return Sequence::NONE;
        }
        self.base_sequence.plus(self.last_offset_delta)
    }

    /// Returns whether the records belong to a transaction. A marker ends a transaction, but does
    /// not belong to it.
    pub(super) fn is_transactional_data(&self) -> bool {
        matches!(self.kind, Kind::Data { transactional: true })
    }
}
