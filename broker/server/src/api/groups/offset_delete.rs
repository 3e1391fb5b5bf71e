//! OffsetDelete (key 47): deletes a group's committed offsets for topics that it no longer reads
//! (KIP-496).

use engine::group::{self, FetchTopic, OffsetDeleteReply};
use engine::metadata::{Image, TopicRef};
use protocol::ids::{PartitionIndex, TopicId};
use protocol::messages::offset_delete_response::{
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use protocol::messages::{OffsetDeleteRequest, OffsetDeleteResponse, TopicName};

use super::{call_coordinator, copied, find};
use crate::api::prelude::*;

impl Api for OffsetDeleteRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=0;

    shape!(topics(name).partitions(partition_index) => topics.partitions(partition_index); also error_code);
    needs!(Delete on Group(group_id); Read on each Topic in topics(name));

    fn refuse(self, rejection: &Rejection) -> Stage<OffsetDeleteResponse> {
        Stage::Ready(OffsetDeleteResponse::default().with_error_code(rejection.code.code()))
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<OffsetDeleteResponse> {
        let (delete, refused) = delete(&request, &call.broker.image());
        call_coordinator(&call, delete, move |reply| response(reply, refused))
    }
}

/// Returns the delete request for the coordinator, and error results for the partitions that do not
/// exist, so that a mistyped name is reported. A deleted topic is reported as unknown too, since
/// its offsets were deleted along with it.
fn delete(
    request: &OffsetDeleteRequest,
    image: &Image,
) -> (group::OffsetDelete, Vec<OffsetDeleteResponseTopic>) {
    let mut topics = Vec::new();
    let mut refused = Vec::new();
    for requested in &request.topics {
        let known = find(image, TopicRef::Name(&requested.name)).ok();
        let partitions =
            requested.partitions.iter().map(|partition| PartitionIndex(partition.partition_index));
        let (existing, missing): (Vec<_>, Vec<_>) = partitions
            .partition(|index| known.is_some_and(|topic| topic.partition(*index).is_some()));
        if !missing.is_empty() {
            let unknown = |index| (index, ErrorCode::UnknownTopicOrPartition);
            refused.push(topic_result(requested.name.clone(), missing.into_iter().map(unknown)));
        }
        topics.extend(known.filter(|_| !existing.is_empty()).map(|topic| FetchTopic {
            name: topic.name.clone(),
            id: TopicId::ZERO,
            partitions: existing,
        }));
    }
    (group::OffsetDelete { group: copied(&request.group_id), topics }, refused)
}

fn topic_result(
    name: TopicName,
    partitions: impl Iterator<Item = (PartitionIndex, ErrorCode)>,
) -> OffsetDeleteResponseTopic {
    let partitions = partitions.map(|(partition, error)| {
        OffsetDeleteResponsePartition::default()
            .with_partition_index(partition.get())
            .with_error_code(error.code())
    });
    OffsetDeleteResponseTopic::default().with_name(name).with_partitions(partitions.collect())
}

/// A top-level error replaces all partition results.
fn response(
    reply: OffsetDeleteReply,
    refused: Vec<OffsetDeleteResponseTopic>,
) -> OffsetDeleteResponse {
    if !reply.error.is_none() {
        return OffsetDeleteResponse::default().with_error_code(reply.error.code());
    }
    let mut topics = refused;
    let deleted = reply.topics.into_iter();
    topics
        .extend(deleted.map(|(name, partitions)| {
            topic_result(TopicName(wire(&name)), partitions.into_iter())
        }));
    OffsetDeleteResponse::default().with_topics(topics)
}

#[cfg(test)]
mod tests {
    use protocol::messages::offset_delete_request::{
        OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
    };

    use protocol::ApiKey;

    use super::super::versions::{image, in_every_version, logs};
    use super::*;

    /// Regression test: `kafka-consumer-groups.sh --delete-offsets` reported a mistyped name as
    /// deleted.
    #[test]
    fn unknown_topics_and_partitions_are_reported() {
        let topic = |name: &str, partition| {
            let partition = OffsetDeleteRequestPartition::default().with_partition_index(partition);
            OffsetDeleteRequestTopic::default()
                .with_name(TopicName(wire(name)))
                .with_partitions(vec![partition])
        };
        let topics = vec![topic("logs", 1), topic("logs", 5), topic("lgos", 0)];
        let (delete, refused) =
            delete(&OffsetDeleteRequest::default().with_topics(topics), &image());
        let wanted: Vec<_> = delete.topics.iter().map(|topic| &*topic.partitions).collect();
        assert_eq!(wanted, [[PartitionIndex(1)]]);
        let actual = refused.iter().map(|topic| (&**topic.name, topic.partitions[0].error_code));
        let unknown = ErrorCode::UnknownTopicOrPartition.code();
        assert_eq!(actual.collect::<Vec<_>>(), [("logs", unknown), ("lgos", unknown)]);
    }

    #[test]
    fn a_deletion_is_answered_in_every_version() {
        let reply = || OffsetDeleteReply {
            error: ErrorCode::None,
            topics: vec![(logs(), vec![(PartitionIndex(1), ErrorCode::GroupSubscribedToTopic)])],
        };
        in_every_version(
            ApiKey::OffsetDelete,
            |_| response(reply(), Vec::new()),
            |_, decoded| assert_eq!(decoded.topics[0].partitions.len(), 1),
        );
    }
}
