//! Admission control: the checks that a batch must pass, under the lock of its partition, before it
//! is appended.
//!
//! A check that refuses a batch for a temporary reason tells the partition so. The producer's next
//! batches may already be in flight, and must then get a retriable error too, instead of
//! OUT_OF_ORDER_SEQUENCE_NUMBER.

use std::slice;
use std::sync::Arc;

use engine::machine::MarkerCursor;
use engine::partition::Lease;
use protocol::ErrorCode;
use protocol::batch::RecordBatch;
use protocol::ids::{ProducerId, TimestampMs};

use super::ProduceContext;
use super::pending_acks::PendingAcks;
use super::records::{INLINE_DECOMPRESSION_MAX, PartitionError};
use crate::logs::hosted::{HostedPartition, Partition, PartitionGuard};

/// The multiple of a storage quota up to which a compacted topic still accepts tombstones. They
/// need a limit too, because their keys and headers can carry any amount of data.
const TOMBSTONE_QUOTA_FACTOR: f64 = 2.0;

/// A batch that awaits admission to a partition.
pub(super) struct Admission<'a> {
    context: &'a ProduceContext,
    hosted: &'a Arc<HostedPartition>,
    batch: &'a RecordBatch,
    /// See [`super::PartitionAppend::verified_at`].
    verified_at: Option<Result<MarkerCursor, ErrorCode>>,
    /// The message for the client, if the topic has reached a storage quota.
    storage_quota_error: Option<String>,
    /// True if the batch may exceed that quota in a compacted topic.
    has_exempt_tombstones: bool,
    now: TimestampMs,
}

impl<'a> Admission<'a> {
    /// Prepares the checks. This may decompress the batch, so the partition must not be locked yet.
    pub(super) fn new(
        context: &'a ProduceContext,
        hosted: &'a Arc<HostedPartition>,
        batch: &'a RecordBatch,
        verified_at: Option<Result<MarkerCursor, ErrorCode>>,
        now: TimestampMs,
    ) -> Self {
        let topic = &hosted.id.topic;
        let storage_quota_error = context.quota_owner.storage_quota_error(topic, 1.0);
        let has_exempt_tombstones = storage_quota_error.is_some()
            && context.quota_owner.storage_quota_error(topic, TOMBSTONE_QUOTA_FACTOR).is_none()
            && has_only_tombstones(batch);
        Self {
            context,
            hosted,
            batch,
            verified_at,
            storage_quota_error,
            has_exempt_tombstones,
            now,
        }
    }

    /// Runs all checks. Returns the batch's producer if it is new to the partition, and so needs a
    /// reservation once the append has succeeded.
    pub(super) fn check(
        mut self,
        partition: &mut PartitionGuard<'_>,
        lease: &Lease,
        pending: &mut PendingAcks,
    ) -> Result<Option<ProducerId>, PartitionError> {
        // Leadership comes first. Any other error would keep the client on this broker, while
        // another one may lead or be about to.
        self.check_leadership(partition, lease, pending)?;
        self.check_store_is_writable()?;
        self.check_storage_quota(partition)?;
        self.check_transaction(partition)?;
        self.check_disk_space(partition)?;
        self.check_producer_memory(partition)
    }

    /// Refuses the batch if the lease is lost, or a handover is in progress.
    fn check_leadership(
        &self,
        partition: &mut PartitionGuard<'_>,
        lease: &Lease,
        pending: &mut PendingAcks,
    ) -> Result<(), PartitionError> {
        if !partition.has_lost_lease(lease) && !partition.is_sealed() {
            return Ok(());
        }
        self.expect_retry(partition);
        if partition.is_sealed() {
            pending.await_successor(Arc::clone(self.hosted));
        }
        Err(ErrorCode::NotLeaderOrFollower.into())
    }

    /// Refuses the batch if it could never be backed up.
    fn check_store_is_writable(&self) -> Result<(), PartitionError> {
        let broker = &self.context.broker;
        if broker.partitions.is_rehearsal() {
            let message = "this broker accepts no records, because remote.store.read.only=true prevents their backup";
            return Err(PartitionError::with_message(ErrorCode::PolicyViolation, message.into()));
        }
        Ok(())
    }

    /// Refuses the batch if its topic has reached a storage quota.
    fn check_storage_quota(
        &mut self,
        partition: &mut PartitionGuard<'_>,
    ) -> Result<(), PartitionError> {
        let Some(message) = self.storage_quota_error.take() else { return Ok(()) };
        // The append fails anyway, with the error that sends the client to the leader.
        if partition.leader().is_err() {
            return Ok(());
        }
        // Tombstones let compaction free space, which is the way back below the quota.
        if self.has_exempt_tombstones && partition.log().config().compact {
            return Ok(());
        }
        self.expect_retry(partition);
        self.context.broker.node.metrics.totals.storage_quota_refusals.increment();
        Err(PartitionError::with_message(ErrorCode::KafkaStorageError, message))
    }

    /// Refuses the batch if the verification of its transaction has failed, or the transaction may
    /// have ended since (KIP-890).
    fn check_transaction(&self, partition: &mut PartitionGuard<'_>) -> Result<(), PartitionError> {
        let result = match self.verified_at {
            None => return Ok(()),
            Some(Err(code)) => Err(code),
            Some(Ok(cursor)) => {
                self.context.check_not_ended(partition, cursor, self.batch.header().producer_id)
            }
        };
        if let Err(code) = result {
            return Err(self.refuse(partition, code));
        }
        Ok(())
    }

    /// Refuses the batch if its log dir does not work, or has little free space.
    fn check_disk_space(&self, partition: &mut PartitionGuard<'_>) -> Result<(), PartitionError> {
        if let Err(code) = self.context.broker.partitions.check_space(self.hosted.log_dir()) {
            return Err(self.refuse(partition, code));
        }
        Ok(())
    }

    /// Refuses the first batch of a producer if its tenant has no headroom for the producer's
    /// state. Returns the producer if it is new to the partition.
    fn check_producer_memory(
        &self,
        partition: &Partition,
    ) -> Result<Option<ProducerId>, PartitionError> {
        let producer = self.batch.header().producer_id;
        if producer == ProducerId::NONE
            || partition.log().producers().get(producer).is_some()
            || partition.leader().is_err()
        {
            return Ok(None);
        }
        let node = &self.context.broker.node;
        let tenant = &self.context.quota_owner.tenant;
        let first_batch = (producer, self.batch.header().base_sequence);
        let now = node.platform.clock.instant();
        let mut reservations = self.hosted.producer_reservations.lock();
        if reservations.admit(&node.stored_state, tenant, first_batch, now) {
            return Ok(Some(producer));
        }
        // The refusal must expire, even if nothing is ever appended.
        self.hosted.record_change();
        let message =
            "the client's producer ids and groups have used up its part of client.memory.max.bytes";
        Err(PartitionError::with_message(ErrorCode::KafkaStorageError, message.into()))
    }

    /// Tells the partition that the producer will send this batch again.
    fn expect_retry(&self, partition: &mut PartitionGuard<'_>) {
        partition.defer(slice::from_ref(self.batch), self.now);
    }

    /// Refuses the batch with this code, and adds a message if a full disk is the cause.
    fn refuse(&self, partition: &mut PartitionGuard<'_>, code: ErrorCode) -> PartitionError {
        if code.is_retriable() {
            self.expect_retry(partition);
        }
        let broker = &self.context.broker;
        if code == ErrorCode::KafkaStorageError
            && !broker.partitions.dirs[self.hosted.log_dir()].space.has_space()
        {
            let message = format!(
                "the disk of broker {} is full (storage.min.free.bytes), or has no inodes left",
                broker.node.id
            );
            return PartitionError::with_message(code, message);
        }
        code.into()
    }
}

/// Returns whether a batch only deletes keys.
fn has_only_tombstones(batch: &RecordBatch) -> bool {
    let Ok(records) = batch.records_within(INLINE_DECOMPRESSION_MAX) else { return false };
    for record in records.with_headers_max(0) {
        let is_tombstone = record.is_ok_and(|record| record.value.is_none());
        if !is_tombstone {
            return false;
        }
    }
    true
}
