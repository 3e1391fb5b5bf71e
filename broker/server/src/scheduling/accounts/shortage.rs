//! The warnings that tell an operator which tenant lacks room, and which one holds it.

use std::time::Duration;

use parking_lot::Mutex;
use protocol::extension::Limit;
use tokio::time::Instant;
use tracing::warn;

use super::Account;
use crate::scheduling::limit_refusals::Usage;
use crate::telemetry::Choice;
use crate::telemetry::choices::Holding;

/// The minimum time between two warnings of one kind.
const INTERVAL: Duration = Duration::from_secs(30);

/// The times of the last warnings about one budget.
#[derive(Debug, Default)]
pub(super) struct Warnings {
    pause: Mutex<Option<Instant>>,
    closing: Mutex<Option<Instant>>,
}

impl Account {
    /// Warns, now and then, that a connection of this tenant waits for room.
    pub(crate) fn report_pause(&self, now: Instant) {
        let accounts = &self.0.accounts;
        if !is_due(&accounts.warnings.pause, now) {
            return;
        }
        let largest = accounts.list().into_iter().max_by_key(Self::total);
        let largest = largest.as_ref().unwrap_or(self);
        warn!(
            tenant = ?self.tenant(),
            holdings = %self.holdings(),
            largest_tenant = ?largest.tenant(),
            largest_holdings = %largest.holdings(),
            budget = accounts.budget(),
            "paused a connection for lack of memory; see `sapwood client list --all -o wide`, or raise client.memory.max.bytes"
        );
    }

    /// Warns, now and then, that a connection of this tenant is closed for the memory that it holds.
    pub(crate) fn report_closing(&self, now: Instant) {
        let accounts = &self.0.accounts;
        self.record_refusal(Limit::Requests, self.total(), accounts.budget() / 2);
        if is_due(&accounts.warnings.closing, now) {
            warn!(
                tenant = ?self.tenant(),
                holdings = %self.holdings(),
                budget = accounts.budget(),
                "closed a slow connection that held scarce memory; check the client, or raise client.memory.max.bytes"
            );
        }
    }

    /// Records that the tenant has no room for a share session, or for a partition of one.
    pub(crate) fn record_session_refusal(&self) {
        let (kept, free) = self.kept_and_free(0);
        self.record_refusal(Limit::Sessions, kept, (kept + free) / 3);
    }

    /// Records that the tenant was refused, because it needs `used` bytes and may have `max`.
    pub(crate) fn record_refusal(&self, limit: Limit, used: usize, max: usize) {
        let accounts = &self.0.accounts;
        let tenant = self.tenant().clone();
        accounts.refusals.record(Usage { limit, tenant, used, max, setting: accounts.budget() });
    }

    fn holdings(&self) -> String {
        let held = Holding::ALL.iter().filter(|it| self.held(**it) > 0);
        let held: Vec<_> = held.map(|it| format!("{}={}", it.text(), self.held(*it))).collect();
        if held.is_empty() { "none".to_owned() } else { held.join(",") }
    }
}

fn is_due(last: &Mutex<Option<Instant>>, now: Instant) -> bool {
    let mut last = last.lock();
    let is_due = last.is_none_or(|at| at + INTERVAL <= now);
    if is_due {
        *last = Some(now);
    }
    is_due
}
