//! Samples the counters every two seconds, and the lag of groups every ten, for the charts and the
//! health report.
//!
//! Neither grows with the number of idle topics or groups.

use std::sync::Arc;

use parking_lot::Mutex;
use server::Broker;
use server::coordinators::lag_sampler::LagSampler;
use server::telemetry::{Metrics, TopicMetrics};
use tokio::time::MissedTickBehavior;

use super::history::{Counts, History, POINT, SAMPLE_INTERVAL};
use super::observer::{Observer, RESPONSE_WAIT};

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
        sample_traffic(broker.metrics(), &mut history.lock(), seconds);
    }
}

/// Samples the lag of the groups that this broker coordinates, until the task is aborted.
pub(crate) async fn run_for_lag(broker: &Arc<Broker>, observer: &Observer) {
    let mut samples = tokio::time::interval(POINT);
    samples.set_missed_tick_behavior(MissedTickBehavior::Delay);
    samples.tick().await;
    let mut sampler = LagSampler::default();
    loop {
        samples.tick().await;
        drop(broker.blocking(|broker| broker.refresh_activity()).await);
        let groups = Box::pin(sampler.tick(broker.coordinators(), RESPONSE_WAIT)).await;
        let complete = groups.iter().filter(|group| group.is_complete());
        let lags = complete.map(|group| (group.id.to_string(), group.lag())).collect();
        observer.lag_history.lock().add(broker.wall_time(), lags);
    }
}

fn sample_traffic(metrics: &Metrics, history: &mut History, seconds: f32) {
    let mut names = metrics.take_changed_topics();
    names.extend(history.changed_topics().cloned());
    let read = |name: Arc<str>| {
        let counts = metrics.topics.get(&name).map(|topic| counts(&topic));
        (name, counts)
    };
    let topics = Vec::from_iter(names.into_iter().map(read));
    let requests = metrics.totals.requests.sum();
    history.sample(seconds, Counts { requests, ..counts(metrics.topics.unnamed()) }, &topics);
}

fn counts(metrics: &TopicMetrics) -> Counts {
    Counts {
        records_in: metrics.records_in.get(),
        bytes_in: metrics.bytes_in.get(),
        bytes_out: metrics.bytes_out.get(),
        requests: 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rates_follow_the_traffic_although_idle_topics_are_not_read() {
        let metrics = Metrics::default();
        let mut history = History::default();
        let busy = metrics.of_topic("busy");
        let idle = metrics.of_topic("idle");
        idle.bytes_in.add(100);
        let mut sample = |bytes| {
            busy.bytes_in.add(bytes);
            sample_traffic(&metrics, &mut history, 1.0);
            (
                history.all().now().bytes_in,
                history.busy_topics().len(),
                history.changed_topics().count(),
            )
        };
        assert_eq!(
            [1, 5, 0, 7].map(&mut sample),
            [(101.0, 0, 2), (5.0, 1, 1), (0.0, 0, 0), (7.0, 1, 1)]
        );
        metrics.forget_topic("idle");
        assert_eq!(sample(2), (2.0, 1, 1), "the counts of a deleted topic stay in the total");
        assert!(history.topic("idle").is_none());
    }
}
