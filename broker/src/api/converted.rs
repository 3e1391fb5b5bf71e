//! The memory of converted responses. Unlike other fetch responses, they are copies, and a client that does not read keeps them alive.

use std::sync::Arc;

use bytes::Bytes;

use crate::node::Broker;
use crate::telemetry::Metrics;

/// Returns the same bytes, which count as converted until they are sent or dropped.
pub(super) fn counted(bytes: Bytes, metrics: &Arc<Metrics>) -> Bytes {
    metrics.totals.converted_bytes.add(bytes.len() as i64);
    Bytes::from_owner(Counted { bytes, metrics: Arc::clone(metrics) })
}

/// Returns whether converted responses have used up their budget, which is as large as that for requests.
pub(super) fn is_memory_scarce(broker: &Broker) -> bool {
    let held = broker.metrics.totals.converted_bytes.get();
    held as usize >= broker.config().network.queued_max_request_bytes
}

struct Counted {
    bytes: Bytes,
    metrics: Arc<Metrics>,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.metrics.totals.converted_bytes.add(-(self.bytes.len() as i64));
    }
}
