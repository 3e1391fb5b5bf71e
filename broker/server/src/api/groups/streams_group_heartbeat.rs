//! StreamsGroupHeartbeat (key 88): an instance of a Kafka Streams application reports its topology
//! and its tasks, and receives its assignment (KIP-1071).
//!
//! The broker creates the internal topics of the topology, with the member's permissions and
//! quotas.

use std::sync::Arc;
use std::time::Duration;

use engine::controller::{ApiError, CreateTopics, NewTopic};
use engine::group::streams::{StreamsHeartbeat, StreamsHeartbeatReply, StreamsSettings};
use protocol::messages::streams::TopicInfo;
use protocol::messages::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};

use super::caller;
use crate::Broker;
use crate::access::permissions::Permissions;
use crate::api::forward::{code_and_message, decide};
use crate::api::meter::QuotaMeter;
use crate::api::prelude::*;

/// The heartbeat interval of a member whose first tasks are about to be ready.
const SHORT_INTERVAL: Duration = Duration::from_millis(200);
/// The number of heartbeats in which a member can start a warm-up, and report its lag.
const TIMEOUT_HEARTBEATS: u32 = 4;

impl Api for StreamsGroupHeartbeatRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const FEATURE: Option<Feature> = STREAMS_GROUPS;
    const NEEDS: &str = "Read on Group; Describe on each Topic; Create on each internal Topic that is missing, or on Cluster";

    shape!(error_code, error_message);

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        authorization.permissions.require(Operation::Read, ResourceType::Group, &self.group_id)?;
        let mut topics = self.topology.iter().flat_map(|topology| topology.topics());
        topics.try_for_each(|topic| {
            authorization.permissions.require(Operation::Describe, ResourceType::Topic, topic)
        })
    }

    fn group_to_join(&self) -> Option<&str> {
        Some(self.group_id.as_str())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<StreamsGroupHeartbeatResponse> {
        let broker = Arc::clone(call.broker);
        let permissions = call.permissions.clone();
        let meter = QuotaMeter::of(&call);
        let group = broker.resolve_group(&broker.image(), &request.group_id);
        let size_max = broker.config().queues.streams_max_size;
        let caller = caller(
            &call,
            [&request.group_id, &request.member_id],
            [group.streams_session_timeout, group.streams_assignment_interval],
            size_max,
        );
        let settings = StreamsSettings {
            standbys: group.standbys,
            warmups_max: group.warmups_max,
            recovery_lag_max: group.recovery_lag_max,
            initial_delay: group.streams_initial_delay,
            max_wait: TIMEOUT_HEARTBEATS * group.streams_heartbeat_interval,
        };
        let heartbeat = StreamsHeartbeat { caller, request: request.into(), settings };
        let reply = broker.coordinators.call_group(&call.peer.tenant(), heartbeat);
        Stage::waiting(async move {
            let StreamsHeartbeatReply {
                mut response,
                missing,
                should_heartbeat_soon,
                retry_in,
                is_warming_up,
            } = match reply.await {
                Ok(reply) if reply.response.member_epoch < 0 => return *reply.response,
                Ok(reply) => reply,
                Err(error) => return refusal(error),
            };
            if let Some(failure) = create(&broker, &permissions, meter.as_ref(), &missing).await {
                let status = response.status.iter_mut().flatten().find(|entry| {
                    entry.status_code == engine::group::streams::MISSING_INTERNAL_TOPICS
                });
                if let Some(status) = status {
                    status.status_detail = wire(&format!("{}. {failure}", status.status_detail));
                }
            }
            StreamsGroupHeartbeatResponse {
                heartbeat_interval_ms: millis(if should_heartbeat_soon {
                    SHORT_INTERVAL
                } else {
                    group.streams_heartbeat_interval.min(retry_in.unwrap_or(Duration::MAX))
                }),
                acceptable_recovery_lag: group.recovery_lag_max,
                task_offset_interval_ms: millis(if is_warming_up {
                    SHORT_INTERVAL
                } else {
                    group.task_offset_interval
                }),
                ..*response
            }
        })
    }
}

fn refusal(error: ApiError) -> StreamsGroupHeartbeatResponse {
    let (error_code, error_message) = code_and_message(Err(error));
    StreamsGroupHeartbeatResponse {
        error_code,
        error_message,
        status: Some(Vec::new()),
        ..Default::default()
    }
}

/// Creates internal topics. Returns the first failure, as a sentence.
async fn create(
    broker: &Broker,
    permissions: &Permissions,
    meter: Option<&QuotaMeter>,
    missing: &[TopicInfo],
) -> Option<String> {
    let new_topic = |topic: &TopicInfo| {
        let allowed = permissions.require_or_cluster(
            Operation::Create,
            ResourceType::Topic,
            &topic.name,
            Operation::Create,
        );
        allowed.map_err(|denial| ApiError::new(denial.code(), denial.to_string()))?;
        QuotaMeter::admit_mutations(meter, topic.partitions.unsigned_abs() as usize, true)?;
        let configs = topic
            .topic_configs
            .iter()
            .map(|config| (config.key.as_str().into(), Some(config.value.as_str().into())));
        Ok(NewTopic {
            partitions: topic.partitions,
            replication_factor: if topic.replication_factor > 0 {
                topic.replication_factor
            } else {
                -1
            },
            configs: configs.collect(),
            ..broker.topic_creator().plain_topic(&topic.name)
        })
    };
    let request = |topics| CreateTopics { topics, validate_only: false };
    let outcomes = decide(broker, missing.iter().map(new_topic).collect(), request).await;
    missing.iter().zip(outcomes).find_map(|(topic, outcome)| {
        let refusal = outcome.err().filter(|error| error.code != ErrorCode::TopicAlreadyExists)?;
        Some(format!("Topic {} cannot be created: {}", topic.name, refusal.message))
    })
}
