//! The consumer groups that this broker coordinates, with their offsets.

use std::sync::Arc;
use std::time::Duration;

use engine::group::consumer::ConsumerGroupState;
use engine::group::{
    DescribeConsumers, DescribeGroup, GroupId, GroupState, ListGroups, OffsetFetch,
    OffsetFetchReply,
};
use futures::future;
use protocol::extension::Backlog;
use protocol::ids::{Offset, PartitionIndex, TopicName};
use server::node::Broker;
use server::node::coordinators::groups::in_turn;
use tokio::time::timeout;

use super::backlog::Tail;

/// The maximum time to wait for a coordinator. A coordinator responds only after its last write has been synced, and a hung disk
/// must not block the page that would report the problem.
pub(crate) const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(1);

/// The current state of a group.
#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) id: GroupId,
    /// Kafka's name of the state.
    pub(crate) state: &'static str,
    /// The number of members.
    pub(crate) members: usize,
    pub(crate) positions: Vec<Position>,
    /// The backlog in each topic whose leaders have all answered.
    pub(crate) backlogs: Vec<Backlog>,
}

impl Group {
    /// Returns the number of records that the group has yet to read, summed over the partitions whose lag is known.
    pub(crate) fn lag(&self) -> i64 {
        self.positions.iter().filter_map(|position| position.lag).sum()
    }

    /// Returns whether the lag is known in every partition.
    pub(crate) fn is_complete(&self) -> bool {
        self.positions.iter().all(|position| position.lag.is_some())
    }
}

/// The committed offset of a group in a partition.
#[derive(Debug)]
pub(crate) struct Position {
    pub(crate) topic: TopicName,
    pub(crate) partition: PartitionIndex,
    pub(crate) committed: Offset,
    /// The number of records after the committed offset; `None` unless the partition's leader has reported its extent.
    pub(crate) lag: Option<i64>,
    /// The time of the commit, in milliseconds since 1970.
    pub(crate) committed_at: i64,
    /// The log start offset, if the leader has reported it.
    pub(crate) start: Option<Offset>,
    pub(crate) tail: Option<Tail>,
}

/// Returns all groups of this broker, sorted by name. Groups whose coordinator is loading or does not respond in time are left out.
pub(crate) async fn snapshot(broker: &Arc<Broker>) -> Vec<Group> {
    let listed = broker.groups().call_all(&ListGroups::default()).into_iter();
    let listed = in_turn(listed.map(|reply| timeout(COORDINATOR_TIMEOUT, reply))).await;
    let groups = listed.into_iter().flatten().flat_map(|reply| reply.groups);
    let mut ids: Vec<_> = groups.map(|group| group.group).collect();
    ids.sort();
    // Send all requests before waiting for a reply, so that they all wait for the same sync.
    let groups: Vec<_> = ids.into_iter().map(|id| group(broker, id)).collect();
    let groups = in_turn(groups).await;
    groups.into_iter().flatten().collect()
}

/// Returns a group; `None` if it does not exist, or if its coordinator is gone or does not respond in time.
fn group(broker: &Broker, id: GroupId) -> impl Future<Output = Option<Group>> {
    let groups = broker.groups();
    let classic = groups.call(DescribeGroup { group: id.clone() });
    let consumers = groups.call(DescribeConsumers { group: id.clone() });
    let fetch =
        OffsetFetch { group: id.clone(), member: None, topics: None, require_stable: false };
    let replies =
        timeout(COORDINATOR_TIMEOUT, future::join3(classic, consumers, groups.call(fetch)));
    async move {
        let (classic, consumers, fetched) = replies.await.ok()?;
        let (state, members) = match (classic.state, consumers.state) {
            (GroupState::Dead, ConsumerGroupState::Dead) => return None,
            (GroupState::Dead, state) => (state.name(), consumers.members.len()),
            (state, _) => (state.name(), classic.members.len()),
        };
        Some(Group { id, state, members, positions: positions(fetched), backlogs: Vec::new() })
    }
}

fn positions(fetched: OffsetFetchReply) -> Vec<Position> {
    let mut positions = Vec::new();
    for topic in fetched.topics {
        let kept = topic.partitions.iter().filter(|kept| kept.offset >= Offset::ZERO);
        positions.extend(kept.map(|kept| Position {
            topic: topic.name.clone(),
            partition: kept.partition,
            committed: kept.offset,
            committed_at: kept.committed.map_or(0, |at| at.get()),
            lag: None,
            start: None,
            tail: None,
        }));
    }
    positions.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    positions
}
