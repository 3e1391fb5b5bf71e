//! TxnOffsetCommit (key 28): commits a group's offsets as part of a transaction.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use engine::group::{
    CommitPartition, CommitTopic, Generation, OffsetCommit, OffsetCommitReply, StageOffsets,
};
use engine::machine::MarkerCursor;
use engine::metadata::{Image, TopicRef};
use engine::txn::{TransactionalId, VerifyPartitions};
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicName};
use protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use protocol::messages::{
    TopicName as WireTopicName, TxnOffsetCommitRequest, TxnOffsetCommitResponse,
};

use super::producer;
use crate::Broker;
use crate::api::prelude::*;
use crate::scheduling::Tenant;

impl Api for TxnOffsetCommitRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=5;

    shape!(topics(name).partitions(partition_index) => topics.partitions(partition_index));
    needs!(Write on TransactionalId(transactional_id), Read on Group(group_id); Read on each Topic in topics(name));

    fn handle(call: Call<'_>, request: Self) -> Stage<TxnOffsetCommitResponse> {
        let version = call.version();
        let broker = Arc::clone(call.broker);
        if request.group_id.is_empty() {
            return Stage::Ready(respond(version, &request, |_, _| ErrorCode::InvalidGroupId));
        }
        let mut staged = staged(&request, &broker.image());
        let tenant = call.peer.tenant();
        Stage::running(async move {
            match verify_partition(&broker, &tenant, &request, version >= TXN_V2_SINCE).await {
                Ok(verified_at) => staged.verified_at = verified_at,
                // TRANSACTION_ABORTABLE lets the client abort and continue, whereas
                // INVALID_TXN_STATE is fatal.
                Err(ErrorCode::InvalidTxnState) if version >= ABORTABLE_SINCE => {
                    return respond(version, &request, |_, _| ErrorCode::TransactionAbortable);
                }
                Err(error) => return respond(version, &request, |_, _| error),
            }
            to_response(version, &request, &broker.coordinators.call_group(&tenant, staged).await)
        })
    }
}

/// The first version whose clients all retry after COORDINATOR_LOAD_IN_PROGRESS (KAFKA-7296).
const LOADING_SINCE: i16 = 2;
/// The first version whose clients understand TRANSACTION_ABORTABLE (KIP-890).
const ABORTABLE_SINCE: i16 = 4;
/// The first version whose producers add the offsets partition to a transaction implicitly
/// (KIP-890).
const TXN_V2_SINCE: i16 = 5;

/// Makes sure that the transaction includes the partition that stores the group's offsets. Unless
/// `adds` is set, returns a [`MarkerCursor`], which is used later to check whether the transaction
/// may have ended in the meantime.
async fn verify_partition(
    broker: &Broker,
    tenant: &Tenant,
    request: &TxnOffsetCommitRequest,
    adds: bool,
) -> Result<Option<MarkerCursor>, ErrorCode> {
    let partition_key = broker.image().coordinator(TopicName::CONSUMER_OFFSETS, &request.group_id);
    let (partition_key, _) = partition_key.ok_or(ErrorCode::NotCoordinator)?;
    // Producers that add partitions implicitly have a new epoch for each transaction, which fences
    // late offsets.
    let cursor = if adds { None } else { Some(current_cursor(broker, partition_key.partition)?) };
    let requested = VerifyPartitions {
        id: TransactionalId::new(&request.transactional_id),
        producer: producer(request.producer_id, request.producer_epoch),
        partitions: BTreeSet::from([partition_key]),
    };
    // Clients expect a different retriable error for offset commits than for produce requests.
    broker.coordinators.add_or_verify_transaction(tenant, requested, adds).await.map_err(
        |error| match error {
            ErrorCode::NotEnoughReplicas => ErrorCode::CoordinatorLoadInProgress,
            other => other,
        },
    )?;
    Ok(cursor)
}

/// Returns the current marker cursor of the partition that stores the offsets.
fn current_cursor(broker: &Broker, partition: PartitionIndex) -> Result<MarkerCursor, ErrorCode> {
    let topics = broker.partitions.registry.topics();
    let hosted =
        broker.partitions.find(&topics, TopicRef::Name(TopicName::CONSUMER_OFFSETS), partition);
    let cursor = hosted.and_then(|hosted| hosted.lock()?.marker_cursor());
    cursor.map_err(|_| ErrorCode::NotCoordinator)
}

fn staged(request: &TxnOffsetCommitRequest, image: &Image) -> StageOffsets {
    let topics = request.topics.iter().filter_map(|requested| {
        let topic = image.topic(&requested.name)?;
        let existing = requested.partitions.iter().filter(|partition| {
            topic.partition(PartitionIndex(partition.partition_index)).is_some()
        });
        let partitions = existing.map(|partition| CommitPartition {
            partition: PartitionIndex(partition.partition_index),
            offset: Offset(partition.committed_offset),
            leader_epoch: LeaderEpoch(partition.committed_leader_epoch),
            metadata: partition.committed_metadata.as_deref().unwrap_or_default().into(),
        });
        Some(CommitTopic {
            name: topic.name.clone(),
            id: topic.id,
            partitions: partitions.collect(),
        })
    });
    StageOffsets {
        producer: producer(request.producer_id, request.producer_epoch),
        verified_at: None,
        commit: OffsetCommit {
            group: request.group_id.as_str().into(),
            generation: Generation(request.generation_id_or_member_epoch),
            member_id: request.member_id.as_str().into(),
            instance_id: request.group_instance_id.as_deref().map(Into::into),
            retention: None,
            knows_group_id_not_found: false,
            topics: topics.collect(),
        },
    }
}

fn respond(
    version: i16,
    request: &TxnOffsetCommitRequest,
    code: impl Fn(&str, PartitionIndex) -> ErrorCode,
) -> TxnOffsetCommitResponse {
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| {
            let index = partition.partition_index;
            let code = match code(&topic.name, PartitionIndex(index)) {
                ErrorCode::CoordinatorLoadInProgress if version < LOADING_SINCE => {
                    ErrorCode::CoordinatorNotAvailable
                }
                other => other,
            };
            TxnOffsetCommitResponsePartition::default()
                .with_partition_index(index)
                .with_error_code(code.code())
        });
        TxnOffsetCommitResponseTopic::default()
            .with_name(WireTopicName(wire(&topic.name)))
            .with_partitions(partitions.collect())
    });
    TxnOffsetCommitResponse::default().with_topics(topics.collect())
}

/// Returns the response. Partitions that do not exist were not passed to the coordinator, and are
/// reported as unknown.
fn to_response(
    version: i16,
    request: &TxnOffsetCommitRequest,
    reply: &OffsetCommitReply,
) -> TxnOffsetCommitResponse {
    let mut errors: BTreeMap<&str, BTreeMap<PartitionIndex, ErrorCode>> = BTreeMap::new();
    for topic in &reply.topics {
        // The first result of a repeated partition counts.
        errors
            .entry(topic.name.as_str())
            .or_default()
            .extend(topic.partitions.iter().rev().copied());
    }
    respond(version, request, |name, index| {
        let found = errors.get(name).and_then(|partitions| partitions.get(&index));
        found.copied().unwrap_or(ErrorCode::UnknownTopicOrPartition)
    })
}
