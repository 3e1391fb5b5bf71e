//! The schemas of ConsumerGroupHeartbeat.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{consumer_group_heartbeat_request, consumer_group_heartbeat_response};

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("group_id", STRING),
        field("member_id", STRING),
        field("member_epoch", INT32),
        field("instance_id", STRING).nullable(0),
        field("rack_id", STRING).nullable(0),
        field("rebalance_timeout_ms", INT32),
        field("subscribed_topic_names", array(STRING)).nullable(0),
        field("subscribed_topic_regex", STRING).since(1).nullable(1),
        field("server_assignor", STRING).nullable(0),
        field(
            "topic_partitions",
            array_of::<consumer_group_heartbeat_request::TopicPartitions>(&[
                field("topic_id", UUID),
                field("partitions", array(INT32)),
            ]),
        )
        .nullable(0),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16),
        field("error_message", STRING).nullable(0),
        field("member_id", STRING).nullable(0),
        field("member_epoch", INT32),
        field("heartbeat_interval_ms", INT32),
        field(
            "assignment",
            inline(&[field(
                "topic_partitions",
                array_of::<consumer_group_heartbeat_response::TopicPartitions>(&[
                    field("topic_id", UUID),
                    field("partitions", array(INT32)),
                ]),
            )]),
        )
        .nullable(0),
    ],
);
