//! The plan of a run: its topics, and the settings of its group.

use std::time::Duration;

use anyhow::Result;
use client::admin::{Admin, ConfigChange, NewTopic, Resource};
use protocol::ids::{TopicName, TopicPartition};
use rand::RngExt;
use rand::rngs::SmallRng;

use crate::sim::topics::{partitions_of, topic};

pub(super) const GROUP: &str = "workers";
const TOPICS: [&str; 2] = ["jobs", "chores"];
pub(super) const DEAD_LETTERS: &str = "dlq.jobs";
/// The header with the time at which a job is due.
pub(super) const DUE: &str = "due";

/// The keys that name the dead letter topic, and that let it accept dead letters.
pub(super) const DEAD_LETTER_TOPIC_KEY: &str = "errors.deadletterqueue.topic.name";
pub(super) const DEAD_LETTER_ENABLE_KEY: &str = "errors.deadletterqueue.group.enable";

pub(super) const LOCK: Duration = Duration::from_secs(10);
pub(super) const DELIVERIES_MAX: i16 = 4;
/// The `max.message.bytes` of all topics.
pub(super) const BATCH_BYTES_MAX: usize = 64 << 10;

#[derive(Clone, Copy, Debug)]
pub(super) struct Plan {
    pub(super) brokers: usize,
    topics: usize,
    /// The number of partitions of each topic.
    partitions: i32,
    pub(super) workers: u32,
    /// The first backoff. It doubles once.
    backoff: Duration,
    pub(super) has_key_order: bool,
    /// True if jobs have delivery times. One of them is due tomorrow.
    pub(super) has_delays: bool,
    pub(super) has_dead_letters: bool,
    /// True if workers end, and let locks expire.
    pub(super) has_failures: bool,
}

impl Plan {
    pub(super) fn draw(rng: &mut SmallRng, case: usize) -> Self {
        let topics = if rng.random_ratio(1, 4) { 2 } else { 1 };
        Self {
            brokers: if case < 2 { 1 } else { 3 },
            topics,
            partitions: rng.random_range(1..=if topics == 1 { 12 } else { 6 }),
            workers: rng.random_range(2..=8),
            backoff: Duration::from_millis([0, 300, 2_000][rng.random_range(0..3)]),
            has_key_order: rng.random(),
            has_delays: case.is_multiple_of(2),
            has_dead_letters: rng.random_ratio(3, 4),
            has_failures: rng.random_ratio(3, 4),
        }
    }

    pub(super) fn topics(&self) -> impl Iterator<Item = TopicName> + use<> {
        TOPICS.into_iter().take(self.topics).map(topic)
    }

    pub(super) fn partitions(&self) -> Vec<TopicPartition> {
        self.topics().flat_map(|name| partitions_of(&name, self.partitions)).collect()
    }

    /// Returns the backoff after this number of deliveries.
    pub(super) fn backoff(&self, count: i16) -> Duration {
        self.backoff * u32::from(count.min(2).unsigned_abs())
    }

    /// Creates the topics, and configures the group.
    pub(super) async fn create(&self, admin: &Admin) -> Result<()> {
        let jobs =
            self.topics().map(|name| NewTopic::new(name.to_string()).partitions(self.partitions));
        let dead_letters =
            NewTopic::new(DEAD_LETTERS).partitions(1).config(DEAD_LETTER_ENABLE_KEY, "true");
        let limited = |new: NewTopic| new.config("max.message.bytes", BATCH_BYTES_MAX.to_string());
        let topics: Vec<_> = jobs.chain([dead_letters]).map(limited).collect();
        for (_, created) in admin.create_topics(&topics, false).await? {
            created?;
        }
        let mut settings = vec![
            ("share.auto.offset.reset", "earliest".to_owned()),
            ("share.record.lock.duration.ms", LOCK.as_millis().to_string()),
            ("share.delivery.count.limit", DELIVERIES_MAX.to_string()),
            ("share.key.order", self.has_key_order.to_string()),
            ("share.redelivery.backoff.ms", self.backoff(1).as_millis().to_string()),
            ("share.redelivery.backoff.max.ms", self.backoff(2).as_millis().to_string()),
            ("errors.deadletterqueue.copy.record.enable", "true".to_owned()),
        ];
        if self.has_delays {
            settings.push(("share.delivery.time.header", DUE.to_owned()));
        }
        if self.has_dead_letters {
            settings.push((DEAD_LETTER_TOPIC_KEY, DEAD_LETTERS.to_owned()));
        }
        let set = |(key, value): (&str, _)| (key.to_owned(), ConfigChange::Set(value));
        let changes: Vec<_> = settings.into_iter().map(set).collect();
        Ok(admin.alter_configs(&Resource::Group(GROUP.into()), &changes, false).await?)
    }
}
