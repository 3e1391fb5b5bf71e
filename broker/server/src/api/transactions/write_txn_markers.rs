//! WriteTxnMarkers (key 27): writes the outcome of a transaction to its partitions. A marker is
//! appended like records with `acks=all`, and acknowledged once all replicas have it on disk: a
//! completed transaction can never reopen.

use std::sync::Arc;
use std::time::Duration;

use engine::group::EndStaged;
use engine::metadata::TopicRef;
use engine::partition::{AcksAll, ProduceError};
use protocol::acl::CLUSTER_NAME;
use protocol::control::{EndTransactionMarker, Outcome};
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicName};
use protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use protocol::messages::{ProduceResponse, WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use protocol::tags;
use storage::producer::Origin;
use tokio::time::Instant;

use super::producer;
use crate::Broker;
use crate::api::prelude::*;
use crate::api::records::produce::pending_acks::PendingAcks;
use crate::api::shape::push;

/// The maximum time to wait for replicas to acknowledge a marker. After a timeout, the coordinator
/// retries.
const WAIT_MAX: Duration = Duration::from_secs(10);

impl Api for WriteTxnMarkersRequest {
    const VERSIONS: RangeInclusive<i16> = 1..=2;
    const NEEDS: &str = "ClusterAction or Alter on Cluster";

    errors!(markers.topics.partitions.error_code);

    fn refuse_items(self, rejection: &Rejection, response: &mut WriteTxnMarkersResponse) {
        for marker in rejection.among(self.markers) {
            let topics = push(&mut response.markers);
            topics.producer_id = marker.producer_id;
            for topic in rejection.among(marker.topics) {
                let results = push(&mut topics.topics);
                results.name = topic.name;
                for index in rejection.among(topic.partition_indexes) {
                    let result = push(&mut results.partitions);
                    (result.partition_index, result.error_code) = (index, rejection.code.code());
                }
            }
        }
    }

    /// Brokers write markers to end transactions. Administrators write them to abort hanging
    /// transactions (KIP-664).
    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        authorization.permissions.require_or_cluster(
            Operation::ClusterAction,
            ResourceType::Cluster,
            CLUSTER_NAME,
            Operation::Alter,
        )
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<WriteTxnMarkersResponse> {
        let broker = Arc::clone(call.broker);
        let mut staged = Vec::new();
        let topics = request.markers.iter().flat_map(|marker| &marker.topics);
        let mut pending =
            PendingAcks::with_capacity(topics.map(|topic| topic.partition_indexes.len()).sum());
        // `PendingAcks` reports its results in the form of a produce response.
        let mut written = ProduceResponse::default();
        for marker in &request.markers {
            for topic in &marker.topics {
                let topic_position = written.responses.len();
                let mut partitions = Vec::with_capacity(topic.partition_indexes.len());
                for (partition_position, index) in topic.partition_indexes.iter().enumerate() {
                    let index = PartitionIndex(*index);
                    let position = (topic_position, partition_position);
                    let mut result = PartitionProduceResponse::default().with_index(index.get());
                    if let Err(code) = check_not_stale(&broker, marker, topic, partition_position) {
                        result.error_code = code.code();
                    } else if topic.name.as_str() == TopicName::CONSUMER_OFFSETS {
                        // The group coordinator must learn the outcome, and writes the marker
                        // itself.
                        let ended = EndStaged {
                            producer: producer(marker.producer_id, marker.producer_epoch),
                            marker: end(marker),
                            bumps_epoch: marker.transaction_version >= 2,
                        };
                        staged
                            .push((position, broker.coordinators.groups.end_staged(index, ended)));
                    } else if let Err(code) =
                        append(&broker, marker, topic, index, &mut pending, position)
                    {
                        result.error_code = code.code();
                    }
                    partitions.push(result);
                }
                let result = TopicProduceResponse::default().with_name(topic.name.clone());
                written.responses.push(result.with_partition_responses(partitions));
            }
        }
        let since = Instant::now();
        Stage::waiting(async move {
            let mut written = pending.await_all(&broker, written, since, WAIT_MAX).await;
            for ((topic, partition), outcome) in staged {
                let result = &mut written.responses[topic].partition_responses[partition];
                result.error_code = outcome.await.code();
            }
            to_response(&request.markers, written)
        })
    }
}

fn end(marker: &WritableTxnMarker) -> EndTransactionMarker {
    EndTransactionMarker {
        outcome: if marker.transaction_result { Outcome::Commit } else { Outcome::Abort },
        coordinator_epoch: marker.coordinator_epoch,
    }
}

/// Refuses a marker that is meant for another leader epoch, or that its retry has overtaken. Its
/// transaction may be complete, and it would end the producer's next one. Kafka's tools send neither
/// of the two fields.
fn check_not_stale(
    broker: &Broker,
    marker: &WritableTxnMarker,
    topic: &WritableTxnMarkerTopic,
    partition_position: usize,
) -> Result<(), ErrorCode> {
    if let Some(field) = topic.unknown_tagged_fields.get(&tags::MARKED_LEADER_EPOCHS) {
        let (epochs, _) = field.as_chunks();
        let claimed = epochs.get(partition_position).ok_or(ErrorCode::InvalidRequest)?;
        let index = PartitionIndex(topic.partition_indexes[partition_position]);
        let topics = broker.partitions.registry.topics();
        let hosted = broker.partitions.find(&topics, TopicRef::Name(&topic.name), index)?;
        hosted.lock()?.leader()?.check_epoch(LeaderEpoch(i32::from_be_bytes(*claimed)))?;
    }
    // This is checked last and for each partition, because a slow disk can delay the steps before.
    if let Some(field) = marker.unknown_tagged_fields.get(&tags::MARKER_FENCING_TOKEN) {
        broker.coordinators.marker_fencing.check(&broker.image(), field)?;
    }
    Ok(())
}

/// Appends a marker to one partition, and adds it to `pending` unless it is acknowledged at once.
fn append(
    broker: &Broker,
    marker: &WritableTxnMarker,
    topic: &WritableTxnMarkerTopic,
    index: PartitionIndex,
    pending: &mut PendingAcks,
    position: (usize, usize),
) -> Result<(), ErrorCode> {
    let topics = broker.partitions.registry.topics();
    let hosted = Arc::clone(broker.partitions.find(&topics, TopicRef::Name(&topic.name), index)?);
    let expected_topic_id = topic.unknown_tagged_fields.get(&tags::MARKED_TOPIC);
    if expected_topic_id.is_some_and(|id| **id != *hosted.topic_id.0.as_bytes()) {
        // The topic was recreated, and this broker or the coordinator does not know that yet.
        return Err(ErrorCode::UnknownTopicOrPartition);
    }
    let min_insync_replicas = topics
        .by_id(hosted.topic_id)
        .and_then(|hosted_topic| hosted_topic.config().min_insync_replicas);
    let producer = producer(marker.producer_id, marker.producer_epoch);
    let now = broker.wall_time();
    let batch = end(marker).batch(producer.id, producer.epoch, now, LeaderEpoch(0), Offset::ZERO);
    let unreachable = broker.node.peers.lease.unreachable_nodes();
    let all = AcksAll { min_insync_replicas, unreachable, waiter: pending.waker() };
    let origin = Origin::Markers { transaction_version: marker.transaction_version.into() };
    let mut partition = hosted.lock()?;
    partition.leader_under(&broker.node.peers.lease.current())?;
    if partition.is_linked() {
        // The transaction cannot have written here, and its coordinator would retry an error
        // forever.
        return Ok(());
    }
    let produced = hosted.write(|| partition.produce(vec![batch], now, origin, Some(all)));
    drop(partition);
    let produced = produced.map_err(|error| match error {
        ProduceError::NotEnoughReplicas => ErrorCode::NotEnoughReplicas,
        ProduceError::Append(error) => broker.partitions.append_failed(&hosted, &error),
    })?;
    if let Some(awaited) = produced.awaited {
        broker.partitions.flush_queue.enqueue(&hosted);
        pending.push(hosted, awaited, position);
    }
    Ok(())
}

/// Returns the results of the appends, grouped by marker in the same way as the coordinator's
/// request.
fn to_response(markers: &[WritableTxnMarker], written: ProduceResponse) -> WriteTxnMarkersResponse {
    let mut topics = written.responses.into_iter();
    let markers = markers.iter().map(|marker| {
        let topics = topics.by_ref().take(marker.topics.len()).map(|topic| {
            let partitions = topic.partition_responses.iter().map(|partition| {
                WritableTxnMarkerPartitionResult::default()
                    .with_partition_index(partition.index)
                    .with_error_code(partition.error_code)
            });
            WritableTxnMarkerTopicResult::default()
                .with_name(topic.name.clone())
                .with_partitions(partitions.collect())
        });
        WritableTxnMarkerResult::default()
            .with_producer_id(marker.producer_id)
            .with_topics(topics.collect())
    });
    WriteTxnMarkersResponse::default().with_markers(markers.collect())
}
