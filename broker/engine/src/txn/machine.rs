//! The state machine of the transaction coordinator: the coordinator of a two-phase commit
//! (KIP-98), with epoch bumps (KIP-360, KIP-890). `two_phase_commit` ends transactions.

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
    /// The number of stored transactions in the state PrepareCommit.
    committing: usize,
    /// The number of PrepareCommit records that were applied. It depends on how much of the log was
    /// compacted.
    commits: u64,
    pub(super) timers: Timers,
    /// Soft state: the ids whose footprints may have changed since the host last asked.
    pub(super) resized: BTreeSet<TransactionalId>,
    /// Soft state: true after the first input, which starts the timers of the stored transactions.
    has_started: bool,
}

/// The result of a request.
pub(super) enum Response {
    /// A reply to send once everything that it depends on is on disk.
    Committed(Reply),
    /// A reply to send at once, because it does not depend on anything being on disk.
    Now(Reply),
    /// The request waits until the markers are written.
    Parked,
}

/// The time after which missing markers are requested again.
pub(super) const MARKER_RETRY_INTERVAL: Duration = Duration::from_secs(30);

impl Machine for Coordinator {
    type Input = Input;
    type Record = Record;
    type Output = Output;

    fn handle(&mut self, now: Now, input: Input, out: &mut Out<Self>) {
        self.start_timers(now);
        let earlier_records = out.records().len();
        match input {
            Input::Request(ticket, request) => self.handle_request(now, ticket, request, out),
            Input::Written(id, decision) => self.complete(now, id, decision, out),
            Input::Tick => self.tick(now, Some(now.wall), out),
            Input::TickWithoutWallClock => self.tick(now, None, out),
        }
        // Only new records are checked. A replay must accept any sequence, because compaction
        // removes intermediate states.
        for record in out.records().iter().skip(earlier_records) {
            if let Some(transaction) = self.stored.get(&record.id) {
                transaction.assert_legal_transition(record.value.as_ref());
            }
        }
    }

    fn apply(&mut self, record: &Record) {
        // The host measures all ids after a replay.
        if self.has_started {
            self.resized.insert(record.id.clone());
        }
        let replaced = match &record.value {
            Some(value) => self.stored.insert(record.id.clone(), Box::new(value.clone())),
            None => self.stored.remove(&record.id),
        };
        if record.value.as_ref().is_some_and(is_committing) {
            self.commits += 1;
            self.committing += 1;
        }
        if replaced.as_deref().is_some_and(is_committing) {
            self.committing -= 1;
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        if self.has_started {
            self.timers.next()
        } else if self.stored.is_empty() {
            None
        } else {
            // Ask for a tick at once: replayed transactions need their timers even if no client
            // sends a request.
            Some(Instant::default())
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
            has_started: false,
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
        let mut replies = Vec::new();
        for (_, ticket, request) in self.waiting.into_values().flatten() {
            replies.push(Output::Reply(ticket, request.refused(error)));
        }
        replies
    }

    /// Checks the invariants that hold between inputs. The error names the one that is violated.
    pub fn check(&self) -> Result<(), String> {
        let committing = self.stored.values().filter(|transaction| is_committing(transaction));
        if committing.count() != self.committing {
            return Err("the commits that write their markers are miscounted".into());
        }
        self.stored.values().try_for_each(|transaction| transaction.check())
    }

    /// Starts the timers after a replay: open transactions get the rest of their timeout, and
    /// missing markers are requested again.
    fn start_timers(&mut self, now: Now) {
        if self.has_started {
            return;
        }
        self.has_started = true;
        self.timers.set(Timer::Expiry, now.instant.after(self.config.expiry_interval));
        for (id, transaction) in &self.stored {
            match transaction.state {
                State::Ongoing => {
                    // The start time may be from another broker's clock. If it lies in the future,
                    // the transaction gets its full timeout.
                    let age_ms = now.wall.get().saturating_sub(transaction.started.get());
                    let age = Duration::from_millis(u64::try_from(age_ms).unwrap_or(0));
                    let time_left = transaction.timeout.saturating_sub(age);
                    self.timers.set(Timer::Timeout(id.clone()), now.instant.after(time_left));
                }
                // The log does not say which markers the previous coordinator has written.
                State::Preparing(_) => self.timers.set(Timer::Markers(id.clone()), now.instant),
                State::Empty | State::Complete(_) => {}
            }
        }
    }

    fn handle_request(&mut self, now: Now, ticket: Ticket, request: Request, out: &mut Out<Self>) {
        let response = match &request {
            Request::InitProducer(request) => self.init_producer(now, request, out),
            Request::AddPartitions(request) => self.add_partitions(now, request, out),
            Request::VerifyPartitions(request) => self.verify_partitions(request),
            Request::EndTransaction(request) => self.end_transaction(now, request, out),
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
            Response::Parked => {
                let id = request.id().expect("only requests with an id wait").clone();
                let until = now.instant.after(self.config.reply_timeout);
                self.waiting.entry(id.clone()).or_default().push_back((until, ticket, request));
                self.schedule_waiting(&id);
            }
        }
    }

    /// Handles InitProducerId: ends the id's open transaction, and assigns the next epoch.
    fn init_producer(&mut self, now: Now, request: &InitProducer, out: &mut Out<Self>) -> Response {
        let refused = |error| Response::Now(Reply::InitProducer(Err(error)));
        let InitProducer { id, timeout, expected, fresh } = request;
        if timeout.is_zero() || *timeout > self.config.timeout_max {
            return refused(ErrorCode::InvalidTransactionTimeout);
        }
        let Some(transaction) = self.transaction(id) else {
            return self.install_producer(now, request, Producer::first(*fresh), out);
        };
        // A producer that sends its epoch must be the current one, or the previous one that has
        // missed the last bump. `previous_producers` is lost in a failover; `ended_by` is not.
        let previous = self.previous_producers.get(id).copied().or(transaction.ended_by);
        if let Some(sender) = *expected
            && !transaction.belongs_to(sender)
            && Some(sender) != previous
        {
            return refused(ErrorCode::ProducerFenced);
        }
        match transaction.state {
            State::Ongoing => {
                // The request is handled again once the abort markers are written, so that no
                // record of the new producer can become part of the old transaction.
                self.abort(now, id.clone(), out);
                Response::Parked
            }
            State::Preparing(_) => Response::Parked,
            // The producer has missed a response, or its transaction was ended by the coordinator.
            // Its next epoch is already stored.
            State::Empty | State::Complete(_)
                if expected.is_some_and(|sender| sender != transaction.producer) =>
            {
                let next = transaction.successor().unwrap_or(Producer::first(*fresh));
                self.install_producer(now, request, next, out)
            }
            State::Empty | State::Complete(_) => {
                let current = transaction.producer;
                // A producer id whose epochs are exhausted is replaced by a new one.
                let next = current.next().unwrap_or(Producer::first(*fresh));
                // Only a producer that sent its epoch may repeat the request. A new producer sends
                // none, and fences its predecessor.
                if expected.is_some() {
                    self.previous_producers.insert(id.clone(), current);
                } else {
                    self.previous_producers.remove(id);
                }
                self.install_producer(now, request, next, out)
            }
        }
    }

    /// Makes `producer` the current producer of the id, which fences all earlier ones.
    fn install_producer(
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

    /// Returns the transaction of an id, if `producer` is its current producer. Another epoch of
    /// the same producer id is fenced.
    pub(super) fn transaction_of(
        &self,
        id: &TransactionalId,
        producer: Producer,
    ) -> Result<&Transaction, ErrorCode> {
        match self.transaction(id) {
            Some(transaction) if transaction.belongs_to(producer) => Ok(transaction),
            Some(transaction) if transaction.producer.id == producer.id => {
                Err(ErrorCode::ProducerFenced)
            }
            None if id.is_empty() => Err(ErrorCode::InvalidRequest),
            _ => Err(ErrorCode::InvalidProducerIdMapping),
        }
    }

    /// Handles AddPartitionsToTxn. The first partition begins a transaction.
    fn add_partitions(
        &mut self,
        now: Now,
        request: &AddPartitions,
        out: &mut Out<Self>,
    ) -> Response {
        let AddPartitions { id, producer, partitions } = request;
        let transaction = match self.transaction_of(id, *producer) {
            Ok(transaction) => transaction,
            Err(error) => return Response::Now(Reply::AddPartitions(Err(error))),
        };
        let is_open = transaction.state == State::Ongoing;
        // These partitions belong to the next transaction. A marker of the previous one could end
        // it if it began now.
        if matches!(transaction.state, State::Preparing(_)) {
            return Response::Parked;
        }
        if !transaction.partitions.is_superset(partitions) {
            let value = Transaction {
                state: State::Ongoing,
                partitions: transaction.partitions.union(partitions).cloned().collect(),
                started: if is_open { transaction.started } else { now.wall },
                updated: now.wall,
                ended_by: None,
                ..transaction.clone()
            };
            // The timeout runs from the first partition. Later ones do not extend it.
            if !is_open {
                self.timers.set(Timer::Timeout(id.clone()), now.instant.after(value.timeout));
            }
            out.record(Record { id: id.clone(), value: Some(value) });
        }
        // Even a repeated request waits for the log. If the producer wrote to a partition that a
        // failover then forgets, that partition would never get its marker.
        Response::Committed(Reply::AddPartitions(Ok(())))
    }

    /// Replies with the partitions of the request that are not in the producer's open transaction.
    /// Records there would never get a marker, and so begin a hanging transaction (KIP-890).
    fn verify_partitions(&self, request: &VerifyPartitions) -> Response {
        let transaction = match self.transaction_of(&request.id, request.producer) {
            Ok(transaction) => transaction,
            Err(error) => return Response::Committed(Reply::VerifyPartitions(Err(error))),
        };
        // Once its outcome is decided, a transaction accepts no more records.
        let is_open = transaction.state == State::Ongoing;
        let mut missing = BTreeSet::new();
        for partition in &request.partitions {
            if !is_open || !transaction.partitions.contains(partition) {
                missing.insert(partition.clone());
            }
        }
        Response::Committed(Reply::VerifyPartitions(Ok(missing)))
    }

    /// Runs the timers that are due. Stops once a timer emits records, so that they are applied
    /// before the next timer runs; the caller ticks again at once if another timer is due.
    /// `wall_time` is the wall-clock time for expiring ids, or `None` if the clock cannot be
    /// trusted.
    fn tick(&mut self, now: Now, wall_time: Option<TimestampMs>, out: &mut Out<Self>) {
        while out.records().is_empty() {
            match self.timers.pop_due(now.instant) {
                Some(Timer::Timeout(id)) => self.abort(now, id, out),
                Some(Timer::Markers(id)) => self.retry_markers(now, id, out),
                Some(Timer::Waiting(id)) => self.resume_waiting(now, &id, out),
                Some(Timer::Expiry) => self.expire_ids(now, wall_time, out),
                None => return,
            }
        }
    }

    /// Requests the markers of a prepared transaction again, after a timeout or a replay.
    fn retry_markers(&mut self, now: Now, id: TransactionalId, out: &mut Out<Self>) {
        let Some(transaction) = self.transaction(&id).cloned() else { return };
        let State::Preparing(outcome) = transaction.state else { return };
        // A retry keeps the number of its decision, so that a late confirmation of an earlier
        // attempt still counts. A replayed decision has no number yet.
        let decision = match self.pending_markers.get(&id) {
            Some(decision) => *decision,
            None => self.next_decision(),
        };
        self.request_markers(&id, &transaction, outcome, decision, out);
        self.timers.set(Timer::Markers(id), now.instant.after(MARKER_RETRY_INTERVAL));
    }

    /// Handles the first waiting request of a transactional id, if the markers are written or the
    /// request has waited for too long.
    fn resume_waiting(&mut self, now: Now, id: &TransactionalId, out: &mut Out<Self>) {
        let Some(waiting) = self.waiting.get_mut(id) else { return };
        let state = self.stored.get(id).map(|transaction| transaction.state);
        let is_ready = !matches!(state, Some(State::Preparing(_)));
        let next = waiting.pop_front_if(|(until, ..)| is_ready || *until <= now.instant);
        if waiting.is_empty() {
            self.waiting.remove(id);
        }
        match next {
            Some((_, ticket, request)) if is_ready => {
                self.handle_request(now, ticket, request, out)
            }
            // The request has timed out. The client retries after this error.
            Some((_, ticket, request)) => {
                let reply = request.refused(ErrorCode::ConcurrentTransactions);
                out.now(Output::Reply(ticket, reply));
            }
            None => {}
        }
        self.schedule_waiting(id);
        // The next request runs from a timer, so that it sees the records of this one applied.
        if is_ready && self.waiting.contains_key(id) {
            self.timers.set(Timer::Waiting(id.clone()), now.instant);
        }
    }

    /// Refuses the waiting AddPartitionsToTxn requests of `producer` with a retriable error.
    /// Returns whether there were any.
    pub(super) fn cancel_waiting_adds(
        &mut self,
        id: &TransactionalId,
        producer: Producer,
        out: &mut Out<Self>,
    ) -> bool {
        let Some(waiting) = self.waiting.remove(id) else { return false };
        let mut cancelled = false;
        let mut remaining = VecDeque::new();
        for (until, ticket, request) in waiting {
            if matches!(&request, Request::AddPartitions(add) if add.producer == producer) {
                let reply = request.refused(ErrorCode::ConcurrentTransactions);
                out.now(Output::Reply(ticket, reply));
                cancelled = true;
            } else {
                remaining.push_back((until, ticket, request));
            }
        }
        // The timer stays as it is. If it fires early, `resume_waiting` sets it again.
        if !remaining.is_empty() {
            self.waiting.insert(id.clone(), remaining);
        }
        cancelled
    }

    /// Sets the timer for the first waiting request of a transactional id.
    fn schedule_waiting(&mut self, id: &TransactionalId) {
        let first = self.waiting.get(id).and_then(|waiting| waiting.front());
        if let Some((until, ..)) = first {
            self.timers.set(Timer::Waiting(id.clone()), *until);
        }
    }

    /// Deletes the ids that have not been used for `transactional.id.expiration.ms` at `wall_time`.
    /// If `wall_time` is `None`, none is deleted.
    fn expire_ids(&mut self, now: Now, wall_time: Option<TimestampMs>, out: &mut Out<Self>) {
        self.timers.set(Timer::Expiry, now.instant.after(self.config.expiry_interval));
        let Some(wall_time) = wall_time else { return };
        let expiration_ms =
            i64::try_from(self.config.id_expiration.as_millis()).unwrap_or(i64::MAX);
        for (id, transaction) in &self.stored {
            let is_idle = matches!(transaction.state, State::Empty | State::Complete(_));
            let idle_ms = wall_time.get().saturating_sub(transaction.updated.get());
            // An open or prepared transaction never expires: its partitions still need their
            // markers. `assert_legal_transition` enforces this for each tombstone.
            if is_idle && idle_ms >= expiration_ms {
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
        let empty = Transaction::empty(
            Producer::first(ProducerId(1)),
            MARKER_RETRY_INTERVAL,
            TimestampMs(0),
        );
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
