//! Resources with their own configuration (KIP-1142).

pub use protocol::ConfigResourceKind;
use protocol::messages::{ApiKey, ListConfigResourcesRequest};

use super::Admin;
use crate::boxed;
use crate::error::Error;

impl Admin {
    /// Lists the names of all resources of a kind that have their own configuration.
    ///
    /// # Errors
    /// [`Error::Unsupported`] if the broker cannot list this kind. Kafka before 4.1 lists only
    /// client metrics.
    #[boxed]
    pub async fn config_resources(&self, kind: ConfigResourceKind) -> Result<Vec<String>, Error> {
        let connection = self.cluster.any().await?;
        let version =
            connection.versions().pick(ApiKey::ListConfigResources, connection.address())?;
        let kinds = match version {
            0 if kind == ConfigResourceKind::ClientMetrics => Vec::new(),
            0 => {
                let what = "it lists only the resources for client metrics".to_owned();
                return Err(Error::Unsupported { address: connection.address().clone(), what });
            }
            _ => vec![kind.code()],
        };
        let request = ListConfigResourcesRequest::default().with_resource_types(kinds);
        let response = connection.call(&request).await?;
        Error::check(response.error_code, None, || "list config resources".into())?;
        Ok(response.config_resources.iter().map(|found| found.resource_name.to_string()).collect())
    }
}
