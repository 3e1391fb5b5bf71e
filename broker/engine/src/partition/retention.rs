//! The one rule that decides how far a log may be deleted (docs/decisions/deletion.md).
//!
//! | reason | deletes | waits for |
//! |---|---|---|
//! | age | the segments that are older than `retention.ms` | a trusted clock, a repair, and the hour after an undelete |
//! | size | the oldest segments beyond `retention.bytes` | a repair, and `retention.min.ms` |
//! | budget | up to an offset, if the topic has a budget | the same, and open transactions |
//! | pressure | up to an offset, if the topic has `retention.min.ms` | the same, and a lack of replicas with room |
//! | request | up to an offset | nothing |
//! | leader | the records that the original has deleted | nothing |
//!
//! The last reason applies only to copies: followers, and leaders that copy over a link. The others
//! apply only to the original, need `delete` in `cleanup.policy`, and end at the high watermark.
//! Ages are those of the records' timestamps, as in Kafka.
//!
//! The remote segments of an uploaded log count like segments, so a deletion that needs ages or
//! sizes waits until they are listed. An [`OffloadReason`] removes only the local copies of
//! records, and only of those that the store is known to have.

use protocol::ErrorCode;
use protocol::ids::{Offset, TimestampMs};
use storage::log::SegmentAge;

use super::Offsets;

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

/// The choices of a topic's owner. `None` stands for −1.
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

/// The facts that only the broker knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionContext {
    /// The topic's settings.
    pub policy: RetentionPolicy,
    /// The time; `None` while the clock is not trusted.
    pub date: Option<TimestampMs>,
    /// True if the topic has just left the trash, and its owner has had no chance to raise
    /// `retention.ms`.
    pub is_undeleted: bool,
    /// True if this broker's disk is nearly full, or another broker's is full.
    pub is_space_short: bool,
    /// True if the partition will take no writes once the disks that are under pressure have filled
    /// up.
    pub lacks_headroom: bool,
}

/// The relation of a log to the original.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LogOrigin {
    /// It is the original: this broker leads, and takes records from producers.
    Original,
    /// This broker leads, but copies its records over a link.
    Linked,
    /// This broker does not lead. Clients get this error.
    Follower(ErrorCode),
}

/// All facts that the rule needs, apart from the segments.
#[derive(Clone, Copy, Debug)]
pub(super) struct RetentionInputs {
    pub(super) broker: RetentionContext,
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
        self.bytes.checked_sub(self.broker.policy.retention_bytes? as u64)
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
    facts: &RetentionInputs,
    segments: impl Fn() -> S,
) -> Result<Offset, ErrorCode> {
    let RetentionInputs { broker, origin, is_damaged, is_unlisted, offsets, .. } = *facts;
    let RetentionContext { policy, date, is_undeleted, is_space_short, lacks_headroom } = broker;
    let Offsets { start, last_stable, high_watermark, end, .. } = offsets;
    let older_than = |ms: i64| end_of_older(segments(), start, date?.get().saturating_sub(ms));
    let keeping_young = |wanted: Offset| match policy.min_ms {
        Some(ms) if ms > 0 && wanted > start => Some(wanted.min(older_than(ms)?)),
        _ => Some(wanted),
    };
    let allowed = match (reason, origin) {
        (DeletionReason::Leader(_), LogOrigin::Original) => None,
        // A linked leader keeps the records that its followers lack, unless the whole log must
        // start over.
        (DeletionReason::Leader(theirs), LogOrigin::Linked) if theirs <= end => {
            Some(theirs.min(high_watermark))
        }
        (DeletionReason::Leader(theirs), _) => return Ok(theirs.clamp(start, end)),
        (_, LogOrigin::Follower(code)) => return Err(code),
        (_, LogOrigin::Linked) => return Err(ErrorCode::PolicyViolation),
        _ if !policy.deletes => return Err(ErrorCode::PolicyViolation),
        (DeletionReason::Request(wanted), _)
            if (Offset::ZERO..=high_watermark).contains(&wanted) =>
        {
            Some(wanted)
        }
        (DeletionReason::Request(_), _) => return Err(ErrorCode::OffsetOutOfRange),
        _ if is_damaged || is_unlisted => None,
        (DeletionReason::Age, _) if is_undeleted && !is_space_short => None,
        (DeletionReason::Age, _) => policy.retention_ms.and_then(older_than),
        (DeletionReason::Size, _) => {
            let excess = facts.excess_bytes();
            excess.and_then(|excess| end_within(segments(), excess)).and_then(keeping_young)
        }
        (DeletionReason::Budget(wanted), _) if policy.budget_bytes.is_some() => {
            keeping_young(wanted.min(last_stable))
        }
        (DeletionReason::Pressure(wanted), _) if policy.min_ms.is_some() && lacks_headroom => {
            keeping_young(wanted.min(last_stable))
        }
        (DeletionReason::Budget(_) | DeletionReason::Pressure(_), _) => None,
    };
    Ok(allowed.map_or(start, |allowed| allowed.clamp(start, high_watermark)))
}

/// Returns the local start that `reason` asks for, whether or not those records are uploaded yet.
/// `segments` lists the local segments, whose size is `local_bytes`.
pub(super) fn wanted_local_start<S: Iterator<Item = SegmentAge>>(
    reason: OffloadReason,
    (facts, local_bytes): (&RetentionInputs, u64),
    segments: impl Fn() -> S,
) -> Offset {
    let RetentionInputs { broker, origin, is_damaged, offsets, .. } = *facts;
    let Offsets { local_start, high_watermark, .. } = offsets;
    let local_retention =
        broker.policy.local_retention.filter(|_| !matches!(origin, LogOrigin::Follower(_)));
    let wanted = local_retention.and_then(|local_retention| match reason {
        OffloadReason::Before(wanted) => Some(wanted),
        OffloadReason::Retention if is_damaged => None,
        OffloadReason::Retention => {
            let time =
                broker.date.zip(local_retention.ms).map(|(date, ms)| date.get().saturating_sub(ms));
            let excess =
                local_retention.bytes.and_then(|limit| local_bytes.checked_sub(limit as u64));
            let by_age = time.and_then(|time| end_of_older(segments(), local_start, time));
            by_age.max(excess.and_then(|excess| end_within(segments(), excess)))
        }
    });
    wanted.map_or(local_start, |wanted| wanted.clamp(local_start, high_watermark))
}

/// Returns a time before which local retention asks for no more, like [`next_deletion`].
pub(super) fn next_offload<S: Iterator<Item = SegmentAge>>(
    (facts, local_bytes): (&RetentionInputs, u64),
    segments: impl Fn() -> S,
) -> Option<TimestampMs> {
    let is_leader = !matches!(facts.origin, LogOrigin::Follower(_));
    let local_retention = facts.broker.policy.local_retention.filter(|_| is_leader)?;
    let local_start = facts.offsets.local_start;
    if wanted_local_start(OffloadReason::Retention, (facts, local_bytes), &segments) > local_start {
        return Some(TimestampMs(0));
    }
    let ms = local_retention.ms?;
    let oldest = segments().find(|it| it.end > local_start)?;
    Some(TimestampMs(oldest.youngest.map_or(0, |time| time.get().saturating_add(ms))))
}

/// Returns a time before which neither age nor size deletes anything, unless the log or its
/// settings change. `None` stands for never. A time in the past means that the deletion waits for
/// something else, such as a trusted clock.
pub(super) fn next_deletion<S: Iterator<Item = SegmentAge>>(
    facts: &RetentionInputs,
    segments: impl Fn() -> S,
) -> Option<TimestampMs> {
    let policy = facts.broker.policy;
    let Offsets { start, end, .. } = facts.offsets;
    let excess = facts.excess_bytes();
    let is_limited = policy.deletes && (policy.retention_ms.is_some() || excess.is_some());
    if facts.origin != LogOrigin::Original || !is_limited || start == end {
        return None;
    }
    let oldest = segments().find(|it| it.end > start).filter(|_| !facts.is_unlisted);
    let Some(youngest) = oldest.and_then(|it| it.youngest) else {
        return Some(TimestampMs(0));
    };
    let is_too_large = excess.and_then(|excess| end_within(segments(), excess)) > Some(start);
    let after = |ms: i64| TimestampMs(youngest.get().saturating_add(ms));
    let by_size =
        is_too_large.then(|| policy.min_ms.filter(|ms| *ms > 0).map_or(TimestampMs(0), after));
    policy.retention_ms.map(after).into_iter().chain(by_size).min()
}

/// Returns the end of the leading segments whose records all predate `time`. A segment of unknown
/// age goes with the next one.
fn end_of_older(
    segments: impl Iterator<Item = SegmentAge>,
    start: Offset,
    time: i64,
) -> Option<Offset> {
    let dated = segments.filter_map(|it| Some((it.end, it.youngest?)));
    let old = dated.take_while(|(end, youngest)| *end <= start || youngest.get() < time);
    old.last().map(|(end, _)| end)
}

/// Returns the end of the leading segments that together have at most `bytes`.
fn end_within(segments: impl Iterator<Item = SegmentAge>, mut bytes: u64) -> Option<Offset> {
    let fitting = segments.map_while(|segment| {
        bytes = bytes.checked_sub(segment.bytes)?;
        Some(segment.end)
    });
    fitting.last()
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

    /// Ten segments of ten records and ten bytes. The youngest record of each has its end offset as
    /// its timestamp.
    fn segments() -> impl Iterator<Item = SegmentAge> {
        (1..=10).map(|number| SegmentAge {
            end: Offset(10 * number),
            bytes: 10,
            live_bytes: 10,
            youngest: Some(TimestampMs(10 * number)),
        })
    }

    /// Returns facts with which each reason of the original deletes up to offset 60.
    fn willing() -> RetentionInputs {
        let policy = RetentionPolicy {
            local_retention: Some(LocalRetention { ms: Some(125), bytes: Some(45) }),
            deletes: true,
            retention_ms: Some(135),
            retention_bytes: Some(35),
            budget_bytes: Some(1),
            min_ms: Some(1),
        };
        let date = Some(TimestampMs(200));
        let [last_stable, high_watermark, end] = [Offset(100); 3];
        RetentionInputs {
            broker: RetentionContext {
                policy,
                date,
                lacks_headroom: true,
                ..RetentionContext::default()
            },
            origin: LogOrigin::Original,
            is_unlisted: false,
            is_damaged: false,
            offsets: Offsets { last_stable, high_watermark, end, ..Offsets::default() },
            bytes: 100,
        }
    }

    /// The refusals in [`TABLE`].
    const POLICY: i64 = -(ErrorCode::PolicyViolation as i64);
    const ROLE: i64 = -(NOT_LEADER as i64);
    const RANGE: i64 = -(ErrorCode::OffsetOutOfRange as i64);

    type Fact = (&'static str, fn(&mut RetentionInputs), [i64; 6]);

    /// Each fact, with the new log start for age, size, budget, pressure, a request and the leader.
    #[rustfmt::skip]
    const TABLE: &[Fact] = &[
        ("none", |_| {}, [60, 60, 60, 60, 60, 0]),
        ("a follower", |it| it.origin = LogOrigin::Follower(NOT_LEADER), [ROLE, ROLE, ROLE, ROLE, ROLE, 60]),
        ("a link", |it| it.origin = LogOrigin::Linked, [POLICY, POLICY, POLICY, POLICY, POLICY, 60]),
        ("damage", |it| it.is_damaged = true, [0, 0, 0, 0, 60, 0]),
        ("unlisted remote segments", |it| it.is_unlisted = true, [0, 0, 0, 0, 60, 0]),
        ("a history", |it| it.offsets.local_start = Offset(20), [60, 60, 60, 60, 60, 0]),
        ("an undelete", |it| it.broker.is_undeleted = true, [0, 60, 60, 60, 60, 0]),
        ("an undelete on a full disk", |it| (it.broker.is_undeleted, it.broker.is_space_short) = (true, true), [60, 60, 60, 60, 60, 0]),
        ("a transaction", |it| it.offsets.last_stable = Offset(25), [60, 60, 25, 25, 60, 0]),
        ("a slow follower", |it| (it.offsets.last_stable, it.offsets.high_watermark) = (Offset(45), Offset(45)), [45, 45, 45, 45, RANGE, 0]),
        ("a clock in doubt", |it| it.broker.date = None, [0, 0, 0, 0, 60, 0]),
        ("the same without a minimum", |it| (it.broker.date, it.broker.policy.min_ms) = (None, None), [0, 60, 60, 0, 60, 0]),
        ("young records", |it| it.broker.policy.min_ms = Some(165), [60, 30, 30, 30, 60, 0]),
        ("replicas with room", |it| it.broker.lacks_headroom = false, [60, 60, 60, 0, 60, 0]),
        ("no limits", |it| it.broker.policy = RetentionPolicy { deletes: true, ..RetentionPolicy::default() }, [0, 0, 0, 0, 60, 0]),
        ("only compaction", |it| it.broker.policy.deletes = false, [POLICY, POLICY, POLICY, POLICY, POLICY, 0]),
        ("a size of zero", |it| it.broker.policy.retention_bytes = Some(0), [60, 100, 60, 60, 60, 0]),
    ];

    fn decide(reason: DeletionReason, facts: &RetentionInputs) -> i64 {
        deletable(reason, facts, segments).map_or_else(|code| -(code as i64), Offset::get)
    }

    #[test]
    fn every_reason_meets_every_fact() {
        for (fact, change, expected) in TABLE {
            let mut facts = willing();
            change(&mut facts);
            assert_eq!(REASONS.map(|reason| decide(reason, &facts)), *expected, "{fact}");
        }
    }

    type OffloadFact = (&'static str, fn(&mut RetentionInputs), [i64; 2]);

    /// Each fact, with the local start that local retention asks for, and that of a disk under
    /// pressure.
    #[rustfmt::skip]
    const OFFLOAD_TABLE: &[OffloadFact] = &[
        ("none", |_| {}, [70, 90]),
        ("no tiering", |it| it.broker.policy.local_retention = None, [0, 0]),
        ("a follower", |it| it.origin = LogOrigin::Follower(NOT_LEADER), [0, 0]),
        ("a link", |it| it.origin = LogOrigin::Linked, [70, 90]),
        ("damage", |it| it.is_damaged = true, [0, 90]),
        ("a clock in doubt", |it| it.broker.date = None, [50, 90]),
        ("a slow follower", |it| it.offsets.high_watermark = Offset(45), [45, 45]),
        ("an earlier offload", |it| it.offsets.local_start = Offset(80), [80, 90]),
        ("young records", |it| it.broker.policy.min_ms = Some(165), [70, 90]),
        ("no limits", |it| it.broker.policy.local_retention = Some(LocalRetention::default()), [0, 90]),
    ];

    #[test]
    fn every_offload_meets_every_fact() {
        for (fact, change, expected) in OFFLOAD_TABLE {
            let mut facts = willing();
            change(&mut facts);
            let wanted = |reason| wanted_local_start(reason, (&facts, 100), segments).get();
            let reasons = [OffloadReason::Retention, OffloadReason::Before(Offset(90))];
            assert_eq!(reasons.map(wanted), *expected, "{fact}");
        }
    }

    #[test]
    fn no_combination_of_facts_lets_the_broker_delete_what_one_of_them_forbids() {
        for chosen in 0..1_u32 << TABLE.len() {
            let mut facts = willing();
            let rows = TABLE.iter().enumerate().filter(|(row, _)| chosen >> row & 1 == 1);
            for (_, (_, change, _)) in rows {
                change(&mut facts);
            }
            let RetentionInputs { broker, offsets, .. } = facts;
            let [age, size, budget, pressure, ..] = REASONS.map(|reason| decide(reason, &facts));
            let most = age.max(size).max(budget).max(pressure);
            assert!(most <= offsets.high_watermark.get(), "{facts:?}");
            assert!(budget.max(pressure) <= offsets.last_stable.get(), "{facts:?}");
            let is_barred =
                facts.is_damaged || facts.is_unlisted || facts.origin != LogOrigin::Original;
            assert!(most <= 0 || (!is_barred && broker.policy.deletes), "{facts:?}");
            assert!(age.max(pressure) <= 0 || broker.date.is_some(), "{facts:?}");
            let young_from = broker.policy.min_ms.map_or(100, |ms| 200 - ms);
            assert!(size.max(budget).max(pressure) <= young_from, "{facts:?}");
        }
    }

    #[test]
    fn neither_age_nor_size_deletes_before_the_next_deletion() {
        assert_eq!(next_deletion(&willing(), segments), Some(TimestampMs(11)));
        for (fact, change, _) in TABLE {
            for retention_bytes in [None, Some(35), Some(95)] {
                let mut facts = willing();
                facts.broker.policy.retention_bytes = retention_bytes;
                change(&mut facts);
                for now in 0..next_deletion(&facts, segments).map_or(1000, TimestampMs::get) {
                    facts.broker.date = Some(TimestampMs(now));
                    let most = decide(DeletionReason::Age, &facts)
                        .max(decide(DeletionReason::Size, &facts));
                    assert!(most <= 0, "{fact}, with {retention_bytes:?} at {now}");
                }
            }
        }
    }

    #[test]
    fn a_timestamp_in_the_future_keeps_later_segments_but_damage_does_not() {
        for (third, start, expected) in
            [(Some(999), 0, 20), (Some(999), 30, 60), (None, 0, 60), (Some(0), 0, 60)]
        {
            let youngest = third.map(TimestampMs);
            let change = |it: SegmentAge| match it.end {
                Offset(30) => SegmentAge { youngest, ..it },
                _ => it,
            };
            let mut facts = willing();
            facts.offsets.start = Offset(start);
            let allowed = deletable(DeletionReason::Age, &facts, || segments().map(change));
            assert_eq!(allowed, Ok(Offset(expected)), "{third:?} from {start}");
        }
    }
}
