//! The schemas of TxnOffsetCommit.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{txn_offset_commit_request, txn_offset_commit_response};

pub(super) const REQUEST: Schema = flexible_from(
    3,
    &[
        field("transactional_id", STRING),
        field("group_id", STRING),
        field("producer_id", INT64),
        field("producer_epoch", INT16),
        field("generation_id", INT32).since(3),
        field("member_id", STRING).since(3),
        field("group_instance_id", STRING).since(3).nullable(3),
        field(
            "topics",
            array_of::<txn_offset_commit_request::TxnOffsetCommitRequestTopic>(&[
                field("name", STRING),
                field(
                    "partitions",
                    array_of::<txn_offset_commit_request::TxnOffsetCommitRequestPartition>(&[
                        field("partition_index", INT32),
                        field("committed_offset", INT64),
                        field("committed_leader_epoch", INT32).since(2),
                        field("committed_metadata", STRING).nullable(0),
                    ]),
                ),
            ]),
        ),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    3,
    &[
        field("throttle_time_ms", INT32),
        field(
            "topics",
            array_of::<txn_offset_commit_response::TxnOffsetCommitResponseTopic>(&[
                field("name", STRING),
                field(
                    "partitions",
                    array_of::<txn_offset_commit_response::TxnOffsetCommitResponsePartition>(&[
                        field("partition_index", INT32),
                        field("error_code", INT16),
                    ]),
                ),
            ]),
        ),
    ],
);
