//! The two-phase commit that ends a transaction: by request, on a timeout, or for a new producer.
//!
//! 1. `prepare` logs the outcome. Once that record is committed, the outcome is final, and the
//!    markers are requested.
//! 2. `complete` logs that all partitions have their markers.

use std::collections::BTreeSet;

use protocol::ErrorCode;
use protocol::control::Outcome;

use super::ids::TransactionalId;
use super::input::{EndTransaction, Markers, Output, Reply};
use super::machine::{Coordinator, MARKER_RETRY_INTERVAL, Response};
use super::records::Record;
use super::timers::Timer;
use super::transaction::{State, Transaction};
use crate::machine::{Now, Out, Producer};

impl Coordinator {
    /// Handles EndTxn. `request.next` is set if the end bumps the producer's epoch (KIP-890).
    pub(super) fn end_transaction(
        &mut self,
        now: Now,
        request: &EndTransaction,
        out: &mut Out<Self>,
    ) -> Response {
        let EndTransaction { id, producer, outcome, next } = request;
        let refused = |error| Response::Now(Reply::EndTransaction(Err(error)));
        let ended = |producer| Response::Committed(Reply::EndTransaction(Ok(producer)));
        // librdkafka sends an abort without waiting for the response to AddPartitionsToTxn. If that
        // request still waits for markers, it must not begin a transaction after the abort. An end
        // that bumps the epoch fences it anyway.
        let mut cancelled_add = false;
        if *outcome == Outcome::Abort && next.is_none() {
            cancelled_add = self.cancel_waiting_adds(id, *producer, out);
        }
        let transaction = match self.transaction_of(id, *producer) {
            Ok(transaction) => transaction,
            Err(error) => {
                // The sender may not be fenced: the end of its own transaction has bumped the
                // epoch.
                return match self.handle_retried_end(request) {
                    Some(Ok(successor)) => ended(successor),
                    Some(Err(retry_error)) => refused(retry_error),
                    None => refused(error),
                };
            }
        };
        match (transaction.state, *next) {
            (State::Ongoing, None) => {
                let value = transaction.clone();
                self.prepare(now, id.clone(), value, *outcome, out);
                ended(*producer)
            }
            (State::Ongoing, Some(next)) => {
                // The markers need the old producer id, so a new one takes effect only after them.
                let next_id = if next.id == producer.id { None } else { Some(next.id) };
                let value = Transaction { next_id, ..with_next_epoch(transaction) };
                self.previous_producers.insert(id.clone(), *producer);
                self.prepare(now, id.clone(), value, *outcome, out);
                ended(next)
            }
            // The aborted transaction has no partitions, so there is nothing to write. The stored
            // state is that of the previous transaction.
            (_, None) if cancelled_add => ended(*producer),
            // A retry: the producer did not receive the first response.
            (State::Preparing(decided) | State::Complete(decided), None) if decided == *outcome => {
                ended(*producer)
            }
            // The sender has the bumped epoch, so the request is for its next transaction.
            (State::Preparing(_), Some(_)) => Response::Parked,
            // No partition was added to the transaction, but some of its records may be in flight.
            // The new epoch fences them, and no marker is needed.
            (State::Empty | State::Complete(_), Some(next)) if *outcome == Outcome::Abort => {
                let state = State::Complete(Outcome::Abort);
                let value = Transaction {
                    producer: next,
                    state,
                    updated: now.wall,
                    ..with_next_epoch(transaction)
                };
                out.record(Record { id: id.clone(), value: Some(value) });
                ended(next)
            }
            // A commit without a transaction. The leaders add the partitions, so they may have
            // begun one at a successor that neither the producer nor this coordinator knows of.
            // The refusal is fatal, so it waits for a write, which a replaced coordinator cannot
            // commit. The producer then gets NOT_COORDINATOR instead.
            (State::Empty | State::Complete(_), Some(_)) => {
                out.record(Record { id: id.clone(), value: Some(transaction.clone()) });
                Response::Committed(Reply::EndTransaction(Err(ErrorCode::InvalidTxnState)))
            }
            _ => refused(ErrorCode::InvalidTxnState),
        }
    }

    /// Returns the response to a retried EndTxn, or to an EndTxn for a transaction that the
    /// coordinator has aborted; otherwise `None`.
    fn handle_retried_end(&self, request: &EndTransaction) -> Option<Result<Producer, ErrorCode>> {
        let transaction = self.transaction(&request.id)?;
        if request.next.is_none() || transaction.ended_by != Some(request.producer) {
            return None;
        }
        match transaction.state {
            State::Preparing(decided) | State::Complete(decided) if decided == request.outcome => {
                transaction.successor().map(Ok)
            }
            // The transaction has timed out. The client aborts it, and continues.
            State::Preparing(Outcome::Abort) | State::Complete(Outcome::Abort) => {
                Some(Err(ErrorCode::TransactionAbortable))
            }
            _ => Some(Err(ErrorCode::InvalidTxnState)),
        }
    }

    /// Aborts a transaction on the coordinator's initiative, and fences the producer.
    pub(super) fn abort(&mut self, now: Now, id: TransactionalId, out: &mut Out<Self>) {
        let Some(transaction) = self.transaction(&id) else { return };
        if transaction.state != State::Ongoing {
            return;
        }
        // The markers carry the next epoch, so the partitions refuse late records of the producer.
        let ended = with_next_epoch(transaction);
        let producer = transaction.producer;
        self.previous_producers.insert(id.clone(), producer);
        self.prepare(now, id, ended, Outcome::Abort, out);
    }

    /// Phase one: makes the final decision on how a transaction ends. The markers are written once
    /// the decision is on disk.
    fn prepare(
        &mut self,
        now: Now,
        id: TransactionalId,
        ended: Transaction,
        outcome: Outcome,
        out: &mut Out<Self>,
    ) {
        assert_eq!(ended.state, State::Ongoing, "the outcome of a transaction is decided once");
        let value = Transaction { state: State::Preparing(outcome), updated: now.wall, ..ended };
        self.timers.cancel(&Timer::Timeout(id.clone()));
        self.timers.set(Timer::Markers(id.clone()), now.instant.after(MARKER_RETRY_INTERVAL));
        let decision = self.next_decision();
        self.request_markers(&id, &value, outcome, decision, out);
        out.record(Record { id, value: Some(value) });
    }

    /// Returns a number that no earlier decision of this coordinator has.
    pub(super) fn next_decision(&mut self) -> u64 {
        self.decisions += 1;
        self.decisions
    }

    /// Requests the markers, to be written once the decision is on disk.
    pub(super) fn request_markers(
        &mut self,
        id: &TransactionalId,
        transaction: &Transaction,
        outcome: Outcome,
        decision: u64,
        out: &mut Out<Self>,
    ) {
        assert_eq!(
            transaction.state,
            State::Preparing(outcome),
            "markers carry the stored decision"
        );
        self.pending_markers.insert(id.clone(), decision);
        let partitions = transaction.partitions.clone();
        let bumps_epoch = transaction.ended_by.is_some();
        let id = id.clone();
        let producer = transaction.producer;
        let markers = Markers { id, decision, producer, outcome, bumps_epoch, partitions };
        // A marker must not precede the decision in the log. After a failover, the next coordinator
        // could otherwise abort a transaction that some partitions have committed.
        out.commit_then(Output::Markers(markers));
    }

    /// Phase two: records that all partitions have the markers of this decision.
    pub(super) fn complete(
        &mut self,
        now: Now,
        id: TransactionalId,
        decision: u64,
        out: &mut Out<Self>,
    ) {
        // Retried markers are confirmed more than once. A late confirmation must not complete the
        // id's next transaction.
        if !self.awaits_markers(&id, decision) {
            return;
        }
        self.pending_markers.remove(&id);
        let Some(transaction) = self.transaction(&id) else { return };
        let State::Preparing(outcome) = transaction.state else { return };
        let value = Transaction {
            producer: transaction.next_id.map_or(transaction.producer, Producer::first),
            state: State::Complete(outcome),
            partitions: BTreeSet::new(),
            updated: now.wall,
            next_id: None,
            ..transaction.clone()
        };
        self.timers.cancel(&Timer::Markers(id.clone()));
        if self.waiting.contains_key(&id) {
            // The waiting requests are handled after this record is applied.
            self.timers.set(Timer::Waiting(id.clone()), now.instant);
        }
        out.record(Record { id, value: Some(value) });
    }
}

/// Returns the transaction with its producer epoch bumped, which fences the current epoch.
fn with_next_epoch(transaction: &Transaction) -> Transaction {
    let producer = transaction.producer.fencing();
    let ended_by = Some(transaction.producer);
    Transaction { producer, ended_by, ..transaction.clone() }
}
