//! The schemas of StreamsGroupHeartbeat.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::streams;

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("group_id", STRING),
        field("member_id", STRING),
        field("member_epoch", INT32),
        field("endpoint_information_epoch", INT32),
        field("instance_id", STRING).nullable(0),
        field("rack_id", STRING).nullable(0),
        field("rebalance_timeout_ms", INT32),
        field(
            "topology",
            inline(&[
                field("epoch", INT32),
                field(
                    "subtopologies",
                    array_of::<streams::Subtopology>(&[
                        field("subtopology_id", STRING),
                        field("source_topics", array(STRING)),
                        field("source_topic_regex", array(STRING)),
                        field(
                            "state_changelog_topics",
                            array_of::<streams::TopicInfo>(&[
                                field("name", STRING),
                                field("partitions", INT32),
                                field("replication_factor", INT16),
                                field(
                                    "topic_configs",
                                    array_of::<streams::KeyValue>(&[
                                        field("key", STRING),
                                        field("value", STRING),
                                    ]),
                                ),
                            ]),
                        ),
                        field("repartition_sink_topics", array(STRING)),
                        field(
                            "repartition_source_topics",
                            array_of::<streams::TopicInfo>(&[
                                field("name", STRING),
                                field("partitions", INT32),
                                field("replication_factor", INT16),
                                field(
                                    "topic_configs",
                                    array_of::<streams::KeyValue>(&[
                                        field("key", STRING),
                                        field("value", STRING),
                                    ]),
                                ),
                            ]),
                        ),
                        field(
                            "copartition_groups",
                            array_of::<streams::CopartitionGroup>(&[
                                field("source_topics", array(INT16)),
                                field("source_topic_regex", array(INT16)),
                                field("repartition_source_topics", array(INT16)),
                            ]),
                        ),
                    ]),
                ),
            ]),
        )
        .nullable(0),
        field(
            "active_tasks",
            array_of::<streams::TaskIds>(&[
                field("subtopology_id", STRING),
                field("partitions", array(INT32)),
            ]),
        )
        .nullable(0),
        field(
            "standby_tasks",
            array_of::<streams::TaskIds>(&[
                field("subtopology_id", STRING),
                field("partitions", array(INT32)),
            ]),
        )
        .nullable(0),
        field(
            "warmup_tasks",
            array_of::<streams::TaskIds>(&[
                field("subtopology_id", STRING),
                field("partitions", array(INT32)),
            ]),
        )
        .nullable(0),
        field("process_id", STRING).nullable(0),
        field("user_endpoint", inline(&[field("host", STRING), field("port", UINT16)])).nullable(0),
        field(
            "client_tags",
            array_of::<streams::KeyValue>(&[field("key", STRING), field("value", STRING)]),
        )
        .nullable(0),
        field(
            "task_offsets",
            array_of::<streams::TaskOffset>(&[
                field("subtopology_id", STRING),
                field("partition", INT32),
                field("offset", INT64),
            ]),
        )
        .nullable(0),
        field(
            "task_end_offsets",
            array_of::<streams::TaskOffset>(&[
                field("subtopology_id", STRING),
                field("partition", INT32),
                field("offset", INT64),
            ]),
        )
        .nullable(0),
        field("shutdown_application", BOOL),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16),
        field("error_message", STRING).nullable(0),
        field("member_id", STRING),
        field("member_epoch", INT32),
        field("heartbeat_interval_ms", INT32),
        field("acceptable_recovery_lag_legacy", INT32).until(0),
        field("task_offset_interval_ms", INT32),
        field("acceptable_recovery_lag", INT64).since(1),
        field(
            "status",
            array_of::<streams::Status>(&[
                field("status_code", INT8),
                field("status_detail", STRING),
            ]),
        )
        .nullable(0),
        field(
            "active_tasks",
            array_of::<streams::TaskIds>(&[
                field("subtopology_id", STRING),
                field("partitions", array(INT32)),
            ]),
        )
        .nullable(0),
        field(
            "standby_tasks",
            array_of::<streams::TaskIds>(&[
                field("subtopology_id", STRING),
                field("partitions", array(INT32)),
            ]),
        )
        .nullable(0),
        field(
            "warmup_tasks",
            array_of::<streams::TaskIds>(&[
                field("subtopology_id", STRING),
                field("partitions", array(INT32)),
            ]),
        )
        .nullable(0),
        field("topology_description_required", BOOL).since(1),
        field("endpoint_information_epoch", INT32),
        field(
            "partitions_by_user_endpoint",
            array_of::<streams::EndpointToPartitions>(&[
                field("user_endpoint", inline(&[field("host", STRING), field("port", UINT16)])),
                field(
                    "active_partitions",
                    array_of::<streams::TopicPartition>(&[
                        field("topic", STRING),
                        field("partitions", array(INT32)),
                    ]),
                ),
                field(
                    "standby_partitions",
                    array_of::<streams::TopicPartition>(&[
                        field("topic", STRING),
                        field("partitions", array(INT32)),
                    ]),
                ),
            ]),
        )
        .nullable(0),
    ],
);
