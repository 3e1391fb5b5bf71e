//! The threads and sessions that all requests for records share.

use config::BrokerConfig;
use platform::Platform;

use super::fetch_sessions::Sessions;
use crate::scheduling::Account;
use crate::scheduling::work_queue::WorkQueue;

/// The size of a response to a tenant without room. A larger first batch is returned anyway.
const SCARCE_BYTES_MAX: usize = 128 << 10;

/// The part of a broker that bounds the cost of writing and reading records.
#[derive(Debug)]
pub(crate) struct RecordResources {
    pub(crate) fetch_sessions: Sessions,
    /// The requests whose records are slow to decompress.
    pub(crate) decompressions: WorkQueue,
    /// The requests of clients before Kafka 0.11. Each job is short.
    pub(crate) conversions: WorkQueue,
    /// The conversions that would delay those in `conversions`.
    pub(crate) large_conversions: WorkQueue,
    /// Searches logs by timestamp.
    pub(crate) searches: WorkQueue,
}

impl RecordResources {
    pub(crate) fn new(platform: &Platform, config: &BrokerConfig) -> Self {
        let slots = config.network.max_incremental_fetch_session_cache_slots;
        Self {
            fetch_sessions: Sessions::new(slots, platform.random.fork()),
            decompressions: WorkQueue::new(&platform.workers),
            conversions: WorkQueue::new(&platform.workers),
            large_conversions: WorkQueue::new(&platform.workers),
            searches: WorkQueue::new(&platform.workers),
        }
    }
}

/// Returns how many bytes of records the next response to a tenant may have.
pub(crate) fn affordable_bytes(account: &Account) -> usize {
    account.room_for_records().max(SCARCE_BYTES_MAX)
}
