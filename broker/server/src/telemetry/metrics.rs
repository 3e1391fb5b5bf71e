//! The counted metrics of a broker, and the page that reports them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;

use super::definition::Compat;
use super::definitions::{
    BUILD_INFO, CLIENT_CONNECTIONS, DROPPED_SERIES, ListenerMetrics, OMITTED, TopicMetrics, Totals,
};
use super::family::Metric;
use super::other_topics::OtherTopics;
use super::page::{OTHERS, Page};
use super::queues::QueueMetrics;
use super::registry::Registry;
use super::software::Software;
use super::traffic::ChangedTopics;

/// All counted metrics.
#[derive(Debug, Default)]
pub struct Metrics {
    /// The metrics of the whole broker.
    pub totals: Totals,
    /// The metrics of each topic. A partition gets its topic's handle once from
    /// [`Metrics::of_topic`], and keeps it.
    pub topics: Registry<TopicMetrics>,
    changed_topics: ChangedTopics,
    /// `None` until a page has omitted a topic.
    other_topics: Mutex<Option<OtherTopics>>,
    /// The metrics of each listener. A connection gets its listener's handle once and keeps it.
    pub listeners: Registry<ListenerMetrics>,
    /// The metrics of each share group in each topic, by `topic:group`.
    queues: Registry<QueueMetrics>,
    /// The number of connections by client software.
    pub software: Arc<Software>,
}

/// The limits on the metrics of a page.
#[derive(Debug)]
pub struct PageLimits<'a> {
    /// The number of topics up to which all are listed.
    pub topics_max: usize,
    /// The topics that are listed if there are more.
    pub chosen_topics: BTreeSet<&'a str>,
    /// The maximum number of pairs of a share group and a topic.
    pub queues_max: usize,
    /// True to include the metrics that need `metrics.recording.level=DEBUG`.
    pub has_details: bool,
}

impl Metrics {
    /// Returns the metrics of a topic.
    pub fn of_topic(&self, name: &str) -> Arc<TopicMetrics> {
        self.topics.get_or_create(name, |metrics, name| {
            metrics.bytes_in.report_to(&self.changed_topics, name);
            metrics.bytes_out.report_to(&self.changed_topics, name);
        })
    }

    /// Returns the topics that have had traffic since the last call, or were deleted.
    pub fn take_changed_topics(&self) -> BTreeSet<Arc<str>> {
        let changed = std::mem::take(&mut *self.changed_topics.lock());
        for metrics in changed.iter().filter_map(|name| self.topics.get(name)) {
            metrics.bytes_in.rearm();
            metrics.bytes_out.rearm();
        }
        changed
    }

    /// Removes a deleted topic. Its counts stay in the totals.
    pub fn forget_topic(&self, name: &str) {
        self.topics.remove(name, |unnamed, gone| unnamed.absorb(gone));
        self.changed_topics.lock().insert(name.into());
        for queue in self.queues.names_with(&format!("{name}:")) {
            self.queues.remove(&queue, |_, _| ());
        }
    }

    /// Returns the metrics of a share group in a topic.
    pub fn of_queue(&self, group: &str, topic: &str) -> Arc<QueueMetrics> {
        self.queues.of(&format!("{topic}:{group}"))
    }

    /// Removes the metrics of the share groups for which `is_gone` holds.
    pub fn forget_queues(&self, is_gone: impl Fn(&str) -> bool) {
        for (name, _) in self.queues.all() {
            if name.split_once(':').is_some_and(|(_, group)| is_gone(group)) {
                self.queues.remove(&name, |_, _| ());
            }
        }
    }

    /// Returns the page of `/metrics`. `observe` adds the observed metrics.
    pub fn page(
        &self,
        compat: &[Compat],
        limits: &PageLimits<'_>,
        observe: impl FnOnce(&mut Page),
    ) -> String {
        let mut page = Page::new(compat).with_details(limits.has_details);
        self.totals.write(&[], &mut page);
        for (listener, metrics) in self.listeners.all() {
            metrics.write(&[&listener], &mut page);
        }
        self.write_queues(limits.queues_max, &mut page);
        self.write_topics(limits, &mut page);
        self.software.write(&CLIENT_CONNECTIONS, &mut page);
        page.sample(&BUILD_INFO, &[env!("CARGO_PKG_VERSION")], 1.0);
        observe(&mut page);
        page.finish(&DROPPED_SERIES)
    }

    /// Lists the queues with failures first, and then the busiest ones.
    fn write_queues(&self, listed_max: usize, page: &mut Page) {
        let mut all = self.queues.all();
        all.sort_by_cached_key(|(_, queue)| {
            Reverse((
                queue.dead_letter_failures.get(),
                queue.abandoned.total(),
                queue.delivered.get(),
            ))
        });
        for (name, metrics) in all.iter().take(listed_max) {
            if let Some((topic, group)) = name.split_once(':') {
                metrics.write(&[group, topic], page);
            }
        }
        page.sample(&OMITTED, &["queue"], all.len().saturating_sub(listed_max) as f64);
    }

    fn write_topics(&self, limits: &PageLimits<'_>, page: &mut Page) {
        // Concurrent pages must read the counters in the order in which they advance the sums.
        let mut other_topics = self.other_topics.lock();
        let sum = TopicMetrics::default();
        sum.absorb(self.topics.unnamed());
        let all = self.topics.all();
        let all_fit = all.len() <= limits.topics_max;
        let mut listed = BTreeMap::new();
        for (topic, metrics) in &all {
            let copy = TopicMetrics::default();
            copy.absorb(metrics);
            sum.absorb(&copy);
            if all_fit || limits.chosen_topics.contains(&**topic) {
                copy.write(&[topic], page);
                listed.insert(Arc::clone(topic), copy.metric_totals());
            }
        }
        // The JMX exporter also reports the sum over all topics, without the label.
        page.aliases_only(|page| sum.write(&[], page));
        page.sample(&OMITTED, &["topic"], (all.len() - listed.len()) as f64);
        // Once started, the sums continue: restarting them would look like a reset or a burst.
        if all_fit && other_topics.is_none() {
            return;
        }
        let definitions = TopicMetrics::DEFINITIONS;
        let others =
            other_topics.get_or_insert_with(|| OtherTopics::new(&listed, definitions.len()));
        for (definition, count) in definitions.iter().zip(others.next(listed, &sum.metric_totals()))
        {
            page.sample(definition, &[OTHERS], *count as f64);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use protocol::ApiKey;
    use protocol::error::ErrorCode;

    use super::*;

    fn lines(text: &str, start: &str) -> Vec<String> {
        text.lines().filter(|line| line.starts_with(start)).map(str::to_owned).collect()
    }

    fn limits<'a>(topics_max: usize, chosen: &[&'a str]) -> PageLimits<'a> {
        let chosen_topics = chosen.iter().copied().collect();
        PageLimits { topics_max, chosen_topics, queues_max: 9, has_details: false }
    }

    #[test]
    fn the_sum_of_other_topics_neither_falls_nor_jumps_when_the_list_changes() {
        let metrics = Metrics::default();
        let others = |(topics_max, chosen): (usize, &str)| {
            metrics.of_topic("a").records_in.add(100);
            metrics.of_topic("b").records_in.add(1);
            let page = metrics.page(&[], &limits(topics_max, &[chosen]), |_| ());
            let found = lines(&page, "sapwood_topic_records_in_total{topic=\"(others)\"}");
            found.concat().rsplit(' ').next().and_then(|value| value.parse::<u64>().ok())
        };
        assert_eq!(
            ["a", "a", "b", "b", "a", "a"].map(|chosen| others((1, chosen))),
            [1, 2, 103, 203, 304, 305].map(Some)
        );
        assert_eq!([(2, "a"), (2, "a"), (1, "a")].map(others), [306, 306, 307].map(Some));
    }

    #[test]
    fn topics_are_counted_by_name_and_in_the_sum_that_dashboards_expect() {
        let metrics = Metrics::default();
        metrics.topics.of("a").records_in.add(3);
        metrics.topics.of("b").records_in.add(4);
        metrics.forget_topic("b");
        metrics.topics.of("b").records_in.add(1);
        let page = metrics.page(Compat::ALL, &limits(9, &[]), |_| ());
        assert_eq!(
            lines(&page, "kafka_server_brokertopicmetrics_messagesin_total"),
            [
                "kafka_server_brokertopicmetrics_messagesin_total{topic=\"a\"} 3",
                "kafka_server_brokertopicmetrics_messagesin_total{topic=\"b\"} 1",
                "kafka_server_brokertopicmetrics_messagesin_total 8",
            ]
        );
        assert_eq!(lines(&page, "sapwood_topic_records_in_total").len(), 2);
    }

    #[test]
    fn deleting_a_topic_removes_only_its_own_queues() {
        let metrics = Metrics::default();
        for (group, topic) in [("g", "a"), ("h:i", "a"), ("g", "a.b"), ("g", "ab"), ("a", "b")] {
            drop(metrics.of_queue(group, topic));
        }
        metrics.forget_topic("a");
        assert_eq!(metrics.queues.names_with("").join(" "), "a.b:g ab:g b:a");
    }

    #[test]
    fn only_topics_with_new_traffic_and_deleted_ones_have_changed() {
        let metrics = Metrics::default();
        let [written, read, _idle] = ["a", "b", "c"].map(|name| metrics.of_topic(name));
        let changed = || Vec::from_iter(metrics.take_changed_topics()).join(" ");
        written.bytes_in.add(1);
        read.bytes_out.add(1);
        assert_eq!([changed(), changed()], ["a b", ""]);
        written.bytes_in.add(1);
        read.bytes_out.add(0);
        metrics.forget_topic("c");
        assert_eq!(changed(), "a c");
    }

    #[test]
    fn apis_and_errors_are_only_reported_once_they_have_occurred() {
        let metrics = Metrics::default();
        metrics.totals.requests.of(ApiKey::Produce).increment();
        metrics.totals.request_seconds.of(ApiKey::Produce).record(Duration::from_millis(1));
        metrics.totals.errors.of(ErrorCode::NotLeaderOrFollower).increment();
        let page = metrics.page(Compat::ALL, &limits(9, &[]), |_| ());
        assert_eq!(
            lines(&page, "sapwood_requests_total"),
            ["sapwood_requests_total{api=\"Produce\"} 1"]
        );
        assert_eq!(
            lines(&page, "kafka_network_requestmetrics_requests_total"),
            ["kafka_network_requestmetrics_requests_total{request=\"Produce\"} 1"]
        );
        assert_eq!(
            lines(&page, "sapwood_response_errors_total"),
            ["sapwood_response_errors_total{error=\"NOT_LEADER_OR_FOLLOWER\"} 1"]
        );
        assert_eq!(
            lines(&page, "sapwood_request_seconds_count"),
            ["sapwood_request_seconds_count{api=\"Produce\"} 1"]
        );
        assert_eq!(lines(&page, "sapwood_request_seconds_bucket").len(), 22);
    }
}
