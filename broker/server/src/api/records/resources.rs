//! The threads and sessions that all requests for records share.

use std::sync::Arc;
use std::time::Duration;

use platform::Platform;
use protocol::batch::message_set::SMALL_LEN_MAX;

use super::fetch_sessions::Sessions;
use crate::Broker;
use crate::scheduling::work_queue::WorkQueue;
use crate::scheduling::{DecompressionLimits, MemoryPool};

/// The size of a response to a tenant without headroom. A larger first batch needs a permit.
const SCARCE_BYTES_MAX: usize = 128 << 10;

/// That size once the tenant has used up its limit for such small responses too. Every connection
/// has headroom for it.
const EXHAUSTED_BYTES_MAX: usize = 4 << 10;

/// The interval at which abandoned fetch sessions are ended.
const EVICTION_INTERVAL: Duration = Duration::from_secs(10);

/// The part of a broker that bounds the cost of writing and reading records.
#[derive(Debug)]
pub(crate) struct RecordResources {
    pub(crate) fetch_sessions: Sessions,
    /// The jobs that may decompress a large batch. They share one queue, which bounds their memory.
    pub(crate) decompressions: Arc<WorkQueue>,
    /// The requests of clients before Kafka 0.11. Each job is short.
    pub(crate) conversions: Arc<WorkQueue>,
    /// Searches logs by timestamp.
    pub(crate) searches: Arc<WorkQueue>,
}

impl RecordResources {
    pub(crate) fn new(platform: &Platform, decompression_limits: DecompressionLimits) -> Self {
        let large = decompression_limits.jobs_max(decompression_limits.held_len_max());
        // Small conversions get a quarter of the budget.
        let small = decompression_limits.jobs_max(4 * SMALL_LEN_MAX);
        Self {
            fetch_sessions: Sessions::new(platform.random.fork()),
            decompressions: Arc::new(WorkQueue::new(&platform.workers, large)),
            conversions: Arc::new(WorkQueue::new(&platform.workers, small)),
            searches: Arc::new(WorkQueue::new(&platform.workers, large)),
        }
    }

    /// Ends abandoned fetch sessions, until it is aborted.
    pub(crate) async fn evict_sessions(broker: Arc<Broker>) {
        loop {
            tokio::time::sleep(EVICTION_INTERVAL).await;
            broker.records.fetch_sessions.evict_expired(broker.node.platform.clock.instant());
        }
    }
}

/// Returns how many bytes of records the next response to a tenant may have without a
/// [permit](MemoryPool::acquire_oversize_permit).
pub(crate) fn response_bytes_max(memory_pool: &MemoryPool) -> usize {
    // One response gets half of the headroom, so that it leaves some to the tenant's other clients.
    let share = memory_pool.headroom_for_records() / 2;
    if share >= SCARCE_BYTES_MAX {
        share
    } else if memory_pool.may_get_small_responses() {
        SCARCE_BYTES_MAX
    } else {
        EXHAUSTED_BYTES_MAX
    }
}

impl Broker {
    /// Returns the limits for decompressing records, which follow the present budget.
    pub(crate) fn decompression_limits(&self) -> DecompressionLimits {
        DecompressionLimits::new(self.memory_pools.budget())
    }
}
