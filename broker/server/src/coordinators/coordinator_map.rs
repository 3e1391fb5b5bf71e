//! The coordinators of one kind on this broker: one for each partition of their internal topic that
//! the broker leads.
//!
//! The logic of a coordinator is in [`coordinator`](engine::coordinator). This module drives it: it
//! owns the lock, the task that runs when the partition has acknowledged more records or a timer
//! has expired, and the channels for the replies. A request locks the coordinator first, then its
//! partition; never the other way round.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Wake, Waker};

use engine::coordinator::{CoordinatorTerm, Loader, NextStep, PartitionMachine};
use engine::group::TopicMove;
use engine::machine::{Now, Ticket};
use engine::partition::{WaiterId, Watch};
use futures::future;
use parking_lot::{Mutex, MutexGuard, RwLock};
use platform::{Clock, Workers, restart_after_panics, watch};
use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicName};
use raft::RaftHost;
use tokio::sync::{Notify, mpsc, oneshot};
use tracing::error;

use super::loading::read;
use super::reservations::{NO_HEADROOM, Reservations};
use crate::logs::damage::read_checks::ReadChecks;
use crate::logs::dirs::monitor::LockTimeout;
use crate::logs::hosted::{HostedPartition, Partition};
use crate::logs::sync::flush_queue::FlushQueue;
use crate::peers::clock_check::ClockCheck;
use crate::peers::lease::LeaseTracker;
use crate::scheduling::StoredState;
use crate::telemetry::Metrics;

/// All coordinators of one kind on this broker.
#[derive(Debug)]
pub struct CoordinatorMap<M: PartitionMachine> {
    pub(super) clock: Clock,
    pub(super) reservations: Arc<Reservations>,
    clock_check: Arc<ClockCheck>,
    lease: Arc<LeaseTracker>,
    workers: Workers,
    config: M::Config,
    flush_queue: Arc<FlushQueue>,
    read_checks: Arc<ReadChecks>,
    metrics: Arc<Metrics>,
    /// Provides the metadata image, to check which topics exist.
    controller: Arc<RaftHost>,
    coordinators: RwLock<BTreeMap<PartitionIndex, Arc<RunningCoordinator<M>>>>,
    /// Incremented after each step of a coordinator, which may have become available, or may no
    /// longer be.
    pub(super) changed: watch::Sender<u64>,
    next_ticket: AtomicU64,
    /// Receives the messages that are not replies.
    outbox: mpsc::UnboundedSender<Outgoing<M::Output>>,
}

/// A message from a coordinator that is not a reply to a request.
#[derive(Debug)]
pub(crate) struct Outgoing<O> {
    /// The partition of the coordinator.
    pub(crate) partition: PartitionIndex,
    /// The leader epoch in which the message was sent.
    pub(crate) epoch: LeaderEpoch,
    pub(crate) content: O,
}

/// The receiver of the messages from all coordinators of one kind.
pub(crate) type Outbox<O> = mpsc::UnboundedReceiver<Outgoing<O>>;

/// A coordinator that is driven by a task.
#[derive(Debug)]
pub(super) struct RunningCoordinator<M: PartitionMachine> {
    pub(super) hosted: Arc<HostedPartition>,
    pub(super) epoch: LeaderEpoch,
    clock_check: Arc<ClockCheck>,
    lease: Arc<LeaseTracker>,
    flush_queue: Arc<FlushQueue>,
    metrics: Arc<Metrics>,
    state: Mutex<State<M>>,
    /// The notifications for its next step. Their senders must not wait for its disk.
    inbox: Mutex<Vec<M::Input>>,
    is_unloaded: AtomicBool,
    outbox: mpsc::UnboundedSender<Outgoing<M::Output>>,
    /// Notified when the partition has acknowledged more records, or the coordinator's next step
    /// may have changed.
    notify: Notify,
}

#[derive(Debug)]
struct State<M: PartitionMachine> {
    term: CoordinatorTerm<M>,
    reply_senders: BTreeMap<Ticket, oneshot::Sender<M::Output>>,
    /// The offset that the coordinator is waiting to have acknowledged, and the id of the waker
    /// that it has parked on the partition.
    watched: Option<(Offset, WaiterId)>,
}

impl<M: PartitionMachine + 'static> Wake for RunningCoordinator<M> {
    fn wake(self: Arc<Self>) {
        self.notify.notify_one();
    }
}

/// The parts of the broker that coordinators of all kinds use.
#[derive(Clone, Debug)]
pub(crate) struct Services {
    pub(crate) clock: Clock,
    pub(crate) clock_check: Arc<ClockCheck>,
    pub(crate) lease: Arc<LeaseTracker>,
    pub(crate) workers: Workers,
    pub(crate) flush_queue: Arc<FlushQueue>,
    pub(crate) read_checks: Arc<ReadChecks>,
    pub(crate) controller: Arc<RaftHost>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) stored_state: Arc<StoredState>,
}

impl<M: PartitionMachine + 'static> CoordinatorMap<M> {
    /// Returns an empty set of coordinators, and the receiver of their messages.
    pub(crate) fn new(services: Services, config: M::Config) -> (Self, Outbox<M::Output>) {
        let Services {
            clock,
            clock_check,
            lease,
            workers,
            flush_queue,
            read_checks,
            controller,
            metrics,
            stored_state,
        } = services;
        let (outbox, received) = mpsc::unbounded_channel();
        let coordinators = Self {
            clock,
            reservations: Arc::new(Reservations::new(stored_state)),
            clock_check,
            lease,
            workers,
            config,
            flush_queue,
            read_checks,
            metrics,
            controller,
            coordinators: RwLock::default(),
            changed: watch::Sender::new(0),
            next_ticket: AtomicU64::new(1),
            outbox,
        };
        (coordinators, received)
    }

    /// Returns the coordinator of a group or a transactional id, if it is on this broker.
    pub(super) fn of(&self, id: &str) -> Option<Arc<RunningCoordinator<M>>> {
        let (topic_partition, _) = self.controller.image().coordinator(M::TOPIC, id)?;
        self.at(topic_partition.partition)
    }

    /// Returns the coordinator of this partition, if it is on this broker.
    pub(super) fn at(&self, partition: PartitionIndex) -> Option<Arc<RunningCoordinator<M>>> {
        self.coordinators.read().get(&partition).cloned()
    }

    /// Returns all coordinators on this broker.
    pub(super) fn all(&self) -> Vec<Arc<RunningCoordinator<M>>> {
        self.coordinators.read().values().cloned().collect()
    }

    /// Returns whether the coordinator for this name is on this broker and ready.
    pub(crate) fn is_available(&self, name: &str) -> bool {
        self.of(name).is_some_and(|coordinator| coordinator.is_available())
    }

    /// Waits until the coordinators for all of `names` are on this broker and ready.
    pub(crate) async fn await_available(&self, names: &[String]) {
        let mut changed = self.changed.subscribe();
        let available = changed.wait_for(|_| names.iter().all(|name| self.is_available(name)));
        drop(available.await.expect("self holds the sender"));
    }

    /// Sends a request to a coordinator. The reply comes once it is safe to send, and is an error
    /// if the coordinator is missing.
    pub(super) fn call_at(
        &self,
        coordinator: Option<Arc<RunningCoordinator<M>>>,
        input: impl FnOnce(Ticket) -> M::Input,
    ) -> oneshot::Receiver<M::Output> {
        self.call_if(coordinator, input, |_, _| true)
    }

    /// Like [`Self::call_at`], but first lets `has_headroom` reserve memory for the request, under
    /// the same lock. Clients retry a request without headroom.
    pub(super) fn call_if(
        &self,
        coordinator: Option<Arc<RunningCoordinator<M>>>,
        input: impl FnOnce(Ticket) -> M::Input,
        has_headroom: impl FnOnce(&M, &M::Input) -> bool,
    ) -> oneshot::Receiver<M::Output> {
        let Some(coordinator) = coordinator else {
            return Self::refuse(input, ErrorCode::NotCoordinator);
        };
        let ticket = Ticket(self.next_ticket.fetch_add(1, Ordering::Relaxed));
        let (sender, receiver) = oneshot::channel();
        coordinator.handle(self.clock, input(ticket), (ticket, sender), has_headroom);
        receiver
    }

    /// Returns the error reply to a request that reaches no coordinator.
    fn refuse(
        input: impl FnOnce(Ticket) -> M::Input,
        error: ErrorCode,
    ) -> oneshot::Receiver<M::Output> {
        let (sender, receiver) = oneshot::channel();
        let refusal = M::refusal(input(Ticket(0)), error);
        let _ = sender.send(refusal.expect("every request has a response"));
        receiver
    }

    /// Tells the coordinators of the topics that were deleted from the cluster, or have returned
    /// from the trash. This includes topics that had no replica here, but not topics that have only
    /// moved to other brokers.
    pub(crate) fn follow_topics(&self, moves: &[TopicMove], deleted: &[TopicName]) {
        if !(moves.is_empty() && deleted.is_empty()) {
            for coordinator in self.all().iter() {
                coordinator.follow_topics(moves, deleted);
            }
        }
    }

    /// Starts a coordinator for a partition that this broker now leads. It is loaded in the
    /// background.
    pub(crate) fn load(self: &Arc<Self>, hosted: &Arc<HostedPartition>, epoch: LeaderEpoch) {
        let term = CoordinatorTerm::new(hosted.id.clone(), epoch, self.config.clone());
        let term = term.watched_by(Arc::clone(hosted) as _);
        let state = State { term, reply_senders: BTreeMap::new(), watched: None };
        let coordinator = Arc::new(RunningCoordinator {
            hosted: Arc::clone(hosted),
            epoch,
            clock_check: Arc::clone(&self.clock_check),
            lease: Arc::clone(&self.lease),
            flush_queue: Arc::clone(&self.flush_queue),
            metrics: Arc::clone(&self.metrics),
            state: Mutex::new(state),
            outbox: self.outbox.clone(),
            inbox: Mutex::default(),
            is_unloaded: AtomicBool::new(false),
            notify: Notify::new(),
        });
        let known = self.coordinators.write().insert(hosted.id.partition, Arc::clone(&coordinator));
        if let Some(known) = known {
            known.end_term();
        }
        let all = Arc::clone(self);
        tokio::spawn(
            async move { restart_after_panics(M::NAME, || all.drive(&coordinator)).await },
        );
    }

    /// Stops the coordinator of a partition that this broker no longer leads.
    pub(crate) fn unload(&self, partition: PartitionIndex) {
        let known = self.coordinators.write().remove(&partition);
        if let Some(known) = known {
            known.end_term();
            self.reservations.mark_all_stale();
        }
    }

    /// Makes all coordinators take a step, in which they check their leases.
    pub(super) fn wake_all(&self) {
        for coordinator in self.all() {
            coordinator.notify.notify_one();
        }
    }

    /// Stops all coordinators, at shutdown.
    pub(crate) fn unload_all(&self) {
        for coordinator in std::mem::take(&mut *self.coordinators.write()).into_values() {
            coordinator.end_term();
        }
    }

    /// Runs the coordinator's steps until its term ends.
    async fn drive(&self, coordinator: &Arc<RunningCoordinator<M>>) {
        loop {
            match coordinator.next(self.clock) {
                NextStep::Load(loader) => self.load_into(coordinator, *loader).await,
                NextStep::Wait(until) => {
                    self.changed.send_modify(|count| *count += 1);
                    let time = async {
                        match until {
                            Some(at) => tokio::time::sleep_until(self.clock.deadline(at)).await,
                            None => future::pending().await,
                        }
                    };
                    tokio::select! {
                        biased;
                        () = coordinator.notify.notified() => {}
                        () = time => {}
                    }
                }
                // Any remaining requests were left behind by a panic.
                NextStep::End => return coordinator.lock().reply_senders.clear(),
            }
        }
    }

    async fn load_into(&self, coordinator: &Arc<RunningCoordinator<M>>, loader: Loader<M>) {
        let hosted = Arc::clone(&coordinator.hosted);
        let checks = Arc::clone(&self.read_checks);
        let image = self.controller.image();
        let reservations = Arc::clone(&self.reservations);
        let load = move || {
            read(&hosted, loader, &image, &checks)
                .inspect(|it| reservations.inherit(it.footprints()))
        };
        let read = self.workers.run(load).await;
        let Ok(loaded) = read else {
            error!(partition = %coordinator.hosted.id, "cannot load the partition of a {}; the coordinator is not available", M::NAME);
            return coordinator.end_term();
        };
        // Topics in the loaded records may have been deleted while there was no coordinator.
        let topics = loaded.iter().flat_map(Loader::topics).collect();
        let (moves, gone) = TopicMove::after_loading(&self.controller.image(), &topics);
        coordinator.lock().term.loaded(self.clock.now(), loaded);
        coordinator.follow_topics(&moves, &gone);
        self.reservations.mark_all_stale();
    }
}

impl<M: PartitionMachine + 'static> RunningCoordinator<M> {
    fn lock(&self) -> MutexGuard<'_, State<M>> {
        // A panic under this lock may leave the state machine half updated. But then the
        // partition's lock is poisoned too, and the coordinator ends.
        self.lock_with(LockTimeout::Endless).expect("the wait has no limit")
    }

    fn lock_with(&self, max_wait: LockTimeout) -> Option<MutexGuard<'_, State<M>>> {
        self.hosted.monitor().lock(&self.state, max_wait)
    }

    /// Adds both notifications to the inbox at once, because the deletion alone would drop the
    /// offsets that are to move.
    fn follow_topics(&self, moves: &[TopicMove], deleted: &[TopicName]) {
        let moved = (!moves.is_empty()).then(|| M::topics_moved(moves.to_vec()));
        let deleted = (!deleted.is_empty()).then(|| M::topics_deleted(deleted.to_vec()));
        self.notify_of([moved, deleted].into_iter().flatten().flatten());
    }

    /// Passes the coordinator notifications, without waiting for its disk.
    pub(super) fn notify_of(&self, inputs: impl IntoIterator<Item = M::Input>) {
        self.inbox.lock().extend(inputs);
        self.notify.notify_one();
    }

    /// Passes the coordinator a request, with its reply channel.
    pub(super) fn handle(
        self: &Arc<Self>,
        clock: Clock,
        input: M::Input,
        (ticket, sender): (Ticket, oneshot::Sender<M::Output>),
        has_headroom: impl FnOnce(&M, &M::Input) -> bool,
    ) {
        let is_hung = self.hosted.monitor().is_hung();
        let state = match self.lock_with(LockTimeout::UntilHung).filter(|_| !is_hung) {
            Some(state) => {
                let fits = state.term.machine().is_none_or(|machine| has_headroom(machine, &input));
                fits.then_some(state).ok_or(NO_HEADROOM)
            }
            None => Err(ErrorCode::CoordinatorNotAvailable),
        };
        let mut state = match state {
            Ok(state) => state,
            Err(error) => {
                let refusal = M::refusal(input, error);
                return drop(sender.send(refusal.expect("every request has a response")));
            }
        };
        state.reply_senders.insert(ticket, sender);
        self.with_partition(clock, &mut state, |now, term, partition, outputs| {
            term.handle(now, input, partition, outputs);
        });
        drop(state);
        self.notify.notify_one();
    }

    /// Reads from the coordinator's state machine, if it is loaded.
    pub(super) fn inspect<R>(&self, inspect: impl FnOnce(&M) -> R) -> Option<R> {
        self.inspect_term(|term| term.machine().map(inspect))
    }

    /// Reads from the coordinator's term, unless its disk is stuck.
    pub(super) fn inspect_term<R>(
        &self,
        inspect: impl FnOnce(&CoordinatorTerm<M>) -> Option<R>,
    ) -> Option<R> {
        inspect(&self.lock_with(LockTimeout::Brief)?.term)
    }

    /// Returns the ids whose footprints may have changed. A coordinator that is stuck keeps them
    /// for the next call.
    pub(super) fn take_resized(&self) -> Vec<Arc<str>> {
        let state = self.lock_with(LockTimeout::Brief);
        state.map(|mut state| state.term.take_resized()).unwrap_or_default()
    }

    fn next(self: &Arc<Self>, clock: Clock) -> NextStep<M> {
        let is_clock_trusted = self.clock_check.is_trusted(clock.now());
        self.with_partition(clock, &mut self.lock(), |now, term, partition, outputs| {
            term.next(now, is_clock_trusted, partition, outputs)
        })
    }

    fn is_available(&self) -> bool {
        let Some(state) = self.lock_with(LockTimeout::Brief) else { return false };
        let Ok(partition) = self.hosted.lock_briefly() else { return false };
        !partition.has_lost_lease(&self.lease.current()) && state.term.is_available(&partition)
    }

    fn end_term(&self) {
        self.is_unloaded.store(true, Ordering::Release);
        if let Some(mut state) = self.lock_with(LockTimeout::Brief) {
            let mut outputs = Vec::new();
            state.term.resign(&mut outputs);
            self.send(&mut state, outputs);
        }
        self.notify.notify_one();
    }

    /// Lets the coordinator work on its partition, and sends its replies. Makes sure that its task
    /// is notified when the records that it waits for are acknowledged.
    fn with_partition<R>(
        self: &Arc<Self>,
        clock: Clock,
        state: &mut State<M>,
        act: impl FnOnce(Now, &mut CoordinatorTerm<M>, Option<&mut Partition>, &mut Vec<M::Output>) -> R,
    ) -> R {
        let mut outputs = Vec::new();
        let generations = state.term.generations();
        let mut partition = self.hosted.lock_blocking().ok();
        let now = self.clock_check.correct(clock.now());
        if self.is_unloaded.load(Ordering::Acquire) {
            state.term.resign(&mut outputs);
        }
        // This precedes every request and timer, of all kinds of coordinators.
        let lease = self.lease.current();
        let has_lease = !partition.as_ref().is_some_and(|it| it.has_lost_lease(&lease));
        state.term.set_lease(has_lease, &mut outputs);
        let notifications = std::mem::take(&mut *self.inbox.lock());
        for input in notifications {
            state.term.handle(now, input, partition.as_deref_mut(), &mut outputs);
        }
        let result = act(now, &mut state.term, partition.as_deref_mut(), &mut outputs);
        if let (Some(end), Some(partition)) = (state.term.waits_for(), &mut partition) {
            // Register the waker again if it fired early, for example because too few replicas were
            // in sync. More may join later.
            let is_watched =
                |(up_to, parked): (Offset, _)| up_to >= end && partition.has_parked(parked);
            if !state.watched.is_some_and(is_watched) {
                let waker = Waker::from(Arc::clone(self));
                state.watched = Some((end, partition.park(Watch::Acknowledged, end, waker)));
                self.flush_queue.enqueue(&self.hosted);
            }
        } else if partition
            .as_ref()
            .is_some_and(|it| it.log().durable_offset() < it.log().end_offset())
        {
            // No request waits for the records that a timer writes, such as the tombstones of
            // expired ids.
            self.flush_queue.enqueue_lazy(&self.hosted);
        }
        drop(partition);
        self.metrics.totals.group_rebalances.add(state.term.generations() - generations);
        self.send(state, outputs);
        result
    }

    /// Sends replies to the requests that wait for them. Replies to dropped requests are discarded.
    fn send(&self, state: &mut State<M>, outputs: Vec<M::Output>) {
        for content in outputs {
            let Some(ticket) = M::reply_ticket(&content) else {
                let partition = self.hosted.id.partition;
                let epoch = self.epoch;
                let _ = self.outbox.send(Outgoing { partition, epoch, content });
                continue;
            };
            if let Some(sender) = state.reply_senders.remove(&ticket) {
                let _ = sender.send(content);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use engine::coordinator::DiskWatch;
    use engine::machine::Instant;
    use engine::partition::Leadership;
    use engine::txn::{self, Input, TransactionConfig, TransactionalId};
    use futures::FutureExt;
    use protocol::ids::{NodeId, ProducerId};
    use tempfile::TempDir;

    use super::*;
    use crate::logs::hosted::tests::hosted;
    use crate::logs::sync::wake_queue::WakeQueue;

    /// Returns the coordinator of this partition, loaded.
    fn coordinator(
        hosted: &Arc<HostedPartition>,
        clock: Clock,
    ) -> Arc<RunningCoordinator<txn::Coordinator>> {
        let epoch = LeaderEpoch(0);
        let config = TransactionConfig::default();
        let term = CoordinatorTerm::new(hosted.id.clone(), epoch, config);
        let coordinator = Arc::new(RunningCoordinator {
            hosted: Arc::clone(hosted),
            epoch,
            clock_check: Arc::default(),
            lease: Arc::new(LeaseTracker::new(&config::BrokerConfig::default(), clock)),
            flush_queue: Arc::new(FlushQueue::new(
                vec![Arc::default()],
                vec![Arc::new(WakeQueue::at_once())],
            )),
            metrics: Arc::default(),
            state: Mutex::new(State { term, reply_senders: BTreeMap::new(), watched: None }),
            outbox: mpsc::unbounded_channel().0,
            inbox: Mutex::default(),
            is_unloaded: AtomicBool::new(false),
            notify: Notify::new(),
        });
        let NextStep::Load(loader) = coordinator.next(clock) else {
            panic!("the log must be loaded")
        };
        let loaded = read(hosted, *loader, &Default::default(), &ReadChecks::default());
        coordinator.lock().term.loaded(clock.now(), loaded);
        coordinator
    }

    /// A coordinator was notified when too few replicas were in sync, but not when there were
    /// enough again: its replies waited until they timed out.
    #[tokio::test]
    async fn a_coordinator_is_notified_when_its_partition_acknowledges_again() {
        let dir = TempDir::new().expect("a directory");
        let clock = Clock::system();
        let hosted = hosted(&dir);
        let partition = || hosted.lock().expect("the lock is not poisoned");
        let lead = |partition_epoch, has_eligible: bool| {
            let alone = Leadership::alone(NodeId(1), LeaderEpoch(0));
            let given = Leadership {
                partition_epoch,
                eligible: vec![NodeId(2); has_eligible.into()],
                ..alone
            };
            partition().become_leader(given, Instant::default());
        };
        let coordinator = coordinator(&hosted, clock);
        let is_notified = || coordinator.notify.notified().now_or_never().is_some();

        lead(1, true);
        let init_producer = txn::InitProducer {
            id: TransactionalId::new("bank"),
            timeout: Duration::from_secs(1),
            expected: None,
            fresh: ProducerId(1),
        };
        let (reply_sender, mut answer) = oneshot::channel();
        let input = Input::Request(Ticket(1), init_producer.into());
        coordinator.handle(clock, input, (Ticket(1), reply_sender), |_, _| true);
        assert!(is_notified(), "it may have to wait for another offset");

        lead(2, true);
        assert!(is_notified());
        coordinator.next(clock);
        let task = partition().unflushed().expect("there is something to sync");
        let flushed = task.run().expect("the disk works");
        drop(partition().flushed(flushed));
        assert!(!is_notified() && answer.try_recv().is_err());

        lead(3, false);
        assert!(is_notified());
        coordinator.next(clock);
        answer.try_recv().expect("the reply is safe to send");
    }

    /// Regression: a request that kept the coordinator busy made the broker report a failed disk.
    #[tokio::test]
    async fn the_work_of_a_coordinator_is_no_disk_operation() {
        let dir = TempDir::new().expect("a directory");
        let clock = Clock::system();
        let hosted = hosted(&dir);
        let alone = Leadership::alone(NodeId(1), LeaderEpoch(0));
        hosted.lock().expect("the lock is free").become_leader(alone, Instant::default());
        let coordinator = coordinator(&hosted, clock);
        coordinator.with_partition(clock, &mut coordinator.lock(), |_, _, _, _| {
            assert!(!hosted.monitor().is_busy());
        });
        hosted.watch(&mut || assert!(hosted.monitor().is_busy(), "an append is one"));
    }
}
