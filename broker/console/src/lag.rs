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

use super::backlog::{self, Tail};
use super::groups::Group;

/// The maximum number of groups in a report. It keeps those with the most lag.
const GROUPS_MAX: usize = 1_000;

/// Partitions, by topic.
pub(crate) type Wanted = BTreeMap<String, BTreeSet<i32>>;

/// Committed offsets, by topic and partition.
pub(crate) type Committed = BTreeMap<String, BTreeMap<i32, BTreeSet<i64>>>;

/// The records after each committed offset, by topic, partition and offset.
pub(crate) type Tails = BTreeMap<String, BTreeMap<i32, BTreeMap<i64, Tail>>>;

/// The start offsets and high watermarks of logs, by topic and partition.
pub(crate) type Extents = BTreeMap<String, BTreeMap<i32, (i64, i64)>>;

/// Returns the offsets of the groups, by leader.
pub(crate) fn by_leader(image: &Image, groups: &[Group]) -> BTreeMap<NodeId, Committed> {
    let mut wanted = BTreeMap::<NodeId, Committed>::new();
    for at in groups.iter().flat_map(|group| &group.positions) {
        if let Some(leader) = image.partition(&at.topic, at.partition).and_then(|one| one.leader) {
            let topic = wanted.entry(leader).or_default().entry(at.topic.to_string());
            topic.or_default().entry(at.partition.get()).or_default().insert(at.committed.get());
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

/// Describes the records after the committed offsets in the partitions that this broker leads. May block on a disk.
pub(crate) fn tails(broker: &Broker, committed: Committed) -> Tails {
    let of_topic = |(topic, partitions): (String, BTreeMap<i32, BTreeSet<i64>>)| {
        let of_partition = |(index, offsets): (i32, BTreeSet<i64>)| {
            let tail = |offset| {
                Some((
                    offset,
                    backlog::tail(broker, &topic, PartitionIndex(index), Offset(offset))?,
                ))
            };
            (index, offsets.into_iter().filter_map(tail).collect())
        };
        (topic.clone(), partitions.into_iter().map(of_partition).collect())
    };
    committed.into_iter().map(of_topic).collect()
}

/// Sets the lag of the groups from the answers of the leaders.
pub(crate) fn fill(groups: &mut [Group], answers: &[Extents], tails: &[Tails]) {
    for at in groups.iter_mut().flat_map(|group| &mut group.positions) {
        let extent = answers.iter().find_map(|of| of.get(&*at.topic)?.get(&at.partition.get()));
        at.tail = tails
            .iter()
            .find_map(|of| of.get(&*at.topic)?.get(&at.partition.get())?.get(&at.committed.get()))
            .copied();
        at.start = extent.map(|&(start, _)| Offset(start));
        at.lag = extent.map(|&(start, end)| {
            (client::health::unread(at.committed, (Offset(start), Offset(end))) - at.finished).max(0)
        });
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
    /// The name of its [`Pace`](protocol::extension::Pace); empty if it is unknown.
    pub(crate) pace: String,
    /// The age of its oldest unread record.
    pub(crate) age_ms: Option<i64>,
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
        let worst = protocol::extension::Backlog::worst(&group.backlogs);
        Self {
            pace: worst.as_ref().map_or("", |it| it.pace().name()).to_owned(),
            age_ms: worst.and_then(|it| it.age_ms),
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
