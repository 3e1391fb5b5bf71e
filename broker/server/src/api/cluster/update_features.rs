//! UpdateFeatures (key 57): changes the cluster's feature levels (KIP-584, KIP-778). Either all
//! requested updates are applied, or none.

use std::sync::Arc;

use engine::controller::{self, FeatureUpdate};
use protocol::messages::update_features_request::FeatureUpdateKey;
use protocol::messages::update_features_response::UpdatableFeatureResult;
use protocol::messages::{UpdateFeaturesRequest, UpdateFeaturesResponse};

use crate::api::call::FILTERS_MAX;
use crate::api::forward::decide_one;
use crate::api::prelude::*;

/// The `upgrade_type` of a client that only raises levels. The other types also allow downgrades.
const UPGRADE: i8 = 1;

/// The last `upgrade_type`, which allows a downgrade that loses metadata.
const UNSAFE_DOWNGRADE: i8 = 3;

impl Api for UpdateFeaturesRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=2;
    const ON_CONTROLLERS: bool = true;
    const ITEMS_MAX: usize = FILTERS_MAX;

    shape!(error_code, error_message; also results.error_code);
    needs!(Alter on Cluster);

    fn handle(call: Call<'_>, request: Self) -> Stage<UpdateFeaturesResponse> {
        let broker = Arc::clone(call.broker);
        let version = call.version();
        let mut types = request.feature_updates.iter().map(|update| update.upgrade_type);
        if let Some(unknown) = types.find(|kind| !(UPGRADE..=UNSAFE_DOWNGRADE).contains(kind)) {
            let message = format!("Unknown upgrade type {unknown}.");
            return request.refuse(&Rejection::new(
                version,
                ErrorCode::InvalidUpdateVersion,
                &message,
            ));
        }
        Stage::running(async move {
            let names: Vec<StrBytes> =
                request.feature_updates.iter().map(|update| update.feature.clone()).collect();
            let updates = controller::UpdateFeatures {
                updates: request
                    .feature_updates
                    .iter()
                    .map(|requested| update(version, requested))
                    .collect(),
                validate_only: request.validate_only,
                known: Vec::new(),
            };
            let outcome = decide_one(&broker, updates).await;
            // Since version 2 the response has no per-feature results.
            let results =
                names.into_iter().filter(|_| outcome.is_ok() && version < 2).map(done).collect();
            with_outcome!(UpdateFeaturesResponse::default().with_results(results), outcome)
        })
    }
}

fn update(version: i16, requested: &FeatureUpdateKey) -> FeatureUpdate {
    let allow_downgrade = match version {
        0 => requested.allow_downgrade,
        _ => requested.upgrade_type != UPGRADE,
    };
    FeatureUpdate {
        name: requested.feature.as_str().into(),
        level: requested.max_version_level,
        allow_downgrade,
    }
}

fn done(name: StrBytes) -> UpdatableFeatureResult {
    UpdatableFeatureResult::default()
        .with_feature(name)
        .with_error_code(ErrorCode::None.code())
        .with_error_message(None)
}
