//! QueryConsole: answers the console of another broker.

use bytes::Bytes;

use super::prelude::*;

impl Handler for QueryConsole {
    /// A question may list the committed offsets of all groups.
    const BYTES_MAX: usize = usize::MAX;
    const ON_CONTROLLERS: bool = false;
    const IS_ORDERED: bool = false;

    // Answers name topics and groups, so the permission to describe the cluster is not enough.
    needs!(Describe on Cluster, ClusterAction on Cluster);

    async fn handle(self, from: Sender) -> Result<Option<Bytes>, ApiError> {
        Ok(from.broker.report(self.question).await)
    }
}
