//! Produce (key 0): appends record batches to partitions.
//!
//! The handler first validates the records of all partitions without holding a lock ([`records`]).
//! It then locks one partition at a time, runs the [`admission`] checks, and appends its records.
//! With `acks=all` or `min.acks=all` the response waits until all partitions have acknowledged them
//! ([`pending_acks`]).
//!
//! Incoming records are copied only once, into the log's memory map. Only producers from before
//! Kafka 0.11 need a conversion, which runs on the blocking pool.

mod admission;
mod append;
pub(in crate::api) mod pending_acks;
mod records;
mod response;
mod transaction;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use engine::controller::check_not_registry_topic;
use engine::machine::MarkerCursor;
use engine::metadata::{ProducerIds, QuotaKey, TopicRef};
use engine::partition::UnreachableNodes;
use engine::txn::TransactionalId;
use protocol::Acks;
use protocol::batch::message_set::{PRODUCE_BATCHES_SINCE, SMALL_LEN_MAX};
use protocol::ids::{PartitionIndex, ProducerId, TopicId, TopicName};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{ProduceRequest, ProduceResponse, TopicName as WireTopicName};
use tokio::time::Instant;
use uuid::Uuid;

use self::pending_acks::PendingAcks;
use self::records::{INLINE_DECOMPRESSION_MAX, PartitionError, Records};
use self::response::{close_with, without_response};
use super::leader_hints;
use super::writer::Writer;
use crate::Broker;
use crate::access::clients::Activity;
use crate::access::permissions::Permissions;
use crate::api::meter::{QuotaMeter, QuotaOwner};
use crate::api::prelude::*;
use crate::logs::hosted::{HostedPartition, HostedTopic};
use crate::logs::topic::produce_rules;

impl Api for ProduceRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=13;
    const NEEDS: &str = "Write on each Topic; Write on TransactionalId, if there is one";

    shape!(
        topic_data(name, topic_id).partition_data(index) => responses.partition_responses(index) { base_offset: -1 }
    );

    fn refuse(self, rejection: &Rejection) -> Stage<ProduceResponse> {
        if self.acks == 0 {
            return close_with(rejection.code);
        }
        let mut response = ProduceResponse::default();
        self.refuse_items(rejection, &mut response);
        Stage::Ready(response)
    }

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        if let Some(id) = &self.transactional_id {
            authorization.permissions.require(
                Operation::Write,
                ResourceType::TransactionalId,
                id,
            )?;
        }
        let check = |permissions: &Permissions, topic: &TopicProduceData| {
            permissions.require_topic(Operation::Write, &topic.name, topic.topic_id)
        };
        if self.acks == 0 {
            // There is no response in which to report per-topic errors.
            for topic in &self.topic_data {
                check(authorization.permissions, topic)?;
            }
            return Ok(());
        }
        authorization.each(self, |request| &mut request.topic_data, check);
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<ProduceResponse> {
        let Some(meter) = QuotaMeter::of(&call) else { return produce(&call, request, None) };
        charge_quotas(&meter, &request);
        let stage = produce(&call, request, Some(&meter));
        // The connection may have begun to pause by the time that the response is complete.
        let pause = meter.throttle_time();
        stage.map(move |response| response.with_throttle_time_ms(pause.max(meter.throttle_time())))
    }
}

/// Charges the records of a request to the quotas of its client and its topics.
fn charge_quotas(meter: &QuotaMeter, request: &ProduceRequest) {
    let topics = request.topic_data.iter().map(|topic| {
        let records = topic.partition_data.iter();
        let records = records.filter_map(|partition| partition.records.as_ref());
        (&*topic.name.0, topic.topic_id, records.map(Bytes::len).sum())
    });
    meter.charge_topics(QuotaKey::Produced, topics);
}

fn produce(
    call: &Call<'_>,
    request: ProduceRequest,
    meter: Option<&QuotaMeter>,
) -> Stage<ProduceResponse> {
    let acks = Acks::from_code(request.acks);
    let context = ProduceContext {
        broker: Arc::clone(call.broker),
        listener: Arc::clone(&call.peer.listener),
        version: call.version(),
        writer: Writer::of(call),
        quota_owner: QuotaOwner::new(call, meter.cloned()),
        activity: call.peer.activity(),
        acks,
        unreachable_nodes: OnceLock::new(),
        timeout: duration(request.timeout_ms),
        transaction: request.transactional_id.as_ref().map(|id| TransactionalId::new(id)),
    };
    if context.version >= PRODUCE_BATCHES_SINCE {
        return validate_and_append(context, request.topic_data, INLINE_DECOMPRESSION_MAX);
    }
    let broker = Arc::clone(call.broker);
    let topics = request.topic_data;
    let quota_owner = context.quota_owner.clone();
    let convert = move || validate_and_append(context, topics, SMALL_LEN_MAX);
    Stage::Running(Box::pin(
        async move { quota_owner.run(&broker.records.conversions, convert).await },
    ))
}

/// Decompresses at most `decompression_budget` bytes on the current thread, and defers the rest.
fn validate_and_append(
    context: ProduceContext,
    topics: Vec<TopicProduceData>,
    mut decompression_budget: usize,
) -> Stage<ProduceResponse> {
    let topics = topics.into_iter();
    let mut topics: Vec<_> =
        topics.map(|topic| context.prepare_topic(topic, &mut decompression_budget)).collect();
    let partitions_to_verify = context.partitions_to_verify(&mut topics);
    if partitions_to_verify.is_none() && topics.iter().all(TopicAppend::is_validated) {
        return context.append(topics);
    }
    // `Running` makes the connection's later requests wait, so that their records cannot overtake
    // these.
    Stage::Running(Box::pin(async move {
        let broker = Arc::clone(&context.broker);
        if let Some(requested) = partitions_to_verify {
            context.verify(requested, &mut topics).await;
        }
        if topics.iter().all(TopicAppend::is_validated) {
            return context.append(topics);
        }
        // The deferred validation would hold up the other connections of this thread.
        let queue = &broker.records.decompressions;
        context.quota_owner.clone().run(queue, move || context.append(topics)).await
    }))
}

/// A produce request in progress.
struct ProduceContext {
    broker: Arc<Broker>,
    /// The listener that the client is connected to.
    listener: Arc<str>,
    version: i16,
    writer: Writer,
    quota_owner: QuotaOwner,
    activity: Option<Arc<Activity>>,
    /// `None` if the number in the request is invalid.
    acks: Option<Acks>,
    /// The nodes that have stopped responding, and so cannot acknowledge the records. Only read if
    /// records wait for replicas.
    unreachable_nodes: OnceLock<UnreachableNodes>,
    /// The maximum time to wait for the replicas to acknowledge the records.
    timeout: Duration,
    /// The transactional id, if the records belong to a transaction.
    transaction: Option<TransactionalId>,
}

/// The records for one topic.
struct TopicAppend {
    name: WireTopicName,
    id: Uuid,
    hosted: Option<Arc<HostedTopic>>,
    /// In the order of the request.
    partitions: Vec<RequestedPartition>,
}

/// One partition of a request, which may already have been refused.
struct RequestedPartition {
    index: i32,
    /// The size of its records in the request.
    size_bytes: usize,
    prepared: Result<PartitionAppend, PartitionError>,
}

/// The records for an existing partition. Their validation may still be deferred.
struct PartitionAppend {
    hosted: Arc<HostedPartition>,
    records: Records,
    /// The partition's position in its sequence of transaction markers, saved before asking the
    /// coordinator to verify the transaction. The append uses it to detect whether the transaction
    /// has ended in the meantime. Holds an error if the verification failed.
    verified_at: Option<Result<MarkerCursor, ErrorCode>>,
}

impl TopicAppend {
    fn is_validated(&self) -> bool {
        for partition in &self.partitions {
            if let Ok(prepared) = &partition.prepared
                && !prepared.records.is_validated()
            {
                return false;
            }
        }
        true
    }
}

impl ProduceContext {
    fn prepare_topic(
        &self,
        topic: TopicProduceData,
        decompression_budget: &mut usize,
    ) -> TopicAppend {
        let TopicProduceData { name, topic_id: id, partition_data, .. } = topic;
        let reference = if self.version >= 13 {
            TopicRef::Id(TopicId(id))
        } else {
            TopicRef::Name(name.as_str())
        };
        let hosted = self.broker.partitions.registry.topics().topic(reference).cloned();
        let mut partitions = Vec::with_capacity(partition_data.len());
        for data in partition_data {
            if let Some(topic) = &hosted {
                topic.metrics.produce_requests.increment();
            }
            let index = data.index;
            let size_bytes = data.records.as_ref().map_or(0, Bytes::len);
            let prepared =
                self.prepare_partition(reference, hosted.as_deref(), data, decompression_budget);
            partitions.push(RequestedPartition { index, size_bytes, prepared });
        }
        // Copy the name: the response may wait, and the original would keep the whole request in
        // memory.
        let name = WireTopicName(wire(&name));
        TopicAppend { name, id, hosted, partitions }
    }

    /// Finds the partition and validates its records, without taking its lock.
    fn prepare_partition(
        &self,
        reference: TopicRef<&str>,
        topic: Option<&HostedTopic>,
        data: PartitionProduceData,
        decompression_budget: &mut usize,
    ) -> Result<PartitionAppend, PartitionError> {
        if self.acks.is_none() {
            return Err(ErrorCode::InvalidRequiredAcks.into());
        }
        let index = PartitionIndex(data.index);
        let missing = || self.missing_partition_error(reference, index);
        let topic = topic.ok_or_else(missing)?;
        self.writer.check(&topic.name)?;
        if *topic.name == *TopicName::SCHEMAS {
            self.check_schemas_writable()?;
        }
        let hosted = Arc::clone(topic.partition(index).ok_or_else(missing)?);
        let decompression_limits = self.broker.decompression_limits();
        let rules = produce_rules(
            &topic.config(),
            self.version,
            self.broker.wall_time(),
            decompression_limits,
        );
        let bytes = data.records.unwrap_or_default();
        let records = Records::validate_inline(bytes, rules, decompression_budget)?;
        if self.transaction.is_none() && records.transaction().is_some() {
            // The producer was not authorized for that transaction, which may belong to another
            // client (CVE-2018-17196).
            return Err(ErrorCode::TransactionalIdAuthorizationFailed.into());
        }
        if let Some(header) = records.header() {
            self.check_producer_id(topic, header.producer_id)?;
        }
        Ok(PartitionAppend { hosted, records, verified_at: None })
    }

    /// Refuses a producer id that Kafka assigned before this cluster was adopted, if a link has
    /// copied the topic. A copied producer with the same id would make the records look like
    /// duplicates.
    fn check_producer_id(&self, topic: &HostedTopic, id: ProducerId) -> Result<(), PartitionError> {
        // Sapwood assigns no low ids, so the common case does not look at the metadata.
        if !ProducerIds::is_low(id) {
            return Ok(());
        }
        let image = self.broker.node.controller.peek_image();
        if !image.producer_ids().is_ambiguous(id) || image.links().topic(topic.id).is_none() {
            return Ok(());
        }
        let reason = "The source of a link may have given this producer's id to another one. \
                   Restart the producer.";
        Err(PartitionError::with_message(ErrorCode::PolicyViolation, reason.into()))
    }

    /// Refuses records for the registry's topic, with Kafka's error for internal topics.
    fn check_schemas_writable(&self) -> Result<(), PartitionError> {
        let image = self.broker.image();
        if let Err(refusal) = check_not_registry_topic(TopicName::SCHEMAS, "write records", &image)
        {
            let code = ErrorCode::InvalidTopicException;
            return Err(PartitionError::with_message(code, refusal.message));
        }
        Ok(())
    }

    fn missing_partition_error(&self, topic: TopicRef<&str>, index: PartitionIndex) -> ErrorCode {
        match topic {
            TopicRef::Name(name) if TopicName::new(name).is_err() => {
                ErrorCode::InvalidTopicException
            }
            _ => self.broker.partitions.why_not_hosted(topic, index),
        }
    }

    /// Appends the accepted records, and returns the response for all partitions.
    fn append(self, topics: Vec<TopicAppend>) -> Stage<ProduceResponse> {
        let partitions = topics.iter().map(|topic| topic.partitions.len()).sum();
        let mut pending = PendingAcks::with_capacity(partitions);
        let topics = topics.into_iter().enumerate();
        let responses =
            topics.map(|(position, topic)| self.append_topic(position, topic, &mut pending));
        let mut response = ProduceResponse::default().with_responses(responses.collect());
        let Self { broker, listener, version, timeout, .. } = self;
        pending.request_syncs(&broker);
        if matches!(self.acks, Some(Acks::None)) {
            return without_response(&response);
        }
        if pending.is_empty() {
            leader_hints::in_produce(&broker, &listener, version, &mut response);
            return Stage::Ready(response);
        }
        // The records have their offsets, so the connection's later requests need not wait.
        let since = Instant::now();
        Stage::waiting(async move {
            let mut response = pending.await_all(&broker, response, since, timeout).await;
            leader_hints::in_produce(&broker, &listener, version, &mut response);
            response
        })
    }
}
