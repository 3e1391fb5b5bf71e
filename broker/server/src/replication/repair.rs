//! Segment repair: rewrites a sealed segment that is corrupt on disk, using the records of another replica.
//!
//! A follower fetches from its leader as a consumer, so that its reported progress does not change. A leader fetches
//! from an in-sync follower, which serves such fetches only to other replicas.

use std::sync::Arc;

use client::Error;
use client::connection::Connection;
use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, NodeId, Offset};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use protocol::messages::{BrokerId, FetchRequest};
use storage::disk::AnyDisk;
use storage::log::{AppendError, SealedSegment, SegmentRepair, SegmentRepairError};
use tokio::task::JoinError;

use super::peer::{PeerError, connect};
use crate::node::Broker;
use crate::node::partitions::hosted::HostedPartition;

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
    Mending(#[from] SegmentRepairError),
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

/// Rewrites a segment and returns the replica that supplied the batches. `truncations` is the log's truncation count at
/// the time when the caller obtained `segment`.
pub(crate) async fn repair(
    broker: &Arc<Broker>,
    hosted: &Arc<HostedPartition>,
    segment: &SealedSegment<AnyDisk>,
    truncations: u64,
) -> Result<NodeId, RepairError> {
    let source = source(broker, hosted).ok_or(RepairError::NoOtherReplica)?;
    let connection = connect(broker, source.id, "repair").await;
    let connection = connection.map_err(|error| RepairError::Unreachable(source.id, error))?;
    let damaged = segment.clone();
    let mut mending =
        broker.blocking(move |_| damaged.repair()).await?.map_err(SegmentRepairError::from)?;
    while !mending.is_complete() {
        match copy(broker, hosted, &connection, source, mending).await? {
            (copied, Ok(())) => mending = copied,
            (failed, Err(error)) => {
                broker.blocking(move |_| failed.discard()).await?;
                return Err(error);
            }
        }
    }
    let held = Arc::clone(hosted);
    broker.blocking(move |broker| swap_in(broker, &held, mending, truncations)).await??;
    Ok(source.id)
}

/// Returns the leader, or an in-sync follower if this broker is the leader.
fn source(broker: &Broker, hosted: &HostedPartition) -> Option<Source> {
    let image = broker.image();
    let partition = image.partition(&hosted.id.topic, hosted.id.partition)?;
    let (leader, epoch, me) = (partition.leader?, partition.leader_epoch, broker.node_id);
    let others = || partition.isr.iter().copied().filter(|id| *id != me);
    let id = match leader == me {
        true => others().find(|id| image.brokers().is_active(*id))?,
        false => leader,
    };
    Some(Source { id, leads: id == leader, epoch })
}

/// Copies the next chunk.
async fn copy(
    broker: &Arc<Broker>,
    hosted: &HostedPartition,
    connection: &Connection,
    source: Source,
    mut mending: SegmentRepair<AnyDisk>,
) -> Result<(SegmentRepair<AnyDisk>, Result<(), RepairError>), RepairError> {
    let from = mending.next();
    let request = request(broker, hosted, source, from);
    let response = match connection.call(&request).await {
        Ok(response) => response,
        Err(error) => return Ok((mending, Err(error.into()))),
    };
    let topics = response.responses.into_iter();
    let data = topics.flat_map(|topic| topic.partitions).next().unwrap_or_default();
    let codes = [response.error_code, data.error_code].map(ErrorCode::from_code);
    if let Some(code) = codes.into_iter().flatten().find(|code| !code.is_none()) {
        return Ok((mending, Err(RepairError::Refused(code))));
    }
    let records = data.records.unwrap_or_default();
    let add = move |_: &Arc<Broker>| {
        let added = mending.add(records).map_err(RepairError::from);
        let is_stuck = added.is_ok() && mending.next() == from;
        (mending, if is_stuck { Err(RepairError::NoRecords(from)) } else { added })
    };
    Ok(broker.blocking(add).await?)
}

fn request(
    broker: &Broker,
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
    let replica = match source.leads {
        true => ReplicaState::default().with_replica_id(BrokerId(-1)),
        false => ReplicaState::default()
            .with_replica_id(BrokerId(broker.node_id.get()))
            .with_replica_epoch(broker.epoch()),
    };
    FetchRequest::default()
        .with_replica_state(replica)
        .with_max_bytes(CHUNK_BYTES)
        .with_session_epoch(-1)
        .with_topics(vec![topic])
}

fn swap_in(
    broker: &Broker,
    hosted: &HostedPartition,
    mending: SegmentRepair<AnyDisk>,
    truncations: u64,
) -> Result<(), RepairError> {
    let swap = mending.finish().map_err(SegmentRepairError::from)?;
    let mut partition = hosted.lock().map_err(RepairError::Refused)?;
    let is_same = partition.log().truncations() == truncations && partition.is_in_service();
    let removal = if is_same { partition.log_mut().swap_in(&swap)? } else { None };
    let Some(removal) = removal else {
        swap.discard(partition.log().disk()).map_err(SegmentRepairError::from)?;
        return Err(RepairError::Changed);
    };
    broker.partitions.removals.note(hosted.log_dir(), broker.platform.clock.instant(), removal);
    Ok(())
}
