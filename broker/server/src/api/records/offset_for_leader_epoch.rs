//! OffsetForLeaderEpoch (key 23): returns the end offset of a leader epoch, so that a reader can
//! find where its log diverges from ours (KIP-101, KIP-320).

use engine::metadata::TopicRef;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex};
use protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use protocol::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderTopicResult,
};
use protocol::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};

use crate::Broker;
use crate::api::prelude::*;

impl Api for OffsetForLeaderEpochRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=4;
    const NEEDS: &str = "Describe on each Topic, or ClusterAction on Cluster";

    shape!(unique topics(topic).partitions(partition) => topics.partitions(partition));

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        authorization.each(
            self,
            |request| &mut request.topics,
            |permissions, item| {
                permissions.require_or_cluster(
                    Operation::Describe,
                    ResourceType::Topic,
                    &item.topic,
                    Operation::ClusterAction,
                )
            },
        );
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<OffsetForLeaderEpochResponse> {
        // Versions without a replica id decode it as negative.
        let is_follower = request.replica_id.0 >= 0;
        let topics = request.topics.into_iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|wanted| {
                match end_of(call.broker, &topic.topic, wanted, is_follower) {
                    Ok(end) => result(wanted.partition, ErrorCode::None, end),
                    Err(code) => result(wanted.partition, code, None),
                }
            });
            let partitions = partitions.collect();
            OffsetForLeaderTopicResult::default()
                .with_topic(topic.topic)
                .with_partitions(partitions)
        });
        Stage::Ready(OffsetForLeaderEpochResponse::default().with_topics(topics.collect()))
    }
}

type EpochEnd = Option<(LeaderEpoch, Offset)>;

fn end_of(
    broker: &Broker,
    topic: &str,
    wanted: &OffsetForLeaderPartition,
    is_follower: bool,
) -> Result<EpochEnd, ErrorCode> {
    let topics = broker.partitions.registry.topics();
    let index = PartitionIndex(wanted.partition);
    let hosted = broker.partitions.find(&topics, TopicRef::Name(topic), index)?;
    let partition = hosted.lock()?;
    partition.leader()?.check_epoch(LeaderEpoch(wanted.current_leader_epoch))?;
    let epoch = LeaderEpoch(wanted.leader_epoch);
    if is_follower {
        return Ok(partition.end_of_epoch(epoch));
    }
    let end = partition.end_of_epoch_with_remote(epoch);
    drop(partition);
    end.map_err(|seek| {
        if let Some(remote) = &broker.partitions.remote {
            remote.uploads.seek(hosted, seek);
        }
        // Consumers retry.
        ErrorCode::KafkaStorageError
    })
}

fn result(partition: i32, code: ErrorCode, end: EpochEnd) -> EpochEndOffset {
    let (epoch, end) = end.unwrap_or((LeaderEpoch::NONE, Offset(-1)));
    EpochEndOffset::default()
        .with_partition(partition)
        .with_error_code(code.code())
        .with_leader_epoch(epoch.get())
        .with_end_offset(end.get())
}
