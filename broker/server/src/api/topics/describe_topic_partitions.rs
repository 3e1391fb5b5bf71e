//! DescribeTopicPartitions (key 75): describes topics and their partitions, one page at a time
//! (KIP-966).

use std::collections::BTreeSet;

use engine::metadata::{Image, Topic};
use protocol::ids::NodeId;
use protocol::messages::describe_topic_partitions_request::DescribeTopicPartitionsRequest;
use protocol::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use protocol::messages::{self, BrokerId, DescribeTopicPartitionsResponse};

use super::metadata::{describe_partition, missing_topic_error, node_ids, offline};
use crate::api::operations;
use crate::api::prelude::*;

impl Api for DescribeTopicPartitionsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const NEEDS: &str = "Describe on each Topic";

    shape!(topics(name) => topics; also topics.partitions.error_code);

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        let lists_all = self.topics.is_empty();
        authorization.each(
            self,
            |request| &mut request.topics,
            |permissions, topic| {
                permissions.require(Operation::Describe, ResourceType::Topic, &topic.name)
            },
        );
        // The handler would interpret an empty list as all topics.
        let are_all_denied = !lists_all && self.topics.is_empty();
        authorization.redact(move |permissions, response| {
            if are_all_denied {
                (response.topics, response.next_cursor) = (Vec::new(), None);
            }
            for topic in &mut response.topics {
                let name = topic.name.as_ref().map_or("", |name| name.as_str());
                permissions.mask_operations(
                    &mut topic.topic_authorized_operations,
                    ResourceType::Topic,
                    name,
                );
            }
        });
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<DescribeTopicPartitionsResponse> {
        let image = call.broker.image();
        let may_see =
            |name: &str| call.permissions.may_see(Operation::Describe, ResourceType::Topic, name);
        let most = call.broker.config().network.max_request_partition_size_limit;
        let limit = request.response_partition_limit.clamp(1, most);
        let limit = usize::try_from(limit).expect("at least 1");
        let cursor = request.cursor.map(|cursor| {
            let first = usize::try_from(cursor.partition_index).unwrap_or(0);
            (cursor.topic_name.0.to_string(), first)
        });
        let from = cursor.as_ref().map_or("", |(from, _)| from.as_str());
        if request.topics.is_empty() {
            let all = image.topics().iter_from(from).map(|topic| topic.name.as_str());
            let visible = all.filter(|name| may_see(name));
            return Stage::Ready(page(&image, visible, cursor.as_ref(), limit));
        }
        let named = BTreeSet::from_iter(request.topics.iter().map(|topic| topic.name.0.as_str()));
        let names = named.into_iter().filter(|name| *name >= from);
        Stage::Ready(page(&image, names, cursor.as_ref(), limit))
    }
}

fn page<'a>(
    image: &Image,
    names: impl Iterator<Item = &'a str>,
    cursor: Option<&(String, usize)>,
    limit: usize,
) -> DescribeTopicPartitionsResponse {
    let mut left = limit;
    let mut topics = Vec::new();
    let mut next = None;
    for name in names {
        let first = cursor.filter(|(from, _)| from.as_str() == name).map_or(0, |(_, first)| *first);
        let Some(known) = image.topic(name) else {
            topics.push(unknown(name));
            continue;
        };
        if left == 0 {
            next = Some(at(name, first));
            break;
        }
        let last = known.partitions.len().min(first.saturating_add(left));
        topics.push(topic(image, known, first, last));
        left -= last.saturating_sub(first);
        if last < known.partitions.len() {
            next = Some(at(name, last));
            break;
        }
    }
    DescribeTopicPartitionsResponse::default().with_topics(topics).with_next_cursor(next)
}

fn at(name: &str, partition: usize) -> Cursor {
    Cursor::default()
        .with_topic_name(messages::TopicName(wire(name)))
        .with_partition_index(i32::try_from(partition).expect("partition indexes fit in 32 bits"))
}

fn unknown(name: &str) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic::default()
        .with_error_code(missing_topic_error(name).code())
        .with_name(Some(messages::TopicName(wire(name))))
        .with_topic_authorized_operations(operations::TOPIC.bits())
}

fn topic(
    image: &Image,
    topic: &Topic,
    first: usize,
    last: usize,
) -> DescribeTopicPartitionsResponseTopic {
    let partitions = topic.numbered().skip(first).take(last.saturating_sub(first));
    let partitions = partitions.map(|(index, known)| {
        describe_partition!(DescribeTopicPartitionsResponsePartition, image, index, known)
            .with_eligible_leader_replicas(Some(node_ids(&known.eligible)))
            .with_last_known_elr(Some(Vec::new()))
    });
    DescribeTopicPartitionsResponseTopic::default()
        .with_name(Some(messages::TopicName(wire(&topic.name))))
        .with_topic_id(topic.id.0)
        .with_is_internal(topic.name.is_internal())
        .with_partitions(partitions.collect())
        .with_topic_authorized_operations(operations::TOPIC.bits())
}
