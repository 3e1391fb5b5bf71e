//! Reports the failures of a produce request.

use protocol::messages::ProduceResponse;
use protocol::messages::produce_response::{BatchIndexAndErrorMessage, PartitionProduceResponse};
use protocol::{ErrorCode, StrBytes};

use super::records::PartitionError;
use crate::api::call::Stage;

/// Returns the result for a partition whose records are refused.
pub(super) fn error_response(
    version: i16,
    index: i32,
    error: PartitionError,
) -> PartitionProduceResponse {
    // Per-record errors exist since version 8 (KIP-467).
    let records = error.records.into_iter().filter(|_| version >= 8).map(|record| {
        BatchIndexAndErrorMessage::default()
            .with_batch_index(record.batch_index)
            .with_batch_index_error_message(Some(StrBytes::from_string(record.message)))
    });
    let code = match error.code {
        // Older clients do not know this error, and would not retry.
        ErrorCode::KafkaStorageError if version < 4 => ErrorCode::NotLeaderOrFollower,
        code => code,
    };
    PartitionProduceResponse::default()
        .with_index(index)
        .with_error_code(code.code())
        .with_base_offset(-1)
        .with_log_append_time_ms(-1)
        .with_log_start_offset(-1)
        .with_record_errors(records.collect())
        .with_error_message(error.message.map(StrBytes::from_string))
}

/// Closes the connection if an append failed. The client expects no response, but a disconnect
/// makes it refresh its metadata.
pub(super) fn without_response(response: &ProduceResponse) -> Stage<ProduceResponse> {
    for topic in &response.responses {
        for partition in &topic.partition_responses {
            if let Some(code) = ErrorCode::from_code(partition.error_code)
                && !code.is_none()
            {
                return close_with(code);
            }
        }
    }
    Stage::Nothing
}

/// Reports an error to a client that expects no response.
pub(super) fn close_with(code: ErrorCode) -> Stage<ProduceResponse> {
    Stage::Close(format!("a produce request with acks=0 failed: {code}"))
}
