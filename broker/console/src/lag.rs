//! The lag of consumer groups.
//!
//! A coordinator knows only the committed offsets, so it asks the leaders of the partitions for the extents of their logs. Its own
//! replica would not do: it may have none, or one that is out of sync.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use engine::metadata::Image;
use protocol::ids::{NodeId, Offset, PartitionIndex};
use serde::{Deserialize, Serialize};
use server::node::Broker;

use super::consumers::between;
use super::groups::Group;

/// The maximum number of groups in a report. It keeps those with the most lag.
const GROUPS_MAX: usize = 1_000;

/// Partitions, by topic.
pub(crate) type Wanted = BTreeMap<String, BTreeSet<i32>>;

/// The start offsets and high watermarks of logs, by topic and partition.
pub(crate) type Extents = BTreeMap<String, BTreeMap<i32, (i64, i64)>>;

/// Returns the partitions in which the groups have offsets, by leader.
pub(crate) fn by_leader(image: &Image, groups: &[Group]) -> BTreeMap<NodeId, Wanted> {
    let mut wanted = BTreeMap::<NodeId, Wanted>::new();
    for at in groups.iter().flat_map(|group| &group.positions) {
        if let Some(leader) = image.partition(&at.topic, at.partition).and_then(|one| one.leader) {
            let topic = wanted.entry(leader).or_default().entry(at.topic.to_string());
            topic.or_default().insert(at.partition.get());
        }
    }
    wanted
}

/// Returns the extents of the wanted partitions that this broker leads. May block on a disk.
pub(crate) fn extents(broker: &Broker, wanted: Wanted) -> Extents {
    let topics = broker.registry().topics();
    let extent = |topic: &str, index: i32| {
        let hosted = topics.by_name(topic)?.partition(PartitionIndex(index))?;
        let led = broker.partitions().observe(hosted).filter(|held| held.leader().is_ok());
        let offsets = led?.offsets();
        Some((index, (offsets.start.get(), offsets.high_watermark.get())))
    };
    let of_topic = |(topic, indexes): (String, BTreeSet<i32>)| {
        let found = indexes.into_iter().filter_map(|index| extent(&topic, index)).collect();
        (topic, found)
    };
    wanted.into_iter().map(of_topic).collect()
}

/// Sets the lag of the groups from the answers of the leaders.
pub(crate) fn fill(groups: &mut [Group], answers: &[Extents]) {
    for at in groups.iter_mut().flat_map(|group| &mut group.positions) {
        let extent = answers.iter().find_map(|of| of.get(&*at.topic)?.get(&at.partition.get()));
        at.lag = extent.map(|&(start, end)| between(at.committed, (Offset(start), Offset(end))));
    }
}

/// The groups that one broker coordinates.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct LagReport {
    groups: Vec<GroupLag>,
}

/// A group with its lag.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct GroupLag {
    pub(crate) id: String,
    pub(crate) state: String,
    pub(crate) members: usize,
    /// The number of unread records, in the partitions whose extents are known.
    pub(crate) lag: i64,
    is_complete: bool,
}

impl LagReport {
    pub(crate) fn of(mut groups: Vec<Group>) -> Self {
        groups.sort_by_cached_key(|group| Reverse((group.lag(), group.members)));
        Self { groups: groups.iter().take(GROUPS_MAX).map(GroupLag::of).collect() }
    }
}

impl GroupLag {
    /// Returns whether `lag` includes all partitions of the group.
    pub(crate) const fn is_complete(&self) -> bool {
        self.is_complete
    }

    fn of(group: &Group) -> Self {
        Self {
            id: group.id.to_string(),
            state: group.state.to_owned(),
            members: group.members,
            lag: group.lag(),
            is_complete: group.is_complete(),
        }
    }
}

/// Combines the reports of all brokers. Returns the groups, starting with the largest lag.
pub(crate) fn combine(reports: &[LagReport]) -> Vec<GroupLag> {
    let mut groups: Vec<_> = reports.iter().flat_map(|report| &report.groups).cloned().collect();
    groups.sort_by(|a, b| b.lag.cmp(&a.lag).then(a.id.cmp(&b.id)));
    groups
}
