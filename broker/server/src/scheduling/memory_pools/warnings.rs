//! The warnings that tell an operator which tenant lacks headroom, and which one holds it.

use std::time::Duration;

use parking_lot::Mutex;
use protocol::extension::Limit;
use tokio::time::Instant;
use tracing::warn;

use super::MemoryPool;
use crate::scheduling::limit_refusals::Usage;
use crate::telemetry::Choice;
use crate::telemetry::choices::MemoryCategory;

/// The minimum time between two warnings of one kind.
const INTERVAL: Duration = Duration::from_secs(30);

/// The times of the last warnings about one budget.
#[derive(Debug, Default)]
pub(super) struct Warnings {
    pause: Mutex<Option<Instant>>,
    closing: Mutex<Option<Instant>>,
}

impl MemoryPool {
    /// Logs a rate-limited warning that a connection of this tenant waits for headroom.
    pub(crate) fn report_pause(&self, now: Instant) {
        let memory_pools = &self.0.memory_pools;
        if !is_due(&memory_pools.warnings.pause, now) {
            return;
        }
        let largest = memory_pools.list().into_iter().max_by_key(Self::total);
        let largest = largest.as_ref().unwrap_or(self);
        warn!(
            tenant = ?self.tenant(),
            memory_usage = %self.memory_usage(),
            largest_tenant = ?largest.tenant(),
            largest_memory_usage = %largest.memory_usage(),
            budget = memory_pools.budget(),
            "paused a connection for lack of memory; see `sapwood client list --all -o wide`, or raise client.memory.max.bytes"
        );
    }

    /// Logs a rate-limited warning that a connection of this tenant is closed for the memory that
    /// it holds.
    pub(crate) fn report_closing(&self, now: Instant) {
        let memory_pools = &self.0.memory_pools;
        self.record_refusal(Limit::Requests, self.total(), memory_pools.budget() / 2);
        if is_due(&memory_pools.warnings.closing, now) {
            warn!(
                tenant = ?self.tenant(),
                memory_usage = %self.memory_usage(),
                budget = memory_pools.budget(),
                "closed a slow connection that held scarce memory; check the client, or raise client.memory.max.bytes"
            );
        }
    }

    /// Records that the tenant has no headroom for a share session, or for a partition of one.
    pub(crate) fn record_session_refusal(&self) {
        let (retained, free) = self.retained_and_free(0);
        // Retained state may grow to half of the free memory, which is a third of the sum of both.
        self.record_refusal(Limit::Sessions, retained, (retained + free) / 3);
    }

    /// Records that the tenant was refused, because it needs `used` bytes and may have `max`.
    pub(crate) fn record_refusal(&self, limit: Limit, used: usize, max: usize) {
        let memory_pools = &self.0.memory_pools;
        let tenant = self.tenant().clone();
        memory_pools.refusals.record(Usage {
            limit,
            tenant,
            used,
            max,
            setting: memory_pools.budget(),
        });
    }

    fn memory_usage(&self) -> String {
        let held = MemoryCategory::ALL.iter().filter(|category| self.held(**category) > 0);
        let held: Vec<_> =
            held.map(|category| format!("{}={}", category.text(), self.held(*category))).collect();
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
