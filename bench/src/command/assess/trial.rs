//! A trial: one run at a fixed rate, in which every record is read back.

use std::time::Duration;

use cli::Failure;

use super::snapshot::BrokerSnapshot;
use super::status::{TrialStatus, p99};
use crate::assessment::{Evidence, Step};
use crate::clock::ms;
use crate::engine::{OMITTED, Observer, Outcome, Plan};
use crate::machine::{Counters, Load, LocalBrokers};
use crate::measure::{Interval, Total};
use crate::screen::Progress;

/// A finished trial.
#[derive(Debug)]
pub(super) struct Trial {
    pub(super) rate: f64,
    pub(super) plan: Plan,
    pub(super) outcome: Outcome,
    pub(super) status: TrialStatus,
    pub(super) evidence: Evidence,
    /// True if a broker joined or left meanwhile, so that the latencies are those of a failover.
    pub(super) has_broker_change: bool,
}

impl Trial {
    /// Evaluates a run by its outcome, and by the snapshots before and after it.
    pub(super) fn evaluate(
        plan: Plan,
        (mut outcome, load): (Outcome, Load),
        [before, after]: [&BrokerSnapshot; 2],
        p99_limit: Duration,
    ) -> Self {
        let rate =
            plan.writing.as_ref().and_then(|writing| writing.rate.per_second()).unwrap_or_default();
        // A trial overloads the cluster on purpose. The records that it never sent are not errors:
        // they lower the rate that it reached.
        outcome.total.stats.errors.remove(OMITTED);
        // The rates fall while the last records drain, which would only distort the charts.
        let end = plan.duration.unwrap_or_default() + plan.interval / 2;
        outcome.rows.retain(|row| row.ended <= end.as_secs_f64());
        let stats = &outcome.total.stats;
        let arrived = outcome.integrity.unwrap_or_default().verified;
        let reached = arrived as f64 / plan.end().unwrap_or_default().as_secs_f64();
        let is_throttled = !after.throttled_since(before).is_zero();
        let status = match TrialStatus::of(rate, reached, stats, p99_limit) {
            failed @ TrialStatus::Failed(_) => failed,
            _ if is_throttled => TrialStatus::Throttled,
            status => status,
        };
        let evidence = Evidence {
            error: stats.errors.keys().next().cloned(),
            is_throttled,
            processors: std::thread::available_parallelism().map_or(1, usize::from),
            load,
            slowest_disk: after.slowest_disk_since(before),
            // Reading always takes a little longer, so writing must be well within the limit.
            are_readers_late: status == TrialStatus::TooSlow
                && stats.response.quantile(0.99) < p99_limit / 2,
        };
        Self {
            rate,
            plan,
            outcome,
            status,
            evidence,
            has_broker_change: before.brokers != after.brokers,
        }
    }

    /// Returns its summary.
    pub(super) fn step(&self) -> Step {
        let is_sustained = self.status == TrialStatus::Sustained && !self.has_broker_change;
        Step {
            rate: self.rate,
            reached: if is_sustained { self.rate } else { self.outcome.total.write_rate() },
            p99_ms: ms(p99(&self.outcome.total.stats)),
            is_sustained,
            result: if self.has_broker_change {
                "a broker joined or left".to_owned()
            } else {
                self.status.to_string()
            },
        }
    }
}

/// Shows the progress of a trial, and measures the load between its warm-up and its end.
#[derive(Debug)]
pub(super) struct TrialObserver<'a> {
    plan: &'a Plan,
    brokers: &'a LocalBrokers,
    progress: &'a Progress,
    first: Option<Counters>,
    pub(super) load: Load,
}

impl<'a> TrialObserver<'a> {
    pub(super) fn new(plan: &'a Plan, brokers: &'a LocalBrokers, progress: &'a Progress) -> Self {
        Self { plan, brokers, progress, first: None, load: Load::default() }
    }
}

impl Observer for TrialObserver<'_> {
    fn update(&mut self, interval: &Interval, _: &Total) {
        let now = interval.ended;
        let end = self.plan.end().unwrap_or_default();
        self.progress.advance(now.div_duration_f64(end));
        if (self.plan.warmup..end).contains(&now) {
            let counters = Counters::read(now, self.brokers);
            match &self.first {
                Some(first) => self.load = counters.since(first),
                None => self.first = Some(counters),
            }
        }
    }

    fn interval(&mut self, _: &Interval) -> Result<(), Failure> {
        Ok(())
    }
}
