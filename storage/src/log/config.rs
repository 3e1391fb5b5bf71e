//! A log's configuration: the topic settings that storage uses, already resolved, under Kafka's
//! names.

use std::time::Duration;

use protocol::batch::TimestampType;
use protocol::ids::TimestampMs;

use crate::segment::writer::Limits;

/// The configuration of each of a topic's logs. The defaults are Kafka's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogConfig {
    /// `segment.bytes`: the maximum size of a segment.
    pub segment_bytes: u32,
    /// `segment.ms`: the maximum age of the active segment.
    pub segment_ms: i64,
    /// A random time within `segment.jitter.ms` that is subtracted from `segment_ms`, so that logs
    /// do not all roll at once.
    pub roll_jitter_ms: i64,
    /// `index.interval.bytes`: the distance between index entries.
    pub index_interval_bytes: u32,
    /// `segment.index.bytes`: the maximum size of a segment's index. A segment that would need a
    /// larger one is rolled.
    pub segment_index_bytes: u32,
    /// `max.message.bytes`: the maximum size of a batch.
    pub max_message_bytes: u32,
    /// `write.caching`: true if records are acknowledged while they are only in the page cache.
    pub write_caching: bool,
    /// `flush.messages`: the number of records after which the log is synced, even with
    /// `write.caching`.
    pub flush_messages: i64,
    /// `flush.ms`: the time after which the log is synced, even with `write.caching`.
    pub flush_ms: i64,
    /// `file.delete.delay.ms`: the time that a deleted segment's files are kept for current
    /// readers.
    pub file_delete_delay_ms: i64,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// True if `cleanup.policy` contains `compact`. Offsets may have gaps.
    pub compact: bool,
}

impl Default for LogConfig {
    fn default() -> Self {
        const DAY_MS: i64 = 24 * 60 * 60 * 1000;
        Self {
            segment_bytes: 1 << 30,
            segment_ms: 7 * DAY_MS,
            roll_jitter_ms: 0,
            index_interval_bytes: 4096,
            segment_index_bytes: 10 << 20,
            max_message_bytes: (1 << 20) + 12,
            write_caching: false,
            flush_messages: i64::MAX,
            flush_ms: i64::MAX,
            file_delete_delay_ms: 60_000,
            timestamp_type: TimestampType::CreateTime,
            compact: false,
        }
    }
}

impl LogConfig {
    /// Returns whether records must be synced soon even if no request is waiting for them.
    pub fn wants_flushes(&self) -> bool {
        !self.write_caching || self.flush_ms < i64::MAX || self.flush_messages < i64::MAX
    }

    pub(super) fn limits(&self) -> Limits {
        Limits {
            // Positions in an index have 31 bits.
            segment_bytes: u64::from(self.segment_bytes.min(i32::MAX as u32)),
            index_interval: u64::from(self.index_interval_bytes),
            index_bytes: u64::from(self.segment_index_bytes),
            appends_through_map: self.write_caching,
        }
    }

    pub(super) fn file_delete_delay(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.file_delete_delay_ms).unwrap_or(0))
    }

    /// Returns whether a segment that began at `began` is old enough to be rolled.
    pub(super) fn is_old(&self, began: TimestampMs, now: TimestampMs) -> bool {
        now > self.roll_deadline(began)
    }

    /// Returns the last time at which such a segment is not old enough.
    pub(super) fn roll_deadline(&self, began: TimestampMs) -> TimestampMs {
        TimestampMs(began.get().saturating_add(self.segment_ms.saturating_sub(self.roll_jitter_ms)))
    }
}
