//! A single fetch from one partition, for tools that jump around in a log and need neither a
//! position nor a group.

use std::time::Duration;

use protocol::batch::{BatchHeader, RecordBatch, batches};
use protocol::ids::{Offset, ProducerId, TopicPartition};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{ApiKey, BrokerId, FetchRequest};
use protocol::{ErrorCode, Isolation};

use super::completed_fetch::{Aborted, CompletedFetch};
use super::fetch::BY_NAME_MAX;
use super::record::Record;
use crate::boxed;
use crate::cluster::{Cluster, ConnectionType};
use crate::error::Error;
use crate::wire::by_topic;

/// The time for which a broker may hold a fetch that has no records.
const WAIT: Duration = Duration::from_millis(250);

/// The committed records that one fetch returned, decoded as they are read. A batch that cannot be
/// decoded yields one error, and the iteration continues with the next batch.
#[derive(Debug)]
pub struct Peek {
    fetched: CompletedFetch,
    bytes: usize,
    end: Offset,
    high_watermark: Offset,
    throttle: Duration,
}

impl Peek {
    /// The maximum size of a batch after decompression.
    pub const DECOMPRESSED_BYTES_MAX: usize = 16 << 20;
    /// The maximum number of headers that are returned with a record. Each takes 64 bytes, however
    /// short it is.
    pub const HEADERS_MAX: usize = 1 << 16;

    /// Fetches up to `bytes_max` from the partition's leader, and waits only briefly for them. A
    /// larger first batch is returned anyway.
    #[boxed]
    pub async fn fetch(
        cluster: &Cluster,
        partition: &TopicPartition,
        from: Offset,
        bytes_max: i32,
    ) -> Result<Self, Error> {
        let (data, throttle) =
            fetch(cluster, partition, from, bytes_max, Isolation::ReadCommitted, WAIT).await?;
        let aborted = data.aborted_transactions.iter().flatten().map(|aborted| Aborted {
            producer: ProducerId(aborted.producer_id.0),
            first: Offset(aborted.first_offset),
        });
        let records = data.records.unwrap_or_default();
        let bytes = records.len();
        // A topic's quota or a slow object store withholds records without throttling the
        // connection.
        let is_withheld = bytes == 0 && from.get() < data.last_stable_offset;
        let throttle = if is_withheld { throttle.max(WAIT) } else { throttle };
        let last = batches(records.clone()).map_while(Result::ok).last();
        let end = last.map_or(from, |batch| batch.header().last_offset().next());
        let mut fetched =
            CompletedFetch::new(partition.clone(), from, records, aborted.collect(), true);
        fetched.decompressed_bytes_max = Self::DECOMPRESSED_BYTES_MAX;
        fetched.headers_max = Self::HEADERS_MAX;
        Ok(Self { fetched, bytes, end, high_watermark: Offset(data.high_watermark), throttle })
    }

    /// Returns the header of the batch that contains an offset, or else of the next one, even if
    /// its transaction is open or aborted. Returns `None` if the offset is outside the log, and a
    /// retriable error while a quota or a slow object store withholds the batch.
    #[boxed]
    pub async fn batch_header(
        cluster: &Cluster,
        partition: &TopicPartition,
        at: Offset,
    ) -> Result<Option<BatchHeader>, Error> {
        let (data, _) = match fetch(
            cluster,
            partition,
            at,
            1,
            Isolation::ReadUncommitted,
            Duration::ZERO,
        )
        .await
        {
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => return Ok(None),
            fetched => fetched?,
        };
        let records = data.records.unwrap_or_default();
        if records.is_empty() && at.get() < data.high_watermark {
            let operation = format!("read offset {at} of {partition}");
            let reason = "a quota or the object store delays it";
            return Err(Error::refused(operation, ErrorCode::OffsetNotAvailable, Some(reason)));
        }
        Ok(BatchHeader::read(&records).ok())
    }

    /// Returns up to `bytes_max` of batches as they are stored, whatever the state of their
    /// transactions. The first one contains `from`, and is returned even if it is larger.
    #[boxed]
    pub async fn stored_batches(
        cluster: &Cluster,
        partition: &TopicPartition,
        from: Offset,
        bytes_max: i32,
    ) -> Result<Vec<RecordBatch>, Error> {
        let isolation = Isolation::ReadUncommitted;
        let (data, _) =
            fetch(cluster, partition, from, bytes_max, isolation, Duration::ZERO).await?;
        Ok(batches(data.records.unwrap_or_default()).map_while(Result::ok).collect())
    }

    /// Makes the iteration pause before a batch that decompresses to more than this many bytes, so
    /// that the caller can reserve memory for it. `None` resumes it.
    pub fn pause_above(&mut self, decompressed_bytes: Option<usize>) {
        self.fetched.pause_above = decompressed_bytes;
    }

    /// Returns whether the iteration has ended only because of [`Self::pause_above`].
    pub fn is_paused(&self) -> bool {
        self.fetched.paused.is_some()
    }

    /// Returns the size of the fetched batches.
    pub fn fetched_bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the offset after the fetched batches. The next fetch can begin there before these
    /// are decoded.
    pub fn end_offset(&self) -> Offset {
        self.end
    }

    /// Returns the end of the log, including the records of open transactions.
    pub(crate) fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// Returns the time for which a quota delays the next fetch. Unless it is zero, an empty fetch
    /// does not mean the end of the log.
    pub fn throttle(&self) -> Duration {
        self.throttle
    }

    /// Returns the first offset of the batch that the last record or error came from.
    pub fn batch_offset(&self) -> Offset {
        self.fetched.batch.start
    }

    /// Returns the offset after everything that the iteration has returned or skipped.
    pub fn next_offset(&self) -> Offset {
        self.fetched.next
    }
}

impl Iterator for Peek {
    type Item = Result<Record, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        self.fetched.take().inspect_err(|_| self.fetched.skip_batch()).transpose()
    }
}

async fn fetch(
    cluster: &Cluster,
    topic_partition: &TopicPartition,
    from: Offset,
    bytes_max: i32,
    isolation: Isolation,
    wait: Duration,
) -> Result<(PartitionData, Duration), Error> {
    let partition = FetchPartition::default()
        .with_partition(topic_partition.partition.get())
        .with_fetch_offset(from.get())
        .with_partition_max_bytes(bytes_max);
    let topics = by_topic([(topic_partition, partition)].into_iter(), |name, partitions| {
        FetchTopic::default().with_topic(name).with_partitions(partitions)
    });
    let request = FetchRequest::default()
        .with_replica_id(BrokerId(-1))
        .with_min_bytes(1)
        .with_max_wait_ms(wait.as_millis() as i32)
        .with_max_bytes(bytes_max)
        .with_isolation_level(isolation.code())
        .with_topics(topics);
    let connection =
        cluster.node(cluster.leader_of(topic_partition).await?, ConnectionType::Fetch).await?;
    let version =
        connection.versions().pick_up_to(ApiKey::Fetch, BY_NAME_MAX, connection.address())?;
    let response = connection.send(&request, version, wait).await?.await?;
    let operation = || format!("read records of {topic_partition}");
    Error::check(response.error_code, None, operation)?;
    let mut partitions = response.responses.into_iter().flat_map(|topic| topic.partitions);
    let data = partitions.next().unwrap_or_default();
    Error::check(data.error_code, None, operation)?;
    Ok((data, Duration::from_millis(response.throttle_time_ms.try_into().unwrap_or(0))))
}
