//! The schemas of DeleteShareGroupState.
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
            array_of::<share_state::DeleteStateData>(&[
                field("topic_id", UUID),
                field(
                    "partitions",
                    array_of::<share_state::Deleting>(&[field("partition", INT32)]),
                ),
            ]),
        ),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[field(
        "results",
        array_of::<share_state::TopicResult>(&[
            field("topic_id", UUID),
            field(
                "partitions",
                array_of::<share_state::PartitionResult>(&[
                    field("partition", INT32),
                    field("error_code", INT16),
                    field("error_message", STRING).nullable(0),
                ]),
            ),
        ]),
    )],
);
