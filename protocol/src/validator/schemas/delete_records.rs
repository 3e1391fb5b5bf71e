//! The schemas of DeleteRecords.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{delete_records_request, delete_records_response};

pub(super) const REQUEST: Schema = flexible_from(
    2,
    &[
        field(
            "topics",
            array_of::<delete_records_request::DeleteRecordsTopic>(&[
                field("name", STRING),
                field(
                    "partitions",
                    array_of::<delete_records_request::DeleteRecordsPartition>(&[
                        field("partition_index", INT32),
                        field("offset", INT64),
                    ]),
                ),
            ]),
        ),
        field("timeout_ms", INT32),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    2,
    &[
        field("throttle_time_ms", INT32),
        field(
            "topics",
            array_of::<delete_records_response::DeleteRecordsTopicResult>(&[
                field("name", STRING),
                field(
                    "partitions",
                    array_of::<delete_records_response::DeleteRecordsPartitionResult>(&[
                        field("partition_index", INT32),
                        field("low_watermark", INT64),
                        field("error_code", INT16),
                    ]),
                ),
            ]),
        ),
    ],
);
