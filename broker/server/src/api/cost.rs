//! The memory that a request takes until its response is complete, as far as it is known before decoding.

use bytes::Bytes;
use protocol::guard::{self, GuardError, GuardProblem};
use protocol::{ApiKey, extension, header};

/// Returns the cost of a frame. One that will be rejected without decoding costs only its size.
pub(crate) fn of_frame(frame: &Bytes) -> usize {
    let mut body = frame.clone();
    let Ok(head) = header::decode_request_head(&mut body) else { return frame.len() };
    let Some(key) = head.supported_key() else { return frame.len() };
    match guard::measure(key, head.version, &body) {
        Ok(measure) => of_body(key, frame.len(), measure.decoded_bytes),
        // The body is copied, with three bytes for each invalid one.
        Err(GuardError { problem: GuardProblem::Text, .. }) => {
            of_body(key, 4 * frame.len(), guard::decoded_bytes_max(frame.len()))
        }
        Err(_) => frame.len(),
    }
}

/// Returns the cost of a request that the guard has measured. The results of its items take about as much as the decoded items.
pub(super) fn of_body(key: ApiKey, size: usize, decoded_bytes: usize) -> usize {
    // The guard does not look into the tagged field of an extension.
    let hidden = match key {
        ApiKey::DescribeCluster => extension::decoded_bytes_max(size),
        _ => 0,
    };
    size + 2 * decoded_bytes + hidden
}
