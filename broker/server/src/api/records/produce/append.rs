//! Appends the validated records of a produce request to their partitions.

use std::sync::Arc;

use config::MinAcks;
use engine::partition::{AcksAll, ProduceError, Produced};
use protocol::batch::RecordBatch;
use protocol::batch::message_set::PRODUCE_BATCHES_SINCE;
use protocol::ids::{ProducerId, TopicName};
use protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use protocol::{Acks, ApiKey, ErrorCode};
use storage::log::Appended;
use storage::producer::Origin;

use super::pending_acks::PendingAcks;
use super::records::{INLINE_DECOMPRESSION_MAX, PartitionError};
use super::response::error_response;
use super::{PartitionAppend, ProduceContext, TopicAppend};
use crate::access::clients::Direction;
use crate::logs::hosted::{HostedPartition, Partition};

/// The replication that records need before they are acknowledged.
#[derive(Clone, Copy)]
struct Durability {
    /// The request's `acks`, raised to the topic's `min.acks`.
    acks: Acks,
    min_insync_replicas: i32,
}

impl ProduceContext {
    pub(super) fn append_topic(
        &self,
        topic_position: usize,
        topic: TopicAppend,
        pending: &mut PendingAcks,
    ) -> TopicProduceResponse {
        let TopicAppend { name, id, hosted, partitions } = topic;
        let partitions = partitions.into_iter().enumerate().map(|(position, (index, prepared))| {
            let appended = prepared.and_then(|prepared| {
                let config = hosted.as_ref().expect("the records were accepted for it").config();
                let acks = match self.acks.expect("the records were accepted with it") {
                    Acks::Leader if config.min_acks == MinAcks::All => Acks::All,
                    requested => requested,
                };
                let durability =
                    Durability { acks, min_insync_replicas: config.min_insync_replicas };
                drop(config);
                self.append_records(prepared, durability, pending, (topic_position, position))
            });
            match appended {
                Ok(appended) => PartitionProduceResponse::default()
                    .with_index(index)
                    .with_base_offset(appended.base_offset.get())
                    .with_log_append_time_ms(appended.log_append_time.map_or(-1, |time| time.get()))
                    .with_log_start_offset(appended.log_start_offset.get()),
                Err(error) => {
                    if let Some(topic) = &hosted {
                        topic.metrics.failed_produce_requests.increment();
                    }
                    self.record_refusal(
                        &error,
                        name.as_str(),
                        hosted.as_ref().map(|topic| &topic.name),
                    );
                    error_response(
                        self.version,
                        index,
                        error.explain_link(&self.broker, hosted.as_deref()),
                    )
                }
            }
        });
        let partitions = partitions.collect();
        TopicProduceResponse::default()
            .with_name(name)
            .with_topic_id(id)
            .with_partition_responses(partitions)
    }

    fn append_records(
        &self,
        PartitionAppend { hosted, records, verified_at }: PartitionAppend,
        durability: Durability,
        pending: &mut PendingAcks,
        position: (usize, usize),
    ) -> Result<Appended, PartitionError> {
        let broker = &self.broker;
        let batch = records.into_batch()?;
        let bytes = batch.size_in_bytes() as u64;
        let records = u64::from(batch.header().record_count.unsigned_abs());
        let origin = Origin::Client { verified: verified_at.is_some() };
        let now = broker.date();
        broker.node.peers.clock_check.witness(batch.header().max_timestamp, now);
        let over_quota = self.quota_owner.storage_quota_error(&hosted.id.topic, 1.0);
        // Tombstones can carry any amount of data in their keys and headers.
        let only_deletes = over_quota.is_some()
            && self.quota_owner.storage_quota_error(&hosted.id.topic, 2.0).is_none()
            && has_only_tombstones(&batch);
        let mut partition = hosted.lock()?;
        // Any other error would keep the client here, while another broker may lead or be about to.
        if partition.has_lost_lease(&self.lease) || partition.is_sealed() {
            partition.defer(&[batch], now);
            if partition.is_sealed() {
                pending.await_successor(Arc::clone(&hosted));
            }
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        if broker.partitions.is_rehearsal() {
            let message = "this broker takes no records, because remote.store.read.only=true prevents their backup";
            return Err(PartitionError {
                message: Some(message.into()),
                ..ErrorCode::PolicyViolation.into()
            });
        }
        if over_quota.is_some()
            && partition.leader().is_ok()
            && !(only_deletes && partition.log().config().compact)
        {
            partition.defer(&[batch], now);
            broker.node.metrics.totals.storage_quota_refusals.increment();
            return Err(PartitionError {
                message: over_quota,
                ..ErrorCode::KafkaStorageError.into()
            });
        }
        let is_open = verified_at.map_or(Ok(()), |verified_at| {
            self.check_not_ended(&partition, verified_at?, batch.header().producer_id)
        });
        if let Err(code) = is_open.and_then(|()| broker.partitions.check_space(hosted.log_dir())) {
            if code.is_retriable() {
                partition.defer(&[batch], now);
            }
            return Err(self.explain_full_disk(&hosted, code));
        }
        let new_producer = self.admit_producer(&hosted, &partition, &batch)?;
        let all = self.awaited_replicas(durability, &partition).map(|min_insync_replicas| {
            let silence = self.silence.get_or_init(|| broker.node.peers.lease.silence()).clone();
            AcksAll { min_insync_replicas, unreachable: silence, waiter: pending.waker() }
        });
        let produced = hosted.write(|| partition.produce(vec![batch], now, origin, all));
        if let Some(producer) = new_producer.filter(|_| produced.is_ok()) {
            hosted.producer_reservations.lock().add(
                &broker.node.stored_state,
                &self.quota_owner.tenant,
                producer,
            );
        }
        drop(partition);
        let Produced { appended, awaited, wants_sync } =
            produced.map_err(|error| self.record_failure(&hosted, error, bytes))?;
        self.record_append(&hosted, bytes, records);
        self.record_write(&hosted, bytes as usize, durability.acks);
        if wants_sync && !awaited.is_some_and(|awaited| awaited.needs_sync) {
            broker.partitions.flush_queue.note(&hosted);
        }
        if let Some(awaited) = awaited {
            pending.push(hosted, awaited, position);
        }
        Ok(appended)
    }

    /// Returns the least size of the ISR if the response waits for all its members, or else `None`.
    fn awaited_replicas(&self, durability: Durability, partition: &Partition) -> Option<i32> {
        match durability.acks {
            Acks::All => Some(durability.min_insync_replicas),
            Acks::Leader if partition.leader().is_ok_and(|leader| leader.can_be_replaced()) => {
                // A follower may have been elected since its last fetch. Only its next one rules
                // that out.
                let may_be_replaced = !self.lease.is_confirmed() || self.is_unreachable();
                may_be_replaced.then_some(1)
            }
            Acks::Leader | Acks::None => None,
        }
    }

    /// Returns whether the controller has found that other brokers cannot reach this one. It then
    /// elects any better replica at once, because no follower could catch up for a handover. A
    /// broker without space has the same mark, but appends nothing anyway.
    fn is_unreachable(&self) -> bool {
        let image = self.broker.node.controller.peek_image();
        image.brokers().get(self.broker.node.id).is_some_and(|broker| broker.read_only)
    }

    /// Adds a message to an error if a full disk has caused it.
    fn explain_full_disk(&self, hosted: &HostedPartition, code: ErrorCode) -> PartitionError {
        let broker = &self.broker;
        let is_full = code == ErrorCode::KafkaStorageError
            && !broker.partitions.dirs[hosted.log_dir()].space.has_space();
        let message = is_full.then(|| {
            format!(
                "the disk of broker {} is full (storage.min.free.bytes), or has no inodes left",
                broker.node.id
            )
        });
        PartitionError { message, ..code.into() }
    }

    /// Returns the batch's producer if it is new to the partition. Fails if the tenant cannot pay
    /// for its state.
    fn admit_producer(
        &self,
        hosted: &HostedPartition,
        partition: &Partition,
        batch: &RecordBatch,
    ) -> Result<Option<ProducerId>, PartitionError> {
        let producer = batch.header().producer_id;
        if producer == ProducerId::NONE
            || partition.log().producers().get(producer).is_some()
            || partition.leader().is_err()
        {
            return Ok(None);
        }
        let first = (producer, batch.header().base_sequence);
        let now = self.broker.node.platform.clock.instant();
        let mut reservations = hosted.producer_reservations.lock();
        if reservations.admit(&self.broker.node.stored_state, &self.quota_owner.tenant, first, now)
        {
            return Ok(Some(producer));
        }
        // The refusal must expire, even if nothing is ever appended.
        hosted.record_change();
        let message =
            "the client's producer ids and groups have used up its part of client.memory.max.bytes";
        Err(PartitionError { message: Some(message.into()), ..ErrorCode::KafkaStorageError.into() })
    }

    /// Records a failed append, and returns its error code.
    fn record_failure(
        &self,
        hosted: &HostedPartition,
        error: ProduceError,
        bytes: u64,
    ) -> ErrorCode {
        match error {
            ProduceError::NotEnoughReplicas => ErrorCode::NotEnoughReplicas,
            ProduceError::Append(error) => {
                // A disk that fails takes all partitions of its log dir offline, including this
                // one.
                let code = self.broker.partitions.append_failed(hosted, &error);
                if code == ErrorCode::MessageTooLarge {
                    hosted.metrics.bytes_rejected.add(bytes);
                }
                code
            }
        }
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
        activity.note_bytes(&hosted.id.topic, Direction::In, bytes);
        if let Some(now) = activity.record_write(hosted.topic_id, acks) {
            self.broker.access.writers.note(hosted.topic_id, activity, now);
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

/// Returns whether a batch only deletes keys, which lets compaction free space.
fn has_only_tombstones(batch: &RecordBatch) -> bool {
    let records = batch.records_within(INLINE_DECOMPRESSION_MAX);
    records.is_ok_and(|records| {
        records.with_headers_max(0).all(|record| record.is_ok_and(|record| record.value.is_none()))
    })
}
