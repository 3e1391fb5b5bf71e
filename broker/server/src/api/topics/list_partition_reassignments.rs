//! ListPartitionReassignments (key 46): lists the partitions that are being reassigned (KIP-455).

use std::collections::BTreeSet;

use engine::metadata::{Anomaly, Topic};
use protocol::ids::PartitionIndex;
use protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsTopics;
use protocol::messages::list_partition_reassignments_response::{
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use protocol::messages::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, TopicName,
};

use super::metadata::node_ids;
use crate::api::prelude::*;

impl Api for ListPartitionReassignmentsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const ON_CONTROLLERS: bool = true;

    shape!(error_code, error_message);
    needs!(Describe on Cluster);

    fn deduplicate(&mut self) {
        if let Some(topics) = &mut self.topics {
            unique_partitions!(topics, (name).partition_indexes);
        }
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<ListPartitionReassignmentsResponse> {
        let image = call.broker.image();
        let topics: Vec<OngoingTopicReassignment> = match request.topics {
            None => {
                let moving = Vec::from_iter(image.topics().with_anomaly(Anomaly::Reassigning));
                let by_topic = moving.chunk_by(|one, next| one.0.id == next.0.id);
                by_topic.map(|all| ongoing(all[0].0, all.iter().map(|entry| entry.1))).collect()
            }
            Some(requested) => {
                let known = |one: &ListPartitionReassignmentsTopics| {
                    let topic = image.topic(&one.name)?;
                    let asked: BTreeSet<i32> = one.partition_indexes.iter().copied().collect();
                    Some(ongoing(topic, asked.into_iter().map(PartitionIndex)))
                };
                requested.iter().filter_map(known).collect()
            }
        };
        let topics = topics.into_iter().filter(|topic| !topic.partitions.is_empty());
        Stage::Ready(
            ListPartitionReassignmentsResponse::default()
                .with_error_message(None)
                .with_topics(topics.collect()),
        )
    }
}

fn ongoing(topic: &Topic, asked: impl Iterator<Item = PartitionIndex>) -> OngoingTopicReassignment {
    let known = asked.filter_map(|index| Some((index, topic.partition(index)?)));
    let moving = known.filter(|(_, partition)| !partition.reassignment.is_none());
    let partitions = moving.map(|(index, partition)| {
        OngoingPartitionReassignment::default()
            .with_partition_index(index.get())
            .with_replicas(node_ids(&partition.replicas))
            .with_adding_replicas(node_ids(&partition.reassignment.adding))
            .with_removing_replicas(node_ids(&partition.reassignment.removing))
    });
    OngoingTopicReassignment::default()
        .with_name(TopicName(wire(&topic.name)))
        .with_partitions(partitions.collect())
}
