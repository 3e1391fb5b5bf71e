//! Estimates when retention deletes the unread records of a partition.

use engine::partition::RetentionPolicy;
use protocol::extension::FirstUnread;
use protocol::ids::{Offset, TimestampMs};
use storage::log::Unread;

/// The limits and the growth of a partition at one moment.
#[derive(Debug)]
pub(super) struct RetentionEstimate {
    pub(super) policy: RetentionPolicy,
    /// The time, in milliseconds since 1970.
    pub(super) now: i64,
    pub(super) bytes_per_second: i64,
    /// The size of the active segment's data.
    pub(super) active_bytes: i64,
    /// The size at which that segment is rolled.
    pub(super) segment_bytes: i64,
    /// The time at which it is rolled, unless it is full before.
    pub(super) roll_time: Option<TimestampMs>,
    /// True if the log directory deletes records early to free space.
    pub(super) is_under_pressure: bool,
}

impl RetentionEstimate {
    /// Describes a record, with the time until it is deleted.
    pub(super) fn describe(&self, unread: &Unread, last_stable: Offset) -> FirstUnread {
        let later_bytes = unread.later_bytes as i64;
        let until_older =
            |ms| unread.max_timestamp.get().saturating_add(ms).saturating_sub(self.now);
        let kept = self.policy.min_ms.map(until_older);
        let by_time = self.policy.retention_ms.map(until_older);
        let by_size = self.until_too_large(later_bytes).map(|ms| ms.max(kept.unwrap_or(0)));
        let by_pressure = kept.filter(|_| self.is_under_pressure);
        FirstUnread {
            offset: unread.offset.get(),
            timestamp: unread.timestamp.get(),
            expires_ms: [by_time, by_size, by_pressure].into_iter().flatten().min(),
            retention_ms: self.policy.retention_ms,
            budget: self.policy.budget_bytes,
            kept_ms: kept.unwrap_or(0),
            later_bytes,
            last_stable: last_stable.get(),
        }
    }

    /// Returns the milliseconds until `retention.bytes` deletes a segment that this number of bytes
    /// follows. Returns `None` without a limit, or without writes.
    fn until_too_large(&self, later_bytes: i64) -> Option<i64> {
        let limit = self.policy.retention_bytes?;
        let until_written =
            |bytes: i64| bytes.saturating_mul(1000).checked_div(self.bytes_per_second);
        let mut ms = until_written(limit - later_bytes)?;
        // A segment is deleted once the later ones fill the limit, and those begin only when it is
        // rolled. A limit of zero needs no later segment.
        let is_in_active_segment = later_bytes == 0 && self.active_bytes > 0;
        if is_in_active_segment && limit > 0 {
            let until_full = until_written(self.segment_bytes - self.active_bytes)?;
            let until_old = self.roll_time.map_or(i64::MAX, |at| at.get().saturating_sub(self.now));
            ms = ms.saturating_add(until_full.min(until_old).max(0));
        }
        Some(ms)
    }
}
