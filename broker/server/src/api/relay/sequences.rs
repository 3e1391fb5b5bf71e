//! Keeps the forwarded batches of an idempotent producer in order.
//!
//! The source accepts any sequence from a producer that it does not know (KIP-360). If the first batch fails on its way there, the next
//! one may already be waiting on the client's connection, and would be appended in its place. The leader here therefore rejects it, as
//! it does after a batch that it could not append itself.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::metadata::Image;
use protocol::ErrorCode;
use protocol::batch::{RecordBatch, batches};
use protocol::ids::{PartitionIndex, TimestampMs, TopicId};
use protocol::messages::produce_request::TopicProduceData;
use protocol::messages::produce_response::TopicProduceResponse;

use super::topic_data::{find, lookup};
use crate::Broker;
use crate::logs::hosted::HostedPartition;
use crate::logs::hosted::Key;

/// The first batch for each partition of a request that this broker hosts.
pub(super) struct Sequences(BTreeMap<Key, (Arc<HostedPartition>, [RecordBatch; 1])>);

impl Sequences {
    pub(super) fn of(broker: &Broker, topics: &[TopicProduceData], image: &Image) -> Self {
        let (registry, mut all) = (broker.partitions.registry.topics(), BTreeMap::new());
        for data in topics {
            let topic = find(data, image).and_then(|topic| registry.by_id(topic.id));
            all.extend(data.partition_data.iter().filter_map(|one| {
                let hosted = topic?.partition(PartitionIndex(one.index))?;
                let first = batches(one.records.clone()?).next()?.ok()?;
                Some((hosted.key(), (Arc::clone(hosted), [first])))
            }));
        }
        Self(all)
    }

    /// Returns whether the batch for a partition must wait until an earlier one has been sent again.
    pub(super) fn overtakes(&self, key: Key, now: TimestampMs) -> bool {
        let Some((hosted, first)) = self.0.get(&key) else { return false };
        hosted.lock().is_ok_and(|partition| partition.overtakes(first, now))
    }

    /// Notes that the client must send all batches again.
    pub(super) fn defer_all(&self, now: TimestampMs) {
        for (hosted, first) in self.0.values() {
            if let Ok(mut partition) = hosted.lock() {
                partition.defer(first, now);
            }
        }
    }

    /// Notes which batches the source has appended, and which the client must send again.
    pub(super) fn note(&self, results: &[TopicProduceResponse], image: &Image, now: TimestampMs) {
        for results in results {
            let Some(topic) = lookup(&results.name, TopicId(results.topic_id), image) else {
                continue;
            };
            for result in &results.partition_responses {
                let key = (topic.id, PartitionIndex(result.index));
                let Some((hosted, first)) = self.0.get(&key) else { continue };
                let Ok(mut partition) = hosted.lock() else { continue };
                if result.error_code == 0 {
                    partition.note_forwarded(first);
                } else if ErrorCode::from_code(result.error_code)
                    .is_some_and(ErrorCode::is_retriable)
                {
                    partition.defer(first, now);
                }
            }
        }
    }
}
