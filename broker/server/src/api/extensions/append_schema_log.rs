//! AppendSchemaLog: appends a change that another broker's registry has decided on, unless
//! `_schemas` has grown since.

use super::prelude::*;

impl Handler for AppendSchemaLog {
    const BYTES_MAX: usize = Self::BATCH_BYTES_MAX + (64 << 10);
    const ON_CONTROLLERS: bool = false;
    const FOR_NODES: bool = true;
    const IS_ORDERED: bool = false;

    needs!(ClusterAction on Cluster);

    async fn handle(self, from: RequestSender) -> Result<bool, ApiError> {
        crate::schemas::append::serve(&from.broker.schema_log, self).await
    }
}
