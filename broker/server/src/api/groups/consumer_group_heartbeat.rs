//! ConsumerGroupHeartbeat (key 68): a member of the consumer protocol reports its subscription and
//! partitions, and receives its assignment (KIP-848).
//!
//! A regex subscription selects the non-internal topics whose whole name matches and that the
//! member is authorized to describe. The regex is resolved here, with the member's permissions,
//! whenever it or the ACLs change, or topics are created or deleted.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use config::GroupSettings;
use engine::group::consumer::{PartitionSet, PatternMatch, PatternSearch};
use engine::group::{ApiError, ConsumerHeartbeat, ConsumerHeartbeatReply, GroupId};
use engine::metadata::Image;
use protocol::ids::{PartitionIndex, TopicId, TopicName};
use protocol::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};

use super::copied;
use crate::Broker;
use crate::access::permissions::Permissions;
use crate::api::pattern;
use crate::api::prelude::*;
use crate::scheduling::Tenant;

impl Api for ConsumerGroupHeartbeatRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const NEEDS: &str = "Read on Group; Describe on each Topic";

    shape!(error_code, error_message);

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        authorization.permissions.require(Operation::Read, ResourceType::Group, &self.group_id)?;
        let mut topics = self.subscribed_topic_names.iter().flatten();
        topics.try_for_each(|topic| {
            authorization.permissions.require(Operation::Describe, ResourceType::Topic, topic)
        })
    }

    fn group_to_join(&self) -> Option<&str> {
        Some(self.group_id.as_str())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<ConsumerGroupHeartbeatResponse> {
        let settings = call.broker.resolve_group(&call.broker.image(), &request.group_id);
        let mut heartbeat = match heartbeat(&call, &request, &settings) {
            Ok(heartbeat) => heartbeat,
            Err(refused) => return Stage::Ready(refusal(&refused)),
        };
        let interval = settings.consumer_heartbeat_interval;
        let member = Member {
            broker: Arc::clone(call.broker),
            tenant: call.peer.tenant(),
            permissions: call.permissions.clone(),
        };
        let Some(pattern) = heartbeat.pattern.clone().flatten() else {
            return member.send(heartbeat, interval);
        };
        Stage::Running(Box::pin(async move {
            match member.resolve_pattern(PatternSearch::new(pattern), &heartbeat.image).await {
                Ok(matched) => heartbeat.matched = Some(matched),
                Err(refused) => return Stage::Ready(refusal(&refused)),
            }
            member.send(heartbeat, interval)
        }))
    }
}

/// The sender of a heartbeat.
struct Member {
    broker: Arc<Broker>,
    tenant: Tenant,
    permissions: Permissions,
}

impl Member {
    /// Passes the heartbeat to the coordinator.
    fn send(
        self,
        heartbeat: ConsumerHeartbeat,
        interval: Duration,
    ) -> Stage<ConsumerGroupHeartbeatResponse> {
        let pending = self.broker.coordinators.call_group(&self.tenant, heartbeat.clone());
        Stage::waiting(async move {
            let mut reply = pending.await;
            if let Ok(first_reply) = &reply
                && let Some(pattern) = &first_reply.stale_pattern
            {
                reply = self.retry_with_pattern(heartbeat, first_reply, pattern).await;
            }
            match reply {
                Ok(reply) => response(reply, interval),
                Err(refused) => refusal(&refused),
            }
        })
    }

    /// Repeats the heartbeat, with the pattern resolved against the current topics.
    async fn retry_with_pattern(
        &self,
        heartbeat: ConsumerHeartbeat,
        first_reply: &ConsumerHeartbeatReply,
        pattern: &PatternSearch,
    ) -> Result<ConsumerHeartbeatReply, ApiError> {
        let matched = self.resolve_pattern(pattern.clone(), &heartbeat.image).await?;
        let heartbeat =
            ConsumerHeartbeat { epoch: first_reply.epoch, matched: Some(matched), ..heartbeat };
        let reply = match self.broker.coordinators.call_group(&self.tenant, heartbeat).await {
            // The tenant has no headroom for the new topics. The member keeps its old ones, and its
            // next heartbeat tries again.
            Err(refused) if refused.code == ErrorCode::CoordinatorLoadInProgress => {
                return Ok(first_reply.clone());
            }
            reply => reply?,
        };
        let assigned = reply.assigned.or_else(|| first_reply.assigned.clone());
        Ok(ConsumerHeartbeatReply { assigned, ..reply })
    }

    /// Returns the topics that match a pattern. The client chooses the pattern and the names, so
    /// the search runs in a work queue that is fair to tenants.
    async fn resolve_pattern(
        &self,
        search: PatternSearch,
        image: &Arc<Image>,
    ) -> Result<PatternMatch, ApiError> {
        let image = Arc::clone(image);
        let permissions = self.permissions.clone();
        let job = move || -> Result<PatternMatch, ApiError> {
            let regex = pattern::whole(&search.pattern)
                .map_err(|message| ApiError::new(ErrorCode::InvalidRegularExpression, message))?;
            Ok(search.run(&image, |name| {
                !name.is_internal()
                    && permissions.may_see(Operation::Describe, ResourceType::Topic, name)
                    && regex.is_match(name)
            }))
        };
        self.broker.coordinators.pattern_searches.run(&self.tenant, job).await
    }
}

fn heartbeat(
    call: &Call<'_>,
    request: &ConsumerGroupHeartbeatRequest,
    settings: &GroupSettings,
) -> Result<ConsumerHeartbeat, ApiError> {
    let broker = call.broker;
    let image = call.broker.image();
    if !image.features().has_consumer_groups() {
        let message = "The consumer group protocol requires the feature group.version=1, which this cluster has not enabled.";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }
    let topics = request.subscribed_topic_names.as_ref();
    // An invalid name matches no topic.
    let named = |names: &Vec<_>| {
        names
            .iter()
            .filter_map(|name: &protocol::messages::TopicName| TopicName::new(name).ok())
            .collect::<BTreeSet<_>>()
    };
    let pattern = request.subscribed_topic_regex.as_ref();
    let pattern = pattern.map(|text| (!text.is_empty()).then(|| Arc::from(text.as_str())));
    let group: GroupId = copied(&request.group_id);
    let member_id = match request.member_id.is_empty() {
        // Only in version 0 may the broker choose the id (KIP-1082).
        true if call.version() >= 1 => {
            let message = "Since version 1, the member must generate its own id.";
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
        true if request.member_epoch == 0 => broker.node.platform.random.uuid().to_string().into(),
        _ => copied(&request.member_id),
    };
    Ok(ConsumerHeartbeat {
        member_id,
        epoch: request.member_epoch,
        instance_id: request.instance_id.as_ref().map(copied),
        rack: request.rack_id.as_ref().map(copied),
        client_id: call.client_id().into(),
        client_host: format!("/{}", call.peer.address.ip()).into(),
        rebalance_timeout: (request.rebalance_timeout_ms >= 0)
            .then(|| duration(request.rebalance_timeout_ms)),
        topics: topics.map(named),
        pattern,
        matched: None,
        assignor: request.server_assignor.as_ref().map(copied),
        owned: request.topic_partitions.as_ref().map(|topics| {
            let partition_keys = topics.iter().flat_map(|topic| {
                let partitions = topic.partitions.iter();
                partitions.map(|index| (TopicId(topic.topic_id), PartitionIndex(*index)))
            });
            partition_keys.collect::<PartitionSet>()
        }),
        session_timeout: settings.consumer_session_timeout,
        assignment_interval: settings.consumer_assignment_interval,
        image,
        classic: None,
        group,
    })
}

fn refusal(refused: &ApiError) -> ConsumerGroupHeartbeatResponse {
    ConsumerGroupHeartbeatResponse::default()
        .with_error_code(refused.code.code())
        .with_error_message((!refused.message.is_empty()).then(|| wire(&refused.message)))
}

fn response(reply: ConsumerHeartbeatReply, interval: Duration) -> ConsumerGroupHeartbeatResponse {
    let interval = reply.retry_in.map_or(interval, |wait| wait.min(interval));
    // A member that has left sends no further heartbeats.
    let interval = if reply.epoch < 0 { Duration::ZERO } else { interval };
    let assignment = reply.assigned.map(|partition_keys| {
        let partition_keys: Vec<_> = partition_keys.into_iter().collect();
        let topics = partition_keys.chunk_by(|one, other| one.0 == other.0).map(|partition_keys| {
            TopicPartitions::default()
                .with_topic_id(partition_keys[0].0.0)
                .with_partitions(partition_keys.iter().map(|(_, index)| index.get()).collect())
        });
        Assignment::default().with_topic_partitions(topics.collect())
    });
    ConsumerGroupHeartbeatResponse::default()
        .with_member_id(Some(wire(&reply.member_id)))
        .with_member_epoch(reply.epoch)
        .with_heartbeat_interval_ms(millis(interval))
        .with_assignment(assignment)
}
