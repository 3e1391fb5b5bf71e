//! DescribeProducers (key 61): lists the idempotent producers that a partition tracks (KIP-664).

use engine::metadata::TopicRef;
use protocol::ids::PartitionIndex;
use protocol::messages::describe_producers_response::{
    PartitionResponse, ProducerState, TopicResponse,
};
use protocol::messages::{
    DescribeProducersRequest, DescribeProducersResponse, ProducerId as WireProducerId,
};

use crate::Broker;
use crate::api::prelude::*;

impl Api for DescribeProducersRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=0;

    shape!(unique topics(name).partition_indexes => topics.partitions(partition_index));
    needs!(Read on each Topic in topics(name));

    fn handle(call: Call<'_>, request: Self) -> Stage<DescribeProducersResponse> {
        let topics = request.topics.into_iter().map(|topic| {
            let partitions = topic.partition_indexes.iter().map(|index| {
                let response = PartitionResponse::default()
                    .with_partition_index(*index)
                    .with_error_message(None);
                match producers(call.broker, &topic.name, PartitionIndex(*index)) {
                    Ok(active) => response.with_active_producers(active),
                    Err(code) => response.with_error_code(code.code()),
                }
            });
            let partitions = partitions.collect();
            TopicResponse::default().with_name(topic.name).with_partitions(partitions)
        });
        Stage::Ready(DescribeProducersResponse::default().with_topics(topics.collect()))
    }
}

fn producers(
    broker: &Broker,
    topic: &str,
    index: PartitionIndex,
) -> Result<Vec<ProducerState>, ErrorCode> {
    let topics = broker.partitions.registry.topics();
    let partition = broker.partitions.find(&topics, TopicRef::Name(topic), index)?.lock()?;
    match partition.leader() {
        // Every replica tracks producers, so a follower can respond too.
        Err(code) if !partition.is_in_service() => return Err(code),
        _ => {}
    }
    let active = partition.log().producers().iter().map(|(id, state)| {
        ProducerState::default()
            .with_producer_id(WireProducerId(id.get()))
            .with_producer_epoch(i32::from(state.epoch.get()))
            .with_last_sequence(state.last_sequence().get())
            .with_last_timestamp(state.last_timestamp.get())
            .with_coordinator_epoch(state.coordinator_epoch)
            .with_current_txn_start_offset(state.open_since.map_or(-1, protocol::ids::Offset::get))
    });
    Ok(active.collect())
}
