//! AddPartitionsToTxn (key 24): adds partitions to a transaction before the producer writes to
//! them. Producers send versions 0 to 3. Later versions come from brokers, which add partitions or
//! verify that the producer has added them (KIP-890).

use std::collections::BTreeSet;
use std::sync::Arc;

use engine::metadata::Image;
use engine::txn::{AddPartitions, TransactionalId, VerifyPartitions};
use futures::FutureExt;
use futures::future::{join_all, ready};
use protocol::acl::CLUSTER_NAME;
use protocol::ids::{PartitionIndex, TopicName, TopicPartition};
use protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use protocol::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};

use super::{compatible_error, producer};
use crate::Broker;
use crate::api::prelude::*;
use crate::api::shape::push;

/// The first version that is sent by brokers.
const INTER_BROKER_SINCE: i16 = 4;

impl Api for AddPartitionsToTxnRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=5;
    const NEEDS: &str = "Write on TransactionalId; Write on each Topic; since version 4, only ClusterAction on Cluster";

    errors!(
        error_code,
        results_by_topic_v3_and_below.results_by_partition.partition_error_code,
        results_by_transaction.topic_results.results_by_partition.partition_error_code
    );

    fn refuse_items(self, rejection: &Rejection, response: &mut AddPartitionsToTxnResponse) {
        if rejection.version >= INTER_BROKER_SINCE {
            response.error_code = rejection.code.code();
        }
        for topic in rejection.among(self.v3_and_below_topics) {
            let results = push(&mut response.results_by_topic_v3_and_below);
            results.name = topic.name;
            for index in rejection.among(topic.partitions) {
                let result = push(&mut results.results_by_partition);
                (result.partition_index, result.partition_error_code) =
                    (index, rejection.code.code());
            }
        }
    }

    /// All partitions are added to the transaction, or none.
    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        let permissions = authorization.permissions;
        if authorization.version >= INTER_BROKER_SINCE {
            return permissions.require(
                Operation::ClusterAction,
                ResourceType::Cluster,
                CLUSTER_NAME,
            );
        }
        permissions.require(
            Operation::Write,
            ResourceType::TransactionalId,
            &self.v3_and_below_transactional_id,
        )?;
        let topics = self.v3_and_below_topics.iter();
        let denials: Vec<_> = topics
            .map(|topic| {
                permissions.require(Operation::Write, ResourceType::Topic, &topic.name).err()
            })
            .collect();
        if denials.iter().any(Option::is_some) {
            let mut denials = denials.into_iter();
            authorization.each(
                self,
                |request| &mut request.v3_and_below_topics,
                |_, _| Err(denials.next().flatten().unwrap_or(Denial::NotAttempted)),
            );
        }
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<AddPartitionsToTxnResponse> {
        let version = call.version();
        let broker = Arc::clone(call.broker);
        if version >= INTER_BROKER_SINCE {
            let transactions = request.transactions.into_iter();
            let results: Vec<_> =
                transactions.map(|item| handle_inter_broker(&broker, item)).collect();
            return Stage::waiting(async move {
                AddPartitionsToTxnResponse::default()
                    .with_results_by_transaction(join_all(results).await)
            });
        }
        let topics = request.v3_and_below_topics;
        if named(&topics).any(|item| item.topic.is_internal()) {
            return Stage::Ready(to_response(&topics, refused_as_internal));
        }
        let partitions = match partitions(&topics, &broker.image()) {
            Ok(partitions) => partitions,
            Err(missing) => {
                return Stage::Ready(to_response(&topics, |item| refused(&missing, item)));
            }
        };
        let requested = AddPartitions {
            id: TransactionalId::new(&request.v3_and_below_transactional_id),
            producer: producer(
                request.v3_and_below_producer_id,
                request.v3_and_below_producer_epoch,
            ),
            partitions,
        };
        let added = broker.coordinators.transactions.call_for(Some(&call.peer.tenant()), requested);
        Stage::waiting(async move {
            let code = added
                .await
                .err()
                .map_or(ErrorCode::None, |error| compatible_error(error, version >= 2));
            to_response(&topics, |_| code)
        })
    }
}

/// Returns the requested partitions if all of them exist. Otherwise, the error lists the missing
/// ones, and no partition is added.
fn partitions(
    topics: &[AddPartitionsToTxnTopic],
    image: &Image,
) -> Result<BTreeSet<TopicPartition>, BTreeSet<TopicPartition>> {
    let (existing, missing): (BTreeSet<_>, BTreeSet<_>) = named(topics).partition(|item| {
        image.topic(&item.topic).is_some_and(|topic| topic.partition(item.partition).is_some())
    });
    let count: usize = topics.iter().map(|item| item.partitions.len()).sum();
    if missing.is_empty() && named(topics).count() == count { Ok(existing) } else { Err(missing) }
}

/// Returns the error code for one partition of a request that was refused because some of its
/// partitions do not exist.
fn refused(missing: &BTreeSet<TopicPartition>, item: &TopicPartition) -> ErrorCode {
    if missing.contains(item) {
        ErrorCode::UnknownTopicOrPartition
    } else {
        ErrorCode::OperationNotAttempted
    }
}

/// Returns Kafka's error code for one partition of a client's request that names an internal topic.
fn refused_as_internal(item: &TopicPartition) -> ErrorCode {
    if item.topic.is_internal() {
        ErrorCode::TopicAuthorizationFailed
    } else {
        ErrorCode::OperationNotAttempted
    }
}

fn named(topics: &[AddPartitionsToTxnTopic]) -> impl Iterator<Item = TopicPartition> {
    let topics = topics.iter().filter_map(|item| Some((TopicName::new(&item.name).ok()?, item)));
    topics.flat_map(|(topic, item)| {
        let partitions = item.partitions.iter().map(|index| PartitionIndex(*index));
        partitions.map(move |partition| TopicPartition { topic: topic.clone(), partition })
    })
}

fn results(
    topics: &[AddPartitionsToTxnTopic],
    code: impl Fn(&TopicPartition) -> ErrorCode,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let topics = topics.iter().map(|item| {
        let topic = TopicName::new(&item.name).ok();
        let partitions = item.partitions.iter().map(|index| {
            let partition = PartitionIndex(*index);
            let code = match &topic {
                Some(topic) => code(&TopicPartition { topic: topic.clone(), partition }),
                None => ErrorCode::UnknownTopicOrPartition,
            };
            AddPartitionsToTxnPartitionResult::default()
                .with_partition_index(*index)
                .with_partition_error_code(code.code())
        });
        AddPartitionsToTxnTopicResult::default()
            .with_name(item.name.clone())
            .with_results_by_partition(partitions.collect())
    });
    topics.collect()
}

fn to_response(
    topics: &[AddPartitionsToTxnTopic],
    code: impl Fn(&TopicPartition) -> ErrorCode,
) -> AddPartitionsToTxnResponse {
    AddPartitionsToTxnResponse::default().with_results_by_topic_v3_and_below(results(topics, code))
}

/// Handles a request from another broker, and passes it to the coordinator at once. The reply may
/// wait for markers, but must not hold up later requests.
fn handle_inter_broker(
    broker: &Broker,
    requested: AddPartitionsToTxnTransaction,
) -> impl Future<Output = AddPartitionsToTxnResult> + Send + use<> {
    let AddPartitionsToTxnTransaction { transactional_id, topics, verify_only, .. } = requested;
    let id = TransactionalId::new(&transactional_id);
    let producer = producer(requested.producer_id, requested.producer_epoch);
    let outcome = if verify_only {
        let partitions = named(&topics).collect();
        let missing =
            broker.coordinators.transactions.call(VerifyPartitions { id, producer, partitions });
        let code = |item: &TopicPartition, missing: &Result<BTreeSet<_>, _>| match missing {
            Ok(missing) if missing.contains(item) => ErrorCode::InvalidTxnState,
            Ok(_) => ErrorCode::None,
            Err(error) => *error,
        };
        missing.map(move |missing| results(&topics, |item| code(item, &missing))).boxed()
    } else {
        // Refuse topics that are not in this broker's metadata yet: the coordinator would treat
        // them as deleted, and write no marker.
        match partitions(&topics, &broker.image()) {
            Ok(partitions) => {
                let added = broker.coordinators.transactions.call(AddPartitions {
                    id,
                    producer,
                    partitions,
                });
                let code = |added: Result<(), _>| added.err().unwrap_or(ErrorCode::None);
                added.map(code).map(move |code| results(&topics, |_| code)).boxed()
            }
            Err(missing) => ready(results(&topics, |item| refused(&missing, item))).boxed(),
        }
    };
    outcome.map(|results| {
        AddPartitionsToTxnResult::default()
            .with_transactional_id(transactional_id)
            .with_topic_results(results)
    })
}
