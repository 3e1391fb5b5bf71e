//! Counters that report when they change, so that the sampling of traffic skips idle topics.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use super::counter::Counter;
use super::definition::{MetricDefinition, MetricKind};
use super::family::Metric;
use super::page::Page;

/// The names of the topics whose traffic was counted, or that were deleted, since the last sample.
pub(super) type ChangedTopics = Arc<Mutex<BTreeSet<Arc<str>>>>;

/// A counter of a topic's traffic. Its first addition after each sample reports the topic.
#[derive(Debug, Default)]
pub struct TrafficCounter {
    count: Counter,
    is_reported: AtomicBool,
    topic: OnceLock<(Arc<str>, ChangedTopics)>,
}

impl TrafficCounter {
    /// Adds `count`.
    pub fn add(&self, count: u64) {
        self.count.add(count);
        if count > 0
            && !self.is_reported.load(Ordering::Relaxed)
            && !self.is_reported.swap(true, Ordering::Relaxed)
            && let Some((name, changed)) = self.topic.get()
        {
            changed.lock().insert(Arc::clone(name));
        }
    }

    /// Returns the current value.
    pub fn get(&self) -> u64 {
        self.count.get()
    }

    /// Sets the topic that it reports, and the set to which it does.
    pub(super) fn report_to(&self, changed: &ChangedTopics, topic: &Arc<str>) {
        self.topic.get_or_init(|| (Arc::clone(topic), Arc::clone(changed)));
    }

    /// Makes the next addition report the topic again.
    pub(super) fn rearm(&self) {
        self.is_reported.store(false, Ordering::Relaxed);
    }
}

impl Metric for TrafficCounter {
    const KIND: MetricKind = MetricKind::Counter;

    fn total(&self) -> u64 {
        self.get()
    }

    fn write(&self, definition: &'static MetricDefinition, labels: &[&str], page: &mut Page) {
        self.count.write(definition, labels, page);
    }

    fn absorb(&self, other: &Self) {
        self.count.absorb(&other.count);
    }
}
