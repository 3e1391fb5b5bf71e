//! The requests that the broker that changes a link sends to the other brokers.

use std::sync::Arc;
use std::time::Duration;

use engine::controller::ApiError;
use engine::machine::Producer;
use engine::metadata::Image;
use engine::txn::{ImportProducer, TransactionalId};
use protocol::ErrorCode;
use protocol::control::Outcome;
use protocol::ids::{NodeId, ProducerEpoch, TimestampMs, TopicId, TopicName};
use protocol::link::{CoordinateSwitch, ImportedProducer, Progress};
use tokio::time::{sleep, timeout};

use crate::Broker;
use crate::coordinators::groups::in_turn;
use crate::logs::hosted::HostedPartition;

/// The time limit for handling a request. New requests for linked topics wait meanwhile, if an earlier one is slow to finish.
const HANDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay before an import is repeated at a coordinator that is still loading.
const IMPORT_BACKOFF: Duration = Duration::from_millis(20);

/// Sends a request to a broker, which may be this one.
pub(super) async fn call(
    broker: &Broker,
    to: NodeId,
    request: &CoordinateSwitch,
) -> Result<Vec<Progress>, String> {
    let reply = Box::pin(broker.peers.call(to, request, 0)).await;
    let reply = reply.map_err(|_| format!("broker {to} does not respond"))?;
    let why = reply.error_message.as_deref().unwrap_or("it cannot take part in a switch");
    reply.content.ok_or_else(|| format!("broker {to}: {why}"))
}

/// Handles a request that has been authorized.
pub(crate) async fn handle(
    broker: &Arc<Broker>,
    request: CoordinateSwitch,
) -> Result<Vec<Progress>, ApiError> {
    let handling = async {
        match request {
            CoordinateSwitch::Report { topics, drains } => {
                return report(broker, topics, drains).await;
            }
            CoordinateSwitch::Import(producers) => import(broker, &producers).await?,
            CoordinateSwitch::AwaitOffsets(link) => {
                let source = broker.link_source(&link)?;
                drop(source.offsets.lock().await);
            }
            CoordinateSwitch::CopySettings(link) => {
                broker.link_source(&link)?.wants_settings.notify_one()
            }
            CoordinateSwitch::Announce((mut groups, to_source)) => {
                let (image, now) = (broker.image(), broker.platform.clock.instant());
                // A later coordinator would not know which members have released their partitions, and would revoke the new ones.
                groups.retain(|group| {
                    let coordinator = image.coordinator(TopicName::CONSUMER_OFFSETS, &group.id);
                    coordinator.is_some_and(|(_, leader)| leader == Some(broker.node_id))
                });
                broker.links.switching.arrivals.lock().announce(groups, to_source, now);
            }
        }
        Ok(Vec::new())
    };
    let late =
        |_| ApiError::new(ErrorCode::RequestTimedOut, "earlier requests did not finish in time");
    timeout(HANDLE_TIMEOUT, handling).await.map_err(late)?
}

async fn report(
    broker: &Arc<Broker>,
    topics: Vec<(TopicId, TimestampMs)>,
    drains: bool,
) -> Result<Vec<Progress>, ApiError> {
    let has_seen = |image: &Arc<Image>| {
        let mut topics = topics.iter();
        topics.all(|(id, since)| image.links().topic(*id).is_some_and(|it| it.since >= *since))
    };
    let mut images = broker.controller.subscribe();
    if images.wait_for(has_seen).await.is_err() {
        return Err(ApiError::new(ErrorCode::BrokerNotAvailable, "it is shutting down"));
    }
    let gate = Arc::clone(&broker.links.switching.gate);
    let drained = if drains { Some(gate.write_owned().await) } else { None };
    // A hung disk delays the lock of a partition.
    let reported = broker.blocking(move |broker| {
        let (registry, mut reported) = (broker.partitions.registry.topics(), Vec::new());
        for topic in topics.iter().filter_map(|(id, _)| registry.by_id(*id)) {
            let (replicas_min, hosted) =
                (topic.config().min_insync_replicas, topic.partitions.iter());
            let of = |hosted: &Arc<HostedPartition>| {
                progress(broker, hosted, replicas_min, drained.is_some())
            };
            reported.extend(hosted.flatten().filter_map(of));
        }
        reported
    });
    reported.await.map_err(|error| ApiError::new(ErrorCode::UnknownServerError, error.to_string()))
}

/// Returns the progress of a partition, if this broker leads it.
fn progress(
    broker: &Broker,
    hosted: &Arc<HostedPartition>,
    replicas_min: i32,
    is_drained: bool,
) -> Option<Progress> {
    let partition = broker.partitions.observe(hosted).filter(|it| it.leader().is_ok())?;
    let (offsets, producers) = (partition.offsets(), partition.log().producers());
    let coordinator_epoch = producers.iter().map(|(_, state)| state.coordinator_epoch).max();
    let durable =
        offsets.acknowledged(partition.log().config().write_caching).max(offsets.local_start);
    drop(partition);
    if is_drained && durable < offsets.end {
        broker.partitions.flush_queue.enqueue(hosted);
    }
    let image = broker.image();
    let linked = image.links().topic(hosted.topic_id)?;
    let copied_back =
        broker.link_source(&linked.link).ok()?.copied_back.lock().get(&hosted.key()).copied();
    let known = image.partition(&hosted.id.topic, hosted.id.partition)?;
    let replicas_min = usize::try_from(replicas_min).unwrap_or(1).min(known.replicas.len());
    let (key, now) = (hosted.key(), broker.platform.clock.instant());
    let mut ledgers = broker.links.switching.ledgers.lock();
    let ledger = ledgers.entry(key).or_default();
    if is_drained {
        ledger.drained();
    }
    Some(Progress {
        topic: hosted.id.topic.clone(),
        index: hosted.id.partition,
        high_watermark: offsets.high_watermark,
        durable,
        end: offsets.end,
        awaits_copy: match linked.state.is_copy() {
            true => ledger.awaits_copy(offsets.end, now),
            false => copied_back != Some(offsets.end),
        },
        direct_writers: ledger.direct_writers(now),
        has_replicas: known.isr.len() >= replicas_min,
        has_space: broker.partitions.dirs[hosted.log_dir()].space.has_space(),
        coordinator_epoch: coordinator_epoch.unwrap_or(-1),
    })
}

async fn import(broker: &Broker, producers: &[ImportedProducer]) -> Result<(), ApiError> {
    let mut left: Vec<&ImportedProducer> = producers.iter().collect();
    while !left.is_empty() {
        let send = |one: &&ImportedProducer| broker.coordinators.transactions.call(to_request(one));
        let calls: Vec<_> = left.iter().map(send).collect();
        let replies = in_turn(calls).await;
        for (one, reply) in std::mem::take(&mut left).into_iter().zip(replies) {
            match reply {
                Ok(()) => {}
                Err(code) if code.is_retriable() => left.push(one),
                Err(code) => {
                    return Err(ApiError::new(code, format!("cannot import {:?}: {code}", one.id)));
                }
            }
        }
        if !left.is_empty() {
            sleep(IMPORT_BACKOFF).await;
        }
    }
    Ok(())
}

fn to_request(imported: &ImportedProducer) -> ImportProducer {
    ImportProducer {
        id: TransactionalId::new(&imported.id),
        producer: Producer { id: imported.producer, epoch: ProducerEpoch(imported.epoch) },
        timeout: Duration::from_millis(imported.timeout_ms.max(0).unsigned_abs().into()),
        outcome: imported.committed.map(|it| if it { Outcome::Commit } else { Outcome::Abort }),
    }
}
