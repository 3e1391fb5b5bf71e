//! The topics in produce requests and in their responses.

use std::sync::Arc;

use engine::metadata::{Image, Topic, TopicRef};
use protocol::ErrorCode;
use protocol::ids::TopicId;
use protocol::messages::produce_request::TopicProduceData;
use protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};

use crate::api::convert::wire;

/// Finds a topic by its name or, since version 13, by its id.
pub(super) fn lookup<'a>(name: &str, id: TopicId, image: &'a Image) -> Option<&'a Arc<Topic>> {
    image.topics().get(&if name.is_empty() { TopicRef::Id(id) } else { TopicRef::Name(name) })
}

pub(super) fn find<'a>(data: &TopicProduceData, image: &'a Image) -> Option<&'a Arc<Topic>> {
    lookup(&data.name, TopicId(data.topic_id), image)
}

/// Adds the data of one partition to a request's topics.
pub(super) fn add(topics: &mut Vec<TopicProduceData>, one: TopicProduceData) {
    match topics.last_mut() {
        Some(last) if last.name == one.name && last.topic_id == one.topic_id => {
            last.partition_data.extend(one.partition_data);
        }
        _ => topics.push(one),
    }
}

/// Returns the results with one entry for each topic.
pub(super) fn merged(mut results: Vec<TopicProduceResponse>) -> Vec<TopicProduceResponse> {
    results.sort_by(|a, b| (a.name.as_str(), a.topic_id).cmp(&(b.name.as_str(), b.topic_id)));
    results.dedup_by(|next, kept| {
        let is_same = next.name == kept.name && next.topic_id == kept.topic_id;
        if is_same {
            kept.partition_responses.append(&mut next.partition_responses);
        }
        is_same
    });
    results
}

pub(super) fn failed(
    data: &TopicProduceData,
    code: ErrorCode,
    why: Option<&str>,
) -> TopicProduceResponse {
    let message = why.map(wire);
    let partitions = data.partition_data.iter().map(|partition| {
        PartitionProduceResponse::default()
            .with_index(partition.index)
            .with_error_code(code.code())
            .with_base_offset(-1)
            .with_log_append_time_ms(-1)
            .with_error_message(message.clone())
    });
    TopicProduceResponse::default()
        .with_name(wire(&data.name).into())
        .with_topic_id(data.topic_id)
        .with_partition_responses(partitions.collect())
}
