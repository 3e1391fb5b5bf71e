//! The leader's side of an append. Neither a full disk nor a storage quota prevents it, because the
//! registry has its own limits.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::controller::ApiError;
use engine::partition::{AcksAll, AwaitedAck, ProduceError};
use protocol::ErrorCode;
use protocol::batch::validate::{Rules, produced};
use protocol::batch::{RecordBatch, TimestampType};
use protocol::extension::{AppendSchemaLog, SchemaCursor};
use protocol::ids::{LeaderEpoch, TopicName};
use storage::producer::Origin;
use tokio::time::timeout;

use super::SchemaLog;
use super::{cursor, leader};
use crate::logs::hosted::HostedPartition;
use crate::logs::signal::Signal;

/// The time for which an append waits for the replicas.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// A version of Produce whose rules the batch must follow.
const PRODUCE_VERSION: i16 = 9;

/// Appends a batch and waits until it is acknowledged. Returns false if the log does not end at the
/// request's cursor, or has another leader epoch.
pub(crate) async fn serve(
    schema_log: &SchemaLog,
    request: AppendSchemaLog,
) -> Result<bool, ApiError> {
    if !schema_log.node.image().is_registry_topic(TopicName::SCHEMAS) {
        let message = "its leader does not know yet that the brokers have taken it over";
        return Err(ApiError::new(ErrorCode::NotLeaderOrFollower, message));
    }
    let batch = validated(schema_log, request.batch)?;
    let epoch = LeaderEpoch(request.leader_epoch);
    append(schema_log, request.after, epoch, batch).await.map_err(leader::refusal)
}

/// Checks a batch like a producer's, since any client may send one in a cluster without an
/// authorizer.
fn validated(schema_log: &SchemaLog, bytes: Bytes) -> Result<RecordBatch, ApiError> {
    let rules = Rules {
        produce_version: PRODUCE_VERSION,
        max_batch_size: AppendSchemaLog::BATCH_BYTES_MAX,
        compacted: true,
        timestamp_type: TimestampType::CreateTime,
        timestamp_before_max_ms: i64::MAX,
        timestamp_after_max_ms: i64::MAX,
        now: schema_log.node.wall_time(),
        compression: None,
        max_decompressed_record_size: AppendSchemaLog::BATCH_BYTES_MAX,
        decompressed_len_max: AppendSchemaLog::BATCH_BYTES_MAX,
    };
    let batch =
        produced(bytes, &rules).map_err(|error| ApiError::new(error.code, error.message))?.batch;
    if batch.header().has_producer_id() || batch.header().is_transactional() {
        let message = "a batch of the registry must not have a producer id";
        return Err(ApiError::new(ErrorCode::InvalidRecord, message));
    }
    Ok(batch)
}

async fn append(
    schema_log: &SchemaLog,
    after: SchemaCursor,
    epoch: LeaderEpoch,
    batch: RecordBatch,
) -> Result<bool, ErrorCode> {
    let hosted = leader::hosted(schema_log)?;
    let config = schema_log.partitions.resolve_topic(&schema_log.node.image(), &hosted.id.topic);
    let signal = Signal::after(1);
    let bytes = batch.size_in_bytes();
    let all = AcksAll {
        min_insync_replicas: config.min_insync_replicas,
        unreachable: schema_log.node.peers.lease.unreachable_nodes(),
        waiter: signal.waker(),
    };
    let produced = {
        let mut partition = hosted.lock()?;
        let leader = partition.leader_under(&schema_log.node.peers.lease.current())?;
        // An id that was chosen in an earlier epoch may also be in the log of that epoch's leader.
        if leader.epoch() != epoch {
            return Ok(false);
        }
        // The log may then end with an unacknowledged record, which would look like a conflict.
        if !leader.can_acknowledge(all.min_insync_replicas, &all.unreachable) {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        if cursor::find(&partition, after) != Some(partition.offsets().end) {
            return Ok(false);
        }
        let origin = Origin::Client { verified: false };
        hosted.write(|| {
            partition.produce(vec![batch], schema_log.node.wall_time(), origin, Some(all))
        })
    };
    let produced = produced.map_err(|error| match error {
        ProduceError::NotEnoughReplicas => ErrorCode::NotEnoughReplicas,
        ProduceError::Append(error) => schema_log.partitions.append_failed(&hosted, &error),
    })?;
    hosted.metrics.bytes_in.add(bytes as u64);
    let Some(awaited) = produced.awaited else { return Ok(true) };
    schema_log.partitions.flush_queue.enqueue(&hosted);
    let acknowledged = timeout(WAIT_MAX, outcome(schema_log, &hosted, &awaited, signal)).await;
    acknowledged.unwrap_or(Err(ErrorCode::RequestTimedOut)).map(|()| true)
}

/// Waits for the result of an append. The signal is already registered with the partition.
async fn outcome(
    schema_log: &SchemaLog,
    hosted: &HostedPartition,
    awaited: &AwaitedAck,
    mut signal: Arc<Signal>,
) -> Result<(), ErrorCode> {
    loop {
        signal.fired().await;
        let mut partition = hosted.lock()?;
        if let Some(outcome) = partition.produce_result(awaited, None, schema_log.node.wall_time())
        {
            return outcome;
        }
        signal = Signal::after(1);
        partition.park_for(awaited, signal.waker());
    }
}
