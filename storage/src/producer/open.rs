//! Open transactions: their first offsets determine the last stable offset.

use std::collections::BTreeMap;

use protocol::control::Outcome;
use protocol::ids::{Offset, ProducerId};

/// The transactions of a partition that hold back the last stable offset.
///
/// A transaction moves through `undecided → unreplicated → gone`: its first record opens it, its
/// marker decides it, and the decision is final when the high watermark passes the marker. Both
/// maps are ordered by the offset of the transaction's first record, so the first unstable offset
/// is the smaller of their first keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Transactions {
    /// The transactions without a marker, by first offset.
    undecided: BTreeMap<Offset, ProducerId>,
    /// The transactions whose marker is not yet below the high watermark. Maps the first offset to
    /// the offset of the marker.
    unreplicated: BTreeMap<Offset, Offset>,
}

/// A transaction that a marker has just ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompletedTransaction {
    /// The producer.
    pub producer_id: ProducerId,
    /// The offset of its first record.
    pub first_offset: Offset,
    /// The offset of its marker.
    pub last_offset: Offset,
    /// The outcome. Only aborted transactions are added to the index.
    pub outcome: Outcome,
    /// The last stable offset once the marker is replicated: the first offset of the next
    /// transaction without a marker, or the offset after this marker. This is part of the index
    /// entry.
    pub last_stable_offset: Offset,
}

impl Transactions {
    /// Adds a transaction. Returns `false` if another one began at the same offset.
    pub(super) fn begin(&mut self, producer_id: ProducerId, first_offset: Offset) -> bool {
        self.undecided.insert(first_offset, producer_id).is_none()
    }

    /// # Panics
    /// If no transaction began at `first_offset`.
    pub(super) fn complete(
        &mut self,
        first_offset: Offset,
        last_offset: Offset,
        outcome: Outcome,
    ) -> CompletedTransaction {
        let began = self.undecided.remove(&first_offset);
        let producer_id = began.expect("only a transaction that began can end");
        self.unreplicated.insert(first_offset, last_offset);
        let last_stable_offset = self.first_undecided().unwrap_or(last_offset.next());
        CompletedTransaction { producer_id, first_offset, last_offset, outcome, last_stable_offset }
    }

    /// Records that everything below `offset` is replicated, so that markers below it are final.
    pub(super) fn replicated(&mut self, offset: Offset) {
        if !self.unreplicated.is_empty() {
            self.unreplicated.retain(|_, marker| *marker >= offset);
        }
    }

    pub(super) fn first_undecided(&self) -> Option<Offset> {
        self.undecided.keys().next().copied()
    }

    pub(super) fn first_unstable(&self) -> Option<Offset> {
        let unreplicated = self.unreplicated.keys().next().copied();
        [self.first_undecided(), unreplicated].into_iter().flatten().min()
    }
}
