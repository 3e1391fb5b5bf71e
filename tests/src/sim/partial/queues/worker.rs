//! A worker: a member that does one job at a time, and fetches when it has none.
//!
//! It sends its own requests, so that the model learns of each response at once. Like Java's
//! client, it may fetch from all leaders at the same time. Like librdkafka, it may also ask one
//! after the other.

use std::cell::RefCell;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use client::share::AcknowledgeType;
use futures::future::join_all;
use protocol::fields::text;
use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicPartition};
use rand::RngExt;
use rand::rngs::SmallRng;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::Queue;
use super::jobs::Kind;
use super::membership::Membership;
use super::reload::ABSENCE;
use super::session::{AcquiredRecord, FetchOptions, PartitionId, RETRY, Response, Session};
use crate::sim::history::Event;

/// The time after its delivery by which a job has ended. It is shorter than the lock.
const HOLD_MAX: Duration = Duration::from_secs(6);

/// One incarnation of a worker.
struct Worker<'a> {
    queue: &'a Queue,
    number: u32,
    membership: Membership,
    fetch_options: FetchOptions,
    is_round_robin: bool,
    state: RefCell<WorkerState>,
    /// Announces each change of the state.
    changed: Notify,
}

#[derive(Default)]
struct WorkerState {
    assigned: Vec<PartitionId>,
    /// The jobs, with the times by which they must end. The first one is running.
    jobs: VecDeque<(AcquiredRecord, Instant)>,
    /// The acknowledgements that are not sent yet.
    acknowledge_types: Vec<(AcquiredRecord, AcknowledgeType)>,
    /// The broker that was last asked for records, and whether its response is pending.
    asked: Option<NodeId>,
    is_asking: bool,
}

/// Works, and starts again after each end.
pub(super) async fn work(queue: &Queue, slot: u32) {
    let mut rng = queue.rng(100 + slot);
    for incarnation in 1.. {
        let lifetime = Duration::from_millis(rng.random_range(1_000..40_000));
        let worker = Worker::new(queue, 100 * incarnation + slot, &mut rng);
        let open = |broker| Session::new(&queue.world, broker, worker.membership.id.clone());
        let mut sessions: Vec<_> = queue.world.shape.brokers().into_iter().map(open).collect();
        let pause = tokio::select! {
            biased;
            () = queue.restart.notified() => ABSENCE,
            () = fail_after(queue, lifetime) => lifetime / 10,
            () = Box::pin(worker.run(&mut sessions, &mut rng)) => unreachable!("it never ends"),
        };
        Box::pin(worker.end(sessions, rng.random())).await;
        sleep(pause).await;
    }
}

async fn fail_after(queue: &Queue, lifetime: Duration) {
    sleep(lifetime).await;
    if !queue.plan.has_failures || queue.is_quiescent.get() {
        std::future::pending().await
    }
}

impl<'a> Worker<'a> {
    fn new(queue: &'a Queue, number: u32, rng: &mut SmallRng) -> Self {
        let cluster = queue.world.cluster(number);
        let id = text(&format!("worker-{number}"));
        let records = [1, 1, 3, 10, 500][rng.random_range(0..5)];
        Self {
            queue,
            number,
            membership: Membership { cluster, plan: queue.plan, id },
            fetch_options: FetchOptions { records, is_exact: rng.random() },
            is_round_robin: rng.random(),
            state: RefCell::default(),
            changed: Notify::new(),
        }
    }

    async fn run(&self, sessions: &mut [Session], rng: &mut SmallRng) {
        self.log_event(&format!(
            "starts with {:?}, round-robin: {}",
            self.fetch_options, self.is_round_robin
        ));
        tokio::join!(
            biased;
            self.membership.keep(|partition_ids| self.change(|state| state.assigned = partition_ids)),
            self.do_jobs(rng),
            join_all(sessions.iter_mut().map(|session| self.send_requests(session))),
        );
    }

    /// Closes its connections, with or without leaving the group.
    async fn end(self, sessions: Vec<Session>, is_killed: bool) {
        self.log_event(if is_killed { "is killed" } else { "leaves" });
        let kind = if is_killed { "backoff after a kill" } else { "backoff after a close" };
        let is_fetching = sessions.iter().any(|session| session.is_fetching);
        self.queue.model().end(self.number, is_fetching, kind);
        if !is_killed {
            join_all(sessions.into_iter().map(Session::close)).await;
            self.membership.leave().await;
        }
    }

    async fn do_jobs(&self, rng: &mut SmallRng) {
        loop {
            let Some((acquired_record, limit)) = self.state.borrow().jobs.front().copied() else {
                self.changed.notified().await;
                continue;
            };
            let job = self.queue.model().job(acquired_record.job).clone();
            sleep_until(limit.min(Instant::now() + job.length)).await;
            let acknowledge_type = match (job.kind, rng.random_range(0..100)) {
                (Kind::Ordinary, 0) if self.queue.plan.has_failures => None,
                (Kind::Oversized, _) | (Kind::Ordinary, 1..8) => Some(AcknowledgeType::Reject),
                (Kind::Poison, _) | (Kind::Ordinary, 8..16) => Some(AcknowledgeType::Release),
                (Kind::AlwaysAccepted | Kind::Ordinary, _) => Some(AcknowledgeType::Accept),
            };
            if acknowledge_type.is_none() {
                self.queue.model().forget(acquired_record.job);
            }
            self.change(|state| {
                state.jobs.pop_front();
                state.acknowledge_types.extend(
                    acknowledge_type.map(|acknowledge_type| (acquired_record, acknowledge_type)),
                );
            });
        }
    }

    /// Sends the requests for one broker.
    async fn send_requests(&self, session: &mut Session) {
        let broker = session.broker;
        loop {
            let wanted = self.wanted_from(broker);
            let is_for_broker =
                |(acquired_record, _): &mut (AcquiredRecord, _)| acquired_record.broker == broker;
            let acknowledge_types: Vec<_> =
                self.state.borrow_mut().acknowledge_types.extract_if(.., is_for_broker).collect();
            if wanted.is_empty() && acknowledge_types.is_empty() {
                // A change of leader causes no notification, so this polls.
                drop(timeout(3 * RETRY, self.changed.notified()).await);
            } else if !Box::pin(self.exchange(session, &acknowledge_types, wanted)).await {
                sleep(RETRY).await;
            }
        }
    }

    /// Returns whether the broker has answered.
    async fn exchange(
        &self,
        session: &mut Session,
        acknowledge_types: &[(AcquiredRecord, AcknowledgeType)],
        wanted: Vec<PartitionId>,
    ) -> bool {
        let requested_at = Instant::now();
        let is_fetch = !wanted.is_empty();
        for (acquired_record, acknowledge_type) in acknowledge_types.iter() {
            self.queue.model().decide(acquired_record.job, *acknowledge_type);
        }
        if is_fetch {
            self.change(|state| (state.asked, state.is_asking) = (Some(session.broker), true));
        }
        let image = self.queue.world.metadata.image();
        for partition_id in &wanted {
            let topic = image.topics().by_id(TopicId(partition_id.topic)).expect("it is assigned");
            let partition = PartitionIndex(partition_id.index);
            self.queue
                .model()
                .record_fetch(TopicPartition { topic: topic.name.clone(), partition });
        }
        let options = self.membership.cluster.options();
        let reply =
            session.exchange(options, acknowledge_types, (wanted, self.fetch_options)).await;
        match &reply {
            Ok(reply) => self.receive(reply, acknowledge_types, requested_at),
            Err(error) => {
                self.log_event(&format!("has no session with {}: {error}", session.broker))
            }
        }
        self.change(|state| state.is_asking &= !is_fetch);
        reply.is_ok()
    }

    /// Takes in a response, and checks the first rule.
    fn receive(
        &self,
        reply: &Response,
        acknowledge_types: &[(AcquiredRecord, AcknowledgeType)],
        requested_at: Instant,
    ) {
        let mut model = self.queue.model();
        for (acquired_record, acknowledge_type) in acknowledge_types {
            if !reply.stored.contains(&acquired_record.partition_id) {
                self.log_event(&format!("cannot {acknowledge_type:?} job {}", acquired_record.job));
            } else if *acknowledge_type != AcknowledgeType::Release {
                model.confirm(acquired_record.job);
            }
        }
        let got = reply.acquired_records.len();
        let asked = self.fetch_options.records.unsigned_abs() as usize;
        if got > asked {
            let what = format!("worker {} asks for {asked} records, and gets {got}", self.number);
            self.queue.world.record_violation(what);
        } else if got == asked && !self.fetch_options.is_exact {
            model.count("full response");
        }
        for acquired_record in &reply.acquired_records {
            model.deliver(self.number, acquired_record.job, acquired_record.count, requested_at);
            self.state.borrow_mut().jobs.push_back((*acquired_record, Instant::now() + HOLD_MAX));
        }
    }

    /// Returns the partitions to fetch from a broker now.
    fn wanted_from(&self, broker: NodeId) -> Vec<PartitionId> {
        let state = self.state.borrow();
        if !state.jobs.is_empty() || (self.is_round_robin && state.is_asking) {
            return Vec::new();
        }
        let image = self.queue.world.metadata.image();
        let leader_of = |partition_id: &PartitionId| {
            let topic = image.topics().by_id(TopicId(partition_id.topic))?;
            topic.partition(PartitionIndex(partition_id.index))?.leader
        };
        let leaders: BTreeSet<_> = state.assigned.iter().filter_map(leader_of).collect();
        let next = leaders.iter().find(|id| Some(**id) > state.asked).or(leaders.first());
        if self.is_round_robin && next != Some(&broker) {
            return Vec::new();
        }
        state
            .assigned
            .iter()
            .filter(|partition_id| leader_of(partition_id) == Some(broker))
            .copied()
            .collect()
    }

    fn change(&self, change: impl FnOnce(&mut WorkerState)) {
        let mut state = self.state.borrow_mut();
        change(&mut state);
        self.queue.model().set_idle(self.number, state.jobs.is_empty());
        self.changed.notify_waiters();
    }

    fn log_event(&self, what: &str) {
        self.queue.world.log_event(Event::Note(format!("worker {} {what}", self.number)));
    }
}
