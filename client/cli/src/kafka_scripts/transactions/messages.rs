//! The error messages of Kafka's admin client for each request.

use client::admin::TransactionInPartition;
use client::error::Error;
use protocol::ErrorCode as E;
use protocol::ids::{NodeId, TopicPartition};

use crate::kafka_scripts::JavaException;

/// Formats the final message of the tool: what failed, and why.
pub(super) fn failed(what: impl std::fmt::Display, reason: &str) -> String {
    format!("{what}: {reason}. Enable debug logging for additional detail.")
}

fn plain(error: Error) -> String {
    JavaException::from(error).message().to_owned()
}

pub(super) fn of_describe(id: &str, error: Error) -> String {
    let reason = match error.code() {
        Some(E::TransactionalIdNotFound) => "because the ID could not be found",
        Some(E::TransactionalIdAuthorizationFailed) => "due to authorization failure",
        Some(_) => "due to unexpected error",
        None => return plain(error),
    };
    format!("DescribeTransactions request for transactionalId `{id}` failed {reason}")
}

pub(super) fn of_fence(id: &str, error: Error) -> String {
    let reason = match error.code() {
        Some(E::ClusterAuthorizationFailed) => "cluster authorization failure",
        Some(E::TransactionalIdAuthorizationFailed) => "transactional ID authorization failure",
        Some(_) => "unexpected error",
        None => return plain(error),
    };
    format!("InitProducerId request for transactionalId `{id}` failed due to {reason}")
}

pub(super) fn of_producers(
    partition: &TopicPartition,
    broker: Option<NodeId>,
    error: Error,
) -> String {
    let reason = match (error.code(), broker) {
        // Kafka's tool retries these errors for a minute, so it has no specific message for them.
        (None | Some(E::UnknownTopicOrPartition), _) => return plain(error),
        (Some(E::NotLeaderOrFollower), Some(id)) => format!("on brokerId {id}"),
        (Some(E::TopicAuthorizationFailed), _) => {
            format!("due to authorization failure on topic `{}`", partition.topic)
        }
        _ => "due to unexpected error".into(),
    };
    format!("Failed to describe active producers for partition {partition} {reason}")
}

/// Formats the transaction to abort, like `AbortTransactionSpec.toString()` in Java.
pub(super) fn spec(partition: &TopicPartition, transaction: TransactionInPartition) -> String {
    let TransactionInPartition { producer, epoch, coordinator_epoch } = transaction;
    format!(
        "AbortTransactionSpec(topicPartition={partition}, producerId={producer}, producerEpoch={epoch}, coordinatorEpoch={coordinator_epoch})"
    )
}

pub(super) fn of_abort(spec: &str, coordinator_epoch: i32, error: Error) -> String {
    let reason = match error.code() {
        Some(E::ClusterAuthorizationFailed) => "due to cluster authorization error".into(),
        Some(E::InvalidProducerEpoch) => "due an invalid producer epoch".into(),
        Some(E::TransactionCoordinatorFenced) => format!(
            "since the provided coordinator epoch {coordinator_epoch} has been fenced by the active coordinator"
        ),
        Some(_) => format!("due to unexpected error: {}", plain(error)),
        None => return plain(error),
    };
    format!("WriteTxnMarkers request with {spec} failed {reason}")
}
