//! The lag of consumer groups, as a time. All durations are in milliseconds.

use super::dropouts::LOOP_DROPOUTS;
use super::messages;

/// The time without progress after which a group counts as stuck.
const STUCK_AFTER_MS: i64 = 60_000;

/// The same for a group that is busy with older records in other partitions. A consumer finishes
/// what it has fetched from one partition before it turns to the next.
const BUSY_STUCK_AFTER_MS: i64 = 300_000;

/// The time by which a group that falls behind needs attention, even if it will lose nothing.
const FAR_BEHIND_MS: i64 = 3_600_000;

/// An expected loss needs attention once it is at most this many times as far away as the group is
/// behind. A trend says little about a time that is much longer than it has lasted.
const FORECAST_FACTOR: i64 = 10;

/// The time without members and commits after which a group counts as abandoned.
const ABANDONED_AFTER_MS: i64 = 24 * 3_600_000;

/// The time for which a group still needs attention after it has skipped lost records.
const LOSS_REPORTED_MS: i64 = 3_600_000;

messages! {
    /// Asks a broker for the backlogs of the groups that it coordinates.
    #[derive(Debug, Default)]
    DescribeBacklogs {
        /// The groups; empty for all.
        groups: Vec<String>,
    }

    /// The unread records of a group in a topic.
    #[derive(Debug, Default)]
    Backlog {
        /// The group.
        group: String,
        /// The topic.
        topic: String,
        /// The number of the group's members.
        members: i32,
        /// The time since the group last had a member or committed an offset.
        idle_ms: i64,
        /// True if the group is known to have been active for only a few seconds.
        is_short_lived: bool,
        /// False if the topic is assigned to members, but the group has no offset in it.
        has_committed: bool,
        /// True if the members of a stable consumer group own only partitions of other topics.
        is_unassigned: bool,
        /// The number of unread records.
        lag: i64,
        /// The part of the lag in partitions without an offset. All their records count, once one
        /// has arrived after the members.
        uncommitted_lag: i64,
        /// The age of the oldest unread record, by its timestamp; `None` if everything was read.
        age_ms: Option<i64>,
        /// The longest time for which an offset has not advanced although records were waiting.
        stalled_ms: i64,
        /// True if an offset has advanced within the last minute, and its partition still had old
        /// records then.
        is_busy: bool,
        /// The number of the group's recent [dropouts](super::Dropouts).
        dropouts: i32,
        /// The rate of writes in the last two minutes, in offsets. 0 if it is not known yet.
        written_per_hour: i64,
        /// The rate at which the committed offsets have advanced in the same time.
        read_per_hour: i64,
        /// True if the lag has been growing for two minutes.
        is_growing: bool,
        /// The time until unread records expire at these rates; `None` if the group keeps ahead.
        loss_ms: Option<i64>,
        /// The time until the group has read everything, at the rate of the last minute; `None`
        /// unless the lag is falling.
        catch_up_ms: Option<i64>,
        /// The estimated time until retention deletes an unread record; `None` if it never does.
        expires_ms: Option<i64>,
        /// The number of records that were deleted before the group had committed them, since its
        /// coordinator began to watch.
        deleted_unread: i64,
        /// The time since the last such deletion.
        lost_ms: Option<i64>,
        /// True if the group has yet to move past records that it has lost.
        is_in_gap: bool,
        /// The partition that has stalled the longest, if one open transaction has held back its
        /// next record for all that time.
        blocked_partition: Option<i32>,
        /// The partition that has stalled the longest, if the group has no offset in it.
        uncommitted_partition: Option<i32>,
    }
}

/// The trend of a group's lag, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LagTrend {
    /// It has read everything.
    CaughtUp,
    /// It has had no member and no commit for a day.
    Abandoned,
    /// Its offsets advance.
    Reading,
    /// Its offsets advance, but its lag keeps growing, or is too large to be read in time.
    FallingBehind,
    /// Records are waiting, but it has had no members for a minute.
    Stopped,
    /// It has members, but an offset has not advanced for a minute.
    Stuck,
    /// Its consumers are running, but keep losing their membership.
    Rebalancing,
}

impl LagTrend {
    /// Returns the name that users see.
    pub const fn name(self) -> &'static str {
        match self {
            Self::CaughtUp => "caught up",
            Self::Abandoned => "abandoned",
            Self::Reading => "reading",
            Self::FallingBehind => "falling behind",
            Self::Stopped => "stopped",
            Self::Stuck => "stuck",
            Self::Rebalancing => "rebalancing",
        }
    }
}

impl Backlog {
    /// Classifies the group's progress.
    pub fn trend(&self) -> LagTrend {
        if self.dropouts >= LOOP_DROPOUTS {
            return LagTrend::Rebalancing;
        }
        if self.age_ms.is_none() {
            return LagTrend::CaughtUp;
        }
        if self.idle_ms >= ABANDONED_AFTER_MS {
            return LagTrend::Abandoned;
        }
        // Members do not matter here: a consumer that assigns its own partitions is not one.
        if !self.is_stalled() {
            let is_too_slow = self.is_growing || self.loss_ms.is_some();
            return if is_too_slow { LagTrend::FallingBehind } else { LagTrend::Reading };
        }
        if self.dropouts > 0 && self.blocked_partition.is_none() {
            LagTrend::Rebalancing
        } else if self.members == 0 && self.idle_ms >= STUCK_AFTER_MS {
            LagTrend::Stopped
        } else {
            LagTrend::Stuck
        }
    }

    /// Returns whether progress is overdue in a partition.
    pub fn is_stalled(&self) -> bool {
        self.stalled_ms >= if self.is_busy { BUSY_STUCK_AFTER_MS } else { STUCK_AFTER_MS }
    }

    /// Returns whether the group falls behind so far that it is more than a spike.
    pub fn is_far_behind(&self) -> bool {
        // Producers may set any timestamp, so the age alone does not show that.
        let drain_ms = self.lag.saturating_mul(3_600_000) / self.read_per_hour.max(1);
        let behind_ms = self.age_ms.unwrap_or(0).min(drain_ms);
        let forecast_ms = behind_ms.saturating_mul(FORECAST_FACTOR);
        self.trend() == LagTrend::FallingBehind
            && (behind_ms >= FAR_BEHIND_MS || self.loss_ms.is_some_and(|ms| ms <= forecast_ms))
    }

    /// Returns whether the group makes no progress, is far behind, or has recently lost records. It
    /// is false for an abandoned group.
    pub fn needs_attention(&self) -> bool {
        let has_lost = self.is_in_gap || self.lost_ms.is_some_and(|ago| ago < LOSS_REPORTED_MS);
        self.idle_ms < ABANDONED_AFTER_MS
            && (has_lost || self.is_far_behind() || self.trend() >= LagTrend::Stopped)
    }

    /// Combines the backlogs of one group into one, with the worst value of each field. Returns
    /// `None` if there are none.
    pub fn worst<'a>(all: impl IntoIterator<Item = &'a Self>) -> Option<Self> {
        all.into_iter().cloned().reduce(|one, other| Self {
            topic: String::new(),
            stalled_ms: one.stalled_ms.max(other.stalled_ms),
            // Being busy in one topic does not excuse a stall in another.
            is_busy: (one.is_busy || other.is_busy) && !one.is_stalled() && !other.is_stalled(),
            written_per_hour: one.written_per_hour.saturating_add(other.written_per_hour),
            read_per_hour: one.read_per_hour.saturating_add(other.read_per_hour),
            is_growing: one.is_growing || other.is_growing,
            loss_ms: one.loss_ms.into_iter().chain(other.loss_ms).min(),
            catch_up_ms: match (one.age_ms, other.age_ms) {
                (Some(_), Some(_)) => one.catch_up_ms.zip(other.catch_up_ms).map(|(a, b)| a.max(b)),
                _ => one.catch_up_ms.or(other.catch_up_ms),
            },
            age_ms: one.age_ms.max(other.age_ms),
            expires_ms: one.expires_ms.into_iter().chain(other.expires_ms).min(),
            deleted_unread: one.deleted_unread.saturating_add(other.deleted_unread),
            has_committed: one.has_committed && other.has_committed,
            lag: one.lag.saturating_add(other.lag),
            uncommitted_lag: one.uncommitted_lag.saturating_add(other.uncommitted_lag),
            lost_ms: one.lost_ms.into_iter().chain(other.lost_ms).min(),
            is_in_gap: one.is_in_gap || other.is_in_gap,
            ..one
        })
    }
}
