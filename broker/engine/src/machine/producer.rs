//! The identity of an idempotent or transactional producer.

use protocol::control::EndTransactionMarker;
use protocol::ids::{ProducerEpoch, ProducerId};

/// A producer id with its epoch. A higher epoch fences the lower ones of the same id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Producer {
    /// The producer id.
    pub id: ProducerId,
    /// The producer epoch.
    pub epoch: ProducerEpoch,
}

impl Producer {
    /// Returns the producer with this id at epoch 0.
    pub const fn first(id: ProducerId) -> Self {
        Self { id, epoch: ProducerEpoch(0) }
    }

    /// Returns the next epoch of the same id, or `None` if there is none. The very last epoch is
    /// reserved for fencing.
    pub fn next(self) -> Option<Self> {
        (self.epoch.get() < i16::MAX - 1).then(|| self.fencing())
    }

    /// Returns the producer as it was before the end of a transaction bumped its epoch. `id` is its
    /// previous id, which may have changed.
    pub(crate) fn before(self, id: ProducerId) -> Self {
        match self.epoch.get() {
            0 => Self { id, epoch: ProducerEpoch(i16::MAX - 1) },
            epoch => Self { epoch: ProducerEpoch(epoch - 1), ..self },
        }
    }

    /// Returns the epoch with which the coordinator aborts a transaction and fences its producer.
    pub(crate) fn fencing(self) -> Self {
        Self { epoch: ProducerEpoch(self.epoch.get().saturating_add(1)), ..self }
    }
}

/// The kind of batch a record is written in: plain, transactional or control.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchKind {
    /// A plain batch.
    Plain,
    /// Part of this producer's transaction.
    Transaction(Producer),
    /// A marker that ends this producer's transaction.
    Marker(Producer, EndTransactionMarker),
}
