//! Samples the counters every two seconds, for the charts.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::time::MissedTickBehavior;

use super::history::{Counts, History, SAMPLE_INTERVAL};
use crate::node::Broker;
use crate::telemetry::{Metrics, TopicMetrics};

/// Runs until the task is aborted.
pub(super) async fn run(broker: Arc<Broker>, history: Arc<Mutex<History>>) {
    let mut samples = tokio::time::interval(SAMPLE_INTERVAL);
    samples.set_missed_tick_behavior(MissedTickBehavior::Delay);
    samples.tick().await;
    let mut last = broker.platform.clock.instant();
    loop {
        samples.tick().await;
        let now = broker.platform.clock.instant();
        let seconds = now.since(last).as_secs_f32().max(f32::EPSILON);
        last = now;
        let (all, topics) = read(&broker.metrics);
        history.lock().sample(seconds, all, &topics);
    }
}

fn read(metrics: &Metrics) -> (Counts, Vec<(Arc<str>, Counts)>) {
    let topics: Vec<(Arc<str>, Counts)> =
        metrics.topics.all().into_iter().map(|(name, metrics)| (name, counts(&metrics))).collect();
    let mut all = counts(metrics.topics.unnamed());
    all.requests = metrics.totals.requests.sum();
    for (_, counts) in &topics {
        all.records_in += counts.records_in;
        all.bytes_in += counts.bytes_in;
        all.bytes_out += counts.bytes_out;
    }
    (all, topics)
}

fn counts(metrics: &TopicMetrics) -> Counts {
    Counts {
        records_in: metrics.records_in.get(),
        bytes_in: metrics.bytes_in.get(),
        bytes_out: metrics.bytes_out.get(),
        requests: 0,
    }
}
