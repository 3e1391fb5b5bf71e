//! Producer ids: allocated to brokers in blocks, so that they are unique in the cluster (KIP-730).

use protocol::ErrorCode;
use protocol::ids::{NodeId, ProducerId};

use super::draft::Draft;
use super::{ApiError, Controller};
use crate::metadata::ProducerIdsRecord;
use crate::metadata::codec::structs;

/// The number of ids in a block.
pub const PRODUCER_IDS_BLOCK: i64 = 1_000;

/// A broker's request for a block of producer ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AllocateProducerIds {
    /// The broker.
    pub broker: NodeId,
    /// The broker epoch.
    pub broker_epoch: i64,
}

/// A block of ids for the broker that asked. Ids that it has not used when it stops are lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerIdBlock {
    /// The first id.
    pub first: ProducerId,
    /// The number of ids.
    pub count: i64,
}

structs! {
    AllocateProducerIds { broker, broker_epoch }
    ProducerIdBlock { first, count }
}

impl Controller {
    pub(super) fn allocate_producer_ids(
        &self,
        request: AllocateProducerIds,
        draft: &mut Draft,
    ) -> Result<ProducerIdBlock, ApiError> {
        super::brokers::check_epoch(request.broker, request.broker_epoch, draft)?;
        let broker = draft.image().brokers().get(request.broker).expect("its epoch is current");
        let first = draft.image().producer_ids().next_unique(broker.incarnation);
        let Some(next) = first.get().checked_add(PRODUCER_IDS_BLOCK) else {
            let message = "the cluster has no producer ids left";
            return Err(ApiError::new(ErrorCode::UnknownServerError, message));
        };
        draft.add(ProducerIdsRecord { next: ProducerId(next) });
        Ok(ProducerIdBlock { first, count: PRODUCER_IDS_BLOCK })
    }
}
