//! The queues of the tenants, and the decision which connection gets a free slot.

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::ops::Bound::{Excluded, Unbounded};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::time::Duration;

use super::Tenant;
use super::connection::{ScheduledConnection, SchedulerHandle};
use super::origin::Origin;
use super::primitives::{AtomicBool, AtomicUsize, MutexGuard, SharedMutex, Timer};
use super::slots::Slots;

/// The interval of the periodic checks. A time slice that spans two of them no longer counts for
/// its tenant's share, since it may be stuck on a disk.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The number of periodic checks for which the shares apply after two tenants have competed.
const CHECKS_WITH_SHARES: u32 = 10;

/// Lets a search for a free slot try all of them.
const ALL_SLOTS: usize = usize::MAX;

/// The queues of all tenants. All connections share one scheduler.
#[derive(Debug)]
pub struct FairScheduler {
    pub(super) slots: Slots,
    /// The number of slots that one tenant may use while it competes with others.
    share: usize,
    /// True while a connection waits or the shares apply. Slots are then granted under the lock.
    ///
    /// A thread that queues a connection sets this and then looks for a slot. One that frees a slot
    /// does so before it reads this. As in Dekker's algorithm, at least one of them notices the
    /// other, which needs sequentially consistent accesses.
    is_contended: AtomicBool,
    pub(super) state: SharedMutex<State>,
    /// The number of connections so far.
    pub(super) connections: AtomicUsize,
    /// Runs the periodic checks.
    timer: Timer,
}

#[derive(Debug, Default)]
pub(super) struct State {
    /// The shares apply, and the timer runs, until this is 0.
    pub(super) checks_left: u32,
    /// The connections that wait for a slot, the oldest first. No queue is empty.
    pub(super) waiting: BTreeMap<Tenant, VecDeque<Arc<ScheduledConnection>>>,
    /// The round-robin position: the last tenant that got a slot from its queue.
    last_served: Option<Tenant>,
}

impl FairScheduler {
    /// Returns a scheduler that serves `slots` connections at once. A tenant gets only `share` of
    /// them while others have work too.
    pub(super) fn new(slots: usize, share: usize) -> Arc<Self> {
        Arc::new(Self {
            slots: Slots::new(slots),
            // A share of all slots limits nothing, and so needs no periodic checks.
            share: if share < slots { share } else { ALL_SLOTS },
            is_contended: AtomicBool::new(false),
            state: SharedMutex::default(),
            connections: AtomicUsize::new(0),
            timer: Timer::new(),
        })
    }

    /// Runs the future that serves a connection. Each poll is one time slice, so it should be
    /// short.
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

    /// Gives a slot to a connection that has work, or queues it.
    pub(super) fn schedule(self: &Arc<Self>, connection: &Arc<ScheduledConnection>) {
        // The fast path uses only one share of the slots, so no tenant can exceed its share here.
        if self.is_contended.load(SeqCst) || !connection.acquire_slot(self.share) {
            self.schedule_with_lock(connection);
            return;
        }
        if connection.status.begin_time_slice() {
            connection.wake_task();
        } else {
            // The connection has ended. Another one may have found this slot taken, and queued.
            connection.release_slot();
        }
    }

    fn schedule_with_lock(self: &Arc<Self>, connection: &Arc<ScheduledConnection>) {
        let mut state = self.state.lock();
        let counts = self.slots.count(connection.tenant_hash());
        let tenants_compete = counts.others > 0 && counts.own + counts.others >= self.share;
        let must_start_timer = tenants_compete && state.checks_left == 0;
        if tenants_compete {
            state.checks_left = CHECKS_WITH_SHARES;
        }

        let may_skip_queue = state.waiting.is_empty() && !self.is_at_share(&state, connection);
        let granted = if may_skip_queue && connection.acquire_slot(ALL_SLOTS) {
            connection.begin_time_slice().then(|| Arc::clone(connection))
        } else {
            let queue = state.waiting.entry(connection.origin.tenant()).or_default();
            queue.push_back(Arc::clone(connection));
            // The flag must be set before the search. A thread that has freed a slot without seeing
            // the flag does not look at the queues, so the search must find that slot.
            self.is_contended.store(true, SeqCst);
            self.grant_next(&mut state)
        };
        self.unlock_and_wake(state, granted);

        if must_start_timer {
            let scheduler = Arc::clone(self);
            self.timer.repeat(CHECK_INTERVAL, move || scheduler.periodic_check());
        }
    }

    /// Grants a slot that has just been freed to a waiting connection, if there is one.
    pub(super) fn grant_freed_slot(&self) {
        if !self.is_contended.load(SeqCst) {
            return;
        }
        let mut state = self.state.lock();
        let granted = self.grant_next(&mut state);
        self.unlock_and_wake(state, granted);
    }

    /// Stops counting the long time slices, and grants the slots that this makes available. Returns
    /// whether the shares still apply.
    pub(super) fn periodic_check(&self) -> bool {
        let mut state = self.state.lock();
        debug_assert!(state.checks_left > 0, "one timer runs, and only while the shares apply");
        state.checks_left -= 1;
        self.slots.age();
        let mut granted = Vec::new();
        while let Some(connection) = self.grant_next(&mut state) {
            granted.push(connection);
        }
        let shares_apply = state.checks_left > 0;
        self.unlock_and_wake(state, granted);
        shares_apply
    }

    /// Grants a free slot to the next tenant that has a waiting connection and is below its share.
    /// The caller must wake the returned connection.
    fn grant_next(&self, state: &mut State) -> Option<Arc<ScheduledConnection>> {
        while self.slots.has_free() {
            if state.waiting.is_empty() {
                state.last_served = None;
                return None;
            }
            let (tenant, first) = self.next_tenant(state)?;
            // A thread on the fast path may have been quicker. It sees the flag when it frees the
            // slot.
            if !first.acquire_slot(ALL_SLOTS) {
                return None;
            }
            let tenant = tenant.clone();
            let queue = state.waiting.get_mut(&tenant).expect("the tenant has a queue");
            let connection = queue.pop_front().expect("no queue is empty");
            if queue.is_empty() {
                state.waiting.remove(&tenant);
            }
            state.last_served = Some(tenant);
            // A connection that has ended stays queued until here, and frees its slot again.
            if connection.begin_time_slice() {
                return Some(connection);
            }
        }
        None
    }

    /// Returns the next tenant in round-robin order that is below its share, and its first waiting
    /// connection.
    fn next_tenant<'a>(&self, state: &'a State) -> Option<(&'a Tenant, &'a ScheduledConnection)> {
        let start = state.last_served.as_ref().map_or(Unbounded, Excluded);
        let later_tenants = state.waiting.range::<Tenant, _>((start, Unbounded));
        for (tenant, queue) in later_tenants.chain(&state.waiting) {
            let first = queue.front().expect("no queue is empty");
            if !self.is_at_share(state, first) {
                return Some((tenant, first));
            }
        }
        None
    }

    /// Returns whether the tenant of a connection may have no more slots.
    fn is_at_share(&self, state: &State, connection: &ScheduledConnection) -> bool {
        state.checks_left > 0 && self.slots.count(connection.tenant_hash()).own >= self.share
    }

    /// Releases the lock, and then wakes the connections that were granted a slot under it.
    fn unlock_and_wake(
        &self,
        state: MutexGuard<'_, State>,
        granted: impl IntoIterator<Item = Arc<ScheduledConnection>>,
    ) {
        let is_contended = state.checks_left > 0 || !state.waiting.is_empty();
        // The flag changes only under the lock, so a relaxed load sees its latest value.
        if self.is_contended.load(Relaxed) != is_contended {
            self.is_contended.store(is_contended, SeqCst);
        }
        drop(state);
        for connection in granted {
            connection.wake_task();
        }
    }
}
