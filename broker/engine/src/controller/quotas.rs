//! Quotas: limits on the share of a broker that clients may use (KIP-546).

use protocol::ErrorCode;
use protocol::ids::TopicName;

use super::credentials::check_level;
use super::draft::Draft;
use super::{ApiError, Controller, Duplicates};
use crate::metadata::codec::structs;
use crate::metadata::{Quota, QuotaEntity, QuotaKey, QuotaRecord};

/// A request to change quotas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterQuotas {
    /// The changes by entity. Each entity's changes are applied atomically.
    pub entities: Vec<QuotaChange>,
    /// True to validate the request without applying it.
    pub validate_only: bool,
}

/// The changes to one entity's quotas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuotaChange {
    /// The entity.
    pub entity: QuotaEntity,
    /// The new value of each quota; `None` deletes the current one.
    pub quotas: Vec<(QuotaKey, Option<Quota>)>,
}

structs! {
    AlterQuotas { entities, validate_only }
    QuotaChange { entity, quotas }
}

impl Controller {
    pub(super) fn alter_quotas(
        &self,
        request: AlterQuotas,
        draft: &mut Draft,
    ) -> Vec<Result<(), ApiError>> {
        let AlterQuotas { entities, validate_only } = request;
        let duplicates = Duplicates::among(entities.iter().map(|change| &change.entity));
        let change = |change: QuotaChange| {
            duplicates.check(&change.entity, || "the entity".to_owned())?;
            let keys = Duplicates::among(change.quotas.iter().map(|(key, _)| key));
            for (key, _) in &change.quotas {
                keys.check(key, || key.name().to_owned())?;
            }
            draft.attempt(validate_only, |draft| alter_one(change, draft))
        };
        entities.into_iter().map(change).collect()
    }
}

pub(super) fn alter_one(change: QuotaChange, draft: &mut Draft) -> Result<(), ApiError> {
    check_level(draft, "quotas")?;
    let QuotaChange { entity, quotas } = change;
    for (key, quota) in quotas {
        if quota.is_some_and(|quota| !quota.limit().is_finite() || quota.limit() <= 0.0) {
            let message = format!("{} must be above 0", key.name());
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
        let existing =
            draft.image().quotas().of(&entity).and_then(|values| values.get(&key)).copied();
        if existing != quota {
            draft.add(QuotaRecord { entity: entity.clone(), key, quota });
        }
    }
    Ok(())
}

/// Checks that the quotas of a topic and of its prefix allow `more` partitions.
pub(super) fn check_partitions(
    name: &TopicName,
    more: usize,
    draft: &Draft,
) -> Result<(), ApiError> {
    if name.is_internal() {
        return Ok(());
    }
    let quotas = draft.image().quotas().of_topic(QuotaKey::Partitions, name);
    for (quota, entity) in quotas {
        let used = draft.image().partitions_of(&entity);
        if (used + more) as f64 > quota.limit() {
            let message = format!(
                "the quota of {entity} allows {} partitions; it has {used}, and cannot get {more} more",
                quota.limit()
            );
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
    }
    Ok(())
}
