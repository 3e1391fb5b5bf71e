//! The schemas of DescribeLogDirs.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{describe_log_dirs_request, describe_log_dirs_response};

pub(super) const REQUEST: Schema = flexible_from(
    2,
    &[field(
        "topics",
        array_of::<describe_log_dirs_request::DescribableLogDirTopic>(&[
            field("topic", STRING),
            field("partitions", array(INT32)),
        ]),
    )
    .nullable(0)],
);

pub(super) const RESPONSE: Schema = flexible_from(
    2,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16).since(3),
        field(
            "results",
            array_of::<describe_log_dirs_response::DescribeLogDirsResult>(&[
                field("error_code", INT16),
                field("log_dir", STRING),
                field(
                    "topics",
                    array_of::<describe_log_dirs_response::DescribeLogDirsTopic>(&[
                        field("name", STRING),
                        field(
                            "partitions",
                            array_of::<describe_log_dirs_response::DescribeLogDirsPartition>(&[
                                field("partition_index", INT32),
                                field("partition_size", INT64),
                                field("offset_lag", INT64),
                                field("is_future_key", BOOL),
                            ]),
                        ),
                    ]),
                ),
                field("total_bytes", INT64).since(4),
                field("usable_bytes", INT64).since(4),
                field("is_cordoned", BOOL).since(5),
            ]),
        ),
    ],
);
