//! Client quotas (KIP-546).

use protocol::ErrorCode;
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use protocol::messages::describe_client_quotas_request::ComponentData;
use protocol::messages::{AlterClientQuotasRequest, DescribeClientQuotasRequest};

use super::{Admin, text};
use crate::boxed;
use crate::error::Error;

/// The entity that a quota applies to, as pairs of a type (`user`, `client-id`, `ip` or `topic`)
/// and a name (`None` for the default).
pub type QuotaEntity = Vec<(String, Option<String>)>;

/// The quotas of an entity: pairs of Kafka's name for the quota and its value.
pub type QuotaValues = Vec<(String, f64)>;

impl Admin {
    /// Returns the quotas of all entities that consist of exactly these types and names. An empty
    /// filter matches every quota.
    #[boxed]
    pub async fn describe_quotas(
        &self,
        filter: &[(String, Option<Option<String>>)],
    ) -> Result<Vec<(QuotaEntity, QuotaValues)>, Error> {
        let components = filter.iter().map(|(kind, name)| {
            let component = ComponentData::default().with_entity_type(text(kind));
            match name {
                Some(Some(name)) => component.with_match_type(0).with_match(Some(text(name))),
                Some(None) => component.with_match_type(1).with_match(None),
                None => component.with_match_type(2).with_match(None),
            }
        });
        let request = DescribeClientQuotasRequest::default()
            .with_components(components.collect())
            .with_strict(!filter.is_empty());
        let response = self.cluster.any().await?.call(&request).await?;
        let operation = || "list the quotas".to_owned();
        Error::check(response.error_code, response.error_message.as_deref(), operation)?;
        let entries = response.entries.unwrap_or_default().into_iter().map(|entry| {
            let name = |name: Option<protocol::StrBytes>| name.map(|name| name.to_string());
            let entity = entry.entity.into_iter();
            let entity = entity.map(|part| (part.entity_type.to_string(), name(part.entity_name)));
            let values = entry.values.into_iter().map(|one| (one.key.to_string(), one.value));
            (entity.collect(), values.collect())
        });
        Ok(entries.collect())
    }

    /// Changes an entity's quotas atomically. `None` removes a quota.
    #[boxed]
    pub async fn alter_quotas(
        &self,
        entity: &QuotaEntity,
        changes: &[(String, Option<f64>)],
    ) -> Result<(), Error> {
        self.send_quotas(entity, changes, false).await
    }

    /// Checks that [`Admin::alter_quotas`] would succeed, without changing anything.
    #[boxed]
    pub async fn validate_quotas(
        &self,
        entity: &QuotaEntity,
        changes: &[(String, Option<f64>)],
    ) -> Result<(), Error> {
        self.send_quotas(entity, changes, true).await
    }

    async fn send_quotas(
        &self,
        entity: &QuotaEntity,
        changes: &[(String, Option<f64>)],
        validate_only: bool,
    ) -> Result<(), Error> {
        let parts = entity.iter().map(|(kind, name)| {
            EntityData::default()
                .with_entity_type(text(kind))
                .with_entity_name(name.as_deref().map(text))
        });
        let ops = changes.iter().map(|(key, value)| {
            OpData::default()
                .with_key(text(key))
                .with_value(value.unwrap_or(0.0))
                .with_remove(value.is_none())
        });
        let entry = EntryData::default().with_entity(parts.collect()).with_ops(ops.collect());
        let request = &AlterClientQuotasRequest::default()
            .with_entries(vec![entry])
            .with_validate_only(validate_only);
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            let operation = || "change a quota".to_owned();
            let unknown = (ErrorCode::UnknownServerError.code(), None);
            let (code, message) = response
                .entries
                .first()
                .map_or(unknown, |one| (one.error_code, one.error_message.as_deref()));
            Error::check(code, message, operation)
        })
        .await
    }
}
