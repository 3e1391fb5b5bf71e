//! The lag of groups as a time. A leader knows when its records were written and when they expire. A coordinator adds what it has seen
//! of each group over time; that memory is soft, and a new coordinator starts from the times of the last commits.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use protocol::extension::{Backlog, Pace};
use protocol::ids::{Offset, PartitionIndex, TopicName};

use super::positions::{self, Group, Position};
use super::tails;
use crate::Broker;

/// The time that the leaders may take to respond when a client asks for backlogs.
const LEADERS_WAIT: Duration = Duration::from_secs(2);
/// The time over which the pace of a group is measured.
const PACE_WINDOW_MS: i64 = 60_000;
/// The minimum time between two samples of the lag, and thus the shortest measurement.
const SAMPLE_MS: i64 = 2_000;
/// The time for which a group that is missing from the samples is remembered. Its coordinator may only have been slow.
const MEMORY_MS: i64 = 300_000;
/// The time for which a group must have been active to be more than an experiment.
const BRIEF_MS: i64 = 45_000;

impl Broker {
    /// Returns the groups that this broker coordinates, with their lag in each partition whose leader responds within `wait`.
    /// Each call is a sample for the pace of the groups, and reports the records that they have lost since the last one.
    pub fn groups_with_lag(self: &Arc<Self>, wait: Duration) -> BoxFuture<'_, Vec<Group>> {
        Box::pin(async move {
            let mut groups = positions::snapshot(self).await;
            tails::fill(self, &mut groups, wait).await;
            let now = self.date().get();
            let report_loss = |backlog: &Backlog, records| self.report_loss(backlog, records);
            self.coordinators.backlogs.lock().fill(&mut groups, now, report_loss);
            groups
        })
    }

    /// Returns the backlogs of the groups that this broker coordinates. Concurrent requests share one measurement.
    pub(crate) async fn backlogs(self: &Arc<Self>) -> Vec<Backlog> {
        let broker = Arc::clone(self);
        let measure = || async move {
            let groups = broker.groups_with_lag(LEADERS_WAIT).await;
            Some(groups.into_iter().flat_map(|group| group.backlogs).collect())
        };
        let measured = self.coordinators.measured_backlogs.get(2 * LEADERS_WAIT, measure).await;
        measured.map(Arc::unwrap_or_clone).unwrap_or_default()
    }

    fn report_loss(&self, backlog: &Backlog, records: i64) {
        if backlog.pace() == Pace::Abandoned {
            return;
        }
        let Backlog { group, topic, .. } = backlog;
        tracing::warn!(
            group,
            topic,
            records,
            "records were deleted before a group had committed them"
        );
        let text = format!("Group {group} has lost {records} unread records of {topic}.");
        self.partitions.notices.add(self.date(), (topic, Some(group)), text);
    }
}

/// The memory of a coordinator.
#[derive(Debug, Default)]
pub(super) struct Backlogs {
    groups: BTreeMap<String, GroupMemory>,
    /// The troubled backlogs of the last sample.
    troubled: Vec<Backlog>,
}

#[derive(Debug, Default)]
struct GroupMemory {
    seen_at: i64,
    /// The time of its first sample, if it was active then. Otherwise its past is unknown.
    began_at: Option<i64>,
    /// The last time at which it had a member, or committed an offset.
    active_at: i64,
    topics: BTreeMap<TopicName, TopicMemory>,
}

#[derive(Debug, Default)]
struct TopicMemory {
    partitions: BTreeMap<PartitionIndex, PartitionMemory>,
    /// Recent times, each with the lag.
    lags: VecDeque<(i64, i64)>,
    deleted_unread: i64,
    /// The last time at which that number rose.
    lost_at: Option<i64>,
    /// The end of each partition when members without offsets were first seen to own it.
    first_ends: BTreeMap<PartitionIndex, i64>,
}

#[derive(Clone, Copy, Debug)]
struct PartitionMemory {
    /// The committed offset, and the number of later records that are finished.
    progress: (Offset, i64),
    /// The time since which records have been waiting at this offset.
    waiting_since: Option<i64>,
    /// The offset below which deleted records have been counted, or are only markers.
    counted_to: Offset,
    /// True if records were deleted unread at this offset.
    is_in_gap: bool,
}

impl Backlogs {
    /// Returns the troubled backlogs of the last sample.
    pub(super) fn troubled(&self) -> Vec<Backlog> {
        self.troubled.clone()
    }

    /// Sets the backlogs of the groups, and removes their uncommitted positions. `report_loss` gets a group, a topic and the number of
    /// records that it has just lost there.
    fn fill(&mut self, groups: &mut [Group], now: i64, mut report_loss: impl FnMut(&Backlog, i64)) {
        self.troubled.clear();
        for group in groups {
            let memory = self.groups.entry(group.id.to_string()).or_default();
            memory.note_activity(group, now);
            // A rebalance hides the assignments, but does not end the wait of a group without offsets.
            let is_between_assignments =
                group.positions.is_empty() && now - memory.active_at < MEMORY_MS;
            if group.has_all_positions && !is_between_assignments {
                group.backlogs = memory.backlogs(group, now, &mut report_loss);
            }
            group.positions.retain(|it| it.is_committed);
            self.troubled.extend(group.backlogs.iter().filter(|it| it.is_troubled()).cloned());
        }
        self.groups.retain(|_, memory| (now - memory.seen_at).abs() < MEMORY_MS);
    }
}

impl GroupMemory {
    fn note_activity(&mut self, group: &mut Group, now: i64) {
        // Without the time of a last progress, which a share group does not store, this coordinator counts from its first sample.
        let is_new_share = group.is_share() && self.topics.is_empty();
        for position in group.positions.iter_mut().filter(|it| is_new_share || !it.is_committed) {
            position.committed_at = now;
        }
        let committed_at = group.positions.iter().map(|it| it.committed_at).max().unwrap_or(0);
        self.active_at = if group.members > 0 { now } else { self.active_at.max(committed_at) };
        if self.seen_at == 0 && now - self.active_at < BRIEF_MS {
            self.began_at = Some(now);
        }
        self.seen_at = now;
    }

    fn backlogs(
        &mut self,
        group: &Group,
        now: i64,
        mut report_loss: impl FnMut(&Backlog, i64),
    ) -> Vec<Backlog> {
        let mut known = std::mem::take(&mut self.topics);
        let mut backlogs = Vec::new();
        for positions in group.positions.chunk_by(|one, other| one.topic == other.topic) {
            let name = &positions[0].topic;
            let topic = self
                .topics
                .entry(name.clone())
                .or_insert_with(|| known.remove(name).unwrap_or_default());
            let before = topic.deleted_unread;
            let Some(backlog) = topic.update(positions, now) else { continue };
            let backlog = Backlog {
                group: group.id.to_string(),
                topic: name.to_string(),
                members: group.members as i32,
                idle_ms: (now - self.active_at).max(0),
                is_brief: self.began_at.is_some_and(|at| self.active_at - at < BRIEF_MS),
                // Members that have read all remaining records may not commit until the next one arrives.
                is_in_gap: backlog.is_in_gap && (group.members == 0 || backlog.age_ms.is_some()),
                ..backlog
            };
            if backlog.deleted_unread > before {
                report_loss(&backlog, backlog.deleted_unread - before);
            }
            backlogs.push(backlog);
        }
        backlogs
    }
}

impl PartitionMemory {
    /// Takes a sample of a position whose leader has answered. Returns the number of records that were deleted unread since the last one.
    fn update(
        &mut self,
        at: &Position,
        (start, lag): (Offset, i64),
        is_waiting: bool,
        now: i64,
    ) -> i64 {
        let lost = match at.is_committed {
            true => (start.get() - at.committed.max(self.counted_to).get()).max(0),
            false => 0,
        };
        let progress = (at.committed, at.finished);
        let before = Some(*self).filter(|before| before.progress == progress);
        let end = Offset(start.max(at.committed).get() + lag);
        *self = Self {
            progress,
            waiting_since: is_waiting
                .then(|| before.and_then(|it| it.waiting_since).unwrap_or(now)),
            counted_to: match is_waiting {
                true => before.map_or(start, |it| it.counted_to.max(start)),
                false => end,
            },
            is_in_gap: start > at.committed && (lost > 0 || before.is_some_and(|it| it.is_in_gap)),
        };
        lost
    }
}

impl TopicMemory {
    /// Returns the backlog, without the facts of its group. Returns `None` unless the leaders of all partitions have answered.
    fn update(&mut self, positions: &[Position], now: i64) -> Option<Backlog> {
        let known = positions
            .iter()
            .map(|it| Some((it, it.start?, it.lag?, it.tail?)))
            .collect::<Option<Vec<_>>>()?;
        let has_committed = positions.iter().all(|it| it.is_committed);
        if !has_committed {
            // Members may have begun at the end. They have something to commit only once a record has arrived after them.
            let mut has_grown = false;
            for (at, start, lag, _) in &known {
                let end = start.get() + lag;
                has_grown |= end > *self.first_ends.entry(at.partition).or_insert(end);
            }
            if !has_grown {
                return None;
            }
        }
        let mut backlog = Backlog { has_committed, ..Backlog::default() };
        for (at, start, lag, tail) in &known {
            let first = tail.first.map(|first| first.timestamp.max(at.committed_at).min(now));
            let memory = self.partitions.entry(at.partition).or_insert(PartitionMemory {
                progress: (at.committed, at.finished),
                waiting_since: first,
                counted_to: at.committed,
                is_in_gap: false,
            });
            let lost = memory.update(at, (*start, *lag), first.is_some(), now);
            if lost > 0 {
                self.deleted_unread += lost;
                self.lost_at = Some(now);
            }
            backlog.lag += lag;
            backlog.is_in_gap |= memory.is_in_gap;
            let stalled_ms = memory.waiting_since.map_or(0, |since| now - since);
            if stalled_ms > backlog.stalled_ms {
                let is_blocked = tail.first.is_some_and(|first| first.is_undecided);
                backlog.stalled_ms = stalled_ms;
                backlog.blocked_partition = is_blocked.then_some(at.partition.get());
            }
        }
        backlog.lost_ms = self.lost_at.map(|at| (now - at).max(0));
        let firsts = || known.iter().filter_map(|(.., tail)| tail.first);
        backlog.age_ms = firsts().map(|first| now.saturating_sub(first.timestamp).max(0)).max();
        // A topic's budget deletes the record once the newer records of all partitions fill it.
        let rate: i64 = known.iter().map(|(.., tail)| tail.bytes_per_second).sum();
        let newer = firsts()
            .map(|first| first.later_bytes)
            .sum::<i64>()
            .max(rate.saturating_mul(backlog.age_ms.unwrap_or(0) / 1000));
        let by_budget = firsts()
            .filter_map(|first| {
                Some(
                    (first.budget? - newer)
                        .saturating_mul(1000)
                        .checked_div(rate)?
                        .max(first.kept_ms),
                )
            })
            .min();
        backlog.expires_ms = firsts()
            .filter_map(|first| first.expires_ms)
            .chain(by_budget)
            .min()
            .map(|ms| ms.max(0))
            // Members that never commit may well have read the oldest records.
            .filter(|_| has_committed);
        backlog.catch_up_ms = self.catch_up_ms(backlog.lag, now).filter(|_| {
            has_committed && backlog.age_ms.is_some() && backlog.stalled_ms < PACE_WINDOW_MS
        });
        Some(Backlog { deleted_unread: self.deleted_unread, ..backlog })
    }

    fn catch_up_ms(&mut self, lag: i64, now: i64) -> Option<i64> {
        // Records that retention deletes are no progress.
        let unread = lag + self.deleted_unread;
        self.lags.retain(|(at, _)| (0..=PACE_WINDOW_MS).contains(&(now - at)));
        if self.lags.back().is_none_or(|(at, _)| now - at >= SAMPLE_MS) {
            self.lags.push_back((now, unread));
        }
        let (at, earlier) = self
            .lags
            .front()
            .copied()
            .filter(|(at, earlier)| now - at >= SAMPLE_MS && *earlier > unread)?;
        Some((lag as f64 * (now - at) as f64 / (earlier - unread) as f64) as i64)
    }
}

#[cfg(test)]
mod tests {
    use engine::group::GroupId;
    use protocol::extension::{FirstUnread, Tail};

    use super::*;

    /// Samples a group in one partition, whose record at offset `n` was written at second `n`, and is kept for 1,000 seconds.
    fn sample(
        backlogs: &mut Backlogs,
        second: i64,
        members: usize,
        [start, committed, end]: [i64; 3],
        committed_at: i64,
    ) -> Backlog {
        let from = start.max(committed);
        let first = FirstUnread {
            timestamp: from * 1000,
            expires_ms: Some((from + 1000 - second) * 1000),
            ..FirstUnread::default()
        };
        let position = Position {
            committed_at: committed_at * 1000,
            start: Some(Offset(start)),
            lag: Some(end - from),
            tail: Some(Tail { first: (from < end).then_some(first), ..Tail::default() }),
            ..Position::new(
                TopicName::new("logs").expect("a name"),
                PartitionIndex(0),
                Offset(committed),
            )
        };
        let mut groups = [Group {
            id: GroupId::new("g"),
            kind: "classic",
            has_all_positions: true,
            state: "Stable",
            members,
            positions: vec![position],
            backlogs: Vec::new(),
        }];
        backlogs.fill(&mut groups, second * 1000, |_, _| {});
        groups[0].backlogs.remove(0)
    }

    #[test]
    fn a_group_that_commits_the_same_offset_is_stuck_and_counts_each_lost_record_once() {
        let backlogs = &mut Backlogs::default();
        assert_eq!(sample(backlogs, 100, 1, [0, 100, 100], 100).pace(), Pace::CaughtUp);
        assert_eq!(sample(backlogs, 110, 1, [0, 100, 110], 110).pace(), Pace::Reading);
        let stuck = sample(backlogs, 200, 1, [0, 100, 200], 200);
        assert_eq!(
            (stuck.pace(), stuck.age_ms, stuck.stalled_ms, stuck.expires_ms),
            (Pace::Stuck, Some(100_000), 90_000, Some(900_000))
        );
        for (second, start, lost) in [(210, 130, 30), (220, 130, 30), (230, 190, 90)] {
            let backlog = sample(backlogs, second, 1, [start, 100, 200], second);
            assert_eq!((backlog.deleted_unread, backlog.catch_up_ms), (lost, None));
        }
    }

    #[test]
    fn members_without_offsets_have_no_backlog_until_a_record_arrives() {
        let mut memory = TopicMemory::default();
        let mut has_backlog = |lag: i64| {
            let topic = TopicName::new("logs").expect("a name");
            let position = Position {
                is_committed: false,
                start: Some(Offset::ZERO),
                lag: Some(lag),
                tail: Some(Tail::default()),
                ..Position::new(topic, PartitionIndex(0), Offset::ZERO)
            };
            memory.update(&[position], 0).is_some()
        };
        assert_eq!([100, 100, 101, 101].map(&mut has_backlog), [false, false, true, true]);
    }

    #[test]
    fn a_falling_lag_gives_the_time_to_catch_up() {
        let backlogs = &mut Backlogs::default();
        assert_eq!(sample(backlogs, 1000, 1, [0, 0, 1000], 1000).catch_up_ms, None);
        assert_eq!(sample(backlogs, 1010, 1, [0, 110, 1010], 1010).catch_up_ms, Some(90_000));
    }

    #[test]
    fn a_new_coordinator_tells_a_crashed_group_from_an_abandoned_one() {
        let pace = |second| sample(&mut Backlogs::default(), second, 0, [0, 100, 200], 100).pace();
        assert_eq!(
            [130, 1_000, 100_000].map(pace),
            [Pace::Reading, Pace::Stopped, Pace::Abandoned]
        );
    }
}
