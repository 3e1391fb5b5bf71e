//! The producer state of partitions, and aborting transactions in a single partition (KIP-664).

use std::collections::BTreeMap;

use protocol::ids::{
    NodeId, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TimestampMs, TopicName,
    TopicPartition,
};
use protocol::messages::describe_producers_request::TopicRequest;
use protocol::messages::describe_producers_response::{PartitionResponse, ProducerState};
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::messages::{self, DescribeProducersRequest, WriteTxnMarkersRequest};

use super::{Admin, text};
use crate::boxed;
use crate::cluster::ConnectionType;
use crate::cluster::leaders::{PartitionResults, call_leaders_with_retries};
use crate::error::Error;
use crate::wire::by_topic;

/// The maximum number of partitions per request. Each partition may have thousands of producers.
const PARTITIONS_MAX: usize = 500;

/// The state of a producer in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ActiveProducer {
    /// The producer id.
    pub id: ProducerId,
    /// The epoch of its last write.
    pub epoch: ProducerEpoch,
    /// The sequence number of its last record.
    pub last_sequence: Sequence,
    /// The timestamp of its last record.
    pub last_timestamp: TimestampMs,
    /// The epoch of the coordinator that last ended one of its transactions in this partition, if
    /// any.
    pub coordinator_epoch: Option<i32>,
    /// The first offset of its open transaction in this partition, if any.
    pub open_since: Option<Offset>,
}

/// The producers of each partition.
pub type ProducersByPartition = BTreeMap<TopicPartition, Result<Vec<ActiveProducer>, Error>>;

/// Identifies a producer's transaction within one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionInPartition {
    /// The producer id.
    pub producer: ProducerId,
    /// The producer epoch.
    pub epoch: ProducerEpoch,
    /// The epoch of the coordinator that ends it. A partition rejects markers with an older epoch
    /// than the last one it saw.
    pub coordinator_epoch: i32,
}

impl ActiveProducer {
    /// Identifies the open transaction. The coordinator epoch defaults to 0, since a partition
    /// accepts any epoch before the first marker.
    pub fn transaction(&self) -> TransactionInPartition {
        TransactionInPartition {
            producer: self.id,
            epoch: self.epoch,
            coordinator_epoch: self.coordinator_epoch.unwrap_or(0),
        }
    }
}

impl Admin {
    /// Asks the leader of each partition for its producers.
    pub async fn describe_producers(
        &self,
        partitions: impl IntoIterator<Item = TopicPartition>,
    ) -> Result<ProducersByPartition, Error> {
        self.describe_producers_on_leaders(partitions.into_iter().collect()).await
    }

    #[boxed]
    async fn describe_producers_on_leaders(
        &self,
        partitions: Vec<TopicPartition>,
    ) -> Result<ProducersByPartition, Error> {
        let wanted = partitions.into_iter().map(|partition| (partition, ())).collect();
        call_leaders_with_retries(&self.cluster, &wanted, |leader, wanted| async move {
            let partitions: Vec<TopicPartition> =
                wanted.into_iter().map(|(partition, ())| partition).collect();
            self.producers_of(leader, &partitions).await
        })
        .await
    }

    /// Asks one broker for the producers of these partitions. The broker must have a replica of
    /// each.
    #[boxed]
    pub async fn describe_producers_on(
        &self,
        broker: NodeId,
        partitions: &[TopicPartition],
    ) -> Result<ProducersByPartition, Error> {
        Ok(self.producers_of(broker, partitions).await?.into_iter().collect())
    }

    async fn producers_of(
        &self,
        broker: NodeId,
        partitions: &[TopicPartition],
    ) -> Result<PartitionResults<Vec<ActiveProducer>>, Error> {
        let connection = self.cluster.node(broker, ConnectionType::Ordinary).await?;
        let mut results = PartitionResults::new();
        for chunk in partitions.chunks(PARTITIONS_MAX) {
            let response = connection.call(&request(chunk)).await?;
            for topic in &response.topics {
                let Ok(name) = TopicName::new(&topic.name) else { continue };
                results.extend(topic.partitions.iter().map(|partition| {
                    let index = PartitionIndex(partition.partition_index);
                    let topic_partition = TopicPartition { topic: name.clone(), partition: index };
                    let producers = producers(&topic_partition, partition);
                    (topic_partition, producers)
                }));
            }
        }
        Ok(results)
    }

    /// Aborts a transaction in one partition without asking its coordinator, for hanging
    /// transactions that no coordinator tracks.
    #[boxed]
    pub async fn abort_transaction(
        &self,
        partition: &TopicPartition,
        transaction: TransactionInPartition,
    ) -> Result<(), Error> {
        let wanted = BTreeMap::from([(partition.clone(), transaction)]);
        let each = call_leaders_with_retries(&self.cluster, &wanted, |leader, wanted| async move {
            let mut results = PartitionResults::new();
            for (partition, transaction) in wanted {
                let aborted = self.abort_on(leader, &partition, transaction).await;
                results.push((partition, aborted));
            }
            Ok(results)
        });
        each.await?.into_values().collect()
    }

    async fn abort_on(
        &self,
        leader: NodeId,
        topic_partition: &TopicPartition,
        transaction: TransactionInPartition,
    ) -> Result<(), Error> {
        let topic = WritableTxnMarkerTopic::default()
            .with_name(text(&topic_partition.topic).into())
            .with_partition_indexes(vec![topic_partition.partition.get()]);
        let marker = WritableTxnMarker::default()
            .with_producer_id(messages::ProducerId(transaction.producer.get()))
            .with_producer_epoch(transaction.epoch.get())
            .with_coordinator_epoch(transaction.coordinator_epoch)
            .with_transaction_result(false)
            .with_topics(vec![topic]);
        let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
        let response =
            self.cluster.node(leader, ConnectionType::Ordinary).await?.call(&request).await?;
        let topics = response.markers.iter().flat_map(|marker| &marker.topics);
        for partition in topics.flat_map(|topic| &topic.partitions) {
            Error::check(partition.error_code, None, || {
                format!(
                    "abort the transaction of producer {} in {topic_partition}",
                    transaction.producer
                )
            })?;
        }
        Ok(())
    }
}

fn request(partitions: &[TopicPartition]) -> DescribeProducersRequest {
    let indexes =
        partitions.iter().map(|topic_partition| (topic_partition, topic_partition.partition.get()));
    DescribeProducersRequest::default().with_topics(by_topic(indexes, |name, partitions| {
        TopicRequest::default().with_name(name).with_partition_indexes(partitions)
    }))
}

fn producers(
    partition: &TopicPartition,
    response: &PartitionResponse,
) -> Result<Vec<ActiveProducer>, Error> {
    let operation = || format!("describe the producers of {partition}");
    Error::check(response.error_code, response.error_message.as_deref(), operation)?;
    Ok(response.active_producers.iter().map(producer).collect())
}

fn producer(state: &ProducerState) -> ActiveProducer {
    ActiveProducer {
        id: ProducerId(state.producer_id.0),
        // The epoch has 32 bits on the wire, but only 16 are used.
        epoch: ProducerEpoch(i16::try_from(state.producer_epoch).unwrap_or(i16::MAX)),
        last_sequence: Sequence(state.last_sequence),
        last_timestamp: TimestampMs(state.last_timestamp),
        coordinator_epoch: Some(state.coordinator_epoch).filter(|epoch| *epoch >= 0),
        open_since: Some(state.current_txn_start_offset).filter(|at| *at >= 0).map(Offset),
    }
}
