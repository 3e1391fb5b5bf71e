//! TakeBackup: runs one step of a backup, for the broker that takes it.

use bytes::Bytes;

use super::prelude::*;

impl Handler for TakeBackup {
    const ON_CONTROLLERS: bool = false;
    const FOR_NODES: bool = true;

    needs!(ClusterAction on Cluster);

    async fn handle(self, from: RequestSender) -> Result<Bytes, ApiError> {
        crate::backups::snapshot::serve(&from.broker.backups, self).await
    }
}
