//! Segment repair: rewrites a sealed segment that is corrupt on disk, using the records of another
//! replica.
//!
//! A follower fetches from its leader as a consumer, so that its reported progress does not change.
//! In-sync followers are sources too, and serve such fetches only to other replicas.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use client::Error;
use client::connection::Connection;
use protocol::ErrorCode;
use protocol::batch::BatchHeader;
use protocol::ids::{LeaderEpoch, NodeId, Offset};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use protocol::messages::{BrokerId, FetchRequest};
use storage::compact::swap::Swap;
use storage::log::{AppendError, SegmentRepair, SegmentRepairError, SegmentSnapshot};
use tokio::task::JoinError;

use crate::logs::Partitions;
use crate::logs::hosted::HostedPartition;
use crate::peers::PeerError;

/// The maximum size of one fetch.
const CHUNK_BYTES: i32 = 1 << 20;

/// The reason why a segment was not repaired.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RepairError {
    #[error("no other replica is in sync")]
    NoOtherReplica,
    #[error("cannot connect to broker {0}: {1}")]
    Unreachable(NodeId, PeerError),
    #[error(transparent)]
    Client(#[from] Error),
    #[error("the other replica responded with {0}")]
    Refused(ErrorCode),
    #[error("the other replica has no records at or after offset {0}")]
    NoRecords(Offset),
    #[error(transparent)]
    Rewrite(#[from] SegmentRepairError),
    #[error("the log has changed in the meantime")]
    Changed,
    #[error("cannot replace the segment: {0}")]
    Swap(#[from] AppendError),
    #[error("the task failed: {0}")]
    Panicked(#[from] JoinError),
}

/// The replica to copy from.
#[derive(Clone, Copy, Debug)]
struct Source {
    id: NodeId,
    leads: bool,
    epoch: LeaderEpoch,
}

/// Rewrites a segment and returns the replica that supplied the batches. `truncations` is the log's
/// truncation count at the time when the caller obtained `segment`.
pub(crate) async fn repair(
    partitions: &Arc<Partitions>,
    hosted: &Arc<HostedPartition>,
    segment: &SegmentSnapshot,
    truncations: u64,
) -> Result<NodeId, RepairError> {
    let mut outcome = Err(RepairError::NoOtherReplica);
    for source in sources(partitions, hosted) {
        outcome = repair_from(source, partitions, hosted, segment, truncations).await;
        if outcome.is_ok() {
            break;
        }
    }
    outcome
}

async fn repair_from(
    source: Source,
    partitions: &Arc<Partitions>,
    hosted: &Arc<HostedPartition>,
    segment: &SegmentSnapshot,
    truncations: u64,
) -> Result<NodeId, RepairError> {
    let connection = partitions.node.peers.connect(source.id, "repair").await;
    let connection = connection.map_err(|error| RepairError::Unreachable(source.id, error))?;
    let damaged = segment.clone();
    let mut rewrite =
        partitions.blocking(move |_| damaged.repair()).await?.map_err(SegmentRepairError::from)?;
    while !rewrite.is_complete() {
        match copy(partitions, hosted, &connection, source, rewrite).await? {
            (copied, Ok(())) => rewrite = copied,
            (failed, Err(error)) => {
                partitions.blocking(move |_| failed.discard()).await?;
                return Err(error);
            }
        }
    }
    let hosted = Arc::clone(hosted);
    let finish = move |partitions: &Arc<Partitions>| {
        let swap = rewrite.finish().map_err(SegmentRepairError::from)?;
        swap_in(partitions, &hosted, &swap, truncations)
    };
    partitions.blocking(finish).await??;
    Ok(source.id)
}

/// Returns whether another replica has records in a gap of this one. One that cannot read there has
/// none either.
pub(crate) async fn has_records(
    partitions: &Partitions,
    hosted: &HostedPartition,
    gap: &Range<Offset>,
) -> Result<bool, RepairError> {
    let source = *sources(partitions, hosted).first().ok_or(RepairError::NoOtherReplica)?;
    let connection = partitions.node.peers.connect(source.id, "repair").await;
    let connection = connection.map_err(|error| RepairError::Unreachable(source.id, error))?;
    match fetch(&connection, &request(partitions, hosted, source, gap.start)).await {
        Err(RepairError::Refused(ErrorCode::KafkaStorageError)) => Ok(false),
        records => Ok(BatchHeader::read(&records?).is_ok_and(|first| first.base_offset < gap.end)),
    }
}

/// Returns whether another replica is in sync and alive.
pub(crate) fn has_source(partitions: &Partitions, hosted: &HostedPartition) -> bool {
    !sources(partitions, hosted).is_empty()
}

/// Returns the other live in-sync replicas, the leader first.
fn sources(partitions: &Partitions, hosted: &HostedPartition) -> Vec<Source> {
    let image = partitions.image();
    let partition = image.partition(&hosted.id.topic, hosted.id.partition);
    let Some(partition) = partition else { return Vec::new() };
    let Some(leader) = partition.leader else { return Vec::new() };
    let mut sources = Vec::new();
    for &id in partition.isr.iter() {
        if id != partitions.node.id && image.brokers().is_active(id) {
            sources.push(Source { id, leads: id == leader, epoch: partition.leader_epoch });
        }
    }
    sources.sort_by_key(|source| !source.leads);
    sources
}

/// Copies the next chunk.
async fn copy(
    partitions: &Arc<Partitions>,
    hosted: &HostedPartition,
    connection: &Connection,
    source: Source,
    mut rewrite: SegmentRepair,
) -> Result<(SegmentRepair, Result<(), RepairError>), RepairError> {
    let from = rewrite.next();
    let records = match fetch(connection, &request(partitions, hosted, source, from)).await {
        Ok(records) => records,
        Err(error) => return Ok((rewrite, Err(error))),
    };
    let add = move |_: &Arc<Partitions>| {
        let added = rewrite.add(records).map_err(RepairError::from);
        let is_stuck = added.is_ok() && rewrite.next() == from;
        (rewrite, if is_stuck { Err(RepairError::NoRecords(from)) } else { added })
    };
    Ok(partitions.blocking(add).await?)
}

async fn fetch(connection: &Connection, request: &FetchRequest) -> Result<Bytes, RepairError> {
    let response = connection.call(request).await?;
    let topics = response.responses.into_iter();
    let data = topics.flat_map(|topic| topic.partitions).next().unwrap_or_default();
    let codes = [response.error_code, data.error_code].map(ErrorCode::from_code);
    match codes.into_iter().flatten().find(|code| !code.is_none()) {
        Some(code) => Err(RepairError::Refused(code)),
        None => Ok(data.records.unwrap_or_default()),
    }
}

fn request(
    partitions: &Partitions,
    hosted: &HostedPartition,
    source: Source,
    from: Offset,
) -> FetchRequest {
    let partition = FetchPartition::default()
        .with_partition(hosted.id.partition.get())
        .with_current_leader_epoch(source.epoch.get())
        .with_fetch_offset(from.get())
        .with_last_fetched_epoch(LeaderEpoch::NONE.get())
        .with_partition_max_bytes(CHUNK_BYTES);
    let topic =
        FetchTopic::default().with_topic_id(hosted.topic_id.0).with_partitions(vec![partition]);
    let replica = if source.leads {
        ReplicaState::default().with_replica_id(BrokerId(-1))
    } else {
        ReplicaState::default()
            .with_replica_id(BrokerId(partitions.node.id.get()))
            .with_replica_epoch(partitions.node.peers.epoch())
    };
    FetchRequest::default()
        .with_replica_state(replica)
        .with_max_bytes(CHUNK_BYTES)
        .with_session_epoch(-1)
        .with_topics(vec![topic])
}

/// Replaces a segment with its rewritten copy, unless the log has changed. Blocks.
///
/// The caller pauses the compaction of the log. That cannot be asserted: a shutdown aborts the
/// scrubber, which ends its pause while this still runs on another thread.
pub(crate) fn swap_in(
    partitions: &Partitions,
    hosted: &HostedPartition,
    swap: &Swap,
    truncations: u64,
) -> Result<(), RepairError> {
    let mut partition = hosted.lock().map_err(RepairError::Refused)?;
    // After a truncation, the copy could bring back the records that were removed.
    let is_same = partition.log().truncations() == truncations && partition.is_in_service();
    let removal = if is_same { partition.log_mut().swap_in(swap)? } else { None };
    let Some(removal) = removal else {
        swap.discard(partition.log().disk()).map_err(SegmentRepairError::from)?;
        return Err(RepairError::Changed);
    };
    let now = partitions.node.platform.clock.instant();
    partitions.dirs[hosted.log_dir()].removals.schedule(now, &hosted.id.topic, removal);
    Ok(())
}
