//! ListTransactions (key 66): lists the transactional ids that this broker coordinates (KIP-664).
//! Clients ask every broker.

use std::time::Duration;

use engine::txn::{ListTransactions as List, State, TransactionListing};
use protocol::ids::{ProducerId, TopicName};
use protocol::messages::list_transactions_response::TransactionState;
use protocol::messages::{
    ListTransactionsRequest, ListTransactionsResponse, ProducerId as WireProducerId,
    TransactionalId as WireTransactionalId,
};

use crate::api::call::FILTERS_MAX;
use crate::api::pattern;
use crate::api::prelude::*;
use crate::coordinators::groups::await_sequentially;

impl Api for ListTransactionsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=2;
    const ITEMS_MAX: usize = FILTERS_MAX;
    const NEEDS: &str = "Describe on each TransactionalId that is listed";

    shape!(error_code);

    /// The handler lists only the ids that the client may see. It checks permissions before the
    /// pattern, which may be slower to match.
    fn authorize(&mut self, _: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<ListTransactionsResponse> {
        let pattern =
            request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty());
        let Ok(pattern) = pattern.map(pattern::whole).transpose() else {
            let error = ErrorCode::InvalidRegularExpression.code();
            return Stage::Ready(ListTransactionsResponse::default().with_error_code(error));
        };
        let is_known = |name: &&StrBytes| State::NAMES.contains(&name.as_str());
        let (known, unknown): (Vec<_>, Vec<_>) = request.state_filters.iter().partition(is_known);
        let unknown: Vec<_> = unknown.into_iter().cloned().collect();
        let response = ListTransactionsResponse::default().with_unknown_state_filters(unknown);
        if known.is_empty() && !request.state_filters.is_empty() {
            return Stage::Ready(response);
        }
        if !call.broker.coordinators.unloaded_partitions(TopicName::TRANSACTION_STATE).is_empty() {
            let error = ErrorCode::CoordinatorLoadInProgress.code();
            return Stage::Ready(response.with_error_code(error));
        }
        let list = List {
            states: known.iter().map(|name| name.to_string()).collect(),
            producers: request.producer_id_filters.iter().map(|id| ProducerId(id.0)).collect(),
            open_for: u64::try_from(request.duration_filter).ok().map(Duration::from_millis),
        };
        let pending = call.broker.coordinators.transactions.call_all(&list);
        let permissions = call.permissions;
        let workers = call.broker.node.platform.workers.clone();
        Stage::waiting(async move {
            let mut states = Vec::new();
            for TransactionListing { error, mut transactions } in await_sequentially(pending).await
            {
                if error != ErrorCode::None {
                    return response.with_error_code(error.code());
                }
                let is_wanted = |id: &str| {
                    permissions.may_see(Operation::Describe, ResourceType::TransactionalId, id)
                        && pattern.as_ref().is_none_or(|pattern| pattern.is_match(id))
                };
                let is_long = pattern.is_some() && !transactions.is_empty();
                workers
                    .block_in_place_if(is_long, || transactions.retain(|(id, ..)| is_wanted(id)));
                states.extend(transactions.into_iter().map(|(id, producer, state)| {
                    TransactionState::default()
                        .with_transactional_id(WireTransactionalId(wire(&id)))
                        .with_producer_id(WireProducerId(producer.get()))
                        .with_transaction_state(StrBytes::from_static_str(state.name()))
                }));
            }
            response.with_transaction_states(states)
        })
    }
}
