//! Fair scheduling: when more connections have work than can be served at once, their tenants (users or client addresses) take turns.
//!
//! The runtime polls tasks in the order in which they were woken, so a tenant with a hundred connections would get a hundred
//! turns for each turn of a single-connection tenant. To prevent that, an event does not wake the connection task. It puts the connection
//! into the queue of its tenant. Tasks are woken from these queues: one from each in turn, a few at a time.
//!
//! ```text
//!            an event                its turn                    its task is polled
//!   Idle ─────────────► Waiting ───────────────► Running ◄─────────────────────────► Notified
//!     ▲                    ▲                       │ nothing left to do      an event │
//!     └────────────────────┼───────────────────────┘                                  │
//!                          └──────────────────────────────────────────────────────────┘ the turn is over
//! ```

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::net::IpAddr;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures::task::AtomicWaker;
use parking_lot::Mutex;

use crate::api::Origin;
use crate::scheduling::blocking::{Slot, in_slot};

/// The owner of a connection.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Tenant {
    /// A client that has authenticated.
    Principal(Arc<str>),
    /// Any other client, which is only known by its address.
    Address(IpAddr),
}

impl From<&Origin> for Tenant {
    fn from(origin: &Origin) -> Self {
        let known = origin.user.get().or_else(|| origin.tls_principal.get());
        known.map_or(Self::Address(origin.address), |known| Self::Principal(Arc::clone(known)))
    }
}

/// The queues of all tenants. All connections share one scheduler.
#[derive(Debug)]
pub(crate) struct FairScheduler(Mutex<State>);

#[derive(Debug)]
struct State {
    /// The number of free slots. Connections have to wait only while it is 0.
    free: usize,
    waiting: BTreeMap<Tenant, VecDeque<Arc<Member>>>,
    /// The tenant that had the last turn.
    last: Option<Tenant>,
}

impl FairScheduler {
    /// Returns a scheduler that serves this many connections at once.
    pub(crate) fn new(served_max: usize) -> Arc<Self> {
        let (waiting, last) = (BTreeMap::new(), None);
        Arc::new(Self(Mutex::new(State { free: served_max, waiting, last })))
    }

    /// Serves a connection that has work, or queues it until its turn.
    fn enter(&self, member: Arc<Member>) {
        let mut state = self.0.lock();
        if state.free == 0 {
            return state.queue(member);
        }
        if member.status.begin_turn() {
            state.free -= 1;
            drop(state);
            member.task.wake();
        }
    }

    /// Ends a turn. If the connection has `more` to do, it waits for the next one.
    fn leave(&self, more: Option<Arc<Member>>) {
        let mut state = self.0.lock();
        more.into_iter().for_each(|member| state.queue(member));
        let next = state.next();
        drop(state);
        if let Some(next) = next {
            next.task.wake();
        }
    }
}

impl State {
    fn queue(&mut self, member: Arc<Member>) {
        self.waiting.entry(Tenant::from(&member.origin)).or_default().push_back(member);
    }

    /// Passes a free slot on to the next tenant with a waiting connection, or keeps it free.
    fn next(&mut self) -> Option<Arc<Member>> {
        loop {
            let after = self.last.take().map_or(Unbounded, Excluded);
            let next = self.waiting.range((after, Unbounded)).next();
            let Some((tenant, _)) = next.or_else(|| self.waiting.first_key_value()) else {
                self.free += 1;
                return None;
            };
            let tenant = tenant.clone();
            let queue = self.waiting.get_mut(&tenant).expect("just seen");
            let member = queue.pop_front();
            if queue.is_empty() {
                self.waiting.remove(&tenant);
            }
            self.last = Some(tenant);
            // A connection that has ended meanwhile needs no turn.
            if let Some(member) = member.filter(|member| member.status.begin_turn()) {
                return Some(member);
            }
        }
    }
}

/// A connection in the scheduler. This is the waker for its events.
struct Member {
    scheduler: Arc<FairScheduler>,
    origin: Origin,
    status: Status,
    /// The connection's task, which is woken when its turn comes.
    task: AtomicWaker,
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Member").field("origin", &self.origin).finish_non_exhaustive()
    }
}

impl Slot for Member {
    fn release(&self) {
        self.scheduler.leave(None);
    }
}

impl Wake for Member {
    fn wake(self: Arc<Self>) {
        if self.status.notify() {
            let scheduler = Arc::clone(&self.scheduler);
            scheduler.enter(self);
        }
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.status.notify() {
            self.scheduler.enter(Arc::clone(self));
        }
    }
}

/// The state of a connection, as in the diagram in the module documentation.
#[derive(Debug)]
struct Status(AtomicU8);

const IDLE: u8 = 0;
const WAITING: u8 = 1;
const RUNNING: u8 = 2;
const NOTIFIED: u8 = 3;
const CLOSED: u8 = 4;

impl Status {
    fn transition(&self, from: u8, to: u8) -> bool {
        self.0.compare_exchange(from, to, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }

    /// Records that there is something to do. Returns whether the connection must now wait for its turn.
    fn notify(&self) -> bool {
        loop {
            match self.0.load(Ordering::Acquire) {
                IDLE if self.transition(IDLE, WAITING) => return true,
                RUNNING if self.transition(RUNNING, NOTIFIED) => return false,
                IDLE | RUNNING => {}
                _ => return false,
            }
        }
    }

    /// Begins a turn, unless the connection has ended.
    fn begin_turn(&self) -> bool {
        self.transition(WAITING, RUNNING)
    }

    /// Returns whether it is the connection's turn. If so, all events up to now are handled in this turn. The order of the
    /// two checks matters: in the other order an event between them would be missed, and nothing would wake the task again.
    fn is_running(&self) -> bool {
        self.0.load(Ordering::Acquire) == RUNNING || self.transition(NOTIFIED, RUNNING)
    }

    /// Ends the turn. Returns whether there is more to do.
    fn end_turn(&self) -> bool {
        !self.transition(RUNNING, IDLE) && self.transition(NOTIFIED, WAITING)
    }
}

/// A connection's handle to the scheduler.
#[derive(Debug)]
pub(crate) struct SchedulerHandle {
    member: Arc<Member>,
    waker: Waker,
}

impl SchedulerHandle {
    pub(crate) fn new(scheduler: &Arc<FairScheduler>, origin: Origin) -> Self {
        let (status, task) = (Status(AtomicU8::new(IDLE)), AtomicWaker::new());
        let member = Arc::new(Member { scheduler: Arc::clone(scheduler), origin, status, task });
        Self { waker: Arc::clone(&member).into(), member }
    }

    /// Requests the first turn, because no event has woken the task yet.
    pub(crate) fn begin(&self) {
        self.waker.wake_by_ref();
    }

    /// Polls the connection if it is its turn. Events then wake it through the scheduler. Must not be
    /// called again after it has returned `Ready`.
    pub(crate) fn poll_turn<T>(
        &self,
        cx: &mut Context<'_>,
        turn: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        self.member.task.register(cx.waker());
        if !self.member.status.is_running() {
            return Poll::Pending;
        }
        let slot = Arc::clone(&self.member);
        let (done, has_slot) = in_slot(slot, || turn(&mut Context::from_waker(&self.waker)));
        let more = self.member.status.end_turn().then(|| Arc::clone(&self.member));
        match more {
            _ if has_slot => self.member.scheduler.leave(more),
            Some(member) => self.member.scheduler.enter(member),
            None => {}
        }
        done
    }
}

impl Drop for SchedulerHandle {
    fn drop(&mut self) {
        let before = self.member.status.0.swap(CLOSED, Ordering::AcqRel);
        if [RUNNING, NOTIFIED].contains(&before) {
            self.member.scheduler.leave(None);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::net::Ipv4Addr;
    use std::sync::OnceLock;
    use std::sync::atomic::{AtomicBool, AtomicUsize};
    use std::task::ready;

    use super::*;
    use crate::access::auth::PrincipalCell;

    /// Counts its wake-ups.
    #[derive(Default)]
    struct Task(AtomicUsize);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn queue(scheduler: &Arc<FairScheduler>, user: &str) -> SchedulerHandle {
        let user = Arc::new(OnceLock::from(Arc::from(user)));
        let address = Ipv4Addr::LOCALHOST.into();
        SchedulerHandle::new(
            scheduler,
            Origin { address, user, tls_principal: PrincipalCell::default() },
        )
    }

    struct Fixture(Vec<(SchedulerHandle, Arc<Task>)>);

    impl Fixture {
        /// Returns connections that all have something to do, in this order.
        fn new(served_max: usize, users: &[&str]) -> Self {
            let scheduler = FairScheduler::new(served_max);
            let mut fixture =
                Self(users.iter().map(|user| (queue(&scheduler, user), Arc::default())).collect());
            // Each is polled once before it has something to do, like a real task.
            (0..users.len()).for_each(|number| assert!(!fixture.turn(number, false)));
            fixture.0.iter().for_each(|(queue, _)| queue.begin());
            fixture
        }

        /// Polls a connection, which may have more to do after its turn. Returns whether it got a turn.
        fn turn(&mut self, number: usize, has_more: bool) -> bool {
            let (queue, task) = &self.0[number];
            let waker = Arc::clone(task).into();
            let turn = |cx: &mut Context<'_>| {
                if has_more {
                    cx.waker().wake_by_ref();
                }
                Poll::Ready(())
            };
            queue.poll_turn(&mut Context::from_waker(&waker), turn).is_ready()
        }

        /// Returns the connections that were woken since the last call.
        fn woken(&self) -> Vec<usize> {
            let woken = |number: &usize| self.0[*number].1.0.swap(0, Ordering::Relaxed) > 0;
            (0..self.0.len()).filter(woken).collect()
        }
    }

    #[test]
    fn no_connection_waits_while_slots_are_free() {
        let mut fixture = Fixture::new(2, &["ada", "ada", "ada"]);
        assert_eq!(fixture.woken(), [0, 1]);
        assert!(fixture.turn(0, false));
        assert_eq!(fixture.woken(), [2]);
        assert!(fixture.turn(1, false) && fixture.turn(2, false));
        assert!(fixture.woken().is_empty());
        fixture.0[0].0.begin();
        assert_eq!(fixture.woken(), [0], "slots are free again");
    }

    #[test]
    fn tenants_get_equal_turns_regardless_of_their_number_of_connections() {
        let users = ["ada", "ada", "ada", "bob", "eve"];
        let mut fixture = Fixture::new(1, &users);
        let turns = (0..7).map(|_| {
            let woken = fixture.woken();
            assert!(woken.len() == 1 && fixture.turn(woken[0], true));
            users[woken[0]]
        });
        let turns: Vec<_> = turns.collect();
        // The first connection did not wait in a queue, so its turn does not count for its tenant.
        assert_eq!(turns, ["ada", "ada", "bob", "eve", "ada", "bob", "eve"]);
    }

    #[test]
    fn closed_connections_free_their_slots() {
        let mut fixture = Fixture::new(1, &["ada", "bob", "eve"]);
        let scheduler = Arc::clone(&fixture.0[0].0.member.scheduler);
        drop(fixture.0.remove(1));
        drop(fixture.0.remove(0));
        assert_eq!(fixture.woken(), [0], "it is Eve's turn: Ada and Bob have left");
        drop(fixture);
        let state = scheduler.0.lock();
        assert_eq!((state.free, state.waiting.len()), (1, 0));
    }

    #[test]
    fn unauthenticated_clients_are_separated_by_address() {
        let from = |last| Origin {
            address: Ipv4Addr::new(10, 0, 0, last).into(),
            user: PrincipalCell::default(),
            tls_principal: PrincipalCell::default(),
        };
        let tenant = |last| Tenant::from(&from(last));
        assert!(tenant(1) != tenant(2) && tenant(1) == tenant(1));
        let known = from(1);
        known.tls_principal.set("User:CN=ada".into()).expect("empty");
        assert_eq!(Tenant::from(&known), Tenant::Principal("User:CN=ada".into()));
    }

    #[test]
    fn an_event_during_the_check_of_a_turn_does_not_end_it() {
        let (status, is_over) = (Status(AtomicU8::new(RUNNING)), AtomicBool::new(false));
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    status.notify();
                }
            });
            let is_always_served = (0..1_000_000).all(|_| status.is_running());
            is_over.store(true, Ordering::Relaxed);
            assert!(is_always_served);
        });
    }

    /// No event may be lost between threads.
    #[tokio::test(flavor = "multi_thread", worker_threads = 4)]
    async fn every_event_is_handled() {
        let scheduler = FairScheduler::new(2);
        let tasks = (0..8).map(|number| {
            let queue = queue(&scheduler, ["ada", "bob"][number % 2]);
            let (events, mut received) = tokio::sync::mpsc::unbounded_channel();
            let sender = tokio::spawn(async move {
                for event in 0..2_000 {
                    events.send(event).expect("it is received");
                    if event % 3 == 0 {
                        tokio::task::yield_now().await;
                    }
                }
            });
            tokio::spawn(async move {
                queue.begin();
                let mut seen = 0;
                let mut turn = |cx: &mut Context<'_>| {
                    while let Some(event) = ready!(received.poll_recv(cx)) {
                        assert_eq!(event, seen);
                        seen += 1;
                    }
                    Poll::Ready(())
                };
                poll_fn(|cx| queue.poll_turn(cx, &mut turn)).await;
                sender.await.expect("it ends");
                seen
            })
        });
        for task in tasks.collect::<Vec<_>>() {
            assert_eq!(task.await.expect("it ends"), 2_000);
        }
    }
}
