//! A partition that has returned from the trash, and the producers that wrote to it before.
//!
//! The markers of their open transactions could not reach the trash, so the topic's history has
//! kept them. A leader writes them before it accepts any other record of those producers.
//! Otherwise, the marker of a producer's next transaction would decide the old one too.

use protocol::batch::RecordBatch;
use protocol::control::EndTransactionMarker;
use protocol::ids::{LeaderEpoch, Offset, ProducerId, TimestampMs};
use storage::producer::Origin;

use super::{AppendError, Partition, Waiter};
use crate::machine::{Producer, TransactionOutcome};

impl<W: Waiter> Partition<W> {
    /// Writes the markers that this partition has missed. Call this under the same lock as
    /// [`Self::become_leader`], and again until it returns `Ok(true)`: then no transaction from
    /// before the undelete is open.
    ///
    /// `restored_in` is the leader epoch of that undelete. `transaction_outcome` gets each open
    /// transaction, and the leader epoch in which it began.
    pub fn end_old_transactions(
        &mut self,
        restored_in: LeaderEpoch,
        transaction_outcome: impl Fn(Producer, LeaderEpoch) -> Option<TransactionOutcome>,
        now: TimestampMs,
    ) -> Result<bool, AppendError> {
        self.blocked_producers.clear();
        self.restored_in = restored_in;
        if self.local_leader().is_err() {
            return Ok(true);
        }
        let old = self.old_transactions(transaction_outcome);
        // Block the producers first, so that they stay blocked if an append below fails.
        for (producer, outcome) in &old {
            if *outcome != TransactionOutcome::Continues {
                self.blocked_producers.push(producer.id);
            }
        }
        let mut have_all_ended = true;
        for (producer, transaction_outcome) in old {
            let TransactionOutcome::Ended(outcome, epoch) = transaction_outcome else {
                have_all_ended = false;
                continue;
            };
            let known = self.log.producers().get(producer.id);
            let coordinator_epoch = known.map_or(0, |known| known.coordinator_epoch.max(0));
            let marker = EndTransactionMarker { outcome, coordinator_epoch };
            let batch = marker.batch(producer.id, epoch, now, LeaderEpoch(0), Offset::ZERO);
            self.append(vec![batch], now, Origin::Markers { transaction_version: 0 })?;
            self.blocked_producers.retain(|id| *id != producer.id);
        }
        Ok(have_all_ended)
    }

    /// Returns the producers whose old transactions get their markers from the history, not from a
    /// coordinator.
    pub fn blocked_producers(&self) -> &[ProducerId] {
        &self.blocked_producers
    }

    /// Returns whether these batches must wait for the marker of an old transaction.
    pub(super) fn has_blocked_producer(&self, batches: &[RecordBatch]) -> bool {
        !self.blocked_producers.is_empty()
            && batches
                .iter()
                .any(|batch| self.blocked_producers.contains(&batch.header().producer_id))
    }

    /// Forgets the old batches of a producer that treats this partition as a new one, and restarts
    /// its sequence numbers. They would otherwise be dropped as duplicates. Only the timestamp
    /// tells such a batch from a retry.
    pub(super) fn forget_old_batches(&mut self, batches: &[RecordBatch]) {
        if self.restored_in == LeaderEpoch::NONE {
            return;
        }
        for header in batches.iter().map(RecordBatch::header).filter(|header| !header.is_control())
        {
            let Some(state) = self.log.producers().get(header.producer_id) else { continue };
            let Some(last) = state.last_batch() else { continue };
            let is_old = self.log.epochs().epoch_at(last.last_offset) < Some(self.restored_in);
            let is_retry = state.batches().iter().any(|known| {
                (known.base_sequence(), known.timestamp)
                    == (header.base_sequence, header.max_timestamp)
            });
            let goes_back = header.base_sequence <= last.last_sequence
                && header.base_sequence != last.last_sequence.plus(1);
            if is_old && goes_back && !is_retry && header.producer_epoch == state.epoch {
                self.log.producers_mut().forget_batches(header.producer_id);
            }
        }
    }

    fn old_transactions(
        &self,
        transaction_outcome: impl Fn(Producer, LeaderEpoch) -> Option<TransactionOutcome>,
    ) -> Vec<(Producer, TransactionOutcome)> {
        let mut old = Vec::new();
        for (id, state) in self.log.producers().iter() {
            let Some(first_offset) = state.open_since else { continue };
            let first_offset = first_offset.max(self.log.start_offset());
            let Some(began_in) = self.log.epochs().epoch_at(first_offset) else { continue };
            let producer = Producer { id, epoch: state.epoch };
            if let Some(outcome) = transaction_outcome(producer, began_in) {
                old.push((producer, outcome));
            }
        }
        old
    }
}
