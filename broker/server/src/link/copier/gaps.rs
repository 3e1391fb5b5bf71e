//! Gaps: offsets that the source has compacted away before they were copied.
//!
//! A gap is harmless unless it held a tombstone or a transaction marker for a record that the copy
//! has. That record would stay here for good, or be committed by the producer's next marker. The
//! source keeps both for `delete.retention.ms`, so the copy may pass a gap only if it was complete
//! within that time.

use bytes::Bytes;
use client::admin::{Admin, Resource};
use protocol::batch::batches;
use protocol::ids::{LeaderEpoch, Offset, TimestampMs};

use super::{Copier, Work};

impl Copier {
    /// Checks that these records may follow the copy. Otherwise, stops the topic.
    pub(super) async fn check_gaps(
        &self,
        work @ (assigned, at): &Work,
        records: &Bytes,
    ) -> Result<(), String> {
        let hosted = &assigned.hosted;
        if at.last_epoch == LeaderEpoch::NONE || !has_gap(records, at.end) {
            return Ok(());
        }
        let Some(kept_ms) = self.delete_retention_ms(&hosted.id.topic).await? else {
            return Ok(());
        };
        // Every record of the copy was fetched after this time, or was compared with the source
        // then.
        let since = self.manager.node.image().links().topic(hosted.topic_id).map(|it| it.since);
        let known = self.source.progress.lock().get(&hosted.key()).and_then(|it| it.complete_at);
        let complete_at = known.or(since).unwrap_or(TimestampMs(0));
        if self.manager.node.date().get().saturating_sub(complete_at.get()) < kept_ms {
            return Ok(());
        }
        let reason = format!(
            "the source has compacted partition {} beyond offset {}, and may have removed tombstones or transaction markers that the \
             copy lacks; raise its delete.retention.ms ({kept_ms}) if this happens again",
            hosted.id.partition, at.end
        );
        self.stop_if_unchanged(work, &reason).await;
        Err(reason)
    }

    /// Returns the source's current value, or `None` if it does not compact the topic. The copied
    /// value may be older than the gap.
    async fn delete_retention_ms(&self, topic: &str) -> Result<Option<i64>, String> {
        let resource = [Resource::Topic(topic.to_owned())];
        let described = Admin::new(self.cluster.clone()).describe_configs(&resource).await;
        let entries =
            described.and_then(|all| all.into_iter().next().map_or(Ok(Vec::new()), |it| it.1));
        let entries = entries.map_err(|error| error.to_string())?;
        let value = |key: &str| entries.iter().find(|entry| entry.name == key)?.value.as_deref();
        let is_compacted = value("cleanup.policy").is_none_or(|policy| policy.contains("compact"));
        Ok(is_compacted
            .then(|| value("delete.retention.ms").and_then(|it| it.parse().ok()).unwrap_or(0)))
    }
}

fn has_gap(records: &Bytes, mut next: Offset) -> bool {
    batches(records.clone()).flatten().any(|batch| {
        let header = batch.header();
        let expected = std::mem::replace(&mut next, header.next_offset());
        header.base_offset > expected || header.record_count - 1 != header.last_offset_delta
    })
}
