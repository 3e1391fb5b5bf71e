//! The settings of a share group that decide which records a window delivers.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use super::{RecordMetadata, Slot};
use crate::machine::Instant;

/// The settings of a share group that decide which records a window delivers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueSettings {
    /// `share.record.lock.duration.ms`.
    pub lock: Duration,
    /// `share.delivery.count.limit`.
    pub delivery_limit: i16,
    /// `share.partition.max.record.locks`. It counts the records that are held, not the span
    /// between them.
    pub locks_max: i64,
    /// `share.renew.acknowledge.enable`.
    pub allows_renewal: bool,
    /// True if `errors.deadletterqueue.topic.name` is set.
    pub has_dead_letters: bool,
    /// `share.redelivery.backoff.ms`.
    pub backoff: Duration,
    /// `share.redelivery.backoff.max.ms`; zero for a constant backoff.
    pub backoff_max: Duration,
    /// `share.delivery.delay.ms`.
    pub delay_ms: i64,
    /// `share.delivery.time.header`.
    pub time_header: Option<Arc<str>>,
    /// `share.delivery.delay.max.ms`.
    pub delay_max_ms: i64,
    /// `share.record.ttl.ms`.
    pub ttl_ms: Option<i64>,
    /// `share.key.order`.
    pub has_key_order: bool,
    /// `share.partition.max.waiting.records`.
    pub waiting_max: usize,
}

impl Default for QueueSettings {
    fn default() -> Self {
        Self {
            lock: Duration::from_secs(30),
            delivery_limit: 5,
            locks_max: 2_000,
            allows_renewal: true,
            has_dead_letters: false,
            backoff: Duration::ZERO,
            backoff_max: Duration::ZERO,
            delay_ms: 0,
            time_header: None,
            delay_max_ms: 86_400_000,
            ttl_ms: None,
            has_key_order: false,
            waiting_max: 100_000,
        }
    }
}

impl QueueSettings {
    /// Returns whether the window needs the keys, times or headers of records. Otherwise, no batch
    /// is decoded.
    pub fn reads_records(&self) -> bool {
        self.delay_ms > 0
            || self.time_header.is_some()
            || self.ttl_ms.is_some()
            || self.has_key_order
    }

    /// Returns whether a record is due before the time in its header, because it asks for too long
    /// a delay.
    pub(super) fn caps_delay_of(&self, metadata: &RecordMetadata) -> bool {
        let latest = metadata.timestamp.saturating_add(self.delay_max_ms);
        metadata.deliver_at.is_some_and(|at| at > latest)
    }

    /// Returns the time at which a range in backoff becomes available, with its start and its end.
    pub(super) fn backoff_of(
        &self,
        range: &Range<i64>,
        slot: &Slot,
    ) -> Option<(Instant, i64, i64)> {
        let Slot::Backoff(count, since) = *slot else { return None };
        let factor = 1_u32 << (count - 1).clamp(0, 30);
        let wait = self.backoff.saturating_mul(factor).min(self.backoff_max.max(self.backoff));
        Some((since.after(wait), range.start, range.end))
    }
}
