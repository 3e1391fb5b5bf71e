//! The backlogs that a coordinator derives from its samples.

use std::collections::BTreeSet;

use engine::group::GroupId;
use engine::machine::Instant;
use protocol::extension::{FirstUnread, UnreadRecords};
use protocol::ids::{Offset, PartitionIndex, TimestampMs};

use super::*;
use crate::coordinators::positions::Position;

mod trends;

fn now(second: i64) -> Now {
    Now { instant: Instant(Duration::from_secs(second as u64)), wall: TimestampMs(second * 1000) }
}

fn topic(name: &str) -> TopicName {
    TopicName::new(name).expect("a name")
}

/// Returns a group with one member, and with these offsets in the partitions of topic `logs`.
fn group(offsets: &[Option<i64>]) -> Group {
    let positions = offsets.iter().zip(0..).map(|(offset, index)| Position {
        is_committed: offset.is_some(),
        ..Position::new(topic("logs"), PartitionIndex(index), Offset(offset.unwrap_or(0)))
    });
    Group {
        id: GroupId::new("g"),
        kind: "classic",
        has_all_positions: true,
        assigned_topics: BTreeSet::new(),
        state: "Stable",
        members: 1,
        dropouts: 0,
        positions: positions.collect(),
        backlogs: Vec::new(),
    }
}

/// A partition whose record at offset `n` was written at second `n`, and is kept for 1,000 seconds.
#[derive(Clone, Copy, Default)]
struct Log {
    start: i64,
    end: i64,
    /// The offset below which all records are aborted.
    aborted_to: i64,
    /// The first offset of an open transaction.
    open_at: Option<i64>,
}

fn up_to(end: i64) -> Log {
    Log { end, ..Log::default() }
}

/// Samples a group whose partitions are all like `log`.
fn measure(backlogs: &mut Backlogs, second: i64, group: Group, log: Log) -> Option<Backlog> {
    let mut groups = [group];
    backlogs.add_first_ends(&mut groups);
    for at in &mut groups[0].positions {
        let offset = at.next().get().max(log.start).max(log.aborted_to);
        let first = FirstUnread {
            offset,
            timestamp: offset * 1000,
            expires_ms: Some((offset + 1000 - second) * 1000),
            last_stable: log.open_at.unwrap_or(log.end),
            ..FirstUnread::default()
        };
        at.start = Some(Offset(log.start));
        at.lag = Some(log.end - at.committed.get().max(log.start));
        at.unread_range = Some(UnreadRecords {
            first: (offset < log.end).then_some(first),
            ..UnreadRecords::default()
        });
    }
    backlogs.fill(&mut groups, now(second), |_, _| {});
    groups[0].backlogs.pop()
}

/// Samples a group with an offset in one partition.
fn sample(
    backlogs: &mut Backlogs,
    second: i64,
    members: usize,
    [start, committed, end]: [i64; 3],
    committed_at: i64,
) -> Backlog {
    let mut group = Group { members, ..group(&[Some(committed)]) };
    group.positions[0].committed_at = committed_at * 1000;
    measure(backlogs, second, group, Log { start, ..up_to(end) }).expect("a backlog")
}

#[test]
fn a_group_that_commits_the_same_offset_is_stuck_and_counts_each_lost_record_once() {
    let backlogs = &mut Backlogs::default();
    assert_eq!(sample(backlogs, 100, 1, [0, 100, 100], 100).trend(), LagTrend::CaughtUp);
    assert_eq!(sample(backlogs, 110, 1, [0, 100, 110], 110).trend(), LagTrend::Reading);
    let stuck = sample(backlogs, 200, 1, [0, 100, 200], 200);
    assert_eq!(
        (stuck.trend(), stuck.age_ms, stuck.stalled_ms, stuck.expires_ms),
        (LagTrend::Stuck, Some(100_000), 90_000, Some(900_000))
    );
    for (second, start, lost) in [(210, 130, 30), (220, 130, 30), (230, 190, 90)] {
        let backlog = sample(backlogs, second, 1, [start, 100, 200], second);
        assert_eq!((backlog.deleted_unread, backlog.catch_up_ms), (lost, None));
    }
}

#[test]
fn members_without_offsets_have_no_backlog_until_a_record_arrives() {
    let backlogs = &mut Backlogs::default();
    let lag = |log| measure(backlogs, 200, group(&[None]), log).map(|it| it.lag);
    let aborted = |end| Log { aborted_to: 102, ..up_to(end) };
    let logs = [up_to(100), up_to(100), aborted(102), aborted(103), aborted(103)];
    assert_eq!(logs.map(lag), [None, None, None, Some(103), Some(103)]);
}

#[test]
fn a_partition_without_an_offset_stalls_only_after_a_record_has_arrived() {
    let backlogs = &mut Backlogs::default();
    let mut at = |second, end| {
        measure(backlogs, second, group(&[Some(end), None]), up_to(end)).expect("a backlog")
    };
    for quiet in [at(100, 100), at(200, 100)] {
        assert_eq!((quiet.trend(), quiet.lag), (LagTrend::CaughtUp, 0));
    }
    assert_eq!(at(210, 101).trend(), LagTrend::Reading);
    let stuck = at(270, 110);
    assert_eq!((stuck.trend(), stuck.uncommitted_partition), (LagTrend::Stuck, Some(1)));
    assert_eq!((stuck.has_committed, stuck.uncommitted_lag, stuck.expires_ms), (true, 110, None));
}

#[test]
fn a_first_commit_is_progress_even_at_the_end_that_the_member_found() {
    let backlogs = &mut Backlogs::default();
    let stalled_ms = |(second, offset)| {
        let backlog = measure(backlogs, second, group(&[offset]), up_to(second));
        backlog.map(|backlog| backlog.stalled_ms)
    };
    let samples = [(100, None), (110, None), (150, Some(100)), (180, Some(100))];
    assert_eq!(samples.map(stalled_ms), [None, Some(0), Some(0), Some(30_000)]);
}

#[test]
fn only_a_transaction_that_stays_open_is_a_stall() {
    let backlogs = &mut Backlogs::default();
    let mut at = |second, open_at| {
        let log = Log { aborted_to: open_at, open_at: Some(open_at), ..up_to(second) };
        measure(backlogs, second, group(&[Some(50)]), log).expect("a backlog")
    };
    for second in (100..=300).step_by(10) {
        assert_eq!(at(second, second - 1).trend(), LagTrend::Reading, "at {second}");
    }
    let blocked = at(360, 299);
    assert_eq!((blocked.stalled_ms, blocked.blocked_partition), (60_000, Some(0)));
}

#[test]
fn an_earlier_transaction_blocks_new_members_but_no_group_that_has_passed_it() {
    for (offset, blocked_partition) in [(None, Some(0)), (Some(100), None)] {
        let backlogs = &mut Backlogs::default();
        let at = |second| {
            let log = Log { open_at: Some(20), ..up_to(second) };
            measure(backlogs, second, group(&[offset]), log)
        };
        let [.., last] = [100, 110, 170].map(at);
        let last = last.expect("a backlog");
        assert_eq!((last.trend(), last.blocked_partition), (LagTrend::Stuck, blocked_partition));
    }
}

#[test]
fn a_topic_is_unassigned_only_if_the_members_own_others() {
    let is_unassigned = |names: &[&str]| {
        let assigned_topics = names.iter().copied().map(topic).collect();
        let group = Group { assigned_topics, ..group(&[Some(5)]) };
        measure(&mut Backlogs::default(), 100, group, up_to(10)).expect("a backlog").is_unassigned
    };
    assert!(is_unassigned(&["new"]));
    assert!(!is_unassigned(&["logs", "new"]) && !is_unassigned(&[]));
}

#[test]
fn a_falling_lag_gives_the_time_to_catch_up() {
    let backlogs = &mut Backlogs::default();
    assert_eq!(sample(backlogs, 1000, 1, [0, 0, 1000], 1000).catch_up_ms, None);
    assert_eq!(sample(backlogs, 1010, 1, [0, 110, 1010], 1010).catch_up_ms, Some(90_000));
}

#[test]
fn a_new_coordinator_distinguishes_a_crashed_group_from_an_abandoned_one() {
    let trend = |second| sample(&mut Backlogs::default(), second, 0, [0, 100, 200], 100).trend();
    assert_eq!(
        [130, 1_000, 100_000].map(trend),
        [LagTrend::Reading, LagTrend::Stopped, LagTrend::Abandoned]
    );
}

fn empty_group() -> ListedGroup {
    let group = GroupId::new("g");
    ListedGroup { group, protocol_type: "".into(), state: "Empty", kind: "classic" }
}

#[test]
fn a_group_without_members_is_active_only_after_it_was_seen_to_commit() {
    let backlogs = &mut Backlogs::default();
    let mut is_active = |second, committed_at| {
        sample(backlogs, second, 0, [0, 100, 200], committed_at);
        backlogs.is_active(&empty_group(), second * 1000)
    };
    let samples = [(100, 99), (110, 99), (120, 115), (700, 115), (720, 115)];
    assert_eq!(samples.map(|(now, at)| is_active(now, at)), [false, false, true, true, false]);
}

#[test]
fn a_group_keeps_its_problems_between_its_samples_until_it_is_gone() {
    let backlogs = &mut Backlogs::default();
    sample(backlogs, 1_000, 0, [0, 100, 200], 100);
    backlogs.fill(&mut [], now(5_000), |_, _| {});
    backlogs.keep_only(&[empty_group()], 5_000_000);
    assert_eq!(backlogs.needing_attention().len(), 1);
    backlogs.keep_only(&[], 5_010_000);
    assert_eq!((backlogs.needing_attention().len(), backlogs.groups.len()), (0, 1));
    backlogs.keep_only(&[], 5_010_000 + RETAINED_MS);
    assert!(backlogs.groups.is_empty());
}
