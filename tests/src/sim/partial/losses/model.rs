//! The model: topics whose owners have chosen different limits, and the invariant that every lost
//! record has such a reason.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::admin::NewTopic;
use client::producer::{Producer, ProducerOptions, Record};
use engine::partition::Offsets;
use futures::future::join_all;
use protocol::ids::{Offset, PartitionIndex, TopicId};
use tokio::time::{Instant, sleep, timeout};

use crate::sim::partial::harness::Harness;
use crate::sim::topics::topic;

pub(super) const RECORD_BYTES: usize = 8_000;
/// The number of records that fill a limit by size.
pub(super) const RECORDS_MAX: i64 = 3;

/// The circumstances in which a record has disappeared.
#[derive(Debug)]
struct Loss {
    /// Its true age, in seconds.
    age: u64,
    /// The number of later records.
    later: i64,
    is_under_disk_pressure: bool,
}

/// A topic, its settings, and the losses that they allow.
type TopicPolicy = (&'static str, &'static [(&'static str, &'static str)], fn(&Loss) -> bool);

const POLICIES: [TopicPolicy; 7] = [
    ("forever", &[("retention.ms", "-1")], |_| false),
    ("protected", &[("deletion.protection", "true")], |_| false),
    ("week", &[("retention.ms", "604800000")], |_| false),
    ("brief", &[("retention.ms", "20000")], |loss| loss.age >= 20),
    ("capped", &[("retention.bytes", "24000")], |loss| loss.later >= RECORDS_MAX),
    ("budget", &[("retention.topic.bytes", "24000"), ("retention.min.ms", "15000")], |loss| {
        loss.age >= 15 && (loss.later >= RECORDS_MAX || loss.is_under_disk_pressure)
    }),
    ("elastic", &[("retention.min.ms", "5000")], |loss| {
        loss.age >= 5 && loss.is_under_disk_pressure
    }),
];

pub(super) struct Model {
    producer: Producer,
    /// The time at which each remaining record was sent.
    sent: BTreeMap<&'static str, BTreeMap<Offset, Instant>>,
    /// True once so many disks have been under pressure that a deletion was needed, and could help.
    pub(super) is_under_disk_pressure: bool,
    /// The deleted topics that nothing may purge.
    pub(super) in_trash: Vec<TopicId>,
}

impl Model {
    pub(super) async fn open(harness: &Harness) -> Result<Self> {
        for (name, settings, _) in POLICIES {
            let new = NewTopic::new(name).config("segment.ms", "3000");
            let new = settings.iter().fold(new, |new, (key, value)| new.config(*key, *value));
            harness.create(new, &harness.world.shape.brokers()).await?;
        }
        let delivery_timeout = Duration::from_secs(2);
        let options = ProducerOptions {
            delivery_timeout,
            create_topics: false,
            ..ProducerOptions::default()
        };
        let producer = harness.producer(options)?;
        Ok(Self {
            producer,
            sent: BTreeMap::new(),
            is_under_disk_pressure: false,
            in_trash: Vec::new(),
        })
    }

    /// Tries to write a record to each topic. Returns whether all have accepted it.
    pub(super) async fn write(&mut self) -> bool {
        let at = Instant::now();
        let mut are_accepted = true;
        let write = |(name, ..): TopicPolicy| {
            let record = Record::new(topic(name), vec![0; RECORD_BYTES]);
            timeout(Duration::from_secs(3), self.producer.write(record))
        };
        for ((name, ..), written) in POLICIES.into_iter().zip(join_all(POLICIES.map(write)).await) {
            let offset = written.ok().and_then(|delivered| delivered.ok()?.offset);
            self.sent.entry(name).or_default().extend(offset.map(|offset| (offset, at)));
            are_accepted &= offset.is_some();
        }
        are_accepted
    }

    /// Lets some seconds pass, and checks the invariant after each.
    pub(super) async fn watch(&mut self, harness: &Harness, seconds: u64) -> Result<()> {
        for _ in 0..seconds {
            sleep(Duration::from_secs(1)).await;
            self.check(harness)?;
        }
        Ok(())
    }

    /// Checks that each record that any replica has deleted has a reason that its topic's owner
    /// chose.
    pub(super) fn check(&mut self, harness: &Harness) -> Result<()> {
        for (name, _, allows) in POLICIES {
            let Some(Offsets { start, end, .. }) = offsets(harness, name) else { continue };
            let sent = self.sent.entry(name).or_default();
            let kept = sent.split_off(&start);
            for (offset, at) in std::mem::replace(sent, kept) {
                let age = at.elapsed().as_secs();
                let later = end.get() - offset.get() - 1;
                let loss = Loss { age, later, is_under_disk_pressure: self.is_under_disk_pressure };
                ensure!(
                    allows(&loss),
                    "{name} has lost the record at {offset} without a reason: {loss:?}"
                );
            }
        }
        let image = harness.world.metadata.image();
        let purged = self.in_trash.iter().find(|id| image.trash().get(**id).is_none());
        ensure!(purged.is_none(), "the deleted topic {purged:?} was purged without a reason");
        Ok(())
    }

    /// Creates a topic with some records, and deletes it. It must stay in the trash.
    pub(super) async fn put_in_trash(&mut self, harness: &mut Harness, name: &str) -> Result<()> {
        let topic_partition =
            harness.create(NewTopic::new(name), &harness.world.shape.brokers()).await?;
        harness.write(&topic_partition, (5, RECORD_BYTES), Duration::from_secs(60)).await?;
        self.in_trash.push(delete(harness, name).await?);
        Ok(())
    }
}

/// Returns the highest log start and the highest log end among the running replicas of a topic.
pub(super) fn offsets(harness: &Harness, name: &str) -> Option<Offsets> {
    let running = harness.fleet.processes.iter().filter(|process| process.runs());
    let all = running.filter_map(|process| {
        let topics = process.broker().registry().topics();
        Some(topics.by_name(name)?.partition(PartitionIndex(0))?.lock().ok()?.offsets())
    });
    all.reduce(|one, other| Offsets {
        start: one.start.max(other.start),
        end: one.end.max(other.end),
        ..one
    })
}

/// Returns the number of records that a topic has left.
pub(super) fn count(harness: &Harness, name: &str) -> Result<i64> {
    let Offsets { start, end, .. } = offsets(harness, name).context("no replica runs")?;
    Ok(end.get() - start.get())
}

/// Deletes a topic, and returns its id.
pub(super) async fn delete(harness: &Harness, name: &str) -> Result<TopicId> {
    let id = harness.world.metadata.image().topic(name).context("no such topic")?.id;
    harness.admin().delete_topics(&[topic(name)]).await?.into_iter().try_for_each(|(_, it)| it)?;
    Ok(id)
}
