//! DeleteTopics (key 20): deletes topics, by name or by id.

use std::sync::Arc;

use engine::controller::{self, ApiError, DeletedTopic, TopicRef};
use protocol::ids::TopicId;
use protocol::messages::delete_topics_request::DeleteTopicsRequest;
use protocol::messages::delete_topics_response::DeletableTopicResult;
use protocol::messages::{DeleteTopicsResponse, TopicName as WireName};
use uuid::Uuid;

use crate::access::permissions::Permissions;
use crate::api::call::CHANGES_MAX;
use crate::api::forward::decide;
use crate::api::meter::QuotaMeter;
use crate::api::prelude::*;
use crate::api::shape::{once, push};

/// The first version whose clients understand THROTTLING_QUOTA_EXCEEDED (KIP-599).
const QUOTA_ERROR_SINCE: i16 = 5;
/// The first version whose clients understand TOPIC_DELETION_DISABLED (KIP-322).
const DISABLED_ERROR_SINCE: i16 = 3;

impl Api for DeleteTopicsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=6;
    const ITEMS_MAX: usize = CHANGES_MAX;
    const NEEDS: &str = "Delete on each Topic or on Cluster";

    errors!(responses.error_code);

    fn refuse_items(self, rejection: &Rejection, response: &mut DeleteTopicsResponse) {
        let names = self.topic_names.into_iter().map(|name| (Some(name), Uuid::nil()));
        let topics = names.chain(self.topics.into_iter().map(|topic| (topic.name, topic.topic_id)));
        for (name, id) in rejection.among(topics) {
            let result = push(&mut response.responses);
            (result.name, result.topic_id, result.error_code) = (name, id, rejection.code.code());
            result.error_message = rejection.message.clone();
        }
    }

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        let check = |permissions: &Permissions, name: &str| {
            permissions.require_or_cluster(
                Operation::Delete,
                ResourceType::Topic,
                name,
                Operation::Delete,
            )
        };
        authorization.each(
            self,
            |request| &mut request.topic_names,
            |permissions, name| check(permissions, name),
        );
        authorization.each(
            self,
            |request| &mut request.topics,
            |permissions, topic| {
                let name = topic.name.as_ref().map_or("", |name| name.as_str());
                permissions.for_topic(name, topic.topic_id, |name| check(permissions, name))
            },
        );
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<DeleteTopicsResponse> {
        let broker = Arc::clone(call.broker);
        let version = call.version();
        let topics = requested(request, version);
        let meter = QuotaMeter::of(&call);
        let principal = call.peer.principal();
        let address = call.peer.address.ip();
        Stage::running(async move {
            let image = broker.image();
            let admitted = topics.iter().map(|topic| {
                let existing = match topic {
                    TopicRef::Name(name) => image.topics().by_name(name),
                    TopicRef::Id(id) => image.topics().by_id(*id),
                };
                let partitions = existing.map_or(0, |topic| topic.partitions.len());
                QuotaMeter::admit_mutations(
                    meter.as_ref(),
                    partitions,
                    version >= QUOTA_ERROR_SINCE,
                )
                .map(|()| topic.clone())
            });
            let uses_trash = broker.config().topics.topic_delete_delay_ms > 0;
            let admitted = admitted.collect();
            let at = broker.wall_time();
            let outcomes = if uses_trash {
                let by = Arc::clone(&principal);
                decide(&broker, admitted, |topics| controller::TrashTopics { topics, at, by }).await
            } else {
                decide(&broker, admitted, |topics| controller::DeleteTopics { topics }).await
            };
            for DeletedTopic { name, id } in outcomes.iter().flatten() {
                let can_be_undeleted = broker.image().trash().get(*id).is_some();
                tracing::info!(topic = %name, %id, %principal, %address, can_be_undeleted, "deleted a topic");
            }
            let named = once(|(topic, _): &(TopicRef, _)| topic.clone());
            let responses = topics.into_iter().zip(outcomes).filter(named);
            let responses =
                responses.map(|(requested, outcome)| result(version, requested, outcome));
            DeleteTopicsResponse::default()
                .with_responses(responses.collect())
                .with_throttle_time_ms(QuotaMeter::throttle_time_of(meter.as_ref()))
        })
    }
}

/// Returns the requested topics: by name up to version 5, by name or id in later versions
/// (KIP-516).
fn requested(request: DeleteTopicsRequest, version: i16) -> Vec<TopicRef> {
    if version <= 5 {
        return request.topic_names.iter().map(|name| TopicRef::Name(name.to_string())).collect();
    }
    let topics = request.topics.into_iter().map(|topic| match topic.name {
        Some(name) => TopicRef::Name(name.to_string()),
        None => TopicRef::Id(TopicId(topic.topic_id)),
    });
    topics.collect()
}

fn result(
    version: i16,
    requested: TopicRef,
    outcome: Result<DeletedTopic, ApiError>,
) -> DeletableTopicResult {
    let name = |text: &str| Some(WireName(wire(text)));
    match outcome {
        Ok(deleted) => DeletableTopicResult::default()
            .with_name(name(&deleted.name))
            .with_topic_id(deleted.id.0),
        Err(mut refusal) => {
            if refusal.code == ErrorCode::TopicDeletionDisabled && version < DISABLED_ERROR_SINCE {
                refusal.code = ErrorCode::InvalidRequest;
            }
            let result = with_outcome!(DeletableTopicResult::default(), Err(refusal));
            match requested {
                TopicRef::Name(text) => result.with_name(name(&text)),
                TopicRef::Id(id) => result.with_name(None).with_topic_id(id.0),
            }
        }
    }
}
