//! InitializeStore: makes an empty object store this cluster's, after the old one was emptied or
//! replaced.

use super::prelude::*;

impl Handler for InitializeStore {
    const ON_CONTROLLERS: bool = false;

    needs!(Alter on Cluster);

    async fn handle(self, from: RequestSender) -> Result<(), ApiError> {
        Box::pin(crate::backups::admin::initialize(&from.broker.backups)).await?;
        tracing::info!(principal = %from.client.principal, "initialized an empty object store");
        Ok(())
    }
}
