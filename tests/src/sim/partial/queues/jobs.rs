//! The jobs of a run, and their producer.

use std::time::Duration;

use anyhow::Result;
use bytes::Bytes;
use client::producer::{Compression, Producer, ProducerOptions, Record};
use futures::future::try_join_all;
use protocol::batch::Header;
use protocol::ids::TopicPartition;
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use tokio::time::sleep;

use super::Queue;
use super::plan::{BATCH_BYTES_MAX, DUE};

const PRODUCER: u32 = 2;
const BURSTS: usize = 16;
const LONG_DELAY: Duration = Duration::from_hours(23);
/// The header with the number of a job.
const NUMBER: &str = "job";

#[derive(Clone, Debug)]
pub(super) struct Job {
    pub(super) topic_partition: TopicPartition,
    pub(super) key: Option<Bytes>,
    pub(super) value: Bytes,
    pub(super) kind: Kind,
    pub(super) length: Duration,
    pub(super) delay: Option<Duration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Each delivery draws its acknowledgement.
    Ordinary,
    /// It is always accepted.
    AlwaysAccepted,
    /// It is always released.
    Poison,
    /// It fits into its topic only compressed, and is always rejected.
    Oversized,
}

impl Job {
    pub(super) fn always_accepted(topic_partition: &TopicPartition, value: Bytes) -> Self {
        let topic_partition = topic_partition.clone();
        let length = Duration::ZERO;
        Self { topic_partition, key: None, value, kind: Kind::AlwaysAccepted, length, delay: None }
    }

    fn draw(rng: &mut SmallRng, topic_partition: &TopicPartition, has_delays: bool) -> Self {
        let (kind, repeats) = match rng.random_range(0..40) {
            0 => (Kind::Poison, 1),
            1 => (Kind::Oversized, BATCH_BYTES_MAX / 6),
            _ => (Kind::Ordinary, rng.random_range(1..20)),
        };
        let length_ms = match rng.random_range(0..30) {
            0 => 3_000..6_000,
            1..4 => 200..1_000,
            _ => 0..50,
        };
        let is_delayed = has_delays && rng.random_ratio(1, 8);
        Self {
            topic_partition: topic_partition.clone(),
            key: rng.random_ratio(7, 8).then(|| format!("key {}", rng.random_range(0..6)).into()),
            value: rng.random::<u64>().to_be_bytes().repeat(repeats).into(),
            kind,
            length: Duration::from_millis(rng.random_range(length_ms)),
            delay: is_delayed.then(|| Duration::from_millis(rng.random_range(0..5_000))),
        }
    }
}

/// Returns the number of the job that a record or its dead letter has.
pub(super) fn number_in(headers: &[Header]) -> Option<usize> {
    let value = headers.iter().find(|header| header.key == NUMBER)?.value.as_ref()?;
    std::str::from_utf8(value).ok()?.parse().ok()
}

/// Writes bursts of jobs. A burst is one batch, or is spread over the partitions.
pub(super) async fn write_all(queue: &Queue) -> Result<()> {
    let mut rng = queue.rng(PRODUCER);
    let partitions = queue.plan.partitions();
    let compression = *Compression::ALL[1..].choose(&mut rng).expect("not empty");
    let producer = producer(queue, compression)?;
    if queue.plan.has_delays {
        let job =
            Job { delay: Some(LONG_DELAY), ..Job::always_accepted(&partitions[0], Bytes::new()) };
        write(queue, &producer, vec![job]).await?;
    }
    for _ in 0..BURSTS {
        sleep(Duration::from_millis(rng.random_range(0..3_000))).await;
        let spread = if rng.random() { 1 } else { partitions.len() };
        let targets: Vec<_> = partitions.sample(&mut rng, spread).collect();
        let count = if rng.random_ratio(1, 3) { 20 } else { rng.random_range(1..5) };
        let draw = |topic_partition: &&TopicPartition| {
            Job::draw(&mut rng, topic_partition, queue.plan.has_delays)
        };
        write(queue, &producer, targets.iter().cycle().take(count).map(draw).collect()).await?;
    }
    Ok(())
}

pub(super) fn producer(queue: &Queue, compression: Compression) -> Result<Producer> {
    let options = ProducerOptions { compression, ..ProducerOptions::default() };
    Ok(Producer::new(queue.world.cluster(PRODUCER), options)?)
}

pub(super) async fn write(queue: &Queue, producer: &Producer, jobs: Vec<Job>) -> Result<()> {
    let mut writes = Vec::new();
    for job in jobs {
        let number = queue.model().next_number();
        let record = record_of(queue, number, &job);
        queue.model().add(job, record.headers.clone());
        let sent = producer.send(record).await?;
        writes.push(async move { sent.await.map(|_| queue.model().confirm_write(number)) });
    }
    try_join_all(writes).await?;
    Ok(())
}

fn record_of(queue: &Queue, number: usize, job: &Job) -> Record {
    let record = Record::new(job.topic_partition.topic.clone(), job.value.clone())
        .partition(job.topic_partition.partition);
    let record = Record { key: job.key.clone(), ..record }.header(NUMBER, number.to_string());
    let Some(delay) = job.delay else { return record };
    let due =
        queue.world.wall_time().get() + i64::try_from(delay.as_millis()).expect("fits an i64");
    record.header(DUE, due.to_string())
}
