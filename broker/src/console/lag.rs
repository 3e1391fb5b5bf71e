//! The lag of all groups in the cluster.
//!
//! A coordinator knows the lag only in partitions of which it has a replica. For the other partitions it reports the committed offsets,
//! and their leaders report the ends of the logs.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::groups::{self, Group};
use crate::node::Broker;

/// The maximum number of groups in a report. It keeps those with the most known lag.
const GROUPS_MAX: usize = 1_000;

/// The maximum number of committed offsets in a report.
const OFFSETS_MAX: usize = 50_000;

/// One broker's part of the lag.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct LagReport {
    groups: Vec<GroupLag>,
    /// The start offset and the high watermark of each partition that it leads, by topic and partition.
    logs: BTreeMap<String, BTreeMap<i32, (i64, i64)>>,
}

/// A group with its lag.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct GroupLag {
    pub(super) id: String,
    pub(super) state: String,
    pub(super) members: usize,
    /// The number of unread records, in the partitions whose ends are known.
    pub(super) lag: i64,
    /// The topic, partition and committed offset for each partition that `lag` does not include.
    uncounted: Vec<(String, i32, i64)>,
    /// True if the report had no room for all of `uncounted`.
    is_truncated: bool,
}

impl LagReport {
    /// Returns the part of this broker.
    pub(super) async fn of(broker: Arc<Broker>) -> Option<Self> {
        let mut groups = groups::survey(&broker).await;
        let report = broker.blocking(move |broker| {
            groups.sort_by_cached_key(|group| Reverse((group.lag(), group.members)));
            let mut room = OFFSETS_MAX;
            let groups = groups
                .iter()
                .take(GROUPS_MAX)
                .map(|group| GroupLag::of(group, &mut room))
                .collect();
            let mut report = Self { groups, logs: BTreeMap::new() };
            for hosted in broker.partitions.registry.partitions() {
                let led = hosted.lock().ok().filter(|held| held.leader().is_ok());
                let Some(offsets) = led.map(|held| held.offsets()) else { continue };
                let log = (offsets.start.get(), offsets.high_watermark.get());
                let topic = report.logs.entry(hosted.id.topic.to_string()).or_default();
                topic.insert(hosted.id.partition.get(), log);
            }
            report
        });
        report.await.ok()
    }
}

impl GroupLag {
    /// Returns whether `lag` includes all partitions of the group.
    pub(super) fn is_complete(&self) -> bool {
        self.uncounted.is_empty() && !self.is_truncated
    }

    /// Summarizes a group. Each of its uncounted offsets takes one from `room`.
    fn of(group: &Group, room: &mut usize) -> Self {
        let unknown = group.positions.iter().filter(|position| position.lag.is_none());
        let mut offsets = unknown.map(|at| (at.topic.to_string(), at.partition.0, at.committed.0));
        let uncounted: Vec<_> = offsets.by_ref().take(*room).collect();
        *room -= uncounted.len();
        Self {
            id: group.id.to_string(),
            state: group.state.to_owned(),
            members: group.members,
            lag: group.lag(),
            uncounted,
            is_truncated: offsets.next().is_some(),
        }
    }
}

/// Combines the reports of all brokers. Returns the groups, starting with the largest lag.
pub(super) fn combine(reports: &[LagReport]) -> Vec<GroupLag> {
    let log = |topic: &str, partition: i32| {
        reports.iter().find_map(|report| report.logs.get(topic)?.get(&partition))
    };
    let mut groups: Vec<_> = reports.iter().flat_map(|report| &report.groups).cloned().collect();
    for group in &mut groups {
        group.uncounted.retain(|(topic, partition, committed)| {
            let Some((start, end)) = log(topic, *partition) else { return true };
            group.lag += (end - committed.max(start)).max(0);
            false
        });
    }
    groups.sort_by(|a, b| b.lag.cmp(&a.lag).then(a.id.cmp(&b.id)));
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lag_includes_partitions_that_other_brokers_lead() {
        let uncounted = vec![("a".into(), 0, 10), ("a".into(), 1, 0), ("a".into(), 2, 0)];
        let group = GroupLag { lag: 1, uncounted, ..GroupLag::default() };
        let logs = BTreeMap::from([("a".into(), BTreeMap::from([(0, (0, 30)), (1, (50, 350))]))]);
        let coordinator = LagReport { groups: vec![group], ..LagReport::default() };
        let groups = combine(&[coordinator, LagReport { logs, ..LagReport::default() }]);
        assert_eq!((groups[0].lag, groups[0].uncounted.len()), (321, 1));
    }
}
