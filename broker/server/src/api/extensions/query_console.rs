//! QueryConsole: answers the console of another broker.

use bytes::Bytes;

use super::prelude::*;

impl Handler for QueryConsole {
    const ON_CONTROLLERS: bool = false;
    const IS_ORDERED: bool = false;

    // Answers name topics and groups, so the permission to describe the cluster is not enough.
    needs!(ClusterAction on Cluster);

    async fn handle(self, from: RequestSender) -> Result<Option<Bytes>, ApiError> {
        let Some(console) = &from.handlers.console else { return Ok(None) };
        Ok(console.handle(&from.broker, self.query).await)
    }
}
