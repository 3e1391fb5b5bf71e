//! The schemas of ApiVersions.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::api_versions_response;

pub(super) const REQUEST: Schema = flexible_from(
    3,
    &[
        field("client_software_name", STRING).since(3),
        field("client_software_version", STRING).since(3),
        field("cluster_id", STRING).since(5).nullable(5),
        field("node_id", INT32).since(5),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    3,
    &[
        field("error_code", INT16),
        field(
            "api_keys",
            array_of::<api_versions_response::ApiVersion>(&[
                field("api_key", INT16),
                field("min_version", INT16),
                field("max_version", INT16),
            ]),
        ),
        field("throttle_time_ms", INT32).since(1),
        field(
            "supported_features",
            array_of::<api_versions_response::SupportedFeatureKey>(&[
                field("name", STRING),
                field("min_version", INT16),
                field("max_version", INT16),
            ]),
        )
        .since(3)
        .tagged(0, 3),
        field("finalized_features_epoch", INT64).since(3).tagged(1, 3),
        field(
            "finalized_features",
            array_of::<api_versions_response::FinalizedFeatureKey>(&[
                field("name", STRING),
                field("max_version_level", INT16),
                field("min_version_level", INT16),
            ]),
        )
        .since(3)
        .tagged(2, 3),
        field("zk_migration_ready", BOOL).since(3).tagged(3, 3),
    ],
);
