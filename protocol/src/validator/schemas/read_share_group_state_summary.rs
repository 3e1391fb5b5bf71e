//! The schemas of ReadShareGroupStateSummary.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::share_state;

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("group_id", STRING),
        field(
            "topics",
            array_of::<share_state::ReadStateData>(&[
                field("topic_id", UUID),
                field(
                    "partitions",
                    array_of::<share_state::Reading>(&[
                        field("partition", INT32),
                        field("leader_epoch", INT32),
                    ]),
                ),
            ]),
        ),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[field(
        "results",
        array_of::<share_state::ReadStateSummaryResult>(&[
            field("topic_id", UUID),
            field(
                "partitions",
                array_of::<share_state::StateSummary>(&[
                    field("partition", INT32),
                    field("error_code", INT16),
                    field("error_message", STRING).nullable(0),
                    field("state_epoch", INT32),
                    field("leader_epoch", INT32),
                    field("start_offset", INT64),
                    field("delivery_complete_count", INT32).since(1),
                ]),
            ),
        ]),
    )],
);
