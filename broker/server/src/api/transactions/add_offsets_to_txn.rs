//! AddOffsetsToTxn (key 25): adds the partition of `__consumer_offsets` that stores a group's
//! offsets to a transaction.

use std::collections::BTreeSet;
use std::sync::Arc;

use engine::reconcile::CoordinatorKind;
use engine::txn::{AddPartitions, TransactionalId};
use protocol::ids::{TopicName, TopicPartition};
use protocol::messages::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};

use super::{compatible_error, producer};
use crate::Broker;
use crate::api::prelude::*;

impl Api for AddOffsetsToTxnRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=4;

    shape!(error_code);
    needs!(Write on TransactionalId(transactional_id), Read on Group(group_id));

    fn handle(call: Call<'_>, request: Self) -> Stage<AddOffsetsToTxnResponse> {
        let version = call.version();
        let broker = Arc::clone(call.broker);
        let response =
            |code: ErrorCode| AddOffsetsToTxnResponse::default().with_error_code(code.code());
        let respond = move |added: Result<(), ErrorCode>| {
            response(
                added.err().map_or(ErrorCode::None, |error| compatible_error(error, version >= 2)),
            )
        };
        if let Some(partition) = offsets_partition(&broker, &request) {
            let added = broker.coordinators.transactions.call(addition(&request, partition));
            return Stage::waiting(async move { respond(added.await) });
        }
        // The topic may not exist yet: FindCoordinator creates it, and a client that has never
        // committed has not sent that request.
        Stage::running(async move {
            broker.topic_creator().auto_create(vec![CoordinatorKind::Group.topic()]).await;
            match offsets_partition(&broker, &request) {
                Some(partition) => respond(
                    broker.coordinators.transactions.call(addition(&request, partition)).await,
                ),
                None => response(ErrorCode::CoordinatorNotAvailable),
            }
        })
    }
}

/// Returns the partition that stores the offsets of the group.
fn offsets_partition(broker: &Broker, request: &AddOffsetsToTxnRequest) -> Option<TopicPartition> {
    Some(broker.image().coordinator(TopicName::CONSUMER_OFFSETS, &request.group_id)?.0)
}

fn addition(request: &AddOffsetsToTxnRequest, partition: TopicPartition) -> AddPartitions {
    AddPartitions {
        id: TransactionalId::new(&request.transactional_id),
        producer: producer(request.producer_id, request.producer_epoch),
        partitions: BTreeSet::from([partition]),
    }
}
