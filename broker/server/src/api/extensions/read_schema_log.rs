//! ReadSchemaLog: returns acknowledged records of `_schemas` to another broker's registry.

use super::prelude::*;

impl Handler for ReadSchemaLog {
    const ON_CONTROLLERS: bool = false;
    const FOR_NODES: bool = true;
    const IS_ORDERED: bool = false;

    needs!(ClusterAction on Cluster);

    async fn handle(self, from: RequestSender) -> Result<SchemaLogPart, ApiError> {
        crate::schemas::read::serve(&from.broker.schema_log, self.after).await
    }
}
