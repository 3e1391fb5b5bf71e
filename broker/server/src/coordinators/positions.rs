//! The groups that this broker coordinates, with their offsets.

use std::collections::BTreeSet;
use std::time::Duration;

use engine::group::consumer::ConsumerGroupState;
use engine::group::share::ShareGroup;
use engine::group::{
    DescribedConsumerGroup, DescribedGroup, DescribedRoster, FetchedTopic, GroupId, GroupState,
    ListGroups, ListedGroup, SampledGroup,
};
use engine::metadata::Image;
use futures::future;
use protocol::consumer::Assignment;
use protocol::extension::{Backlog, FirstUnread, UnreadRecords};
use protocol::ids::{Offset, PartitionIndex, TopicName, TopicPartition};
use tokio::time::timeout;

use super::Coordinators;
use super::groups::await_sequentially;

/// The maximum time to wait for a coordinator. A coordinator responds only after its last write has
/// been synced, and a hung disk must not block the page that would report the problem.
pub const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(1);

/// The current state of a group.
#[derive(Debug)]
pub struct Group {
    /// Its id.
    pub id: GroupId,
    /// Kafka's name of the type.
    pub kind: &'static str,
    /// Kafka's name of the state.
    pub state: &'static str,
    /// The number of members.
    pub members: usize,
    /// The number of its recent dropouts.
    pub(super) dropouts: i32,
    /// Its positions, sorted by topic and partition.
    pub positions: Vec<Position>,
    /// False if a share coordinator has not responded.
    pub(super) has_all_positions: bool,
    /// The topics that the members of a stable consumer group own; otherwise empty.
    pub(super) assigned_topics: BTreeSet<TopicName>,
    /// The backlog in each topic whose leaders have all answered.
    pub backlogs: Vec<Backlog>,
}

impl Group {
    /// Returns whether it is a share group.
    pub fn is_share(&self) -> bool {
        self.kind == "share"
    }

    /// Returns the number of records that the group has yet to read, summed over the partitions
    /// whose lag is known.
    pub fn lag(&self) -> i64 {
        let uncommitted = self.backlogs.iter().map(|backlog| backlog.uncommitted_lag);
        self.positions.iter().filter_map(|position| position.lag).chain(uncommitted).sum()
    }

    /// Returns whether the lag is known in every partition.
    pub fn is_complete(&self) -> bool {
        self.has_all_positions && self.positions.iter().all(|position| position.lag.is_some())
    }
}

/// The committed offset of a group in a partition, or the start offset of a share group.
#[derive(Debug)]
pub struct Position {
    /// The topic.
    pub topic: TopicName,
    /// The partition's index.
    pub partition: PartitionIndex,
    /// The offset.
    pub committed: Offset,
    /// False if a member owns the partition, but the group has no offset in it. The offset is
    /// then 0.
    pub(super) is_committed: bool,
    /// The end of such a partition when the coordinator first saw its owner, who may have begun
    /// there.
    pub(super) first_end: Option<Offset>,
    /// The number of later records that a share group has finished.
    pub(super) finished: i64,
    /// The number of unfinished records after the committed offset; `None` unless the partition's
    /// leader has reported its start and end offsets.
    pub lag: Option<i64>,
    /// The time of the commit, in milliseconds since 1970.
    pub(super) committed_at: i64,
    /// The log start offset, if the leader has reported it.
    pub(super) start: Option<Offset>,
    pub(super) unread_range: Option<UnreadRecords>,
}

impl Position {
    /// Creates a position at a committed offset, without the facts that the partition's leader
    /// adds.
    pub(super) fn new(topic: TopicName, partition: PartitionIndex, committed: Offset) -> Self {
        Self {
            topic,
            partition,
            committed,
            is_committed: true,
            first_end: None,
            finished: 0,
            committed_at: 0,
            lag: None,
            start: None,
            unread_range: None,
        }
    }

    /// Returns the offset from which the group has to read the records, and to commit them.
    pub(super) fn next(&self) -> Offset {
        self.first_end.unwrap_or(self.committed)
    }

    /// Returns the first offset of the open transaction that holds back the next record.
    pub(super) fn blocker(&self) -> Option<i64> {
        let FirstUnread { offset, last_stable, .. } = self.unread_range?.first?;
        // A group that has committed beyond an open transaction does not wait for it.
        let is_held = if self.is_committed { offset == last_stable } else { offset >= last_stable };
        is_held.then_some(last_stable)
    }
}

/// Returns all groups of this broker, sorted by name. Groups whose coordinator is loading or does
/// not respond in time are left out.
pub(super) async fn list(coordinators: &Coordinators) -> Vec<ListedGroup> {
    let listed = coordinators.groups.call_all(&ListGroups::default()).into_iter();
    let listed = await_sequentially(listed.map(|reply| timeout(COORDINATOR_TIMEOUT, reply))).await;
    let groups = listed.into_iter().flatten().flat_map(|reply| reply.groups);
    let mut listed: Vec<_> = groups.collect();
    listed.sort_by(|a, b| a.group.cmp(&b.group));
    listed
}

/// Returns these groups with their positions, sorted by name, without those that are gone, or whose
/// coordinator does not respond in time.
pub(super) async fn describe(coordinators: &Coordinators, listed: Vec<ListedGroup>) -> Vec<Group> {
    let mut groups = Vec::with_capacity(listed.len());
    let mut shares = Vec::new();
    let ids = listed.into_iter().map(|listed| listed.group).collect();
    // All timeouts begin now, so that several hung coordinators cost only one of them.
    let replies = coordinators.groups.sample(ids).into_iter();
    let replies = Vec::from_iter(replies.map(|reply| timeout(COORDINATOR_TIMEOUT, reply)));
    for reply in replies {
        let Ok(Ok(all_sampled)) = reply.await else { continue };
        let image = coordinators.node.image();
        for sampled in all_sampled {
            let group = group(&image, &sampled);
            match sampled.roster {
                DescribedRoster::Share(share) => {
                    shares.push(with_starts(coordinators, group, share))
                }
                _ => groups.push(group),
            }
        }
    }
    groups.extend(future::join_all(shares).await);
    groups.sort_by_cached_key(|group| group.id.clone());
    groups
}

/// Returns a group with the positions of its committed offsets and its assigned partitions.
fn group(image: &Image, sampled: &SampledGroup) -> Group {
    let SampledGroup { listed, classic, consumers, roster, offsets } = sampled;
    let members = match roster {
        DescribedRoster::Share(group) => group.members.len(),
        DescribedRoster::Streams(group, _) => group.members.len(),
        DescribedRoster::Other => classic.members.len() + consumers.members.len(),
    };
    let assigned = assigned(image, classic, consumers);
    let is_stable =
        classic.state == GroupState::Stable || consumers.state == ConsumerGroupState::Stable;
    let assigned_topics =
        assigned.iter().filter(|_| is_stable).map(|partition| partition.topic.clone()).collect();
    let mut positions = positions(offsets);
    add_uncommitted(&mut positions, assigned);
    Group {
        id: listed.group.clone(),
        kind: listed.kind,
        state: listed.state,
        members,
        dropouts: 0,
        positions,
        has_all_positions: true,
        assigned_topics,
        backlogs: Vec::new(),
    }
}

/// Adds the start offsets of a share group. It has none in a partition from which no member has
/// fetched.
async fn with_starts(
    coordinators: &Coordinators,
    mut group: Group,
    share: Box<ShareGroup>,
) -> Group {
    let image = coordinators.node.image();
    let mut names = Vec::new();
    let mut keys = Vec::new();
    for (id, indexes) in share.partitions() {
        let Some(topic) = image.topics().by_id(id) else { continue };
        names.extend(indexes.iter().map(|index| (topic.name.clone(), PartitionIndex(*index))));
        keys.extend(indexes.iter().map(|index| (id, *index)));
    }
    let states = coordinators.share_progress(&group.id, &keys, COORDINATOR_TIMEOUT).await;
    group.has_all_positions = states.is_some();
    let started =
        names.into_iter().zip(states.unwrap_or_default()).filter(|(_, state)| state.start >= 0);
    group.positions.extend(started.map(|((topic, partition), state)| Position {
        finished: state.finished.max(0).into(),
        ..Position::new(topic, partition, Offset(state.start))
    }));
    group.positions.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    group
}

fn positions(offsets: &[FetchedTopic]) -> Vec<Position> {
    let mut positions =
        Vec::with_capacity(offsets.iter().map(|topic| topic.partitions.len()).sum());
    for topic in offsets {
        let kept = topic.partitions.iter().filter(|kept| kept.offset >= Offset::ZERO);
        positions.extend(kept.map(|kept| Position {
            committed_at: kept.committed.map_or(0, |at| at.get()),
            ..Position::new(topic.name.clone(), kept.partition, kept.offset)
        }));
    }
    positions
}

/// Returns the existing partitions that the members of a consumer group own, in either protocol.
fn assigned(
    image: &Image,
    classic: &DescribedGroup,
    consumers: &DescribedConsumerGroup,
) -> BTreeSet<TopicPartition> {
    let members = classic.members.iter().filter(|_| &*classic.protocol_type == "consumer");
    let of_classic = members
        .filter_map(|member| Assignment::decode(&member.assignment).ok())
        .flat_map(|assignment| assignment.partitions);
    let owned = consumers.members.iter().flat_map(|member| member.current.assigned.keys());
    let of_consumers = owned.filter_map(|&(id, partition)| {
        Some(TopicPartition { topic: image.topics().by_id(id)?.name.clone(), partition })
    });
    let exists = |topic_partition: &TopicPartition| {
        image.partition(&topic_partition.topic, topic_partition.partition).is_some()
    };
    of_classic.filter(exists).chain(of_consumers).collect()
}

/// Adds the assigned partitions without an offset to sorted positions.
fn add_uncommitted(positions: &mut Vec<Position>, mut assigned: BTreeSet<TopicPartition>) {
    if assigned.is_empty() {
        return;
    }
    for at in &*positions {
        assigned.remove(&TopicPartition { topic: at.topic.clone(), partition: at.partition });
    }
    positions.extend(assigned.into_iter().map(|topic_partition| Position {
        is_committed: false,
        ..Position::new(topic_partition.topic, topic_partition.partition, Offset::ZERO)
    }));
    positions.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
}
