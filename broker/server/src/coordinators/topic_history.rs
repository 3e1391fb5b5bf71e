//! The backlog of a group in one topic, from a sample and what earlier samples have shown.

use std::collections::BTreeMap;

use engine::machine::{Now, SmallMap};
use protocol::extension::Backlog;
use protocol::ids::{Offset, PartitionIndex};

use super::lag_window::{LagWindow, Sample};
use super::positions::Position;

/// A group is busy with a partition whose offset has advanced within the first of these times, to a
/// record that was older than the second.
const BUSY_PROGRESS_MS: i64 = 60_000;
const BUSY_AGE_MS: i64 = 30_000;

/// The samples of a group in one topic.
#[derive(Debug, Default)]
pub(super) struct TopicHistory {
    /// A B-tree would take twice the memory, for every committed offset.
    partitions: SmallMap<PartitionIndex, PartitionHistory>,
    window: LagWindow,
    pub(super) deleted_unread: i64,
    /// The last time at which that number rose.
    lost_at: Option<i64>,
    /// The end of each partition without an offset, when a member was first seen to own it.
    pub(super) first_ends: BTreeMap<PartitionIndex, Offset>,
}

#[derive(Clone, Copy, Debug)]
struct PartitionHistory {
    /// The next offset, and the number of later records that are finished.
    progress: (Offset, i64),
    /// True if the group has an offset. Its first commit is progress, even at the same next offset.
    is_committed: bool,
    /// The first offset of the open transaction that holds back the next record.
    blocker: Option<i64>,
    /// The time since which records have been waiting at this offset, and behind this transaction.
    waiting_since: Option<i64>,
    /// The offset below which deleted records have been counted, or are only markers.
    counted_to: Offset,
    /// True if records were deleted unread at this offset.
    is_in_gap: bool,
    /// True if the records began to wait at this offset because the group had advanced to it.
    has_advanced: bool,
}

impl TopicHistory {
    /// Returns the backlog, without the facts of its group. Returns `None` unless the leaders of
    /// all partitions have answered, and the group has an offset or something to commit.
    pub(super) fn update(&mut self, positions: &[Position], now: Now) -> Option<Backlog> {
        let mut backlog = self.measure(positions, now.wall.get())?;
        // A stall is a problem of its own, and says nothing about the rates after it.
        if backlog.is_stalled() {
            self.window = LagWindow::default();
            return Some(backlog);
        }
        let mut sample =
            Sample { at: now.instant, written: 0, lag: 0, deleted: self.deleted_unread };
        let mut partitions = 0;
        let mut retention_ms = None;
        for at in positions.iter().filter(|position| position.is_committed) {
            let lag = at.lag?;
            // Clients can commit any offset, which must not overflow the sum.
            let end = at.start?.max(at.committed).get().saturating_add(lag + at.finished);
            sample.written = sample.written.saturating_add(end);
            partitions += 1;
            // Markers and aborted records before the first unread one are as good as read.
            if let Some(first) = at.unread_range?.first {
                sample.lag += lag.min(end.saturating_sub(first.offset)).max(0);
                retention_ms = first.retention_ms;
            }
        }
        self.window.add(sample, partitions);
        self.window.estimate(&mut backlog, retention_ms);
        Some(backlog)
    }

    /// Like [`Self::update`], without the rates and the estimates that follow from them.
    fn measure(&mut self, positions: &[Position], now: i64) -> Option<Backlog> {
        let mut known = Vec::with_capacity(positions.len());
        for at in positions {
            known.push((at, at.start?, at.lag?, at.unread_range.as_ref()?));
        }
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
                is_committed: at.is_committed,
                blocker: at.blocker(),
                waiting_since: first,
                counted_to: at.committed,
                is_in_gap: false,
                has_advanced: false,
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
            if let Some(first) = unread_range.first
                && history.has_advanced
                && stalled_ms < BUSY_PROGRESS_MS
            {
                backlog.is_busy |= (now - stalled_ms).saturating_sub(first.timestamp) > BUSY_AGE_MS;
            }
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
        Some(Backlog { deleted_unread: self.deleted_unread, ..backlog })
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
        let is_committed = at.is_committed;
        let before = Some(*self)
            .filter(|before| before.progress == progress && before.is_committed == is_committed);
        // The end of a transaction ends the wait for it, although an aborted one leaves nothing to
        // commit.
        let blocker = at.blocker();
        let since = before.filter(|it| it.blocker == blocker).and_then(|it| it.waiting_since);
        let end = Offset(start.max(at.committed).get() + lag);
        *self = Self {
            progress,
            is_committed,
            blocker,
            waiting_since: is_waiting.then_some(since.unwrap_or(now)),
            counted_to: if is_waiting {
                before.map_or(start, |it| it.counted_to.max(start))
            } else {
                end
            },
            is_in_gap: start > at.committed && (lost > 0 || before.is_some_and(|it| it.is_in_gap)),
            has_advanced: is_waiting && before.is_none_or(|before| before.has_advanced),
        };
        lost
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
