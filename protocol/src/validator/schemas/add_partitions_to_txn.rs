//! The schemas of AddPartitionsToTxn.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{add_partitions_to_txn_request, add_partitions_to_txn_response};

pub(super) const REQUEST: Schema = flexible_from(
    3,
    &[
        field(
            "transactions",
            array_of::<add_partitions_to_txn_request::AddPartitionsToTxnTransaction>(&[
                field("transactional_id", STRING),
                field("producer_id", INT64),
                field("producer_epoch", INT16),
                field("verify_only", BOOL),
                field(
                    "topics",
                    array_of::<add_partitions_to_txn_request::AddPartitionsToTxnTopic>(&[
                        field("name", STRING),
                        field("partitions", array(INT32)),
                    ]),
                ),
            ]),
        )
        .since(4),
        field("v3_and_below_transactional_id", STRING).until(3),
        field("v3_and_below_producer_id", INT64).until(3),
        field("v3_and_below_producer_epoch", INT16).until(3),
        field(
            "v3_and_below_topics",
            array_of::<add_partitions_to_txn_request::AddPartitionsToTxnTopic>(&[
                field("name", STRING),
                field("partitions", array(INT32)),
            ]),
        )
        .until(3),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    3,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16).since(4),
        field(
            "results_by_transaction",
            array_of::<add_partitions_to_txn_response::AddPartitionsToTxnResult>(&[
                field("transactional_id", STRING),
                field(
                    "topic_results",
                    array_of::<add_partitions_to_txn_response::AddPartitionsToTxnTopicResult>(&[
                        field("name", STRING),
                        field(
                            "results_by_partition",
                            array_of::<
                                add_partitions_to_txn_response::AddPartitionsToTxnPartitionResult,
                            >(&[
                                field("partition_index", INT32),
                                field("partition_error_code", INT16),
                            ]),
                        ),
                    ]),
                ),
            ]),
        )
        .since(4),
        field(
            "results_by_topic_v3_and_below",
            array_of::<add_partitions_to_txn_response::AddPartitionsToTxnTopicResult>(&[
                field("name", STRING),
                field(
                    "results_by_partition",
                    array_of::<add_partitions_to_txn_response::AddPartitionsToTxnPartitionResult>(
                        &[field("partition_index", INT32), field("partition_error_code", INT16)],
                    ),
                ),
            ]),
        )
        .until(3),
    ],
);
