//! ClaimBackups: lets the backups of clusters that are gone expire.

use super::prelude::*;

impl Handler for ClaimBackups {
    const ON_CONTROLLERS: bool = false;

    needs!(Alter on Cluster);

    async fn handle(self, from: RequestSender) -> Result<(), ApiError> {
        let backups = self.keys.len();
        let accepts_loss = self.accepts_loss;
        Box::pin(crate::backups::admin::claim(&from.broker.backups, self.keys, accepts_loss))
            .await?;
        tracing::info!(backups, accepts_loss, principal = %from.client.principal, "claimed the foreign backups");
        Ok(())
    }
}
