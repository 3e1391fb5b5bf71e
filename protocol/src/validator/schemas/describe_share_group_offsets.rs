//! The schemas of DescribeShareGroupOffsets.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::share;

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[field(
        "groups",
        array_of::<share::WantedGroup>(&[
            field("group_id", STRING),
            field(
                "topics",
                array_of::<share::WantedTopic>(&[
                    field("topic_name", STRING),
                    field("partitions", array(INT32)),
                ]),
            )
            .nullable(0),
        ]),
    )],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field(
            "groups",
            array_of::<share::GroupOffsets>(&[
                field("group_id", STRING),
                field(
                    "topics",
                    array_of::<share::TopicOffsets>(&[
                        field("topic_name", STRING),
                        field("topic_id", UUID),
                        field(
                            "partitions",
                            array_of::<share::PartitionOffset>(&[
                                field("partition_index", INT32),
                                field("start_offset", INT64),
                                field("leader_epoch", INT32),
                                field("lag", INT64).since(1),
                                field("error_code", INT16),
                                field("error_message", STRING).nullable(0),
                            ]),
                        ),
                    ]),
                ),
                field("error_code", INT16),
                field("error_message", STRING).nullable(0),
            ]),
        ),
    ],
);
