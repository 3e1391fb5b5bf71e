//! DescribeUnreadRecords: returns the records after committed offsets, for a group coordinator that
//! measures the lag of its groups.

use super::prelude::*;

impl Handler for DescribeUnreadRecords {
    /// A request may list the committed offsets of all groups, so only its decoded size limits
    /// them.
    const ITEMS_MAX: usize = usize::MAX;
    const BYTES_MAX: usize = 32 << 20;
    const FOR_NODES: bool = true;
    const IS_ORDERED: bool = false;

    needs!(ClusterAction on Cluster);

    async fn handle(self, from: RequestSender) -> Result<Vec<PartitionUnreadRecords>, ApiError> {
        from.blocking(move |from| from.broker.coordinators.describe_unread_records(&self)).await
    }
}
