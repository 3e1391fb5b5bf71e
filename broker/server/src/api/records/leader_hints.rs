//! Leader hints (KIP-951): if a request reaches a broker that is not the partition's leader, the
//! error response names the current leader, so that the client need not refresh its metadata.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::metadata::{Endpoint, Image};
use protocol::ErrorCode;
use protocol::ids::{NodeId, PartitionIndex, TopicId};
use protocol::messages::share::NodeEndpoint;
use protocol::messages::{
    BrokerId, FetchResponse, ProduceResponse, fetch_response, produce_response,
};
use uuid::Uuid;

use crate::Broker;
use crate::api::convert::wire;

/// The leaders found for one response, with their endpoints on the client's listener.
pub(super) struct LeaderHints {
    image: Arc<Image>,
    listener: Arc<str>,
    version: i16,
    endpoints: BTreeMap<NodeId, Endpoint>,
    me: NodeId,
    /// False if this broker's partitions may have new leaders that it does not know about.
    is_confirmed: bool,
}

impl LeaderHints {
    fn new(broker: &Broker, listener: &Arc<str>, version: i16) -> Self {
        Self {
            image: broker.image(),
            listener: Arc::clone(listener),
            version,
            endpoints: BTreeMap::new(),
            me: broker.node.id,
            is_confirmed: broker.node.peers.lease.current().is_confirmed(),
        }
    }

    /// Returns the leader and leader epoch of a partition that failed with this code, if the leader
    /// is known and reachable.
    fn leader_of(
        &mut self,
        code: i16,
        (name, id): (&str, TopicId),
        index: i32,
    ) -> Option<(BrokerId, i32)> {
        let is_elsewhere = [ErrorCode::NotLeaderOrFollower, ErrorCode::FencedLeaderEpoch]
            .into_iter()
            .any(|elsewhere| elsewhere.code() == code);
        if !is_elsewhere {
            return None;
        }
        let topic = match self.version {
            13.. => self.image.topics().by_id(id)?,
            _ => self.image.topic(name)?,
        };
        let partition = topic.partition(PartitionIndex(index))?;
        let leader = partition.leader.filter(|leader| self.is_confirmed || *leader != self.me)?;
        let endpoint = self.image.brokers().get(leader)?.endpoint(&self.listener)?;
        self.endpoints.insert(leader, endpoint.clone());
        Some((BrokerId(leader.get()), partition.leader_epoch.get()))
    }
}

/// Finds the leaders for a response to a member of a share group. `fill` passes the error, the
/// topic and the index of each partition to the function that it gets. Returns the endpoints of the
/// leaders.
pub(in crate::api) fn in_share(
    broker: &Broker,
    listener: &Arc<str>,
    fill: impl FnOnce(&mut dyn FnMut(i16, Uuid, i32) -> (i32, i32)),
) -> Vec<NodeEndpoint> {
    let mut hints = LeaderHints::new(broker, listener, i16::MAX);
    fill(&mut |code, topic, index| {
        hints
            .leader_of(code, ("", TopicId(topic)), index)
            .map_or((-1, -1), |(id, epoch)| (id.0, epoch))
    });
    let endpoint = |(id, at): (&NodeId, &Endpoint)| NodeEndpoint {
        node_id: id.get(),
        host: wire(&at.host),
        port: at.port.into(),
        rack: None,
    };
    hints.endpoints.iter().map(endpoint).collect()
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
            .flat_map(|topic| &topic.partition_responses)
            .any(|partition| partition.error_code != 0)
    {
        return;
    }
    let mut hints = LeaderHints::new(broker, listener, version);
    for result in &mut response.responses {
        let topic = (result.name.as_str(), TopicId(result.topic_id));
        for partition in &mut result.partition_responses {
            let known = hints.leader_of(partition.error_code, topic, partition.index);
            if let Some((leader, epoch)) = known {
                partition.current_leader = produce_response::LeaderIdAndEpoch::default()
                    .with_leader_id(leader)
                    .with_leader_epoch(epoch);
            }
        }
    }
    let endpoint = |(id, at): (&NodeId, &Endpoint)| {
        produce_response::NodeEndpoint::default()
            .with_node_id(BrokerId(id.get()))
            .with_host(wire(&at.host))
            .with_port(i32::from(at.port))
    };
    response.node_endpoints = hints.endpoints.iter().map(endpoint).collect();
}

/// Adds leader hints to a Fetch response: the leaders since version 12, and their endpoints
/// since 16.
pub(super) fn in_fetch(
    broker: &Broker,
    listener: &Arc<str>,
    version: i16,
    response: &mut FetchResponse,
) {
    if version < 12
        || !response
            .responses
            .iter()
            .flat_map(|topic| &topic.partitions)
            .any(|partition| partition.error_code != 0)
    {
        return;
    }
    let mut hints = LeaderHints::new(broker, listener, version);
    for result in &mut response.responses {
        let topic = (result.topic.as_str(), TopicId(result.topic_id));
        for partition in &mut result.partitions {
            let known = hints.leader_of(partition.error_code, topic, partition.partition_index);
            if let Some((leader, epoch)) = known {
                partition.current_leader = fetch_response::LeaderIdAndEpoch::default()
                    .with_leader_id(leader)
                    .with_leader_epoch(epoch);
            }
        }
    }
    if version >= 16 {
        let endpoint = |(id, at): (&NodeId, &Endpoint)| {
            fetch_response::NodeEndpoint::default()
                .with_node_id(BrokerId(id.get()))
                .with_host(wire(&at.host))
                .with_port(i32::from(at.port))
        };
        response.node_endpoints = hints.endpoints.iter().map(endpoint).collect();
    }
}
