//! TrimToBudget: deletes the records that exceed the budget of their topic.

use super::prelude::*;

impl Handler for TrimToBudget {
    needs!(ClusterAction on Cluster);

    async fn handle(self, from: RequestSender) -> Result<(), ApiError> {
        from.blocking(move |from| from.broker.partitions.trim_to_budget(&self)).await
    }
}
