//! Ends a transaction (by request, on a timeout, or for a new producer), and tracks its markers
//! until they are written.

use std::collections::BTreeSet;

use protocol::ErrorCode;
use protocol::control::Outcome;

use super::ids::TransactionalId;
use super::input::{EndTransaction, Markers, Output, Reply};
use super::machine::{Coordinator, MARKERS_WAIT, Response};
use super::records::Record;
use super::timers::Timer;
use super::transaction::{State, Transaction};
use crate::machine::{Now, Out, Producer};

impl Coordinator {
    pub(super) fn end(
        &mut self,
        now: Now,
        request: &EndTransaction,
        out: &mut Out<Self>,
    ) -> Response {
        let EndTransaction { id, producer, outcome, next } = request;
        let refused = |error| Response::Now(Reply::EndTransaction(Err(error)));
        let ended = |producer| Response::Committed(Reply::EndTransaction(Ok(producer)));
        let known = match self.transaction_of(id, *producer) {
            Ok(known) => known,
            Err(error) => {
                let again = self.handle_retried_end(request).unwrap_or(Err(error));
                return again.map_or_else(refused, ended);
            }
        };
        match (known.state, *next) {
            (State::Ongoing, None) => {
                let value = known.clone();
                self.decide(now, id.clone(), value, *outcome, out);
                ended(*producer)
            }
            (State::Ongoing, Some(next)) => {
                let next_id = (next.id != producer.id).then_some(next.id);
                let value = Transaction { next_id, ..with_next_epoch(known) };
                self.previous_producers.insert(id.clone(), *producer);
                self.decide(now, id.clone(), value, *outcome, out);
                ended(next)
            }
            // A retry: the producer did not receive the first response.
            (State::Preparing(decided) | State::Complete(decided), None) if decided == *outcome => {
                ended(*producer)
            }
            (State::Preparing(_), Some(_)) => Response::Later,
            // No partition was added to the transaction, but some of its records may be in flight.
            (State::Empty | State::Complete(_), Some(next)) if *outcome == Outcome::Abort => {
                let state = State::Complete(Outcome::Abort);
                let value = Transaction {
                    producer: next,
                    state,
                    updated: now.wall,
                    ..with_next_epoch(known)
                };
                out.record(Record { id: id.clone(), value: Some(value) });
                ended(next)
            }
            _ => refused(ErrorCode::InvalidTxnState),
        }
    }

    /// Returns the response to a retried EndTxn, or to an EndTxn for a transaction that the
    /// coordinator has aborted; otherwise `None`.
    fn handle_retried_end(&self, request: &EndTransaction) -> Option<Result<Producer, ErrorCode>> {
        let known = self.transaction(&request.id)?;
        if request.next.is_none() || known.ended_by != Some(request.producer) {
            return None;
        }
        match known.state {
            State::Preparing(decided) | State::Complete(decided) if decided == request.outcome => {
                known.successor().map(Ok)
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
        let Some(known) = self.transaction(&id).filter(|known| known.state == State::Ongoing)
        else {
            return;
        };
        let ended = with_next_epoch(known);
        let producer = known.producer;
        self.previous_producers.insert(id.clone(), producer);
        self.decide(now, id, ended, Outcome::Abort, out);
    }

    /// Makes the final decision on how a transaction ends. The markers are written once the
    /// decision is on disk.
    fn decide(
        &mut self,
        now: Now,
        id: TransactionalId,
        ended: Transaction,
        outcome: Outcome,
        out: &mut Out<Self>,
    ) {
        let value = Transaction { state: State::Preparing(outcome), updated: now.wall, ..ended };
        self.timers.cancel(&Timer::Open(id.clone()));
        self.timers.set(Timer::Markers(id.clone()), now.instant.after(MARKERS_WAIT));
        let decision = self.next_decision();
        self.request_markers(&id, &value, outcome, decision, out);
        out.record(Record { id, value: Some(value) });
    }

    pub(super) fn next_decision(&mut self) -> u64 {
        self.decisions += 1;
        self.decisions
    }

    /// Requests the markers, to be written once the decision is on disk.
    pub(super) fn request_markers(
        &mut self,
        id: &TransactionalId,
        known: &Transaction,
        outcome: Outcome,
        decision: u64,
        out: &mut Out<Self>,
    ) {
        assert_eq!(known.state, State::Preparing(outcome), "markers carry the stored decision");
        self.pending_markers.insert(id.clone(), decision);
        let partitions = known.partitions.clone();
        let bumps_epoch = known.ended_by.is_some();
        let id = id.clone();
        let producer = known.producer;
        let markers = Markers { id, decision, producer, outcome, bumps_epoch, partitions };
        out.commit_then(Output::Markers(markers));
    }

    pub(super) fn written(
        &mut self,
        now: Now,
        id: TransactionalId,
        decision: u64,
        out: &mut Out<Self>,
    ) {
        if !self.awaits_markers(&id, decision) {
            return;
        }
        self.pending_markers.remove(&id);
        let Some(known) = self.transaction(&id) else { return };
        let State::Preparing(outcome) = known.state else { return };
        let value = Transaction {
            producer: known.next_id.map_or(known.producer, Producer::first),
            state: State::Complete(outcome),
            partitions: BTreeSet::new(),
            updated: now.wall,
            next_id: None,
            ..known.clone()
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
fn with_next_epoch(known: &Transaction) -> Transaction {
    let producer = known.producer.fencing();
    let ended_by = Some(known.producer);
    Transaction { producer, ended_by, ..known.clone() }
}
