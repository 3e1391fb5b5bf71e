//! DescribeShareGroupOffsets (key 90): returns the first unfinished record of each partition of a
//! share group, and its lag (KIP-1226).
//!
//! The lag is the number of offsets from that record to the end of the log, without those that are
//! finished.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::group::DescribeRoster;
use engine::group::share::Partitions;
use engine::machine::ApiError;
use engine::metadata::Image;
use engine::share::{Reply, Request};
use futures::future::join_all;
use protocol::ids::{NodeId, PartitionIndex, TopicId};
use protocol::messages::ListOffsetsRequest;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::share::*;
use tokio::time::timeout;

use super::describe::share_group;
use super::{ADMIN_WAIT, call_states};
use crate::Broker;
use crate::access::permissions::Permissions;
use crate::api::call::DESCRIPTIONS_MAX;
use crate::api::forward::code_and_message;
use crate::api::prelude::*;

const LIST_OFFSETS_VERSION: i16 = 6;
/// The timestamp that asks for the end of a log.
const LATEST: i64 = -1;
/// The maximum time to wait for a leader. The lag of its partitions is then unknown.
const LEADER_WAIT: Duration = Duration::from_secs(3);

impl Api for DescribeShareGroupOffsetsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const ITEMS_MAX: usize = DESCRIPTIONS_MAX;
    const FEATURE: Option<Feature> = SHARE_GROUPS;
    const NEEDS: &str = "Describe on each Group; Describe on each Topic";

    shape!(unique groups(group_id) => groups, error_message; also groups.topics.partitions.error_code);

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        authorization.each(
            self,
            |request| &mut request.groups,
            |permissions, group| {
                permissions.require(Operation::Describe, ResourceType::Group, &group.group_id)
            },
        );
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<DescribeShareGroupOffsetsResponse> {
        let broker = Arc::clone(call.broker);
        let permissions = call.permissions;
        Stage::running(async move {
            let mut groups = Vec::new();
            for WantedGroup { group_id, topics } in request.groups {
                let topics = Box::pin(offsets(&broker, &permissions, &group_id, topics)).await;
                let (error_code, error_message) =
                    code_and_message(topics.as_ref().map(drop).map_err(Clone::clone));
                groups.push(GroupOffsets {
                    group_id,
                    topics: topics.unwrap_or_default(),
                    error_code,
                    error_message,
                });
            }
            DescribeShareGroupOffsetsResponse { throttle_time_ms: 0, groups }
        })
    }
}

async fn offsets(
    broker: &Broker,
    permissions: &Permissions,
    id: &str,
    wanted: Option<Vec<WantedTopic>>,
) -> Result<Vec<TopicOffsets>, ApiError> {
    let described = broker.coordinators.groups.call(DescribeRoster { group: id.into() }).await;
    let known = match share_group(id, described) {
        // As in Kafka, a group that does not exist just has no offsets.
        Err(error) if error.code == ErrorCode::GroupIdNotFound => BTreeMap::new(),
        group => group?.partitions(),
    };
    let image = broker.image();
    let visible = known.iter().filter_map(|(id, indexes)| {
        let name = &image.topics().by_id(*id)?.name;
        let topic =
            WantedTopic { topic_name: wire(name), partitions: indexes.iter().copied().collect() };
        permissions.may_see(Operation::Describe, ResourceType::Topic, name).then_some(topic)
    });
    let without_state = |WantedTopic { topic_name, partitions }| {
        let denial =
            permissions.require(Operation::Describe, ResourceType::Topic, &topic_name).err();
        let topic_id = image
            .topic(&topic_name)
            .filter(|_| denial.is_none())
            .map_or(TopicId::ZERO, |topic| topic.id)
            .0;
        let error_code = denial.map_or(0, |denial| denial.code().code());
        let partitions = partitions.into_iter().map(|partition_index| PartitionOffset {
            partition_index,
            error_code,
            ..Default::default()
        });
        TopicOffsets { topic_name, topic_id, partitions: partitions.collect() }
    };
    let mut topics: Vec<_> =
        wanted.unwrap_or_else(|| visible.collect()).into_iter().map(without_state).collect();
    fill_in(broker, &image, (id, &known), &mut topics).await;
    Ok(topics)
}

/// Fills in the partitions in which the group has a state.
async fn fill_in(
    broker: &Broker,
    image: &Image,
    (id, known): (&str, &Partitions),
    topics: &mut [TopicOffsets],
) {
    let mut results: Vec<_> = topics
        .iter_mut()
        .flat_map(|topic| {
            topic.partitions.iter_mut().map(|result| (TopicId(topic.topic_id), result))
        })
        .collect();
    results.retain(|(topic, result)| {
        known.get(topic).is_some_and(|indexes| indexes.contains(&result.partition_index))
    });
    let partition_keys: Vec<_> =
        results.iter().map(|(topic, result)| (*topic, result.partition_index)).collect();
    let requests =
        partition_keys.iter().map(|&(topic, index)| (topic, index, Request::Summarize)).collect();
    let replies = call_states(&broker.coordinators, id, requests, ADMIN_WAIT).await;
    let ends = log_ends(broker, image, &partition_keys).await;
    for ((topic, result), reply) in results.into_iter().zip(replies) {
        match reply {
            Ok(Reply::State(state)) if state.start >= 0 => {
                let end = ends.get(&(topic, result.partition_index));
                result.lag = end.map_or(-1, |end| {
                    (end - state.start - i64::from(state.finished.max(0))).max(0)
                });
                (result.start_offset, result.leader_epoch) = (state.start, state.leader_epoch);
            }
            Ok(_) => {}
            Err(code) => result.error_code = code.code(),
        }
    }
}

/// Asks the leaders for the high watermarks.
async fn log_ends(
    broker: &Broker,
    image: &Image,
    partition_keys: &[(TopicId, i32)],
) -> BTreeMap<(TopicId, i32), i64> {
    let mut leaders = BTreeMap::<NodeId, BTreeMap<&str, Vec<_>>>::new();
    for (topic, index) in
        partition_keys.iter().filter_map(|(id, index)| Some((image.topics().by_id(*id)?, *index)))
    {
        let Some(leader) =
            topic.partition(PartitionIndex(index)).and_then(|partition| partition.leader)
        else {
            continue;
        };
        let wanted =
            ListOffsetsPartition::default().with_partition_index(index).with_timestamp(LATEST);
        leaders.entry(leader).or_default().entry(&topic.name).or_default().push(wanted);
    }
    let requests = leaders.into_iter().map(|(leader, topics)| {
        let topics = topics.into_iter().map(|(name, wanted)| {
            ListOffsetsTopic::default().with_name(wire(name).into()).with_partitions(wanted)
        });
        (
            leader,
            ListOffsetsRequest::default()
                .with_replica_id((-1).into())
                .with_topics(topics.collect()),
        )
    });
    let requests: Vec<_> = requests.collect();
    let calls: Vec<_> = requests
        .iter()
        .map(|(leader, request)| {
            timeout(LEADER_WAIT, broker.node.peers.call(*leader, request, LIST_OFFSETS_VERSION))
        })
        .collect();
    let mut ends = BTreeMap::new();
    for topic in
        join_all(calls).await.into_iter().flatten().flatten().flat_map(|response| response.topics)
    {
        let Some(id) = image.topic(&topic.name).map(|known| known.id) else { continue };
        ends.extend(
            topic
                .partitions
                .iter()
                .filter(|partition| partition.error_code == 0)
                .map(|result| ((id, result.partition_index), result.offset)),
        );
    }
    ends
}
