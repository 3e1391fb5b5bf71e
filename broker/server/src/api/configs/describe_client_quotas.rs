//! DescribeClientQuotas (key 48): lists client quotas (KIP-546).

use engine::metadata::{EntityName, QuotaClient, QuotaEntity, QuotaValues};
use protocol::messages::describe_client_quotas_request::ComponentData;
use protocol::messages::describe_client_quotas_response::{EntityData, EntryData, ValueData};
use protocol::messages::{DescribeClientQuotasRequest, DescribeClientQuotasResponse};

use crate::api::call::FILTERS_MAX;
use crate::api::prelude::*;

/// The ways in which a component of the filter is matched.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const ANY: i8 = 2;

impl Api for DescribeClientQuotasRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const ITEMS_MAX: usize = FILTERS_MAX;

    shape!(error_code, error_message);
    needs!(DescribeConfigs on Cluster);

    fn handle(call: Call<'_>, request: Self) -> Stage<DescribeClientQuotasResponse> {
        let response = DescribeClientQuotasResponse::default().with_error_message(None);
        if let Some((code, message)) = request.components.iter().find_map(validation_error) {
            let message = Some(StrBytes::from_static_str(message));
            let response = response.with_error_code(code.code()).with_error_message(message);
            return Stage::Ready(response.with_entries(None));
        }
        let image = call.broker.image();
        let scope = scope(&request);
        let candidates = match &scope {
            Some(entity) => Vec::from_iter(image.quotas().within(entity)),
            None => Vec::from_iter(image.quotas().iter()),
        };
        let matching =
            candidates.into_iter().filter(|(entity, _)| matches_filter(&request, entity));
        let entries = matching.map(|(entity, values)| entry(entity, values)).collect();
        Stage::Ready(response.with_entries(Some(entries)))
    }
}

/// Returns the reason why a component of the filter is refused, if it is.
fn validation_error(component: &ComponentData) -> Option<(ErrorCode, &'static str)> {
    if !(EXACT..=ANY).contains(&component.match_type) {
        return Some((ErrorCode::InvalidRequest, "The filter has an unknown match type."));
    }
    if component.match_type == EXACT && component._match.is_none() {
        return Some((
            ErrorCode::InvalidRequest,
            "The filter asks for an exact name, but has none.",
        ));
    }
    if component.entity_type.is_empty() {
        return Some((ErrorCode::InvalidRequest, "The filter has an empty entity type."));
    }
    let is_known = QuotaEntity::TYPES.contains(&&*component.entity_type);
    (!is_known).then_some((ErrorCode::UnsupportedVersion, "The filter has an unknown entity type."))
}

/// Returns the entity within which all matches are, if the filter names one.
fn scope(request: &DescribeClientQuotasRequest) -> Option<QuotaEntity> {
    let named = request.components.iter().filter_map(|component| {
        let name = match component.match_type {
            EXACT => EntityName::Name(component._match.as_deref()?.into()),
            DEFAULT => EntityName::Default,
            _ => return None,
        };
        Some((&*component.entity_type, name))
    });
    let entity = QuotaEntity::from_parts(named).ok()?;
    // Unless the filter is strict, a client id also matches the clients of every user.
    let is_client_id = matches!(entity, QuotaEntity::Client(QuotaClient { user: None, .. }));
    (!is_client_id || (request.strict && request.components.len() == 1)).then_some(entity)
}

/// Returns whether the entity matches every component of the filter and, with `strict`, has no
/// other parts.
fn matches_filter(request: &DescribeClientQuotasRequest, entity: &QuotaEntity) -> bool {
    let parts = entity.parts();
    let is_found = |component: &ComponentData| {
        let part = parts.iter().find(|(kind, _)| *kind == &*component.entity_type);
        part.is_some_and(|(_, named)| match (component.match_type, named) {
            (EXACT, EntityName::Name(name)) => component._match.as_deref() == Some(&**name),
            (DEFAULT, EntityName::Default) | (ANY, _) => true,
            _ => false,
        })
    };
    request.components.iter().all(is_found)
        && (!request.strict || request.components.len() == parts.len())
}

fn entry(entity: &QuotaEntity, values: &QuotaValues) -> EntryData {
    let entity = entity.parts().into_iter().map(|(kind, named)| {
        let name = match named {
            EntityName::Default => None,
            EntityName::Name(name) => Some(wire(name)),
        };
        EntityData::default()
            .with_entity_type(StrBytes::from_static_str(kind))
            .with_entity_name(name)
    });
    let values = values.iter().map(|(key, quota)| {
        let key = StrBytes::from_static_str(key.name());
        ValueData::default().with_key(key).with_value(quota.limit())
    });
    EntryData::default().with_entity(entity.collect()).with_values(values.collect())
}
