//! The writers of each topic, with the timing of their writes, so that the health report notices
//! when they stop.
//!
//! The list of clients soon forgets those that have left, which are the ones that matter here.
//! Clients invent their own names, so the memory of each writer is reserved from its tenant's pool.
//! The timing of a topic as a whole does not depend on that.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use client::health::{SILENCE_REPORTED_MS_MAX, is_steady};
use engine::machine::{Instant, SmallMap};
use engine::metadata::{Image, Topic};
use platform::SharedMutex;
use protocol::extension::{ClientName, TopicWrites, Writer};
use protocol::ids::TopicId;

use super::clients::{Activity, OTHERS};
use super::event_timing::{PERIOD, TimingMeter};
use super::{audit_writer, tracking_budget};
use crate::scheduling::Reservation;
use crate::telemetry::choices::MemoryCategory;

/// The memory of a writer, with the name that it may keep alive.
const WRITER_BYTES: usize = 512;
/// The time for which a writer that is not steady is remembered.
const KEPT_FOR: Duration = Duration::from_secs(600);
/// The maximum number of topics in one refresh. The next one continues with the rest.
const REFRESHED_MAX: usize = 1_000;

/// The writers of the topics that this broker leads, or has led.
#[derive(Debug, Default)]
pub(crate) struct Writers {
    topics: SharedMutex<BTreeMap<TopicId, TopicWriters>>,
    /// The topic after which the next refresh begins.
    cursor: SharedMutex<Option<TopicId>>,
}

/// The writes to one topic.
#[derive(Clone, Debug)]
struct TopicWriters {
    all: TimingMeter,
    writers: SmallMap<Arc<ClientName>, (TimingMeter, Arc<Reservation>)>,
    /// The last time at which a writer was not tracked for lack of memory.
    untracked_writer_at: Option<Instant>,
    /// The sum of its leader epochs at the last refresh.
    epochs: Option<i64>,
    /// The last time at which a leader was new or missing.
    leader_changed_at: Instant,
}

impl Writers {
    /// Records a write. One call in each second is enough.
    pub(crate) fn record(&self, topic: TopicId, activity: &Activity, now: Instant) {
        let client = &activity.name;
        if is_broker(client) {
            return;
        }
        let memory_pool = activity.memory_pool();
        let mut topics = self.topics.lock();
        let entry = topics.entry(topic).or_insert_with(|| TopicWriters::new(now));
        entry.all.record(now, PERIOD);
        if let Some((writer, _)) = entry.writers.get_mut(client) {
            writer.record(now, PERIOD);
        } else if client.client_id != OTHERS && tracking_budget::covers(memory_pool, WRITER_BYTES) {
            let reservation = Arc::new(memory_pool.reserve(MemoryCategory::Activity, WRITER_BYTES));
            entry.writers.insert(Arc::clone(client), (TimingMeter::new(now), reservation));
        } else {
            entry.untracked_writer_at = Some(now);
        }
    }

    /// Records the changes of leaders, and forgets deleted topics and old writers.
    pub(crate) fn refresh(&self, image: &Image, now: Instant) {
        let mut cursor = self.cursor.lock();
        let mut topics = self.topics.lock();
        let rest = (cursor.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let ids = Vec::from_iter(topics.range(rest).map(|(id, _)| *id).take(REFRESHED_MAX));
        *cursor = ids.get(REFRESHED_MAX - 1).copied();
        for id in ids {
            match image.topics().by_id(id).zip(topics.get_mut(&id)) {
                Some((topic, entry)) => entry.refresh(topic, now),
                None => drop(topics.remove(&id)),
            }
        }
    }

    /// Describes the writes to one topic, if it has any.
    pub(crate) fn of(&self, topic: &Topic, now: Instant) -> Option<TopicWrites> {
        let mut entry = self.topics.lock().get(&topic.id)?.clone();
        entry.refresh(topic, now);
        Some(entry.describe(topic, now))
    }

    /// Describes the writes to each topic.
    pub(crate) fn list(&self, image: &Image, now: Instant) -> Vec<TopicWrites> {
        // Producers wait for the lock, so the names are copied without it.
        let topics = self.topics.lock().clone();
        let describe = |(id, mut entry): (TopicId, TopicWriters)| {
            let topic = image.topics().by_id(id)?;
            entry.refresh(topic, now);
            Some(entry.describe(topic, now))
        };
        topics.into_iter().filter_map(describe).collect()
    }
}

/// Returns whether a broker writes for itself. Its audit log, dead letters and ZooKeeper log are
/// not pipelines.
pub(super) fn is_broker(ClientName { client_id: id, .. }: &ClientName) -> bool {
    [audit_writer::CLIENT_ID, protocol::zookeeper::CLIENT_ID].contains(&id.as_str())
        || (id.starts_with("broker-") && id.ends_with("-dead-letters"))
}

impl TopicWriters {
    fn new(now: Instant) -> Self {
        Self {
            all: TimingMeter::new(now),
            writers: SmallMap::default(),
            untracked_writer_at: None,
            epochs: None,
            leader_changed_at: now,
        }
    }

    fn refresh(&mut self, topic: &Topic, now: Instant) {
        let epochs =
            topic.partitions.iter().map(|partition| i64::from(partition.leader_epoch.get())).sum();
        let has_changed = self.epochs.replace(epochs).is_some_and(|before| before != epochs);
        if has_changed || topic.partitions.iter().any(|partition| partition.leader.is_none()) {
            self.leader_changed_at = now;
        }
        self.writers.retain(|_, (writer, _)| {
            let timing = writer.read(now);
            let kept_ms = if is_steady(&timing) {
                SILENCE_REPORTED_MS_MAX
            } else {
                KEPT_FOR.as_millis() as i64
            };
            timing.idle_ms < kept_ms
        });
    }

    fn describe(&self, topic: &Topic, now: Instant) -> TopicWrites {
        let writers = self.writers.iter().map(|(client, (writer, _))| Writer {
            client: ClientName::clone(client),
            timing: writer.read(now),
        });
        TopicWrites {
            topic: topic.name.to_string(),
            timing: self.all.read(now),
            since_leader_change_ms: now.since(self.leader_changed_at).as_millis() as i64,
            writers: writers.collect(),
            has_untracked_writers: self
                .untracked_writer_at
                .is_some_and(|at| now.since(at) < KEPT_FOR),
        }
    }
}
