//! DescribeQuotaUsage: returns the use of each quota on this broker.

use super::prelude::*;

impl Handler for DescribeQuotaUsage {
    needs!(DescribeConfigs on Cluster);

    async fn handle(self, from: RequestSender) -> Result<Vec<QuotaUsage>, ApiError> {
        from.blocking(|from| from.broker.access().quota_usage()).await
    }
}
