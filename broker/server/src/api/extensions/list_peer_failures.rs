//! ListPeerFailures: returns the other nodes that this broker cannot reach, or that refuse it.

use super::prelude::*;

impl Handler for ListPeerFailures {
    needs!(Describe on Cluster);

    async fn handle(self, from: RequestSender) -> Result<Vec<PeerFailure>, ApiError> {
        Ok(from.broker.node.peers.failures())
    }
}
