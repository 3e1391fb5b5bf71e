//! FreeSpace: deletes records early, for a replica whose disk is under pressure.

use super::prelude::*;

impl Handler for FreeSpace {
    needs!(ClusterAction on Cluster);

    async fn handle(self, from: RequestSender) -> Result<Vec<NewStart>, ApiError> {
        from.blocking(move |from| from.broker.partitions.free_space(&self)).await
    }
}
