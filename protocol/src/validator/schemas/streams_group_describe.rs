//! The schemas of StreamsGroupDescribe.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::streams;

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("group_ids", array(STRING)),
        field("include_authorized_operations", BOOL),
        field("include_topology_description", BOOL).since(1),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field(
            "groups",
            array_of::<streams::DescribedGroup>(&[
                field("error_code", INT16),
                field("error_message", STRING).nullable(0),
                field("group_id", STRING),
                field("group_state", STRING),
                field("group_epoch", INT32),
                field("assignment_epoch", INT32),
                field(
                    "topology",
                    inline(&[
                        field("epoch", INT32),
                        field(
                            "subtopologies",
                            array_of::<streams::DescribedSubtopology>(&[
                                field("subtopology_id", STRING),
                                field("source_topics", array(STRING)),
                                field("repartition_sink_topics", array(STRING)),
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
                            ]),
                        )
                        .nullable(0),
                    ]),
                )
                .nullable(0),
                field(
                    "members",
                    array_of::<streams::Member>(&[
                        field("member_id", STRING),
                        field("member_epoch", INT32),
                        field("instance_id", STRING).nullable(0),
                        field("rack_id", STRING).nullable(0),
                        field("client_id", STRING),
                        field("client_host", STRING),
                        field("topology_epoch", INT32),
                        field("process_id", STRING),
                        field(
                            "user_endpoint",
                            inline(&[field("host", STRING), field("port", UINT16)]),
                        )
                        .nullable(0),
                        field(
                            "client_tags",
                            array_of::<streams::KeyValue>(&[
                                field("key", STRING),
                                field("value", STRING),
                            ]),
                        ),
                        field(
                            "task_offsets",
                            array_of::<streams::TaskOffset>(&[
                                field("subtopology_id", STRING),
                                field("partition", INT32),
                                field("offset", INT64),
                            ]),
                        ),
                        field(
                            "task_end_offsets",
                            array_of::<streams::TaskOffset>(&[
                                field("subtopology_id", STRING),
                                field("partition", INT32),
                                field("offset", INT64),
                            ]),
                        ),
                        field(
                            "assignment",
                            inline(&[
                                field(
                                    "active_tasks",
                                    array_of::<streams::TaskIds>(&[
                                        field("subtopology_id", STRING),
                                        field("partitions", array(INT32)),
                                    ]),
                                ),
                                field(
                                    "standby_tasks",
                                    array_of::<streams::TaskIds>(&[
                                        field("subtopology_id", STRING),
                                        field("partitions", array(INT32)),
                                    ]),
                                ),
                                field(
                                    "warmup_tasks",
                                    array_of::<streams::TaskIds>(&[
                                        field("subtopology_id", STRING),
                                        field("partitions", array(INT32)),
                                    ]),
                                ),
                            ]),
                        ),
                        field(
                            "target_assignment",
                            inline(&[
                                field(
                                    "active_tasks",
                                    array_of::<streams::TaskIds>(&[
                                        field("subtopology_id", STRING),
                                        field("partitions", array(INT32)),
                                    ]),
                                ),
                                field(
                                    "standby_tasks",
                                    array_of::<streams::TaskIds>(&[
                                        field("subtopology_id", STRING),
                                        field("partitions", array(INT32)),
                                    ]),
                                ),
                                field(
                                    "warmup_tasks",
                                    array_of::<streams::TaskIds>(&[
                                        field("subtopology_id", STRING),
                                        field("partitions", array(INT32)),
                                    ]),
                                ),
                            ]),
                        ),
                        field("is_classic", BOOL),
                    ]),
                ),
                field("authorized_operations", INT32),
                field(
                    "topology_description",
                    inline(&[
                        field(
                            "subtopologies",
                            array_of::<streams::TopologyDescriptionSubtopology>(&[
                                field("subtopology_id", STRING),
                                field(
                                    "nodes",
                                    array_of::<streams::TopologyDescriptionNode>(&[
                                        field("name", STRING),
                                        field("node_type", INT8),
                                        field("source_topics", array(STRING)),
                                        field("sink_topic", STRING).nullable(1),
                                        field("stores", array(STRING)),
                                        field("successors", array(STRING)),
                                    ]),
                                ),
                            ]),
                        ),
                        field(
                            "global_stores",
                            array_of::<streams::TopologyDescriptionGlobalStore>(&[
                                field(
                                    "source",
                                    inline(&[
                                        field("name", STRING),
                                        field("node_type", INT8),
                                        field("source_topics", array(STRING)),
                                        field("sink_topic", STRING).nullable(1),
                                        field("stores", array(STRING)),
                                        field("successors", array(STRING)),
                                    ]),
                                ),
                                field(
                                    "processor",
                                    inline(&[
                                        field("name", STRING),
                                        field("node_type", INT8),
                                        field("source_topics", array(STRING)),
                                        field("sink_topic", STRING).nullable(1),
                                        field("stores", array(STRING)),
                                        field("successors", array(STRING)),
                                    ]),
                                ),
                            ]),
                        ),
                    ]),
                )
                .since(1)
                .nullable(1),
                field("topology_description_status", INT8).since(1),
                field("assignor_name", STRING).since(1).nullable(1),
            ]),
        ),
    ],
);
