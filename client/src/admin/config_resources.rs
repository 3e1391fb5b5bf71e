//! Resources with their own configuration (KIP-1142).

pub use protocol::ConfigResourceKind;
use protocol::messages::ListConfigResourcesRequest;

use super::Admin;
use crate::error::Error;

impl Admin {
    /// Lists the names of all resources of a kind that have their own configuration.
    pub async fn config_resources(&self, kind: ConfigResourceKind) -> Result<Vec<String>, Error> {
        let request = ListConfigResourcesRequest::default().with_resource_types(vec![kind.code()]);
        let response = self.cluster.any().await?.call(&request).await?;
        Error::check(response.error_code, None, || "list config resources".into())?;
        Ok(response.config_resources.iter().map(|found| found.resource_name.to_string()).collect())
    }
}
