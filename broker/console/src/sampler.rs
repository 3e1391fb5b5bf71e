//! Samples the counters every two seconds, and the lag of groups every ten, for the charts and the verdict.

use std::sync::Arc;

use parking_lot::Mutex;
use server::Broker;
use server::telemetry::{Metrics, TopicMetrics};
use tokio::time::MissedTickBehavior;

use super::history::{Counts, History, POINT, SAMPLE_INTERVAL};
use super::observer::{ANSWER_WAIT, Observer};

/// Runs until the task is aborted.
pub(crate) async fn run(broker: Arc<Broker>, history: Arc<Mutex<History>>) {
    let mut samples = tokio::time::interval(SAMPLE_INTERVAL);
    samples.set_missed_tick_behavior(MissedTickBehavior::Delay);
    samples.tick().await;
    let mut last = broker.platform().clock.instant();
    loop {
        samples.tick().await;
        let now = broker.platform().clock.instant();
        let seconds = now.since(last).as_secs_f32().max(f32::EPSILON);
        last = now;
        let (all, topics) = read(broker.metrics());
        history.lock().sample(seconds, all, &topics);
    }
}

/// Samples the lag of the groups that this broker coordinates, until the task is aborted.
pub(crate) async fn run_for_lag(broker: &Arc<Broker>, observer: &Observer) {
    let mut samples = tokio::time::interval(POINT);
    samples.set_missed_tick_behavior(MissedTickBehavior::Delay);
    samples.tick().await;
    loop {
        samples.tick().await;
        drop(broker.blocking(|broker| broker.review_writers()).await);
        let groups = broker.groups_with_lag(ANSWER_WAIT).await;
        let complete = groups.iter().filter(|group| group.is_complete());
        let lags = complete.map(|group| (group.id.to_string(), group.lag())).collect();
        observer.lag_history.lock().add(broker.date(), lags);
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
