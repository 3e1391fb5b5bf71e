//! Gaps: offsets that the source has compacted away before they were copied.
//!
//! A gap is harmless unless it held a tombstone or a transaction marker for a record that the copy
//! has. That record would stay here forever, or be committed by the producer's next marker. The
//! source keeps both for `delete.retention.ms`, so the copy may pass a gap only if it was complete
//! within that time.

use bytes::Bytes;
use client::admin::{Admin, Resource};
use protocol::batch::batches;
use protocol::ids::{LeaderEpoch, Offset, TimestampMs};

use super::{Copier, PositionedPartition};

impl Copier {
    /// Checks that these records may follow the copy. Otherwise, stops the topic.
    pub(super) async fn check_gaps(
        &self,
        positioned @ (assigned, position): &PositionedPartition,
        records: &Bytes,
    ) -> Result<(), String> {
        let hosted = &assigned.hosted;
        if position.last_epoch == LeaderEpoch::NONE || !has_gap(records, position.end) {
            return Ok(());
        }
        let Some(kept_ms) = self.delete_retention_ms(&hosted.id.topic).await? else {
            return Ok(());
        };
        // Every record of the copy was fetched after this time, or was compared with the source
        // then.
        let since =
            self.manager.node.image().links().topic(hosted.topic_id).map(|linked| linked.since);
        let known = self
            .source
            .progress
            .lock()
            .get(&hosted.key())
            .and_then(|progress| progress.complete_at);
        let complete_at = known.or(since).unwrap_or(TimestampMs(0));
        if self.manager.node.wall_time().get().saturating_sub(complete_at.get()) < kept_ms {
            return Ok(());
        }
        let reason = format!(
            "the source has compacted partition {} beyond offset {}, and may have removed tombstones or transaction markers that the \
             copy lacks; raise its delete.retention.ms ({kept_ms}) if this happens again",
            hosted.id.partition, position.end
        );
        self.stop_if_unchanged(positioned, &reason).await;
        Err(reason)
    }

    /// Returns the source's current value, or `None` if it does not compact the topic. The copied
    /// value may be older than the gap.
    async fn delete_retention_ms(&self, topic: &str) -> Result<Option<i64>, String> {
        let resource = [Resource::Topic(topic.to_owned())];
        let described = Admin::new(self.cluster.clone()).describe_configs(&resource).await;
        let entries = described
            .and_then(|all| all.into_iter().next().map_or(Ok(Vec::new()), |result| result.1));
        let entries = entries.map_err(|error| error.to_string())?;
        let value = |key: &str| entries.iter().find(|entry| entry.name == key)?.value.as_deref();
        let is_compacted = value("cleanup.policy").is_none_or(|policy| policy.contains("compact"));
        Ok(is_compacted
            .then(|| value("delete.retention.ms").and_then(|text| text.parse().ok()).unwrap_or(0)))
    }
}

/// Returns whether any offset from `next` to the end of these records has no record.
fn has_gap(records: &Bytes, mut next: Offset) -> bool {
    for batch in batches(records.clone()).flatten() {
        let header = batch.header();
        let has_gap_before = header.base_offset > next;
        let has_gap_within = header.record_count - 1 != header.last_offset_delta;
        if has_gap_before || has_gap_within {
            return true;
        }
        next = header.next_offset();
    }
    false
}
