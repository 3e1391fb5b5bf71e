//! Windows: the batches of a partition that are copied back in one round trip.
//!
//! A produce request has room for one batch of each partition. The first request therefore carries the first batch of every window, and
//! the others follow on the same connection without waiting. The source handles them in order.
//!
//! If the source rejected a batch and accepted the next, that one would get the wrong offset. Kafka rejects the next one only if it would
//! leave a gap in the sequence of a producer that it knows. A window therefore continues only with the idempotent producer whose batch the
//! source has just accepted.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use client::Error;
use client::cluster::Lane;
use client::connection::Connection;
use engine::machine::Producer;
use protocol::ApiKey;
use protocol::batch::{BatchHeader, HEADER_LEN, RecordBatch, TimestampType};
use protocol::fields::text;
use protocol::ids::{LeaderEpoch, NodeId, Offset};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{ProduceRequest, ProduceResponse};
use storage::log::ReadLimits;
use tokio::time::Instant;

use super::{Copier, Failure, Position, temporary};
use crate::logs::hosted::HostedPartition;

/// The maximum number of batches in a window.
const BATCHES_MAX: usize = 64;
/// The maximum size of a window, unless its first batch is larger.
const WINDOW_BYTES_MAX: usize = 1 << 20;
/// The total size at which no more windows are added to a round trip. It limits the memory for each broker of the source.
const ROUND_TRIP_BYTES: usize = 8 << 20;
/// The maximum number of windows in a round trip.
const WINDOWS_MAX: usize = 256;
/// The time for which the source certainly remembers a producer.
const PRODUCER_MEMORY: Duration = Duration::from_secs(1);
/// The time that the source's leader may wait for its replicas.
const PRODUCE_TIMEOUT_MS: i32 = 10_000;
/// The last version of Produce that identifies topics by name.
const BY_NAME_MAX: i16 = 12;

/// Consecutive batches, of which the first begins at the end of the source's log.
struct Window<'a> {
    hosted: &'a Arc<HostedPartition>,
    at: Position,
    batches: Vec<RecordBatch>,
}

/// Copies a window of each partition, up to the given offset, to one broker of the source. The partitions are sorted by topic.
pub(super) async fn copy<'a>(
    copier: &Copier,
    leader: NodeId,
    due: &[(&'a Arc<HostedPartition>, Position, Offset)],
) -> Vec<(&'a Arc<HostedPartition>, Result<Position, Failure>)> {
    let (mut results, mut left) = (Vec::new(), due.iter());
    while left.len() > 0 {
        // Connecting may take long, so it comes before `read` checks the leadership.
        let connection = Box::pin(copier.cluster.node(leader, Lane::Fetch)).await;
        let (mut windows, mut bytes) = (Vec::new(), 0);
        while bytes < ROUND_TRIP_BYTES
            && windows.len() < WINDOWS_MAX
            && let Some(&(hosted, at, up_to)) = left.next()
        {
            match read(copier, hosted, at, up_to).await {
                Ok(batches) => {
                    let first = batches.first().map(|batch| batch.header().base_offset);
                    assert_eq!(first, Some(at.end), "a window begins where the source's log ends");
                    bytes += batches.iter().map(RecordBatch::size_in_bytes).sum::<usize>();
                    windows.push(Window { hosted, at, batches });
                }
                Err(failure) => results.push((hosted, Err(failure))),
            }
        }
        let responses = match connection {
            Ok(connection) => Box::pin(produce(&connection, &windows)).await,
            Err(error) => Err(error),
        };
        for window in windows {
            let result = responses.as_ref().map_err(temporary).and_then(|it| window.advance(it));
            if result.is_ok() {
                let bytes: usize = window.batches.iter().map(RecordBatch::size_in_bytes).sum();
                copier.source.metrics.copied_back_bytes.add(bytes as u64);
            }
            results.push((window.hosted, result));
        }
    }
    results
}

/// Reads the batches of a window. It ends before a batch that cannot be copied.
async fn read(
    copier: &Copier,
    hosted: &Arc<HostedPartition>,
    at: Position,
    up_to: Offset,
) -> Result<Vec<RecordBatch>, Failure> {
    let from = at.end;
    let limits = ReadLimits { max_bytes: WINDOW_BYTES_MAX, up_to, at_least_one: true };
    let (read, mut window) = (copier.read(hosted, from, limits).await?, Vec::<RecordBatch>::new());
    if copier.own_epoch(hosted)? != at.own_epoch {
        return Err(temporary("its leader epoch has changed"));
    }
    let known = at.producer.filter(|(_, since)| since.elapsed() < PRODUCER_MEMORY).map(|it| it.0);
    let is_guarded = |batch: &RecordBatch| known.is_some() && producer_of(batch.header()) == known;
    for batch in read.into_iter().take(BATCHES_MAX) {
        if window.last().is_some_and(|last| !is_guarded(last) || !is_guarded(&batch)) {
            break;
        }
        let next = window.last().map_or(from, |last| last.header().next_offset());
        match check_copyable(batch.header(), next) {
            Ok(()) => window.push(batch),
            Err(why) if window.is_empty() => return Err(Failure::Permanent(why)),
            Err(_) => break,
        }
    }
    match window.is_empty() {
        true => Err(Failure::Permanent(format!("offset {from} was deleted before it was copied"))),
        false => Ok(window),
    }
}

fn producer_of(header: &BatchHeader) -> Option<Producer> {
    header
        .has_producer_id()
        .then_some(Producer { id: header.producer_id, epoch: header.producer_epoch })
}

/// Checks that the source, whose log ends at `next`, would store the same batch at the same offsets.
fn check_copyable(header: &BatchHeader, next: Offset) -> Result<(), String> {
    if header.is_transactional() || header.is_control() {
        Err(format!("offset {next} belongs to a transaction, whose markers cannot be produced"))
    } else if matches!(header.timestamp_type(), TimestampType::LogAppendTime) {
        Err(format!("offset {next} has LogAppendTime, so the source would change its timestamp"))
    } else if header.base_offset != next || header.record_count - 1 != header.last_offset_delta {
        Err(format!("the log has a gap or another batch at offset {next}, where the source's ends"))
    } else {
        Ok(())
    }
}

/// Returns one response for each position in the windows.
async fn produce(
    connection: &Connection,
    windows: &[Window<'_>],
) -> Result<Vec<ProduceResponse>, Error> {
    let version =
        connection.versions().pick_up_to(ApiKey::Produce, BY_NAME_MAX, connection.address())?;
    let count = windows.iter().map(|window| window.batches.len()).max().unwrap_or(0);
    let (mut pending, mut responses) = (Vec::new(), Vec::new());
    for place in 0..count {
        let request = request(windows, place);
        pending.push(connection.send(&request, version, Duration::ZERO).await?);
    }
    for response in pending {
        responses.push(response.await?);
    }
    Ok(responses)
}

/// Returns the request with the batch at this position in each window.
fn request(windows: &[Window<'_>], place: usize) -> ProduceRequest {
    let topics = windows.chunk_by(|one, other| one.hosted.topic_id == other.hosted.topic_id);
    let topics = topics.map(|windows| {
        let partitions = windows.iter().filter_map(|window| {
            let data = PartitionProduceData::default().with_index(window.hosted.id.partition.get());
            Some(data.with_records(Some(as_produced(window.batches.get(place)?))))
        });
        TopicProduceData::default()
            .with_name(text(&windows[0].hosted.id.topic).into())
            .with_partition_data(partitions.collect())
    });
    ProduceRequest::default()
        .with_transactional_id(None)
        .with_acks(-1)
        .with_timeout_ms(PRODUCE_TIMEOUT_MS)
        .with_topic_data(topics.filter(|topic| !topic.partition_data.is_empty()).collect())
}

/// Returns a batch as its producer sent it. It keeps its producer id and sequence, so that the producer can continue at the source.
fn as_produced(batch: &RecordBatch) -> Bytes {
    // The checksum does not cover these two fields.
    let header = BatchHeader {
        base_offset: Offset::ZERO,
        partition_leader_epoch: LeaderEpoch::NONE,
        ..*batch.header()
    };
    Bytes::from([&header.to_bytes()[..], &batch.bytes()[HEADER_LEN..]].concat())
}

impl Window<'_> {
    /// Returns the position after the window, if the source has appended each batch at its offset.
    fn advance(&self, responses: &[ProduceResponse]) -> Result<Position, Failure> {
        let of = &self.hosted.id;
        let mut outcome: Result<Position, Error> = Ok(self.at);
        for (batch, response) in self.batches.iter().zip(responses) {
            let topics = response.responses.iter().filter(|it| it.name.as_str() == &*of.topic);
            let mut results = topics.flat_map(|topic| &topic.partition_responses);
            let result = results.find(|result| result.index == of.partition.get());
            let result = result.ok_or_else(|| temporary("the source's response is incomplete"))?;
            let (offset, appended) = (batch.header().base_offset, Offset(result.base_offset));
            let doing = || format!("write offset {offset}");
            match Error::check(result.error_code, result.error_message.as_deref(), doing) {
                Err(error) => outcome = outcome.and(Err(error)),
                Ok(()) if appended == offset => {
                    let end = batch.header().next_offset();
                    let producer = producer_of(batch.header()).map(|it| (it, Instant::now()));
                    outcome = Ok(Position { end, producer, ..self.at });
                }
                Ok(()) => {
                    let cause = match outcome {
                        Err(error) => error.to_string(),
                        Ok(_) if appended < offset => "it has lost records".to_owned(),
                        Ok(_) => "another producer has written there".to_owned(),
                    };
                    let why = format!("the source appended offset {offset} at {appended}: {cause}");
                    return Err(Failure::Permanent(why));
                }
            }
        }
        Ok(outcome?)
    }
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::TimestampMs;

    use super::*;

    fn header(options: BatchOptions) -> BatchHeader {
        let mut builder = BatchBuilder::new(options);
        builder.append(TimestampMs(0), None, Some(b"a"), &[]);
        builder.append(TimestampMs(0), None, Some(b"b"), &[]);
        *builder.build(Offset(5)).expect("the batch has records").header()
    }

    #[test]
    fn only_a_batch_that_keeps_its_offsets_and_timestamps_is_copied_back() {
        let plain = BatchOptions::default();
        assert_eq!(check_copyable(&header(plain), Offset(5)), Ok(()));
        let rejected = [
            (header(plain), 4),
            (header(plain), 6),
            (BatchHeader { record_count: 1, ..header(plain) }, 5),
            (header(BatchOptions { transactional: true, ..plain }), 5),
            (header(BatchOptions { timestamp_type: TimestampType::LogAppendTime, ..plain }), 5),
        ];
        for (header, next) in rejected {
            assert!(check_copyable(&header, Offset(next)).is_err(), "{header:?} at {next}");
        }
    }
}
