//! The schemas of AddRaftVoter.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::add_raft_voter_request;

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("cluster_id", STRING).nullable(0),
        field("timeout_ms", INT32),
        field("voter_id", INT32),
        field("voter_directory_id", UUID),
        field(
            "listeners",
            array_of::<add_raft_voter_request::Listener>(&[
                field("name", STRING),
                field("host", STRING),
                field("port", UINT16),
            ]),
        ),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16),
        field("error_message", STRING).nullable(0),
    ],
);
