//! The recent refusals by the limits on memory and connections.
//!
//! A refused client sees only a closed connection, or an error that it retries. So every refusal
//! passes through here, which gives it a metric, a warning in the log and a finding of the health
//! report.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use protocol::extension::Limit;
use tokio::time::Instant;
use tracing::warn;

use super::Tenant;
use crate::telemetry::Metrics;

/// The time for which a refusal is reported. It is also the least time between two warnings.
const REPORTED_FOR: Duration = Duration::from_secs(60);

/// The maximum number of tenants that are reported for one limit.
pub(crate) const TENANTS_MAX: usize = 10;

/// The part of a limit that a tenant uses, in bytes or connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Usage {
    pub(crate) limit: Limit,
    pub(crate) tenant: Tenant,
    pub(crate) used: usize,
    pub(crate) max: usize,
    /// The value of the setting that raises the limit.
    pub(crate) setting: usize,
}

/// The latest refusals of each limit.
#[derive(Debug)]
pub(crate) struct LimitRefusals {
    by_limit: Mutex<BTreeMap<Limit, Refusals>>,
    metrics: Arc<Metrics>,
}

#[derive(Debug, Default)]
struct Refusals {
    by_tenant: BTreeMap<Tenant, (Instant, Usage)>,
    warned_at: Option<Instant>,
}

impl Usage {
    /// Returns whether at least this share of the limit is used.
    pub(crate) fn reaches(&self, percent: usize) -> bool {
        self.used >= self.max / 100 * percent + self.max % 100 * percent / 100
    }
}

impl LimitRefusals {
    pub(crate) fn new(metrics: Arc<Metrics>) -> Arc<Self> {
        Arc::new(Self { by_limit: Mutex::default(), metrics })
    }

    /// Records that a limit has just refused a tenant.
    pub(crate) fn record(&self, usage: Usage) {
        self.metrics.totals.limit_refusals.of(usage.limit).increment();
        let now = Instant::now();
        let mut by_limit = self.by_limit.lock();
        let refusals = by_limit.entry(usage.limit).or_default();
        if refusals.warned_at.is_none_or(|at| at + REPORTED_FOR <= now) {
            refusals.warned_at = Some(now);
            warn!(
                limit = usage.limit.name(),
                tenant = %usage.tenant,
                used = usage.used,
                max = usage.max,
                "a limit has refused a client; `sapwood doctor` shows how to raise it"
            );
        }
        let tenants = &mut refusals.by_tenant;
        tenants.retain(|_, (at, _)| now < *at + REPORTED_FOR);
        if tenants.len() < TENANTS_MAX || tenants.contains_key(&usage.tenant) {
            tenants.insert(usage.tenant.clone(), (now, usage));
        }
    }

    /// Returns the refusals of the last minute, with the usage at their time.
    pub(crate) fn recent(&self) -> Vec<Usage> {
        let now = Instant::now();
        let mut recent = Vec::new();
        for refusals in self.by_limit.lock().values() {
            for (at, usage) in refusals.by_tenant.values() {
                if now < *at + REPORTED_FOR {
                    recent.push(usage.clone());
                }
            }
        }
        recent
    }

    /// Forgets all refusals, because the settings have changed. A limit that still applies soon
    /// records a new one.
    pub(crate) fn clear(&self) {
        self.by_limit.lock().clear();
    }
}
