//! The clients of a cluster. They record in its model what they are told, start over after any
//! error, and run until they are aborted.

use std::time::Duration;

use client::Cluster;
use client::admin::Admin;
use client::consumer::{Consumer, ConsumerOptions, GroupMetadata, Record as Consumed};
use client::offsets::{Committed, CommittedOffset, Isolation};
use client::producer::{Compression, Producer, ProducerOptions, Record};
use futures::future::{join_all, try_join_all};
use protocol::ids::TopicPartition;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::time::{Instant, sleep, timeout};

use super::model::{
    Ack, CONVERTERS, COPIERS, COPIES, Commit, EVENTS, Entry, INVOICES, ORDERS, PARTITIONS, SCRATCH,
    SharedModel, TABLE, partition,
};
use crate::sim::history::RecordId;
use crate::sim::topics::{partitions_of, topic};
use crate::sim::world::World;

/// The time after which a client gives up on a step.
const TIMEOUT: Duration = Duration::from_secs(8);
/// The longest wait of a poll, and the pause after an error.
const PAUSE: Duration = Duration::from_millis(500);

const RECORD_BYTES: usize = 100;
/// The size of a value in the table. Its remote segments are due only by their size.
const VALUE_BYTES: usize = 2_000;
/// The number of keys in the table. Most values are in a remote segment before their tombstones are
/// written.
const KEYS: u32 = 60;

pub(super) struct Client {
    world: World,
    id: u32,
    model: SharedModel,
    rng: SmallRng,
}

impl Client {
    pub(super) fn new(world: World, id: u32, model: SharedModel) -> Self {
        let rng = SmallRng::seed_from_u64(world.seed_of(u64::from(id) + 2_000));
        Self { world, id, model, rng }
    }

    /// Writes with an idempotent producer, and pauses for up to `pause_ms` after each record.
    pub(super) async fn write(mut self, name: &'static str, pause_ms: u64) {
        loop {
            let producer = self.producer(None);
            while self.write_one(&producer, name).await.is_some() {
                self.pause(pause_ms).await;
            }
            sleep(PAUSE).await;
        }
    }

    async fn write_one(&self, producer: &Producer, name: &'static str) -> Option<()> {
        let record_id = self.model.lock().next_record_id();
        let ack = send(producer, partition(name, 0), record_id).await?;
        if name != SCRATCH {
            self.model.lock().acks.push((Instant::now(), ack));
        }
        self.count_write(name);
        Some(())
    }

    /// Writes values and tombstones to the table, one at a time.
    pub(super) async fn update(mut self) {
        loop {
            let producer = self.producer(None);
            while self.update_one(&producer).await.is_some() {
                self.pause(200).await;
            }
            sleep(PAUSE).await;
        }
    }

    async fn update_one(&mut self, producer: &Producer) -> Option<()> {
        let record_id = self.rng.random_ratio(3, 4).then(|| self.model.lock().next_record_id());
        let mut record = Record::tombstone(topic(TABLE));
        record.key = Some(self.rng.random_range(0..KEYS).to_string().into());
        record.value = record_id.map(|record_id| record_id.to_value(VALUE_BYTES).into());
        let key = record.key.clone();
        self.model.lock().changes.push((None, Entry { key: key.clone(), record_id }));
        if attempt(producer.write(record)).await.is_none() {
            self.model.lock().indeterminate.insert(key);
            return None;
        }
        self.model.lock().changes.last_mut()?.0 = Some(Instant::now());
        self.count_write(TABLE);
        Some(())
    }

    /// Writes orders in transactions. Some are long, and some abort.
    pub(super) async fn transact(mut self) {
        loop {
            let producer = self.producer(Some(format!("orders-{}", self.id)));
            if attempt(producer.init_transactions()).await.is_some() {
                while self.run_transaction(&producer).await.is_some() {
                    self.pause(500).await;
                }
            }
            sleep(PAUSE).await;
        }
    }

    async fn run_transaction(&mut self, producer: &Producer) -> Option<()> {
        producer.begin_transaction().ok()?;
        let writer = self.model.lock().next_record_id().writer;
        let mut index = self.rng.random_range(0..PARTITIONS);
        let mut acks = Vec::new();
        for number in 0..self.rng.random_range(2..=3) {
            index = (index + 1) % PARTITIONS;
            acks.push(send(producer, partition(ORDERS, index), RecordId { writer, number }).await?);
            if self.rng.random_ratio(1, 40) {
                self.pause(3_000).await;
            }
        }
        if self.rng.random_ratio(1, 4) {
            return attempt(producer.abort_transaction()).await;
        }
        self.model.lock().sizes.insert(writer, acks.len());
        self.commit(producer, ORDERS).await?;
        self.model.lock().acks.extend(acks.into_iter().map(|ack| (Instant::now(), ack)));
        Some(())
    }

    /// Converts orders to invoices, and commits their offsets in the same transaction.
    pub(super) async fn convert(mut self) {
        let mut done = Committed::new();
        loop {
            self.convert_until_error(&mut done).await;
            sleep(PAUSE).await;
        }
    }

    async fn convert_until_error(&mut self, done: &mut Committed) -> Option<()> {
        let producer = self.producer(Some(CONVERTERS.into()));
        attempt(producer.init_transactions()).await?;
        let mut consumer = self.resume(CONVERTERS, (ORDERS, PARTITIONS), done).await?;
        let group = CONVERTERS.into();
        let member = String::new();
        let group = GroupMetadata { group, generation: -1, member, instance: None };
        loop {
            let records = receive(&mut consumer).await?;
            producer.begin_transaction().ok()?;
            let ends = forward(&producer, &records, INVOICES).await?;
            attempt(producer.send_offsets_to_transaction(&ends, &group)).await?;
            self.commit(&producer, INVOICES).await?;
            self.record_commit(CONVERTERS, &ends);
            done.extend(ends);
            self.pause(300).await;
        }
    }

    /// Copies events without transactions, and commits their offsets afterwards.
    pub(super) async fn copy(mut self) {
        let mut done = Committed::new();
        loop {
            self.copy_until_error(&mut done).await;
            sleep(PAUSE).await;
        }
    }

    async fn copy_until_error(&mut self, done: &mut Committed) -> Option<()> {
        let producer = self.producer(None);
        let admin = Admin::new(self.world.cluster(self.id));
        let mut consumer = self.resume(COPIERS[0], (EVENTS, 1), done).await?;
        loop {
            let records = receive(&mut consumer).await?;
            let ends = forward(&producer, &records, COPIES).await?;
            done.extend(ends.clone());
            attempt(try_join_all(COPIERS.map(|group| admin.commit_offsets(group, &ends)))).await?;
            for group in COPIERS {
                self.record_commit(group, &ends);
            }
            self.count_write(COPIES);
            self.pause(200).await;
        }
    }

    /// Returns a consumer at the offsets of a group. A deposed coordinator may return older ones
    /// than those that are `done`.
    async fn resume(
        &self,
        group: &str,
        (name, count): (&str, i32),
        done: &Committed,
    ) -> Option<Consumer> {
        let admin = Admin::new(self.world.cluster(self.id));
        let committed = attempt(admin.committed_offsets(group)).await?;
        let mut consumer = consumer(self.world.cluster(self.id));
        consumer.assign(partitions_of(name, count));
        for partition in partitions_of(name, count) {
            let known = [committed.get(&partition).and_then(Option::as_ref), done.get(&partition)];
            let next = known.into_iter().flatten().map(|it| it.offset).max();
            consumer.seek(&partition, next.unwrap_or_default());
        }
        Some(consumer)
    }

    async fn commit(&self, producer: &Producer, name: &'static str) -> Option<()> {
        while self.model.lock().are_commits_paused {
            sleep(PAUSE).await;
        }
        attempt(producer.commit_transaction()).await?;
        self.count_write(name);
        Some(())
    }

    fn record_commit(&self, group: &'static str, ends: &Committed) {
        let commits = ends.iter().map(|(partition, it)| Commit {
            group,
            partition: partition.clone(),
            offset: it.offset,
        });
        self.model.lock().commits.extend(commits.map(|commit| (Instant::now(), commit)));
    }

    fn count_write(&self, name: &'static str) {
        *self.model.lock().writes.entry(name).or_default() += 1;
    }

    fn producer(&self, transactional_id: Option<String>) -> Producer {
        producer(self.world.cluster(self.id), transactional_id)
    }

    async fn pause(&mut self, max_ms: u64) {
        sleep(Duration::from_millis(self.rng.random_range(1..max_ms))).await;
    }
}

pub(super) fn producer(cluster: Cluster, transactional_id: Option<String>) -> Producer {
    let options = ProducerOptions {
        transactional_id,
        transaction_timeout: 2 * TIMEOUT,
        delivery_timeout: TIMEOUT,
        compression: Compression::None,
        create_topics: false,
        ..ProducerOptions::default()
    };
    Producer::new(cluster, options).expect("the options are valid")
}

pub(super) fn consumer(cluster: Cluster) -> Consumer {
    let options = ConsumerOptions {
        isolation: Isolation::ReadCommitted,
        reset: None,
        auto_commit: None,
        ..ConsumerOptions::default()
    };
    Consumer::new(cluster, options)
}

pub(super) async fn send(
    producer: &Producer,
    topic_partition: TopicPartition,
    record_id: RecordId,
) -> Option<Ack> {
    let record = Record::new(topic_partition.topic.clone(), record_id.to_value(RECORD_BYTES))
        .partition(topic_partition.partition);
    let offset = attempt(producer.write(record)).await?.offset?;
    Some(Ack { partition: topic_partition, offset, record_id })
}

/// Polls until there are records.
async fn receive(consumer: &mut Consumer) -> Option<Vec<Consumed>> {
    loop {
        let records = consumer.poll(PAUSE).await.ok()?;
        if !records.is_empty() {
            return Some(records);
        }
    }
}

/// Writes records to the same partitions of another topic. Returns the offsets to commit.
async fn forward(producer: &Producer, records: &[Consumed], to: &str) -> Option<Committed> {
    let mut writes = Vec::new();
    let mut ends = Committed::new();
    for record in records {
        let copy = Record::new(topic(to), record.value.clone().unwrap_or_default());
        writes.push(attempt(producer.write(copy.partition(record.partition.partition))));
        ends.insert(record.partition.clone(), CommittedOffset::at(record.offset.next()));
    }
    join_all(writes).await.iter().all(Option::is_some).then_some(ends)
}

/// Returns the result of a step, unless it fails or takes too long.
pub(super) fn attempt<T, E>(
    step: impl Future<Output = Result<T, E>>,
) -> impl Future<Output = Option<T>> {
    let limited = timeout(TIMEOUT, Box::pin(step));
    async move { limited.await.ok()?.ok() }
}
