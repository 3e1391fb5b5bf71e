//! The consumer groups that this broker coordinates, with their members and offsets.

use std::sync::Arc;
use std::time::Duration;

use futures::future;
use protocol::consumer::Assignment;
use protocol::ids::{Offset, PartitionIndex, TopicName};
use tokio::time::timeout;

use crate::group::consumer::{ConsumerGroupState, TopicIdPartition};
use crate::group::{
    DescribeConsumers, DescribeGroup, DescribedConsumer, DescribedConsumerGroup, DescribedGroup,
    DescribedMember, FetchedPartition, GroupId, GroupState, InstanceId, ListGroups, MemberId,
    OffsetFetch, OffsetFetchReply,
};
use crate::node::Broker;
use crate::node::groups::in_turn;

/// The maximum time to wait for a coordinator. A coordinator responds only after its last write has been synced, and a hung disk
/// must not block the page that would report the problem.
pub(super) const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(1);

/// The current state of a group.
#[derive(Debug)]
pub(super) struct Group {
    pub(super) id: GroupId,
    /// Kafka's name of the state.
    pub(super) state: &'static str,
    /// The name of the assignor.
    pub(super) assignor: Arc<str>,
    pub(super) members: Vec<Member>,
    pub(super) positions: Vec<Position>,
}

impl Group {
    /// Returns the number of records that the group has yet to read, summed over the partitions whose lag is known.
    pub(super) fn lag(&self) -> i64 {
        self.positions.iter().filter_map(|position| position.lag).sum()
    }

    /// Returns the lag in one topic; `None` if the group has no offsets there.
    pub(super) fn lag_in(&self, topic: &TopicName) -> Option<i64> {
        let mut there =
            self.positions.iter().filter(|position| position.topic == *topic).peekable();
        there.peek()?;
        Some(there.filter_map(|position| position.lag).sum())
    }

    /// Returns the number of topics in which the group has offsets.
    pub(super) fn topics(&self) -> usize {
        self.positions.chunk_by(|a, b| a.topic == b.topic).count()
    }
}

/// A member of a classic or consumer group.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) id: MemberId,
    pub(super) instance_id: Option<InstanceId>,
    pub(super) client_id: Arc<str>,
    pub(super) client_host: Arc<str>,
    /// The assigned partitions; `None` if the assignment cannot be decoded.
    pub(super) reads: Option<Vec<String>>,
}

/// The committed offset of a group in a partition.
#[derive(Debug)]
pub(super) struct Position {
    pub(super) topic: TopicName,
    pub(super) partition: PartitionIndex,
    pub(super) committed: Offset,
    /// The high watermark of the partition; `None` if it is on another broker.
    pub(super) end: Option<Offset>,
    /// The number of records after the committed offset; `None` if the partition is on another broker.
    pub(super) lag: Option<i64>,
}

/// Returns all groups of this broker, sorted by name. Groups whose coordinator is loading or does not respond in time are left out.
pub(super) async fn survey(broker: &Arc<Broker>) -> Vec<Group> {
    let listed = broker.coordinators.groups.ask_all(&ListGroups::default()).into_iter();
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
pub(super) fn group(broker: &Broker, id: GroupId) -> impl Future<Output = Option<Group>> {
    let groups = &broker.coordinators.groups;
    let classic = groups.ask(DescribeGroup { group: id.clone() });
    let consumers = groups.ask(DescribeConsumers { group: id.clone() });
    let fetch =
        OffsetFetch { group: id.clone(), member: None, topics: None, require_stable: false };
    let replies =
        timeout(COORDINATOR_TIMEOUT, future::join3(classic, consumers, groups.ask(fetch)));
    async move {
        let (classic, consumers, fetched) = replies.await.ok()?;
        let positions = positions(broker, fetched);
        of_classic(&id, classic)
            .or_else(|| of_consumers(broker, &id, consumers))
            .map(|group| Group { positions, ..group })
    }
}

fn of_classic(id: &GroupId, group: DescribedGroup) -> Option<Group> {
    let member = |member: DescribedMember| {
        let reads = match member.assignment.is_empty() {
            true => Some(Vec::new()),
            false => Assignment::decode(&member.assignment)
                .ok()
                .map(|assignment| assignment.partitions.iter().map(ToString::to_string).collect()),
        };
        let DescribedMember { member_id: id, instance_id, client_id, client_host, .. } = member;
        Member { id, instance_id, client_id, client_host, reads }
    };
    (group.state != GroupState::Dead).then(|| Group {
        id: id.clone(),
        state: group.state.name(),
        assignor: group.protocol,
        members: group.members.into_iter().map(member).collect(),
        positions: Vec::new(),
    })
}

fn of_consumers(broker: &Broker, id: &GroupId, group: DescribedConsumerGroup) -> Option<Group> {
    let image = broker.image();
    let place = |(topic, partition): &TopicIdPartition| {
        Some(format!("{}-{partition}", image.topics().by_id(*topic)?.name))
    };
    let member = |member: DescribedConsumer| Member {
        id: member.id,
        instance_id: member.subscription.instance_id,
        client_id: member.subscription.client_id,
        client_host: member.subscription.client_host,
        reads: Some(member.current.assigned.keys().filter_map(place).collect()),
    };
    (group.state != ConsumerGroupState::Dead).then(|| Group {
        id: id.clone(),
        state: group.state.name(),
        assignor: group.assignor.into(),
        members: group.members.into_iter().map(member).collect(),
        positions: Vec::new(),
    })
}

fn positions(broker: &Broker, fetched: OffsetFetchReply) -> Vec<Position> {
    let mut positions = Vec::new();
    for topic in fetched.topics {
        let kept = topic.partitions.iter().filter(|kept| kept.offset >= Offset::ZERO);
        positions.extend(kept.map(|kept| position(broker, &topic.name, kept)));
    }
    positions.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    positions
}

fn position(broker: &Broker, topic: &TopicName, kept: &FetchedPartition) -> Position {
    let topics = broker.partitions.registry.topics();
    let hosted = topics.by_name(topic).and_then(|topic| topic.partition(kept.partition));
    let offsets = hosted.and_then(|hosted| Some(hosted.lock().ok()?.offsets()));
    // Do not count records that retention has deleted. A committed offset can also be past the end of the log.
    let lag =
        offsets.map(|log| (log.high_watermark.get() - kept.offset.max(log.start).get()).max(0));
    let end = offsets.map(|log| log.high_watermark);
    Position { topic: topic.clone(), partition: kept.partition, committed: kept.offset, end, lag }
}
