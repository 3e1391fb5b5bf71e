//! AlterClientQuotas (key 49): sets and removes client quotas (KIP-546).

use std::sync::Arc;

use engine::controller::{AlterQuotas, ApiError, QuotaChange};
use engine::machine::fields::TEXT_BYTES_MAX;
use engine::metadata::{EntityName, Quota, QuotaEntity, QuotaKey};
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use protocol::messages::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, alter_client_quotas_response as response,
};

use crate::api::call::CHANGES_MAX;
use crate::api::forward::decide;
use crate::api::prelude::*;

impl Api for AlterClientQuotasRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const ON_CONTROLLERS: bool = true;
    const ITEMS_MAX: usize = CHANGES_MAX;

    errors!(entries.error_code);
    needs!(AlterConfigs on Cluster);

    fn refuse_items(self, rejection: &Rejection, response: &mut AlterClientQuotasResponse) {
        for entry in rejection.among(self.entries) {
            let result =
                result(rejection.among(entry.entity)).with_error_code(rejection.code.code());
            response.entries.push(result.with_error_message(rejection.message.clone()));
        }
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<AlterClientQuotasResponse> {
        let broker = Arc::clone(call.broker);
        Stage::running(async move {
            let requested = request.entries.iter().map(change).collect();
            let validate_only = request.validate_only;
            let to_request = |entities| AlterQuotas { entities, validate_only };
            let outcomes = decide(&broker, requested, to_request).await;
            let entries = request.entries.into_iter().zip(outcomes);
            let entries = entries
                .map(|(entry, outcome)| with_outcome!(result(entry.entity.into_iter()), outcome));
            AlterClientQuotasResponse::default().with_entries(entries.collect())
        })
    }
}

/// Returns the response entry for an entity, with no error code or message set yet.
fn result(entity: impl Iterator<Item = EntityData>) -> response::EntryData {
    let entity = entity.map(|part| {
        response::EntityData::default()
            .with_entity_type(part.entity_type)
            .with_entity_name(part.entity_name)
    });
    response::EntryData::default().with_entity(entity.collect())
}

fn change(entry: &EntryData) -> Result<QuotaChange, ApiError> {
    let parts = entry.entity.iter().map(part).collect::<Result<Vec<_>, _>>()?;
    let entity = QuotaEntity::from_parts(parts).map_err(invalid)?;
    let quotas =
        entry.ops.iter().map(|requested| quota(requested, &entity)).collect::<Result<_, _>>()?;
    Ok(QuotaChange { entity, quotas })
}

fn part(part: &EntityData) -> Result<(&str, EntityName), ApiError> {
    let named = match &part.entity_name {
        None => EntityName::Default,
        Some(name) if name.is_empty() => return Err(invalid("empty entity name".into())),
        Some(name) if name.len() > TEXT_BYTES_MAX => {
            return Err(invalid(format!("an entity name may have at most {TEXT_BYTES_MAX} bytes")));
        }
        Some(name) => EntityName::Name(name.as_str().into()),
    };
    Ok((part.entity_type.as_str(), named))
}

fn quota(requested: &OpData, entity: &QuotaEntity) -> Result<(QuotaKey, Option<Quota>), ApiError> {
    let key =
        QuotaKey::from_name(&requested.key).filter(|key| key.is_for(entity)).ok_or_else(|| {
            let known = QuotaKey::ALL.into_iter().filter(|key| key.is_for(entity));
            let known = known.map(QuotaKey::name).collect::<Vec<_>>().join(", ");
            invalid(format!("invalid quota {:?} for this entity; valid: {known}", &*requested.key))
        })?;
    Ok((key, (!requested.remove).then(|| Quota::new(requested.value))))
}

fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}
