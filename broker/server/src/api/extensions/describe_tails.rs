//! DescribeTails: returns the records after committed offsets, for a group coordinator that measures the lag of its groups.

use super::prelude::*;

impl Handler for DescribeTails {
    needs!(ClusterAction on Cluster);

    async fn handle(self, from: Sender) -> Result<Vec<PartitionTails>, ApiError> {
        from.blocking(move |from| from.broker.describe_tails(&self)).await
    }
}
