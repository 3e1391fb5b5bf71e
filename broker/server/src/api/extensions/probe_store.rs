//! ProbeStore: tries each kind of request on this broker's object store.

use super::prelude::*;

impl Handler for ProbeStore {
    const ON_CONTROLLERS: bool = false;

    needs!(Alter on Cluster);

    async fn handle(self, from: RequestSender) -> Result<Vec<String>, ApiError> {
        Ok(Box::pin(crate::backups::probe::run(&from.broker.backups)).await)
    }
}
