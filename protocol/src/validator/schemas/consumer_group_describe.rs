//! The schemas of ConsumerGroupDescribe.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::consumer_group_describe_response;

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[field("group_ids", array(STRING)), field("include_authorized_operations", BOOL)],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field(
            "groups",
            array_of::<consumer_group_describe_response::DescribedGroup>(&[
                field("error_code", INT16),
                field("error_message", STRING).nullable(0),
                field("group_id", STRING),
                field("group_state", STRING),
                field("group_epoch", INT32),
                field("assignment_epoch", INT32),
                field("assignor_name", STRING),
                field(
                    "members",
                    array_of::<consumer_group_describe_response::Member>(&[
                        field("member_id", STRING),
                        field("instance_id", STRING).nullable(0),
                        field("rack_id", STRING).nullable(0),
                        field("member_epoch", INT32),
                        field("client_id", STRING),
                        field("client_host", STRING),
                        field("subscribed_topic_names", array(STRING)),
                        field("subscribed_topic_regex", STRING).nullable(0),
                        field(
                            "assignment",
                            inline(&[field(
                                "topic_partitions",
                                array_of::<consumer_group_describe_response::TopicPartitions>(&[
                                    field("topic_id", UUID),
                                    field("topic_name", STRING),
                                    field("partitions", array(INT32)),
                                ]),
                            )]),
                        ),
                        field(
                            "target_assignment",
                            inline(&[field(
                                "topic_partitions",
                                array_of::<consumer_group_describe_response::TopicPartitions>(&[
                                    field("topic_id", UUID),
                                    field("topic_name", STRING),
                                    field("partitions", array(INT32)),
                                ]),
                            )]),
                        ),
                        field("member_type", INT8).since(1),
                    ]),
                ),
                field("authorized_operations", INT32),
            ]),
        ),
    ],
);
