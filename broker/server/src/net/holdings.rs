//! The memory that one connection holds, and its charges to the tenant's account (docs/decisions/accounts.md).
//!
//! A connection with earlier requests in progress grows only while its tenant has room, and otherwise waits for these requests. They
//! never depend on later ones, so pipelining cannot deadlock. Only a connection with nothing in progress queues for room, and may overdraw.

use std::task::Context;

use tokio::time::Instant;

use super::requests::RequestHandler;
use crate::scheduling::{Account, Charge, OVERDRAFT_TURN};
use crate::telemetry::choices::Holding;

/// The bytes of requests, and of responses, that a connection may hold without a charge.
pub(super) const ALLOWANCE: usize = 64 << 10;

/// The allowance of a connection that has found no full one left, and for responses that are still
/// unsent at a review.
pub(super) const SMALL_ALLOWANCE: usize = 4 << 10;

/// A fetch for a tenant without room stays below this size, unless its first batch is larger.
const LARGE_RESPONSE: usize = 256 << 10;

/// The charges of a connection.
#[derive(Debug)]
pub(super) struct Holdings {
    /// Pays until the client has logged in.
    logins: Account,
    /// The bytes of requests, and of responses, that need no charge.
    allowance: usize,
    requests: Option<Charge>,
    responses: Option<Charge>,
    /// True while `requests` waits for room.
    is_queued: bool,
    /// The time at which `requests` has last got the overdraft.
    overdrawn_at: Option<Instant>,
    /// True from a review until the responses have been sent.
    is_lingering: bool,
    /// True while the unsent responses exceed [`LARGE_RESPONSE`].
    is_large: bool,
    /// The time at which they became so large, if the tenant's other responses had all room then.
    surplus_since: Option<Instant>,
}

impl Holdings {
    pub(super) fn new(logins: Account, allowance: usize) -> Self {
        Self {
            logins,
            allowance,
            requests: None,
            responses: None,
            is_queued: false,
            overdrawn_at: None,
            is_lingering: false,
            is_large: false,
            surplus_since: None,
        }
    }

    /// Returns the bytes of requests, and of responses, that need no charge.
    pub(super) fn allowance(&self) -> usize {
        self.allowance
    }

    /// Returns the account that pays.
    pub(super) fn account(&self, payer: &dyn RequestHandler) -> Account {
        payer.account().unwrap_or_else(|| self.logins.clone())
    }

    /// Returns whether the connection has the overdraft.
    pub(super) fn is_overdrawn(&self) -> bool {
        self.requests.as_ref().is_some_and(Charge::is_overdrawn)
    }

    /// Returns whether the connection waits for room, with nothing in progress.
    pub(super) fn is_queued(&self) -> bool {
        self.is_queued
    }

    /// Charges this total for requests, if the tenant has room for it now.
    pub(super) fn try_grow(&mut self, bytes: usize, payer: &dyn RequestHandler) -> bool {
        let bytes = charged(bytes, self.allowance);
        if bytes == 0 {
            return true;
        }
        let charge = open(&mut self.requests, Holding::Requests, payer, &self.logins);
        let more = bytes.saturating_sub(charge.bytes());
        let fits = more == 0 || charge.account().has_room(more);
        if fits {
            charge.resize(bytes);
        }
        fits
    }

    /// Charges this total for requests. Returns `false` if the connection must wait; then `cx` is woken when it may continue.
    #[inline]
    pub(super) fn poll_grow(
        &mut self,
        bytes: usize,
        payer: &dyn RequestHandler,
        cx: &mut Context<'_>,
    ) -> bool {
        let bytes = charged(bytes, self.allowance);
        if bytes == 0 && !self.is_queued {
            return true;
        }
        let charge = open(&mut self.requests, Holding::Requests, payer, &self.logins);
        let was_overdrawn = charge.is_overdrawn();
        self.is_queued = charge.poll_resize(bytes, cx).is_pending();
        if charge.is_overdrawn() && !was_overdrawn {
            self.overdrawn_at = Some(Instant::now());
        }
        !self.is_queued
    }

    /// Makes the charges equal to the memory that exists, even without room.
    #[inline]
    pub(super) fn settle(&mut self, requests: usize, responses: usize, payer: &dyn RequestHandler) {
        if requests.max(responses) > self.allowance || self.is_held() || self.is_lingering {
            self.resize(requests, responses, payer);
        }
    }

    fn resize(&mut self, requests: usize, responses: usize, payer: &dyn RequestHandler) {
        self.is_lingering &= responses > SMALL_ALLOWANCE;
        let mut unsent = charged(responses, self.allowance);
        if self.is_lingering {
            unsent = unsent.max(responses);
        }
        let set = |charge: &mut Option<Charge>, holding, bytes: usize| match bytes {
            0 => *charge = None,
            bytes => open(charge, holding, payer, &self.logins).resize(bytes),
        };
        // An overdraft lasts until its response is sent. Otherwise, each waiting request would add a response in turn.
        let is_owing = responses > self.allowance && self.is_overdrawn();
        if !self.is_queued && !is_owing {
            set(&mut self.requests, Holding::Requests, charged(requests, self.allowance));
        }
        set(&mut self.responses, Holding::Responses, unsent);
        // A response that had room when it was built keeps it, whatever the others do later.
        let is_large = responses > LARGE_RESPONSE;
        if is_large != self.is_large {
            let is_surplus = is_large && self.responses.as_ref().is_some_and(Charge::is_surplus);
            self.surplus_since = is_surplus.then(Instant::now);
            self.is_large = is_large;
        }
    }

    /// Charges the present responses in full from now on. The allowance is only for those that pass within a moment.
    pub(super) fn end_response_allowance(&mut self) {
        self.is_lingering = true;
    }

    /// Starts the turn of an overdraft again, because its request has arrived. Until then, its rate was what counted.
    pub(super) fn restart_turn(&mut self) {
        if self.is_overdrawn() {
            self.overdrawn_at = Some(Instant::now());
        }
    }

    /// Drops the charges, so that the next ones go to the account of a client that has just logged in.
    pub(super) fn change_payer(&mut self) {
        *self = Self::new(self.logins.clone(), self.allowance);
    }

    /// Counts a pause for lack of room.
    pub(super) fn note_pause(&self) {
        self.logins.metrics().totals.reads_paused.increment();
    }

    /// Returns whether any memory is charged.
    pub(super) fn is_held(&self) -> bool {
        self.requests.is_some() || self.responses.is_some()
    }

    /// Returns whether the connection holds memory beyond its tenant's room.
    pub(super) fn is_contended(&self) -> bool {
        self.requests.as_ref().is_some_and(is_excessive) || self.has_excess_responses()
    }

    /// Returns the time since which the connection has the overdraft, if another one waits for that.
    pub(super) fn blocks_others_since(&self) -> Option<Instant> {
        self.overdrawn_at.filter(|_| self.requests.as_ref().is_some_and(Charge::blocks_others))
    }

    /// Returns whether the connection has had the overdraft for a whole turn, and another tenant waits for it.
    pub(super) fn has_overstayed(&self, now: Instant) -> bool {
        self.overdrawn_at.is_some_and(|at| at + OVERDRAFT_TURN <= now)
            && self.is_overdrawn()
            && self.keeps_other_tenants_waiting()
    }

    /// Returns whether the connection is charged for requests while another tenant waits for room.
    pub(super) fn keeps_other_tenants_waiting(&self) -> bool {
        self.requests.as_ref().is_some_and(Charge::blocks_other_tenants)
    }

    /// Returns the time since which the connection holds a large response, if the others of its tenant had used up all room before. A
    /// JoinGroup can cause that.
    pub(super) fn surplus_response_since(&self) -> Option<Instant> {
        self.surplus_since.filter(|_| self.responses.as_ref().is_some_and(Charge::is_surplus))
    }

    /// Returns whether the connection holds responses beyond its tenant's room.
    pub(super) fn has_excess_responses(&self) -> bool {
        self.responses.as_ref().is_some_and(is_excessive)
    }
}

/// Charges are rounded up, so that small requests rarely change the counters that all connections share.
fn charged(bytes: usize, allowance: usize) -> usize {
    if bytes <= allowance { 0 } else { bytes.next_multiple_of(allowance / 2) }
}

fn is_excessive(charge: &Charge) -> bool {
    charge.is_overdrawn() || !charge.account().has_room(0)
}

fn open<'a>(
    charge: &'a mut Option<Charge>,
    holding: Holding,
    payer: &dyn RequestHandler,
    logins: &Account,
) -> &'a mut Charge {
    charge.get_or_insert_with(|| payer.account().as_ref().unwrap_or(logins).charge(holding, 0))
}
