//! InitProducerId (key 22): returns an id and an epoch for an idempotent or transactional producer
//! (KIP-98, KIP-360).
//!
//! A producer without a transactional id gets a new id each time, even if it sends its previous
//! one: no other producer can be using the old id, so there is nothing to fence.

use std::sync::Arc;

use engine::txn::{InitProducer, Producer, TransactionalId};
use protocol::ids::ProducerId;
use protocol::messages::{
    InitProducerIdRequest, InitProducerIdResponse, ProducerId as WireProducerId,
};

use super::{compatible_error, producer};
use crate::api::prelude::*;

impl Api for InitProducerIdRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=5;
    const NEEDS: &str =
        "Write on TransactionalId; without one, Write on any Topic or IdempotentWrite on Cluster";

    errors!(error_code);

    fn refuse(self, rejection: &Rejection) -> Stage<InitProducerIdResponse> {
        Stage::Ready(failed(rejection.code))
    }

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        match &self.transactional_id {
            Some(id) => authorization.permissions.require(
                Operation::Write,
                ResourceType::TransactionalId,
                id,
            ),
            None => authorization.permissions.require_idempotent_write(),
        }
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<InitProducerIdResponse> {
        let id = request.transactional_id.as_ref().map(|id| TransactionalId::new(id));
        if id.as_ref().is_some_and(|id| id.is_empty()) {
            return Stage::Ready(failed(ErrorCode::InvalidRequest));
        }
        let version = call.version();
        let broker = Arc::clone(call.broker);
        let tenant = call.peer.tenant();
        Stage::running(async move {
            let fresh = match broker.coordinators.producer_ids.next(broker.epoch()).await {
                Ok(fresh) => fresh,
                Err(code) => return failed(code),
            };
            let Some(id) = id else { return succeeded(Producer::first(fresh)) };
            let known = producer(request.producer_id, request.producer_epoch);
            let requested = InitProducer {
                id,
                timeout: duration(request.transaction_timeout_ms),
                expected: (known.id != ProducerId::NONE).then_some(known),
                fresh,
            };
            match broker.coordinators.transactions.call_for(Some(&tenant), requested).await {
                Ok(producer) => succeeded(producer),
                Err(error) => failed(compatible_error(error, version >= 4)),
            }
        })
    }
}

fn succeeded(producer: Producer) -> InitProducerIdResponse {
    InitProducerIdResponse::default()
        .with_producer_id(WireProducerId(producer.id.get()))
        .with_producer_epoch(producer.epoch.get())
}

fn failed(code: ErrorCode) -> InitProducerIdResponse {
    InitProducerIdResponse::default()
        .with_error_code(code.code())
        .with_producer_id(WireProducerId(-1))
        .with_producer_epoch(-1)
}
