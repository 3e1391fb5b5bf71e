//! The schemas of ShareAcknowledge.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::share;

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("group_id", STRING).nullable(0),
        field("member_id", STRING).nullable(0),
        field("share_session_epoch", INT32),
        field("is_renew_ack", BOOL).since(2),
        field(
            "topics",
            array_of::<share::AcknowledgeTopic>(&[
                field("topic_id", UUID),
                field(
                    "partitions",
                    array_of::<share::AcknowledgePartition>(&[
                        field("partition_index", INT32),
                        field(
                            "acknowledgement_batches",
                            array_of::<share::AcknowledgementBatch>(&[
                                field("first_offset", INT64),
                                field("last_offset", INT64),
                                field("acknowledge_types", array(INT8)),
                            ]),
                        ),
                    ]),
                ),
            ]),
        ),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16),
        field("error_message", STRING).nullable(0),
        field("acquisition_lock_timeout_ms", INT32).since(2),
        field(
            "responses",
            array_of::<share::ShareAcknowledgeTopicResponse>(&[
                field("topic_id", UUID),
                field(
                    "partitions",
                    array_of::<share::PartitionData>(&[
                        field("partition_index", INT32),
                        field("error_code", INT16),
                        field("error_message", STRING).nullable(0),
                        field(
                            "current_leader",
                            inline(&[field("leader_id", INT32), field("leader_epoch", INT32)]),
                        ),
                    ]),
                ),
            ]),
        ),
        field(
            "node_endpoints",
            array_of::<share::NodeEndpoint>(&[
                field("node_id", INT32),
                field("host", STRING),
                field("port", INT32),
                field("rack", STRING).nullable(0),
            ]),
        ),
    ],
);
