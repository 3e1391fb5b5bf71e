//! The sender: the task that sends the batches that are due.
//!
//! It keeps a connection to each leader, requests the producer's identity, refreshes the metadata,
//! and reports the outcome of each batch to its queue. It never waits for one broker while it could
//! send to another: pending connections, producer id requests and responses are all polled together
//! in one set of futures.

mod registration;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use protocol::ErrorCode;
use protocol::batch::BatchOptions;
use protocol::ids::{NodeId, TopicName, TopicPartition};
use protocol::messages::ProduceResponse;
use tokio::time::Instant;

use super::batch::{Batch, Identity};
use super::batches::{Plan, SendContext};
use super::delivery::{Acked, Outcome};
use super::options::Acks;
use super::request::{self, Outcomes};
use super::txn::Transaction;
use super::{Shared, State};
use crate::cluster::{ClusterView, ConnectionType};
use crate::connection::Connection;
use crate::error::Error;
use registration::IdState;

/// The interval at which the metadata is refreshed to find new partitions (`metadata.max.age.ms`).
const VIEW_AGE_MAX: Duration = Duration::from_secs(300);

pub(super) struct Sender {
    shared: Arc<Shared>,
    peers: BTreeMap<NodeId, Peer>,
    id_state: IdState,
    refreshing: bool,
    /// True while partitions are being added to the transaction.
    adding_partitions: bool,
    events: FuturesUnordered<BoxFuture<'static, Event>>,
}

/// The connection to a leader.
#[derive(Default)]
struct Peer {
    connection: Option<Connection>,
    connecting: bool,
    in_flight: usize,
}

/// An event that the sender waits for.
enum Event {
    Connected(NodeId, Result<Connection, Error>),
    Response(Sent, Result<ProduceResponse, Error>),
    Identified(Result<Identity, Error>),
    PartitionsAdded(Identity, Vec<TopicPartition>, Result<(), Error>),
    Refreshed,
}

/// A request in flight.
struct Sent {
    node: NodeId,
    batches: Vec<Batch>,
    /// The cluster metadata with which the request was created.
    view: Arc<ClusterView>,
}

impl Sender {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        let id_state = match &shared.options {
            options if options.transactional_id.is_some() => IdState::Transactional,
            options if options.idempotent => IdState::Unknown { before: None },
            _ => IdState::Anonymous,
        };
        let peers = BTreeMap::new();
        let events = FuturesUnordered::new();
        Self { shared, peers, id_state, refreshing: false, adding_partitions: false, events }
    }

    /// Sends batches until the producer is closed and every record has been written or has failed.
    pub(super) async fn run(mut self) {
        let shared = Arc::clone(&self.shared);
        let mut fresh_until = Instant::now() + VIEW_AGE_MAX;
        loop {
            let wake_at = self.send_due().await;
            if self.is_done() {
                return;
            }
            if Instant::now() >= fresh_until {
                fresh_until = Instant::now() + VIEW_AGE_MAX;
                self.refresh(Duration::ZERO, Vec::new());
            }
            let wake_at = wake_at.map_or(fresh_until, |at| at.min(fresh_until));
            tokio::select! {
                biased;
                Some(event) = self.events.next(), if !self.events.is_empty() => self.handle(event),
                () = shared.wake.notified() => {}
                () = tokio::time::sleep_until(wake_at) => {}
            }
        }
    }

    fn is_done(&self) -> bool {
        self.shared.closed.load(Ordering::Acquire) && self.shared.state.lock().batches.is_idle()
    }

    /// Sends all requests that are due and can be sent now. Returns when to check again.
    async fn send_due(&mut self) -> Option<Instant> {
        loop {
            let view = self.shared.cluster.view();
            let plan = self.plan(&view);
            let wake_at = plan.wake_at;
            for (batch, error) in plan.expired {
                self.shared.complete(batch, Err(error));
            }
            if plan.wants_identity {
                self.identify();
            }
            if !plan.unregistered.is_empty() {
                self.add_partitions(plan.unregistered);
            }
            if !plan.leaderless.is_empty() {
                self.refresh(self.shared.cluster.options().backoff.initial, plan.leaderless);
            }
            if plan.sends.is_empty() {
                return wake_at;
            }
            for (node, batches) in plan.sends {
                self.send(Sent { node, batches, view: Arc::clone(&view) }).await;
                // Let the request be written now, so that the broker works on it while the next one
                // is prepared.
                tokio::task::yield_now().await;
            }
        }
    }

    fn plan(&mut self, view: &ClusterView) -> Plan {
        let missing = RefCell::new(BTreeSet::new());
        let is_free = |node| match self.peers.get(&node) {
            // Do not replace a connection while it has batches in flight, so that later batches
            // cannot overtake them.
            Some(Peer { connection: Some(connection), in_flight, .. })
                if !connection.needs_replacement()
                    || *in_flight > 0 && connection.ended().is_none() =>
            {
                *in_flight < self.shared.options.in_flight_max && !connection.needs_replacement()
            }
            _ => {
                missing.borrow_mut().insert(node);
                false
            }
        };
        let leader = |partition: &TopicPartition| view.partition(partition)?.leader;
        let mut state = self.shared.state.lock();
        // A closed producer accepts no more records, so send batches even if they are not full.
        let closed = self.shared.closed.load(Ordering::Acquire);
        let State { batches, transaction, .. } = &mut *state;
        let of_transaction = transaction.as_ref().and_then(Transaction::identity);
        let is_registered = |topic_partition: &TopicPartition| {
            transaction.as_ref().is_none_or(|transaction| transaction.has(topic_partition))
        };
        let context = SendContext {
            leader: &leader,
            is_free: &is_free,
            identity: match self.id_state {
                IdState::Anonymous => Ok(None),
                IdState::Transactional => of_transaction.map(Some).ok_or(()),
                IdState::Known(identity) => Ok(Some(identity)),
                IdState::Unknown { .. } | IdState::Requested => Err(()),
            },
            is_registered: &is_registered,
            request_bytes: self.shared.options.request_bytes,
        };
        batches.flushes += usize::from(closed);
        let plan = batches.plan(Instant::now(), &context);
        batches.flushes -= usize::from(closed);
        let is_sending = !plan.sends.is_empty() || !plan.unregistered.is_empty();
        if let Some(transaction) = transaction.as_mut()
            && is_sending
        {
            transaction.record_sent();
        }
        for (_, error) in plan.expired.iter() {
            state.record_failure(error);
        }
        drop(state);
        for node in missing.into_inner() {
            self.connect(node);
        }
        plan
    }

    /// Sends one request.
    async fn send(&mut self, mut sent: Sent) {
        self.encode(&mut sent);
        let peer = self.peers.entry(sent.node).or_default();
        let connection = peer.connection.clone().filter(|_| !sent.batches.is_empty());
        let Some(connection) = connection else { return };
        peer.in_flight += 1;
        let options = &self.shared.options;
        let request = request::build(&sent.batches, &sent.view, options);
        let limit =
            self.shared.state.lock().transaction.as_ref().map(Transaction::produce_version_max);
        let limit = limit.unwrap_or(i16::MAX);
        let version = match request::version(&connection, &sent.view, &sent.batches, limit) {
            Ok(version) => version,
            Err(error) => return self.handle_response(sent, Err(error)),
        };
        // Each `await` here returns as soon as the request is queued, so batches are sent in order.
        if options.acks == Acks::None {
            match connection.send_unanswered(&request, version).await {
                Ok(flushed) => self.events.push(Box::pin(async move {
                    let flushed = flushed.await;
                    Event::Response(sent, flushed.map(|()| ProduceResponse::default()))
                })),
                Err(error) => self.handle_response(sent, Err(error)),
            }
        } else {
            match connection.send(&request, version, options.ack_timeout).await {
                Ok(response) => self.events.push(Box::pin(async move {
                    let response = response.await;
                    Event::Response(sent, response)
                })),
                Err(error) => self.handle_response(sent, Err(error)),
            }
        }
    }

    /// Encodes the batches. If one cannot be encoded, only that one fails.
    fn encode(&mut self, sent: &mut Sent) {
        let options = BatchOptions {
            compression: self.shared.options.compression,
            transactional: self.shared.options.transactional_id.is_some(),
            ..BatchOptions::default()
        };
        let batches = std::mem::take(&mut sent.batches);
        for mut batch in batches {
            match batch.encode(options) {
                Ok(()) => sent.batches.push(batch),
                Err(error) => {
                    self.shared.state.lock().fail_batch(&batch, true, &error);
                    self.shared.complete(batch, Err(error));
                }
            }
        }
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Response(sent, response) => self.handle_response(sent, response),
            Event::Connected(node, result) => self.connected(node, result),
            Event::Identified(result) => self.identified(result),
            Event::PartitionsAdded(by, partitions, result) => {
                self.partitions_added(by, partitions, result)
            }
            Event::Refreshed => self.refreshing = false,
        }
    }

    /// Applies a response, or the failure of the request, to its batches.
    fn handle_response(&mut self, sent: Sent, response: Result<ProduceResponse, Error>) {
        let Sent { node, batches, view } = sent;
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.in_flight = peer.in_flight.saturating_sub(1);
        }
        let mut outcomes = response.map(|response| Outcomes::read(&response, &view));
        for batch in batches {
            let outcome = match &mut outcomes {
                Ok(_) if self.shared.options.acks == Acks::None => {
                    Ok(Acked { base_offset: None, append_time: None })
                }
                Ok(outcomes) => outcomes.of(&batch.partition),
                Err(error) => Err(error.clone()),
            };
            self.handle_outcome(batch, outcome);
        }
    }

    /// Handles the outcome of a batch: it succeeds, fails permanently, or is queued for a retry.
    fn handle_outcome(&mut self, batch: Batch, outcome: Outcome) {
        let shared = Arc::clone(&self.shared);
        let mut state = shared.state.lock();
        let State { batches, transaction, .. } = &mut *state;
        let limits = batches.limits;
        let queue = batches.queue(&batch.partition);
        let error = match outcome {
            // The broker has written it in an earlier attempt.
            Err(error) if error.code() == Some(ErrorCode::DuplicateSequenceNumber) => {
                queue.acked(&batch);
                drop(state);
                return shared.complete(batch, Ok(Acked { base_offset: None, append_time: None }));
            }
            Ok(acked) => {
                queue.acked(&batch);
                drop(state);
                return self.shared.complete(batch, Ok(acked));
            }
            Err(error) => error,
        };
        if error.wants_metadata() {
            self.refresh(Duration::ZERO, Vec::new());
        }
        let now = Instant::now();
        let sequence_error = batch.sequence_info.is_some() && is_sequence_error(&error);
        let is_state_lost = sequence_error && queue.has_broker_lost_state(&batch);
        // Do not retry if the transaction is aborting, or if a retry would need a new epoch, which
        // would end the transaction.
        let is_over = transaction.as_ref().is_some_and(|transaction| {
            is_state_lost
                || transaction.is_aborting()
                || error.code() == Some(ErrorCode::InvalidProducerEpoch)
        });
        if !is_over && (sequence_error || error.is_retriable()) {
            let sequence = batch.sequence_info.map(|info| info.sequence);
            tracing::debug!(partition = %batch.partition, ?sequence, %error, "retrying a batch");
            if let Some(listener) = &self.shared.listener {
                listener.on_retry(&error);
            }
            queue.requeue(now, batch, error, is_state_lost, &limits);
        } else {
            state.fail_batch(&batch, matches!(error, Error::Refused { .. }), &error);
            drop(state);
            self.shared.complete(batch, Err(error));
        }
    }

    fn connect(&mut self, node: NodeId) {
        let peer = self.peers.entry(node).or_default();
        if std::mem::replace(&mut peer.connecting, true) {
            return;
        }
        let cluster = self.shared.cluster.clone();
        self.events.push(Box::pin(async move {
            let result = cluster.node(node, ConnectionType::Ordinary).await;
            if result.as_ref().is_err_and(Error::is_retriable) {
                tokio::time::sleep(cluster.options().backoff.initial).await;
            }
            Event::Connected(node, result)
        }));
    }

    fn connected(&mut self, node: NodeId, result: Result<Connection, Error>) {
        let peer = self.peers.entry(node).or_default();
        peer.connecting = false;
        let error = match result {
            Ok(connection) => {
                peer.connection = Some(connection);
                return;
            }
            Err(error) => error,
        };
        let view = self.shared.cluster.view();
        let led = |partition: &TopicPartition| {
            view.partition(partition).and_then(|p| p.leader) == Some(node)
        };
        if error.is_retriable() {
            self.shared.state.lock().batches.record_blocked(led, &error);
            self.refresh(Duration::ZERO, Vec::new());
        } else {
            self.shared.abandon(led, &error);
        }
    }

    /// Refreshes the metadata after a pause, unless a refresh is in progress. `leaderless` are
    /// topics with records but no leader, which may be missing from the view.
    fn refresh(&mut self, pause: Duration, leaderless: Vec<TopicName>) {
        if std::mem::replace(&mut self.refreshing, true) {
            return;
        }
        let cluster = self.shared.cluster.clone();
        self.events.push(Box::pin(async move {
            tokio::time::sleep(pause).await;
            cluster.refresh_known_and(leaderless).await;
            Event::Refreshed
        }));
    }
}

/// Returns whether the broker disagrees with the producer's sequence.
fn is_sequence_error(error: &Error) -> bool {
    use ErrorCode as E;
    matches!(
        error.code(),
        Some(E::OutOfOrderSequenceNumber | E::UnknownProducerId | E::InvalidProducerEpoch)
    )
}
