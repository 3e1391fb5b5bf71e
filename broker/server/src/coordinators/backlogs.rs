//! The lag of groups as a time. A leader knows when its records were written and when they expire.
//! A coordinator adds what it has seen of each group over time; that history is soft state, and a
//! new coordinator starts from the times of the last commits.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::group::{GroupState, ListedGroup};
use engine::machine::Now;
use futures::future::BoxFuture;
use protocol::extension::{Backlog, LagTrend};
use protocol::ids::TopicName;
use tokio::sync::OwnedMutexGuard;

use super::Coordinators;
use super::positions::{self, Group};
use super::topic_history::TopicHistory;
use super::unread_records;

/// The time that the leaders may take to respond when a client asks for backlogs.
const LEADERS_WAIT: Duration = Duration::from_secs(2);
/// The time for which a group that is missing from the lists is remembered. Its coordinator may
/// only have been slow.
const RETAINED_MS: i64 = 300_000;
/// The time for which a group must have been active in order not to count as short-lived.
const SHORT_LIVED_MS: i64 = 45_000;
/// The time for which a group counts as active after it was seen to have members, or to commit.
const ACTIVE_MS: i64 = 600_000;

/// The result of [`Coordinators::groups_with_lag`]. Drop it soon: the next call may wait for that.
#[derive(Debug)]
pub struct LagSample {
    /// The groups, sorted by name.
    pub groups: Vec<Group>,
    _guard: Option<OwnedMutexGuard<()>>,
}

impl Coordinators {
    /// Returns the groups that this broker coordinates, with their lag in each partition whose
    /// leader responds within `wait`. Each call is a sample for the trend of the groups, and
    /// reports the records that they have lost since the last one.
    ///
    /// The result takes twice the memory of the groups' offsets, and no tenant is charged for it.
    /// If that may be much, the call therefore waits until the previous result is dropped.
    pub fn groups_with_lag(self: &Arc<Self>, wait: Duration) -> BoxFuture<'_, LagSample> {
        Box::pin(async move {
            // Small samples do not queue, because each may wait for a leader that does not respond.
            let mut guard = None;
            if self.node.stored_state.is_large() {
                guard = Some(Arc::clone(&self.large_lag_sample).lock_owned().await);
            }
            let mut groups = positions::describe(self, self.list_sampled_groups().await).await;
            self.add_lag(&mut groups, wait).await;
            LagSample { groups, _guard: guard }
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
        let dropouts = self.dropouts();
        for group in groups.iter_mut() {
            let found = dropouts.binary_search_by(|series| series.group.as_str().cmp(&group.id));
            group.dropouts = found.map_or(0, |index| dropouts[index].count);
        }
        let now = Now { instant: self.node.platform.clock.instant(), wall: self.node.wall_time() };
        let report_loss = |backlog: &Backlog, records| self.report_loss(backlog, records);
        self.backlogs.lock().fill(groups, now, report_loss);
    }

    /// Returns the backlogs of the groups that this broker coordinates. Concurrent requests share
    /// one measurement.
    pub(crate) async fn measure_backlogs(self: &Arc<Self>) -> Vec<Backlog> {
        let coordinators = Arc::clone(self);
        let measure = || async move {
            let sample = coordinators.groups_with_lag(LEADERS_WAIT).await;
            Some(sample.groups.into_iter().flat_map(|group| group.backlogs).collect())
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
    fn fill(&mut self, groups: &mut [Group], now: Now, mut report_loss: impl FnMut(&Backlog, i64)) {
        let wall = now.wall.get();
        for group in groups {
            let history = self.groups.entry(group.id.to_string()).or_default();
            history.record_activity(group, wall);
            // A rebalance hides the assignments, but does not end the wait of a group without
            // offsets.
            let is_between_assignments =
                group.positions.is_empty() && wall - history.active_at < RETAINED_MS;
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
        now: Now,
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
                dropouts: group.dropouts,
                idle_ms: (now.wall.get() - self.active_at).max(0),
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

#[cfg(test)]
mod tests;
