//! The coordinator's state machine.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use protocol::ErrorCode;
use protocol::control::Outcome;
use protocol::ids::TimestampMs;

use super::config::TransactionConfig;
use super::ids::TransactionalId;
use super::input::{
    AddPartitions, Described, InitProducer, Input, Output, Reply, Request, VerifyPartitions,
};
use super::records::Record;
use super::timers::{Timer, Timers};
use super::transaction::{State, Transaction};
use crate::machine::{Instant, Machine, Now, Out, Producer, Ticket};

/// The coordinator of all transactional ids whose state is in one partition of
/// `__transaction_state`.
#[derive(Debug)]
pub struct Coordinator {
    config: TransactionConfig,
    /// Hard state, which only `apply` changes. Boxed, because a B-tree leaves many entries unused.
    pub(super) stored: BTreeMap<TransactionalId, Box<Transaction>>,
    /// Soft state: the requests that wait for the markers of the previous transaction, with their
    /// deadlines.
    pub(super) waiting: BTreeMap<TransactionalId, VecDeque<(Instant, Ticket, Request)>>,
    /// Soft state: each id's previous producer id and epoch, so that a producer that missed a
    /// response can repeat its request (KIP-360).
    pub(super) previous_producers: BTreeMap<TransactionalId, Producer>,
    /// Soft state: for each id, the sequence number of the decision (to commit or abort) whose
    /// markers are being written.
    pub(super) pending_markers: BTreeMap<TransactionalId, u64>,
    /// Soft state: the number of decisions so far.
    pub(super) decisions: u64,
    /// The number of stored transactions that write their commit markers.
    committing: usize,
    /// The number of commits that the applied records have decided. It depends on how much of the
    /// log was compacted.
    commits: u64,
    pub(super) timers: Timers,
    /// Soft state: the ids whose footprints may have changed since the host last asked.
    pub(super) resized: BTreeSet<TransactionalId>,
    /// Soft state: true after the first input, which starts the timers of the stored transactions.
    awake: bool,
}

/// The result of a request.
pub(super) enum Response {
    /// A reply to send once everything that it depends on is on disk.
    Committed(Reply),
    /// A reply to send at once, because it does not depend on anything being on disk.
    Now(Reply),
    /// The request waits until the markers are written.
    Later,
}

/// The time after which missing markers are requested again.
pub(super) const MARKERS_WAIT: Duration = Duration::from_secs(30);

impl Machine for Coordinator {
    type Input = Input;
    type Record = Record;
    type Output = Output;

    fn handle(&mut self, now: Now, input: Input, out: &mut Out<Self>) {
        self.wake(now);
        let earlier = out.records().len();
        match input {
            Input::Request(ticket, request) => self.handle_request(now, ticket, request, out),
            Input::Written(id, decision) => self.written(now, id, decision, out),
            Input::Tick => self.tick(now, Some(now.wall), out),
            Input::TickWithoutWallClock => self.tick(now, None, out),
        }
        for record in out.records().iter().skip(earlier) {
            if let Some(known) = self.stored.get(&record.id) {
                known.check_change(record.value.as_ref());
            }
        }
    }

    fn apply(&mut self, record: &Record) {
        // The host measures all ids after a replay.
        if self.awake {
            self.resized.insert(record.id.clone());
        }
        let before = match &record.value {
            Some(value) => self.stored.insert(record.id.clone(), Box::new(value.clone())),
            None => self.stored.remove(&record.id),
        };
        let commits = record.value.as_ref().is_some_and(is_committing);
        self.commits += u64::from(commits);
        self.committing += usize::from(commits);
        self.committing -= usize::from(before.as_deref().is_some_and(is_committing));
    }

    fn wake_at(&self) -> Option<Instant> {
        if self.awake {
            self.timers.next()
        } else {
            self.stored.first_key_value().map(|_| Instant::default())
        }
    }
}

impl Coordinator {
    /// Creates an empty coordinator. Replay the partition's records into it before the first input.
    pub fn new(config: TransactionConfig) -> Self {
        Self {
            config,
            stored: BTreeMap::new(),
            waiting: BTreeMap::new(),
            previous_producers: BTreeMap::new(),
            pending_markers: BTreeMap::new(),
            decisions: 0,
            committing: 0,
            commits: 0,
            timers: Timers::default(),
            resized: BTreeSet::new(),
            awake: false,
        }
    }

    /// Returns the hard state: everything that the records contain.
    pub fn stored(&self) -> &BTreeMap<TransactionalId, Box<Transaction>> {
        &self.stored
    }

    pub(super) fn transaction(&self, id: &TransactionalId) -> Option<&Transaction> {
        self.stored.get(id).map(Box::as_ref)
    }

    /// Returns whether the markers of this decision are still being written. An id has one decision
    /// at a time.
    pub fn awaits_markers(&self, id: &TransactionalId, decision: u64) -> bool {
        self.pending_markers.get(id) == Some(&decision)
    }

    /// Returns a number that grows with each decision to commit, or `None` while a commit writes
    /// its markers. If one machine returns the same number twice, it has had no commit marker
    /// written in between.
    pub fn completed_commits(&self) -> Option<u64> {
        (self.committing == 0).then_some(self.commits)
    }

    /// Returns the tickets that identify the waiting requests; see [`Self::abandon`].
    pub fn parked(&self) -> impl Iterator<Item = Ticket> {
        self.waiting.values().flatten().map(|(_, ticket, _)| *ticket)
    }

    /// Drops the coordinator, and answers all waiting requests with `error`.
    pub fn abandon(self, error: ErrorCode) -> Vec<Output> {
        let waiting = self.waiting.into_values().flatten();
        waiting.map(|(_, ticket, request)| Output::Reply(ticket, request.refused(error))).collect()
    }

    /// Checks the invariants that hold between inputs. The error names the one that is violated.
    pub fn check(&self) -> Result<(), String> {
        if self.stored.values().filter(|it| is_committing(it)).count() != self.committing {
            return Err("the commits that write their markers are miscounted".into());
        }
        self.stored.values().try_for_each(|transaction| transaction.check())
    }

    /// Starts the timers after a replay: open transactions get the rest of their timeout, and
    /// missing markers are requested again.
    fn wake(&mut self, now: Now) {
        if std::mem::replace(&mut self.awake, true) {
            return;
        }
        self.timers.set(Timer::Expiry, now.instant.after(self.config.expiry_interval));
        for (id, transaction) in &self.stored {
            match transaction.state {
                State::Ongoing => {
                    let open = now.wall.get().saturating_sub(transaction.started.get());
                    let open = Duration::from_millis(u64::try_from(open).unwrap_or(0));
                    let left = transaction.timeout.saturating_sub(open);
                    self.timers.set(Timer::Open(id.clone()), now.instant.after(left));
                }
                State::Preparing(_) => self.timers.set(Timer::Markers(id.clone()), now.instant),
                State::Empty | State::Complete(_) => {}
            }
        }
    }

    fn handle_request(&mut self, now: Now, ticket: Ticket, request: Request, out: &mut Out<Self>) {
        let response = match &request {
            Request::InitProducer(request) => self.init(now, request, out),
            Request::AddPartitions(request) => self.add(now, request, out),
            Request::VerifyPartitions(request) => self.verify(request),
            Request::EndTransaction(request) => self.end(now, request, out),
            Request::DescribeTransaction(request) => {
                let found = self.transaction(&request.id).cloned();
                let found = found.ok_or(ErrorCode::TransactionalIdNotFound);
                let described = Described { id: request.id.clone(), found };
                Response::Committed(Reply::DescribeTransaction(described))
            }
            Request::ListTransactions(request) => {
                Response::Committed(Reply::ListTransactions(self.list(now.wall, request)))
            }
        };
        match response {
            Response::Committed(reply) => out.commit_then(Output::Reply(ticket, reply)),
            Response::Now(reply) => out.now(Output::Reply(ticket, reply)),
            Response::Later => {
                let id = request.id().expect("only requests with an id wait").clone();
                let until = now.instant.after(self.config.reply_timeout);
                self.waiting.entry(id.clone()).or_default().push_back((until, ticket, request));
                self.schedule_waiting(&id);
            }
        }
    }

    fn init(&mut self, now: Now, request: &InitProducer, out: &mut Out<Self>) -> Response {
        let refused = |error| Response::Now(Reply::InitProducer(Err(error)));
        let InitProducer { id, timeout, expected, fresh } = request;
        if timeout.is_zero() || *timeout > self.config.timeout_max {
            return refused(ErrorCode::InvalidTransactionTimeout);
        }
        let Some(known) = self.transaction(id) else {
            return self.begin(now, request, Producer::first(*fresh), out);
        };
        let before = self.previous_producers.get(id).copied().or(known.ended_by);
        if expected.is_some_and(|it| !known.belongs_to(it)) && *expected != before {
            return refused(ErrorCode::ProducerFenced);
        }
        match known.state {
            State::Ongoing => {
                self.abort(now, id.clone(), out);
                Response::Later
            }
            State::Preparing(_) => Response::Later,
            // The producer has missed a response, or its transaction was ended by the coordinator.
            // Its next epoch is already stored.
            State::Empty | State::Complete(_)
                if expected.is_some_and(|it| it != known.producer) =>
            {
                let next = known.successor().unwrap_or(Producer::first(*fresh));
                self.begin(now, request, next, out)
            }
            State::Empty | State::Complete(_) => {
                let last = known.producer;
                let next = known.producer.next();
                // Only a producer that sent its epoch may repeat the request. A new producer sends
                // none, and fences its predecessor.
                match expected {
                    Some(_) => drop(self.previous_producers.insert(id.clone(), last)),
                    None => drop(self.previous_producers.remove(id)),
                }
                self.begin(now, request, next.unwrap_or(Producer::first(*fresh)), out)
            }
        }
    }

    /// Makes `producer` the current producer of the id, which fences all earlier ones.
    fn begin(
        &self,
        now: Now,
        request: &InitProducer,
        producer: Producer,
        out: &mut Out<Self>,
    ) -> Response {
        let value = Some(Transaction::empty(producer, request.timeout, now.wall));
        out.record(Record { id: request.id.clone(), value });
        Response::Committed(Reply::InitProducer(Ok(producer)))
    }

    /// Returns the transaction of an id, if `producer` is its current producer.
    pub(super) fn transaction_of(
        &self,
        id: &TransactionalId,
        producer: Producer,
    ) -> Result<&Transaction, ErrorCode> {
        match self.transaction(id) {
            Some(known) if known.belongs_to(producer) => Ok(known),
            Some(known) if known.producer.id == producer.id => Err(ErrorCode::ProducerFenced),
            None if id.is_empty() => Err(ErrorCode::InvalidRequest),
            _ => Err(ErrorCode::InvalidProducerIdMapping),
        }
    }

    fn add(&mut self, now: Now, request: &AddPartitions, out: &mut Out<Self>) -> Response {
        let AddPartitions { id, producer, partitions } = request;
        let known = match self.transaction_of(id, *producer) {
            Ok(known) => known,
            Err(error) => return Response::Now(Reply::AddPartitions(Err(error))),
        };
        let is_open = known.state == State::Ongoing;
        if matches!(known.state, State::Preparing(_)) {
            return Response::Later;
        }
        if !known.partitions.is_superset(partitions) {
            let value = Transaction {
                state: State::Ongoing,
                partitions: known.partitions.union(partitions).cloned().collect(),
                started: if is_open { known.started } else { now.wall },
                updated: now.wall,
                ended_by: None,
                ..known.clone()
            };
            if !is_open {
                self.timers.set(Timer::Open(id.clone()), now.instant.after(value.timeout));
            }
            out.record(Record { id: id.clone(), value: Some(value) });
        }
        Response::Committed(Reply::AddPartitions(Ok(())))
    }

    fn verify(&self, request: &VerifyPartitions) -> Response {
        let missing = self.transaction_of(&request.id, request.producer).map(|known| {
            // Once its outcome is decided, a transaction accepts no more records.
            let open = if known.state == State::Ongoing { Some(&known.partitions) } else { None };
            let is_missing = |one: &&_| !open.is_some_and(|open| open.contains(*one));
            request.partitions.iter().filter(is_missing).cloned().collect::<BTreeSet<_>>()
        });
        Response::Committed(Reply::VerifyPartitions(missing))
    }

    /// Runs the timers that are due. Stops once a timer emits records, so that they are applied
    /// before the next timer runs; the caller ticks again at once if another timer is due. `date`
    /// is the wall-clock time for expiring ids, or `None` if the clock cannot be trusted.
    fn tick(&mut self, now: Now, date: Option<TimestampMs>, out: &mut Out<Self>) {
        while out.records().is_empty() {
            match self.timers.pop_due(now.instant) {
                Some(Timer::Open(id)) => self.abort(now, id, out),
                Some(Timer::Markers(id)) => self.retry_markers(now, id, out),
                Some(Timer::Waiting(id)) => self.serve_waiting(now, &id, out),
                Some(Timer::Expiry) => self.expire_ids(now, date, out),
                None => return,
            }
        }
    }

    fn retry_markers(&mut self, now: Now, id: TransactionalId, out: &mut Out<Self>) {
        let Some(known) = self.transaction(&id).cloned() else { return };
        let State::Preparing(outcome) = known.state else { return };
        let decision =
            self.pending_markers.get(&id).copied().unwrap_or_else(|| self.next_decision());
        self.request_markers(&id, &known, outcome, decision, out);
        self.timers.set(Timer::Markers(id), now.instant.after(MARKERS_WAIT));
    }

    /// Handles the first waiting request of a transactional id, if the markers are written or the
    /// request has waited for too long.
    fn serve_waiting(&mut self, now: Now, id: &TransactionalId, out: &mut Out<Self>) {
        let Some(waiting) = self.waiting.get_mut(id) else { return };
        let is_settled = |known: &Transaction| !matches!(known.state, State::Preparing(_));
        let is_ready = self.stored.get(id).is_none_or(|known| is_settled(known));
        let next = waiting.pop_front_if(|(until, ..)| is_ready || *until <= now.instant);
        if waiting.is_empty() {
            self.waiting.remove(id);
        }
        match next {
            Some((_, ticket, request)) if is_ready => {
                self.handle_request(now, ticket, request, out)
            }
            Some((_, ticket, request)) => {
                let reply = request.refused(ErrorCode::ConcurrentTransactions);
                out.now(Output::Reply(ticket, reply));
            }
            None => {}
        }
        self.schedule_waiting(id);
        if is_ready && self.waiting.contains_key(id) {
            self.timers.set(Timer::Waiting(id.clone()), now.instant);
        }
    }

    /// Sets the timer for the first waiting request of a transactional id.
    fn schedule_waiting(&mut self, id: &TransactionalId) {
        let first = self.waiting.get(id).and_then(|waiting| waiting.front());
        if let Some((until, ..)) = first {
            self.timers.set(Timer::Waiting(id.clone()), *until);
        }
    }

    /// Deletes the ids that have not been used for `transactional.id.expiration.ms` at `date`. If
    /// `date` is `None`, none is deleted.
    fn expire_ids(&mut self, now: Now, date: Option<TimestampMs>, out: &mut Out<Self>) {
        self.timers.set(Timer::Expiry, now.instant.after(self.config.expiry_interval));
        let Some(date) = date else { return };
        let kept = i64::try_from(self.config.id_expiration.as_millis()).unwrap_or(i64::MAX);
        for (id, known) in &self.stored {
            let is_idle = matches!(known.state, State::Empty | State::Complete(_));
            if is_idle && date.get().saturating_sub(known.updated.get()) >= kept {
                out.record(Record { id: id.clone(), value: None });
                self.previous_producers.remove(id);
            }
        }
    }
}

fn is_committing(transaction: &Transaction) -> bool {
    transaction.state == State::Preparing(Outcome::Commit)
}

#[cfg(test)]
mod tests {
    use protocol::ids::ProducerId;

    use super::*;

    #[test]
    fn only_commits_are_counted_and_only_once_all_have_their_markers() {
        let mut coordinator = Coordinator::new(TransactionConfig::default());
        let empty =
            Transaction::empty(Producer::first(ProducerId(1)), MARKERS_WAIT, TimestampMs(0));
        for (id, state, expected) in [
            ("a", State::Ongoing, Some(0)),
            ("a", State::Preparing(Outcome::Abort), Some(0)),
            ("b", State::Preparing(Outcome::Commit), None),
            ("c", State::Preparing(Outcome::Commit), None),
            ("b", State::Complete(Outcome::Commit), None),
            ("c", State::Complete(Outcome::Commit), Some(2)),
            ("c", State::Ongoing, Some(2)),
        ] {
            let value = Some(Transaction { state, ..empty.clone() });
            coordinator.apply(&Record { id: id.into(), value });
            assert_eq!(coordinator.completed_commits(), expected, "{id} is {state:?}");
        }
    }
}
