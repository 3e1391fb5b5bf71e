//! HintBacklogs: ends the empty fetches of share groups for which another broker has records.

use super::prelude::*;

impl Handler for HintBacklogs {
    const ON_CONTROLLERS: bool = false;
    const FOR_NODES: bool = true;

    needs!(ClusterAction on Cluster);

    async fn handle(self, from: RequestSender) -> Result<(), ApiError> {
        from.broker.queues.hints.receive(&self);
        Ok(())
    }
}
