//! DescribeTransactions (key 65): returns the state of transactional ids (KIP-664).

use engine::txn::{DescribeTransaction, Described, TransactionalId};
use protocol::messages::describe_transactions_response::{TopicData, TransactionState};
use protocol::messages::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, ProducerId as WireProducerId,
    TopicName as WireTopicName, TransactionalId as WireTransactionalId,
};

use crate::api::prelude::*;
use crate::coordinators::groups::await_sequentially;
use crate::coordinators::transactions::by_topic;

impl Api for DescribeTransactionsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const NEEDS: &str = "Describe on each TransactionalId, and on each Topic that is listed";

    shape!(unique transactional_ids => transaction_states(transactional_id));

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        authorization.each(
            self,
            |request| &mut request.transactional_ids,
            |permissions, id| {
                permissions.require(Operation::Describe, ResourceType::TransactionalId, id)
            },
        );
        authorization.redact(|permissions, response| {
            for transaction in &mut response.transaction_states {
                transaction.topics.retain(|topic| {
                    permissions.may_see(Operation::Describe, ResourceType::Topic, &topic.topic)
                });
            }
        });
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<DescribeTransactionsResponse> {
        let ids = request.transactional_ids.iter().map(|id| TransactionalId::new(id));
        let pending =
            ids.map(|id| call.broker.coordinators.transactions.call(DescribeTransaction { id }));
        let pending: Vec<_> = pending.collect();
        Stage::waiting(async move {
            let described = await_sequentially(pending).await.into_iter().map(state);
            DescribeTransactionsResponse::default().with_transaction_states(described.collect())
        })
    }
}

fn state(described: Described) -> TransactionState {
    let state =
        TransactionState::default().with_transactional_id(WireTransactionalId(wire(&described.id)));
    let known = match described.found {
        Ok(known) => known,
        Err(error) => return state.with_error_code(error.code()),
    };
    let topics = by_topic(&known.partitions).into_iter().map(|(topic, partitions)| {
        TopicData::default().with_topic(WireTopicName(wire(topic))).with_partitions(partitions)
    });
    state
        .with_transaction_state(wire(known.state.name()))
        .with_transaction_timeout_ms(i32::try_from(known.timeout.as_millis()).unwrap_or(i32::MAX))
        .with_transaction_start_time_ms(known.started.get())
        .with_producer_id(WireProducerId(known.producer.id.get()))
        .with_producer_epoch(known.producer.epoch.get())
        .with_topics(topics.collect())
}
