//! Producer ids: assigned from blocks that the controller allocates, so that most requests do not
//! wait for it.

use std::sync::Arc;

use engine::controller::{AllocateProducerIds, ProducerIdBlock};
use protocol::ErrorCode;
use protocol::ids::{NodeId, ProducerId};
use raft::RaftHost;
use tokio::sync::Mutex;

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

    /// Returns an id that was never assigned before. Waits for the controller when the block is
    /// used up.
    pub(crate) async fn next(&self, broker_epoch: i64) -> Result<ProducerId, ErrorCode> {
        let mut left = self.left.lock().await;
        let block = match left.take().filter(|block| block.count > 0) {
            Some(block) => block,
            None => self.allocate(broker_epoch).await?,
        };
        let next = ProducerId(block.first.get() + 1);
        *left = Some(ProducerIdBlock { first: next, count: block.count - 1 });
        Ok(block.first)
    }

    async fn allocate(&self, broker_epoch: i64) -> Result<ProducerIdBlock, ErrorCode> {
        let request = AllocateProducerIds { broker: self.node_id, broker_epoch };
        match self.controller.submit(request).await {
            Ok(Ok(block)) => Ok(block),
            // The client retries. If an operator has removed this broker, the controller rejects
            // its requests until it registers again.
            Ok(Err(_)) | Err(_) => Err(ErrorCode::CoordinatorLoadInProgress),
        }
    }
}
