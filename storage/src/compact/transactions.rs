//! Tracks transactions during compaction: which batches were aborted, and which markers are still
//! needed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use protocol::control::Outcome;
use protocol::ids::{Offset, ProducerId};

use crate::segment::txn_index::AbortedTransaction;

/// The state of the transactions at one point of the log. Each pass needs a new instance, and
/// begins at the log's start.
#[derive(Clone, Debug, Default)]
pub(super) struct Transactions {
    /// The aborted transactions that have not begun yet, by first offset.
    upcoming: VecDeque<AbortedTransaction>,
    /// The aborted transactions whose marker has not been read yet, and whether the log still has
    /// any of their batches.
    aborted: BTreeMap<ProducerId, (AbortedTransaction, bool)>,
    /// The producers of transactions that were not aborted and still have a batch in the log.
    committed: BTreeSet<ProducerId>,
}

/// The reason for keeping or dropping a marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MarkerUse {
    /// The log still has records of its transaction.
    Needed,
    /// As [`MarkerUse::Needed`], but the transaction was aborted and must stay in the transaction
    /// index.
    NeededForAbort(AbortedTransaction),
    /// No record of its transaction is left. The marker is kept for `delete.retention.ms`, like
    /// a tombstone.
    Obsolete,
}

impl Transactions {
    /// Creates the state for a pass. `aborted` holds all aborted transactions that overlap the part
    /// to be read.
    pub(super) fn new(aborted: impl Iterator<Item = AbortedTransaction>) -> Self {
        let mut upcoming: Vec<_> = aborted.collect();
        upcoming.sort_unstable_by_key(|transaction| transaction.first_offset);
        Self { upcoming: upcoming.into(), ..Self::default() }
    }

    /// Processes a transactional data batch. Returns whether its transaction was aborted.
    pub(super) fn is_aborted(&mut self, producer: ProducerId, last_offset: Offset) -> bool {
        self.advance(last_offset);
        match self.aborted.get_mut(&producer) {
            Some((_, in_log)) => {
                *in_log = true;
                true
            }
            None => {
                self.committed.insert(producer);
                false
            }
        }
    }

    /// Processes a marker.
    pub(super) fn end(
        &mut self,
        producer: ProducerId,
        outcome: Outcome,
        offset: Offset,
    ) -> MarkerUse {
        self.advance(offset);
        match outcome {
            Outcome::Commit if self.committed.remove(&producer) => MarkerUse::Needed,
            Outcome::Commit => MarkerUse::Obsolete,
            Outcome::Abort => match self.aborted.remove(&producer) {
                Some((transaction, true)) => MarkerUse::NeededForAbort(transaction),
                _ => MarkerUse::Obsolete,
            },
        }
    }

    /// Starts tracking the aborted transactions whose first offset is at most `offset`.
    fn advance(&mut self, offset: Offset) {
        while let Some(next) = self.upcoming.pop_front_if(|next| next.first_offset <= offset) {
            self.aborted.entry(next.producer_id).or_insert((next, false));
        }
    }
}
