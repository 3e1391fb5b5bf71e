//! The compaction schedule: chooses the log to compact, the part to compact, and the segments to
//! rewrite together.
//!
//! All functions are pure, with time as an argument. The rules are Kafka's: logs whose oldest dirty
//! record has waited longer than `max.compaction.lag.ms` come first, then the log with the highest
//! dirty ratio.

use std::ops::Range;

use protocol::ids::{Offset, TimestampMs};

/// The properties of a sealed segment that the schedule needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentSummary {
    /// The segment's base offset.
    pub base: Offset,
    /// The base offset of the next segment.
    pub end: Offset,
    /// The size of the segment's batches.
    pub bytes: u64,
    /// The timestamp of the first batch.
    pub first_timestamp: TimestampMs,
    /// The largest timestamp.
    pub largest_timestamp: TimestampMs,
}

/// The topic's compaction settings.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Policy {
    /// `min.cleanable.dirty.ratio`, from 0 to 1: a log is compacted if its dirty ratio exceeds this
    /// value.
    pub dirty_ratio_min: f64,
    /// `min.compaction.lag.ms`: the minimum age of the records to compact.
    pub lag_ms_min: i64,
    /// `max.compaction.lag.ms`: the maximum time that a record waits for compaction.
    pub lag_ms_max: i64,
}

impl Policy {
    /// Returns the times at which a segment becomes old enough, and overdue.
    fn deadlines(&self, segment: &SegmentSummary) -> impl Iterator<Item = TimestampMs> + use<> {
        let after = |time: TimestampMs, ms: i64| TimestampMs(time.get().saturating_add(ms));
        let old = (self.lag_ms_min > 0).then(|| after(segment.largest_timestamp, self.lag_ms_min));
        let overdue = self.lag_ms_max.checked_add(1).map(|ms| after(segment.first_timestamp, ms));
        old.into_iter().chain(overdue)
    }
}

/// The dirty part of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DirtyRange {
    /// The offset at which a pass starts to read: the cleaner point, or the log's start if the
    /// cleaner point lies outside the log.
    pub from: Offset,
    /// The offset at which the pass must stop, exclusive.
    pub up_to: Offset,
    /// The size of the segments below `from`.
    pub clean_bytes: u64,
    /// The size of the segments that the pass would read.
    pub dirty_bytes: u64,
    /// True if a record has waited longer than `max.compaction.lag.ms`.
    pub overdue: bool,
    /// The next time at which a segment becomes old enough, or overdue.
    pub changes_at: Option<TimestampMs>,
}

impl DirtyRange {
    /// Returns the dirty part of a log with these sealed segments. `cleaner_point` is the offset
    /// from the checkpoint; after a truncation or deletion it may lie outside the log, in which
    /// case the log's start is used. Records at or after `last_stable` (the last stable offset)
    /// belong to open transactions or are not fully replicated yet.
    pub fn of(
        segments: &[SegmentSummary],
        cleaner_point: Offset,
        last_stable: Offset,
        now: TimestampMs,
        policy: &Policy,
    ) -> Self {
        let start = segments.first().map_or(Offset::ZERO, |segment| segment.base);
        let end = segments.last().map_or(start, |segment| segment.end);
        let from = if (start..=end).contains(&cleaner_point) { cleaner_point } else { start };
        let age = |timestamp: TimestampMs| now.get().saturating_sub(timestamp.get());

        // Only whole segments are compacted, so the range ends before the first one that is too
        // recent, or that contains the last stable offset.
        let mut up_to = end;
        for segment in segments {
            let is_within_min_lag = policy.lag_ms_min > 0
                && segment.end > from
                && age(segment.largest_timestamp) < policy.lag_ms_min;
            if is_within_min_lag || segment.end > last_stable {
                up_to = segment.base;
                break;
            }
        }
        let up_to = up_to.max(from);

        let mut range =
            Self { from, up_to, clean_bytes: 0, dirty_bytes: 0, overdue: false, changes_at: None };
        for segment in segments {
            if segment.end <= from {
                range.clean_bytes += segment.bytes;
                continue;
            }
            // An empty range may lie inside a segment.
            if from < up_to && segment.base < up_to {
                range.dirty_bytes += segment.bytes;
                range.overdue |= age(segment.first_timestamp) > policy.lag_ms_max;
            }
            for deadline in policy.deadlines(segment) {
                if deadline > now && range.changes_at.is_none_or(|next| deadline < next) {
                    range.changes_at = Some(deadline);
                }
            }
        }
        range
    }

    /// Returns the dirty ratio, from 0 to 1, of the segments that a pass would rewrite.
    pub fn ratio(&self) -> f64 {
        let total_bytes = self.clean_bytes + self.dirty_bytes;
        if total_bytes == 0 { 0.0 } else { self.dirty_bytes as f64 / total_bytes as f64 }
    }

    /// Returns whether enough of the log is dirty, or a record has waited too long.
    pub fn needs_compaction(&self, policy: &Policy) -> bool {
        self.dirty_bytes > 0 && (self.overdue || self.ratio() > policy.dirty_ratio_min)
    }
}

/// Returns the index of the log to compact first: overdue logs have priority, then logs with a
/// higher dirty ratio.
pub fn choose(logs: &[DirtyRange]) -> Option<usize> {
    let urgency = |dirty_range: &DirtyRange| (dirty_range.overdue, dirty_range.ratio());
    let by_urgency = |(_, a): &(usize, &DirtyRange), (_, b): &(usize, &DirtyRange)| {
        urgency(a).partial_cmp(&urgency(b)).expect("a ratio is a number")
    };
    logs.iter()
        .enumerate()
        .filter(|(_, dirty_range)| dirty_range.dirty_bytes > 0)
        .max_by(by_urgency)
        .map(|(at, _)| at)
}

/// Divides the segments below `up_to` into groups, each of which is rewritten into one segment. A
/// group has consecutive segments as long as their size before compaction fits into
/// `segment_bytes`, and their offsets fit into the relative offsets of an index.
pub fn groups(segments: &[SegmentSummary], up_to: Offset, segment_bytes: u64) -> Vec<Range<usize>> {
    let mut groups: Vec<Range<usize>> = Vec::new();
    let mut bytes = 0u64;
    for (at, segment) in segments.iter().enumerate().take_while(|(_, segment)| segment.base < up_to)
    {
        let first = groups.last().and_then(|group| segments.get(group.start));
        let fits = first.is_some_and(|first| {
            let offsets = segment.end.get() - first.base.get();
            bytes.saturating_add(segment.bytes) <= segment_bytes && offsets <= i64::from(i32::MAX)
        });
        if fits && let Some(group) = groups.last_mut() {
            group.end = at + 1;
            bytes += segment.bytes;
        } else {
            groups.push(at..at + 1);
            bytes = segment.bytes;
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    const POLICY: Policy = Policy { dirty_ratio_min: 0.5, lag_ms_min: 0, lag_ms_max: i64::MAX };

    /// Segments of ten offsets with these sizes, each a second newer than the previous one.
    fn segments(bytes: &[u64]) -> Vec<SegmentSummary> {
        let one = |(at, bytes): (i64, &u64)| SegmentSummary {
            base: Offset(at * 10),
            end: Offset(at * 10 + 10),
            bytes: *bytes,
            first_timestamp: TimestampMs(at * 1000),
            largest_timestamp: TimestampMs(at * 1000 + 999),
        };
        (0..).zip(bytes).map(one).collect()
    }

    fn dirty_range(point: i64, last_stable: i64, now: i64, policy: &Policy) -> DirtyRange {
        let segments = segments(&[100, 200, 300, 400]);
        DirtyRange::of(&segments, Offset(point), Offset(last_stable), TimestampMs(now), policy)
    }

    #[test]
    fn the_dirty_part_excludes_recent_and_undecided_records() {
        let whole = dirty_range(10, 40, 9000, &POLICY);
        assert_eq!((whole.from, whole.up_to), (Offset(10), Offset(40)));
        assert_eq!((whole.clean_bytes, whole.dirty_bytes), (100, 900));
        assert_eq!(dirty_range(10, 35, 9000, &POLICY).up_to, Offset(30), "whole segments");
        assert_eq!(dirty_range(10, 5, 9000, &POLICY).dirty_bytes, 0);
        let slow = Policy { lag_ms_min: 1500, ..POLICY };
        assert_eq!(dirty_range(10, 40, 4000, &slow).up_to, Offset(20), "2999 is 1001 ms old");
    }

    /// Regression: such a log needed compaction again and again, although no pass could read it.
    #[test]
    fn an_excluded_segment_is_not_dirty_even_if_it_contains_the_cleaner_point() {
        assert_eq!(dirty_range(15, 18, 9000, &POLICY).dirty_bytes, 0, "undecided");
        let slow = Policy { lag_ms_min: 1500, ..POLICY };
        assert_eq!(dirty_range(15, 40, 2000, &slow).dirty_bytes, 0, "recent");
    }

    #[test]
    fn the_dirty_part_stays_the_same_until_the_time_that_it_names() {
        assert_eq!(dirty_range(10, 40, 0, &POLICY).changes_at, None);
        let timed = Policy { lag_ms_min: 1500, lag_ms_max: 4200, ..POLICY };
        let mut changes = 0;
        for now in 0..9000 {
            let [this, next] = [now, now + 1].map(|now| dirty_range(10, 40, now, &timed));
            if this.changes_at == Some(TimestampMs(now + 1)) {
                changes += 1;
            } else {
                assert_eq!(this, next, "at {now}");
            }
        }
        assert_eq!(changes, 6, "two for each dirty segment");
    }

    #[test]
    fn a_cleaner_point_outside_the_log_counts_as_its_start() {
        assert_eq!(dirty_range(41, 40, 9000, &POLICY).from, Offset(0));
        assert_eq!(dirty_range(40, 40, 9000, &POLICY).dirty_bytes, 0);
    }

    #[test]
    fn a_log_needs_compaction_if_enough_is_dirty_or_a_record_is_overdue() {
        assert!(dirty_range(10, 40, 9000, &POLICY).needs_compaction(&POLICY));
        assert!(!dirty_range(30, 40, 9000, &POLICY).needs_compaction(&POLICY), "400 of 1000");
        let urgent = Policy { lag_ms_max: 5999, ..POLICY };
        assert!(
            dirty_range(30, 40, 9000, &urgent).needs_compaction(&urgent),
            "3000 is 6000 ms old"
        );
        assert!(!dirty_range(40, 40, 9000, &urgent).needs_compaction(&urgent), "nothing to do");
    }

    #[test]
    fn overdue_logs_precede_dirtier_ones() {
        let some = dirty_range(20, 40, 9000, &POLICY);
        let most = dirty_range(10, 40, 9000, &POLICY);
        let none = dirty_range(40, 40, 9000, &POLICY);
        assert_eq!(choose(&[none, some, most]), Some(2));
        assert_eq!(choose(&[none, DirtyRange { overdue: true, ..some }, most]), Some(1));
        assert_eq!(choose(&[none]), None);
    }

    #[test]
    fn groups_fit_into_a_segment() {
        let segments = segments(&[100, 200, 300, 400, 50, 2000, 1]);
        assert_eq!(groups(&segments, Offset(70), 600), [0..3, 3..5, 5..6, 6..7]);
        assert_eq!(groups(&segments, Offset(15), 600).first(), Some(&(0..2)));
        let mut far = segments;
        far.get_mut(1).expect("there").end = Offset(i64::from(i32::MAX) + 1);
        assert_eq!(groups(&far, Offset(20), 600), [0..1, 1..2]);
    }
}
