//! Derived metrics: quantiles, ratios and rates over the last few minutes, for dashboards made for
//! Kafka.
//!
//! Sapwood's own metrics are histograms and counters, from which the monitoring system derives such
//! values. Kafka computes them in the broker, over a time window. Sapwood does the same, but only
//! if Kafka's metric names are enabled.

use std::collections::BTreeMap;
use std::time::Duration;

use server::Broker;
use server::telemetry::definitions::{SERVING_THREADS, THREADS_BUSY};
use server::telemetry::jmx_only::{HANDLER_IDLE, NETWORK_IDLE, RAFT_APPENDS, REQUEST_TIMES};
use server::telemetry::{Compat, Page, RecentSamples, quantile};
use tokio::runtime::Handle;

/// The quantiles that the JMX exporter shows, in its notation.
const QUANTILES: [(&str, f64); 6] = [
    ("0.50", 0.5),
    ("0.75", 0.75),
    ("0.95", 0.95),
    ("0.98", 0.98),
    ("0.99", 0.99),
    ("0.999", 0.999),
];

/// Histograms by API: each bucket bound in seconds, with its cumulative request count.
type Durations = BTreeMap<String, Vec<(f64, u64)>>;

/// Earlier values, to calculate differences from.
#[derive(Debug, Default)]
pub(crate) struct Derived {
    durations: RecentSamples<Durations>,
    busy: RecentSamples<Duration>,
    committed: RecentSamples<Option<i64>>,
}

/// The threads that serve clients, and their total busy time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Threads {
    count: usize,
    busy: Duration,
}

impl Threads {
    /// Returns the current state of this runtime's threads.
    pub(crate) fn now() -> Self {
        let metrics = Handle::current().metrics();
        let count = metrics.num_workers();
        let busy = (0..count).map(|worker| metrics.worker_total_busy_duration(worker)).sum();
        Self { count, busy }
    }
}

impl Derived {
    /// Adds all derived metrics, and the usage of the threads.
    pub(crate) fn observe(&self, broker: &Broker, threads: Threads, page: &mut Page) {
        page.sample(&SERVING_THREADS, &[], threads.count as f64);
        page.sample(&THREADS_BUSY, &[], threads.busy.as_secs_f64());
        if !page.wants(Compat::Jmx) {
            return;
        }
        let at = broker.platform().clock.instant().0;
        self.request_times(broker, at, page);
        self.idle(threads, at, page);
        self.appends(broker, at, page);
    }

    fn request_times(&self, broker: &Broker, at: Duration, page: &mut Page) {
        let used = || broker.metrics().totals.request_seconds.used();
        let now: Durations = used().map(|(api, times)| (api, times.cumulative())).collect();
        let (_, was) = self.durations.since(at, &now);
        for (api, times) in used() {
            let Some(counts) = now.get(&api) else { continue };
            let recent = difference(counts, was.get(&api));
            let quantiles =
                QUANTILES.map(|(name, part)| (name, milliseconds(quantile(&recent, part))));
            let count = counts.last().map_or(0, |(_, count)| *count);
            let sum = (milliseconds(times.sum_seconds()), count);
            page.summary(&REQUEST_TIMES, &[&api], &quantiles, sum);
            // Kafka reports fetches of consumers and followers separately. Sapwood reports their
            // total as `FetchConsumer`.
            if api == "Fetch" {
                page.summary(&REQUEST_TIMES, &["FetchConsumer"], &quantiles, sum);
            }
        }
    }

    fn idle(&self, threads: Threads, at: Duration, page: &mut Page) {
        let (window, was) = self.busy.since(at, &threads.busy);
        let available = window.as_secs_f64() * threads.count as f64;
        let busy = threads.busy.saturating_sub(was).as_secs_f64();
        let idle = (1.0 - busy / available).clamp(0.0, 1.0);
        page.sample(&NETWORK_IDLE, &[], idle);
        page.sample(&HANDLER_IDLE, &[], idle);
    }

    fn appends(&self, broker: &Broker, at: Duration, page: &mut Page) {
        let committed = broker.controller().quorum().high_watermark.get();
        // Leave out records that were committed before this process started.
        let (window, was) = self.committed.since(at, &Some(committed));
        let was = was.unwrap_or(committed);
        page.sample(&RAFT_APPENDS, &[], (committed - was).max(0) as f64 / window.as_secs_f64());
    }
}

fn milliseconds(seconds: f64) -> f64 {
    seconds * 1000.0
}

fn difference(now: &[(f64, u64)], was: Option<&Vec<(f64, u64)>>) -> Vec<(f64, u64)> {
    let was = |at: usize| was.and_then(|was| was.get(at)).map_or(0, |(_, count)| *count);
    now.iter().enumerate().map(|(at, (bound, count))| (*bound, count - was(at))).collect()
}
