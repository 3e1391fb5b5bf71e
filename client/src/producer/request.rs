//! Produce requests, and the outcome of each batch in the response.

use std::collections::BTreeMap;

use protocol::StrBytes;
use protocol::ids::{Offset, PartitionIndex, TimestampMs, TopicId, TopicName, TopicPartition};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::messages::{ApiKey, ProduceRequest, ProduceResponse, TransactionalId};

use super::batch::Batch;
use super::delivery::{Acked, Outcome};
use super::options::ProducerOptions;
use crate::cluster::ClusterView;
use crate::connection::Connection;
use crate::error::Error;
use crate::wire::millis;

/// The last version that uses topic names. Later ones use topic ids.
const BY_NAME_MAX: i16 = 12;

/// Returns the Produce version for these batches, at most `limit`. A version with topic ids is only
/// used if all ids are known.
pub(super) fn version(
    connection: &Connection,
    view: &ClusterView,
    batches: &[Batch],
    limit: i16,
) -> Result<i16, Error> {
    let known = |batch: &Batch| view.topic_id(&batch.partition.topic) != TopicId::ZERO;
    let limit = if batches.iter().all(known) { limit } else { limit.min(BY_NAME_MAX) };
    connection.versions().pick_up_to(ApiKey::Produce, limit, connection.address())
}

/// Creates a request. Every batch must be encoded.
pub(super) fn build(
    batches: &[Batch],
    view: &ClusterView,
    options: &ProducerOptions,
) -> ProduceRequest {
    let mut topics: BTreeMap<&TopicName, Vec<PartitionProduceData>> = BTreeMap::new();
    for batch in batches {
        let data = PartitionProduceData::default()
            .with_index(batch.partition.partition.get())
            .with_records(batch.encoded());
        topics.entry(&batch.partition.topic).or_default().push(data);
    }
    let topics = topics.into_iter().map(|(name, partitions)| {
        TopicProduceData::default()
            .with_name(StrBytes::from_string(name.to_string()).into())
            .with_topic_id(view.topic_id(name).0)
            .with_partition_data(partitions)
    });
    let id = options.transactional_id.clone();
    ProduceRequest::default()
        .with_transactional_id(id.map(|id| TransactionalId(StrBytes::from_string(id))))
        .with_acks(options.acks.code())
        .with_timeout_ms(millis(options.ack_timeout))
        .with_topic_data(topics.collect())
}

/// The outcome for each partition in a response.
pub(super) struct Outcomes {
    by_partition: BTreeMap<TopicPartition, Outcome>,
}

impl Outcomes {
    /// Reads a response, given the view with which the request was created.
    pub(super) fn read(response: &ProduceResponse, view: &ClusterView) -> Self {
        let mut by_partition = BTreeMap::new();
        for topic in &response.responses {
            let Some(name) = view.topic_name(&topic.name, TopicId(topic.topic_id)) else {
                continue;
            };
            for response in &topic.partition_responses {
                let index = PartitionIndex(response.index);
                let partition = TopicPartition { topic: name.clone(), partition: index };
                let outcome = outcome(&partition, response);
                by_partition.insert(partition, outcome);
            }
        }
        Self { by_partition }
    }

    /// Returns the outcome of a batch. A partition that is missing from the response has failed.
    pub(super) fn of(&mut self, partition: &TopicPartition) -> Outcome {
        self.by_partition.remove(partition).unwrap_or_else(|| {
            let operation = format!("write to {partition}");
            let code = protocol::ErrorCode::UnknownServerError;
            Err(Error::refused(
                operation,
                code,
                Some("the response does not contain the partition"),
            ))
        })
    }
}

fn outcome(partition: &TopicPartition, response: &PartitionProduceResponse) -> Outcome {
    let of_record = response.record_errors.first();
    let of_record = of_record.and_then(|error| error.batch_index_error_message.as_deref());
    let message = of_record.or(response.error_message.as_deref());
    Error::check(response.error_code, message, || format!("write to {partition}"))?;
    let known = |number: i64| Some(number).filter(|number| *number >= 0);
    Ok(Acked {
        base_offset: known(response.base_offset).map(Offset),
        append_time: known(response.log_append_time_ms).map(TimestampMs),
    })
}
