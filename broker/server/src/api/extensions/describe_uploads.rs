//! DescribeUploads: returns the parts of this broker's partitions that are in the object store.

use std::collections::BTreeSet;

use super::prelude::*;

impl Handler for DescribeUploads {
    const ON_CONTROLLERS: bool = false;
    const NEEDS: &str = "Describe on each Topic, to list it";

    async fn handle(self, from: RequestSender) -> Result<Vec<PartitionUploads>, ApiError> {
        from.blocking(move |from| {
            let named = BTreeSet::from_iter(self.topics);
            let may_describe = |topic: &str| from.may_describe(ResourceType::Topic, topic);
            from.broker.partitions.describe_uploads(&named, may_describe)
        })
        .await
    }
}
