//! Checks an append against the state of its producers, without changing anything.
//!
//! The rules, in the order in which they are checked (KIP-98, KIP-360, KIP-890, KIP-1228):
//!
//! | # | applies to | rule | otherwise |
//! |---|---|---|---|
//! | 1 | clients | the last five batches do not include one with the same epoch and sequences, apart from those of ended transactions | `Duplicate` |
//! | 2 | all but replicas | the epoch is not below the highest seen | `StaleEpoch` |
//! | 3 | transactional data | the transaction is open here, or the coordinator has verified it | `InvalidTransaction` |
//! | 4 | clients | a new epoch begins with sequence 0; the same epoch continues after the last record | `OutOfOrder` |
//! | 5 | data | no plain record arrives while the producer's transaction is open | `InvalidTransaction` |
//! | 6 | markers | the coordinator epoch is not below that of the last marker | `FencedCoordinator` |
//!
//! An unknown producer may begin with any sequence: its state may have expired, or its records may
//! have been deleted, and a rejection would stop it permanently (KIP-360). A batch older than the
//! last five is out of order, since no client with at most five requests in flight can send it.

use protocol::control::EndTransactionMarker;
use protocol::error::ErrorCode;
use protocol::ids::{ProducerEpoch, ProducerId, Sequence};

use super::{Kind, KnownBatch, ProducedBatch, ProducerState, Producers};

/// The sender of an append, which determines what must be checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A Produce request: everything is checked.
    Client {
        /// True if the transaction coordinator has confirmed that the transaction is ongoing and
        /// includes this partition (KIP-890). Otherwise, transactional data is accepted only while
        /// its transaction is open here.
        verified: bool,
    },
    /// A group coordinator that writes the offsets of a transaction. Its records have no sequences,
    /// so these are not checked.
    Coordinator {
        /// The same as `verified` in `Origin::Client`.
        verified: bool,
    },
    /// WriteTxnMarkers: the transaction coordinator ends transactions.
    Markers {
        /// The feature level of `transaction.version`. From 2 on, the coordinator increments the
        /// epoch with every marker, so a marker with the current epoch is a late one from an
        /// earlier transaction.
        transaction_version: i16,
    },
    /// A leader's log, or our own log during a replay: everything is accepted.
    Replication,
}

/// The result of a successful check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendCheck {
    /// Append the batches, then apply each of them.
    Append,
    /// Append nothing, and respond with the offsets of this batch, which is already in the log.
    Duplicate(KnownBatch),
}

/// The reason why an append is rejected. This always rejects the whole request: no part of it may
/// reach the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Rejected {
    /// A newer instance of the producer has taken over. The client aborts, and requests a new
    /// epoch.
    #[error("producer {producer_id} has epoch {known}, but the batch has epoch {found}")]
    StaleEpoch {
        /// The producer.
        producer_id: ProducerId,
        /// The highest epoch seen.
        known: ProducerEpoch,
        /// The batch's epoch.
        found: ProducerEpoch,
    },
    /// An earlier batch is missing, or this one is too old to be recognized as a duplicate.
    #[error(
        "out of order sequence number for producer {producer_id} with epoch {producer_epoch}: \
         {found} follows {last}"
    )]
    OutOfOrder {
        /// The producer.
        producer_id: ProducerId,
        /// The batch's epoch.
        producer_epoch: ProducerEpoch,
        /// The last sequence of that epoch; −1 if the epoch has no records yet.
        last: Sequence,
        /// The batch's first sequence.
        found: Sequence,
    },
    /// The batch is transactional without an ongoing transaction, or not transactional during one.
    #[error("the batch of producer {producer_id} does not match its transaction state")]
    InvalidTransaction {
        /// The producer.
        producer_id: ProducerId,
    },
    /// The marker comes from a coordinator that has been replaced.
    #[error(
        "coordinator epoch {found} is stale: the last transaction of producer {producer_id} was ended in coordinator epoch {known}"
    )]
    FencedCoordinator {
        /// The producer.
        producer_id: ProducerId,
        /// The coordinator epoch of the last marker.
        known: i32,
        /// The coordinator epoch of this marker.
        found: i32,
    },
}

impl Rejected {
    /// Returns the error code for the client.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::StaleEpoch { .. } => ErrorCode::InvalidProducerEpoch,
            Self::OutOfOrder { .. } => ErrorCode::OutOfOrderSequenceNumber,
            Self::InvalidTransaction { .. } => ErrorCode::InvalidTxnState,
            Self::FencedCoordinator { .. } => ErrorCode::TransactionCoordinatorFenced,
        }
    }
}

impl Producers {
    /// Checks whether `batches`, with the offsets that they would get, may be appended. This
    /// changes nothing; call it under the same lock as the append.
    ///
    /// Each batch is checked against the state after the previous ones. Only batches that are
    /// already in the log count as duplicates, and a single duplicate makes the whole append a
    /// duplicate.
    ///
    /// # Errors
    /// [`Rejected`], with the error code for the client.
    pub fn check(
        &self,
        batches: &[ProducedBatch],
        origin: Origin,
    ) -> Result<AppendCheck, Rejected> {
        // The producer states after the earlier batches of this append. With a single batch, this
        // stays empty and allocates nothing.
        let mut pending: Vec<(ProducerId, ProducerState)> = Vec::new();
        for (at, batch) in batches.iter().enumerate() {
            if batch.producer_id == ProducerId::NONE {
                continue;
            }
            let logged = self.get(batch.producer_id);
            if origin.is_client()
                && let Some(state) = logged
                && let Some(known) = state.find(batch)
            {
                return Ok(AppendCheck::Duplicate(*known));
            }
            let state = match pending.iter().rfind(|(id, _)| *id == batch.producer_id) {
                Some((_, state)) => Some(state),
                None => logged,
            };
            check_batch(state, batch, origin)?;
            if at + 1 < batches.len() {
                pending.push((batch.producer_id, after(state, batch)));
            }
        }
        Ok(AppendCheck::Append)
    }
}

impl Origin {
    fn is_client(self) -> bool {
        matches!(self, Self::Client { .. })
    }

    fn is_transaction_verified(self) -> bool {
        match self {
            Self::Client { verified } | Self::Coordinator { verified } => verified,
            Self::Markers { .. } | Self::Replication => true,
        }
    }
}

fn check_batch(
    state: Option<&ProducerState>,
    batch: &ProducedBatch,
    origin: Origin,
) -> Result<(), Rejected> {
    if origin == Origin::Replication {
        return Ok(());
    }
    match batch.kind {
        Kind::Data { .. } => check_data(state, batch, origin),
        Kind::Marker(marker) => check_marker(state, batch, marker, origin),
    }
}

fn check_data(
    state: Option<&ProducerState>,
    batch: &ProducedBatch,
    origin: Origin,
) -> Result<(), Rejected> {
    let invalid = Rejected::InvalidTransaction { producer_id: batch.producer_id };
    let Some(state) = state else {
        // Only rule 3 can reject an unknown producer.
        let is_verified = !batch.is_transactional_data() || origin.is_transaction_verified();
        return if is_verified { Ok(()) } else { Err(invalid) };
    };
    // This comes before the check of the transaction: a fenced client must learn that it is fenced,
    // since it can recover from that.
    check_epoch(state, batch, batch.producer_epoch < state.epoch)?;
    let open = state.open_since.is_some();
    let continues = open && state.epoch == batch.producer_epoch;
    if batch.is_transactional_data() && !continues && !origin.is_transaction_verified() {
        return Err(invalid);
    }
    if origin.is_client() {
        check_sequence(state, batch)?;
    }
    if open && !batch.is_transactional_data() {
        return Err(invalid);
    }
    Ok(())
}

fn check_epoch(state: &ProducerState, batch: &ProducedBatch, stale: bool) -> Result<(), Rejected> {
    if !stale {
        return Ok(());
    }
    Err(Rejected::StaleEpoch {
        producer_id: batch.producer_id,
        known: state.epoch,
        found: batch.producer_epoch,
    })
}

fn check_sequence(state: &ProducerState, batch: &ProducedBatch) -> Result<(), Rejected> {
    let same_epoch = state.epoch == batch.producer_epoch;
    let last = if same_epoch { state.last_sequence() } else { Sequence::NONE };
    // NONE is −1, so an epoch without records begins with 0. `plus` wraps around as clients do.
    if batch.base_sequence == last.plus(1) {
        return Ok(());
    }
    Err(Rejected::OutOfOrder {
        producer_id: batch.producer_id,
        producer_epoch: batch.producer_epoch,
        last,
        found: batch.base_sequence,
    })
}

fn check_marker(
    state: Option<&ProducerState>,
    batch: &ProducedBatch,
    marker: EndTransactionMarker,
    origin: Origin,
) -> Result<(), Rejected> {
    let Some(state) = state else { return Ok(()) };
    // From version 2 on, a marker with the current epoch is late, unless no transaction is open:
    // then the marker was already written, and the response was lost (KAFKA-19999).
    let bumps_epoch = matches!(origin, Origin::Markers { transaction_version: 2.. });
    let late = bumps_epoch && batch.producer_epoch == state.epoch && state.open_since.is_some();
    check_epoch(state, batch, batch.producer_epoch < state.epoch || late)?;
    if marker.coordinator_epoch < state.coordinator_epoch {
        return Err(Rejected::FencedCoordinator {
            producer_id: batch.producer_id,
            known: state.coordinator_epoch,
            found: marker.coordinator_epoch,
        });
    }
    Ok(())
}

/// Returns the state after `batch` is applied.
fn after(state: Option<&ProducerState>, batch: &ProducedBatch) -> ProducerState {
    let mut state = state.cloned().unwrap_or_default();
    state.fold(batch);
    state
}
