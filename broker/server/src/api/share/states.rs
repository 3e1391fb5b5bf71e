//! The five requests of brokers to a share coordinator (keys 83 to 87). They differ only in what
//! they say about each partition.

use engine::share::{Key, Reply, Request, Stored};
use protocol::ids::{PartitionIndex, TopicId};
use protocol::messages::share_state::*;

use crate::api::call::CHANGES_MAX;
use crate::api::prelude::*;

/// The number of ranges in a write. One write may change all ranges of a window.
const RANGES_MAX: usize = 150_000;

/// Implements one of the APIs, given the request for a partition and the result for its reply.
macro_rules! api {
    ($name:ident $versions:expr, $items:expr => $response:ident.$topic:ident, $input:expr, $result:expr) => {
        impl Api for $name {
            const VERSIONS: RangeInclusive<i16> = $versions;
            const ITEMS_MAX: usize = $items;

            shape!(topics(topic_id).partitions(partition) => results.partitions(partition));
            needs!(ClusterAction on Cluster);

            fn handle(call: Call<'_>, mut request: Self) -> Stage<$response> {
                let group = std::sync::Arc::<str>::from(request.group_id.as_str());
                let topics = std::mem::take(&mut request.topics);
                let input: fn(&Self, _) -> Request = $input;
                let pending = Vec::from_iter(topics.into_iter().map(|topic| {
                    let calls = topic.partitions.into_iter().map(|item| {
                        let key = Key { group: group.clone(), topic: TopicId(topic.topic_id), partition: PartitionIndex(item.partition) };
                        (item.partition, call.broker.coordinators.call_share_coordinator(key, input(&request, item)))
                    });
                    (topic.topic_id, Vec::from_iter(calls))
                }));
                Stage::waiting(async move {
                    let mut results = Vec::new();
                    for (topic_id, calls) in pending {
                        let mut partitions = Vec::new();
                        for (partition, reply) in calls {
                            let (error_code, stored) = outcome(reply.await);
                            partitions.push($result(partition, error_code, stored));
                        }
                        results.push($topic { topic_id, partitions });
                    }
                    $response { results }
                })
            }
        }
    };
}

api! {
    InitializeShareGroupStateRequest 0..=0, CHANGES_MAX => InitializeShareGroupStateResponse.TopicResult,
    |request, input: InitialState| Request::Initialize { state_epoch: input.state_epoch, start: input.start_offset, keeps_existing: request.keeps_existing },
    done
}
api! {
    ReadShareGroupStateRequest 0..=0, CHANGES_MAX => ReadShareGroupStateResponse.ReadStateResult,
    |_, input: Reading| Request::Read { leader_epoch: input.leader_epoch, epoch_starts: input.epoch_starts },
    state
}
api! { WriteShareGroupStateRequest 0..=1, RANGES_MAX => WriteShareGroupStateResponse.TopicResult, |_, change| Request::Write(change), done }
api! { DeleteShareGroupStateRequest 0..=0, CHANGES_MAX => DeleteShareGroupStateResponse.TopicResult, |_, _| Request::Delete, done }
api! {
    ReadShareGroupStateSummaryRequest 0..=1, CHANGES_MAX => ReadShareGroupStateSummaryResponse.ReadStateSummaryResult,
    |_, _| Request::Summarize,
    summary
}

/// Returns the error code, and the state or Kafka's values for a missing one.
fn outcome(reply: Result<Reply, ErrorCode>) -> (i16, Stored) {
    let missing = Stored { leader_epoch: -1, start: -1, finished: -1, ..Stored::default() };
    match reply {
        Ok(Reply::State(stored)) => (0, stored),
        other => (other.err().map_or(0, ErrorCode::code), missing),
    }
}

fn done(partition: i32, error_code: i16, _: Stored) -> PartitionResult {
    PartitionResult { partition, error_code, error_message: None }
}

fn state(partition: i32, error_code: i16, stored: Stored) -> PartitionState {
    let Stored { state_epoch, start: start_offset, batches: state_batches, .. } = stored;
    PartitionState {
        partition,
        error_code,
        error_message: None,
        state_epoch,
        start_offset,
        state_batches,
    }
}

fn summary(
    partition: i32,
    error_code: i16,
    Stored { state_epoch, leader_epoch, start, finished, .. }: Stored,
) -> StateSummary {
    StateSummary {
        partition,
        error_code,
        error_message: None,
        state_epoch,
        leader_epoch,
        start_offset: start,
        delivery_complete_count: finished,
    }
}
