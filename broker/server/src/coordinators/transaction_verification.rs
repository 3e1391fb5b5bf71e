//! Asks a transaction's coordinator, on any broker, to add partitions to the transaction or to
//! verify that they are part of it (KIP-890).

use std::collections::BTreeSet;

use engine::txn::{AddPartitions, VerifyPartitions};
use protocol::ids::{NodeId, TopicName, TopicPartition};
use protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, ProducerId as WireProducerId,
    TopicName as WireTopicName, TransactionalId as WireTransactionalId,
};
use protocol::{ErrorCode, StrBytes};
use tokio::time::timeout;

use super::Coordinators;
use super::transactions::by_topic;
use crate::peers::ConnectionClass;
use crate::scheduling::Tenant;

/// The first version that brokers send to each other, and that supports `verify_only` (KIP-890).
const BROKER_VERSION: i16 = 4;

impl Coordinators {
    /// Makes sure that the transaction's coordinator has registered these partitions, so that it
    /// writes markers to them when the transaction ends. `adds` is true if the producer relies on
    /// the brokers to add the partitions (`transaction.version` 2).
    pub(crate) async fn add_or_verify_transaction(
        &self,
        tenant: &Tenant,
        asked: VerifyPartitions,
        adds: bool,
    ) -> Result<(), ErrorCode> {
        let location = self.node.image().coordinator(TopicName::TRANSACTION_STATE, &asked.id);
        // The client looks for the coordinator again, and retries.
        let coordinator =
            location.and_then(|(_, leader)| leader).ok_or(ErrorCode::NotEnoughReplicas)?;
        let missing = if coordinator != self.node.id {
            let response = self.call_remote_coordinator(coordinator, tenant, &asked, adds).await?;
            missing_partitions(&response, asked)
        } else if adds {
            let VerifyPartitions { id, producer, partitions } = asked;
            let request = AddPartitions { id, producer, partitions };
            self.transactions.call_for(Some(tenant), request).await.map(|()| BTreeSet::new())
        } else {
            self.transactions.call(asked).await
        };
        match missing {
            Ok(missing) if missing.is_empty() => Ok(()),
            Ok(_) => Err(ErrorCode::InvalidTxnState),
            // The coordinator has just moved, is being loaded, or does not know the topic yet: the
            // client sends the records again.
            Err(
                ErrorCode::UnknownTopicOrPartition
                | ErrorCode::OperationNotAttempted
                | ErrorCode::NotCoordinator
                | ErrorCode::CoordinatorLoadInProgress
                | ErrorCode::CoordinatorNotAvailable
                | ErrorCode::ConcurrentTransactions,
            ) => Err(ErrorCode::NotEnoughReplicas),
            Err(ErrorCode::ProducerFenced) => Err(ErrorCode::InvalidProducerEpoch),
            Err(error) => Err(error),
        }
    }

    /// Sends the request to a coordinator on another broker. An error is ready for the producer.
    async fn call_remote_coordinator(
        &self,
        coordinator: NodeId,
        tenant: &Tenant,
        asked: &VerifyPartitions,
        adds: bool,
    ) -> Result<AddPartitionsToTxnResponse, ErrorCode> {
        let request = to_request(asked, adds);
        // The response waits for the markers of the previous transaction, which its tenant can
        // delay.
        let class = ConnectionClass::Tenant(tenant.clone());
        let peers = &self.node.peers;
        let call =
            peers.call_in_class("transactions", class, coordinator, &request, BROKER_VERSION);
        // If this broker is cut off, the client's retry finds that its lease has ended.
        let limit = self.node.config().node.broker_session_timeout;
        let Ok(Ok(response)) = timeout(limit, call).await else {
            // The coordinator or this broker will soon be replaced.
            return Err(ErrorCode::NotEnoughReplicas);
        };
        if response.error_code != 0 {
            return Err(to_error(response.error_code));
        }
        Ok(response)
    }
}

/// Returns the partitions that are not part of the transaction. If one is not, all of them count as
/// missing.
fn missing_partitions(
    response: &AddPartitionsToTxnResponse,
    asked: VerifyPartitions,
) -> Result<BTreeSet<TopicPartition>, ErrorCode> {
    let topics = response.results_by_transaction.iter().flat_map(|result| &result.topic_results);
    for partition in topics.flat_map(|topic| &topic.results_by_partition) {
        if partition.partition_error_code == 0 {
            continue;
        }
        return match to_error(partition.partition_error_code) {
            ErrorCode::InvalidTxnState => Ok(asked.partitions),
            other => Err(other),
        };
    }
    Ok(BTreeSet::new())
}

fn to_error(code: i16) -> ErrorCode {
    ErrorCode::from_code(code).unwrap_or(ErrorCode::InvalidTxnState)
}

fn to_request(request: &VerifyPartitions, adds: bool) -> AddPartitionsToTxnRequest {
    let wire = |text: &str| StrBytes::from_string(text.to_owned());
    let topics = by_topic(&request.partitions).into_iter().map(|(topic, partitions)| {
        AddPartitionsToTxnTopic::default()
            .with_name(WireTopicName(wire(topic)))
            .with_partitions(partitions)
    });
    let transaction = AddPartitionsToTxnTransaction::default()
        .with_transactional_id(WireTransactionalId(wire(&request.id)))
        .with_producer_id(WireProducerId(request.producer.id.get()))
        .with_producer_epoch(request.producer.epoch.get())
        .with_verify_only(!adds)
        .with_topics(topics.collect());
    AddPartitionsToTxnRequest::default().with_transactions(vec![transaction])
}
