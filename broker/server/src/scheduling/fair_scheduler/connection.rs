//! A connection as the scheduler sees it, and the handle with which its task runs time slices.

use std::fmt;
use std::sync::atomic::Ordering::{AcqRel, Relaxed, Release};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};

use super::origin::Origin;
use super::primitives::{AtomicUsize, AtomicWaker, Slot, in_slot, wakes};
use super::scheduler::FairScheduler;
use super::slots::TenantHash;
use super::status::Status;

/// The slot index of a connection that has none.
const NO_SLOT: usize = usize::MAX;

/// A connection in the scheduler. This is the waker for its events.
pub(super) struct ScheduledConnection {
    pub(super) scheduler: Arc<FairScheduler>,
    pub(super) origin: Origin,
    /// The cached hashes of its tenant, which changes as the client authenticates: as an address,
    /// as the subject of a certificate, and as a user.
    tenant_hashes: [OnceLock<TenantHash>; 3],
    /// Its position among all connections so far.
    number: usize,
    /// The index of its slot, or [`NO_SLOT`].
    slot: AtomicUsize,
    pub(super) status: Status,
    /// The connection's task, which is woken when a time slice begins.
    task: AtomicWaker,
}

/// A task's handle to the scheduler. Dropping it ends the connection.
#[derive(Debug)]
pub(super) struct SchedulerHandle {
    pub(super) connection: Arc<ScheduledConnection>,
    waker: Waker,
}

impl ScheduledConnection {
    pub(super) fn tenant_hash(&self) -> TenantHash {
        let [as_address, as_subject, as_user] = &self.tenant_hashes;
        let cached = if self.origin.user.get().is_some() {
            as_user
        } else if self.origin.tls_principal.get().is_some() {
            as_subject
        } else {
            as_address
        };
        *cached.get_or_init(|| TenantHash::of(&self.origin.tenant()))
    }

    /// Acquires one of the first `among` slots. Returns `false` if none of them is free.
    pub(super) fn acquire_slot(&self, among: usize) -> bool {
        debug_assert_eq!(self.slot.load(Relaxed), NO_SLOT, "a waiting connection has no slot");
        let slots = &self.scheduler.slots;
        let Some(slot) = slots.acquire(self.tenant_hash(), among, self.number) else {
            return false;
        };
        self.slot.store(slot, Release);
        true
    }

    /// Frees its slot, without granting it to another connection. Returns `false` if it had none.
    fn free_slot(&self) -> bool {
        let slot = self.slot.swap(NO_SLOT, AcqRel);
        if slot == NO_SLOT {
            return false;
        }
        self.scheduler.slots.free(slot);
        true
    }

    /// Frees its slot, if it has one, and grants it to a waiting connection. This may take the
    /// scheduler's lock.
    pub(super) fn release_slot(&self) {
        if self.free_slot() {
            self.scheduler.grant_freed_slot();
        }
    }

    /// Begins a time slice in the slot that it has acquired. If the connection has ended, frees the
    /// slot instead and returns `false`.
    pub(super) fn begin_time_slice(&self) -> bool {
        if self.status.begin_time_slice() {
            return true;
        }
        self.free_slot();
        false
    }

    pub(super) fn wake_task(&self) {
        wakes::record_wake();
        self.task.wake();
    }
}

impl fmt::Debug for ScheduledConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScheduledConnection").field("origin", &self.origin).finish_non_exhaustive()
    }
}

impl Slot for ScheduledConnection {
    fn release(&self) {
        self.release_slot();
    }
}

impl Wake for ScheduledConnection {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.status.notify() {
            self.scheduler.schedule(self);
        }
    }
}

impl SchedulerHandle {
    pub(super) fn new(scheduler: &Arc<FairScheduler>, origin: Origin) -> Self {
        let connection = Arc::new(ScheduledConnection {
            scheduler: Arc::clone(scheduler),
            origin,
            tenant_hashes: Default::default(),
            number: scheduler.connections.fetch_add(1, Relaxed),
            slot: AtomicUsize::new(NO_SLOT),
            status: Status::idle(),
            task: AtomicWaker::new(),
        });
        Self { waker: Arc::clone(&connection).into(), connection }
    }

    /// Requests the first time slice, because no event has woken the task yet.
    pub(super) fn begin(&self) {
        self.waker.wake_by_ref();
    }

    /// Calls `poll` if the connection has a time slice. Events then wake it through the scheduler.
    /// Must not be called again after it has returned `Ready`.
    pub(super) fn poll_time_slice<T>(
        &self,
        cx: &mut Context<'_>,
        poll: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        let connection = &self.connection;
        // Register before the check, so that a time slice that begins after it wakes the task.
        connection.task.register(cx.waker());
        if !connection.status.begin_poll() {
            return Poll::Pending;
        }
        let slot = Arc::clone(connection);
        let result = in_slot(slot, || poll(&mut Context::from_waker(&self.waker)));
        wakes::wake_if_deferred(&self.waker);

        // Free the slot first: once the connection is idle, an event may give it the next one at
        // any moment. A poll that has blocked its thread has released the slot already.
        let had_slot = connection.free_slot();
        if connection.status.end_time_slice() {
            // If other connections wait, this queues behind them and grants the freed slot.
            connection.scheduler.schedule(connection);
        } else if had_slot {
            connection.scheduler.grant_freed_slot();
        }
        result
    }
}

impl Drop for SchedulerHandle {
    fn drop(&mut self) {
        // If the connection was waiting, the thread that grants it a slot frees that again.
        if self.connection.status.close() {
            self.connection.release_slot();
        }
    }
}
