//! Fetches from the source. They use no session (KIP-227), so every response has the source's
//! current log start and high watermark.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use client::cluster::ConnectionType;
use engine::partition::{CopyError, SourceRecords};
use protocol::batch::message_set::fetched_to_batches;
use protocol::batch::{BatchHeader, batches};
use protocol::fields::text;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, ProducerId, TimestampMs, TopicId};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{BrokerId, FetchRequest, FetchResponse};
use protocol::{ApiKey, ErrorCode, Isolation};
use tokio::time::{Instant, sleep};

use super::{Copier, PositionedPartition};
use crate::logs::hosted::Key;

/// The limit on the size of a response, unless the link sets its own.
const FETCH_BYTES_DEFAULT: i32 = 8 << 20;

/// The memory for a fetch while clients use the whole budget. Copying must not stop, or the source
/// could delete records first.
const FETCH_BYTES_MIN: i64 = 64 << 10;

/// The limit on the bytes of one partition in a response. Its lock is held while they are appended.
const PARTITION_BYTES_MAX: i32 = 2 << 20;

/// The last version of Fetch that identifies topics by name (KIP-516).
const BY_NAME_MAX: i16 = 12;

/// The maximum time that a throttled copier sleeps before it looks at its partitions again.
const THROTTLE_WAIT_MAX: Duration = Duration::from_secs(1);

impl Copier {
    /// Fetches once, and appends the records. `wait` is the time for which the source may hold the
    /// request.
    pub(super) async fn fetch(&mut self, mut partitions: Vec<PositionedPartition>, wait: Duration) {
        let clock = self.manager.node.platform.clock;
        let rate = self.source.spec.bytes_per_second_max.map(|rate| rate as f64);
        let pause =
            rate.map_or(Duration::ZERO, |rate| self.source.throttle.delay(rate, clock.instant()));
        if !pause.is_zero() {
            return sleep(pause.min(THROTTLE_WAIT_MAX)).await;
        }
        let first = self.served % partitions.len();
        partitions.rotate_left(first);
        let sent_at = self.manager.node.wall_time();
        let response = self.send(&partitions, wait).await;
        let response = match response {
            Ok(response) => response,
            Err(error) => {
                for (assigned, _) in &partitions {
                    // The source may come back with another log, even in the same leader epoch.
                    self.state(assigned.hosted.key()).aligned = None;
                    self.fail_at_source(assigned.hosted.key(), &error);
                }
                return;
            }
        };
        let (bytes, out_of_range) = self.handle_response(partitions, response, sent_at).await;
        if let Some(rate) = rate {
            self.source.throttle.record(bytes, rate, clock.instant());
        }
        if !out_of_range.is_empty() {
            Box::pin(self.out_of_range(&out_of_range)).await;
        }
    }

    async fn send(
        &self,
        partitions: &[PositionedPartition],
        wait: Duration,
    ) -> Result<FetchResponse, client::Error> {
        let connection = self.cluster.node(self.leader, ConnectionType::Fetch).await?;
        let has_ids = partitions.iter().all(|(one, _)| one.source_id != TopicId::ZERO);
        let limit = if has_ids { i16::MAX } else { BY_NAME_MAX };
        let version =
            connection.versions().pick_up_to(ApiKey::Fetch, limit, connection.address())?;
        let request = self.request(partitions, wait);
        let response = connection.send(&request, version, wait).await?.await?;
        let operation = || format!("fetch from broker {} of the source", self.leader);
        client::Error::check(response.error_code, None, operation).map(|()| response)
    }

    /// Returns the limit on the size of the next response. The source exceeds it if the first batch
    /// is larger.
    fn bytes_max(&self) -> i32 {
        let spec = &self.source.spec;
        let manager = &self.manager;
        let free = i64::try_from(manager.memory_pools.free()).unwrap_or(i64::MAX);
        let share = memory_share(free, manager.sources.copiers.get());
        let limit = share.min(spec.bytes_per_second_max.unwrap_or(i64::MAX));
        spec.fetch_bytes_max
            .unwrap_or(FETCH_BYTES_DEFAULT)
            .min(i32::try_from(limit).unwrap_or(i32::MAX))
    }

    fn request(&self, partitions: &[PositionedPartition], wait: Duration) -> FetchRequest {
        let bytes_max = self.bytes_max();
        let partition = |(assigned, position): &PositionedPartition| {
            FetchPartition::default()
                .with_partition(assigned.hosted.id.partition.get())
                .with_current_leader_epoch(assigned.source_epoch.get())
                .with_fetch_offset(position.end.get())
                .with_last_fetched_epoch(-1)
                .with_log_start_offset(-1)
                .with_partition_max_bytes(PARTITION_BYTES_MAX.min(bytes_max))
        };
        let topics =
            partitions.chunk_by(|one, other| one.0.hosted.topic_id == other.0.hosted.topic_id);
        let topics = topics.map(|partitions| {
            let (assigned, _) = &partitions[0];
            FetchTopic::default()
                .with_topic(text(&assigned.hosted.id.topic).into())
                .with_topic_id(assigned.source_id.0)
                .with_partitions(partitions.iter().map(partition).collect())
        });
        FetchRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_max_wait_ms(i32::try_from(wait.as_millis()).unwrap_or(i32::MAX))
            .with_min_bytes(1)
            .with_max_bytes(bytes_max)
            .with_isolation_level(Isolation::ReadUncommitted.code())
            .with_session_id(0)
            .with_session_epoch(-1)
            .with_topics(topics.collect())
    }

    /// Returns the number of bytes in the response, and the partitions whose offset is outside the
    /// source's log.
    async fn handle_response(
        &mut self,
        partitions: Vec<PositionedPartition>,
        response: FetchResponse,
        sent_at: TimestampMs,
    ) -> (usize, Vec<PositionedPartition>) {
        let mut pending: BTreeMap<Key, PositionedPartition> = partitions
            .into_iter()
            .map(|positioned| (positioned.0.hosted.key(), positioned))
            .collect();
        let mut bytes = 0;
        let mut out_of_range = Vec::new();
        let image = self.manager.node.image();
        for topic in response.responses {
            // Depending on its version, a response has either names or ids.
            let id = image.topic(&topic.topic).map_or(TopicId(topic.topic_id), |known| known.id);
            for data in topic.partitions {
                let key = (id, PartitionIndex(data.partition_index));
                let Some(positioned) = pending.remove(&key) else { continue };
                bytes += data.records.as_ref().map_or(0, |records| records.len());
                let operation = || format!("fetch {} from the source", positioned.0.hosted.id);
                match client::Error::check(data.error_code, None, operation) {
                    Ok(()) => self.append(&positioned, data, sent_at).await,
                    Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                        out_of_range.push(positioned)
                    }
                    Err(error) => self.fail_at_source(key, &error),
                }
            }
        }
        (bytes, out_of_range)
    }

    /// Returns fetched records as batches. The source's log may also have messages of formats 0
    /// and 1.
    async fn batches(&self, fetched: Bytes, from: Offset) -> Result<Bytes, String> {
        let needs_conversion = !fetched.is_empty() && BatchHeader::read(&fetched).is_err();
        let convert = move || fetched_to_batches(&fetched, from).map_err(|error| error.message);
        if !needs_conversion {
            return convert();
        }
        self.manager.node.platform.workers.run(convert).await.map_err(|error| error.to_string())?
    }

    async fn append(
        &mut self,
        positioned: &PositionedPartition,
        data: PartitionData,
        sent_at: TimestampMs,
    ) {
        let (assigned, position) = positioned;
        let hosted = &assigned.hosted;
        let key = assigned.hosted.key();
        let end = position.end;
        let records = match self.batches(data.records.unwrap_or_default(), end).await {
            Ok(records) => records,
            Err(reason) => {
                let problem =
                    format!("cannot convert the source's records at offset {end}: {reason}");
                return self.fail(key, problem);
            }
        };
        if let Err(problem) = Box::pin(self.check_gaps(positioned, &records)).await {
            return self.fail(key, problem);
        }
        let records = SourceRecords { records, start: Offset(data.log_start_offset) };
        let producer = last_producer(&records.records);
        let Ok(mut partition) = hosted.lock() else { return };
        let start = partition.log().start_offset();
        let appended = hosted.write(|| {
            partition.append_from_source(*position, records, self.manager.node.wall_time())
        });
        let has_new_start = partition.log().start_offset() > start;
        self.manager.partitions.propose_update(hosted, &partition);
        let wants_sync = partition.log().config().wants_flushes();
        let is_complete = position.last_epoch == LeaderEpoch::NONE
            || partition.offsets().end.get() >= data.high_watermark;
        drop(partition);
        let mut all_progress = self.source.progress.lock();
        let progress = all_progress.entry(key).or_default();
        progress.source_high_watermark = Some(Offset(data.high_watermark));
        progress.problem = None;
        if is_complete {
            progress.complete_at = Some(sent_at);
        }
        if let Some(producer) = producer {
            progress.last_write = Some((producer, Instant::now()));
        }
        drop(all_progress);
        if has_new_start {
            self.manager.partitions.dirs[hosted.log_dir()].want_checkpoints();
        }
        match appended {
            Ok(0) | Err(CopyError::Outdated) => {}
            Ok(bytes) => {
                self.served = self.served.wrapping_add(1);
                self.source.metrics.copied_bytes.add(bytes as u64);
                hosted.metrics.bytes_in.add(bytes as u64);
                hosted.traffic.bytes_in.add(bytes as u64);
                if wants_sync {
                    self.manager.partitions.flush_queue.enqueue_lazy(hosted);
                }
            }
            Err(CopyError::LaterEpoch(epoch)) => self.state(key).seen_epoch = Some(epoch),
            Err(CopyError::Append(error)) => {
                self.manager.partitions.append_failed(hosted, &error);
                self.fail(
                    key,
                    format!("cannot append the source's records at offset {end}: {error}"),
                );
            }
        }
    }
}

/// Returns the producer of the last batch. A transaction marker does not count, because its
/// coordinator writes it.
fn last_producer(records: &Bytes) -> Option<ProducerId> {
    let written = batches(records.clone()).flatten().filter(|batch| !batch.header().is_control());
    written.last().map(|batch| batch.header().producer_id)
}

/// Returns the memory for one fetch. Clients have priority: the copiers of all links share half of
/// the budget that clients leave unused.
fn memory_share(free: i64, copiers: i64) -> i64 {
    (free / 2 / copiers.max(1)).max(FETCH_BYTES_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fetches_shrink_while_clients_use_the_memory_budget() {
        let share = |free: i64| memory_share(free << 20, 4);
        assert_eq!([128, 8, 0].map(share), [16 << 20, 1 << 20, FETCH_BYTES_MIN]);
    }
}
