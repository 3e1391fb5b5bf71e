//! A worker: a member that does one job at a time, and fetches when it has none.
//!
//! It sends its own requests, so that the ledger learns of each response at once. Like Java's
//! client, it may fetch from all leaders at the same time. Like librdkafka, it may also ask one
//! after the other.

use std::cell::RefCell;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use client::share::AcknowledgeType;
use futures::future::join_all;
use protocol::fields::text;
use protocol::ids::{NodeId, PartitionIndex, TopicId};
use rand::RngExt;
use rand::rngs::SmallRng;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::Queue;
use super::jobs::Kind;
use super::membership::Membership;
use super::reload::ABSENCE;
use super::session::{Answer, Appetite, Lease, Place, RETRY, Session};
use crate::sim::history::Event;

/// The time after its delivery by which a job has ended. It is shorter than the lock.
const HOLD_MAX: Duration = Duration::from_secs(6);

/// One life of a worker.
struct Worker<'a> {
    queue: &'a Queue,
    number: u32,
    membership: Membership,
    appetite: Appetite,
    asks_in_turn: bool,
    desk: RefCell<Desk>,
    /// Announces each change of the desk.
    changed: Notify,
}

#[derive(Default)]
struct Desk {
    assigned: Vec<Place>,
    /// The jobs, with the times by which they must end. The first one is running.
    jobs: VecDeque<(Lease, Instant)>,
    /// The verdicts that are not sent yet.
    acknowledge_types: Vec<(Lease, AcknowledgeType)>,
    /// The broker that was last asked for records, and whether its response is pending.
    asked: Option<NodeId>,
    is_asking: bool,
}

/// Works, and starts again after each end.
pub(super) async fn work(queue: &Queue, slot: u32) {
    let mut rng = queue.rng(100 + slot);
    for life in 1.. {
        let lifetime = Duration::from_millis(rng.random_range(1_000..40_000));
        let worker = Worker::new(queue, 100 * life + slot, &mut rng);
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
    if !queue.plan.has_failures || queue.is_calm.get() {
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
            appetite: Appetite { records, is_exact: rng.random() },
            asks_in_turn: rng.random(),
            desk: RefCell::default(),
            changed: Notify::new(),
        }
    }

    async fn run(&self, sessions: &mut [Session], rng: &mut SmallRng) {
        self.note(&format!("starts with {:?}, in turn: {}", self.appetite, self.asks_in_turn));
        tokio::join!(
            biased;
            self.membership.keep(|places| self.change(|desk| desk.assigned = places)),
            self.do_jobs(rng),
            join_all(sessions.iter_mut().map(|session| self.talk(session))),
        );
    }

    /// Closes its connections, with or without a farewell.
    async fn end(self, sessions: Vec<Session>, is_killed: bool) {
        self.note(if is_killed { "is killed" } else { "leaves" });
        let kind = if is_killed { "backoff after a kill" } else { "backoff after a close" };
        let is_fetching = sessions.iter().any(|session| session.is_fetching);
        self.queue.ledger().end(self.number, is_fetching, kind);
        if !is_killed {
            join_all(sessions.into_iter().map(Session::close)).await;
            self.membership.leave().await;
        }
    }

    async fn do_jobs(&self, rng: &mut SmallRng) {
        loop {
            let Some((lease, limit)) = self.desk.borrow().jobs.front().copied() else {
                self.changed.notified().await;
                continue;
            };
            let job = self.queue.ledger().job(lease.job).clone();
            sleep_until(limit.min(Instant::now() + job.length)).await;
            let acknowledge_type = match (job.kind, rng.random_range(0..100)) {
                (Kind::Ordinary, 0) if self.queue.plan.has_failures => None,
                (Kind::Bulky, _) | (Kind::Ordinary, 1..8) => Some(AcknowledgeType::Reject),
                (Kind::Poison, _) | (Kind::Ordinary, 8..16) => Some(AcknowledgeType::Release),
                (Kind::Easy | Kind::Ordinary, _) => Some(AcknowledgeType::Accept),
            };
            if acknowledge_type.is_none() {
                self.queue.ledger().forget(lease.job);
            }
            self.change(|desk| {
                desk.jobs.pop_front();
                desk.acknowledge_types
                    .extend(acknowledge_type.map(|acknowledge_type| (lease, acknowledge_type)));
            });
        }
    }

    /// Sends the requests for one broker.
    async fn talk(&self, session: &mut Session) {
        let broker = session.broker;
        loop {
            let wanted = self.wanted_from(broker);
            let is_here = |(lease, _): &mut (Lease, _)| lease.broker == broker;
            let acknowledge_types: Vec<_> =
                self.desk.borrow_mut().acknowledge_types.extract_if(.., is_here).collect();
            if wanted.is_empty() && acknowledge_types.is_empty() {
                // Nothing announces a new leader.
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
        acknowledge_types: &[(Lease, AcknowledgeType)],
        wanted: Vec<Place>,
    ) -> bool {
        let asked_at = Instant::now();
        let asks = !wanted.is_empty();
        for (lease, acknowledge_type) in acknowledge_types.iter() {
            self.queue.ledger().decide(lease.job, *acknowledge_type);
        }
        if asks {
            self.change(|desk| (desk.asked, desk.is_asking) = (Some(session.broker), true));
        }
        let options = self.membership.cluster.options();
        let answer = session.exchange(options, acknowledge_types, (wanted, self.appetite)).await;
        match &answer {
            Ok(answer) => self.receive(answer, acknowledge_types, asked_at),
            Err(error) => self.note(&format!("has no session with {}: {error}", session.broker)),
        }
        self.change(|desk| desk.is_asking &= !asks);
        answer.is_ok()
    }

    /// Takes in a response, and checks the first rule.
    fn receive(
        &self,
        answer: &Answer,
        acknowledge_types: &[(Lease, AcknowledgeType)],
        asked_at: Instant,
    ) {
        let mut ledger = self.queue.ledger();
        for (lease, acknowledge_type) in acknowledge_types {
            if !answer.stored.contains(&lease.place) {
                self.note(&format!("cannot {acknowledge_type:?} job {}", lease.job));
            } else if *acknowledge_type != AcknowledgeType::Release {
                ledger.confirm(lease.job);
            }
        }
        let got = answer.leases.len();
        let asked = self.appetite.records.unsigned_abs() as usize;
        if got > asked {
            let what = format!("worker {} asks for {asked} records, and gets {got}", self.number);
            self.queue.world.broken(what);
        } else if got == asked && !self.appetite.is_exact {
            ledger.count("full response");
        }
        for lease in &answer.leases {
            ledger.deliver(self.number, lease.job, lease.count, asked_at);
            self.desk.borrow_mut().jobs.push_back((*lease, Instant::now() + HOLD_MAX));
        }
    }

    /// Returns the partitions to fetch from a broker now.
    fn wanted_from(&self, broker: NodeId) -> Vec<Place> {
        let desk = self.desk.borrow();
        if !desk.jobs.is_empty() || (self.asks_in_turn && desk.is_asking) {
            return Vec::new();
        }
        let image = self.queue.world.metadata.image();
        let leader_of = |place: &Place| {
            let topic = image.topics().by_id(TopicId(place.topic))?;
            topic.partition(PartitionIndex(place.index))?.leader
        };
        let leaders: BTreeSet<_> = desk.assigned.iter().filter_map(leader_of).collect();
        let next = leaders.iter().find(|id| Some(**id) > desk.asked).or(leaders.first());
        if self.asks_in_turn && next != Some(&broker) {
            return Vec::new();
        }
        desk.assigned.iter().filter(|place| leader_of(place) == Some(broker)).copied().collect()
    }

    fn change(&self, change: impl FnOnce(&mut Desk)) {
        let mut desk = self.desk.borrow_mut();
        change(&mut desk);
        self.queue.ledger().set_idle(self.number, desk.jobs.is_empty());
        self.changed.notify_waiters();
    }

    fn note(&self, what: &str) {
        self.queue.world.note(Event::Struck(format!("worker {} {what}", self.number)));
    }
}
