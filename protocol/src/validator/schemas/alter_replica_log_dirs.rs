//! The schemas of AlterReplicaLogDirs.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{alter_replica_log_dirs_request, alter_replica_log_dirs_response};

pub(super) const REQUEST: Schema = flexible_from(
    2,
    &[field(
        "dirs",
        array_of::<alter_replica_log_dirs_request::AlterReplicaLogDir>(&[
            field("path", STRING),
            field(
                "topics",
                array_of::<alter_replica_log_dirs_request::AlterReplicaLogDirTopic>(&[
                    field("name", STRING),
                    field("partitions", array(INT32)),
                ]),
            ),
        ]),
    )],
);

pub(super) const RESPONSE: Schema = flexible_from(
    2,
    &[
        field("throttle_time_ms", INT32),
        field(
            "results",
            array_of::<alter_replica_log_dirs_response::AlterReplicaLogDirTopicResult>(&[
                field("topic_name", STRING),
                field(
                    "partitions",
                    array_of::<alter_replica_log_dirs_response::AlterReplicaLogDirPartitionResult>(
                        &[field("partition_index", INT32), field("error_code", INT16)],
                    ),
                ),
            ]),
        ),
    ],
);
