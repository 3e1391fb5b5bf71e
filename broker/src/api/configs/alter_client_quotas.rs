//! AlterClientQuotas (key 49): sets and removes client quotas (KIP-546).

use std::net::IpAddr;
use std::sync::Arc;

use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use protocol::messages::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, alter_client_quotas_response as response,
};

use super::describe_client_quotas::{CLIENT_ID, IP, TOPIC, USER};
use crate::api::call::CHANGES_MAX;
use crate::api::forward::decide;
use crate::api::prelude::*;
use crate::controller::{AlterQuotas, QuotaChange, Refusal};
use crate::machine::fields::TEXT_BYTES_MAX;
use crate::metadata::{EntityName, Quota, QuotaClient, QuotaEntity, QuotaKey};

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
            let asked = request.entries.iter().map(change).collect();
            let validate_only = request.validate_only;
            let ask = |entities| AlterQuotas { entities, validate_only };
            let outcomes = decide(&broker, asked, ask).await;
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

fn change(entry: &EntryData) -> Result<QuotaChange, Refusal> {
    let (mut user, mut client_id, mut address, mut topic) = (None, None, None, None);
    for part in &entry.entity {
        let place = match &*part.entity_type {
            USER => &mut user,
            CLIENT_ID => &mut client_id,
            IP => &mut address,
            TOPIC => &mut topic,
            other => return Err(invalid(format!("unknown quota entity type {other:?}"))),
        };
        let named = match &part.entity_name {
            None => EntityName::Default,
            Some(name) if name.is_empty() => return Err(invalid("empty entity name".into())),
            Some(name) if name.len() > TEXT_BYTES_MAX => {
                return Err(invalid(format!(
                    "an entity name may have at most {TEXT_BYTES_MAX} bytes"
                )));
            }
            Some(name) => EntityName::Name(name.as_str().into()),
        };
        if place.replace(named).is_some() {
            return Err(invalid(format!("duplicate entity type {:?}", &*part.entity_type)));
        }
    }
    let entity = match (user, client_id, address, topic) {
        (None, None, None, None) => return Err(invalid("empty quota entity".into())),
        (user, client_id, None, None) => QuotaEntity::Client(QuotaClient { user, client_id }),
        (None, None, Some(from), None) => QuotaEntity::Address(normalize(from)?),
        (None, None, None, Some(topic)) => QuotaEntity::Topic(topic),
        _ => return Err(invalid("ip and topic cannot be combined with other entity types".into())),
    };
    let quotas = entry.ops.iter().map(|asked| quota(asked, &entity)).collect::<Result<_, _>>()?;
    Ok(QuotaChange { entity, quotas })
}

/// Normalizes an IP address to the form in which connections are looked up.
fn normalize(address: EntityName) -> Result<EntityName, Refusal> {
    let EntityName::Name(text) = address else { return Ok(address) };
    let parsed = text.parse::<IpAddr>();
    let parsed = parsed.map_err(|_| invalid(format!("invalid IP address {text:?}")))?;
    Ok(EntityName::Name(parsed.to_canonical().to_string().into()))
}

fn quota(asked: &OpData, entity: &QuotaEntity) -> Result<(QuotaKey, Option<Quota>), Refusal> {
    let key =
        QuotaKey::from_name(&asked.key).filter(|key| key.is_for(entity)).ok_or_else(|| {
            let known = QuotaKey::ALL.into_iter().filter(|key| key.is_for(entity));
            let known = known.map(QuotaKey::name).collect::<Vec<_>>().join(", ");
            invalid(format!("invalid quota {:?} for this entity; valid: {known}", &*asked.key))
        })?;
    Ok((key, (!asked.remove).then(|| Quota::new(asked.value))))
}

fn invalid(message: String) -> Refusal {
    Refusal::new(ErrorCode::InvalidRequest, message)
}
