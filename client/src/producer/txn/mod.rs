//! Transactions, which write records to many partitions and commit a group's offsets atomically
//! (KIP-98).
//!
//! ```no_run
//! # async fn example(producer: sapwood_client::producer::Producer, debit: sapwood_client::producer::Record,
//! #     credit: sapwood_client::producer::Record) -> Result<(), sapwood_client::Error> {
//! producer.init_transactions().await?;
//! producer.begin_transaction()?;
//! let both = [producer.send(debit).await?, producer.send(credit).await?];
//! match producer.commit_transaction().await {
//!     Ok(()) => {}
//!     Err(error) if error.is_retriable() => producer.commit_transaction().await?,
//!     Err(_) => producer.abort_transaction().await?,
//! }
//! # drop(both);
//! # Ok(())
//! # }
//! ```
//!
//! The application's calls talk to the coordinator, while the sender writes the records. They share
//! one [`Transaction`].

mod requests;
mod state;
#[cfg(test)]
mod tests;

use super::batch::Batch;
use super::{Producer, Shared, State};
use crate::boxed;
use crate::cluster::Cluster;
use crate::consumer::GroupMetadata;
use crate::error::Error;
use crate::offsets::Committed;
use protocol::ErrorCode;
use protocol::ids::TopicPartition;
use requests::Coordinator;
use state::{Session, TransactionVersion};

pub(super) use state::Transaction;

impl Producer {
    /// Must be called once, before any transaction. Fences the previous producer with this
    /// `transactional.id`, and aborts its transaction.
    ///
    /// Errors: [`Error::Invalid`] without a `transactional_id` in the options, or if called again.
    #[boxed]
    pub async fn init_transactions(&self) -> Result<(), Error> {
        self.transaction(|transaction| transaction.may_init())?;
        let found = self.coordinator()?.init(None).await?;
        self.transaction(|transaction| {
            transaction.initialized(found);
            Ok(())
        })
    }

    /// Begins a transaction, which includes all records that are sent until it ends.
    ///
    /// Errors: [`Error::Invalid`] before [`Producer::init_transactions`] or within another
    /// transaction; PRODUCER_FENCED if another producer has taken over the id.
    pub fn begin_transaction(&self) -> Result<(), Error> {
        self.transaction(Transaction::begin)
    }

    /// Adds offsets of a group to the transaction. Each is the offset of the next record to read,
    /// as with [`Consumer::commit_offsets`](crate::consumer::Consumer::commit_offsets). The member
    /// must still belong to the group (KIP-447).
    ///
    /// Errors: after any error that is not retriable, the transaction can only be aborted.
    #[boxed]
    pub async fn send_offsets_to_transaction(
        &self,
        offsets: &Committed,
        group: &GroupMetadata,
    ) -> Result<(), Error> {
        let _in_progress = self.shared.offsets.read().await;
        let session = self.transaction(Transaction::touch)?;
        let sent = self.coordinator()?.commit_offsets(session, offsets, group).await;
        if let Err(error) = &sent
            && !error.is_retriable()
        {
            self.shared.state.lock().record_failure(error);
        }
        sent
    }

    /// Stops accepting records, waits until the transaction's records are written, and commits the
    /// transaction.
    ///
    /// Errors: after a retriable error the outcome is unknown, and this method must be called
    /// again. After any other error, such as a record that was not written, the transaction can
    /// only be aborted. After PRODUCER_FENCED, the producer is unusable.
    #[boxed]
    pub async fn commit_transaction(&self) -> Result<(), Error> {
        self.transaction(Transaction::close)?;
        self.drain().await;
        let Some(session) = self.transaction(Transaction::commit)? else { return Ok(()) };
        let ended = self.coordinator()?.end(session, true).await;
        self.transaction(|transaction| transaction.ended(ended))
    }

    /// Aborts the transaction. Records that have not been sent yet are dropped.
    ///
    /// Errors: like [`Producer::commit_transaction`]. This method can be called again after a
    /// retriable error.
    #[boxed]
    pub async fn abort_transaction(&self) -> Result<(), Error> {
        let (session, unsent) = self.shared.state.lock().abort()?;
        self.shared.fail(unsent, &aborted());
        // Wait for the batches in flight, which would interfere with the next epoch.
        self.drain().await;
        let Some(session) = session else { return Ok(()) };
        let coordinator = self.coordinator()?;
        let ended = match coordinator.end(session, false).await {
            Ok(next) if next.version == TransactionVersion::Two => Ok(next),
            Err(error) if error.is_retriable() || is_fatal(&error) => Err(error),
            // This epoch's sequences have gaps, so request a new epoch. That also ends a
            // transaction in an unexpected state (KIP-360).
            Ok(_) | Err(_) => coordinator.init(Some(session.identity)).await,
        };
        self.transaction(|transaction| transaction.ended(ended))
    }

    /// Ends the producer's epoch, which aborts its transaction unless the commit has reached the
    /// coordinator (KIP-360).
    ///
    /// Unlike [`Producer::abort_transaction`], it does not wait for the requests in flight. It does
    /// not affect a producer that has taken over the `transactional.id`.
    #[boxed]
    pub(crate) async fn fence_own_epoch(self) -> Result<(), Error> {
        let identity = self.transaction(|transaction| Ok(transaction.identity()))?;
        let Some(identity) = identity else { return Ok(()) };
        // A quota may have paused the existing connections.
        let cluster = &Cluster::lazily(self.shared.cluster.options().clone());
        let coordinator = Coordinator { cluster, ..self.coordinator()? };
        match coordinator.init(Some(identity)).await {
            Err(error) if error.code() != Some(ErrorCode::ProducerFenced) => Err(error),
            _ => Ok(()),
        }
    }

    /// Waits until all records and offsets of the transaction have been written or have failed.
    async fn drain(&self) {
        self.flush().await;
        drop(self.shared.offsets.write().await);
    }

    fn transaction<T>(
        &self,
        act: impl FnOnce(&mut Transaction) -> Result<T, Error>,
    ) -> Result<T, Error> {
        act(self.shared.state.lock().transaction()?)
    }

    fn coordinator(&self) -> Result<Coordinator<'_>, Error> {
        self.shared.coordinator().ok_or(Error::Closed)
    }
}

impl Shared {
    /// Returns the transaction coordinator, or `None` if the producer is not transactional.
    pub(super) fn coordinator(&self) -> Option<Coordinator<'_>> {
        let id = self.options.transactional_id.as_deref()?;
        Some(Coordinator { cluster: &self.cluster, id, timeout: self.options.transaction_timeout })
    }
}

impl State {
    /// Abandons a batch that was sent. `is_unwritten` means that no broker wrote it. Marks the
    /// transaction as failed under the same lock, so that a concurrent commit cannot miss the loss.
    pub(super) fn fail_batch(&mut self, batch: &Batch, is_unwritten: bool, error: &Error) {
        self.batches.queue(&batch.partition).fail_batch(batch, is_unwritten);
        self.record_failure(error);
    }

    /// Removes the waiting batches of these partitions, which the caller must fail.
    pub(super) fn abandon(
        &mut self,
        which: impl Fn(&TopicPartition) -> bool,
        error: &Error,
    ) -> Vec<Batch> {
        let abandoned = self.batches.abandon(which);
        if !abandoned.is_empty() {
            self.record_failure(error);
        }
        abandoned
    }

    /// Marks the current transaction, if there is one, as failed, so that it cannot be committed.
    pub(super) fn record_failure(&mut self, error: &Error) {
        if let Some(transaction) = &mut self.transaction {
            transaction.record_failure(error);
        }
    }

    /// Ends the transaction and removes its unsent batches under one lock, so that the sender
    /// cannot send them in the next one.
    fn abort(&mut self) -> Result<(Option<Session>, Vec<Batch>), Error> {
        let session = self.transaction()?.abort()?;
        Ok((session, self.batches.abandon(|_| true)))
    }

    fn transaction(&mut self) -> Result<&mut Transaction, Error> {
        let none = || Error::Invalid("transactions require a transactional.id".into());
        self.transaction.as_mut().ok_or_else(none)
    }
}

fn aborted() -> Error {
    let reason = Some("the transaction was aborted");
    Error::refused("write a record", ErrorCode::TransactionAbortable, reason)
}

/// Returns whether another producer has taken over the transactional id, or this producer is not
/// authorized to use it.
fn is_fatal(error: &Error) -> bool {
    matches!(
        error.code(),
        Some(
            ErrorCode::ProducerFenced
                | ErrorCode::InvalidProducerEpoch
                | ErrorCode::TransactionalIdAuthorizationFailed
                | ErrorCode::ClusterAuthorizationFailed
        )
    )
}
