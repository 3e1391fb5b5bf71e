//! Copying back: the leaders of switched partitions produce their batches to the source, so that a link can switch back.
//!
//! A partition has one batch in flight, and the source must append it at the offset that it has here. The end of the source's log is the
//! only record of progress, so a new leader continues where the old one stopped. A partition that cannot keep its offsets stops for good,
//! and the others continue.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use client::admin::Admin;
use client::cluster::{Lane, Wanted};
use client::offsets::OffsetAt;
use client::{Cluster, Error};
use futures::future::join_all;
use protocol::batch::{BatchHeader, HEADER_LEN, RecordBatch, TimestampType};
use protocol::fields::text;
use protocol::ids::{LeaderEpoch, Offset, TopicPartition};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{BrokerId, FetchRequest, ProduceRequest};
use protocol::{ApiKey, ErrorCode, Isolation};
use storage::log::ReadLimits;
use tokio::time::{Instant, sleep};

use crate::node::Broker;
use crate::node::following::Key;
use crate::node::hosted::Hosted;
use crate::node::links::LinkSource;
use crate::telemetry::choices::LinkTask;

/// The delay before the next round, if no partition had a batch to copy.
const IDLE_DELAY: Duration = Duration::from_millis(50);
/// The delay after a failure. It also lets the source finish an append whose response was lost.
const BACKOFF: Duration = Duration::from_secs(1);
/// The maximum number of batches in flight, which limits their memory.
const IN_FLIGHT_MAX: usize = 32;
/// The time that the source's leader may wait for its replicas.
const PRODUCE_TIMEOUT_MS: i32 = 10_000;
/// The last version of Produce and of Fetch that identifies topics by name.
const BY_NAME_MAX: i16 = 12;

/// The state of a partition that is copied back.
enum Cursor {
    /// The source's log ends at this offset.
    At(Offset),
    /// The last attempt failed. The end of the source's log is looked up again at this time.
    Failed(Instant, String),
}

enum Failure {
    /// The attempt can be repeated.
    Temporary(String),
    /// The source can no longer get the same records at the same offsets.
    Permanent(String),
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Temporary(error.to_string())
    }
}

/// Runs until it is dropped.
pub(super) async fn run(broker: &Arc<Broker>) {
    let mut cursors: BTreeMap<String, BTreeMap<Key, Cursor>> = BTreeMap::new();
    loop {
        let image = broker.image();
        let links: Vec<String> = image.links().iter().map(|it| it.spec.name.clone()).collect();
        cursors.retain(|link, _| links.contains(link));
        let is_switched = |id| image.links().topic(id).is_some_and(|it| !it.state.is_copy());
        broker.switching.copy_back_errors.lock().retain(|(id, _), _| is_switched(*id));
        let mut delay = BACKOFF;
        for link in links {
            let Ok(source) = broker.link_source(&link) else { continue };
            delay =
                delay.min(Box::pin(round(broker, &source, cursors.entry(link).or_default())).await);
        }
        if !delay.is_zero() {
            sleep(delay).await;
        }
    }
}

/// Copies one batch of each partition that has one. Returns the delay before the next round.
async fn round(
    broker: &Arc<Broker>,
    source: &LinkSource,
    cursors: &mut BTreeMap<Key, Cursor>,
) -> Duration {
    let (led, mut earlier) = (led_partitions(broker, source), std::mem::take(cursors));
    let (mut due, mut problems) = (Vec::new(), Vec::new());
    for (hosted, high_watermark) in &led {
        if let Some(why) = broker.switching.copy_back_errors.lock().get(&hosted.key()) {
            problems.push(format!("{} is no longer copied back: {why}", hosted.id));
            continue;
        }
        match earlier.remove(&hosted.key()) {
            Some(Cursor::At(next)) if next < *high_watermark => due.push((hosted, Some(next))),
            Some(Cursor::Failed(retry_at, _)) if retry_at <= Instant::now() => {
                due.push((hosted, None))
            }
            Some(cursor) => drop(cursors.insert(hosted.key(), cursor)),
            None => due.push((hosted, None)),
        }
    }
    for some in due.chunks(IN_FLIGHT_MAX) {
        let copying: Vec<_> =
            some.iter().map(|(hosted, next)| advance(broker, source, hosted, *next)).collect();
        let results = join_all(copying).await;
        for ((hosted, _), result) in some.iter().zip(results) {
            match &result {
                Ok(next) => drop(source.copied_back.lock().insert(hosted.key(), *next)),
                Err(_) => source.metrics.errors.of(LinkTask::CopyBack).increment(),
            }
            match result {
                Ok(next) => drop(cursors.insert(hosted.key(), Cursor::At(next))),
                Err(Failure::Temporary(why)) => {
                    let why = format!("cannot copy {} back: {why}", hosted.id);
                    cursors.insert(hosted.key(), Cursor::Failed(Instant::now() + BACKOFF, why));
                }
                Err(Failure::Permanent(why)) => {
                    broker.switching.copy_back_errors.lock().insert(hosted.key(), why);
                }
            }
        }
    }
    problems.extend(cursors.values().filter_map(|cursor| match cursor {
        Cursor::Failed(_, why) => Some(why.clone()),
        Cursor::At(_) => None,
    }));
    source.set_problems("copying back", problems);
    match (led.is_empty(), due.is_empty()) {
        (true, _) => BACKOFF,
        (false, true) => IDLE_DELAY,
        (false, false) => Duration::ZERO,
    }
}

/// Returns the link's switched partitions that this broker leads, each with its high watermark.
fn led_partitions(broker: &Broker, source: &LinkSource) -> Vec<(Arc<Hosted>, Offset)> {
    let link = &source.spec.name;
    let (image, registry) = (broker.image(), broker.partitions.registry.topics());
    let switched = image.links().topics_of(link).filter(|(_, linked)| !linked.state.is_copy());
    let topics = switched.filter_map(|(id, _)| registry.by_id(id));
    let hosted = topics.flat_map(|topic| topic.partitions.iter().flatten());
    let led = hosted.filter_map(|hosted| {
        let partition = broker.partitions.observe(hosted).filter(|it| it.leader().is_ok())?;
        Some((Arc::clone(hosted), partition.offsets().high_watermark))
    });
    let led: Vec<_> = led.collect();
    let keys: BTreeSet<Key> = led.iter().map(|(hosted, _)| hosted.key()).collect();
    source.copied_back.lock().retain(|key, _| keys.contains(key));
    led
}

/// Copies the batch at `next`, or finds that offset if it is unknown. Returns the end of the source's log.
async fn advance(
    broker: &Arc<Broker>,
    source: &LinkSource,
    hosted: &Hosted,
    next: Option<Offset>,
) -> Result<Offset, Failure> {
    let Some(next) = next else { return Box::pin(locate(broker, source, hosted)).await };
    let Some(batch) = read(broker, hosted, next).await? else {
        return Err(Failure::Permanent(format!("offset {next} was deleted before it was copied")));
    };
    check_copyable(batch.header(), next).map_err(Failure::Permanent)?;
    match Box::pin(produce(&source.cluster, &hosted.id, &batch)).await? {
        appended if appended == next => {
            source.metrics.copied_back_bytes.add(batch.bytes().len() as u64);
            Ok(batch.header().next_offset())
        }
        appended => Err(Failure::Permanent(format!(
            "the source appended offset {next} at {appended}, because another producer has written there"
        ))),
    }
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

/// Returns the end of the source's log, if that log is a prefix of the one here.
async fn locate(
    broker: &Arc<Broker>,
    source: &LinkSource,
    hosted: &Hosted,
) -> Result<Offset, Failure> {
    let (of, cluster) = (&hosted.id, &source.cluster);
    let admin = Admin::new(cluster.clone());
    let view = cluster.refresh(Wanted::one(&of.topic)).await?;
    broker.check_source(source, &view).map_err(Failure::Temporary)?;
    let linked = broker.image().links().topic(hosted.topic_id).map(|it| it.source_id);
    if view.topics.get(&of.topic).map(|it| it.id) != linked {
        return Err(Failure::Temporary("the source no longer has this topic".into()));
    }
    let wanted = BTreeMap::from([(of.clone(), OffsetAt::End)]);
    let listed = admin.list_offsets(&wanted, Isolation::ReadUncommitted).await?.remove(of);
    let end = listed.transpose()?.and_then(|listed| listed.offset);
    let end = end.ok_or_else(|| Failure::Temporary("the source does not report its end".into()))?;
    let diverged = || {
        Failure::Permanent(format!(
            "another producer has written to the source before offset {end}"
        ))
    };
    if end > hosted.lock().map_err(temporary)?.offsets().end {
        return Err(diverged());
    }
    let last = Offset(end.get() - 1);
    let theirs = if last < Offset::ZERO { None } else { fetch(cluster, of, last).await? };
    let identity =
        |it: &BatchHeader| (it.base_offset, it.last_offset_delta, it.producer_id, it.max_timestamp);
    // Retention or compaction may have removed or rewritten the batch on either side. It cannot be compared then.
    let is_whole =
        |it: &BatchHeader| it.base_offset <= last && it.record_count - 1 == it.last_offset_delta;
    let ours = read(broker, hosted, last).await?.map(|batch| *batch.header());
    match (ours.filter(is_whole), theirs.filter(is_whole)) {
        (Some(ours), Some(theirs)) if identity(&ours) != identity(&theirs) => Err(diverged()),
        _ => Ok(end),
    }
}

/// Reads the batch that contains an offset, or the next one. Returns `None` if there is none.
async fn read(
    broker: &Arc<Broker>,
    hosted: &Hosted,
    from: Offset,
) -> Result<Option<RecordBatch>, Failure> {
    let plan = {
        let partition = hosted.lock().map_err(temporary)?;
        let limits =
            ReadLimits { max_bytes: 1, up_to: partition.offsets().end, at_least_one: true };
        let Ok(plan) = partition.log().read(from, limits) else { return Ok(None) };
        plan
    };
    let chunks = match plan.try_resident() {
        Some(chunks) => chunks,
        None => {
            broker.blocking(move |_| plan.load()).await.map_err(temporary)?.map_err(temporary)?
        }
    };
    let first = chunks.into_iter().find(|chunk| !chunk.is_empty());
    first.map(|mut bytes| RecordBatch::take(&mut bytes).map_err(temporary)).transpose()
}

/// Returns the header of the source's batch that contains an offset.
async fn fetch(
    cluster: &Cluster,
    of: &TopicPartition,
    from: Offset,
) -> Result<Option<BatchHeader>, Error> {
    let partition = FetchPartition::default()
        .with_partition(of.partition.get())
        .with_fetch_offset(from.get())
        .with_partition_max_bytes(1);
    let topic =
        FetchTopic::default().with_topic(text(&of.topic).into()).with_partitions(vec![partition]);
    let request = FetchRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![topic]);
    let connection = cluster.node(cluster.leader_of(of).await?, Lane::Ordinary).await?;
    let version =
        connection.versions().pick_up_to(ApiKey::Fetch, BY_NAME_MAX, connection.address())?;
    let response = connection.send(&request, version, Duration::ZERO).await?.await?;
    let data = response
        .responses
        .into_iter()
        .flat_map(|topic| topic.partitions)
        .next()
        .unwrap_or_default();
    if data.error_code != ErrorCode::OffsetOutOfRange.code() {
        Error::check(data.error_code, None, || format!("read {of}"))?;
    }
    Ok(data.records.and_then(|records| BatchHeader::read(&records).ok()))
}

/// Produces a batch with its producer id and sequence, so that its producer can continue at the source. Returns its offset there.
async fn produce(
    cluster: &Cluster,
    of: &TopicPartition,
    batch: &RecordBatch,
) -> Result<Offset, Error> {
    // The checksum does not cover these two fields.
    let header = BatchHeader {
        base_offset: Offset::ZERO,
        partition_leader_epoch: LeaderEpoch::NONE,
        ..*batch.header()
    };
    let records = Bytes::from([&header.to_bytes()[..], &batch.bytes()[HEADER_LEN..]].concat());
    let data =
        PartitionProduceData::default().with_index(of.partition.get()).with_records(Some(records));
    let topic = TopicProduceData::default()
        .with_name(text(&of.topic).into())
        .with_partition_data(vec![data]);
    let request = ProduceRequest::default()
        .with_transactional_id(None)
        .with_acks(-1)
        .with_timeout_ms(PRODUCE_TIMEOUT_MS)
        .with_topic_data(vec![topic]);
    let connection = cluster.node(cluster.leader_of(of).await?, Lane::Ordinary).await?;
    let version =
        connection.versions().pick_up_to(ApiKey::Produce, BY_NAME_MAX, connection.address())?;
    let response = connection.send(&request, version, Duration::ZERO).await?.await?;
    let doing = || format!("write to {of}");
    let result = response.responses.into_iter().flat_map(|topic| topic.partition_responses).next();
    let result =
        result.ok_or_else(|| Error::refused(doing(), ErrorCode::UnknownServerError, None))?;
    Error::check(result.error_code, result.error_message.as_deref(), doing)?;
    Ok(Offset(result.base_offset))
}

fn temporary(error: impl ToString) -> Failure {
    Failure::Temporary(error.to_string())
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
