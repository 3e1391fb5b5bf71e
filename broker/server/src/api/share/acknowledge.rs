//! ShareAcknowledge (key 79): accepts, releases, rejects or renews records that a member holds.
//!
//! The acknowledgements of a partition are applied together or not at all. The response waits until
//! they are stored.

use protocol::ids::{PartitionIndex, TopicId};
use protocol::messages::share::*;

use super::exchange::{self, CLOSE, Exchange, OPEN, by_topic};
use crate::api::forward::code_and_message;
use crate::api::prelude::*;
use crate::api::records::leader_hints;

impl Api for ShareAcknowledgeRequest {
    const VERSIONS: RangeInclusive<i16> = 1..=2;
    const FEATURE: Option<Feature> = SHARE_GROUPS;
    const NEEDS: &str = "Read on Group; Read on each Topic";

    shape!(error_code, error_message; also responses.partitions.error_code);

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        exchange::authorize(authorization.permissions, self.group_id.as_ref())
    }

    fn handle(mut call: Call<'_>, request: Self) -> Stage<ShareAcknowledgeResponse> {
        let version = call.version();
        let epoch = request.share_session_epoch;
        if epoch == OPEN {
            let reason = "Only ShareFetch opens a session.";
            return request.refuse(&Rejection::new(
                version,
                ErrorCode::InvalidShareSessionEpoch,
                &reason,
            ));
        }
        let mut exchange =
            match Exchange::begin(&mut call, [&request.group_id, &request.member_id], epoch) {
                Ok(exchange) => exchange,
                Err(error) => {
                    return request.refuse(&Rejection::new(version, error.code, &error.message));
                }
            };
        exchange.acknowledge(&request.topics, request.is_renew_ack);
        let deadline = exchange.deadline();
        let acquisition_lock_timeout_ms = millis(exchange.lock_duration());
        if epoch == CLOSE {
            call.broker.queues.sessions.end(&exchange.session);
        }
        Stage::waiting(async move {
            let mut results = exchange.await_stored(deadline).await;
            let mut responses = Vec::new();
            for topic in &request.topics {
                for index in topic
                    .partitions
                    .iter()
                    .map(|partition| PartitionIndex(partition.partition_index))
                {
                    results.entry((TopicId(topic.topic_id), index)).or_insert(Ok(()));
                }
            }
            let node_endpoints =
                leader_hints::in_share(&exchange.broker, &exchange.listener, |leader_of| {
                    let results = results.into_iter().map(|(partition_key, result)| {
                        let (error_code, error_message) = code_and_message(result);
                        let partition_index = partition_key.1.get();
                        let (leader_id, leader_epoch) =
                            leader_of(error_code, partition_key.0.0, partition_index);
                        (
                            partition_key,
                            PartitionData {
                                partition_index,
                                error_code,
                                error_message,
                                current_leader: LeaderIdAndEpoch { leader_id, leader_epoch },
                            },
                        )
                    });
                    responses = by_topic(results, |topic_id, partitions| {
                        ShareAcknowledgeTopicResponse { topic_id, partitions }
                    });
                });
            ShareAcknowledgeResponse {
                acquisition_lock_timeout_ms,
                responses,
                node_endpoints,
                ..Default::default()
            }
        })
    }
}
