//! AlterReplicaLogDirs (key 34): moves replicas between the log dirs of this broker (KIP-113).
//!
//! The response confirms that a move has begun; DescribeLogDirs shows its progress. Naming a
//! replica's current dir cancels its move.

use std::path::Path;
use std::sync::Arc;

use engine::metadata::TopicRef;
use protocol::ids::{PartitionIndex, TopicName, TopicPartition};
use protocol::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse};

use crate::Broker;
use crate::api::call::CHANGES_MAX;
use crate::api::prelude::*;
use crate::api::shape::push;

impl Api for AlterReplicaLogDirsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=2;
    const ITEMS_MAX: usize = CHANGES_MAX;

    errors!(results.partitions.error_code);
    needs!(Alter on Cluster);

    /// The request groups its topics by log dir, but the response lists them without that grouping.
    fn refuse_items(self, rejection: &Rejection, response: &mut AlterReplicaLogDirsResponse) {
        for topic in rejection.among(self.dirs.into_iter().flat_map(|dir| dir.topics)) {
            let result = push(&mut response.results);
            result.topic_name = topic.name;
            for index in rejection.among(topic.partitions) {
                let partition = push(&mut result.partitions);
                (partition.partition_index, partition.error_code) = (index, rejection.code.code());
            }
        }
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<AlterReplicaLogDirsResponse> {
        let broker = Arc::clone(call.broker);
        Stage::running(async move {
            let altered = broker.blocking(move |broker| alter(broker, request));
            altered.await.expect("starting a move does not panic")
        })
    }
}

fn alter(broker: &Broker, request: AlterReplicaLogDirsRequest) -> AlterReplicaLogDirsResponse {
    let mut response = AlterReplicaLogDirsResponse::default();
    for dir in request.dirs {
        for topic in dir.topics {
            let result = push(&mut response.results);
            for index in topic.partitions {
                let moved = start_move(broker, &topic.name, PartitionIndex(index), &dir.path);
                let partition = push(&mut result.partitions);
                partition.partition_index = index;
                partition.error_code = moved.err().unwrap_or(ErrorCode::None).code();
            }
            result.topic_name = topic.name;
        }
    }
    response
}

fn start_move(
    broker: &Broker,
    topic: &str,
    partition: PartitionIndex,
    path: &str,
) -> Result<(), ErrorCode> {
    let name = TopicName::new(topic).map_err(|_| ErrorCode::InvalidTopicException)?;
    let id = TopicPartition { topic: name, partition };
    match broker.partitions.move_replica(&id, Path::new(path), broker.node.platform.random.uuid()) {
        // Clients retry REPLICA_NOT_AVAILABLE, which only makes sense if the partition exists.
        Err(ErrorCode::ReplicaNotAvailable)
            if broker.partitions.why_not_hosted(TopicRef::Name(topic), partition)
                == ErrorCode::UnknownTopicOrPartition =>
        {
            Err(ErrorCode::UnknownTopicOrPartition)
        }
        outcome => outcome,
    }
}
