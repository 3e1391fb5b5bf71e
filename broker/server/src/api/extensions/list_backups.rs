//! ListBackups: returns the backups in this broker's object store.

use super::prelude::*;

impl Handler for ListBackups {
    const ON_CONTROLLERS: bool = false;

    needs!(Describe on Cluster);

    async fn handle(self, from: RequestSender) -> Result<Vec<ListedBackup>, ApiError> {
        crate::backups::admin::list(&from.broker.backups).await
    }
}
