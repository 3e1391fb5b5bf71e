//! The schemas of ListTransactions.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::list_transactions_response;

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("state_filters", array(STRING)),
        field("producer_id_filters", array(INT64)),
        field("duration_filter", INT64).since(1),
        field("transactional_id_pattern", STRING).since(2).nullable(2),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16),
        field("unknown_state_filters", array(STRING)),
        field(
            "transaction_states",
            array_of::<list_transactions_response::TransactionState>(&[
                field("transactional_id", STRING),
                field("producer_id", INT64),
                field("transaction_state", STRING),
            ]),
        ),
    ],
);
