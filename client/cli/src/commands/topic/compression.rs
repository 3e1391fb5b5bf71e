//! Advice on compression and batching, from a sample of the newest batches of the largest topics.
//! `sapwood doctor` and `sapwood topic usage` print it.
//!
//! The sample is read with the user's permissions, without a group, and only from the leaders'
//! disks. Errors are ignored, because nobody has asked for the advice.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use client::admin::{Admin, Isolation, LogDirPartition, OffsetAt};
use client::consumer::Peek;
use client::error::Error;
use client::untrusted::command_line;
use futures::future::join_all;
use protocol::ErrorCode;
use protocol::acl::Operation;
use protocol::batch::compression::{decompress, recompress};
use protocol::batch::{Compression, HEADER_LEN, RecordBatch};
use protocol::ids::{Offset, TopicName, TopicPartition};
use tokio::time::timeout;

use super::facts::TopicConfigs;
use crate::output::size;

/// The size of all replicas below which a topic is not worth any advice.
const TOPIC_BYTES_MIN: i64 = 4 << 20;
/// The number of the largest topics among which those that the user may read are chosen.
const CANDIDATES_MAX: usize = 100;
/// The number of topics that are sampled.
const TOPICS_MAX: usize = 5;
/// The time limit for all samples.
const TIME_MAX: Duration = Duration::from_secs(5);

/// The size at which a sample is complete. It also limits each fetch.
const SAMPLE_BYTES: usize = 256 << 10;
/// The number of batches at which a sample is complete.
const SAMPLE_BATCHES: usize = 256;
/// The offsets by which each fetch goes further back. They grow, because the size of a record is
/// not known in advance.
const STEPS: [i64; 4] = [1, 16, 256, 4096];
/// The bytes of one sample that are decompressed.
const DECOMPRESSED_BYTES_MAX: usize = 16 << 20;

/// The average size before compression below which batches are tiny.
const TINY_BATCH_BYTES: usize = 4 << 10;
/// The number of batches below which a sample says nothing about a producer's habits.
const TINY_BATCHES_MIN: usize = 16;
/// The `linger.ms` that is advised.
const LINGER_MS: u64 = 100;

/// A way to store or send a topic's records more cheaply. Its texts are phrases, without a capital
/// letter or a final period.
#[derive(Debug)]
pub(crate) struct CompressionAdvice {
    /// The setting's purpose and the topic, such as `compression of topic "logs"`.
    pub(crate) subject: String,
    pub(crate) detail: String,
    pub(crate) advice: String,
}

/// Returns the savings in the largest topics of these replicas, the largest topic first.
pub(crate) async fn savings(admin: &Admin, replicas: &[LogDirPartition]) -> Vec<CompressionAdvice> {
    let sampling = Box::pin(sample_all(admin, largest_partitions(replicas)));
    timeout(TIME_MAX, sampling).await.ok().and_then(Result::ok).unwrap_or_default()
}

/// Returns the largest partition of each of the largest topics.
fn largest_partitions(replicas: &[LogDirPartition]) -> Vec<TopicPartition> {
    let mut topics: BTreeMap<&TopicName, (i64, &LogDirPartition)> = BTreeMap::new();
    for replica in replicas {
        let (bytes, largest) = topics.entry(&replica.partition.topic).or_insert((0, replica));
        *bytes = bytes.saturating_add(replica.size_bytes);
        if replica.size_bytes > largest.size_bytes {
            *largest = replica;
        }
    }
    topics.retain(|topic, (bytes, _)| *bytes >= TOPIC_BYTES_MIN && !topic.is_internal());
    let mut topics = Vec::from_iter(topics.into_values());
    topics.sort_by_key(|(bytes, _)| Reverse(*bytes));
    topics.truncate(CANDIDATES_MAX);
    topics.into_iter().map(|(_, largest)| largest.partition.clone()).collect()
}

async fn sample_all(
    admin: &Admin,
    candidates: Vec<TopicPartition>,
) -> Result<Vec<CompressionAdvice>, Error> {
    if candidates.is_empty() {
        return Ok(Vec::new());
    }
    // A denied request would appear in the audit log, and in the health report.
    let names = Vec::from_iter(candidates.iter().map(|partition| partition.topic.clone()));
    let mut sampling = Vec::new();
    for (partition, operations) in candidates.iter().zip(admin.topic_operations(&names).await?) {
        if operations.allows(Operation::Read) && sampling.len() < TOPICS_MAX {
            sampling.push(of_topic(
                admin,
                partition,
                operations.allows(Operation::DescribeConfigs),
            ));
        }
    }
    let sampled = join_all(sampling).await;
    Ok(sampled.into_iter().filter_map(Result::ok).flatten().collect())
}

async fn of_topic(
    admin: &Admin,
    partition: &TopicPartition,
    may_see_settings: bool,
) -> Result<Vec<CompressionAdvice>, Error> {
    let topic = &partition.topic;
    let sample = Sample::of(&newest_batches(admin, partition).await?);
    let mut savings = Vec::new();
    if let Some(saving) = sample.compression(topic) {
        // The newest batches may be older than the setting.
        let is_set = may_see_settings && uses_zstd(admin, topic).await?;
        if !is_set {
            savings.push(saving);
        }
    }
    if let Some(saving) = sample.batching(topic) {
        savings.push(saving);
    }
    Ok(savings)
}

async fn uses_zstd(admin: &Admin, topic: &TopicName) -> Result<bool, Error> {
    let settings = TopicConfigs::of(admin, std::iter::once(topic)).await?;
    let codec = settings.configs(topic).iter().find(|entry| entry.name == "compression.type");
    Ok(codec.is_some_and(|entry| entry.value.as_deref() == Some("zstd")))
}

/// Reads backwards from the end of a partition. Returns the batches in the order of their offsets.
async fn newest_batches(
    admin: &Admin,
    partition: &TopicPartition,
) -> Result<Vec<RecordBatch>, Error> {
    let start = match offset(admin, partition, OffsetAt::LocalStart).await {
        // A broker that does not know this position has no object store.
        Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => {
            offset(admin, partition, OffsetAt::Start).await?
        }
        listed => listed?,
    };
    let end = offset(admin, partition, OffsetAt::End).await?;
    let (Some(start), Some(mut until)) = (start, end) else { return Ok(Vec::new()) };
    let mut newest_first = Vec::new();
    let mut bytes = 0;
    for step in STEPS {
        if until <= start || bytes >= SAMPLE_BYTES || newest_first.len() >= SAMPLE_BATCHES {
            break;
        }
        let from = Offset(until.get().saturating_sub(step)).max(start);
        let fetched =
            Peek::stored_batches(admin.cluster(), partition, from, SAMPLE_BYTES as i32).await?;
        for batch in fetched.into_iter().rev() {
            // A fetch continues into the batches that the sample already has.
            if batch.header().base_offset < until && newest_first.len() < SAMPLE_BATCHES {
                until = batch.header().base_offset;
                bytes += batch.size_in_bytes();
                newest_first.push(batch);
            }
        }
    }
    newest_first.reverse();
    Ok(newest_first)
}

async fn offset(
    admin: &Admin,
    partition: &TopicPartition,
    at: OffsetAt,
) -> Result<Option<Offset>, Error> {
    let wanted = BTreeMap::from([(partition.clone(), at)]);
    let mut listed = admin.list_offsets(&wanted, Isolation::ReadUncommitted).await?;
    Ok(listed.remove(partition).transpose()?.and_then(|listed| listed.offset))
}

/// The measurements of some batches. Sizes include the headers of the batches.
#[derive(Debug, Default)]
struct Sample {
    stored_bytes: usize,
    /// The size if the topic had `compression.type=zstd`.
    zstd_bytes: usize,
    /// The number of batches that producers have sent, which leaves out transaction markers.
    batches: usize,
    /// Their size before compression.
    uncompressed_bytes: usize,
    /// Their number if the producers had waited for [`LINGER_MS`].
    batches_with_linger: usize,
}

impl Sample {
    /// Measures batches, which are in the order of their offsets.
    fn of(batches: &[RecordBatch]) -> Self {
        let mut sample = Self::default();
        // The time at which each producer would have begun its current batch.
        let mut begun_at = BTreeMap::new();
        for batch in batches {
            let header = batch.header();
            if header.is_control() {
                sample.stored_bytes += batch.size_in_bytes();
                sample.zstd_bytes += batch.size_in_bytes();
                continue;
            }
            let limit = DECOMPRESSED_BYTES_MAX.saturating_sub(sample.uncompressed_bytes);
            let Some((uncompressed_bytes, zstd_bytes)) = sizes(batch, limit) else { break };
            sample.stored_bytes += batch.size_in_bytes();
            sample.zstd_bytes += zstd_bytes;
            sample.batches += 1;
            sample.uncompressed_bytes += uncompressed_bytes;

            let time = header.max_timestamp.get();
            let begun: Option<&i64> = begun_at.get(&header.producer_id);
            if begun.is_none_or(|begun| begun.abs_diff(time) >= LINGER_MS) {
                begun_at.insert(header.producer_id, time);
                sample.batches_with_linger += 1;
            }
        }
        sample
    }

    /// Advises zstd if it would halve the batches.
    fn compression(&self, topic: &TopicName) -> Option<CompressionAdvice> {
        if self.batches == 0 || self.stored_bytes < 2 * self.zstd_bytes {
            return None;
        }
        let ratio = self.stored_bytes as f64 / self.zstd_bytes as f64;
        let command = command_line("sapwood topic alter", topic, "-c compression.type=zstd");
        Some(CompressionAdvice {
            subject: format!("compression of topic \"{topic}\""),
            detail: format!("zstd would make its newest batches {ratio:.1} times smaller"),
            advice: format!(
                "if its clients support zstd (Kafka 2.1), `{command}` compresses new batches; the same setting in the producers saves their traffic too"
            ),
        })
    }

    /// Advises `linger.ms` if the batches are tiny, and follow each other closely enough that it
    /// would halve their number.
    fn batching(&self, topic: &TopicName) -> Option<CompressionAdvice> {
        if self.batches < TINY_BATCHES_MIN || self.batches < 2 * self.batches_with_linger {
            return None;
        }
        let average = self.uncompressed_bytes / self.batches;
        if average >= TINY_BATCH_BYTES {
            return None;
        }
        Some(CompressionAdvice {
            subject: format!("batching of topic \"{topic}\""),
            detail: format!(
                "its newest batches hold only {} on average, so they need many requests and compress poorly",
                size(average as u64)
            ),
            advice: format!(
                "set linger.ms={LINGER_MS} and compression.type=zstd in its producers, unless they wait for each record"
            ),
        })
    }
}

/// Returns the size of a batch without compression, and as a topic with zstd would store it.
/// Returns `None` if it is damaged, or decompresses to more than `limit` bytes.
fn sizes(batch: &RecordBatch, limit: usize) -> Option<(usize, usize)> {
    let codec = batch.header().compression();
    let records = decompress(codec, &batch.stored_records(), limit).ok()?;
    // Like a broker, compress each batch on its own, and keep one that already has the codec.
    let zstd_bytes = if codec == Compression::Zstd {
        batch.size_in_bytes()
    } else {
        let zstd = (Compression::Zstd, None);
        HEADER_LEN + recompress(Compression::None, &records, zstd, usize::MAX).ok()?.len()
    };
    Some((HEADER_LEN + records.len(), zstd_bytes))
}
