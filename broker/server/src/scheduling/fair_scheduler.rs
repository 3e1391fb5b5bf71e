//! Fair scheduling: when more connections have work than can be served at once, their tenants
//! (users or client addresses) take turns.
//!
//! The runtime polls tasks in the order in which they were woken, so a tenant with a hundred
//! connections would get a hundred turns for each turn of a single-connection tenant. To prevent
//! that, an event does not wake the connection task. It puts the connection into the queue of its
//! tenant. Tasks are woken from these queues: one from each in turn, a few at a time.
//!
//! While tenants compete, each gets only a share of the slots. A newcomer then finds a free slot at
//! once, and few threads before it.
//!
//! While no connection waits and no tenants compete, a turn takes no lock unless a whole share of
//! the slots is in use.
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
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures::task::AtomicWaker;
use parking_lot::MutexGuard;
use platform::{SharedMutex, wakes};
use tokio::runtime::Handle;

use super::Tenant;
use super::blocking::{Slot, in_slot};
use super::slots::{Slots, Tag};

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

/// The interval of the reviews. A turn that lasts for two of them no longer counts for its tenant's
/// share, since it may be stuck on a disk.
const REVIEW_INTERVAL: Duration = Duration::from_millis(100);

/// The number of reviews for which the shares apply after two tenants have competed.
const SHARED_REVIEWS: u32 = 10;

/// The slot of a connection that has none.
const NO_SLOT: usize = usize::MAX;

/// The queues of all tenants. All connections share one scheduler.
#[derive(Debug)]
pub struct FairScheduler {
    slots: Slots,
    /// The number of slots that one tenant may use while it competes with others.
    share: usize,
    /// True while a connection waits or the shares apply. Turns then begin only under the lock.
    ///
    /// A thread that queues a connection sets this and then looks for a slot. One that frees a slot
    /// does so before it reads this. So at least one of them notices the other.
    is_contended: AtomicBool,
    state: SharedMutex<State>,
    /// The number of connections so far.
    members: AtomicUsize,
    /// Runs the reviews.
    runtime: Option<Handle>,
}

#[derive(Debug, Default)]
struct State {
    /// The shares apply until this is 0.
    reviews_left: u32,
    /// No queue is empty.
    waiting: BTreeMap<Tenant, VecDeque<Arc<Member>>>,
    /// The tenant that had the last turn.
    last: Option<Tenant>,
}

impl FairScheduler {
    /// Returns a scheduler for the threads of the current runtime.
    pub(crate) fn for_runtime() -> Arc<Self> {
        // Serve as many connections at a time as there are threads. With a lower limit, a few
        // connections stalled on page faults in a memory map would block all the others.
        let threads = Handle::current().metrics().num_workers();
        // Beside others, a tenant can still use all processors of a small machine, and most of a
        // large one.
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Self::new(threads, processors.max(2).min(threads - threads / 8))
    }

    /// Returns a scheduler that serves this many connections at once. A tenant gets only `share` of
    /// them while others have work too.
    fn new(served_max: usize, share: usize) -> Arc<Self> {
        Arc::new(Self {
            slots: Slots::new(served_max),
            share: if share < served_max { share } else { usize::MAX },
            is_contended: AtomicBool::new(false),
            state: SharedMutex::default(),
            members: AtomicUsize::new(0),
            runtime: Handle::try_current().ok(),
        })
    }

    /// Runs the future that serves a connection. Each poll is one turn, so it should be short.
    pub async fn serve<T>(
        self: &Arc<Self>,
        origin: Origin,
        connection: impl Future<Output = T>,
    ) -> T {
        let handle = SchedulerHandle::new(self, origin);
        let mut connection = pin!(connection);
        handle.begin();
        poll_fn(|cx| handle.poll_time_slice(cx, |cx| connection.as_mut().poll(cx))).await
    }

    /// Serves a connection that has work, or queues it until its turn.
    fn enter(self: &Arc<Self>, member: &Arc<Member>) {
        if self.is_contended.load(Ordering::SeqCst) || !member.take_slot(self.share) {
            self.enter_with_lock(member);
        } else if member.status.begin_time_slice() {
            member.wake_task();
        } else {
            member.release();
        }
    }

    fn enter_with_lock(self: &Arc<Self>, member: &Arc<Member>) {
        let mut state = self.state.lock();
        let (own, others) = self.slots.turns(member.tag());
        let competes = others > 0 && own + others >= self.share;
        let needs_reviews =
            competes && std::mem::replace(&mut state.reviews_left, SHARED_REVIEWS) == 0;
        let is_first = state.waiting.is_empty() && !self.is_at_share(&state, member);
        let begun = if is_first && member.take_slot(usize::MAX) {
            member.begin_time_slice().then(|| Arc::clone(member))
        } else {
            state.waiting.entry(member.origin.tenant()).or_default().push_back(Arc::clone(member));
            self.is_contended.store(true, Ordering::SeqCst);
            self.next(&mut state)
        };
        self.unlock(state, begun);
        if needs_reviews && let Some(runtime) = &self.runtime {
            wakes::record_wake();
            runtime.spawn(Arc::clone(self).run_reviews());
        }
    }

    /// Passes a slot that has just been freed to a waiting connection.
    fn pass_on(&self) {
        if self.is_contended.load(Ordering::SeqCst) {
            let mut state = self.state.lock();
            let begun = self.next(&mut state);
            self.unlock(state, begun);
        }
    }

    /// Releases the lock, and then wakes the connections whose turns have begun under it.
    fn unlock(&self, state: MutexGuard<'_, State>, begun: impl IntoIterator<Item = Arc<Member>>) {
        let is_contended = state.reviews_left > 0 || !state.waiting.is_empty();
        if self.is_contended.load(Ordering::Relaxed) != is_contended {
            self.is_contended.store(is_contended, Ordering::SeqCst);
        }
        drop(state);
        for member in begun {
            member.wake_task();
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

    /// Stops counting the long turns, and fills the slots that this opens. Returns whether the
    /// shares still apply.
    fn review(&self) -> bool {
        let mut state = self.state.lock();
        state.reviews_left -= 1;
        self.slots.review();
        let begun: Vec<_> = std::iter::from_fn(|| self.next(&mut state)).collect();
        let is_shared = state.reviews_left > 0;
        self.unlock(state, begun);
        is_shared
    }

    /// Returns whether the tenant of a connection may have no more slots.
    fn is_at_share(&self, state: &State, member: &Member) -> bool {
        state.reviews_left > 0 && self.slots.turns(member.tag()).0 >= self.share
    }

    /// Gives a free slot to the next tenant that has a waiting connection and is below its share.
    fn next(&self, state: &mut State) -> Option<Arc<Member>> {
        while self.slots.has_free() {
            if state.waiting.is_empty() {
                state.last = None;
                break;
            }
            let after = state.last.as_ref().map_or(Unbounded, Excluded);
            let later = state.waiting.range::<Tenant, _>((after, Unbounded));
            let mut queues = later.chain(&state.waiting);
            let (tenant, queue) = queues.find(|(_, queue)| !self.is_at_share(state, &queue[0]))?;
            if !queue[0].take_slot(usize::MAX) {
                break;
            }
            let tenant = tenant.clone();
            let queue = state.waiting.get_mut(&tenant).expect("just seen");
            let member = queue.pop_front().expect("no queue is empty");
            if queue.is_empty() {
                state.waiting.remove(&tenant);
            }
            state.last = Some(tenant);
            if member.begin_time_slice() {
                return Some(member);
            }
        }
        None
    }
}

/// A connection in the scheduler. This is the waker for its events.
struct Member {
    scheduler: Arc<FairScheduler>,
    origin: Origin,
    /// The tags of its tenant: as an address, as the subject of a certificate, and as a user.
    tags: [OnceLock<Tag>; 3],
    /// Its position among all connections so far.
    number: usize,
    /// The index of its slot, or [`NO_SLOT`].
    slot: AtomicUsize,
    status: Status,
    /// The connection's task, which is woken when its turn comes.
    task: AtomicWaker,
}

impl Member {
    fn tag(&self) -> Tag {
        let Origin { user, tls_principal, .. } = &self.origin;
        let kind =
            if user.get().is_some() { 2 } else { usize::from(tls_principal.get().is_some()) };
        *self.tags[kind].get_or_init(|| Tag::of(&self.origin.tenant()))
    }

    /// Takes one of the first `among` slots. Returns `false` if none of them is free.
    fn take_slot(&self, among: usize) -> bool {
        let slot = self.scheduler.slots.take(self.tag(), among, self.number);
        slot.inspect(|slot| self.slot.store(*slot, Ordering::Release)).is_some()
    }

    /// Frees its slot, without passing it on. Returns `false` if it had none.
    fn free_slot(&self) -> bool {
        let slot = self.slot.swap(NO_SLOT, Ordering::AcqRel);
        if slot != NO_SLOT {
            self.scheduler.slots.free(slot);
        }
        slot != NO_SLOT
    }

    /// Begins a turn in the slot that it has taken. If the connection has ended, frees the slot
    /// instead and returns `false`.
    fn begin_time_slice(&self) -> bool {
        let has_begun = self.status.begin_time_slice();
        if !has_begun {
            self.free_slot();
        }
        has_begun
    }

    fn wake_task(&self) {
        wakes::record_wake();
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
        if self.free_slot() {
            self.scheduler.pass_on();
        }
    }
}

impl Wake for Member {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.status.notify() {
            self.scheduler.enter(self);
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
        self.0.compare_exchange(from, to, Ordering::SeqCst, Ordering::SeqCst).is_ok()
    }

    /// Records that there is something to do. Returns whether the connection must now wait for its
    /// turn.
    fn notify(&self) -> bool {
        loop {
            match self.0.load(Ordering::SeqCst) {
                IDLE if self.transition(IDLE, WAITING) => return true,
                RUNNING if self.transition(RUNNING, NOTIFIED) => return false,
                IDLE | RUNNING => {}
                _ => return false,
            }
        }
    }

    /// Begins a turn, unless the connection has ended.
    fn begin_time_slice(&self) -> bool {
        self.transition(WAITING, RUNNING)
    }

    /// Returns whether it is the connection's turn. If so, all events up to now are handled in this
    /// turn. The order of the two checks matters: in the other order an event between them would be
    /// missed, and nothing would wake the task again.
    fn is_running(&self) -> bool {
        self.0.load(Ordering::SeqCst) == RUNNING || self.transition(NOTIFIED, RUNNING)
    }

    /// Ends the turn. Returns whether there is more to do.
    fn end_time_slice(&self) -> bool {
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
        let member = Arc::new(Member {
            scheduler: Arc::clone(scheduler),
            origin,
            tags: Default::default(),
            number: scheduler.members.fetch_add(1, Ordering::Relaxed),
            slot: AtomicUsize::new(NO_SLOT),
            status: Status(AtomicU8::new(IDLE)),
            task: AtomicWaker::new(),
        });
        Self { waker: Arc::clone(&member).into(), member }
    }

    /// Requests the first turn, because no event has woken the task yet.
    fn begin(&self) {
        self.waker.wake_by_ref();
    }

    /// Polls the connection if it is its turn. Events then wake it through the scheduler. Must not
    /// be called again after it has returned `Ready`.
    fn poll_time_slice<T>(
        &self,
        cx: &mut Context<'_>,
        turn: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        self.member.task.register(cx.waker());
        if !self.member.status.is_running() {
            return Poll::Pending;
        }
        let slot = Arc::clone(&self.member);
        let done = in_slot(slot, || turn(&mut Context::from_waker(&self.waker)));
        wakes::wake_if_deferred(&self.waker);
        // The slot goes first, because an event may give an idle connection its next one at any
        // moment.
        let had_slot = self.member.free_slot();
        if self.member.status.end_time_slice() {
            self.member.scheduler.enter(&self.member);
        } else if had_slot {
            self.member.scheduler.pass_on();
        }
        done
    }
}

impl Drop for SchedulerHandle {
    fn drop(&mut self) {
        let before = self.member.status.0.swap(CLOSED, Ordering::AcqRel);
        if [RUNNING, NOTIFIED].contains(&before) {
            self.member.release();
        }
    }
}

#[cfg(test)]
mod tests;
