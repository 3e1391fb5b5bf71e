//! DescribeQuorum (key 55): returns the leader of the metadata quorum and the progress of its
//! members (KIP-595, KIP-836).

use std::sync::Arc;
use std::time::Duration;

use engine::metadata::Endpoint;
use platform::Clock;
use protocol::ids::{NodeId, TimestampMs};
use protocol::messages::describe_quorum_request::TopicData as AskedTopic;
use protocol::messages::describe_quorum_response::{
    Listener, Node, PartitionData, ReplicaState, TopicData,
};
use protocol::messages::{BrokerId, DescribeQuorumRequest, DescribeQuorumResponse};
use raft::{QuorumInfo, ReplicaInfo};

use crate::api::prelude::*;

/// The only topic that can be described. It has one partition.
const METADATA_TOPIC: &str = "__cluster_metadata";

impl Api for DescribeQuorumRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=2;
    const ON_CONTROLLERS: bool = true;

    shape!(error_code; also topics.partitions.error_code);
    needs!(Describe on Cluster);

    fn deduplicate(&mut self) {
        unique_partitions!(&mut self.topics, (topic_name).partitions(partition_index));
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<DescribeQuorumResponse> {
        let version = call.version();
        let broker = Arc::clone(call.broker);
        Stage::waiting(async move {
            let quorum = broker.node.controller.describe_quorum().await;
            let answer = |topic: AskedTopic| {
                let is_metadata = &**topic.topic_name == METADATA_TOPIC;
                let partitions =
                    topic.partitions.iter().map(|partition| match partition.partition_index {
                        0 if is_metadata => described(&quorum, broker.node.platform.clock, version),
                        unknown => PartitionData::default()
                            .with_partition_index(unknown)
                            .with_error_code(ErrorCode::UnknownTopicOrPartition.code())
                            .with_error_message(None),
                    });
                let partitions = partitions.collect();
                TopicData::default().with_topic_name(topic.topic_name).with_partitions(partitions)
            };
            let response = DescribeQuorumResponse::default()
                .with_topics(request.topics.into_iter().map(answer).collect())
                .with_error_message(None);
            if version >= 2 { response.with_nodes(nodes(&quorum)) } else { response }
        })
    }
}

fn described(quorum: &QuorumInfo, clock: Clock, version: i16) -> PartitionData {
    let states = |replicas: &[ReplicaInfo]| {
        let states = replicas.iter().map(|replica| {
            // The leader's log end offset is known only if the leader itself reported the quorum
            // state. The leader is always caught up, so use the current time for its timestamps.
            let is_reporting_leader =
                quorum.leader == Some(replica.id) && replica.log_end_offset.get() >= 0;
            let time = |ago: Option<Duration>| {
                if is_reporting_leader {
                    clock.wall()
                } else {
                    ago.map_or(TimestampMs::NONE, |ago| clock.wall_before(ago))
                }
            };
            state(replica, [replica.heard_ago(), replica.caught_up_ago()].map(time), version)
        });
        states.collect()
    };
    PartitionData::default()
        .with_error_message(None)
        .with_leader_id(BrokerId(quorum.leader.map_or(-1, NodeId::get)))
        .with_leader_epoch(quorum.epoch)
        .with_high_watermark(quorum.high_watermark.get())
        .with_current_voters(states(&quorum.voters))
        .with_observers(states(&quorum.observers))
}

fn state(
    replica: &ReplicaInfo,
    [last_fetch, caught_up]: [TimestampMs; 2],
    version: i16,
) -> ReplicaState {
    let state = ReplicaState::default()
        .with_replica_id(BrokerId(replica.id.get()))
        .with_log_end_offset(replica.log_end_offset.get());
    let state = match version {
        0 => return state,
        1 => state,
        _ => state.with_replica_directory_id(replica.directory_id.get()),
    };
    state.with_last_fetch_timestamp(last_fetch.get()).with_last_caught_up_timestamp(caught_up.get())
}

/// Returns the voters, with the endpoints at which other controllers reach them.
fn nodes(quorum: &QuorumInfo) -> Vec<Node> {
    let listener = |endpoint: &Endpoint| {
        Listener::default()
            .with_name(wire(&endpoint.listener))
            .with_host(wire(&endpoint.host))
            .with_port(endpoint.port)
    };
    let voter = |voter: &ReplicaInfo| {
        let listeners = voter.endpoints.iter().map(listener).collect();
        Node::default().with_node_id(BrokerId(voter.id.get())).with_listeners(listeners)
    };
    quorum.voters.iter().map(voter).collect()
}
