//! The schemas of WriteTxnMarkers.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{write_txn_markers_request, write_txn_markers_response};

pub(super) const REQUEST: Schema = flexible_from(
    1,
    &[field(
        "markers",
        array_of::<write_txn_markers_request::WritableTxnMarker>(&[
            field("producer_id", INT64),
            field("producer_epoch", INT16),
            field("transaction_result", BOOL),
            field(
                "topics",
                array_of::<write_txn_markers_request::WritableTxnMarkerTopic>(&[
                    field("name", STRING),
                    field("partition_indexes", array(INT32)),
                ]),
            ),
            field("coordinator_epoch", INT32),
            field("transaction_version", INT8).since(2),
        ]),
    )],
);

pub(super) const RESPONSE: Schema = flexible_from(
    1,
    &[field(
        "markers",
        array_of::<write_txn_markers_response::WritableTxnMarkerResult>(&[
            field("producer_id", INT64),
            field(
                "topics",
                array_of::<write_txn_markers_response::WritableTxnMarkerTopicResult>(&[
                    field("name", STRING),
                    field(
                        "partitions",
                        array_of::<write_txn_markers_response::WritableTxnMarkerPartitionResult>(
                            &[field("partition_index", INT32), field("error_code", INT16)],
                        ),
                    ),
                ]),
            ),
        ]),
    )],
);
