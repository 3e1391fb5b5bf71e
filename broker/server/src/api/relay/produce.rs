//! Forwards produce requests. The leader here sends the batches unchanged to the leaders at the source, and returns their results.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::cluster::TopicSelection;
use engine::metadata::{Image, QuotaKey};
use futures::future::join_all;
use protocol::batch::BatchHeader;
use protocol::batch::message_set::PRODUCE_BATCHES_SINCE;
use protocol::ids::{NodeId, Offset, PartitionIndex, TopicId, TopicName};
use protocol::link::LinkState;
use protocol::messages::produce_request::TopicProduceData;
use protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use protocol::messages::{ProduceRequest, ProduceResponse};
use tokio::time::{Instant, sleep};
use tracing::debug;

use super::sequences::Sequences;
use super::topic_data::{add, failed, find, lookup, merged};
use super::upstream::Failure;
use super::{Relay, Relayed, message_sets, versions, while_running};
use crate::Broker;
use crate::api::meter::{Meter, Payer};
use crate::api::prelude::*;
use crate::api::records::produce;
use crate::link::sources::LinkSource;
use crate::link::switching::SHARED_QUOTA;

/// The maximum time to wait for a partition to take the role that the metadata gives it. That normally takes milliseconds.
const ROLE_WAIT: Duration = Duration::from_secs(2);
const ROLE_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The maximum time that a request waits for its client's quota. It is well below the usual `request.timeout.ms`.
const QUOTA_WAIT_MAX: Duration = Duration::from_secs(10);

impl Relayed for ProduceRequest {
    fn relay(call: Call<'_>, request: Self) -> Stage<ProduceResponse> {
        if request.transactional_id.is_some() && versions::is_outdated(&call) {
            return Stage::Close(Failure::RENEGOTIATE.into());
        }
        let (broker, image) = (call.broker, call.broker.controller.peek_image());
        let is_unaffected = |image: &Arc<Image>| {
            !has_state(&request, image, |state| state != LinkState::Copying)
                && !is_source_transaction(broker, &request, image)
        };
        if image.links().is_empty() || is_unaffected(&image) {
            return Self::handle(call, request);
        }
        if has_ambiguous_producer(&request, &image) {
            let why = "The source of a link may have given this producer's id to another one. Restart the producer.";
            return request.refuse(&Rejection::new(
                call.version(),
                ErrorCode::PolicyViolation,
                &why,
            ));
        }
        if let Ok(pass) = Arc::clone(&broker.links.switching.gate).try_read_owned()
            && is_local(broker, &request, &broker.image())
        {
            return while_running(Self::handle(call, request), pass);
        }
        let relay = Relay::new(call);
        Stage::Running(Box::pin(async move { relay.produce(request).await }))
    }
}

impl Relay {
    async fn produce(&self, mut request: ProduceRequest) -> Stage<ProduceResponse> {
        // This wait precedes the admission, so that it cannot delay a switch.
        match self.charge(&request) {
            Some(wait) if wait.is_zero() => {}
            Some(wait) => sleep(wait).await,
            None => {
                let why = "The client or the topic is over its quota producer_byte_rate.";
                return self.defer(request, ErrorCode::RequestTimedOut, why);
            }
        }
        let is_held = |image: &Arc<Image>| has_state(&request, image, LinkState::is_held);
        let id = request.transactional_id.as_ref().map(|id| id.as_str());
        let Some((pass, image)) = self.admit(id, is_held).await else {
            return self.defer(
                request,
                ErrorCode::NotLeaderOrFollower,
                "A link is being switched.",
            );
        };
        let is_forwarded = |data: &mut TopicProduceData| {
            state_of(data, &image).is_some_and(LinkState::is_forwarded)
        };
        let topics: Vec<_> = request.topic_data.extract_if(.., is_forwarded).collect();
        let (topics, mut results) = match self.head.version {
            PRODUCE_BATCHES_SINCE.. => (topics, Vec::new()),
            old => {
                let account = self.with_call(|call| Payer::new(&call, Meter::of(&call)));
                message_sets::convert(&self.broker, account, topics, old, Arc::clone(&image)).await
            }
        };
        let sequences = Sequences::of(&self.broker, &topics, &image);
        let Some(forwarded) = self.forward(&request, topics, &sequences, &image).await else {
            return Stage::Close(Failure::RENEGOTIATE.into());
        };
        sequences.note(&forwarded, &image, self.broker.date());
        results.extend(forwarded);
        if is_source_transaction(&self.broker, &request, &image) {
            results.extend(request.topic_data.drain(..).map(|data| outside_link(&data, &image)));
        }
        let has_failed = |topic: &TopicProduceResponse| {
            topic.partition_responses.iter().any(|result| result.error_code != 0)
        };
        if request.acks == 0 && results.iter().any(has_failed) {
            return Stage::Close("a forwarded produce request with acks=0 failed".into());
        }
        let deadline = Instant::now() + ROLE_WAIT;
        while !has_roles(&self.broker, &request, &image) && Instant::now() < deadline {
            sleep(ROLE_POLL_INTERVAL).await;
        }
        let local =
            self.with_call(|call| produce::handle_charged(&call, request, Meter::of(&call)));
        while_running(local, pass).map(move |mut response| {
            response.responses.extend(merged(results));
            response
        })
    }

    /// Refuses a request that the client will send again, and keeps later batches from overtaking it.
    fn defer(&self, request: ProduceRequest, code: ErrorCode, why: &str) -> Stage<ProduceResponse> {
        let sequences = Sequences::of(&self.broker, &request.topic_data, &self.broker.image());
        sequences.defer_all(self.broker.date());
        request.refuse(&Rejection::new(self.head.version, code, &why))
    }

    /// Charges all records to the client's quotas, because a switch can still change where they go. Returns how long the forwarded ones
    /// must wait behind earlier ones. Returns `None`, and charges nothing, if that is too long.
    ///
    /// A pause after the response would let each connection send one request first, at the cost of the link's quota at the source.
    fn charge(&self, request: &ProduceRequest) -> Option<Duration> {
        let Some(meter) = self.with_call(|call| Meter::of(&call)) else {
            return Some(Duration::ZERO);
        };
        let image = self.broker.image();
        let all = request.topic_data.iter();
        let forwarded =
            all.filter(|data| state_of(data, &image).is_some_and(LinkState::is_forwarded));
        let topics = forwarded.filter_map(|data| find(data, &image));
        let waits =
            topics.map(|topic| meter.time_until_allowed(QuotaKey::Produced, topic.name.as_str()));
        let wait = waits.max().unwrap_or_default();
        // With acks=0, the client neither times out nor retries.
        if wait > QUOTA_WAIT_MAX && request.acks != 0 {
            meter.pause_at_least(wait.saturating_sub(QUOTA_WAIT_MAX));
            return None;
        }
        produce::charge(&meter, request);
        Some(wait)
    }

    /// Returns the results for the forwarded topics, or `None` if the client must negotiate another version.
    async fn forward(
        &self,
        original: &ProduceRequest,
        topics: Vec<TopicProduceData>,
        sequences: &Sequences,
        image: &Image,
    ) -> Option<Vec<TopicProduceResponse>> {
        // Only one link at a time is joined.
        let linked = topics.iter().find_map(|data| image.links().topic(find(data, image)?.id));
        let Some(linked) = linked else { return Some(Vec::new()) };
        let Ok(source) = self.broker.link_source(&linked.link) else {
            let unavailable = |data| failed(data, ErrorCode::LeaderNotAvailable, None);
            return Some(topics.iter().map(unavailable).collect());
        };
        let (by_leader, mut results) = self.by_leader(&source, topics, sequences, image);
        let sending = by_leader.into_iter().map(|(leader, topics)| {
            // The ledger needs the offset of every batch, and a switch must know when the source has it.
            let request = ProduceRequest::default()
                .with_transactional_id(original.transactional_id.clone())
                .with_acks(if original.acks == 0 { 1 } else { original.acks })
                .with_timeout_ms(original.timeout_ms)
                .with_topic_data(topics);
            self.send_to_leader(&source, leader, request, image)
        });
        for sent in join_all(sending).await {
            results.extend(sent?);
        }
        let is_stale = |result: &PartitionProduceResponse| {
            ErrorCode::from_code(result.error_code).is_some_and(ErrorCode::is_retriable)
        };
        let stale = results.iter().filter(|topic| topic.partition_responses.iter().any(is_stale));
        let mut stale: Vec<TopicName> = stale
            .filter_map(|topic| {
                Some(lookup(&topic.name, TopicId(topic.topic_id), image)?.name.clone())
            })
            .collect();
        stale.sort();
        stale.dedup();
        if !stale.is_empty() {
            // The client retries. If this fails, so does the retry, which then asks again.
            let _ = Box::pin(source.cluster.refresh(TopicSelection::Topics(stale))).await;
        }
        Some(results)
    }

    /// Divides the partitions among their leaders at the source. Also returns the results of those that cannot be forwarded.
    fn by_leader(
        &self,
        source: &LinkSource,
        topics: Vec<TopicProduceData>,
        sequences: &Sequences,
        image: &Image,
    ) -> (BTreeMap<NodeId, Vec<TopicProduceData>>, Vec<TopicProduceResponse>) {
        let (mut by_leader, mut results) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        let view = source.cluster.view();
        for mut data in topics {
            let Some(topic) = find(&data, image) else { continue };
            let linked = image.links().topic(topic.id);
            let is_recreated = linked
                .zip(view.topics.get(&topic.name))
                .is_some_and(|(it, there)| it.is_recreated_as(there.id));
            if let Some(why) = linked
                .and_then(|it| it.stopped.as_deref())
                .or(is_recreated.then_some("the topic was recreated"))
            {
                let why = format!("link {:?} no longer copies this topic: {why}", source.spec.name);
                results.push(failed(&data, ErrorCode::UnknownTopicOrPartition, Some(&why)));
                continue;
            }
            for partition in std::mem::take(&mut data.partition_data) {
                let index = PartitionIndex(partition.index);
                let there = view.topics.get(&topic.name).and_then(|it| it.partition(index)?.leader);
                let leader = match topic.partition(index) {
                    None => Err(ErrorCode::UnknownTopicOrPartition),
                    // The leader keeps the partition's ledger.
                    Some(here) if here.leader != Some(self.broker.node_id) => {
                        Err(ErrorCode::NotLeaderOrFollower)
                    }
                    Some(_) if sequences.overtakes((topic.id, index), self.broker.date()) => {
                        Err(ErrorCode::NotEnoughReplicas)
                    }
                    Some(_) => there.ok_or(ErrorCode::LeaderNotAvailable),
                };
                let one = data.clone().with_partition_data(vec![partition]);
                match leader {
                    Ok(leader) => add(by_leader.entry(leader).or_default(), one),
                    Err(code) => results.push(failed(&one, code, None)),
                }
            }
        }
        (by_leader, results)
    }

    async fn send_to_leader(
        &self,
        source: &LinkSource,
        leader: NodeId,
        request: ProduceRequest,
        image: &Image,
    ) -> Option<Vec<TopicProduceResponse>> {
        let (code, why) = match self.send(source, leader, &request, Duration::ZERO).await {
            Ok(response) => {
                report_throttling(source, response.throttle_time_ms);
                return Some(self.accept(response, image));
            }
            Err(Failure::VersionTooNew) => return None,
            Err(Failure::Unsupported) => {
                (ErrorCode::UnsupportedVersion, "unsupported version".into())
            }
            Err(Failure::Unavailable(why)) => (ErrorCode::RequestTimedOut, why),
        };
        let message = format!("cannot forward to the source of link {:?}: {why}", source.spec.name);
        debug!(%leader, "{message}");
        Some(request.topic_data.iter().map(|data| failed(data, code, Some(&message))).collect())
    }

    /// Records the appended batches in the ledgers, and removes the source's leaders from the results.
    fn accept(&self, mut response: ProduceResponse, image: &Image) -> Vec<TopicProduceResponse> {
        let now = self.broker.platform.clock.instant();
        let mut ledgers = self.broker.links.switching.ledgers.lock();
        for results in &mut response.responses {
            let topic = lookup(&results.name, TopicId(results.topic_id), image);
            for result in &mut results.partition_responses {
                result.current_leader = PartitionProduceResponse::default().current_leader;
                let index = PartitionIndex(result.index);
                let known = topic.filter(|topic| topic.partition(index).is_some());
                if let Some(topic) = known.filter(|_| result.error_code == 0) {
                    let ledger = ledgers.entry((topic.id, index)).or_default();
                    ledger.forwarded(Offset(result.base_offset), now);
                }
            }
        }
        response.responses
    }
}

/// Tells the operator if the source has throttled a forwarded write.
fn report_throttling(source: &LinkSource, millis: i32) {
    if millis > 0 {
        source.report_recurring("quota", || {
            format!("the source has throttled a forwarded write for {millis} ms. {SHARED_QUOTA}")
        });
    }
}

fn state_of(data: &TopicProduceData, image: &Image) -> Option<LinkState> {
    Some(image.links().topic(find(data, image)?.id)?.state)
}

fn has_state(request: &ProduceRequest, image: &Image, test: impl Fn(LinkState) -> bool) -> bool {
    request.topic_data.iter().filter_map(|data| state_of(data, image)).any(test)
}

/// Returns whether the request writes to a linked topic with a producer id from before this cluster's ids were unique. The id of a
/// transaction is checked when the link changes its state.
fn has_ambiguous_producer(request: &ProduceRequest, image: &Image) -> bool {
    let linked = request.topic_data.iter().filter(|data| state_of(data, image).is_some());
    let records = linked.flat_map(|data| &data.partition_data).filter_map(|it| it.records.as_ref());
    let mut headers = records.filter_map(|records| BatchHeader::read(records).ok());
    request.transactional_id.is_none()
        && headers.any(|it| image.producer_ids().is_ambiguous(it.producer_id))
}

/// Returns whether the records belong to a transaction that the source coordinates.
fn is_source_transaction(broker: &Broker, request: &ProduceRequest, image: &Arc<Image>) -> bool {
    request.transactional_id.is_some() && broker.links.switching.is_at_source(image)
}

/// Returns whether the whole request can be handled here, and at once.
fn is_local(broker: &Broker, request: &ProduceRequest, image: &Arc<Image>) -> bool {
    !has_state(request, image, |state| !matches!(state, LinkState::Copying | LinkState::Switched))
        && !is_source_transaction(broker, request, image)
        && has_roles(broker, request, image)
}

/// Returns whether the partitions of switched topics have stopped being copies. The metadata changes shortly before they do.
fn has_roles(broker: &Broker, request: &ProduceRequest, image: &Image) -> bool {
    let registry = broker.partitions.registry.topics();
    let all = request.topic_data.iter();
    let mut switched = all.filter(|data| state_of(data, image) == Some(LinkState::Switched));
    switched.all(|data| {
        let topic = find(data, image).and_then(|topic| registry.by_id(topic.id));
        let indexes = data.partition_data.iter().map(|one| PartitionIndex(one.index));
        let mut hosted = indexes.filter_map(|index| topic?.partition(index));
        !hosted.any(|hosted| hosted.lock().is_ok_and(|partition| partition.is_linked()))
    })
}

/// Rejects records that a transaction at the source writes to a topic that is not joined.
fn outside_link(data: &TopicProduceData, image: &Image) -> TopicProduceResponse {
    let Some(topic) = find(data, image) else {
        return failed(data, ErrorCode::UnknownTopicOrPartition, None);
    };
    let message = format!(
        "topic {} is not joined, so a transaction that the source of a link coordinates cannot write to it",
        topic.name
    );
    failed(data, ErrorCode::PolicyViolation, Some(&message))
}
