//! ShareFetch (key 78): applies a member's acknowledgements, and then acquires records for it.
//!
//! A failure of the share coordinator is not reported as an error of the fetch, because clients
//! treat its codes as fatal. The partition just has no records, and `sapwood group describe` says
//! why.

mod acquisition;
mod batches;
mod queue_slot;
mod read_position;
mod reduction;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::machine::ApiError;
use engine::metadata::QuotaKey;
use futures::FutureExt;
use futures::future::{self, Either};
use protocol::ids::{PartitionIndex, TopicId};
use protocol::messages::share_fetch_response::*;
use protocol::messages::{ShareFetchRequest, ShareFetchResponse};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use self::acquisition::Acquisition;
use self::queue_slot::Delivery;
use super::exchange::{self, CLOSE, Exchange, OPEN, by_topic};
use crate::access::clients::{Activity, Direction};
use crate::api::forward::code_and_message;
use crate::api::meter::QuotaMeter;
use crate::api::prelude::*;
use crate::api::records::leader_hints;
use crate::queues::sessions::PartitionKey;

/// The maximum number of partitions in a session that do not exist. A client may be ahead of this
/// broker's metadata.
const UNKNOWN_MAX: usize = 1_000;

impl Api for ShareFetchRequest {
    const VERSIONS: RangeInclusive<i16> = 1..=2;
    const FEATURE: Option<Feature> = SHARE_GROUPS;
    const NEEDS: &str = "Read on Group; Read on each Topic";

    shape!(error_code, error_message; also responses.partitions.error_code, responses.partitions.acknowledge_error_code);

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        exchange::authorize(authorization.permissions, self.group_id.as_ref())
    }

    fn handle(mut call: Call<'_>, request: Self) -> Stage<ShareFetchResponse> {
        let version = call.version();
        let epoch = request.share_session_epoch;
        if let Some(reason) = validation_error(&request) {
            return request.refuse(&Rejection::new(version, ErrorCode::InvalidRequest, &reason));
        }
        let ids = [&request.group_id, &request.member_id];
        let mut exchange = match Exchange::begin(&mut call, ids, epoch) {
            Ok(exchange) => exchange,
            Err(error) => return refusal(request, version, &error),
        };
        exchange.acknowledge(&request.topics, request.is_renew_ack);
        let stored_by = exchange.deadline();
        let lock = exchange.lock_duration();
        let subscribed =
            if epoch == CLOSE { Ok(Vec::new()) } else { subscribe(&exchange, &request) };
        if epoch == CLOSE || subscribed.is_err() {
            call.broker.queues.sessions.end(&exchange.session);
        }
        let added = match subscribed {
            Ok(added) => added,
            Err(error) => return refusal(request, version, &error),
        };
        let meter = QuotaMeter::of(&call);
        let activity = call.peer.activity();
        let acquisition = Acquisition::new(&call, &request, &mut exchange, meter.clone());
        let acquired = start(acquisition.run());
        let permit_slot = call.peer.permit_slot.clone();
        Stage::waiting(async move {
            let (deliveries, permit) = acquired.await;
            let response = respond(exchange, added, deliveries, stored_by, activity).await;
            if let Some(permit) = permit {
                permit_slot.put(permit);
            }
            charge_quotas(meter, lock, response.with_acquisition_lock_timeout_ms(millis(lock)))
        })
    }
}

/// Starts an acquisition, and returns a future for its result. If it has to wait, it continues in
/// its own task: a response is only polled once its client has read the earlier ones, and that must
/// not hold up the other members in a queue.
fn start<T: Send + 'static>(
    acquisition: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = T> + Send {
    let mut acquisition = Box::pin(acquisition);
    if let Some(result) = (&mut acquisition).now_or_never() {
        return Either::Left(future::ready(result));
    }
    let mut task = JoinSet::new();
    task.spawn(platform::wakes::tracked(acquisition));
    Either::Right(async move {
        let joined = task.join_next().await.expect("it has a task");
        joined.expect("an acquisition does not panic")
    })
}

/// Refuses a request. A refusal for lack of headroom is delayed, because clients retry at once.
fn refusal(
    request: ShareFetchRequest,
    version: i16,
    error: &ApiError,
) -> Stage<ShareFetchResponse> {
    let lacks_headroom = error.code == ErrorCode::ShareSessionLimitReached;
    let wait = duration(if lacks_headroom { request.max_wait_ms } else { 0 });
    request.refuse(&Rejection::new(version, error.code, &error.message)).delayed(wait)
}

/// Returns the reason why a request is invalid, if it is.
fn validation_error(request: &ShareFetchRequest) -> Option<&'static str> {
    let mut partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
    let limits = [request.max_bytes, request.min_bytes, request.max_records, request.max_wait_ms];
    Some(match () {
        () if request.share_session_epoch == OPEN
            && partitions.any(|partition| !partition.acknowledgement_batches.is_empty()) =>
        {
            "The request that opens a session must not have acknowledgements."
        }
        () if request.is_renew_ack && limits != [0; 4] => {
            "With IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0."
        }
        () if !(0..=1).contains(&request.share_acquire_mode) => "The acquire mode is unknown.",
        () => return None,
    })
}

/// Changes the partitions of the session, and reserves their memory. Returns the added ones. After
/// an error, the session must end.
fn subscribe(
    exchange: &Exchange,
    request: &ShareFetchRequest,
) -> Result<Vec<PartitionKey>, ApiError> {
    let Some(added) = change_partitions(exchange, request) else {
        return Err(ApiError::new(ErrorCode::InvalidRequest, "Too many partitions do not exist."));
    };
    if !exchange.session.reserve_for_partitions() {
        let reason = "The client has used up its part of client.memory.max.bytes.";
        return Err(ApiError::new(ErrorCode::ShareSessionLimitReached, reason));
    }
    Ok(added)
}

/// Adds the named partitions to the session, and stops fetching the forgotten ones. Returns the new
/// ones, or `None` if too many do not exist.
fn change_partitions(
    exchange: &Exchange,
    request: &ShareFetchRequest,
) -> Option<Vec<PartitionKey>> {
    let partitions = &mut exchange.session.state.lock().partitions;
    let mut added = Vec::new();
    for topic in &request.topics {
        for index in
            topic.partitions.iter().map(|partition| PartitionIndex(partition.partition_index))
        {
            let partition_key = (TopicId(topic.topic_id), index);
            let is_fetched = &mut partitions.entry(partition_key).or_default().is_fetched;
            if !std::mem::replace(is_fetched, true) {
                added.push(partition_key);
            }
        }
    }
    for topic in &request.forgotten_topics_data {
        for index in &topic.partitions {
            partitions
                .entry((TopicId(topic.topic_id), PartitionIndex(*index)))
                .and_modify(|partition| partition.is_fetched = false);
        }
    }
    partitions.retain(|_, subscribed| {
        subscribed.is_fetched
            || subscribed.attachment.as_ref().is_some_and(|attached| !attached.share.is_closed())
    });
    let image = exchange.broker.image();
    let is_unknown = |(topic, index): &&PartitionKey| {
        image.topics().by_id(*topic).and_then(|known| known.partition(*index)).is_none()
    };
    (partitions.len() <= UNKNOWN_MAX || partitions.keys().filter(is_unknown).count() <= UNKNOWN_MAX)
        .then_some(added)
}

/// Waits for the round trips that store the acknowledgements and allow the deliveries. As in Kafka,
/// the response lists the partitions that the request has `added`, even if they have no records.
async fn respond(
    mut exchange: Exchange,
    added: Vec<PartitionKey>,
    deliveries: BTreeMap<PartitionKey, Result<Delivery, ErrorCode>>,
    stored_by: Instant,
    activity: Option<Arc<Activity>>,
) -> ShareFetchResponse {
    let empty = |partition_key: &PartitionKey| {
        PartitionData::default()
            .with_partition_index(partition_key.1.get())
            .with_records(Some(Bytes::new()))
    };
    let mut results = BTreeMap::from_iter(
        added.into_iter().map(|partition_key| (partition_key, empty(&partition_key))),
    );
    let confirmed_by = Instant::now() + exchange.broker.config().queues.write_timeout;
    for (partition_key, result) in exchange.await_stored(stored_by).await {
        let (code, message) = code_and_message(result);
        results.insert(
            partition_key,
            empty(&partition_key)
                .with_acknowledge_error_code(code)
                .with_acknowledge_error_message(message),
        );
    }
    for (partition_key, delivery) in deliveries {
        let result = results.entry(partition_key).or_insert_with(|| empty(&partition_key));
        match delivery {
            Ok(delivery) => {
                match timeout_at(
                    confirmed_by,
                    delivery.attachment.share.confirmed(delivery.round_trip),
                )
                .await
                {
                    Ok(Ok(())) => send(delivery, result, activity.as_deref()),
                    _ => delivery.revoke(),
                }
            }
            Err(code) => result.error_code = code.code(),
        }
    }
    response(&exchange, results)
}

/// Names the new leaders, and counts the results.
fn response(
    exchange: &Exchange,
    mut results: BTreeMap<PartitionKey, PartitionData>,
) -> ShareFetchResponse {
    let topics = exchange.broker.partitions.registry.topics();
    let endpoints = leader_hints::in_share(&exchange.broker, &exchange.listener, |leader_of| {
        for ((topic, index), result) in &mut results {
            let code = if result.error_code == 0 {
                result.acknowledge_error_code
            } else {
                result.error_code
            };
            (result.current_leader.leader_id, result.current_leader.leader_epoch) =
                leader_of(code, topic.0, index.get());
            if let Some(topic) = topics.by_id(*topic) {
                topic.metrics.share_fetch_requests.increment();
                topic.metrics.failed_share_fetch_requests.add((result.error_code != 0).into());
            }
        }
    });
    let endpoints = endpoints.into_iter().map(|endpoint| {
        NodeEndpoint::default()
            .with_node_id(endpoint.node_id.into())
            .with_host(endpoint.host)
            .with_port(endpoint.port)
    });
    let topic = |id, partitions| {
        ShareFetchableTopicResponse::default().with_topic_id(id).with_partitions(partitions)
    };
    ShareFetchResponse::default()
        .with_responses(by_topic(results, topic))
        .with_node_endpoints(endpoints.collect())
}

fn send(delivery: Delivery, result: &mut PartitionData, activity: Option<&Activity>) {
    delivery.attachment.share.metrics.delivered.add(delivery.records().unsigned_abs());
    let Delivery { attachment, acquired, bytes, .. } = delivery;
    let share = &attachment.share;
    let size = bytes.len();
    share.hosted.metrics.bytes_out.add(size as u64);
    share.hosted.traffic.bytes_out.add(size as u64);
    activity
        .inspect(|activity| activity.record_bytes(&share.hosted.id.topic, Direction::Out, size));
    let ranges = acquired.into_iter().map(|range| {
        AcquiredRecords::default()
            .with_first_offset(range.offsets.start)
            .with_last_offset(range.offsets.end - 1)
            .with_delivery_count(range.count)
    });
    (result.records, result.acquired_records) = (Some(bytes), ranges.collect());
}

/// Charges the records to the quotas. The pause leaves the member time to acknowledge them.
fn charge_quotas(
    meter: Option<QuotaMeter>,
    lock: Duration,
    response: ShareFetchResponse,
) -> ShareFetchResponse {
    let Some(meter) = meter else { return response };
    let size = |topic: &ShareFetchableTopicResponse| {
        topic.partitions.iter().flat_map(|partition| &partition.records).map(Bytes::len).sum()
    };
    meter.charge_topics(
        QuotaKey::Fetched,
        response.responses.iter().map(|topic| ("", topic.topic_id, size(topic))),
    );
    meter.pause_at_most(lock / 2);
    response.with_throttle_time_ms(meter.throttle_time())
}
