//! Appends the validated records of a produce request to their partitions.

use std::task::Waker;

use config::MinAcks;
use engine::partition::{AcksAll, Lease, ProduceError, Produced};
use protocol::batch::message_set::PRODUCE_BATCHES_SINCE;
use protocol::ids::TopicName;
use protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use protocol::{Acks, ApiKey, ErrorCode};
use storage::log::Appended;
use storage::producer::Origin;

use super::admission::Admission;
use super::pending_acks::PendingAcks;
use super::records::PartitionError;
use super::response::error_response;
use super::{PartitionAppend, ProduceContext, RequestedPartition, TopicAppend};
use crate::access::clients::Direction;
use crate::logs::hosted::{HostedPartition, HostedTopic, Partition};

/// The replication that records need before they are acknowledged.
#[derive(Clone, Copy)]
struct Durability {
    /// The request's `acks`, raised to the topic's `min.acks`.
    acks: Acks,
    min_insync_replicas: Option<i32>,
}

impl ProduceContext {
    /// Appends the records of one topic, and returns its part of the response. A partition that is
    /// added to `pending` has a successful result for now, which its acknowledgement may replace.
    pub(super) fn append_topic(
        &self,
        topic_position: usize,
        topic: TopicAppend,
        pending: &mut PendingAcks,
    ) -> TopicProduceResponse {
        let TopicAppend { name, id, hosted, partitions } = topic;
        let hosted = hosted.as_deref();
        // Unlike a loop, `collect` reuses the allocation of `partitions`.
        let results = partitions.into_iter().enumerate().map(|(position, requested)| {
            let RequestedPartition { index, size_bytes, prepared } = requested;
            let result = match prepared {
                Ok(prepared) => {
                    let topic = hosted.expect("only the records of a hosted topic are prepared");
                    let durability = self.durability(topic);
                    self.append_records(prepared, durability, pending, (topic_position, position))
                }
                Err(error) => Err(error),
            };
            self.partition_response(name.as_str(), hosted, index, size_bytes, result)
        });
        let results = results.collect();
        TopicProduceResponse::default()
            .with_name(name)
            .with_topic_id(id)
            .with_partition_responses(results)
    }

    fn durability(&self, topic: &HostedTopic) -> Durability {
        let config = topic.config();
        let acks = match self.acks.expect("no records are prepared with an invalid `acks`") {
            Acks::Leader if config.min_acks == MinAcks::All => Acks::All,
            requested => requested,
        };
        Durability { acks, min_insync_replicas: config.min_insync_replicas }
    }

    /// Converts the result of an append for the response, and counts an error.
    fn partition_response(
        &self,
        requested_name: &str,
        topic: Option<&HostedTopic>,
        index: i32,
        size_bytes: usize,
        result: Result<Appended, PartitionError>,
    ) -> PartitionProduceResponse {
        match result {
            Ok(appended) => PartitionProduceResponse::default()
                .with_index(index)
                .with_base_offset(appended.base_offset.get())
                .with_log_append_time_ms(appended.log_append_time.map_or(-1, |time| time.get()))
                .with_log_start_offset(appended.log_start_offset.get()),
            Err(error) => {
                if let Some(topic) = topic {
                    topic.metrics.failed_produce_requests.increment();
                    if error.code == ErrorCode::MessageTooLarge {
                        topic.metrics.bytes_rejected.add(size_bytes as u64);
                    }
                }
                self.record_refusal(&error, requested_name, topic.map(|topic| &topic.name));
                error_response(self.version, index, error.explain_link(&self.broker, topic))
            }
        }
    }

    /// Appends one batch. If the response must wait for its acknowledgement, adds the partition to
    /// `pending`, with the `position` of its result in the response.
    fn append_records(
        &self,
        prepared: PartitionAppend,
        durability: Durability,
        pending: &mut PendingAcks,
        position: (usize, usize),
    ) -> Result<Appended, PartitionError> {
        let PartitionAppend { hosted, records, verified_at } = prepared;
        let broker = &self.broker;

        // Validation and decompression can be slow, so they happen before the partition is locked.
        let batch = records.into_batch()?;
        let bytes = batch.size_in_bytes() as u64;
        let record_count = u64::from(batch.header().record_count.unsigned_abs());
        let origin = Origin::Client { verified: verified_at.is_some() };
        let now = broker.wall_time();
        broker.node.peers.clock_check.record_producer_timestamp(batch.header().max_timestamp, now);
        let admission = Admission::new(self, &hosted, &batch, verified_at, now);

        // One lock covers the checks and the append, so no handover or transaction marker can come
        // between them.
        let mut partition = hosted.lock()?;
        // The request may have waited for a thread, a coordinator or this lock, for longer than a
        // lease lasts.
        let lease = broker.node.peers.lease.current();
        let new_producer = admission.check(&mut partition, &lease, pending)?;
        let acks_all = self.awaited_replicas(durability, &partition, &lease, pending);
        let waits_for_replicas = acks_all.is_some();
        let produced = hosted.write(|| partition.produce(vec![batch], now, origin, acks_all));
        if produced.is_ok()
            && let Some(producer) = new_producer
        {
            let tenant = &self.quota_owner.tenant;
            hosted.producer_reservations.lock().add(&broker.node.stored_state, tenant, producer);
        }
        drop(partition);

        let Produced { appended, awaited, wants_sync } = match produced {
            Ok(produced) => produced,
            Err(ProduceError::NotEnoughReplicas) => return Err(ErrorCode::NotEnoughReplicas.into()),
            // A disk that fails takes all partitions of its log dir offline, including this one.
            Err(ProduceError::Append(error)) => {
                return Err(broker.partitions.append_failed(&hosted, &error).into());
            }
        };
        self.record_append(&hosted, bytes, record_count);
        self.record_write(&hosted, bytes as usize, durability.acks);

        // A sync that the response waits for is requested later, for all partitions together.
        let awaits_sync = awaited.is_some_and(|awaited| awaited.needs_sync);
        if wants_sync && !awaits_sync {
            broker.partitions.flush_queue.enqueue_lazy(&hosted);
        }
        if let Some(awaited) = awaited {
            debug_assert!(waits_for_replicas, "a pending append has the request's waker");
            pending.push(hosted, awaited, position);
        }
        Ok(appended)
    }

    /// Returns the conditions of the acknowledgement if the response must wait for all in-sync
    /// replicas, or else `None`.
    fn awaited_replicas(
        &self,
        durability: Durability,
        partition: &Partition,
        lease: &Lease,
        pending: &PendingAcks,
    ) -> Option<AcksAll<Waker>> {
        let min_insync_replicas = match durability.acks {
            Acks::All => durability.min_insync_replicas,
            // A follower may have been elected since its last fetch, and the records would then be
            // truncated. Only its next fetch rules that out, so even `acks=1` waits for it.
            Acks::Leader if self.may_have_been_replaced(partition, lease) => Some(1),
            Acks::Leader | Acks::None => return None,
        };
        let tracker = &self.broker.node.peers.lease;
        let unreachable =
            self.unreachable_nodes.get_or_init(|| tracker.unreachable_nodes()).clone();
        Some(AcksAll { min_insync_replicas, unreachable, waiter: pending.waker() })
    }

    /// Returns whether the controller may have elected another leader without this broker knowing.
    fn may_have_been_replaced(&self, partition: &Partition, lease: &Lease) -> bool {
        let Ok(leader) = partition.leader() else { return false };
        leader.can_be_replaced() && (!lease.is_confirmed() || self.is_unreachable())
    }

    /// Returns whether the controller has found that other brokers cannot reach this one. It then
    /// elects any better replica at once, because no follower could catch up for a handover. A
    /// broker without space has the same mark, but appends nothing anyway.
    fn is_unreachable(&self) -> bool {
        let image = self.broker.node.controller.peek_image();
        image.brokers().get(self.broker.node.id).is_some_and(|broker| broker.read_only)
    }

    fn record_append(&self, hosted: &HostedPartition, bytes: u64, records: u64) {
        hosted.metrics.bytes_in.add(bytes);
        hosted.traffic.bytes_in.add(bytes);
        hosted.metrics.records_in.add(records);
        if self.version < PRODUCE_BATCHES_SINCE {
            hosted.metrics.produce_conversions.add(records);
        }
    }

    fn record_write(&self, hosted: &HostedPartition, bytes: usize, acks: Acks) {
        let Some(activity) = &self.activity else { return };
        activity.record_bytes(&hosted.id.topic, Direction::In, bytes);
        if let Some(now) = activity.record_write(hosted.topic_id, acks) {
            self.broker.access.writers.record(hosted.topic_id, activity, now);
        }
    }

    /// Records an error. `requested` is the name in the request, and `topic` is that of the topic
    /// on this broker.
    fn record_refusal(&self, error: &PartitionError, requested: &str, topic: Option<&TopicName>) {
        let Some(activity) = &self.activity else { return };
        let code = error.code;
        activity.record_error(ApiKey::Produce, code, topic);
        let topic = topic.map_or(requested, TopicName::as_str);
        let now = self.broker.node.platform.clock.instant();
        let refusals = &self.broker.access.refusals;
        match code {
            ErrorCode::UnknownTopicOrPartition => {
                refusals.record_missing_topic(&activity.name, (ApiKey::Produce, code), topic, now);
            }
            _ => refusals.record_write(&activity.name, (code, error.ambiguous_cause()), topic, now),
        }
    }
}
