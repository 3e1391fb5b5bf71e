//! The schemas of UpdateFeatures.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{update_features_request, update_features_response};

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("timeout_ms", INT32),
        field(
            "feature_updates",
            array_of::<update_features_request::FeatureUpdateKey>(&[
                field("feature", STRING),
                field("max_version_level", INT16),
                field("allow_downgrade", BOOL).until(0),
                field("upgrade_type", INT8).since(1),
            ]),
        ),
        field("validate_only", BOOL).since(1),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16),
        field("error_message", STRING).nullable(0),
        field(
            "results",
            array_of::<update_features_response::UpdatableFeatureResult>(&[
                field("feature", STRING),
                field("error_code", INT16),
                field("error_message", STRING).nullable(0),
            ]),
        )
        .until(1),
    ],
);
