//! Producer ids: assigned from blocks that the controller allocates, so that most requests do not wait for it.

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::{NodeId, ProducerId};
use tokio::sync::Mutex;

use crate::controller::{AllocateProducerIds, ProducerIdBlock};
use crate::raft::RaftHost;

/// This broker's current block of producer ids.
#[derive(Debug)]
pub(crate) struct ProducerIds {
    controller: Arc<RaftHost>,
    node_id: NodeId,
    left: Mutex<Option<ProducerIdBlock>>,
}

impl ProducerIds {
    pub(crate) fn new(controller: Arc<RaftHost>, node_id: NodeId) -> Self {
        Self { controller, node_id, left: Mutex::new(None) }
    }

    /// Returns an id that was never assigned before. Waits for the controller when the block is used up.
    pub(crate) async fn next(&self, broker_epoch: i64) -> Result<ProducerId, ErrorCode> {
        let mut left = self.left.lock().await;
        // A block from before a link was joined may contain ids that its source assigns too.
        let floor = self.controller.image().links().iter().map(|link| link.producer_ids_from).max();
        let is_usable = |block: &ProducerIdBlock| block.count > 0 && Some(block.first) >= floor;
        let block = match left.take().filter(is_usable) {
            Some(block) => block,
            None => self.allocate(broker_epoch).await?,
        };
        let next = ProducerId(block.first.get() + 1);
        *left = Some(ProducerIdBlock { first: next, count: block.count - 1 });
        Ok(block.first)
    }

    async fn allocate(&self, broker_epoch: i64) -> Result<ProducerIdBlock, ErrorCode> {
        let ask = AllocateProducerIds { broker: self.node_id, broker_epoch };
        match self.controller.submit(ask).await {
            Ok(Ok(block)) => Ok(block),
            // The client retries. If an operator has removed this broker, the controller rejects its requests until it registers again.
            Ok(Err(_)) | Err(_) => Err(ErrorCode::CoordinatorLoadInProgress),
        }
    }
}
