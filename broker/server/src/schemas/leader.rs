//! The leader of `_schemas`: how a request reaches it, and how it waits for its replicas.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use engine::controller::{ApiError, ElectLeaders};
use engine::metadata::TopicRef;
use engine::partition::{WaiterId, Watch};
use protocol::ErrorCode;
use protocol::extension::Extension;
use protocol::ids::{Offset, PartitionIndex, TopicName};
use tokio::time::timeout;

use super::SchemaLog;
use super::SchemaLogError;
use crate::logs::hosted::HostedPartition;
use crate::logs::signal::Signal;

/// The only partition that a registry uses.
pub(super) const PARTITION: PartitionIndex = PartitionIndex(0);

/// The time limit for a request to another node. It exceeds the time for which the leader waits for
/// its replicas.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(15);

/// Returns whether `_schemas` exists. Another broker may just have created it, so only the
/// controller can rule that out.
pub(super) async fn topic_exists(schema_log: &SchemaLog) -> Result<bool, SchemaLogError> {
    let exists = || schema_log.node.image().topic(TopicName::SCHEMAS).is_some();
    if exists() {
        return Ok(true);
    }
    // A reply comes only after this broker's image has caught up with the controller's.
    let no_op = ElectLeaders { partitions: Some(Vec::new()) };
    schema_log
        .node
        .controller
        .submit_within(no_op, CALL_TIMEOUT)
        .await
        .map_err(controller_unavailable)?;
    Ok(exists())
}

/// Sends a request to the leader, or runs `serve_locally` if this broker leads. Each task has its
/// own connection.
pub(super) async fn call<E: Extension>(
    schema_log: &SchemaLog,
    task: &'static str,
    request: &E,
    serve_locally: impl Future<Output = Result<E::Response, ApiError>>,
) -> Result<E::Response, SchemaLogError> {
    let leader = schema_log
        .node
        .image()
        .partition(TopicName::SCHEMAS, PARTITION)
        .and_then(|partition| partition.leader);
    let leader = leader.ok_or_else(|| unavailable("it has no leader"))?;
    if leader == schema_log.node.id {
        return serve_locally.await.map_err(|refusal| unavailable(refusal.message));
    }
    let call = Box::pin(schema_log.node.peers.call_for_task(task, leader, request, 0));
    let Ok(Ok(reply)) = timeout(CALL_TIMEOUT, call).await else {
        return Err(unavailable(format!("its leader, broker {leader}, has not responded")));
    };
    reply.content.ok_or_else(|| match reply.error_message {
        Some(message) => unavailable(message.as_str()),
        None => unavailable(format!("its leader, broker {leader}, has no registry; upgrade it")),
    })
}

pub(super) fn unavailable(reason: impl Display) -> SchemaLogError {
    let name = TopicName::SCHEMAS;
    SchemaLogError::Unavailable(format!("topic {name} is not available: {reason}"))
}

pub(super) fn controller_unavailable(error: impl Display) -> SchemaLogError {
    unavailable(format!("the controller has not responded: {error}"))
}

/// Returns the error with which the leader responds.
pub(super) fn refusal(code: ErrorCode) -> ApiError {
    ApiError::new(code, format!("its leader has responded with {code}"))
}

/// Returns this broker's replica.
pub(super) fn hosted(schema_log: &SchemaLog) -> Result<Arc<HostedPartition>, ErrorCode> {
    let topics = schema_log.partitions.registry.topics();
    schema_log.partitions.find(&topics, TopicRef::Name(TopicName::SCHEMAS), PARTITION).cloned()
}

/// Waits until the records before `end` are acknowledged, the replica's role has changed, or the
/// time is up.
pub(super) async fn await_acknowledged(
    schema_log: &SchemaLog,
    hosted: &Arc<HostedPartition>,
    end: Offset,
    wait: Duration,
) -> Result<(), ErrorCode> {
    let signal = Signal::after(1);
    let id = {
        let mut partition = hosted.lock_briefly()?;
        if partition.leader()?.acknowledged() >= end {
            return Ok(());
        }
        partition.park(Watch::Acknowledged, end, signal.waker())
    };
    let _parked = ParkedWaiter { hosted, id };
    schema_log.partitions.flush_queue.enqueue(hosted);
    timeout(wait, signal.fired()).await.unwrap_or_default();
    Ok(())
}

/// A waiter that is removed from the partition when its request ends. Otherwise, waiters would add
/// up while a replica is offline.
struct ParkedWaiter<'a> {
    hosted: &'a HostedPartition,
    id: WaiterId,
}

impl Drop for ParkedWaiter<'_> {
    fn drop(&mut self) {
        if let Some(mut partition) = self.hosted.try_lock() {
            partition.unpark(self.id);
        }
    }
}
