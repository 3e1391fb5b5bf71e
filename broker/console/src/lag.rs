//! The report of a broker about the lag of the groups that it coordinates.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};
use server::coordinators::positions::Group;

/// The maximum number of groups in a report. It keeps those with the most lag.
const GROUPS_MAX: usize = 1_000;

/// A group with its lag.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct GroupLag {
    pub(crate) id: String,
    pub(crate) state: String,
    pub(crate) members: usize,
    /// The number of unread records, in the partitions whose extents are known.
    pub(crate) lag: i64,
    /// True if `lag` includes all partitions of the group.
    pub(crate) is_complete: bool,
    /// The name of its [`LagTrend`](protocol::extension::LagTrend); empty if it is unknown.
    pub(crate) trend: String,
    /// The age of its oldest unread record.
    pub(crate) age_ms: Option<i64>,
}

/// Returns the report of a broker about the groups that it coordinates.
pub(crate) fn report(mut groups: Vec<Group>) -> Vec<GroupLag> {
    groups.sort_by_cached_key(|group| Reverse((group.lag(), group.members)));
    groups.iter().take(GROUPS_MAX).map(GroupLag::of).collect()
}

impl GroupLag {
    fn of(group: &Group) -> Self {
        let worst = protocol::extension::Backlog::worst(&group.backlogs);
        Self {
            trend: worst.as_ref().map_or("", |backlog| backlog.trend().name()).to_owned(),
            age_ms: worst.and_then(|backlog| backlog.age_ms),
            id: group.id.to_string(),
            state: group.state.to_owned(),
            members: group.members,
            lag: group.lag(),
            is_complete: group.is_complete(),
        }
    }
}

/// Combines the reports of all brokers. Returns the groups, starting with the largest lag.
pub(crate) fn combine(reports: &[Vec<GroupLag>]) -> Vec<GroupLag> {
    let mut groups = reports.concat();
    groups.sort_by(|a, b| b.lag.cmp(&a.lag).then(a.id.cmp(&b.id)));
    groups
}
