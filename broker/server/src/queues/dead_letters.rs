//! Writes the records that a share group gives up to its dead letter topic (KIP-1191).
//!
//! A record is stored as *archiving* before it is written, and as archived once the topic has acknowledged it. After a crash, the topic
//! may therefore have it twice. Until then it counts as held, so a topic that stays unavailable stops the partition.
//!
//! Each write is authorized for the [`Grantors`]. A denial is a failure like any other: the records wait.
//!
//! The tenant that pays for the share-partition also pays for its letters. It prepares one batch at a time, and a letter that waits for
//! that turn holds no record.

use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use config::{GroupSettings, TopicConfig};
use engine::share::{Cause, GivenUp};
use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, BatchOptions, Header, Record};
use protocol::fields::text;
use protocol::ids::{Offset, PartitionIndex, TimestampMs, TopicName};
use protocol::messages::ProduceRequest;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::timeout;
use tracing::warn;

use super::grantors::Grantors;
use super::originals::Originals;
use super::partition::{SharePartition, State};
use crate::Broker;
use crate::coordinators::share_calls;
use crate::peers::Lane;
use crate::scheduling::OverdraftLimit;
use crate::telemetry::choices::Holding;

/// The first delay after a failure. It doubles up to [`BACKOFF_MAX`]. New metadata ends it at once.
const BACKOFF_MIN: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(30);
/// The pause before another read from the object store.
const STORE_PAUSE: Duration = Duration::from_millis(100);
/// The number of failures after which `errors.deadletterqueue.on.failure=drop` gives up.
const FAILURES_MAX: u32 = 5;
/// The limits of one write. A single record may be larger.
const RECORDS_MAX: usize = 1_000;
const BYTES_MAX: usize = 1 << 20;
/// An upper bound on the size of a batch with one record, apart from its key, value and headers.
const OVERHEAD: usize = 128;
const PRODUCE_VERSION: i16 = 9;
const PRODUCE_TIMEOUT_MS: i32 = 10_000;

/// A record to write: its offset, the number of its deliveries, and the reason.
type Letter = (i64, i16, Cause);

/// Runs until it is dropped.
pub(super) async fn run(broker: &Arc<Broker>, share: &Arc<SharePartition>) {
    let mut images = broker.controller.subscribe();
    let mut changed = share.changed.subscribe();
    let account = share.account();
    let mut failures = 0_u32;
    loop {
        if share.with_window(|window| window.dead_letters().next().is_some()) != Some(true) {
            changed.changed().await.expect("the share-partition has the sender");
            continue;
        }
        let turn = account.letter_turn().await;
        let Some((letters, settings)) = share.with(pending) else { continue };
        drop(images.borrow_and_update());
        let done = match Box::pin(write(broker, share, &letters, turn)).await {
            Ok(done) => done,
            Err(why) => {
                share.metrics.dead_letter_failures.increment();
                let gives_up =
                    settings.dead_letter_on_failure == "drop" && failures + 1 >= FAILURES_MAX;
                let sentence = format!("Dead letters cannot be written: {why}.");
                if share.with(|state| state.dead_letter_failure.replace(sentence)).is_none()
                    || gives_up
                {
                    let then = if gives_up { "dropping them" } else { "retrying" };
                    warn!(group = %share.key.group, partition = %share.hosted.id, first = letters[0].0, records = letters.len(), why, "cannot write dead letters; {then}");
                }
                if !gives_up {
                    let backoff = BACKOFF_MIN.saturating_mul(1 << failures.min(8)).min(BACKOFF_MAX);
                    match timeout(backoff, images.changed()).await {
                        Ok(Ok(())) => {}
                        Ok(Err(_)) => return,
                        Err(_) => failures += 1,
                    }
                    continue;
                }
                letters.len()
            }
        };
        failures = 0;
        share.with(|state| {
            state.dead_letter_failure = None;
            for run in letters[..done].chunk_by(|one, next| one.0 + 1 == next.0) {
                state
                    .window
                    .iter_mut()
                    .for_each(|window| window.archive(run[0].0..run[0].0 + run.len() as i64));
            }
        });
    }
}

fn pending(state: &mut State) -> Option<(Vec<Letter>, Arc<GroupSettings>)> {
    let of_range =
        |GivenUp { offsets, count, cause }| offsets.map(move |offset| (offset, count, cause));
    let letters: Vec<_> =
        state.window.as_ref()?.dead_letters().flat_map(of_range).take(RECORDS_MAX).collect();
    (!letters.is_empty()).then(|| (letters, Arc::clone(&state.settings)))
}

/// Writes the first letters, and returns their number.
async fn write(
    broker: &Arc<Broker>,
    share: &Arc<SharePartition>,
    letters: &[Letter],
    turn: OwnedSemaphorePermit,
) -> Result<usize, String> {
    let image = broker.image();
    let settings = broker.resolve_group(&image, &share.key.group);
    let Some(name) = settings.dead_letters(&broker.config())? else {
        let first = letters[0].0;
        let records = letters.len();
        warn!(group = %share.key.group, partition = %share.hosted.id, first, records, "dropping dead letters, because their group no longer names a topic");
        return Ok(records);
    };
    // A dead letter that fails again would circle forever.
    if name == share.hosted.id.topic {
        let first = letters[0].0;
        let records = letters.len();
        warn!(group = %share.key.group, partition = %share.hosted.id, first, records, "a share group gives up on its own dead letters");
        return Ok(records);
    }
    let grantors = Grantors::of(broker, &image, &share.key.group)?;
    grantors.may_write(&name)?;
    if settings.copies_dead_letters {
        grantors.may_copy(&share.hosted.id.topic)?;
    }
    let bytes_max = prepare_topic(broker, &grantors, &name).await?;
    let prepared =
        prepare_batch(broker, share, letters, settings.copies_dead_letters, bytes_max).await?;
    // Waiting for another tenant or for the store does not count as a failure, so it never drops a letter.
    let Some((batch, count)) = prepared else { return Ok(0) };
    // A quota can delay the write. Without room, the tenant's other letters wait for it, so that such batches cannot add up.
    let _turn = (share.account().room_for_records() == 0).then_some(turn);
    produce(broker, &name, share.key.partition, batch).await?;
    share.metrics.dead_letters.add(count as u64);
    Ok(count)
}

/// Returns a batch with the first letters, and their number. The batch is charged until it is dropped. Returns `None` if
/// the reservation has kept the overdraft from another tenant for too long, or the object store has not delivered the records.
async fn prepare_batch(
    broker: &Broker,
    share: &Arc<SharePartition>,
    letters: &[Letter],
    copies: bool,
    bytes_max: usize,
) -> Result<Option<(bytes::Bytes, usize)>, String> {
    let account = share.account();
    let first = letters[0].0;
    let mut reserved = account.charge(Holding::Requests, 0);
    let originals = if copies {
        let offsets = letters.iter().map(|letter| letter.0).collect();
        let bytes = Originals::bytes_to_read(broker, share);
        poll_fn(|cx| reserved.poll_resize(bytes, cx)).await;
        let limit = OverdraftLimit::of(&reserved);
        let read = Box::pin(Originals::read(broker, share, offsets, &mut reserved));
        let Some(originals) = limit.run(read).await else { return Ok(None) };
        let Some(originals) = originals? else {
            drop(reserved);
            tokio::time::sleep(STORE_PAUSE).await;
            return Ok(None);
        };
        originals
    } else {
        Originals::NONE
    };
    let letters = letters[..letters.partition_point(|letter| letter.0 < originals.end)].to_vec();
    let needed = originals.bytes + bytes_max.min(originals.bytes + BYTES_MAX);
    poll_fn(|cx| reserved.poll_resize(needed, cx)).await;
    let limit = OverdraftLimit::of(&reserved);
    let source = Arc::clone(share);
    let now = broker.date();
    let build = move || {
        let mut records = originals.into_records().peekable();
        let with_record = |letter: &Letter| {
            while records.next_if(|record| record.offset.get() < letter.0).is_some() {}
            (*letter, records.next_if(|record| record.offset.get() == letter.0))
        };
        let (batch, count) = build_batch(&source, letters.iter().map(with_record), bytes_max, now);
        let batch = batch.build(Offset::ZERO).ok()?.into_bytes();
        // The reservation may be the broker's only overdraft, which must not wait for the topic. So it ends with this job.
        let charge = reserved.account().charge(Holding::Requests, batch.len());
        Some((charge.attach(batch), count))
    };
    let job = Box::pin(broker.records.decompressions.run(account.tenant(), build));
    let Some(built) = limit.run(job).await else { return Ok(None) };
    built.map(Some).ok_or_else(|| format!("offset {first} cannot be read"))
}

/// Checks that the topic takes dead letters, and returns the maximum size of its batches. Creates it if that is allowed.
async fn prepare_topic(
    broker: &Broker,
    grantors: &Grantors,
    name: &TopicName,
) -> Result<usize, String> {
    if broker.image().topic(name).is_none()
        && broker.config().queues.dead_letter_auto_create_topics_enable
    {
        grantors.may_create(name)?;
        broker.check_new_topic(name).map_err(|refusal| refusal.message)?;
        let mut topic = broker.plain_topic(name);
        let configs = [
            ("errors.deadletterqueue.group.enable", "true"),
            ("message.timestamp.type", "CreateTime"),
            ("cleanup.policy", "delete"),
        ];
        topic.configs.extend(configs.map(|(key, value)| (key.into(), Some(value.into()))));
        broker.create(vec![topic]).await;
    }
    let image = broker.image();
    let topic = image.topic(name).ok_or_else(|| format!("topic {name} does not exist"))?;
    let config = broker.partitions.resolve_topic(&image, name);
    match unfitness(&config) {
        Some(why) => Err(format!("topic {name} {why}")),
        None if image.links().is_copy(topic.id) => {
            Err(format!("topic {name} is the copy of a link"))
        }
        None => Ok(config.max_message_bytes.min(config.segment_bytes)),
    }
}

/// Returns the reason why a topic with this configuration takes no dead letters.
pub(crate) fn unfitness(config: &TopicConfig) -> Option<&'static str> {
    match (config.accepts_dead_letters, config.cleanup_policy.compact) {
        (false, _) => Some("needs errors.deadletterqueue.group.enable=true"),
        (_, true) => {
            Some("is compacted, so it would refuse records without a key, and delete others")
        }
        _ => None,
    }
}

/// Returns a batch with as many letters as fit, and their number.
fn build_batch(
    share: &SharePartition,
    letters: impl Iterator<Item = (Letter, Option<Record>)>,
    bytes_max: usize,
    now: TimestampMs,
) -> (BatchBuilder, usize) {
    let len = |bytes: &Option<bytes::Bytes>| bytes.as_ref().map_or(0, bytes::Bytes::len);
    let size_of = |headers: &[Header]| {
        headers.iter().map(|it| 10 + it.key.len() + len(&it.value)).sum::<usize>()
    };
    let mut batch = BatchBuilder::new(BatchOptions::default());
    let mut count = 0;
    for (letter, record) in letters {
        let added = headers(share, letter);
        let size_with = |record: &Record| {
            OVERHEAD
                + size_of(&added)
                + size_of(&record.headers)
                + len(&record.key)
                + len(&record.value)
        };
        let record = record.filter(|record| size_with(record) <= bytes_max);
        let size = record.as_ref().map_or(OVERHEAD + size_of(&added), size_with);
        if count > 0 && batch.size_in_bytes() + size > bytes_max.min(BYTES_MAX) {
            break;
        }
        let (key, value, own) = record.map(|it| (it.key, it.value, it.headers)).unwrap_or_default();
        batch.append(now, key.as_deref(), value.as_deref(), &[own, added].concat());
        count += 1;
    }
    (batch, count)
}

/// Returns Kafka's headers of a dead letter.
fn headers(share: &SharePartition, (offset, count, cause): Letter) -> Vec<Header> {
    let message = match cause {
        Cause::Rejected => "Offset rejected by client.",
        Cause::DeliveryLimit => "Offset delivery count exceeded the threshold.",
        Cause::Expired => "Offset expired before it was processed.",
    };
    let all = [
        ("topic", share.hosted.id.topic.to_string()),
        ("partition", share.key.partition.to_string()),
        ("offset", offset.to_string()),
        ("group", share.key.group.to_string()),
        ("delivery.count", count.to_string()),
        ("message", message.to_owned()),
    ];
    all.map(|(name, value)| Header::new(format!("__dlq.errors.{name}"), Some(value))).into()
}

async fn produce(
    broker: &Broker,
    name: &TopicName,
    source: PartitionIndex,
    records: bytes::Bytes,
) -> Result<(), String> {
    let image = broker.image();
    let index =
        source.get() % image.topic(name).map_or(1, |topic| topic.partitions.len().max(1) as i32);
    let failed = |code: ErrorCode| format!("{name}-{index} has responded with {code}");
    let leader =
        image.partition(name, PartitionIndex(index)).and_then(|partition| partition.leader);
    let leader = leader.ok_or_else(|| format!("{name}-{index} has no leader"))?;
    let data = PartitionProduceData::default().with_index(index).with_records(Some(records));
    let topic =
        TopicProduceData::default().with_name(text(name).into()).with_partition_data(vec![data]);
    let request = ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(PRODUCE_TIMEOUT_MS)
        .with_topic_data(vec![topic]);
    let lane = Lane::Topic(name.clone());
    let response =
        broker.peers.call_in_lane("dead-letters", lane, leader, &request, PRODUCE_VERSION).await;
    let response = response.map_err(|_| format!("broker {leader} does not respond"))?;
    let mut results = response.responses.into_iter().flat_map(|it| it.partition_responses);
    let result = results.next().ok_or_else(|| failed(ErrorCode::UnknownServerError))?;
    share_calls::check(result.error_code)
        .map_err(|code| result.error_message.map_or_else(|| failed(code), |why| why.to_string()))
}
