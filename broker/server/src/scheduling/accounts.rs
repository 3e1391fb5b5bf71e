//! Accounts: the memory that each tenant keeps alive, within one budget for the broker (docs/decisions/accounts.md).
//!
//! Whatever a client keeps alive holds a [`Charge`], which is released when it is dropped. One rule decides who gets more: a tenant may
//! hold as much as is still free (Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet switches", 1998). One
//! tenant therefore gets half of the budget, `n` greedy ones get `1 / (n + 1)` each, and the same amount stays free for the others. When
//! the budget is short, the largest holder is the first that must wait, or give something up.
//!
//! State that logs keep is charged here too, but has a budget and a rule of its own (`stored_state.rs`).

mod overcommit;
mod overdraft;
mod shortage;

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use platform::SharedMutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use self::overcommit::{BROKER_UNITS, TENANT_UNITS, Units};
pub(crate) use self::overcommit::{OvercommitPermit, PermitSlot};
pub(crate) use self::overdraft::{OVERDRAFT_TURN, OverdraftLimit};
use self::shortage::Warnings;
use super::Tenant;
use super::limit_refusals::LimitRefusals;
use crate::telemetry::choices::Holding;
use crate::telemetry::{Choice, Metrics};

/// The number of queries that a tenant may have in progress. Their memory is unknown until they end, so it cannot be charged.
const QUERIES_MAX: usize = 8;

/// The number of waiters that a release examines. The others notice free room when their connections poll again, within a second.
const WAITERS_EXAMINED: usize = 256;

/// A waiter for the overdraft lets one later waiter pass for each time that it needs this many bytes.
const BYTES_PER_PLACE: usize = 1 << 20;

/// The largest budget with which no calculation overflows.
const BUDGET_MAX: usize = usize::MAX / 8;

/// The budget, and the accounts that share it.
#[derive(Debug)]
pub struct Accounts {
    budget: AtomicUsize,
    /// The sum of all accounts. One counts for at most half of the budget, so that its excess takes no room from the others.
    used: AtomicUsize,
    /// The same sum without requests and responses.
    kept: AtomicUsize,
    /// The sum of the stored state, which is in neither of those.
    stored: AtomicUsize,
    /// The sum of the responses, with any excess.
    responses: AtomicUsize,
    overcommit: Units,
    refusals: Arc<LimitRefusals>,
    open: SharedMutex<BTreeMap<Tenant, Weak<Balance>>>,
    queue: SharedMutex<Queue>,
    /// False if the queue is empty, which spares its lock.
    has_waiters: AtomicBool,
    warnings: Warnings,
    metrics: Arc<Metrics>,
}

/// The account of one tenant. Clones share it, and it is closed when the last clone and the last charge are gone.
#[derive(Clone, Debug)]
pub struct Account(Arc<Balance>);

#[derive(Debug)]
struct Balance {
    accounts: Arc<Accounts>,
    tenant: Tenant,
    /// The total without stored state.
    total: Subtotal,
    /// The same without requests and responses.
    kept: Subtotal,
    by_holding: [AtomicUsize; Holding::ALL.len()],
    /// The number in the queue at which its last overdraft ended. None of its charges has an earlier place.
    repaid_at: AtomicU64,
    queries: Arc<Semaphore>,
    letter_turn: Arc<Semaphore>,
    overcommit: Units,
}

/// The bytes of one account in a sum over all accounts.
#[derive(Debug, Default)]
struct Subtotal {
    bytes: AtomicUsize,
    /// The part that the sum includes. It is stored, because its limit changes with the budget.
    counted: AtomicUsize,
}

/// A tenant's permission for one query, until this is dropped.
#[derive(Debug)]
pub(crate) struct QueryPermit {
    _permit: OwnedSemaphorePermit,
    _account: Account,
}

/// Bytes that an account holds until this is dropped.
#[derive(Debug)]
pub struct Charge {
    account: Account,
    holding: Holding,
    bytes: usize,
    /// Its number in the queue, while it waits or overdraws.
    ticket: Option<u64>,
    /// Its size before it overdrew the account.
    overdrawn_from: Option<usize>,
}

/// The charges that wait for room.
#[derive(Debug, Default)]
struct Queue {
    last_ticket: u64,
    waiters: BTreeMap<u64, Waiter>,
    /// The ticket of the one charge that may exceed the limit of its account.
    overdraft: Option<u64>,
    /// The time at which a charge has last begun to overdraw.
    overdrawn_at: Option<Instant>,
}

#[derive(Debug)]
struct Waiter {
    account: Account,
    more: usize,
    waker: Waker,
}

impl Accounts {
    /// Creates a budget of this many bytes.
    pub fn new(budget: usize, metrics: Arc<Metrics>) -> Arc<Self> {
        Arc::new(Self {
            budget: AtomicUsize::new(budget.min(BUDGET_MAX)),
            used: AtomicUsize::new(0),
            kept: AtomicUsize::new(0),
            stored: AtomicUsize::new(0),
            responses: AtomicUsize::new(0),
            overcommit: Units::new(BROKER_UNITS),
            refusals: LimitRefusals::new(Arc::clone(&metrics)),
            open: SharedMutex::default(),
            queue: SharedMutex::default(),
            has_waiters: AtomicBool::new(false),
            warnings: Warnings::default(),
            metrics,
        })
    }

    /// Returns the budget, in bytes.
    pub(crate) fn budget(&self) -> usize {
        self.budget.load(Relaxed)
    }

    /// Changes the budget. A lower one frees nothing, but tenants get no more until they fit.
    pub(crate) fn set_budget(&self, budget: usize) {
        self.budget.store(budget.min(BUDGET_MAX), Relaxed);
        self.wake();
    }

    /// Returns the recent refusals of the tenants that share this budget.
    pub(crate) fn refusals(&self) -> &Arc<LimitRefusals> {
        &self.refusals
    }

    /// Returns the bytes of stored state of all tenants.
    pub(super) fn stored(&self) -> usize {
        self.stored.load(Relaxed)
    }

    /// Returns the account of a tenant. This takes a lock of the whole broker, so a connection keeps the result.
    pub fn of(self: &Arc<Self>, tenant: &Tenant) -> Account {
        let mut open = self.open.lock();
        if let Some(balance) = open.get(tenant).and_then(Weak::upgrade) {
            return Account(balance);
        }
        let balance = Arc::new(Balance {
            accounts: Arc::clone(self),
            tenant: tenant.clone(),
            total: Subtotal::default(),
            kept: Subtotal::default(),
            by_holding: Default::default(),
            repaid_at: AtomicU64::new(0),
            queries: Arc::new(Semaphore::new(QUERIES_MAX)),
            letter_turn: Arc::new(Semaphore::new(1)),
            overcommit: Units::new(TENANT_UNITS),
        });
        open.insert(tenant.clone(), Arc::downgrade(&balance));
        Account(balance)
    }

    /// Returns the open accounts.
    pub fn list(&self) -> Vec<Account> {
        self.open.lock().values().filter_map(Weak::upgrade).map(Account).collect()
    }

    /// Returns the part of the budget that no tenant holds.
    pub(crate) fn free(&self) -> usize {
        self.left_by(&self.used)
    }

    fn left_by(&self, sum: &AtomicUsize) -> usize {
        // Concurrent changes can reach the sum out of order, so it may be negative for a moment.
        self.budget().saturating_sub(sum.load(SeqCst).cast_signed().max(0).cast_unsigned())
    }

    /// Wakes the oldest waiters that fit together. One that does not fit holds up no other.
    fn wake(&self) {
        if self.has_waiters.load(SeqCst) {
            let mut queue = self.queue.lock();
            queue.grant_overdraft();
            let mut promised = 0_usize;
            for waiter in queue.waiters.values().take(WAITERS_EXAMINED) {
                let together = promised.saturating_add(waiter.more);
                if waiter.account.has_room(together) {
                    promised = together;
                    waiter.waker.wake_by_ref();
                }
            }
        }
    }
}

impl Queue {
    fn has_other_tenant(&self, account: &Account) -> bool {
        self.waiters.values().any(|waiter| waiter.account.tenant() != account.tenant())
    }

    /// Gives a free overdraft to the oldest waiter, but a larger one lets some others pass. A tenant goes to the back with all its charges
    /// when its overdraft ends, so tenants take turns. Deciding here keeps a newcomer from taking it first.
    fn grant_overdraft(&mut self) {
        let place = |ticket: u64, waiter: &Waiter| {
            let passing = (waiter.more / BYTES_PER_PLACE) as u64;
            ticket.max(waiter.account.0.repaid_at.load(Relaxed)) + passing
        };
        if self.overdraft.is_none()
            && let Some((ticket, waiter)) =
                self.waiters.iter().min_by_key(|(ticket, waiter)| place(**ticket, waiter))
        {
            self.overdraft = Some(*ticket);
            waiter.waker.wake_by_ref();
        }
    }
}

impl Account {
    /// Returns whether it shares the budget of `accounts`.
    pub(crate) fn belongs_to(&self, accounts: &Arc<Accounts>) -> bool {
        Arc::ptr_eq(&self.0.accounts, accounts)
    }

    /// Returns its owner.
    pub fn tenant(&self) -> &Tenant {
        &self.0.tenant
    }

    /// Returns the bytes that it holds for one purpose.
    pub fn held(&self, holding: Holding) -> usize {
        self.0.by_holding[holding.index()].load(Relaxed)
    }

    /// Charges memory that exists already, even without room. The tenant then waits longer before it gets more.
    pub fn charge(&self, holding: Holding, bytes: usize) -> Charge {
        let account = self.clone();
        let mut charge = Charge { account, holding, bytes: 0, ticket: None, overdrawn_from: None };
        charge.resize(bytes);
        charge
    }

    /// Charges state that outlives its request, such as a session. Returns `None` if it would take the last of the tenant's room.
    pub fn try_keep(&self, holding: Holding, bytes: usize) -> Option<Charge> {
        self.can_spare(holding, bytes).then(|| self.charge(holding, bytes))
    }

    /// Returns whether the tenant may hold this many more bytes.
    pub fn has_room(&self, more: usize) -> bool {
        self.total().saturating_add(more) <= self.0.accounts.free().saturating_sub(more)
    }

    /// Returns how many bytes of records the tenant may fetch. They stop at two thirds of the free memory, so that slow consumers leave
    /// room for the requests of its producers.
    pub fn room_for_records(&self) -> usize {
        (2 * self.0.accounts.free()).saturating_sub(self.total().saturating_mul(3)) / 5
    }

    /// Returns whether the tenant may get small responses although it has no room. Each connection
    /// can keep one, so they too need a limit.
    pub(crate) fn may_get_small_responses(&self) -> bool {
        let accounts = &self.0.accounts;
        self.held(Holding::Responses) < accounts.budget() / 4 * 3
            && accounts.responses.load(Relaxed) < accounts.budget() / 2 * 3
    }

    /// Returns whether the tenant may keep this many more bytes beyond a request. Such state gets half of its room, so that its requests
    /// can still pass. No tenant's requests and responses count, so a burst costs nobody a session or a group.
    pub fn can_keep(&self, more: usize) -> bool {
        let (kept, free) = self.kept_and_free(more);
        kept <= free / 2
    }

    /// Returns the bytes of the tenant's lasting state and those left in the budget, after adding `more` to that state.
    fn kept_and_free(&self, more: usize) -> (usize, usize) {
        let lasting = Holding::ALL.iter().filter(|holding| holding.is_lasting());
        let kept = lasting.map(|holding| self.held(*holding)).fold(more, usize::saturating_add);
        let accounts = &self.0.accounts;
        (kept, accounts.left_by(&accounts.kept).saturating_sub(more))
    }

    /// Like [`Self::can_keep`], but a quarter of the holding's size must remain. State that can wait, or is only a cache, then cannot
    /// keep the tenant's consumers from opening sessions.
    pub(crate) fn can_spare(&self, holding: Holding, more: usize) -> bool {
        self.can_keep(more.saturating_add(self.held(holding) / 4))
    }

    /// Waits until the tenant may start another query.
    pub(crate) async fn query_permit(self) -> QueryPermit {
        let permit = Arc::clone(&self.0.queries).acquire_owned().await;
        QueryPermit { _permit: permit.expect("the semaphore is never closed"), _account: self }
    }

    /// Waits until no other share-partition of the tenant prepares dead letters.
    pub(crate) async fn letter_turn(&self) -> OwnedSemaphorePermit {
        let turn = Arc::clone(&self.0.letter_turn).acquire_owned().await;
        turn.expect("the semaphore is never closed")
    }

    pub(crate) fn metrics(&self) -> &Metrics {
        &self.0.accounts.metrics
    }

    /// Returns the bytes that it holds, without stored state.
    pub(crate) fn total(&self) -> usize {
        self.0.total.bytes.load(SeqCst)
    }

    /// Returns the bytes of its stored state.
    pub(super) fn stored(&self) -> usize {
        self.held(Holding::Coordinators) + self.held(Holding::Producers)
    }

    pub(super) fn change(&self, holding: Holding, from: usize, to: usize) {
        let Balance { accounts, total, kept, by_holding, .. } = &*self.0;
        let by = to.wrapping_sub(from);
        by_holding[holding.index()].fetch_add(by, Relaxed);
        accounts.metrics.totals.held_bytes.of(holding).add(by as i64);
        if holding.is_stored() {
            accounts.stored.fetch_add(by, Relaxed);
            return;
        }
        let counted_max = accounts.budget() / 2;
        total.add(by, counted_max, &accounts.used);
        match holding {
            Holding::Requests => {}
            Holding::Responses => _ = accounts.responses.fetch_add(by, Relaxed),
            _ => kept.add(by, counted_max, &accounts.kept),
        }
    }
}

impl Subtotal {
    /// Adds a wrapping difference, and updates `sum`, in which it counts for at most `counted_max`.
    fn add(&self, by: usize, counted_max: usize, sum: &AtomicUsize) {
        let mut bytes = self.bytes.fetch_add(by, SeqCst).wrapping_add(by);
        loop {
            let counted = bytes.min(counted_max);
            let before = self.counted.swap(counted, SeqCst);
            sum.fetch_add(counted.wrapping_sub(before), SeqCst);
            // The swap may have overwritten the newer value of another thread.
            let latest = self.bytes.load(SeqCst);
            if latest == bytes {
                return;
            }
            bytes = latest;
        }
    }
}

impl Drop for Balance {
    fn drop(&mut self) {
        let mut open = self.accounts.open.lock();
        // The tenant may have a new account already.
        if open.get(&self.tenant).is_some_and(|balance| balance.strong_count() == 0) {
            open.remove(&self.tenant);
        }
    }
}

impl Charge {
    /// Returns the account that pays.
    pub fn account(&self) -> &Account {
        &self.account
    }

    /// Returns its size.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns whether it is the one charge that may exceed the room of its account.
    pub fn is_overdrawn(&self) -> bool {
        self.overdrawn_from.is_some()
    }

    /// Returns whether it is overdrawn while other charges wait.
    pub(crate) fn blocks_others(&self) -> bool {
        self.is_overdrawn() && self.account.0.accounts.has_waiters.load(SeqCst)
    }

    /// Returns whether it holds bytes while a charge of another tenant waits.
    pub(crate) fn blocks_other_tenants(&self) -> bool {
        self.bytes > 0 && self.account.0.accounts.queue.lock().has_other_tenant(&self.account)
    }

    /// Returns whether the tenant's other charges for the same purpose exceed the most that any tenant may hold.
    pub(crate) fn is_surplus(&self) -> bool {
        let others = self.account.held(self.holding).saturating_sub(self.bytes);
        others > self.account.0.accounts.budget() / 2
    }

    /// Changes its size, even without room.
    pub fn resize(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if bytes != before {
            self.account.change(self.holding, before, bytes);
        }
        // A partial repayment must not free the overdraft, or the remainders would add up without a limit.
        let is_repaid =
            self.overdrawn_from.is_some_and(|from| bytes <= from || self.account.has_room(0));
        if is_repaid {
            self.leave_queue();
        }
        if is_repaid || bytes < before {
            self.account.0.accounts.wake();
        }
    }

    /// Changes the size of state that outlives its request. Returns false, and changes nothing, if the tenant cannot keep that much.
    pub fn try_resize(&mut self, bytes: usize) -> bool {
        let fits = bytes <= self.bytes || self.account.can_keep(bytes - self.bytes);
        if fits {
            self.resize(bytes);
        }
        fits
    }

    /// Changes its size as soon as the tenant has room.
    ///
    /// A request may be larger than that room, or need more once it has arrived. So one charge of the broker at a time
    /// may overdraw its account, until it has repaid that.
    pub fn poll_resize(&mut self, bytes: usize, cx: &mut Context<'_>) -> Poll<()> {
        let more = bytes.saturating_sub(self.bytes);
        if !self.is_overdrawn() {
            if more == 0 || self.account.has_room(more) {
                if self.leave_queue() {
                    self.account.0.accounts.wake();
                }
            } else if self.must_wait(more, cx) {
                return Poll::Pending;
            }
        }
        self.resize(bytes);
        Poll::Ready(())
    }

    /// Returns the same bytes, which keep this charge alive.
    pub fn attach(self, bytes: Bytes) -> Bytes {
        Bytes::from_owner(ChargedBytes { bytes, _charge: self })
    }

    /// Queues the charge, unless it gets the overdraft.
    fn must_wait(&mut self, more: usize, cx: &Context<'_>) -> bool {
        let accounts = &self.account.0.accounts;
        let mut queue = accounts.queue.lock();
        let ticket = *self.ticket.get_or_insert_with(|| {
            queue.last_ticket += 1;
            queue.last_ticket
        });
        let waiter = Waiter { account: self.account.clone(), more, waker: cx.waker().clone() };
        queue.waiters.insert(ticket, waiter);
        queue.grant_overdraft();
        let is_granted = queue.overdraft == Some(ticket);
        if is_granted {
            queue.waiters.remove(&ticket);
            queue.overdrawn_at = Some(Instant::now());
            self.overdrawn_from = Some(self.bytes);
        }
        accounts.has_waiters.store(!queue.waiters.is_empty(), SeqCst);
        // A release since the caller's test for room has not seen this waiter.
        if !is_granted && self.account.has_room(more) {
            cx.waker().wake_by_ref();
        }
        !is_granted
    }

    /// Gives up its place in the queue, or its overdraft. Returns `false` if it had neither.
    fn leave_queue(&mut self) -> bool {
        let Some(ticket) = self.ticket.take() else { return false };
        self.overdrawn_from = None;
        let accounts = &self.account.0.accounts;
        let mut queue = accounts.queue.lock();
        queue.waiters.remove(&ticket);
        if queue.overdraft.take_if(|overdraft| *overdraft == ticket).is_some() {
            queue.last_ticket += 1;
            self.account.0.repaid_at.store(queue.last_ticket, Relaxed);
        }
        accounts.has_waiters.store(!queue.waiters.is_empty(), SeqCst);
        true
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        if self.bytes > 0 || self.ticket.is_some() {
            self.account.change(self.holding, self.bytes, 0);
            self.leave_queue();
            self.account.0.accounts.wake();
        }
    }
}

struct ChargedBytes {
    bytes: Bytes,
    _charge: Charge,
}

impl AsRef<[u8]> for ChargedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests;
