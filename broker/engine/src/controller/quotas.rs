//! Quotas: limits on the share of a broker that clients may use (KIP-546).

use protocol::ErrorCode;

use super::credentials::check_level;
use super::draft::Draft;
use super::{ApiError, Controller};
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
        let change = |change| draft.attempt(validate_only, |draft| alter_one(change, draft));
        entities.into_iter().map(change).collect()
    }
}

pub(super) fn alter_one(change: QuotaChange, draft: &mut Draft) -> Result<(), ApiError> {
    check_level(draft, "quotas")?;
    let QuotaChange { entity, quotas } = change;
    for (key, quota) in quotas {
        if quota.is_some_and(|quota| !quota.per_second().is_finite() || quota.per_second() <= 0.0) {
            let message = format!("{} must be above 0", key.name());
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
        let held = draft.image().quotas().of(&entity).and_then(|held| held.get(&key)).copied();
        if held != quota {
            draft.add(QuotaRecord { entity: entity.clone(), key, quota });
        }
    }
    Ok(())
}
