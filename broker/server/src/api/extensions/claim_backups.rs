//! ClaimBackups: makes the object store this cluster's, after another cluster has used it or it has been emptied.

use super::prelude::*;

impl Handler for ClaimBackups {
    const ON_CONTROLLERS: bool = false;

    needs!(Alter on Cluster);

    async fn handle(self, from: Sender) -> Result<(), ApiError> {
        let (backups, begins_again) = (self.keys.len(), self.begins_again);
        Box::pin(crate::backups::admin::claim(&from.broker, self.keys, begins_again)).await?;
        tracing::info!(backups, begins_again, principal = %from.client.principal, "claimed the object store");
        Ok(())
    }
}
