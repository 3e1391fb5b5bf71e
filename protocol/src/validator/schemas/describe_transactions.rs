//! The schemas of DescribeTransactions.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::describe_transactions_response;

pub(super) const REQUEST: Schema = flexible_from(0, &[field("transactional_ids", array(STRING))]);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field(
            "transaction_states",
            array_of::<describe_transactions_response::TransactionState>(&[
                field("error_code", INT16),
                field("transactional_id", STRING),
                field("transaction_state", STRING),
                field("transaction_timeout_ms", INT32),
                field("transaction_start_time_ms", INT64),
                field("producer_id", INT64),
                field("producer_epoch", INT16),
                field(
                    "topics",
                    array_of::<describe_transactions_response::TopicData>(&[
                        field("topic", STRING),
                        field("partitions", array(INT32)),
                    ]),
                ),
            ]),
        ),
    ],
);
