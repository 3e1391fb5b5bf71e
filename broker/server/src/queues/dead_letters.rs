//! Writes the records that a share group has given up on to its dead letter topic (KIP-1191).
//!
//! A record is stored as *archiving* before it is written, and as archived once the topic has
//! acknowledged it. After a crash, the topic may therefore have it twice. Until then it counts as
//! held, so a topic that stays unavailable stops the partition.
//!
//! No content is lost silently. A dead letter that is too large even when it is compressed waits
//! among the [`Oversized`]. One whose record cannot be read says so in a header.
//!
//! Each write is authorized for the [`DelegatingPrincipals`]. A denial is a failure like any other:
//! the records wait.
//!
//! The tenant that owns the share-partition also reserves memory for its dead letters. It prepares
//! one batch at a time, and a dead letter that waits for that permit holds no record.

use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use config::{GroupSettings, TopicConfig};
use engine::share::{AbandonedRange, Window};
use protocol::ErrorCode;
use protocol::fields::text;
use protocol::ids::{PartitionIndex, TopicName};
use protocol::messages::ProduceRequest;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{timeout, timeout_at};
use tracing::warn;

use super::Queues;
use super::dead_letter_batch::{BuildError, DeadLetterBatch, DeadLetterRecord, Excess, SizeLimits};
use super::delegating_principals::DelegatingPrincipals;
use super::originals::Originals;
use super::oversized::Oversized;
use super::partition::SharePartition;
use crate::auto_creation::TopicCreator;
use crate::coordinators::share_calls;
use crate::peers::ConnectionClass;
use crate::scheduling::OvercommitLimit;
use crate::telemetry::choices::MemoryCategory;

/// The first delay after a failure. It doubles up to [`BACKOFF_MAX`]. New metadata ends it at once.
const BACKOFF_MIN: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(30);
/// The pause before another read from the object store.
const STORE_PAUSE: Duration = Duration::from_millis(100);
/// The number of failures after which `errors.deadletterqueue.on.failure=drop` gives up.
const FAILURES_MAX: u32 = 5;
/// The maximum number of dead letters in one write.
const RECORDS_MAX: usize = 1_000;
const PRODUCE_VERSION: i16 = 9;
const PRODUCE_TIMEOUT_MS: i32 = 10_000;

/// The result of a write that has not failed.
enum Progress {
    /// This many dead letters, from the first one on, are finished.
    Done(usize),
    /// The first dead letter does not fit within these limits.
    TooLarge(Excess, SizeLimits),
}

/// Runs until it is dropped.
pub(super) async fn run(queues: &Arc<Queues>, share: &Arc<SharePartition>) {
    let mut images = queues.node.controller.subscribe();
    let mut changed = share.changed.subscribe();
    let memory_pool = share.memory_pool();
    let mut failures = 0_u32;
    let mut oversized = Oversized::default();
    loop {
        if share.with_window(|window| pending(window, &oversized).next().is_some()) != Some(true) {
            let Some(check_at) = oversized.check_at else {
                changed.changed().await.expect("the share-partition has the sender");
                continue;
            };
            tokio::select! {
                biased;
                woken = timeout_at(check_at, images.changed()) => match woken {
                    Ok(Err(_)) => return,
                    _ => oversized.recheck(queues, share),
                },
                _ = changed.changed() => {}
            }
            continue;
        }
        let permit = memory_pool.dead_letter_permit().await;
        drop(images.borrow_and_update());
        oversized.recheck(queues, share);
        let first = |window: &mut Window| pending(window, &oversized).take(RECORDS_MAX).collect();
        let dead_letters: Vec<_> = share.with_window(first).unwrap_or_default();
        if dead_letters.is_empty() {
            continue;
        }
        let done = match Box::pin(write(queues, share, &dead_letters, permit)).await {
            Ok(Progress::Done(count)) => {
                if share.with(|state| state.dead_letter_failure.is_some()) {
                    queues.failures.end_failed_writes(share);
                }
                count
            }
            Ok(Progress::TooLarge(excess, size_limits)) => {
                oversized.add(queues, share, dead_letters[0].0, (excess, size_limits));
                0
            }
            Err(reason) => {
                share.metrics.dead_letter_failures.increment();
                let now = queues.node.platform.clock.instant();
                queues.failures.record_failed_write(share, &reason, now);
                let gives_up = failures + 1 >= FAILURES_MAX && drops(queues, share);
                let description = format!("Dead letters cannot be written: {reason}.");
                if share.with(|state| state.dead_letter_failure.replace(description)).is_none()
                    || gives_up
                {
                    let then = if gives_up { "dropping them" } else { "retrying" };
                    warn!(group = %share.key.group, partition = %share.hosted.id, first = dead_letters[0].0, records = dead_letters.len(), reason, "cannot write dead letters; {then}");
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
                dead_letters.len()
            }
        };
        failures = 0;
        share.with(|state| {
            state.dead_letter_failure = None;
            for consecutive in dead_letters[..done].chunk_by(|one, next| one.0 + 1 == next.0) {
                if let Some(window) = &mut state.window {
                    window.archive(consecutive[0].0..consecutive[0].0 + consecutive.len() as i64);
                }
            }
        });
    }
}

/// Returns the dead letters that are worth an attempt.
fn pending(window: &Window, oversized: &Oversized) -> impl Iterator<Item = DeadLetterRecord> {
    let of_range = |AbandonedRange { offsets, count, cause }| {
        offsets.map(move |offset| (offset, count, cause))
    };
    window
        .dead_letters()
        .flat_map(of_range)
        .filter(|dead_letter| !oversized.contains(dead_letter.0))
}

fn drops(queues: &Queues, share: &SharePartition) -> bool {
    queues.node.resolve_group(&queues.node.image(), &share.key.group).dead_letter_on_failure
        == "drop"
}

/// Writes the first dead letters.
async fn write(
    queues: &Arc<Queues>,
    share: &Arc<SharePartition>,
    dead_letters: &[DeadLetterRecord],
    permit: OwnedSemaphorePermit,
) -> Result<Progress, String> {
    let image = queues.node.image();
    let settings = queues.node.resolve_group(&image, &share.key.group);
    let name = settings.dead_letters(&queues.node.config())?.ok_or(
        "the group no longer names a topic; set errors.deadletterqueue.topic.name, or set errors.deadletterqueue.on.failure=drop to give them up",
    )?;
    // A dead letter that fails again would loop forever. Nothing is lost, because the record is
    // in that topic already.
    if name == share.hosted.id.topic {
        let first = dead_letters[0].0;
        let records = dead_letters.len();
        warn!(group = %share.key.group, partition = %share.hosted.id, first, records, "a share group gives up on its own dead letters");
        return Ok(Progress::Done(records));
    }
    let delegating_principals = DelegatingPrincipals::of(&queues.access, &image, &share.key.group)?;
    delegating_principals.may_write(&name)?;
    if settings.copies_dead_letters {
        delegating_principals.may_copy(&share.hosted.id.topic)?;
    }
    let size_limits = prepare_topic(queues, &delegating_principals, &settings, &name).await?;
    let DeadLetterBatch { bytes, count, missing } =
        match prepare_batch(queues, share, dead_letters, size_limits).await? {
            Some(Ok(batch)) => batch,
            Some(Err(excess)) => return Ok(Progress::TooLarge(excess, size_limits)),
            // Waiting for another tenant or for the store does not count as a failure, so it never
            // drops a dead letter.
            None => return Ok(Progress::Done(0)),
        };
    // A quota can delay the write. Without headroom, the tenant's other dead letters wait for it,
    // so that such batches cannot add up.
    let _permit = (share.memory_pool().headroom_for_records() == 0).then_some(permit);
    produce(queues, &name, share.key.partition, bytes).await?;
    share.metrics.dead_letters.add(count as u64);
    share.metrics.dead_letters_without_content.add(missing.len() as u64);
    for same_reason in missing.chunk_by(|one, next| one.1 == next.1) {
        let (first, reason) = same_reason[0];
        warn!(group = %share.key.group, partition = %share.hosted.id, first, records = same_reason.len(), reason = reason.reason(), "dead letters were written without their content");
    }
    Ok(Progress::Done(count))
}

/// Returns a batch with the first dead letters, or the excess of the first one. The memory of the
/// batch is reserved until it is dropped. Returns `None` if the reservation has kept the overcommit
/// from another tenant for too long, or the object store has not delivered the records.
async fn prepare_batch(
    queues: &Queues,
    share: &Arc<SharePartition>,
    dead_letters: &[DeadLetterRecord],
    size_limits: SizeLimits,
) -> Result<Option<Result<DeadLetterBatch, Excess>>, String> {
    let memory_pool = share.memory_pool();
    let first = dead_letters[0].0;
    let mut reserved = memory_pool.reserve(MemoryCategory::Requests, 0);
    let originals = if size_limits.copies {
        let offsets = dead_letters.iter().map(|dead_letter| dead_letter.0).collect();
        let bytes = Originals::bytes_to_read(queues, share);
        poll_fn(|cx| reserved.poll_resize(bytes, cx)).await;
        let limit = OvercommitLimit::of(&reserved);
        let read = Box::pin(Originals::read(queues, share, offsets, &mut reserved));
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
    let dead_letters = dead_letters
        [..dead_letters.partition_point(|dead_letter| dead_letter.0 < originals.end)]
        .to_vec();
    // The batch exists twice while it is compressed.
    let needed = originals.bytes + 2 * originals.bytes.max(size_limits.shared_bytes_max());
    poll_fn(|cx| reserved.poll_resize(needed, cx)).await;
    let limit = OvercommitLimit::of(&reserved);
    let source = Arc::clone(share);
    let now = queues.node.wall_time();
    let build = move || {
        let mut content_at = originals.into_contents();
        let dead_letters = dead_letters
            .iter()
            .map(|record| (*record, size_limits.copies.then(|| content_at(record.0))));
        let batch = DeadLetterBatch::build(&source, dead_letters, &size_limits, now)?;
        // The reservation may be the broker's only overcommit, which must not wait for the topic.
        // So it ends with this job.
        let reservation =
            reserved.memory_pool().reserve(MemoryCategory::Requests, batch.bytes.len());
        Ok(DeadLetterBatch { bytes: reservation.attach(batch.bytes), ..batch })
    };
    let job = Box::pin(queues.decompressions.run(memory_pool.tenant(), build));
    match limit.run(job).await {
        Some(Ok(batch)) => Ok(Some(Ok(batch))),
        Some(Err(BuildError::TooLarge(excess))) if !size_limits.drops => Ok(Some(Err(excess))),
        Some(Err(BuildError::TooLarge((bytes, (setting, limit))))) => Err(format!(
            "a dead letter without content has {bytes} bytes, but {setting} is {limit}"
        )),
        Some(Err(BuildError::Failed)) => Err(format!("offset {first} cannot be read")),
        None => Ok(None),
    }
}

/// Checks that the topic accepts dead letters, and returns their size limits. Creates it if that is
/// allowed.
async fn prepare_topic(
    queues: &Queues,
    delegating_principals: &DelegatingPrincipals,
    settings: &GroupSettings,
    name: &TopicName,
) -> Result<SizeLimits, String> {
    if queues.node.image().topic(name).is_none()
        && queues.node.config().queues.dead_letter_auto_create_topics_enable
    {
        delegating_principals.may_create(name)?;
        let creator = TopicCreator::new(&queues.node, &queues.partitions);
        let mut topic = creator.plain_topic(name);
        let configs = [
            ("errors.deadletterqueue.group.enable", "true"),
            ("message.timestamp.type", "CreateTime"),
            ("cleanup.policy", "delete"),
        ];
        topic.configs.extend(configs.map(|(key, value)| (key.into(), Some(value.into()))));
        creator.create(vec![topic]).await;
    }
    let image = queues.node.image();
    let topic = image.topic(name).ok_or_else(|| format!("topic {name} does not exist"))?;
    let config = queues.partitions.resolve_topic(&image, name);
    match why_unsuitable(&config) {
        Some(reason) => Err(format!("topic {name} {reason}")),
        None if image.links().is_copy(topic.id) => {
            Err(format!("topic {name} is the copy of a link"))
        }
        None => Ok(SizeLimits::new(settings, &config)),
    }
}

/// Returns the reason why a topic with this configuration accepts no dead letters.
pub(crate) fn why_unsuitable(config: &TopicConfig) -> Option<&'static str> {
    if !config.accepts_dead_letters {
        Some("needs errors.deadletterqueue.group.enable=true")
    } else if config.cleanup_policy.compact {
        Some("is compacted, so it would refuse records without a key, and delete others")
    } else {
        None
    }
}

async fn produce(
    queues: &Queues,
    name: &TopicName,
    source: PartitionIndex,
    records: bytes::Bytes,
) -> Result<(), String> {
    let image = queues.node.image();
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
    let class = ConnectionClass::Topic(name.clone());
    let response = queues
        .node
        .peers
        .call_in_class("dead-letters", class, leader, &request, PRODUCE_VERSION)
        .await;
    let response = response.map_err(|_| format!("broker {leader} does not respond"))?;
    let mut results =
        response.responses.into_iter().flat_map(|response| response.partition_responses);
    let result = results.next().ok_or_else(|| failed(ErrorCode::UnknownServerError))?;
    share_calls::check(result.error_code).map_err(|code| {
        result.error_message.map_or_else(|| failed(code), |reason| reason.to_string())
    })
}
