//! The schemas of DescribeCluster.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::describe_cluster_response;

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("include_cluster_authorized_operations", BOOL),
        field("endpoint_type", INT8).since(1),
        field("include_fenced_brokers", BOOL).since(2),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16),
        field("error_message", STRING).nullable(0),
        field("endpoint_type", INT8).since(1),
        field("cluster_id", STRING),
        field("controller_id", INT32),
        field(
            "brokers",
            array_of::<describe_cluster_response::DescribeClusterBroker>(&[
                field("broker_id", INT32),
                field("host", STRING),
                field("port", INT32),
                field("rack", STRING).nullable(0),
                field("is_fenced", BOOL).since(2),
            ]),
        ),
        field("cluster_authorized_operations", INT32),
    ],
);
