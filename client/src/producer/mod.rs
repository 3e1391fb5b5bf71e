//! The producer.
//!
//! ```text
//! send ──► wait ──► partitioner ──► queue of the partition ──► sender task ──► broker
//!   │                                                              │
//!   └── Delivery ◄─────────────────── outcome of the batch ◄──────────┘
//! ```
//!
//! [`Producer::send`] returns as soon as the record is in a batch. The [`Delivery`] that it returns
//! completes when the broker has responded. Records of one partition are written in the order in
//! which `send` accepted them, unless the producer is not idempotent and allows several requests in
//! flight.
//!
//! Batching is pure logic: `batches` decides what to send, given the time and the available
//! brokers, and the sender task sends it.

mod batch;
mod batches;
mod delivery;
mod identity;
mod listener;
mod options;
mod partitioner;
mod queue;
mod record;
mod request;
mod sender;
mod txn;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use protocol::ErrorCode;
use protocol::ids::{PartitionIndex, TopicName, TopicPartition};
use tokio::sync::{Notify, RwLock, Semaphore};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::cluster::{Cluster, Topic};
use crate::error::Error;
use crate::platform::Random;
use batch::Batch;
use batches::Batches;
use delivery::Outcome;
use partitioner::{Sticky, partition_of_key};
use queue::Limits;
use txn::Transaction;

pub use batch::Identity;
pub use delivery::{Delivered, Delivery};
pub use listener::{BatchListener, CompletedBatch, UserData};
pub use options::{Acks, ProducerOptions};
pub use protocol::batch::{Compression, Header};
pub use record::Record;

/// The number of recent batches per partition that brokers check for duplicates (KIP-98).
const IDEMPOTENT_IN_FLIGHT_MAX: usize = 5;

/// A producer. Its methods take `&self`: share it in an `Arc` between tasks.
///
/// If it is dropped, pending records are still sent in the background. [`Producer::close`] waits
/// for them.
#[derive(Debug)]
pub struct Producer {
    shared: Arc<Shared>,
    sender: JoinHandle<()>,
}

/// The state shared by the producer and its sender.
#[derive(Debug)]
struct Shared {
    cluster: Cluster,
    options: ProducerOptions,
    state: Mutex<State>,
    /// The free space for records, in bytes.
    free_space: Semaphore,
    /// Wakes the sender.
    wake: Notify,
    /// Callers that send offsets to the transaction hold a read lock. Ending the transaction takes
    /// the write lock.
    offsets: RwLock<()>,
    closed: AtomicBool,
    listener: Option<Arc<dyn BatchListener>>,
}

/// The state that the lock protects.
#[derive(Debug)]
struct State {
    batches: Batches,
    sticky: BTreeMap<TopicName, Sticky>,
    /// The state of the transaction, if the producer is transactional.
    transaction: Option<Transaction>,
}

impl Producer {
    /// Creates a producer for the cluster. It must be called on a tokio runtime, which runs the
    /// sender.
    pub fn new(cluster: Cluster, options: ProducerOptions) -> Result<Self, Error> {
        Self::with(cluster, options, None)
    }

    /// Creates a producer with a listener, which is notified of every batch.
    pub fn with_listener(
        cluster: Cluster,
        options: ProducerOptions,
        listener: Arc<dyn BatchListener>,
    ) -> Result<Self, Error> {
        Self::with(cluster, options, Some(listener))
    }

    fn with(
        cluster: Cluster,
        options: ProducerOptions,
        listener: Option<Arc<dyn BatchListener>>,
    ) -> Result<Self, Error> {
        let shared = Arc::new(Shared::new(cluster, options, listener)?);
        let sender = tokio::spawn(sender::Sender::new(Arc::clone(&shared)).run());
        Ok(Self { shared, sender })
    }

    /// Accepts a record. Waits until the topic is known and the buffer has space, and returns a
    /// future of the delivery.
    ///
    /// Errors: [`Error::Invalid`] for a record over the size limits, UNKNOWN_TOPIC_OR_PARTITION for
    /// a topic or partition that does not exist, [`Error::Closed`] after [`Producer::close`].
    pub async fn send(&self, record: Record) -> Result<Delivery, Error> {
        let delivery = self.accept(&record, None).await?;
        Ok(delivery.expect("there is a delivery for a record without user data"))
    }

    /// Like [`Producer::send`], but notifies the listener instead of returning a future.
    pub async fn post(&self, record: &Record, user_data: UserData) -> Result<(), Error> {
        self.accept(record, Some(user_data)).await.map(drop)
    }

    /// Like [`Producer::post`], but never waits: if it would have to, it returns `false` and does
    /// not accept the record. Can be called from any thread. `now` is an argument so that callers
    /// that send millions of records need not read the clock twice.
    pub fn try_post(
        &self,
        record: &Record,
        user_data: UserData,
        now: Instant,
    ) -> Result<bool, Error> {
        let view = self.shared.cluster.view();
        let Some(topic) = view.topics.get(&record.topic) else { return Ok(false) };
        let bytes = record.size_in_bytes();
        let permits = self.permits(bytes)?;
        let Ok(permit) = self.shared.free_space.try_acquire_many(permits) else { return Ok(false) };
        permit.forget();
        self.append_or_release(topic, record, bytes, Some(user_data), now).map(|_| true)
    }

    async fn accept(
        &self,
        record: &Record,
        user_data: Option<UserData>,
    ) -> Result<Option<Delivery>, Error> {
        let topic = self.topic(&record.topic).await?;
        let bytes = record.size_in_bytes();
        self.reserve_space(bytes).await?;
        self.append_or_release(&topic, record, bytes, user_data, Instant::now())
    }

    fn append_or_release(
        &self,
        topic: &Topic,
        record: &Record,
        bytes: usize,
        user_data: Option<UserData>,
        now: Instant,
    ) -> Result<Option<Delivery>, Error> {
        let result = self.append(topic, record, bytes, user_data, now);
        if result.is_err() {
            self.shared.free_space.add_permits(bytes);
        }
        result
    }

    /// Sends a record and waits for the broker's response. This is slow for many records: use
    /// [`Producer::send`] instead.
    pub async fn write(&self, record: Record) -> Result<Delivered, Error> {
        self.send(record).await?.await
    }

    /// Immediately sends all records that were accepted before this call, and waits until each is
    /// written or has failed. If a record fails, its [`Delivery`] reports the error.
    pub async fn flush(&self) {
        let guard = FlushGuard::new(&self.shared);
        let outcome_futures = self.shared.state.lock().batches.outcome_futures();
        futures::future::join_all(outcome_futures).await;
        drop(guard);
    }

    /// Sends the remaining records, waits for their outcome, and stops the sender.
    pub async fn close(mut self) {
        self.shared.close();
        // An error means that the sender has panicked, which the `Delivery` futures have already
        // reported.
        let _ = (&mut self.sender).await;
    }

    /// Returns the topic from the cached metadata, or requests it.
    async fn topic(&self, name: &TopicName) -> Result<Arc<Topic>, Error> {
        let cluster = &self.shared.cluster;
        if let Some(topic) = cluster.view().topics.get(name) {
            return Ok(Arc::clone(topic));
        }
        let view = if self.shared.options.create_topics {
            cluster.require_or_create(name).await?
        } else {
            cluster.require(std::slice::from_ref(name)).await?
        };
        let missing = || {
            let operation = format!("find topic \"{name}\"");
            Error::refused(operation, ErrorCode::UnknownTopicOrPartition, None)
        };
        view.topics.get(name).cloned().ok_or_else(missing)
    }

    /// Returns the number of permits for a record of this size, or an error if it exceeds the
    /// limits.
    fn permits(&self, bytes: usize) -> Result<u32, Error> {
        let options = &self.shared.options;
        let request_bytes =
            options.request_bytes.max(options.batch_bytes).max(options.record_bytes);
        for (setting, limit) in
            [("max.request.size", request_bytes), ("buffer.memory", options.buffer_bytes)]
        {
            if bytes > limit {
                return Err(Error::Invalid(format!(
                    "a record of {bytes} bytes exceeds the producer's {setting} of {limit} bytes"
                )));
            }
        }
        Ok(u32::try_from(bytes).expect("records are smaller than requests"))
    }

    /// Reserves buffer space for a record. The space is released when the record's batch is written
    /// or fails.
    async fn reserve_space(&self, bytes: usize) -> Result<(), Error> {
        let permits = self.permits(bytes)?;
        match self.shared.free_space.try_acquire_many(permits) {
            Ok(permit) => permit.forget(),
            Err(_) => {
                // A caller that waits for space should not have to wait for the linger time as
                // well.
                let _guard = FlushGuard::new(&self.shared);
                let permit = self.shared.free_space.acquire_many(permits).await;
                permit.map_err(|_| Error::Closed)?.forget();
            }
        }
        Ok(())
    }

    fn append(
        &self,
        topic: &Topic,
        record: &Record,
        bytes: usize,
        user_data: Option<UserData>,
        now: Instant,
    ) -> Result<Option<Delivery>, Error> {
        let platform = &self.shared.cluster.options().platform;
        let timestamp = record.timestamp.unwrap_or_else(|| platform.clock.now());
        let mut state = self.shared.state.lock();
        if self.shared.closed.load(Ordering::Acquire) {
            return Err(Error::Closed);
        }
        state.transaction.as_ref().map_or(Ok(()), Transaction::check_accepts_records)?;
        let index = state.partition_for(topic, record, bytes, &platform.random)?;
        let partition = TopicPartition { topic: topic.name.clone(), partition: index };
        let appended = state.batches.append(now, timestamp, &partition, record, user_data);
        drop(state);
        if appended.wake {
            self.shared.wake.notify_one();
        }
        Ok(appended.delivery)
    }
}

impl Drop for Producer {
    fn drop(&mut self) {
        self.shared.close();
    }
}

impl Shared {
    fn new(
        cluster: Cluster,
        mut options: ProducerOptions,
        listener: Option<Arc<dyn BatchListener>>,
    ) -> Result<Self, Error> {
        if options.idempotent && options.acks != Acks::All {
            let what = "an idempotent producer requires acks=all";
            return Err(Error::Invalid(what.into()));
        }
        if options.transactional_id.is_some() && !options.idempotent {
            let what = "a transactional producer requires enable.idempotence=true";
            return Err(Error::Invalid(what.into()));
        }
        if options.idempotent {
            options.in_flight_max = options.in_flight_max.min(IDEMPOTENT_IN_FLIGHT_MAX);
        }
        let limits = Limits {
            batch_bytes: options.batch_bytes,
            linger: options.linger,
            in_flight_max: options.in_flight_max.max(1),
            delivery_timeout: options.delivery_timeout,
            backoff: cluster.options().backoff,
        };
        Ok(Self {
            free_space: Semaphore::new(options.buffer_bytes),
            state: Mutex::new(State {
                batches: Batches::new(limits),
                sticky: BTreeMap::new(),
                transaction: options.transactional_id.as_ref().map(|_| Transaction::new()),
            }),
            wake: Notify::new(),
            offsets: RwLock::new(()),
            closed: AtomicBool::new(false),
            listener,
            cluster,
            options,
        })
    }

    /// Stops accepting records. The sender ends when every record has been written or has failed.
    fn close(&self) {
        let state = self.state.lock();
        self.closed.store(true, Ordering::Release);
        drop(state);
        self.wake.notify_one();
    }

    /// Notifies the callers that wait for a batch, and releases its space. A failure has already
    /// been reported to the transaction: see [`State::fail_batch`].
    fn complete(&self, batch: Batch, outcome: Outcome) {
        if let Some(listener) = &self.listener {
            let outcome = outcome.as_ref().map(|acked| acked.base_offset);
            let partition = &batch.partition;
            let user_data = batch.user_data();
            listener.on_completion(CompletedBatch { partition, user_data, outcome });
        }
        let bytes = batch.complete(outcome);
        self.free_space.add_permits(bytes);
    }

    /// Fails the waiting batches of these partitions.
    fn abandon(&self, which: impl Fn(&TopicPartition) -> bool, error: &Error) {
        let abandoned = self.state.lock().abandon(which, error);
        self.fail(abandoned, error);
    }

    /// Fails batches that have been removed from their queues.
    fn fail(&self, batches: Vec<Batch>, error: &Error) {
        for batch in batches {
            self.complete(batch, Err(error.clone()));
        }
    }
}

impl State {
    /// Returns the partition that the record specifies, else the partition for its key, else the
    /// current sticky partition.
    fn partition_for(
        &mut self,
        topic: &Topic,
        record: &Record,
        bytes: usize,
        random: &Random,
    ) -> Result<PartitionIndex, Error> {
        let count = topic.partitions.len();
        let missing = |index: i32| {
            let operation = format!("write to partition {index} of topic \"{}\"", topic.name);
            let message = format!("the topic has {count} partitions, numbered from 0");
            Error::refused(operation, ErrorCode::UnknownTopicOrPartition, Some(&message))
        };
        if let Some(index) = record.partition {
            return topic.partition(index).map(|p| p.index).ok_or_else(|| missing(index.get()));
        }
        if count == 0 {
            return Err(missing(0));
        }
        if let Some(key) = &record.key {
            return Ok(partition_of_key(key, count));
        }
        let random = |limit| random.below(limit);
        let batch_bytes = self.batches.limits.batch_bytes;
        let chosen = match self.sticky.get_mut(&topic.name) {
            Some(sticky) => sticky.choose(topic, bytes, batch_bytes, random),
            None => {
                let sticky = self.sticky.entry(topic.name.clone()).or_default();
                sticky.choose(topic, bytes, batch_bytes, random)
            }
        };
        chosen.ok_or_else(|| missing(0))
    }
}

/// While this guard exists, batches are sent even if they are not full.
struct FlushGuard<'a> {
    shared: &'a Shared,
}

impl<'a> FlushGuard<'a> {
    fn new(shared: &'a Shared) -> Self {
        shared.state.lock().batches.flushes += 1;
        shared.wake.notify_one();
        Self { shared }
    }
}

impl Drop for FlushGuard<'_> {
    fn drop(&mut self) {
        self.shared.state.lock().batches.flushes -= 1;
    }
}
