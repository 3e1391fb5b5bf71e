//! DescribeForeignBackups: returns what the object store loses once the backups of other clusters
//! expire.

use super::prelude::*;

impl Handler for DescribeForeignBackups {
    const ON_CONTROLLERS: bool = false;

    // It names the topics of another cluster, to which no ACL of this one applies.
    needs!(Alter on Cluster);

    async fn handle(self, from: RequestSender) -> Result<ForeignRecords, ApiError> {
        Box::pin(crate::backups::admin::describe_foreign(&from.broker.backups)).await
    }
}
