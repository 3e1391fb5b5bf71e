//! Leader hints: an error from the wrong broker names the current leader, so that the client need not refresh its metadata (KIP-951).

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::ids::{NodeId, PartitionIndex, TopicId};
use protocol::messages::{
    BrokerId, FetchResponse, ProduceResponse, fetch_response, produce_response,
};
use protocol::{ErrorCode, StrBytes};

use crate::metadata::{Endpoint, Image, Partition, Topic};
use crate::node::Broker;

/// The leaders found for one response, with their endpoints on the client's listener.
pub(super) struct LeaderHints {
    image: Arc<Image>,
    listener: Arc<str>,
    named: BTreeMap<NodeId, Endpoint>,
    /// This broker, if it is cut off: its partitions have other leaders now, which it does not know.
    replaced: Option<NodeId>,
}

impl LeaderHints {
    fn new(broker: &Broker, listener: &Arc<str>) -> Self {
        Self {
            image: broker.image(),
            listener: Arc::clone(listener),
            named: BTreeMap::new(),
            replaced: broker.peers.is_cut_off().then_some(broker.node_id),
        }
    }

    /// Returns the leader of a partition that was refused with this code, if it is known and can be reached.
    fn leader_of(
        &mut self,
        code: i16,
        topic: impl FnOnce(&Image) -> Option<Arc<Topic>>,
        index: i32,
    ) -> Option<(NodeId, Arc<Partition>)> {
        let is_elsewhere = [ErrorCode::NotLeaderOrFollower, ErrorCode::FencedLeaderEpoch]
            .into_iter()
            .any(|elsewhere| elsewhere.code() == code);
        if !is_elsewhere {
            return None;
        }
        let partition = Arc::clone(topic(&self.image)?.partition(PartitionIndex(index))?);
        let leader = partition.leader.filter(|leader| Some(*leader) != self.replaced)?;
        let endpoint = self.image.brokers().get(leader)?.endpoint(&self.listener)?;
        self.named.insert(leader, endpoint.clone());
        Some((leader, partition))
    }
}

/// Adds leader hints to a Produce response, since version 10.
pub(super) fn in_produce(
    broker: &Broker,
    listener: &Arc<str>,
    version: i16,
    response: &mut ProduceResponse,
) {
    if version < 10
        || !response
            .responses
            .iter()
            .flat_map(|one| &one.partition_responses)
            .any(|one| one.error_code != 0)
    {
        return;
    }
    let mut hints = LeaderHints::new(broker, listener);
    for answered in &mut response.responses {
        let (name, id) = (answered.name.clone(), TopicId(answered.topic_id));
        for partition in &mut answered.partition_responses {
            let topic = |image: &Image| match version {
                13.. => image.topics().by_id(id).cloned(),
                _ => image.topic(&name).cloned(),
            };
            let known = hints.leader_of(partition.error_code, topic, partition.index);
            if let Some((leader, known)) = known {
                partition.current_leader = produce_response::LeaderIdAndEpoch::default()
                    .with_leader_id(BrokerId(leader.get()))
                    .with_leader_epoch(known.leader_epoch.get());
            }
        }
    }
    let endpoint = |(id, at): (&NodeId, &Endpoint)| {
        produce_response::NodeEndpoint::default()
            .with_node_id(BrokerId(id.get()))
            .with_host(StrBytes::from_string(at.host.to_string()))
            .with_port(i32::from(at.port))
    };
    response.node_endpoints = hints.named.iter().map(endpoint).collect();
}

/// Adds leader hints to a Fetch response: the leaders since version 12, and their endpoints since 16.
pub(super) fn in_fetch(
    broker: &Broker,
    listener: &Arc<str>,
    version: i16,
    response: &mut FetchResponse,
) {
    if version < 12
        || !response.responses.iter().flat_map(|one| &one.partitions).any(|one| one.error_code != 0)
    {
        return;
    }
    let mut hints = LeaderHints::new(broker, listener);
    for answered in &mut response.responses {
        let (name, id) = (answered.topic.clone(), TopicId(answered.topic_id));
        for partition in &mut answered.partitions {
            let topic = |image: &Image| match version {
                13.. => image.topics().by_id(id).cloned(),
                _ => image.topic(&name).cloned(),
            };
            let known = hints.leader_of(partition.error_code, topic, partition.partition_index);
            if let Some((leader, known)) = known {
                partition.current_leader = fetch_response::LeaderIdAndEpoch::default()
                    .with_leader_id(BrokerId(leader.get()))
                    .with_leader_epoch(known.leader_epoch.get());
            }
        }
    }
    if version >= 16 {
        let endpoint = |(id, at): (&NodeId, &Endpoint)| {
            fetch_response::NodeEndpoint::default()
                .with_node_id(BrokerId(id.get()))
                .with_host(StrBytes::from_string(at.host.to_string()))
                .with_port(i32::from(at.port))
        };
        response.node_endpoints = hints.named.iter().map(endpoint).collect();
    }
}
