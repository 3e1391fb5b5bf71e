//! DescribeStore: returns the state of this broker's object store.

use super::prelude::*;

impl Handler for DescribeStore {
    const ON_CONTROLLERS: bool = false;

    needs!(Describe on Cluster);

    async fn handle(self, from: RequestSender) -> Result<Option<StoreState>, ApiError> {
        from.blocking(|from| from.broker.backups.describe_store()).await
    }
}
