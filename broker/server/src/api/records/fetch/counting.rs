//! Counts the records that a fetch sends.

use engine::partition::Reader;
use protocol::ids::NodeId;

use super::results::{PartitionResult, Records};
use super::{Attempt, FetchContext};
use crate::access::clients::Direction;

impl FetchContext {
    /// Counts the bytes sent, not the bytes read: a waiting fetch reads its partitions again
    /// whenever one of them advances.
    pub(super) fn count(&self, attempt: &Attempt) {
        if let Reader::Replica { id, .. } = self.limits.reader {
            return self.count_replicated(id, attempt);
        }
        for PartitionResult { key, outcome } in &attempt.results {
            match outcome {
                Ok(records) => {
                    records.hosted.metrics.fetch_requests.increment();
                    records.hosted.metrics.bytes_out.add(records.bytes.len() as u64);
                    records.hosted.traffic.bytes_out.add(records.bytes.len() as u64);
                    if let Some(activity) =
                        self.activity.as_ref().filter(|_| !records.bytes.is_empty())
                    {
                        activity.record_bytes(
                            &records.hosted.id.topic,
                            Direction::Out,
                            records.bytes.len(),
                        );
                    }
                }
                Err(_) => {
                    let topics = self.broker.partitions.registry.topics();
                    let Some(topic) = topics.topic(key.0.as_ref()) else { continue };
                    topic.metrics.fetch_requests.increment();
                    topic.metrics.failed_fetch_requests.increment();
                }
            }
        }
    }

    fn count_replicated(&self, follower: NodeId, attempt: &Attempt) {
        let totals = &self.broker.node.metrics.totals;
        let sent = attempt.results.iter().filter_map(|result| result.outcome.as_deref().ok());
        for Records { hosted, bytes, .. } in sent.filter(|records| !records.bytes.is_empty()) {
            totals.replication_bytes_out.add(bytes.len() as u64);
            if self.broker.partitions.is_adding_replica(&hosted.id, follower) {
                totals.reassignment_bytes_out.add(bytes.len() as u64);
            }
        }
    }
}
