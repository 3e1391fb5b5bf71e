//! The schemas of Metadata.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{metadata_request, metadata_response};

pub(super) const REQUEST: Schema = flexible_from(
    9,
    &[
        field(
            "topics",
            array_of::<metadata_request::MetadataRequestTopic>(&[
                field("topic_id", UUID).since(10),
                field("name", STRING).nullable(10),
            ]),
        )
        .nullable(1),
        field("allow_auto_topic_creation", BOOL).since(4),
        field("include_cluster_authorized_operations", BOOL).since(8).until(10),
        field("include_topic_authorized_operations", BOOL).since(8),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    9,
    &[
        field("throttle_time_ms", INT32).since(3),
        field(
            "brokers",
            array_of::<metadata_response::MetadataResponseBroker>(&[
                field("node_id", INT32),
                field("host", STRING),
                field("port", INT32),
                field("rack", STRING).since(1).nullable(1),
            ]),
        ),
        field("cluster_id", STRING).since(2).nullable(2),
        field("controller_id", INT32).since(1),
        field(
            "topics",
            array_of::<metadata_response::MetadataResponseTopic>(&[
                field("error_code", INT16),
                field("name", STRING).nullable(12),
                field("topic_id", UUID).since(10),
                field("is_internal", BOOL).since(1),
                field(
                    "partitions",
                    array_of::<metadata_response::MetadataResponsePartition>(&[
                        field("error_code", INT16),
                        field("partition_index", INT32),
                        field("leader_id", INT32),
                        field("leader_epoch", INT32).since(7),
                        field("replica_nodes", array(INT32)),
                        field("isr_nodes", array(INT32)),
                        field("offline_replicas", array(INT32)).since(5),
                    ]),
                ),
                field("topic_authorized_operations", INT32).since(8),
            ]),
        ),
        field("cluster_authorized_operations", INT32).since(8).until(10),
        field("error_code", INT16).since(13),
    ],
);
