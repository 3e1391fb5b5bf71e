//! The threads and sessions that all requests for records share.

use std::sync::Arc;
use std::time::Duration;

use platform::Platform;

use super::fetch_sessions::Sessions;
use crate::Broker;
use crate::scheduling::Account;
use crate::scheduling::work_queue::WorkQueue;

/// The size of a response to a tenant without room. A larger first batch is returned anyway.
const SCARCE_BYTES_MAX: usize = 128 << 10;

/// The interval at which abandoned fetch sessions are ended.
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);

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
    pub(crate) fn new(platform: &Platform) -> Self {
        Self {
            fetch_sessions: Sessions::new(platform.random.fork()),
            decompressions: WorkQueue::new(&platform.workers),
            conversions: WorkQueue::new(&platform.workers),
            large_conversions: WorkQueue::new(&platform.workers),
            searches: WorkQueue::new(&platform.workers),
        }
    }

    /// Ends abandoned fetch sessions, until it is aborted.
    pub(crate) async fn sweep_sessions(broker: Arc<Broker>) {
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            broker.records.fetch_sessions.sweep(broker.platform.clock.instant());
        }
    }
}

/// Returns how many bytes of records the next response to a tenant may have.
pub(crate) fn affordable_bytes(account: &Account) -> usize {
    account.room_for_records().max(SCARCE_BYTES_MAX)
}
