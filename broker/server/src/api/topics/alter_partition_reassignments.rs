//! AlterPartitionReassignments (key 45): starts or cancels partition reassignments (KIP-455).

use std::sync::Arc;

use engine::controller::{AlterReassignments, Reassign};
use protocol::ids::{NodeId, PartitionIndex};
use protocol::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use protocol::messages::{AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse};

use crate::api::call::CHANGES_MAX;
use crate::api::prelude::*;

impl Api for AlterPartitionReassignmentsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const ON_CONTROLLERS: bool = true;
    const ITEMS_MAX: usize = CHANGES_MAX;

    shape!(error_code, error_message; also responses.partitions.error_code);
    needs!(Alter on Cluster);

    fn handle(call: Call<'_>, request: Self) -> Stage<AlterPartitionReassignmentsResponse> {
        let broker = Arc::clone(call.broker);
        let partitions = request.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|partition| Reassign {
                topic: topic.name.to_string(),
                partition: PartitionIndex(partition.partition_index),
                replicas: partition
                    .replicas
                    .as_ref()
                    .map(|ids| ids.iter().map(|id| NodeId(id.0)).collect()),
            })
        });
        let may_change_factor = request.allow_replication_factor_change;
        let alter = AlterReassignments { partitions: partitions.collect(), may_change_factor };
        Stage::running(async move {
            let response = AlterPartitionReassignmentsResponse::default()
                .with_allow_replication_factor_change(may_change_factor)
                .with_error_message(None);
            let outcomes = match broker.node.controller.submit(alter).await {
                Ok(outcomes) => outcomes,
                Err(error) => return with_outcome!(response, Err(error.into())),
            };
            let mut outcomes = outcomes.into_iter();
            let topics = request.topics.into_iter().map(|topic| {
                let answer = |(index, outcome)| {
                    with_outcome!(
                        ReassignablePartitionResponse::default().with_partition_index(index),
                        outcome
                    )
                };
                let indexes = topic.partitions.iter().map(|partition| partition.partition_index);
                let partitions = indexes.zip(outcomes.by_ref()).map(answer).collect();
                ReassignableTopicResponse::default()
                    .with_name(topic.name)
                    .with_partitions(partitions)
            });
            response.with_responses(topics.collect())
        })
    }
}
