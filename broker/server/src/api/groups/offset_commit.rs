//! OffsetCommit (key 8): commits a group's offsets. Since version 10 a request names topics by id
//! (KIP-848).

use std::sync::Arc;
use std::time::Duration;

use engine::group::{
    self, CommitPartition, CommitTopic, CommittedTopic, Generation, OffsetCommitReply,
};
use engine::metadata::{Image, Topic, TopicRef};
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use protocol::messages::{OffsetCommitRequest, OffsetCommitResponse, TopicName};

use super::{call_coordinator, copied, find, forward};
use crate::api::prelude::*;

impl Api for OffsetCommitRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=10;
    const NEEDS: &str = "Read on Group; Read on each Topic";

    shape!(topics(name, topic_id).partitions(partition_index) => topics.partitions(partition_index));

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        authorization.permissions.require(Operation::Read, ResourceType::Group, &self.group_id)?;
        authorization.each(
            self,
            |request| &mut request.topics,
            |permissions, topic| {
                permissions.require_topic(Operation::Read, &topic.name, topic.topic_id)
            },
        );
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<OffsetCommitResponse> {
        let version = call.version();
        if version == 0 {
            return forward::to_coordinator(&call, copied(&request.group_id), request);
        }
        let (commit, refused) = commit(version, &request, &call.broker.image());
        let broker = Arc::clone(call.broker);
        let connection = call.peer.address;
        let group = commit.group.clone();
        let start = broker.node.platform.clock.instant();
        call_coordinator(&call, commit, move |reply| {
            let end = broker.node.platform.clock.instant();
            broker.coordinators.commit_waits.record(connection, group, start, end);
            response(version, reply, refused)
        })
    }
}

/// Returns the commit request for the coordinator, and error results for the partitions that do not
/// exist.
fn commit(
    version: i16,
    request: &OffsetCommitRequest,
    image: &Image,
) -> (group::OffsetCommit, Vec<OffsetCommitResponseTopic>) {
    let mut topics = Vec::new();
    let mut refused = Vec::new();
    for requested in &request.topics {
        let by = if version >= 10 {
            TopicRef::Id(TopicId(requested.topic_id))
        } else {
            TopicRef::Name(requested.name.as_str())
        };
        let known = find(image, by);
        let exists = |partition: &&OffsetCommitRequestPartition| {
            let index = PartitionIndex(partition.partition_index);
            known.is_ok_and(|topic| topic.partition(index).is_some())
        };
        let (existing, missing): (Vec<_>, Vec<_>) = requested.partitions.iter().partition(exists);
        if !missing.is_empty() {
            let error = known.err().unwrap_or(ErrorCode::UnknownTopicOrPartition);
            refused.push(refusal(requested, &missing, error));
        }
        topics.extend(
            known.ok().filter(|_| !existing.is_empty()).map(|topic| commit_topic(topic, &existing)),
        );
    }
    // Versions 2 to 4 may request a retention time; −1 means the broker's default.
    let retention = u64::try_from(request.retention_time_ms).ok().filter(|_| version <= 4);
    let commit = group::OffsetCommit {
        group: copied(&request.group_id),
        generation: Generation(request.generation_id_or_member_epoch),
        member_id: copied(&request.member_id),
        instance_id: request.group_instance_id.as_ref().map(copied),
        retention: retention.map(Duration::from_millis),
        knows_group_id_not_found: version >= 9,
        topics,
    };
    (commit, refused)
}

fn commit_topic(topic: &Topic, partitions: &[&OffsetCommitRequestPartition]) -> CommitTopic {
    let commit_partition = |partition: &&OffsetCommitRequestPartition| CommitPartition {
        partition: PartitionIndex(partition.partition_index),
        offset: Offset(partition.committed_offset),
        leader_epoch: LeaderEpoch(partition.committed_leader_epoch),
        metadata: partition.committed_metadata.as_ref().map(copied).unwrap_or_default(),
    };
    CommitTopic {
        name: topic.name.clone(),
        id: topic.id,
        partitions: partitions.iter().map(commit_partition).collect(),
    }
}

fn refusal(
    requested: &OffsetCommitRequestTopic,
    partitions: &[&OffsetCommitRequestPartition],
    error: ErrorCode,
) -> OffsetCommitResponseTopic {
    let partitions = partitions.iter().map(|partition| outcome(partition.partition_index, error));
    OffsetCommitResponseTopic::default()
        .with_name(requested.name.clone())
        .with_topic_id(requested.topic_id)
        .with_partitions(partitions.collect())
}

fn outcome(partition: i32, error: ErrorCode) -> OffsetCommitResponsePartition {
    OffsetCommitResponsePartition::default()
        .with_partition_index(partition)
        .with_error_code(error.code())
}

/// Returns the response: first the partitions that do not exist, then the outcomes from the
/// coordinator.
fn response(
    version: i16,
    reply: OffsetCommitReply,
    refused: Vec<OffsetCommitResponseTopic>,
) -> OffsetCommitResponse {
    let committed = |topic: CommittedTopic| {
        let partitions = topic.partitions.iter().map(|(index, error)| outcome(index.get(), *error));
        let answer = OffsetCommitResponseTopic::default().with_partitions(partitions.collect());
        match version {
            10.. => answer.with_topic_id(topic.id.0),
            _ => answer.with_name(TopicName(wire(&topic.name))),
        }
    };
    let mut topics = refused;
    topics.extend(reply.topics.into_iter().map(committed));
    OffsetCommitResponse::default().with_topics(topics)
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use protocol::ApiKey;

    use super::super::versions::{LOGS, image, in_every_version, logs};
    use super::*;

    fn request(name: &str, id: TopicId, partitions: &[i32]) -> OffsetCommitRequest {
        let partition =
            |&index: &i32| OffsetCommitRequestPartition::default().with_partition_index(index);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(TopicName(wire(name)))
            .with_topic_id(id.0)
            .with_partitions(partitions.iter().map(partition).collect());
        OffsetCommitRequest::default().with_retention_time_ms(5_000).with_topics(vec![topic])
    }

    fn committed() -> OffsetCommitReply {
        let partitions = vec![(PartitionIndex(1), ErrorCode::None)];
        OffsetCommitReply { topics: vec![CommittedTopic { name: logs(), id: LOGS, partitions }] }
    }

    #[test]
    fn only_versions_before_5_have_a_retention_time() {
        let request = request("logs", TopicId::ZERO, &[0]);
        let retention = |version| commit(version, &request, &image()).0.retention;
        assert_eq!(retention(4), Some(Duration::from_secs(5)));
        assert_eq!(retention(5), None);
    }

    #[test]
    fn unknown_partitions_are_refused_and_the_others_are_committed() {
        let (commit, refused) = commit(9, &request("logs", TopicId::ZERO, &[1, 2]), &image());
        assert!(commit.knows_group_id_not_found);
        assert_eq!(commit.topics[0].partitions.len(), 1);
        let answer = response(9, committed(), refused);
        let actual = answer.topics.iter().flat_map(|topic| &topic.partitions);
        let actual: Vec<_> =
            actual.map(|partition| (partition.partition_index, partition.error_code)).collect();
        assert_eq!(actual, [(2, ErrorCode::UnknownTopicOrPartition.code()), (1, 0)]);
    }

    #[test]
    fn topics_are_identified_by_id_since_version_10() {
        let (known, refused) = commit(10, &request("", LOGS, &[0]), &image());
        assert_eq!((&known.topics[0].name, refused.len()), (&logs(), 0));
        let unknown = TopicId(Uuid::from_u128(8));
        let (commit, refused) = commit(10, &request("", unknown, &[0]), &image());
        assert_eq!(commit.topics, []);
        assert_eq!(refused[0].topic_id, unknown.0);
        assert_eq!(refused[0].partitions[0].error_code, ErrorCode::UnknownTopicId.code());
    }

    #[test]
    fn a_commit_is_answered_in_every_version() {
        let answer = |version| {
            let unknown = if version >= 10 { "" } else { "gone" };
            let id = if version >= 10 { TopicId(Uuid::from_u128(9)) } else { TopicId::ZERO };
            let (_, refused) = commit(version, &request(unknown, id, &[1]), &image());
            response(version, committed(), refused)
        };
        in_every_version(ApiKey::OffsetCommit, answer, |version, decoded| {
            let ids: Vec<_> = decoded.topics.iter().map(|topic| topic.topic_id.as_u128()).collect();
            let names: Vec<_> = decoded.topics.iter().map(|topic| topic.name.as_str()).collect();
            match version {
                10.. => assert_eq!(ids, [9, 7]),
                _ => assert_eq!(names, ["gone", "logs"]),
            }
        });
    }
}
