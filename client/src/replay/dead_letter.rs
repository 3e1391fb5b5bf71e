//! A dead letter: a job, and the headers in which the broker has recorded its origin.

use std::str::FromStr;

use bytes::Bytes;
use protocol::batch::Header;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName, TopicPartition};

use crate::consumer;
use crate::producer::Record;

const PREFIX: &str = "__dlq.errors.";
/// The time by which a producer's clock may be ahead of the broker's.
const SKEW_MS: i64 = 60_000;

/// A dead letter.
#[derive(Debug)]
pub(super) struct DeadLetterRecord {
    pub(super) group: String,
    /// The partition of the original record.
    pub(super) origin: TopicPartition,
    /// The offset of the original record.
    pub(super) offset: Offset,
    /// The id of its topic, and the leader epoch when the dead letter was written. Kafka's dead
    /// letters lack them, as do those with content.
    identity: Option<(TopicId, LeaderEpoch)>,
    /// The dead letter without the broker's headers.
    pub(super) record: consumer::Record,
}

/// The rule for the partition of a replayed job. A job without a key always returns to its
/// partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Partitioning {
    /// The recorded partition if a well-known partitioner maps the key to it, and otherwise
    /// [`Partitioning::Murmur2`].
    #[default]
    Auto,
    /// The partition that the job was in.
    Recorded,
    /// The default of Java's client and of this one.
    Murmur2,
    /// The default of librdkafka.
    Crc32,
}

impl DeadLetterRecord {
    /// Returns `None` for any other record. The broker's headers follow those of the job, so only
    /// the last one of each name counts.
    pub(super) fn parse(mut record: consumer::Record) -> Option<Self> {
        let headers = &mut record.headers;
        let topic = TopicName::new(&take::<String>(headers, "topic")?).ok()?;
        let partition = PartitionIndex(take(headers, "partition")?);
        let offset = Offset(take(headers, "offset")?);
        let group = take(headers, "group")?;
        take::<String>(headers, "delivery.count");
        take::<String>(headers, "message");
        let identity = if record.key.is_none() && record.value.is_none() {
            take(headers, "topic.id").zip(take(headers, "leader.epoch").map(LeaderEpoch))
        } else {
            None
        };
        Some(Self { group, origin: TopicPartition { topic, partition }, offset, identity, record })
    }

    /// Returns whether the record at the dead letter's offset is its job. A topic reuses offsets if
    /// it is recreated, or has lost records.
    pub(super) fn refers_to(&self, record: &consumer::Record, topic: TopicId) -> bool {
        match self.identity {
            Some((id, epoch)) => id == topic && record.leader_epoch <= epoch,
            None => record.timestamp.get() <= self.record.timestamp.get().saturating_add(SKEW_MS),
        }
    }

    /// Returns whether the broker has copied the job into the dead letter.
    pub(super) fn has_content(&self) -> bool {
        let consumer::Record { key, value, headers, .. } = &self.record;
        key.is_some()
            || value.is_some()
            || headers.iter().any(|header| !header.key.starts_with(PREFIX.as_bytes()))
    }

    /// Returns the record to write to a topic with `count` partitions. It is a copy, so that it
    /// does not keep a whole batch in memory.
    pub(super) fn into_job(self, partitioning: Partitioning, count: usize) -> Record {
        let copy = |bytes: &Bytes| Bytes::copy_from_slice(bytes);
        let header = |header: &Header| Header {
            key: copy(&header.key),
            value: header.value.as_ref().map(copy),
        };
        let consumer::Record { key, value, headers, .. } = &self.record;
        Record {
            partition: partitioning.choose(key.as_deref(), self.origin.partition, count),
            topic: self.origin.topic,
            timestamp: None,
            key: key.as_ref().map(copy),
            value: value.as_ref().map(copy),
            headers: headers.iter().map(header).collect(),
        }
    }
}

impl Partitioning {
    /// Returns `None` to leave the choice to the producer, which uses murmur2. `recorded` is below
    /// `count`.
    fn choose(
        self,
        key: Option<&[u8]>,
        recorded: PartitionIndex,
        count: usize,
    ) -> Option<PartitionIndex> {
        let Some(key) = key else { return Some(recorded) };
        let by_crc32 = PartitionIndex((crc32fast::hash(key) as usize % count) as i32);
        match self {
            Self::Auto => (by_crc32 == recorded).then_some(recorded),
            Self::Recorded => Some(recorded),
            Self::Murmur2 => None,
            Self::Crc32 => Some(by_crc32),
        }
    }
}

/// Removes the last header with this name, and parses its value.
fn take<T: FromStr>(headers: &mut Vec<Header>, name: &str) -> Option<T> {
    let is_named =
        |header: &Header| header.key.strip_prefix(PREFIX.as_bytes()) == Some(name.as_bytes());
    let header = headers.remove(headers.iter().rposition(is_named)?);
    std::str::from_utf8(&header.value?).ok()?.parse().ok()
}
