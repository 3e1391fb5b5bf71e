//! Fair scheduling: when more connections have work than can be served at once, their tenants (users or client addresses) take turns.
//!
//! The runtime polls tasks in the order in which they were woken, so a tenant with a hundred connections would get a hundred
//! turns for each turn of a single-connection tenant. To prevent that, an event does not wake the connection task. It puts the connection
//! into the queue of its tenant. Tasks are woken from these queues: one from each in turn, a few at a time.
//!
//! While tenants compete, each gets only a share of the slots. A newcomer then finds a free slot at once, and few threads before it.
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
use std::future::poll_fn;
use std::net::IpAddr;
use std::ops::Bound::{Excluded, Unbounded};
use std::pin::pin;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures::task::AtomicWaker;
use parking_lot::Mutex;
use platform::wakes;
use tokio::runtime::Handle;

use super::Tenant;
use super::blocking::{Slot, in_slot};

/// The address and the identity of a client. The cells are set when it authenticates.
#[derive(Clone, Debug)]
pub struct Origin {
    /// The client's address.
    pub address: IpAddr,
    /// The principal that has logged in.
    pub user: Arc<OnceLock<Arc<str>>>,
    /// The principal of the certificate.
    pub tls_principal: Arc<OnceLock<Arc<str>>>,
}

impl Origin {
    /// Returns the origin of a client that has not authenticated yet.
    pub fn new(address: IpAddr) -> Self {
        Self { address, user: Arc::default(), tls_principal: Arc::default() }
    }

    fn tenant(&self) -> Tenant {
        Tenant::of(self.user.get().or_else(|| self.tls_principal.get()), self.address)
    }
}

/// The interval of the reviews. A turn that lasts for two of them no longer counts for its tenant's share, since it may be stuck on a disk.
const REVIEW_INTERVAL: Duration = Duration::from_millis(100);

/// The number of reviews for which the shares apply after two tenants have competed.
const SHARED_REVIEWS: u32 = 10;

/// The queues of all tenants. All connections share one scheduler.
#[derive(Debug)]
pub struct FairScheduler {
    state: Mutex<State>,
    /// Runs the reviews.
    runtime: Option<Handle>,
}

#[derive(Debug)]
struct State {
    /// The number of free slots.
    free: usize,
    /// The number of slots that one tenant may use while it competes with others.
    share: usize,
    /// The shares apply until this is 0.
    reviews_left: u32,
    turns: Vec<Turn>,
    waiting: BTreeMap<Tenant, VecDeque<Arc<Member>>>,
    /// The tenant that had the last turn.
    last: Option<Tenant>,
}

/// A turn in progress that counts for its tenant's share.
#[derive(Debug)]
struct Turn {
    member: Arc<Member>,
    tenant: Tenant,
    is_reviewed: bool,
}

impl FairScheduler {
    /// Returns a scheduler for the threads of the current runtime.
    pub(crate) fn for_runtime() -> Arc<Self> {
        // Serve as many connections at a time as there are threads. With a lower limit, a few connections stalled on page
        // faults in a memory map would block all the others.
        let threads = Handle::current().metrics().num_workers();
        // Beside others, a tenant can still use all processors of a small machine, and most of a large one.
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Self::new(threads, processors.max(2).min(threads - threads / 8))
    }

    /// Returns a scheduler that serves this many connections at once. A tenant gets only `share` of them while others have work too.
    fn new(served_max: usize, share: usize) -> Arc<Self> {
        let state = State {
            free: served_max,
            share: if share < served_max { share } else { usize::MAX },
            reviews_left: 0,
            turns: Vec::new(),
            waiting: BTreeMap::new(),
            last: None,
        };
        Arc::new(Self { state: Mutex::new(state), runtime: Handle::try_current().ok() })
    }

    /// Runs the future that serves a connection. Each poll is one turn, so it should be short.
    pub async fn serve<T>(
        self: &Arc<Self>,
        origin: Origin,
        connection: impl Future<Output = T>,
    ) -> T {
        let (handle, mut connection) = (SchedulerHandle::new(self, origin), pin!(connection));
        handle.begin();
        poll_fn(|cx| handle.poll_turn(cx, |cx| connection.as_mut().poll(cx))).await
    }

    /// Serves a connection that has work, or queues it until its turn.
    fn enter(self: &Arc<Self>, member: Arc<Member>) {
        let mut state = self.state.lock();
        let (mut is_at_share, mut needs_reviews) = (false, false);
        if state.turns.len() >= state.share {
            let tenant = member.origin.tenant();
            if state.turns_of(&tenant) < state.turns.len() {
                needs_reviews = std::mem::replace(&mut state.reviews_left, SHARED_REVIEWS) == 0;
            }
            is_at_share = state.is_at_share(&tenant);
        }
        if state.free == 0 || is_at_share {
            state.queue(member);
            drop(state);
        } else if state.begin_turn(&member) {
            drop(state);
            member.wake_task();
        } else {
            drop(state);
        }
        if needs_reviews && let Some(runtime) = &self.runtime {
            runtime.spawn(Arc::clone(self).run_reviews());
        }
    }

    /// Ends a turn. If the connection has `more` to do, it waits for the next one.
    fn leave(&self, member: &Member, more: Option<Arc<Member>>) {
        let mut state = self.state.lock();
        state.free += 1;
        state.turns.retain(|turn| !std::ptr::eq(&*turn.member, member));
        more.into_iter().for_each(|member| state.queue(member));
        let next = state.next();
        drop(state);
        if let Some(next) = next {
            next.wake_task();
        }
    }

    async fn run_reviews(self: Arc<Self>) {
        loop {
            tokio::time::sleep(REVIEW_INTERVAL).await;
            if !self.review() {
                return;
            }
        }
    }

    /// Stops counting the long turns, and fills the slots that this opens. Returns whether the shares still apply.
    fn review(&self) -> bool {
        let mut state = self.state.lock();
        state.reviews_left -= 1;
        state.turns.retain_mut(|turn| !std::mem::replace(&mut turn.is_reviewed, true));
        let begun: Vec<_> = std::iter::from_fn(|| state.next()).collect();
        let is_shared = state.reviews_left > 0;
        drop(state);
        for member in begun {
            member.wake_task();
        }
        is_shared
    }
}

impl State {
    fn queue(&mut self, member: Arc<Member>) {
        self.waiting.entry(member.origin.tenant()).or_default().push_back(member);
    }

    fn turns_of(&self, tenant: &Tenant) -> usize {
        self.turns.iter().filter(|turn| turn.tenant == *tenant).count()
    }

    fn is_at_share(&self, tenant: &Tenant) -> bool {
        self.reviews_left > 0 && self.turns_of(tenant) >= self.share
    }

    /// Gives a free slot to a connection, unless it has ended.
    fn begin_turn(&mut self, member: &Arc<Member>) -> bool {
        let has_begun = member.status.begin_turn();
        if has_begun {
            self.free -= 1;
            let tenant = member.origin.tenant();
            self.turns.push(Turn { member: Arc::clone(member), tenant, is_reviewed: false });
        }
        has_begun
    }

    /// Gives a free slot to the next tenant that has a waiting connection and is below its share.
    fn next(&mut self) -> Option<Arc<Member>> {
        while self.free > 0 && !self.waiting.is_empty() {
            let after = self.last.as_ref().map_or(Unbounded, Excluded);
            let later = self.waiting.range::<Tenant, _>((after, Unbounded));
            let mut tenants = later.chain(&self.waiting).map(|(tenant, _)| tenant);
            let tenant = tenants.find(|tenant| !self.is_at_share(tenant))?.clone();
            let queue = self.waiting.get_mut(&tenant).expect("just seen");
            let member = queue.pop_front();
            if queue.is_empty() {
                self.waiting.remove(&tenant);
            }
            self.last = Some(tenant);
            if let Some(member) = member.filter(|member| self.begin_turn(member)) {
                return Some(member);
            }
        }
        if self.free > 0 {
            self.last = None;
        }
        None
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

impl Member {
    fn wake_task(&self) {
        wakes::note();
        self.task.wake();
    }
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Member").field("origin", &self.origin).finish_non_exhaustive()
    }
}

impl Slot for Member {
    fn release(&self) {
        self.scheduler.leave(self, None);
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
struct SchedulerHandle {
    member: Arc<Member>,
    waker: Waker,
}

impl SchedulerHandle {
    fn new(scheduler: &Arc<FairScheduler>, origin: Origin) -> Self {
        let (status, task) = (Status(AtomicU8::new(IDLE)), AtomicWaker::new());
        let member = Arc::new(Member { scheduler: Arc::clone(scheduler), origin, status, task });
        Self { waker: Arc::clone(&member).into(), member }
    }

    /// Requests the first turn, because no event has woken the task yet.
    fn begin(&self) {
        self.waker.wake_by_ref();
    }

    /// Polls the connection if it is its turn. Events then wake it through the scheduler. Must not be
    /// called again after it has returned `Ready`.
    fn poll_turn<T>(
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
        wakes::wake_if_deferred(&self.waker);
        let more = self.member.status.end_turn().then(|| Arc::clone(&self.member));
        match more {
            _ if has_slot => self.member.scheduler.leave(&self.member, more),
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
            self.member.scheduler.leave(&self.member, None);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::sync::atomic::{AtomicBool, AtomicUsize};
    use std::task::ready;

    use super::*;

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
        SchedulerHandle::new(scheduler, Origin { user, ..Origin::new(Ipv4Addr::LOCALHOST.into()) })
    }

    struct Fixture(Vec<(SchedulerHandle, Arc<Task>)>);

    impl Fixture {
        /// Returns connections that all have something to do, in this order.
        fn new(served_max: usize, users: &[&str]) -> Self {
            Self::with_share(served_max, served_max, users)
        }

        fn with_share(served_max: usize, share: usize, users: &[&str]) -> Self {
            let scheduler = FairScheduler::new(served_max, share);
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
    fn a_tenant_has_all_slots_while_it_is_alone_and_only_its_share_beside_others() {
        let mut fixture = Fixture::with_share(3, 1, &["eve", "eve", "eve", "eve", "ada"]);
        assert_eq!(fixture.woken(), [0, 1, 2]);
        assert!(fixture.turn(0, true));
        assert_eq!(fixture.woken(), [4]);
        assert!(fixture.turn(4, false) && fixture.turn(1, true));
        assert!(fixture.woken().is_empty(), "Eve still has a turn in progress");
        fixture.0[4].0.begin();
        assert_eq!(fixture.woken(), [4], "Ada finds a free slot");
        assert!(fixture.turn(4, false) && fixture.turn(2, true));
        assert_eq!(fixture.woken(), [3]);
    }

    #[test]
    fn a_stuck_turn_does_not_stop_its_tenant_and_the_shares_end_without_competition() {
        let mut fixture = Fixture::with_share(4, 1, &["eve", "ada", "eve", "eve", "eve"]);
        let scheduler = Arc::clone(&fixture.0[0].0.member.scheduler);
        assert_eq!(fixture.woken(), [0, 1]);
        assert!(fixture.turn(1, false));
        assert!(scheduler.review() && fixture.woken().is_empty());
        assert!(scheduler.review());
        assert_eq!(fixture.woken(), [2]);
        scheduler.state.lock().reviews_left = 1;
        assert!(!scheduler.review());
        assert_eq!(fixture.woken(), [3, 4]);
    }

    #[test]
    fn closed_connections_free_their_slots() {
        let mut fixture = Fixture::new(1, &["ada", "bob", "eve"]);
        let scheduler = Arc::clone(&fixture.0[0].0.member.scheduler);
        drop(fixture.0.remove(1));
        drop(fixture.0.remove(0));
        assert_eq!(fixture.woken(), [0], "it is Eve's turn: Ada and Bob have left");
        drop(fixture);
        let state = scheduler.state.lock();
        assert_eq!((state.free, state.waiting.len()), (1, 0));
    }

    #[test]
    fn unauthenticated_clients_are_separated_by_address() {
        let from = |last| Origin::new(Ipv4Addr::new(10, 0, 0, last).into());
        let tenant = |last| from(last).tenant();
        assert!(tenant(1) != tenant(2) && tenant(1) == tenant(1));
        let known = from(1);
        known.tls_principal.set("User:CN=ada".into()).expect("empty");
        assert_eq!(known.tenant(), Tenant::Principal("User:CN=ada".into()));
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
        let scheduler = FairScheduler::new(3, 1);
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
