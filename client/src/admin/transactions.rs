//! The state that coordinators keep for each `transactional.id` (KIP-664).

use std::time::Duration;

use futures::stream::{self, StreamExt};
use protocol::ids::{
    NodeId, PartitionIndex, ProducerEpoch, ProducerId, TimestampMs, TopicName, TopicPartition,
};
use protocol::messages::describe_transactions_response::TransactionState;
use protocol::messages::{
    ApiKey, DescribeTransactionsRequest, InitProducerIdRequest, ListTransactionsRequest,
};
use protocol::{ErrorCode, messages};

use super::{Admin, ItemResults, text};
use crate::boxed;
use crate::cluster::{ConnectionType, CoordinatorType};
use crate::error::Error;

/// The first version that can filter by a pattern (KIP-1152).
const WITH_PATTERN: i16 = 2;
/// The maximum number of ids that are described concurrently. A caller may ask for thousands.
const CONCURRENT_MAX: usize = 32;

/// Selects transactional ids that match all of these fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransactionFilter {
    /// Kafka's names for the states to include; empty for all.
    pub states: Vec<String>,
    /// The producer ids to include; empty for all.
    pub producers: Vec<ProducerId>,
    /// The minimum time for which the transaction has been open.
    pub open_for: Option<Duration>,
    /// A regular expression that must match the whole id. Requires Kafka 4.1.
    pub pattern: Option<String>,
}

/// A transaction in the list of transactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedTransaction {
    /// The `transactional.id`.
    pub id: String,
    /// The current producer id.
    pub producer: ProducerId,
    /// Kafka's name for its state, such as `Ongoing` or `CompleteCommit`.
    pub state: String,
    /// Its coordinator.
    pub coordinator: NodeId,
}

/// The description of a transactional id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionDescription {
    /// Its coordinator.
    pub coordinator: NodeId,
    /// Kafka's name for its state.
    pub state: String,
    /// The current producer id.
    pub producer: ProducerId,
    /// The current producer epoch. Producers with an older one are fenced.
    pub epoch: ProducerEpoch,
    /// The transaction timeout in milliseconds.
    pub timeout_ms: i32,
    /// The start of the current transaction, or of the last one.
    pub started: Option<TimestampMs>,
    /// The partitions of the transaction that have no marker yet.
    pub partitions: Vec<TopicPartition>,
}

impl Admin {
    /// Lists the transactional ids of all coordinators.
    #[boxed]
    pub async fn list_transactions(
        &self,
        filter: &TransactionFilter,
    ) -> Result<Vec<ListedTransaction>, Error> {
        self.known_transactions(filter).await?.complete()
    }

    /// Lists the transactional ids that one broker coordinates.
    #[boxed]
    pub async fn list_transactions_of(
        &self,
        id: NodeId,
        filter: &TransactionFilter,
    ) -> Result<Vec<ListedTransaction>, Error> {
        self.cluster
            .retrying(|| async {
                let connection = self.cluster.node(id, ConnectionType::Ordinary).await?;
                let version =
                    connection.versions().pick(ApiKey::ListTransactions, connection.address())?;
                if filter.pattern.is_some() && version < WITH_PATTERN {
                    let what = "it cannot filter transactions by pattern".into();
                    return Err(Error::Unsupported { address: connection.address().clone(), what });
                }
                let response = connection.call(&request(filter)).await?;
                let operation = || format!("list the transactions of broker {id}");
                Error::check(response.error_code, None, operation)?;
                let listed = response.transaction_states.iter().map(|one| ListedTransaction {
                    id: one.transactional_id.to_string(),
                    producer: ProducerId(one.producer_id.0),
                    state: one.transaction_state.to_string(),
                    coordinator: id,
                });
                Ok(listed.collect())
            })
            .await
    }

    /// Describes transactional ids. An unknown id fails with TRANSACTIONAL_ID_NOT_FOUND.
    #[boxed]
    pub async fn describe_transactions(
        &self,
        ids: &[&str],
    ) -> ItemResults<String, TransactionDescription> {
        let describing = ids.iter().map(|id| async {
            let described = self.describe_transaction(id).await;
            ((*id).to_owned(), described)
        });
        stream::iter(Vec::from_iter(describing)).buffered(CONCURRENT_MAX).collect().await
    }

    /// Describes one transactional id.
    #[boxed]
    pub async fn describe_transaction(&self, id: &str) -> Result<TransactionDescription, Error> {
        let request =
            &DescribeTransactionsRequest::default().with_transactional_ids(vec![text(id).into()]);
        let operation = || format!("describe transactional id \"{id}\"");
        self.cluster
            .on_coordinator(
                CoordinatorType::Transaction,
                id,
                |coordinator, connection| async move {
                    let response = connection.call(request).await?;
                    let missing =
                        || Error::refused(operation(), ErrorCode::TransactionalIdNotFound, None);
                    let state = response.transaction_states.first().ok_or_else(missing)?;
                    Error::check(state.error_code, None, operation)?;
                    Ok(description(state, coordinator))
                },
            )
            .await
    }

    /// Fences the producer of a transactional id, which aborts its open transaction. Creates the id
    /// if it is unknown.
    #[boxed]
    pub async fn fence_producer(&self, id: &str) -> Result<(), Error> {
        let request = &InitProducerIdRequest::default()
            .with_transactional_id(Some(text(id).into()))
            .with_transaction_timeout_ms(self.change_timeout_ms())
            .with_producer_id(messages::ProducerId(ProducerId::NONE.get()))
            .with_producer_epoch(ProducerEpoch::NONE.get());
        self.cluster
            .on_coordinator(CoordinatorType::Transaction, id, |_, connection| async move {
                let response = connection.call(request).await?;
                Error::check(response.error_code, None, || {
                    format!("fence transactional id \"{id}\"")
                })
            })
            .await
    }
}

fn request(filter: &TransactionFilter) -> ListTransactionsRequest {
    let open_for = filter.open_for.map(|open_for| i64::try_from(open_for.as_millis()));
    ListTransactionsRequest::default()
        .with_state_filters(filter.states.iter().map(|state| text(state)).collect())
        .with_producer_id_filters(
            filter.producers.iter().map(|id| messages::ProducerId(id.get())).collect(),
        )
        .with_duration_filter(open_for.map_or(-1, |ms| ms.unwrap_or(i64::MAX)))
        .with_transactional_id_pattern(filter.pattern.as_deref().map(text))
}

fn description(state: &TransactionState, coordinator: NodeId) -> TransactionDescription {
    let partitions = state.topics.iter().filter_map(|topic| {
        let name = TopicName::new(&topic.topic).ok()?;
        Some(topic.partitions.iter().map(move |index| TopicPartition {
            topic: name.clone(),
            partition: PartitionIndex(*index),
        }))
    });
    TransactionDescription {
        coordinator,
        state: state.transaction_state.to_string(),
        producer: ProducerId(state.producer_id.0),
        epoch: ProducerEpoch(state.producer_epoch),
        timeout_ms: state.transaction_timeout_ms,
        started: Some(state.transaction_start_time_ms).filter(|ms| *ms >= 0).map(TimestampMs),
        partitions: partitions.flatten().collect(),
    }
}
