//! Retention: pure functions that decide how far a log may be deleted (docs/decisions/deletion.md).
//!
//! | reason | deletes | waits for |
//! |---|---|---|
//! | age | the segments that are older than `retention.ms` | a trusted clock, a repair, and the hour after an undelete |
//! | size | the oldest segments beyond `retention.bytes` | a repair, and `retention.min.ms` |
//! | budget | up to an offset, if the topic has a budget | the same, and open transactions |
//! | pressure | up to an offset, if the topic has `retention.min.ms` | the same, and too few replicas with free space |
//! | request | up to an offset | nothing |
//! | leader | the records that the original has deleted | nothing |
//!
//! The last reason applies only to *copies*: followers, and leaders that copy over a link. The
//! others apply only to the *original*, which is the log of any other leader. They need `delete` in
//! `cleanup.policy`, and end at the high watermark. Ages are those of the records' timestamps, as
//! in Kafka.
//!
//! The remote segments of an uploaded log count like segments, so a deletion that needs ages or
//! sizes waits until they are listed. An [`OffloadReason`] removes only the local copies of
//! records, and only of those that the store is known to have.

use protocol::ErrorCode;
use protocol::ids::{Offset, TimestampMs};
use storage::log::SegmentAge;

use super::Offsets;

/// A due time that has always passed.
const DUE_NOW: TimestampMs = TimestampMs(0);

/// A reason to delete the oldest records of a log. An offset is the first one to keep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeletionReason {
    /// `retention.ms`.
    Age,
    /// `retention.bytes`.
    Size,
    /// The topic exceeds `retention.topic.bytes`.
    Budget(Offset),
    /// The disk of a replica is under pressure.
    Pressure(Offset),
    /// DeleteRecords (KIP-107), or a coordinator that prunes its own log.
    Request(Offset),
    /// The log that this one copies starts there.
    Leader(Offset),
}

/// A reason to remove local records that the store has too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffloadReason {
    /// `local.retention.ms` and `local.retention.bytes`.
    Retention,
    /// The disk of a replica is under pressure, or the records before this offset are damaged.
    Before(Offset),
}

/// The limits of a tiered topic's local records. `None` stands for no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LocalRetention {
    /// `local.retention.ms`.
    pub ms: Option<i64>,
    /// `local.retention.bytes`.
    pub bytes: Option<i64>,
}

/// The retention settings of a topic. `None` stands for −1, which is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionPolicy {
    /// True if `cleanup.policy` contains `delete`.
    pub deletes: bool,
    /// `retention.ms`.
    pub retention_ms: Option<i64>,
    /// `retention.bytes`.
    pub retention_bytes: Option<i64>,
    /// `retention.topic.bytes`.
    pub budget_bytes: Option<i64>,
    /// `retention.min.ms`.
    pub min_ms: Option<i64>,
    /// Set if the topic has `remote.storage.enable`.
    pub local_retention: Option<LocalRetention>,
}

/// The inputs to a retention decision that the partition does not have itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionContext {
    /// The topic's settings.
    pub policy: RetentionPolicy,
    /// The wall clock time; `None` while the clock is not trusted.
    pub wall_time: Option<TimestampMs>,
    /// True if the topic has just left the trash, and its owner has had no chance to raise
    /// `retention.ms`.
    pub is_retention_paused: bool,
    /// True if this broker's disk is nearly full, or another broker's is full.
    pub is_space_short: bool,
    /// True if the partition will accept no writes once the disks that are under pressure have
    /// filled up.
    pub would_reject_writes: bool,
}

/// The relation of a log to the original.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LogOrigin {
    /// It is the original: this broker leads, and accepts records from producers.
    Original,
    /// This broker leads, but copies its records over a link.
    Linked,
    /// This broker does not lead. Clients get this error.
    Follower(ErrorCode),
}

/// All inputs to a retention decision, apart from the segments.
#[derive(Clone, Copy, Debug)]
pub(super) struct RetentionInputs {
    pub(super) context: RetentionContext,
    pub(super) origin: LogOrigin,
    /// True if the log is suspect, so that its sizes and timestamps may be wrong.
    pub(super) is_damaged: bool,
    pub(super) offsets: Offsets,
    /// The size of all segments, and of the remote segments before them.
    pub(super) bytes: u64,
    /// True if the log begins with remote segments whose ages and sizes are unknown.
    pub(super) is_unlisted: bool,
}

impl RetentionInputs {
    /// Returns the size beyond `retention.bytes`, if the log has reached that limit.
    fn excess_bytes(&self) -> Option<u64> {
        self.bytes.checked_sub(self.context.policy.retention_bytes? as u64)
    }

    /// Returns the limits on the local records. A follower has none: it adopts its leader's local
    /// start.
    fn local_retention(&self) -> Option<LocalRetention> {
        match self.origin {
            LogOrigin::Original | LogOrigin::Linked => self.context.policy.local_retention,
            LogOrigin::Follower(_) => None,
        }
    }
}

/// Returns the log start offset that `reason` allows. `segments` lists the segments, oldest first,
/// and is read only as far as needed.
///
/// # Errors
///
/// The code for a client, if the reason can never apply to this log, or if a request names an
/// offset outside of it.
pub(super) fn deletable<S: Iterator<Item = SegmentAge>>(
    reason: DeletionReason,
    inputs: &RetentionInputs,
    segments: impl Fn() -> S,
) -> Result<Offset, ErrorCode> {
    let Offsets { start, high_watermark, .. } = inputs.offsets;
    if let DeletionReason::Leader(leader_start) = reason {
        return Ok(start_of_copy(leader_start, inputs));
    }

    // All other reasons are decisions, which only the original makes.
    match inputs.origin {
        LogOrigin::Original => {}
        LogOrigin::Linked => return Err(ErrorCode::PolicyViolation),
        LogOrigin::Follower(code) => return Err(code),
    }
    if !inputs.context.policy.deletes {
        return Err(ErrorCode::PolicyViolation);
    }

    // A request names its offset, so it does not depend on sizes, timestamps or the clock.
    if let DeletionReason::Request(wanted) = reason {
        if wanted < Offset::ZERO || wanted > high_watermark {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        return Ok(wanted.clamp(start, high_watermark));
    }

    match start_for_limit(reason, inputs, segments) {
        Some(wanted) => Ok(wanted.clamp(start, high_watermark)),
        None => Ok(start),
    }
}

/// Returns the log start of a copy whose original starts at `original_start`.
fn start_of_copy(original_start: Offset, inputs: &RetentionInputs) -> Offset {
    let Offsets { start, high_watermark, end, .. } = inputs.offsets;
    match inputs.origin {
        LogOrigin::Original => start,
        // A linked leader keeps the records that its followers lack, unless the whole log must
        // start over.
        LogOrigin::Linked if original_start <= end => original_start.clamp(start, high_watermark),
        LogOrigin::Linked | LogOrigin::Follower(_) => original_start.clamp(start, end),
    }
}

/// Returns the log start that a limit on age, size or disk usage asks for, or `None` if it deletes
/// nothing now.
fn start_for_limit<S: Iterator<Item = SegmentAge>>(
    reason: DeletionReason,
    inputs: &RetentionInputs,
    segments: impl Fn() -> S,
) -> Option<Offset> {
    let RetentionInputs { context, is_damaged, is_unlisted, offsets, .. } = *inputs;
    let RetentionContext {
        policy, is_retention_paused, is_space_short, would_reject_writes, ..
    } = context;
    // The sizes and timestamps of the segments may be wrong, or are not all known.
    if is_damaged || is_unlisted {
        return None;
    }
    match reason {
        DeletionReason::Age => {
            // The owner first gets a chance to raise `retention.ms`, unless the disks are filling.
            if is_retention_paused && !is_space_short {
                return None;
            }
            end_of_expired(policy.retention_ms?, inputs, segments)
        }
        DeletionReason::Size => {
            let excess_bytes = inputs.excess_bytes()?;
            let wanted = end_within(segments(), excess_bytes)?;
            limit_by_min_age(wanted, inputs, segments)
        }
        // The topic must have opted in to these two. Neither deletes from an open transaction.
        DeletionReason::Budget(wanted) if policy.budget_bytes.is_some() => {
            limit_by_min_age(wanted.min(offsets.last_stable), inputs, segments)
        }
        DeletionReason::Pressure(wanted) if policy.min_ms.is_some() && would_reject_writes => {
            limit_by_min_age(wanted.min(offsets.last_stable), inputs, segments)
        }
        DeletionReason::Budget(_)
        | DeletionReason::Pressure(_)
        | DeletionReason::Request(_)
        | DeletionReason::Leader(_) => None,
    }
}

/// Lowers `wanted` so that the records newer than `retention.min.ms` stay. Returns `None` if no
/// segment is known to be older.
fn limit_by_min_age<S: Iterator<Item = SegmentAge>>(
    wanted: Offset,
    inputs: &RetentionInputs,
    segments: impl Fn() -> S,
) -> Option<Offset> {
    let min_ms = inputs.context.policy.min_ms.unwrap_or(0);
    if min_ms <= 0 || wanted <= inputs.offsets.start {
        return Some(wanted);
    }
    let expired_end = end_of_expired(min_ms, inputs, segments)?;
    Some(wanted.min(expired_end))
}

/// Returns the end of the leading segments that are older than `age_ms`. `None` if there are none,
/// or the clock is not trusted.
fn end_of_expired<S: Iterator<Item = SegmentAge>>(
    age_ms: i64,
    inputs: &RetentionInputs,
    segments: impl Fn() -> S,
) -> Option<Offset> {
    let segments = segments();
    let now = inputs.context.wall_time?;
    end_of_older(segments, inputs.offsets.start, now.get().saturating_sub(age_ms))
}

/// Returns the local start that `reason` asks for, whether or not those records are uploaded yet.
/// `segments` lists the local segments, whose size is `local_bytes`.
pub(super) fn wanted_local_start<S: Iterator<Item = SegmentAge>>(
    reason: OffloadReason,
    inputs: &RetentionInputs,
    local_bytes: u64,
    segments: impl Fn() -> S,
) -> Offset {
    let Offsets { local_start, high_watermark, .. } = inputs.offsets;
    let Some(limits) = inputs.local_retention() else { return local_start };
    let mut wanted = local_start;
    match reason {
        OffloadReason::Before(offset) => wanted = offset,
        // The sizes and timestamps of the segments may be wrong.
        OffloadReason::Retention if inputs.is_damaged => {}
        OffloadReason::Retention => {
            if let Some(now) = inputs.context.wall_time
                && let Some(age_ms) = limits.ms
                && let Some(end) =
                    end_of_older(segments(), local_start, now.get().saturating_sub(age_ms))
            {
                wanted = wanted.max(end);
            }
            if let Some(bytes_max) = limits.bytes
                && let Some(excess_bytes) = local_bytes.checked_sub(bytes_max as u64)
                && let Some(end) = end_within(segments(), excess_bytes)
            {
                wanted = wanted.max(end);
            }
        }
    }
    wanted.clamp(local_start, high_watermark)
}

/// Returns a time before which local retention asks for no more, like [`next_deletion`].
pub(super) fn next_offload<S: Iterator<Item = SegmentAge>>(
    inputs: &RetentionInputs,
    local_bytes: u64,
    segments: impl Fn() -> S,
) -> Option<TimestampMs> {
    let limits = inputs.local_retention()?;
    let local_start = inputs.offsets.local_start;
    if wanted_local_start(OffloadReason::Retention, inputs, local_bytes, &segments) > local_start {
        return Some(DUE_NOW);
    }
    let age_ms = limits.ms?;
    let oldest_segment = segments().find(|segment| segment.end > local_start)?;
    match oldest_segment.max_timestamp {
        Some(timestamp) => Some(TimestampMs(timestamp.get().saturating_add(age_ms))),
        None => Some(DUE_NOW),
    }
}

/// Returns a time before which neither age nor size deletes anything, unless the log or its
/// settings change. `None` stands for never. A time in the past means that the deletion waits for
/// something else, such as a trusted clock.
pub(super) fn next_deletion<S: Iterator<Item = SegmentAge>>(
    inputs: &RetentionInputs,
    segments: impl Fn() -> S,
) -> Option<TimestampMs> {
    let policy = inputs.context.policy;
    let Offsets { start, end, .. } = inputs.offsets;
    let excess_bytes = inputs.excess_bytes();
    let is_limited = policy.deletes && (policy.retention_ms.is_some() || excess_bytes.is_some());
    if inputs.origin != LogOrigin::Original || !is_limited || start == end {
        return None;
    }

    // Both limits delete the oldest segment first. While its age is unknown, keep checking.
    let Some(oldest_segment) = segments().find(|segment| segment.end > start) else {
        return Some(DUE_NOW);
    };
    let Some(timestamp) = oldest_segment.max_timestamp else { return Some(DUE_NOW) };
    if inputs.is_unlisted {
        return Some(DUE_NOW);
    }
    let reaches_age = |age_ms: i64| TimestampMs(timestamp.get().saturating_add(age_ms));

    let due_by_age = policy.retention_ms.map(reaches_age);
    let is_too_large = excess_bytes.and_then(|bytes| end_within(segments(), bytes)) > Some(start);
    if !is_too_large {
        return due_by_age;
    }
    let due_by_size = match policy.min_ms {
        Some(min_ms) if min_ms > 0 => reaches_age(min_ms),
        _ => DUE_NOW,
    };
    Some(due_by_age.map_or(due_by_size, |due_by_age| due_by_age.min(due_by_size)))
}

/// Returns the end of the leading segments whose records all predate `time`. A segment of unknown
/// age is included only if a later one is.
fn end_of_older(
    segments: impl Iterator<Item = SegmentAge>,
    start: Offset,
    time: i64,
) -> Option<Offset> {
    let mut end = None;
    for segment in segments {
        let Some(timestamp) = segment.max_timestamp else { continue };
        // A segment before the log start is deleted already, so its timestamp protects nothing.
        if segment.end > start && timestamp.get() >= time {
            break;
        }
        end = Some(segment.end);
    }
    end
}

/// Returns the end of the leading segments that together have at most `bytes`.
fn end_within(segments: impl Iterator<Item = SegmentAge>, mut bytes: u64) -> Option<Offset> {
    let mut end = None;
    for segment in segments {
        if segment.bytes > bytes {
            break;
        }
        bytes -= segment.bytes;
        end = Some(segment.end);
    }
    end
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOT_LEADER: ErrorCode = ErrorCode::NotLeaderOrFollower;
    const REASONS: [DeletionReason; 6] = [
        DeletionReason::Age,
        DeletionReason::Size,
        DeletionReason::Budget(Offset(60)),
        DeletionReason::Pressure(Offset(60)),
        DeletionReason::Request(Offset(60)),
        DeletionReason::Leader(Offset(60)),
    ];

    /// Ten segments of ten records and ten bytes. The newest record of each has its end offset as
    /// its timestamp.
    fn segments() -> impl Iterator<Item = SegmentAge> {
        (1..=10).map(|number| SegmentAge {
            end: Offset(10 * number),
            bytes: 10,
            live_bytes: 10,
            max_timestamp: Some(TimestampMs(10 * number)),
        })
    }

    /// Returns inputs with which each reason of the original deletes up to offset 60.
    fn permissive_inputs() -> RetentionInputs {
        let policy = RetentionPolicy {
            local_retention: Some(LocalRetention { ms: Some(125), bytes: Some(45) }),
            deletes: true,
            retention_ms: Some(135),
            retention_bytes: Some(35),
            budget_bytes: Some(1),
            min_ms: Some(1),
        };
        let wall_time = Some(TimestampMs(200));
        let [last_stable, high_watermark, end] = [Offset(100); 3];
        RetentionInputs {
            context: RetentionContext {
                policy,
                wall_time,
                would_reject_writes: true,
                ..RetentionContext::default()
            },
            origin: LogOrigin::Original,
            is_unlisted: false,
            is_damaged: false,
            offsets: Offsets { last_stable, high_watermark, end, ..Offsets::default() },
            bytes: 100,
        }
    }

    /// The errors in [`TABLE`].
    const POLICY: i64 = -(ErrorCode::PolicyViolation as i64);
    const ROLE: i64 = -(NOT_LEADER as i64);
    const RANGE: i64 = -(ErrorCode::OffsetOutOfRange as i64);

    type Scenario = (&'static str, fn(&mut RetentionInputs), [i64; 6]);

    /// Each scenario, with the new log start for age, size, budget, pressure, a request and the
    /// leader.
    #[rustfmt::skip]
    const TABLE: &[Scenario] = &[
        ("none", |_| {}, [60, 60, 60, 60, 60, 0]),
        ("a follower", |inputs| inputs.origin = LogOrigin::Follower(NOT_LEADER), [ROLE, ROLE, ROLE, ROLE, ROLE, 60]),
        ("a link", |inputs| inputs.origin = LogOrigin::Linked, [POLICY, POLICY, POLICY, POLICY, POLICY, 60]),
        ("damage", |inputs| inputs.is_damaged = true, [0, 0, 0, 0, 60, 0]),
        ("unlisted remote segments", |inputs| inputs.is_unlisted = true, [0, 0, 0, 0, 60, 0]),
        ("remote-only records", |inputs| inputs.offsets.local_start = Offset(20), [60, 60, 60, 60, 60, 0]),
        ("an undelete", |inputs| inputs.context.is_retention_paused = true, [0, 60, 60, 60, 60, 0]),
        ("an undelete on a full disk", |inputs| (inputs.context.is_retention_paused, inputs.context.is_space_short) = (true, true), [60, 60, 60, 60, 60, 0]),
        ("a transaction", |inputs| inputs.offsets.last_stable = Offset(25), [60, 60, 25, 25, 60, 0]),
        ("a slow follower", |inputs| (inputs.offsets.last_stable, inputs.offsets.high_watermark) = (Offset(45), Offset(45)), [45, 45, 45, 45, RANGE, 0]),
        ("an untrusted clock", |inputs| inputs.context.wall_time = None, [0, 0, 0, 0, 60, 0]),
        ("the same without a minimum", |inputs| (inputs.context.wall_time, inputs.context.policy.min_ms) = (None, None), [0, 60, 60, 0, 60, 0]),
        ("recent records", |inputs| inputs.context.policy.min_ms = Some(165), [60, 30, 30, 30, 60, 0]),
        ("replicas with free space", |inputs| inputs.context.would_reject_writes = false, [60, 60, 60, 0, 60, 0]),
        ("no limits", |inputs| inputs.context.policy = RetentionPolicy { deletes: true, ..RetentionPolicy::default() }, [0, 0, 0, 0, 60, 0]),
        ("only compaction", |inputs| inputs.context.policy.deletes = false, [POLICY, POLICY, POLICY, POLICY, POLICY, 0]),
        ("a size of zero", |inputs| inputs.context.policy.retention_bytes = Some(0), [60, 100, 60, 60, 60, 0]),
    ];

    fn decide(reason: DeletionReason, inputs: &RetentionInputs) -> i64 {
        deletable(reason, inputs, segments).map_or_else(|code| -(code as i64), Offset::get)
    }

    #[test]
    fn each_deletion_reason_has_the_expected_result_in_each_scenario() {
        for (scenario, change, expected) in TABLE {
            let mut inputs = permissive_inputs();
            change(&mut inputs);
            assert_eq!(REASONS.map(|reason| decide(reason, &inputs)), *expected, "{scenario}");
        }
    }

    type OffloadScenario = (&'static str, fn(&mut RetentionInputs), [i64; 2]);

    /// Each scenario, with the local start that local retention asks for, and that of a disk under
    /// pressure.
    #[rustfmt::skip]
    const OFFLOAD_TABLE: &[OffloadScenario] = &[
        ("none", |_| {}, [70, 90]),
        ("no tiering", |inputs| inputs.context.policy.local_retention = None, [0, 0]),
        ("a follower", |inputs| inputs.origin = LogOrigin::Follower(NOT_LEADER), [0, 0]),
        ("a link", |inputs| inputs.origin = LogOrigin::Linked, [70, 90]),
        ("damage", |inputs| inputs.is_damaged = true, [0, 90]),
        ("an untrusted clock", |inputs| inputs.context.wall_time = None, [50, 90]),
        ("a slow follower", |inputs| inputs.offsets.high_watermark = Offset(45), [45, 45]),
        ("an earlier offload", |inputs| inputs.offsets.local_start = Offset(80), [80, 90]),
        ("recent records", |inputs| inputs.context.policy.min_ms = Some(165), [70, 90]),
        ("no limits", |inputs| inputs.context.policy.local_retention = Some(LocalRetention::default()), [0, 90]),
    ];

    #[test]
    fn each_offload_reason_has_the_expected_result_in_each_scenario() {
        for (scenario, change, expected) in OFFLOAD_TABLE {
            let mut inputs = permissive_inputs();
            change(&mut inputs);
            let wanted = |reason| wanted_local_start(reason, &inputs, 100, segments).get();
            let reasons = [OffloadReason::Retention, OffloadReason::Before(Offset(90))];
            assert_eq!(reasons.map(wanted), *expected, "{scenario}");
        }
    }

    #[test]
    fn no_combination_of_scenarios_lets_the_broker_delete_what_one_of_them_forbids() {
        for chosen in 0..1_u32 << TABLE.len() {
            let mut inputs = permissive_inputs();
            let rows = TABLE.iter().enumerate().filter(|(row, _)| chosen >> row & 1 == 1);
            for (_, (_, change, _)) in rows {
                change(&mut inputs);
            }
            let RetentionInputs { context, offsets, .. } = inputs;
            let [age, size, budget, pressure, ..] = REASONS.map(|reason| decide(reason, &inputs));
            let most = age.max(size).max(budget).max(pressure);
            assert!(most <= offsets.high_watermark.get(), "{inputs:?}");
            assert!(budget.max(pressure) <= offsets.last_stable.get(), "{inputs:?}");
            let is_forbidden =
                inputs.is_damaged || inputs.is_unlisted || inputs.origin != LogOrigin::Original;
            assert!(most <= 0 || (!is_forbidden && context.policy.deletes), "{inputs:?}");
            assert!(age.max(pressure) <= 0 || context.wall_time.is_some(), "{inputs:?}");
            let recent_from = context.policy.min_ms.map_or(100, |ms| 200 - ms);
            assert!(size.max(budget).max(pressure) <= recent_from, "{inputs:?}");
        }
    }

    #[test]
    fn neither_age_nor_size_deletes_before_the_next_deletion() {
        assert_eq!(next_deletion(&permissive_inputs(), segments), Some(TimestampMs(11)));
        for (scenario, change, _) in TABLE {
            for retention_bytes in [None, Some(35), Some(95)] {
                let mut inputs = permissive_inputs();
                inputs.context.policy.retention_bytes = retention_bytes;
                change(&mut inputs);
                for now in 0..next_deletion(&inputs, segments).map_or(1000, TimestampMs::get) {
                    inputs.context.wall_time = Some(TimestampMs(now));
                    let most = decide(DeletionReason::Age, &inputs)
                        .max(decide(DeletionReason::Size, &inputs));
                    assert!(most <= 0, "{scenario}, with {retention_bytes:?} at {now}");
                }
            }
        }
    }

    #[test]
    fn a_timestamp_in_the_future_keeps_later_segments_but_damage_does_not() {
        for (third, start, expected) in
            [(Some(999), 0, 20), (Some(999), 30, 60), (None, 0, 60), (Some(0), 0, 60)]
        {
            let max_timestamp = third.map(TimestampMs);
            let change = |segment: SegmentAge| match segment.end {
                Offset(30) => SegmentAge { max_timestamp, ..segment },
                _ => segment,
            };
            let mut inputs = permissive_inputs();
            inputs.offsets.start = Offset(start);
            let allowed = deletable(DeletionReason::Age, &inputs, || segments().map(change));
            assert_eq!(allowed, Ok(Offset(expected)), "{third:?} from {start}");
        }
    }
}
