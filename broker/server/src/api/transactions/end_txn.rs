//! EndTxn (key 26): commits or aborts a transaction. The response is sent when the decision is
//! final; the partitions learn of it soon after.

use std::sync::Arc;

use engine::txn::{EndTransaction, Producer, TransactionalId};
use protocol::control::Outcome;
use protocol::messages::{EndTxnRequest, EndTxnResponse, ProducerId as WireProducerId};

use super::{compatible_error, producer};
use crate::Broker;
use crate::api::prelude::*;

/// The first version in which a producer gets a new epoch at the end of each transaction (KIP-890).
const TXN_V2_SINCE: i16 = 5;

impl Api for EndTxnRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=5;

    shape!(error_code);
    needs!(Write on TransactionalId(transactional_id));

    fn handle(call: Call<'_>, request: Self) -> Stage<EndTxnResponse> {
        let version = call.version();
        let broker = Arc::clone(call.broker);
        let producer = producer(request.producer_id, request.producer_epoch);
        let end = EndTransaction {
            id: TransactionalId::new(&request.transactional_id),
            producer,
            outcome: if request.committed { Outcome::Commit } else { Outcome::Abort },
            next: producer.next().filter(|_| version >= TXN_V2_SINCE),
        };
        if request.committed && broker.coordinators.commit_gate.is_closed() {
            return Stage::Running(Box::pin(async move {
                broker.coordinators.commit_gate.pass().await;
                decide(broker, version, end)
            }));
        }
        decide(broker, version, end)
    }
}

fn decide(broker: Arc<Broker>, version: i16, end: EndTransaction) -> Stage<EndTxnResponse> {
    if version < TXN_V2_SINCE || end.next.is_some() {
        let ended = broker.coordinators.transactions.call(end);
        return Stage::waiting(async move { to_response(version, ended.await) });
    }
    Stage::running(async move {
        match broker.coordinators.producer_ids.next(broker.epoch()).await {
            Ok(fresh) => {
                let next = Some(Producer::first(fresh));
                let request = EndTransaction { next, ..end };
                to_response(version, broker.coordinators.transactions.call(request).await)
            }
            Err(error) => to_response(version, Err(error)),
        }
    })
}

fn to_response(version: i16, ended: Result<Producer, ErrorCode>) -> EndTxnResponse {
    let response = EndTxnResponse::default();
    match ended {
        Ok(next) if version >= TXN_V2_SINCE => response
            .with_producer_id(WireProducerId(next.id.get()))
            .with_producer_epoch(next.epoch.get()),
        Ok(_) => response,
        Err(error) => response.with_error_code(compatible_error(error, version >= 2).code()),
    }
}
