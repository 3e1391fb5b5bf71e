//! The schemas of DescribeQuorum.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{describe_quorum_request, describe_quorum_response};

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[field(
        "topics",
        array_of::<describe_quorum_request::TopicData>(&[
            field("topic_name", STRING),
            field(
                "partitions",
                array_of::<describe_quorum_request::PartitionData>(&[field(
                    "partition_index",
                    INT32,
                )]),
            ),
        ]),
    )],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("error_code", INT16),
        field("error_message", STRING).since(2).nullable(2),
        field(
            "topics",
            array_of::<describe_quorum_response::TopicData>(&[
                field("topic_name", STRING),
                field(
                    "partitions",
                    array_of::<describe_quorum_response::PartitionData>(&[
                        field("partition_index", INT32),
                        field("error_code", INT16),
                        field("error_message", STRING).since(2).nullable(2),
                        field("leader_id", INT32),
                        field("leader_epoch", INT32),
                        field("high_watermark", INT64),
                        field(
                            "current_voters",
                            array_of::<describe_quorum_response::ReplicaState>(&[
                                field("replica_id", INT32),
                                field("replica_directory_id", UUID).since(2),
                                field("log_end_offset", INT64),
                                field("last_fetch_timestamp", INT64).since(1),
                                field("last_caught_up_timestamp", INT64).since(1),
                            ]),
                        ),
                        field(
                            "observers",
                            array_of::<describe_quorum_response::ReplicaState>(&[
                                field("replica_id", INT32),
                                field("replica_directory_id", UUID).since(2),
                                field("log_end_offset", INT64),
                                field("last_fetch_timestamp", INT64).since(1),
                                field("last_caught_up_timestamp", INT64).since(1),
                            ]),
                        ),
                    ]),
                ),
            ]),
        ),
        field(
            "nodes",
            array_of::<describe_quorum_response::Node>(&[
                field("node_id", INT32),
                field(
                    "listeners",
                    array_of::<describe_quorum_response::Listener>(&[
                        field("name", STRING),
                        field("host", STRING),
                        field("port", UINT16),
                    ]),
                ),
            ]),
        )
        .since(2),
    ],
);
