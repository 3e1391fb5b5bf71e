//! Acquires records from the partitions of a session, and waits if there are none.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::partition::Offsets;
use engine::share::{AcquireRequest, Acquired, Key};
use protocol::ErrorCode;
use protocol::acl::ResourceType;
use protocol::batch::RecordBatch;
use protocol::ids::Offset;
use protocol::messages::ShareFetchRequest;
use tokio::time::{Instant, timeout_at};

use super::batches::{self, SelectOptions};
use super::queue_slot::{Delivery, QueueSlot};
use super::read_position::ReadPosition;
use crate::Broker;
use crate::access::permissions::Permissions;
use crate::api::call::Call;
use crate::api::convert::duration;
use crate::api::meter::{QuotaMeter, QuotaOwner};
use crate::api::records::resources::response_bytes_max;
use crate::api::share::exchange::Exchange;
use crate::logs::reads;
use crate::logs::reads::Chunk;
use crate::logs::remote::cache::{LoadCompletion, NotRead};
use crate::queues::notifier::Notifier;
use crate::queues::partition::{Attachment, SharePartition, isolation};
use crate::queues::read_ahead::{self, ReadAhead};
use crate::queues::sessions::{PartitionKey, Session};
use crate::scheduling::{OversizePermit, Reservation};
use crate::telemetry::choices::MemoryCategory;

/// The maximum time that a fetch waits for a window to be loaded, whatever its own limit is. A
/// group that starts at the end of the log has then stored its start offset before the member sees
/// its first empty response.
const LOAD_WAIT: Duration = Duration::from_secs(1);
/// The time for which a response with nothing but errors is delayed, because clients retry at once.
const ERROR_DELAY: Duration = Duration::from_millis(50);

/// The part of a fetch that acquires records.
pub(super) struct Acquisition {
    broker: Arc<Broker>,
    session: Arc<Session>,
    permissions: Permissions,
    quota_owner: QuotaOwner,
    meter: Option<QuotaMeter>,
    /// The reservation for the records until the response is built.
    memory: Reservation,
    /// The bytes of records for which the tenant had headroom, and the permit for a larger first
    /// batch.
    response_bytes_max: usize,
    oversize: Option<OversizePermit>,
    notifier: Arc<Notifier>,
    /// The records that are on their way from the store. They are acquired only when they have
    /// arrived.
    remote_reads: Vec<LoadCompletion>,
    /// The partitions, in the order in which they are read.
    queue_slots: Vec<(PartitionKey, Result<QueueSlot, ErrorCode>)>,
    /// The number of records that the member has asked for, and the number that it may take
    /// although others wait.
    records_max: i64,
    records_within_timeout: i64,
    /// The records and bytes that still fit into the response.
    demand: AcquireRequest,
    bytes_left: usize,
    bytes_min: usize,
    deadline: Instant,
    deliveries: BTreeMap<PartitionKey, Result<Delivery, ErrorCode>>,
}

impl Acquisition {
    pub(super) fn new(
        call: &Call<'_>,
        request: &ShareFetchRequest,
        exchange: &mut Exchange,
        meter: Option<QuotaMeter>,
    ) -> Self {
        let broker = Arc::clone(call.broker);
        let session = Arc::clone(&exchange.session);
        let mut state = session.state.lock();
        let fetches = request.max_records > 0 && request.max_bytes > 0;
        let fetched =
            state.partitions.iter().filter(|(_, partition)| partition.is_fetched && fetches);
        let mut partition_keys = Vec::from_iter(fetched.map(|(partition_key, _)| *partition_key));
        let first = state.fetches % partition_keys.len().max(1);
        partition_keys.rotate_left(first);
        state.fetches += 1;
        let records_within_timeout =
            if fetches { state.processing_time.record_fetch(Instant::now()) } else { 0 };
        drop(state);
        let memory = call.peer.memory_pool(&broker).reserve(MemoryCategory::Responses, 0);
        let response_bytes_max = response_bytes_max(memory.memory_pool());
        let limit = response_bytes_max.min(broker.config().network.fetch_max_bytes);
        let mut this = Self {
            permissions: call.permissions.clone(),
            quota_owner: QuotaOwner::new(call, meter.clone()),
            meter,
            memory,
            response_bytes_max,
            oversize: None,
            notifier: Arc::default(),
            remote_reads: Vec::new(),
            queue_slots: Vec::new(),
            records_max: request.max_records.into(),
            records_within_timeout,
            demand: AcquireRequest {
                member: Arc::clone(&session.holder),
                records: 0,
                has_others: false,
            },
            bytes_left: usize::try_from(request.max_bytes).unwrap_or(0).min(limit),
            bytes_min: usize::try_from(request.min_bytes.min(request.max_bytes))
                .unwrap_or(0)
                .min(limit),
            deadline: Instant::now() + duration(request.max_wait_ms),
            deliveries: BTreeMap::new(),
            broker,
            session,
        };
        this.queue_slots = partition_keys
            .into_iter()
            .map(|partition_key| {
                (
                    partition_key,
                    exchange
                        .authorize_topic(partition_key.0)
                        .and_then(|()| this.queue_slot(partition_key)),
                )
            })
            .collect();
        this
    }

    /// Returns a queue slot at a share-partition, and attaches the session to it if needed.
    fn queue_slot(&self, partition_key: PartitionKey) -> Result<QueueSlot, ErrorCode> {
        let known = self
            .session
            .state
            .lock()
            .partitions
            .get(&partition_key)
            .and_then(|partition| partition.attachment.clone());
        let attachment =
            match known.filter(|attached| !attached.share.is_closed()) {
                Some(attachment) => attachment,
                None => {
                    let key = Key {
                        group: Arc::clone(self.session.group()),
                        topic: partition_key.0,
                        partition: partition_key.1,
                    };
                    let attachment = Arc::new(self.broker.queues.attach(key, &self.session)?);
                    self.session.state.lock().partitions.entry(partition_key).and_modify(
                        |partition| partition.attachment = Some(Arc::clone(&attachment)),
                    );
                    attachment
                }
            };
        Ok(QueueSlot::new(attachment, Arc::clone(&self.notifier)))
    }

    /// Returns the records and the errors of the partitions that have any, and the permit if they
    /// exceed the headroom of the tenant.
    pub(super) async fn run(
        mut self,
    ) -> (BTreeMap<PartitionKey, Result<Delivery, ErrorCode>>, Option<OversizePermit>) {
        let mut queue_slots = std::mem::take(&mut self.queue_slots);
        let mut has_ended = self.session.has_ended.subscribe();
        let loaded_by = Instant::now() + LOAD_WAIT;
        for Attachment { share, round_trip, .. } in queue_slots
            .iter()
            .flat_map(|(_, queue_slot)| queue_slot)
            .map(|queue_slot| &*queue_slot.attachment)
        {
            if share.with(|state| state.state_failure.is_none()) {
                drop(timeout_at(loaded_by, share.confirmed(*round_trip)).await);
            }
        }
        let mut reattached = BTreeSet::new();
        let broker = Arc::clone(&self.broker);
        let group = Arc::clone(self.session.group());
        let mut hint = std::pin::pin!(broker.queues.hints.await_hint(&group));
        while !*has_ended.borrow_and_update() && self.may_still_read(&queue_slots) {
            let is_last = Instant::now() >= self.deadline;
            let mut wake_at = self.deadline;
            self.demand.records = self.fair_record_limit(&queue_slots);
            for (partition_key, queue_slot) in &mut queue_slots {
                if queue_slot
                    .as_ref()
                    .is_ok_and(|queue_slot| queue_slot.attachment.share.is_closed())
                {
                    // A broker that is stopping closes each new one at once.
                    *queue_slot = if reattached.insert(*partition_key) {
                        self.queue_slot(*partition_key)
                    } else {
                        Err(ErrorCode::NotLeaderOrFollower)
                    };
                }
                let Ok(open) = queue_slot else { continue };
                let pause = self
                    .meter
                    .as_ref()
                    .map(|meter| meter.fetch_delay(&open.attachment.share.hosted.id.topic));
                if let Some(pause) = pause.filter(|pause| !pause.is_zero()) {
                    // The other members must not wait for this one's quota.
                    (*queue_slot, wake_at) =
                        (self.queue_slot(*partition_key), wake_at.min(Instant::now() + pause));
                } else if let Err(code) =
                    self.acquire_from_partition(*partition_key, open, is_last).await
                {
                    *queue_slot = Err(code);
                }
            }
            if is_last || !self.deliveries.is_empty() {
                break;
            } else if queue_slots.iter().any(|(_, queue_slot)| queue_slot.is_err()) {
                self.deadline = self.deadline.min(Instant::now() + ERROR_DELAY);
            }
            let is_empty = self.remote_reads.is_empty();
            let remote_read =
                Box::pin(LoadCompletion::first_of(std::mem::take(&mut self.remote_reads)));
            tokio::select! {
                biased;
                _ = timeout_at(wake_at.min(self.deadline), self.notifier.0.notified()) => {}
                _ = has_ended.changed() => {}
                () = remote_read => {}
                () = &mut hint, if is_empty => self.deadline = Instant::now(),
            }
        }
        if let records @ 1.. = self.deliveries.values().flatten().map(Delivery::records).sum() {
            self.session.state.lock().processing_time.record_delivery(Instant::now(), records);
        }
        self.deliveries.extend(queue_slots.into_iter().filter_map(
            |(partition_key, queue_slot)| Some((partition_key, Err(queue_slot.err()?))),
        ));
        (self.deliveries, self.oversize)
    }

    /// Returns the number of records that this fetch may take. A slow member leaves the waiting
    /// ones their parts of the backlog.
    fn fair_record_limit(
        &self,
        queue_slots: &[(PartitionKey, Result<QueueSlot, ErrorCode>)],
    ) -> i64 {
        if self.records_max <= self.records_within_timeout {
            return self.records_max;
        }
        let mut backlog = 0_u64;
        let mut fetches = 1;
        for queue_slot in queue_slots.iter().flat_map(|(_, queue_slot)| queue_slot) {
            let share = &queue_slot.attachment.share;
            let Ok(offsets) = share.check_leader() else { continue };
            share.with(|state| {
                backlog += state.backlog(&offsets).unwrap_or(0).unsigned_abs();
                fetches = fetches.max(state.queue_slots);
            });
        }
        match fetches {
            1 => self.records_max,
            _ => (backlog.div_ceil(fetches as u64) as i64)
                .clamp(self.records_within_timeout, self.records_max),
        }
    }

    /// Returns whether the member still has the permissions with which its fetch began. If not, its
    /// next fetch gets the error.
    fn may_still_read(&self, queue_slots: &[(PartitionKey, Result<QueueSlot, ErrorCode>)]) -> bool {
        let image = self.broker.image();
        let may_read =
            |resource, name: &str| self.permissions.may_still_read(&image, resource, name);
        let mut open = queue_slots.iter().flat_map(|(_, queue_slot)| queue_slot);
        may_read(ResourceType::Group, self.session.group())
            && open.all(|queue_slot| {
                may_read(ResourceType::Topic, &queue_slot.attachment.share.hosted.id.topic)
            })
    }

    /// Acquires records from one partition if this fetch is at the front of its queue. The last
    /// attempt of a fetch ignores the queue.
    async fn acquire_from_partition(
        &mut self,
        partition_key: PartitionKey,
        queue_slot: &mut QueueSlot,
        is_last: bool,
    ) -> Result<(), ErrorCode> {
        if self.demand.records <= 0 || self.bytes_left == 0 {
            return Ok(());
        }
        let share = Arc::clone(&queue_slot.attachment.share);
        let offsets = share.check_leader()?;
        let lease = self.broker.node.peers.lease.current();
        if !lease.is_confirmed() {
            share.hosted.lock_briefly()?.leader_under(&lease)?;
        }
        let is_new = !std::mem::replace(&mut queue_slot.is_queued, true);
        let read_position = share.with(|state| {
            for window in state.window.iter_mut() {
                window.follow_log_start(offsets.start.get());
            }
            let from = state.enqueue_fetch(&queue_slot.watch.notifier, is_new, is_last)?;
            ReadPosition::new(state, from, self.demand.records)
        });
        let Some(mut read_position) = read_position else { return Ok(()) };
        read_position.read_ahead.take_if(|batch| !self.may_use_read_ahead(&share, batch));
        let mut chunk = self.read(&share, &read_position, &offsets, is_last).await?;
        if let Some(bytes) =
            chunk.take_if(|chunk| !self.may_send(chunk)).map(|unsent| unsent.bytes.len())
        {
            // The wait comes before the acquisition, so that no lock expires meanwhile.
            self.oversize = None;
            self.oversize =
                Box::pin(self.memory.memory_pool().acquire_oversize_permit(bytes)).await;
            if self.oversize.is_some() {
                chunk = Box::pin(self.read(&share, &read_position, &offsets, is_last)).await?;
            }
        }
        let Some(chunk) = chunk.filter(|chunk| self.may_send(chunk)) else {
            self.oversize.take_if(|_| self.deliveries.is_empty());
            queue_slot.watch.park(Some(&offsets));
            return Ok(());
        };
        let acquired = self.acquire(queue_slot, &read_position, &chunk).await?;
        if !acquired.is_empty() {
            let bytes = self.select(&share, &read_position, chunk, &acquired).await;
            let count = acquired[0].count;
            let is_final_delivery =
                share.with_window(|window| window.is_last_delivery(count)) == Some(true);
            self.bytes_left = self.bytes_left.saturating_sub(bytes.len());
            let attachment = Arc::clone(&queue_slot.attachment);
            let round_trip = queue_slot.round_trip;
            self.memory.resize(self.memory.bytes() + bytes.len());
            // A fetch that may wait for more must not keep deleted files on the disk.
            let may_wait = self.memory.bytes() < self.bytes_min;
            let bytes = if may_wait { Bytes::copy_from_slice(&bytes) } else { bytes };
            let delivery = Delivery { attachment, round_trip, acquired, bytes };
            self.demand.records -=
                if is_final_delivery { self.demand.records } else { delivery.records() };
            self.demand.has_others = true;
            self.deliveries.insert(partition_key, Ok(delivery));
        }
        // A fetch that goes on waiting must not keep a permit.
        self.oversize.take_if(|_| self.deliveries.is_empty());
        Ok(())
    }

    /// Returns the batches to send for these records, and keeps the records that follow them for
    /// the next fetches.
    async fn select(
        &self,
        share: &SharePartition,
        read_position: &ReadPosition,
        chunk: Chunk,
        acquired: &[Acquired],
    ) -> Bytes {
        if let Some(batch) = &read_position.read_ahead {
            return batches::select_from_read_ahead(batch, acquired);
        }
        // The copy pays only if it serves several fetches like this one.
        let is_small_fetch = self.demand.records <= read_ahead::RECORDS_MAX as i64 / 4;
        let options = SelectOptions {
            is_scattered: read_position.is_scattered(),
            reads_ahead: is_small_fetch
                && !reads::may_be_compacted(&self.broker.partitions, &share.hosted),
        };
        let (bytes, following) =
            batches::select(&self.broker, &self.quota_owner, chunk, acquired, options).await;
        let isolation = isolation(&read_position.settings);
        let now = self.broker.node.platform.clock.instant();
        let memory_pool = self.memory.memory_pool();
        if let Some(batch) = following
            && let Some(read_ahead) = ReadAhead::new(batch, isolation, now, memory_pool)
        {
            share.keep(read_ahead);
        }
        bytes
    }

    /// Returns whether the batch of a read-ahead suits the byte limits of this fetch, and the log
    /// still has its records. The topic may have become a compacted one since it was made.
    fn may_use_read_ahead(&self, share: &SharePartition, batch: &RecordBatch) -> bool {
        (self.bytes_min..=self.bytes_left).contains(&batch.size_in_bytes())
            && !reads::may_be_compacted(&self.broker.partitions, &share.hosted)
    }

    /// Returns whether the tenant has headroom for these batches, or a permit.
    fn may_send(&self, chunk: &Chunk) -> bool {
        let permitted = self.oversize.as_ref().map_or(0, OversizePermit::bytes);
        chunk.bytes.len() <= self.response_bytes_max.max(permitted)
    }

    /// Reads the batches at a read position. Returns `None` if the fetch should wait for more
    /// records.
    async fn read(
        &mut self,
        share: &SharePartition,
        read_position: &ReadPosition,
        offsets: &Offsets,
        is_last: bool,
    ) -> Result<Option<Chunk>, ErrorCode> {
        if let Some(batch) = &read_position.read_ahead {
            let bytes = batch.bytes().clone();
            return Ok(Some(Chunk { bytes, batches: vec![batch.clone()], aborted: Vec::new() }));
        }
        let isolation = isolation(&read_position.settings);
        let wanted = read_position.bytes.max(2 * self.bytes_min);
        let position = (&share.hosted, Offset(read_position.from));
        let bytes_max = wanted.min(self.bytes_left);
        let partitions = &self.broker.partitions;
        let tenant = &self.quota_owner.tenant;
        let read = reads::try_read(partitions, tenant, position, bytes_max, isolation).await;
        let chunk = match read {
            Ok(chunk) => chunk,
            Err(NotRead::Failed(code)) => return Err(code),
            Err(NotRead::Pending(remote_read)) => {
                self.remote_reads.push(remote_read);
                return Ok(None);
            }
        };
        let Some(end) = chunk.end() else { return Ok(None) };
        let is_below_min_bytes =
            chunk.bytes.len() < self.bytes_min && end >= offsets.visible(isolation) && !is_last;
        // Only the first partition of a response may exceed the limit.
        let exceeds_limit = chunk.bytes.len() > self.bytes_left && !self.deliveries.is_empty();
        Ok((end.get() > read_position.from && !is_below_min_bytes && !exceeds_limit)
            .then_some(chunk))
    }

    /// Passes the batches to the window. If it only skips or indexes them, the fetch makes another
    /// attempt.
    async fn acquire(
        &self,
        queue_slot: &QueueSlot,
        read_position: &ReadPosition,
        chunk: &Chunk,
    ) -> Result<Vec<Acquired>, ErrorCode> {
        let share = &queue_slot.attachment.share;
        // The window must know the offsets that compaction has removed, or it would deliver them.
        let has_gaps = chunk.batches.iter().any(batches::has_gaps);
        let decode_from = read_position.decode_from.or(has_gaps.then_some(read_position.from));
        let decoding = decode_from.map(|from| (from, Arc::clone(&read_position.settings)));
        let batches =
            batches::describe(&self.broker, &self.quota_owner, share, chunk, decoding).await?;
        let time =
            (self.broker.node.platform.clock.instant(), self.broker.node.peers.trusted_wall_time());
        let (acquired, next) = share.with(|state| {
            let span = batches.last().map_or(1, |last| last.offsets.end - batches[0].offsets.start);
            state.record_bytes = chunk.bytes.len() / span.max(1) as usize + 1;
            let Some(window) = state.open_window() else { return (Vec::new(), None) };
            let acquired = window.acquire(&self.demand, time, read_position.from, &batches);
            let next = window.wanted();
            state.has_delivered |= !acquired.is_empty();
            if !acquired.is_empty() && state.next_round_trip() == queue_slot.round_trip {
                state.request_round_trip();
            }
            (acquired, next)
        });
        // There are new locks or delays to end.
        share.changed.send_replace(());
        if acquired.is_empty() && next.is_some_and(|next| next != read_position.from) {
            self.notifier.0.notify_one();
            platform::wakes::yield_now().await;
        }
        Ok(acquired)
    }
}
