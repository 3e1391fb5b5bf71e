//! DescribeSegments: returns the segments of the partitions that this broker leads in topics with a
//! budget.

use super::prelude::*;

impl Handler for DescribeSegments {
    needs!(ClusterAction on Cluster);

    async fn handle(self, from: RequestSender) -> Result<Vec<PartitionSegments>, ApiError> {
        from.blocking(|from| from.broker.partitions.describe_segments()).await
    }
}
