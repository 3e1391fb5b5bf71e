//! The threads, memory and sessions that all requests for records share.

use std::sync::Arc;

use config::BrokerConfig;
use platform::Platform;

use super::fetch_sessions::Sessions;
use super::response_memory::ResponseMemory;
use crate::scheduling::work_queue::WorkQueue;
use crate::telemetry::Metrics;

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
    /// The unsent responses to clients before Kafka 0.11. Their budget is as large as that for requests.
    pub(crate) converted: Arc<ResponseMemory>,
    /// The unsent records of other consumers, with another such budget.
    pub(crate) fetched: Arc<ResponseMemory>,
}

impl RecordResources {
    pub(crate) fn new(platform: &Platform, config: &BrokerConfig, metrics: &Arc<Metrics>) -> Self {
        let slots = config.network.max_incremental_fetch_session_cache_slots;
        let budget = config.network.queued_max_request_bytes;
        Self {
            fetch_sessions: Sessions::new(slots, platform.random.fork()),
            decompressions: WorkQueue::new(&platform.workers),
            conversions: WorkQueue::new(&platform.workers),
            large_conversions: WorkQueue::new(&platform.workers),
            searches: WorkQueue::new(&platform.workers),
            converted: ResponseMemory::new(budget, metrics, |all, by| {
                all.totals.converted_bytes.add(by)
            }),
            fetched: ResponseMemory::new(budget, metrics, |all, by| {
                all.totals.fetched_bytes.add(by)
            }),
        }
    }
}
