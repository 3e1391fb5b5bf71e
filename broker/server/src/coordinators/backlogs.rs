//! The lag of groups as a time. A leader knows when its records were written and when they expire.
//! A coordinator adds what it has seen of each group over time; that history is soft state, and a
//! new coordinator starts from the times of the last commits.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use engine::group::{GroupState, ListedGroup};
use engine::machine::SmallMap;
use futures::future::BoxFuture;
use protocol::extension::{Backlog, LagTrend};
use protocol::ids::{Offset, PartitionIndex, TopicName};

use super::Coordinators;
use super::positions::{self, Group, Position};
use super::unread_records;

/// The time that the leaders may take to respond when a client asks for backlogs.
const LEADERS_WAIT: Duration = Duration::from_secs(2);
/// The time over which the trend of a group is measured.
const TREND_WINDOW_MS: i64 = 60_000;
/// The minimum time between two samples of the lag, and thus the shortest measurement.
const SAMPLE_MS: i64 = 2_000;
/// The time for which a group that is missing from the lists is remembered. Its coordinator may
/// only have been slow.
const RETAINED_MS: i64 = 300_000;
/// The time for which a group must have been active in order not to count as short-lived.
const SHORT_LIVED_MS: i64 = 45_000;
/// The time for which a group counts as active after it was seen to have members, or to commit.
const ACTIVE_MS: i64 = 600_000;

impl Coordinators {
    /// Returns the groups that this broker coordinates, with their lag in each partition whose
    /// leader responds within `wait`. Each call is a sample for the trend of the groups, and
    /// reports the records that they have lost since the last one.
    pub fn groups_with_lag(self: &Arc<Self>, wait: Duration) -> BoxFuture<'_, Vec<Group>> {
        Box::pin(async move {
            let mut groups = positions::describe(self, self.list_sampled_groups().await).await;
            self.add_lag(&mut groups, wait).await;
            groups
        })
    }

    /// Lists the groups that this broker coordinates, and begins to forget all others.
    pub(super) async fn list_sampled_groups(&self) -> Vec<ListedGroup> {
        let listed = positions::list(self).await;
        self.backlogs.lock().keep_only(&listed, self.node.wall_time().get());
        listed
    }

    /// Takes a sample of these groups.
    pub(super) async fn add_lag(self: &Arc<Self>, groups: &mut [Group], wait: Duration) {
        self.backlogs.lock().add_first_ends(groups);
        unread_records::fill(self, groups, wait).await;
        let now = self.node.wall_time().get();
        let report_loss = |backlog: &Backlog, records| self.report_loss(backlog, records);
        self.backlogs.lock().fill(groups, now, report_loss);
    }

    /// Returns the backlogs of the groups that this broker coordinates. Concurrent requests share
    /// one measurement.
    pub(crate) async fn measure_backlogs(self: &Arc<Self>) -> Vec<Backlog> {
        let coordinators = Arc::clone(self);
        let measure = || async move {
            let groups = coordinators.groups_with_lag(LEADERS_WAIT).await;
            Some(groups.into_iter().flat_map(|group| group.backlogs).collect())
        };
        let measured = self.measured_backlogs.get(2 * LEADERS_WAIT, measure).await;
        measured.map(Arc::unwrap_or_clone).unwrap_or_default()
    }

    /// Returns the backlogs that needed attention in the last sample of each group.
    pub(crate) fn backlogs_needing_attention(&self) -> Vec<Backlog> {
        let backlogs = self.backlogs.lock();
        let mut found = backlogs.needing_attention();
        backlogs.extend_stalls(&mut found, self.node.wall_time().get());
        found
    }

    fn report_loss(&self, backlog: &Backlog, records: i64) {
        if backlog.trend() == LagTrend::Abandoned {
            return;
        }
        let Backlog { group, topic, .. } = backlog;
        tracing::warn!(
            group,
            topic,
            records,
            "records were deleted before a group had committed them"
        );
        let text = format!("Group \"{group}\" has lost {records} unread records of \"{topic}\".");
        self.partitions.notices.add(self.node.wall_time(), (topic, Some(group)), text);
    }
}

/// The history of the groups that this broker has sampled.
#[derive(Debug, Default)]
pub(super) struct Backlogs {
    groups: BTreeMap<String, GroupHistory>,
}

#[derive(Debug, Default)]
struct GroupHistory {
    /// The time of its last sample.
    seen_at: i64,
    /// The time since which the lists of groups have lacked it.
    missing_since: Option<i64>,
    /// The time of its first sample, if it was active then. Otherwise its past is unknown.
    began_at: Option<i64>,
    /// The last time at which it had a member, or committed an offset.
    active_at: i64,
    /// The time of the last sample that found a member, or a commit since the sample before.
    seen_active_at: Option<i64>,
    /// Boxed, because a node of the map has space for eleven topics, and most groups have one.
    topics: BTreeMap<TopicName, Box<TopicHistory>>,
    /// The backlogs that needed attention in its last sample.
    needing_attention: Box<[Backlog]>,
}

#[derive(Debug, Default)]
struct TopicHistory {
    /// A B-tree would take twice the memory, for every committed offset.
    partitions: SmallMap<PartitionIndex, PartitionHistory>,
    /// Recent times, each with the lag.
    lags: VecDeque<(i64, i64)>,
    deleted_unread: i64,
    /// The last time at which that number rose.
    lost_at: Option<i64>,
    /// The end of each partition without an offset, when a member was first seen to own it.
    first_ends: BTreeMap<PartitionIndex, Offset>,
}

#[derive(Clone, Copy, Debug)]
struct PartitionHistory {
    /// The next offset, and the number of later records that are finished.
    progress: (Offset, i64),
    /// The first offset of the open transaction that holds back the next record.
    blocker: Option<i64>,
    /// The time since which records have been waiting at this offset, and behind this transaction.
    waiting_since: Option<i64>,
    /// The offset below which deleted records have been counted, or are only markers.
    counted_to: Offset,
    /// True if records were deleted unread at this offset.
    is_in_gap: bool,
}

impl Backlogs {
    /// Returns the backlogs that needed attention in each group's last sample.
    fn needing_attention(&self) -> Vec<Backlog> {
        self.groups.values().flat_map(|history| history.needing_attention.iter().cloned()).collect()
    }

    /// Adds the age of its sample to each stall. A dismissal depends on when the stall began, and
    /// the last sample of an idle group may be minutes old.
    fn extend_stalls(&self, backlogs: &mut [Backlog], now: i64) {
        for backlog in backlogs {
            if matches!(backlog.trend(), LagTrend::Stopped | LagTrend::Stuck)
                && let Some(history) = self.groups.get(&backlog.group)
            {
                backlog.stalled_ms += (now - history.seen_at).max(0);
            }
        }
    }

    /// Returns whether a group has members, or has recently had members or committed.
    pub(super) fn is_active(&self, listed: &ListedGroup, now: i64) -> bool {
        let seen_at = self.groups.get(&*listed.group).and_then(|history| history.seen_active_at);
        listed.state != GroupState::Empty.name()
            || seen_at.is_some_and(|at| (now - at).abs() < ACTIVE_MS)
    }

    /// Drops the reported backlogs of the groups that are not in a sorted list, and their whole
    /// history after a while.
    fn keep_only(&mut self, listed: &[ListedGroup], now: i64) {
        self.groups.retain(|id, history| {
            if listed.binary_search_by(|it| it.group.as_str().cmp(id.as_str())).is_ok() {
                history.missing_since = None;
                return true;
            }
            history.needing_attention = Box::default();
            (now - *history.missing_since.get_or_insert(now)).abs() < RETAINED_MS
        });
    }

    /// Sets the first end of each position without an offset, if an earlier sample has seen it.
    fn add_first_ends(&self, groups: &mut [Group]) {
        for group in groups {
            let Some(history) = self.groups.get(&*group.id) else { continue };
            for at in group.positions.iter_mut().filter(|position| !position.is_committed) {
                let topic = history.topics.get(&at.topic);
                at.first_end = topic.and_then(|it| it.first_ends.get(&at.partition)).copied();
            }
        }
    }

    /// Sets the backlogs of the groups, and removes their uncommitted positions. `report_loss` gets
    /// a group, a topic and the number of records that it has just lost there.
    fn fill(&mut self, groups: &mut [Group], now: i64, mut report_loss: impl FnMut(&Backlog, i64)) {
        for group in groups {
            let history = self.groups.entry(group.id.to_string()).or_default();
            history.record_activity(group, now);
            // A rebalance hides the assignments, but does not end the wait of a group without
            // offsets.
            let is_between_assignments =
                group.positions.is_empty() && now - history.active_at < RETAINED_MS;
            if group.has_all_positions && !is_between_assignments {
                group.backlogs = history.backlogs(group, now, &mut report_loss);
            }
            group.positions.retain(|position| position.is_committed);
            history.needing_attention = group
                .backlogs
                .iter()
                .filter(|backlog| backlog.needs_attention())
                .cloned()
                .collect();
        }
    }
}

impl GroupHistory {
    fn record_activity(&mut self, group: &mut Group, now: i64) {
        // Without the time of a last progress, which a share group does not store, this coordinator
        // counts from its first sample.
        let is_new_share = group.is_share() && self.topics.is_empty();
        for position in
            group.positions.iter_mut().filter(|position| is_new_share || !position.is_committed)
        {
            position.committed_at = now;
        }
        let committed_at =
            group.positions.iter().map(|position| position.committed_at).max().unwrap_or(0);
        if group.members > 0 || (self.seen_at != 0 && committed_at > self.active_at) {
            self.seen_active_at = Some(now);
        }
        self.active_at = if group.members > 0 { now } else { self.active_at.max(committed_at) };
        if self.seen_at == 0 && now - self.active_at < SHORT_LIVED_MS {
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
                is_short_lived: self
                    .began_at
                    .is_some_and(|at| self.active_at - at < SHORT_LIVED_MS),
                is_unassigned: !group.assigned_topics.is_empty()
                    && !group.assigned_topics.contains(name),
                // Members that have read all remaining records may not commit until the next one
                // arrives.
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

impl PartitionHistory {
    /// Takes a sample of a position whose leader has answered. Returns the number of records that
    /// were deleted unread since the last one.
    fn update(
        &mut self,
        at: &Position,
        (start, lag): (Offset, i64),
        is_waiting: bool,
        now: i64,
    ) -> i64 {
        let lost = if at.is_committed {
            (start.get() - at.committed.max(self.counted_to).get()).max(0)
        } else {
            0
        };
        let progress = (at.next(), at.finished);
        let before = Some(*self).filter(|before| before.progress == progress);
        // The end of a transaction ends the wait for it, although an aborted one leaves nothing to
        // commit.
        let blocker = at.blocker();
        let since = before.filter(|it| it.blocker == blocker).and_then(|it| it.waiting_since);
        let end = Offset(start.max(at.committed).get() + lag);
        *self = Self {
            progress,
            blocker,
            waiting_since: is_waiting.then_some(since.unwrap_or(now)),
            counted_to: if is_waiting {
                before.map_or(start, |it| it.counted_to.max(start))
            } else {
                end
            },
            is_in_gap: start > at.committed && (lost > 0 || before.is_some_and(|it| it.is_in_gap)),
        };
        lost
    }
}

impl TopicHistory {
    /// Returns the backlog, without the facts of its group. Returns `None` unless the leaders of
    /// all partitions have answered, and the group has an offset or something to commit.
    fn update(&mut self, positions: &[Position], now: i64) -> Option<Backlog> {
        let mut known = positions
            .iter()
            .map(|position| {
                Some((position, position.start?, position.lag?, position.unread_range?))
            })
            .collect::<Option<Vec<_>>>()?;
        let uncommitted = known.iter().filter(|(at, ..)| !at.is_committed);
        let first_ends = uncommitted.map(|(at, start, lag, _)| {
            (at.partition, at.first_end.unwrap_or(Offset(start.get() + lag)))
        });
        self.first_ends = first_ends.collect();
        // Members may have begun at the end. They have something to commit only once a record has
        // arrived after them.
        known.retain(|(at, .., unread_range)| {
            at.is_committed || (at.first_end.is_some() && unread_range.first.is_some())
        });
        if known.is_empty() {
            return None;
        }
        let has_committed = positions.iter().any(|position| position.is_committed);
        let mut backlog = Backlog { has_committed, ..Backlog::default() };
        for (at, start, lag, unread_range) in &known {
            let first =
                unread_range.first.map(|first| first.timestamp.max(at.committed_at).min(now));
            let unseen = PartitionHistory {
                progress: (at.next(), at.finished),
                blocker: at.blocker(),
                waiting_since: first,
                counted_to: at.committed,
                is_in_gap: false,
            };
            self.partitions.insert_if_absent(at.partition, unseen);
            let history = self.partitions.get_mut(&at.partition).expect("it was just inserted");
            let lost = history.update(at, (*start, *lag), first.is_some(), now);
            if lost > 0 {
                self.deleted_unread += lost;
                self.lost_at = Some(now);
            }
            backlog.lag += lag;
            backlog.uncommitted_lag += if at.is_committed { 0 } else { *lag };
            backlog.is_in_gap |= history.is_in_gap;
            let stalled_ms = history.waiting_since.map_or(0, |since| now - since);
            if stalled_ms > backlog.stalled_ms {
                let index = at.partition.get();
                backlog.stalled_ms = stalled_ms;
                backlog.blocked_partition = history.blocker.and(Some(index));
                backlog.uncommitted_partition = (!at.is_committed).then_some(index);
            }
        }
        self.partitions.shrink_to_fit();
        backlog.lost_ms = self.lost_at.map(|at| (now - at).max(0));
        let firsts = known.iter().filter_map(|(.., unread_range)| unread_range.first);
        backlog.age_ms = firsts.map(|first| now.saturating_sub(first.timestamp).max(0)).max();
        backlog.expires_ms = expires_ms(positions, backlog.age_ms.unwrap_or(0));
        let catch_up_ms = self.catch_up_ms(backlog.lag - backlog.uncommitted_lag, now);
        backlog.catch_up_ms = catch_up_ms
            .filter(|_| backlog.age_ms.is_some() && backlog.stalled_ms < TREND_WINDOW_MS);
        Some(Backlog { deleted_unread: self.deleted_unread, ..backlog })
    }

    fn catch_up_ms(&mut self, lag: i64, now: i64) -> Option<i64> {
        // Records that retention deletes are no progress.
        let unread = lag + self.deleted_unread;
        self.lags.retain(|(at, _)| (0..=TREND_WINDOW_MS).contains(&(now - at)));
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

/// Returns the time until retention deletes an unread record of a topic. The oldest one has this
/// age.
fn expires_ms(positions: &[Position], age_ms: i64) -> Option<i64> {
    // Members that never commit may well have read the oldest records.
    let firsts = || {
        positions
            .iter()
            .filter(|position| position.is_committed)
            .filter_map(|it| it.unread_range?.first)
    };
    // A topic's budget deletes the record once the newer records of all partitions fill it.
    let rate: i64 =
        positions.iter().filter_map(|position| Some(position.unread_range?.bytes_per_second)).sum();
    let later: i64 = firsts().map(|first| first.later_bytes).sum();
    let newer = later.max(rate.saturating_mul(age_ms / 1000));
    let by_budget = firsts().filter_map(|first| {
        let until_full = (first.budget? - newer).saturating_mul(1000).checked_div(rate)?;
        Some(until_full.max(first.kept_ms))
    });
    firsts().filter_map(|first| first.expires_ms).chain(by_budget).min().map(|ms| ms.max(0))
}

#[cfg(test)]
mod tests;
