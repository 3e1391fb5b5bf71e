//! The requests that the broker that changes a link sends to the other brokers.

use std::sync::Arc;
use std::time::Duration;

use engine::controller::ApiError;
use engine::metadata::Image;
use protocol::ErrorCode;
use protocol::ids::{NodeId, TimestampMs, TopicId};
use protocol::link::{CoordinateSwitch, Progress};
use protocol::replication::required_in_sync;
use tokio::time::timeout;

use super::LinkManager;
use crate::logs::hosted::HostedPartition;

/// The time limit for handling a request.
const HANDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// The time after its last batch for which a producer at the source counts as running.
const PRODUCER_IDLE_MIN: Duration = Duration::from_secs(5);

/// Sends a request to a broker, which may be this one.
pub(super) async fn call(
    manager: &LinkManager,
    to: NodeId,
    request: &CoordinateSwitch,
) -> Result<Vec<Progress>, String> {
    let reply = Box::pin(manager.node.peers.call(to, request, 0)).await;
    let reply = reply.map_err(|_| format!("broker {to} does not respond"))?;
    let reason = reply.error_message.as_deref().unwrap_or("it cannot take part in a switch");
    reply.content.ok_or_else(|| format!("broker {to}: {reason}"))
}

/// Handles a request that has been authorized.
pub(crate) async fn handle(
    manager: &Arc<LinkManager>,
    request: CoordinateSwitch,
) -> Result<Vec<Progress>, ApiError> {
    let handling = async {
        match request {
            CoordinateSwitch::Report(topics) => return report(manager, topics).await,
            CoordinateSwitch::AwaitOffsets(link) => {
                let source = manager.source(&link)?;
                drop(source.offsets.lock().await);
            }
            CoordinateSwitch::CopySettings(link) => {
                manager.source(&link)?.wants_settings.notify_one()
            }
        }
        Ok(Vec::new())
    };
    let timed_out = |_| ApiError::new(ErrorCode::RequestTimedOut, "it did not get ready in time");
    timeout(HANDLE_TIMEOUT, handling).await.map_err(timed_out)?
}

async fn report(
    manager: &Arc<LinkManager>,
    topics: Vec<(TopicId, TimestampMs)>,
) -> Result<Vec<Progress>, ApiError> {
    let has_seen = |image: &Arc<Image>| {
        let mut topics = topics.iter();
        topics.all(|(id, since)| {
            image.links().topic(*id).is_some_and(|linked| linked.since >= *since)
        })
    };
    let mut images = manager.node.controller.subscribe();
    if images.wait_for(has_seen).await.is_err() {
        return Err(ApiError::new(ErrorCode::BrokerNotAvailable, "it is shutting down"));
    }
    // A hung disk delays the lock of a partition.
    let shared = Arc::clone(manager);
    let reported = manager.node.platform.workers.run(move || {
        let manager = &*shared;
        let registry = manager.partitions.registry.topics();
        let mut reported = Vec::new();
        for topic in topics.iter().filter_map(|(id, _)| registry.by_id(*id)) {
            let replicas_min = topic.config().min_insync_replicas;
            let hosted = topic.partitions.iter();
            let progress_of =
                |hosted: &Arc<HostedPartition>| progress(manager, hosted, replicas_min);
            reported.extend(hosted.flatten().filter_map(progress_of));
        }
        reported
    });
    reported.await.map_err(|error| ApiError::new(ErrorCode::UnknownServerError, error.to_string()))
}

/// Returns the progress of a partition, if this broker leads it.
fn progress(
    manager: &LinkManager,
    hosted: &Arc<HostedPartition>,
    replicas_min: Option<i32>,
) -> Option<Progress> {
    let partition =
        manager.partitions.observe(hosted).filter(|partition| partition.leader().is_ok())?;
    let offsets = partition.offsets();
    let durable =
        offsets.acknowledged(partition.log().config().write_caching).max(offsets.local_start);
    drop(partition);
    // No request waits for copied records, so nothing else would sync them soon.
    if durable < offsets.end {
        manager.partitions.flush_queue.enqueue(hosted);
    }
    let image = manager.node.image();
    let linked = image.links().topic(hosted.topic_id)?;
    let source = manager.source(&linked.link).ok()?;
    let last_write = source.progress.lock().get(&hosted.key()).and_then(|copy| copy.last_write);
    let recent_write = last_write.filter(|(_, at)| at.elapsed() < PRODUCER_IDLE_MIN);
    let known = image.partition(&hosted.id.topic, hosted.id.partition)?;
    let replicas_min = required_in_sync(replicas_min, known.replicas.len());
    Some(Progress {
        topic: hosted.id.topic.clone(),
        index: hosted.id.partition,
        durable,
        end: offsets.end,
        recent_producer: recent_write.map(|(producer, _)| producer),
        has_replicas: known.isr.len() >= replicas_min,
        has_space: manager.partitions.dirs[hosted.log_dir()].space.has_space(),
    })
}
