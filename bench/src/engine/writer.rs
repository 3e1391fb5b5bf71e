//! A writing shard: a subset of the producers, and the two threads that run them.
//!
//! ```text
//!  driver thread                          I/O thread (a runtime of its own)
//!  wait until due ─► make ─► try_post ─►  queues ─► sockets ─► tracker ─► recorder
//! ```
//!
//! The driver is a thread rather than a task for two reasons. First, Tokio's timer is only accurate
//! to a millisecond, while the kernel's is more precise. Second, a task switch costs more than
//! writing a record. The producers' own tasks share a single thread, because waking a thread on
//! another core takes longer than the broker takes to respond.

use std::sync::Arc;
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

use cli::Failure;
use client::cluster::ConnectionType;
use client::producer::{Producer, ProducerOptions, Record};
use client::{Cluster, ClusterOptions, Error};
use parking_lot::Mutex;
use protocol::ids::TopicName;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

use super::control::{Recorder, RunControl};
use super::driver::{Driver, ProducerSlot};
use super::plan::{Plan, Writing};
use super::producer_share::ProducerShare;
use super::tracker::DeliveryTracker;
use super::transactions::Transactions;
use crate::schedule::SendSchedule;
use crate::verify::{NumberSet, ProducerKey};
use crate::workload::Pool;

/// A writing shard that has not started yet.
#[derive(Debug)]
pub(super) struct WriterShard {
    control: Arc<RunControl>,
    recorder: Arc<Recorder>,
    run: u64,
    writing: Writing,
    cluster: ClusterOptions,
    /// The data from which values are taken.
    pool: Pool,
    /// Its producers, each with the topic to which it writes.
    producers: Vec<(ProducerShare, TopicName)>,
    schedule: SendSchedule,
    /// The maximum number of records across all shards.
    count: u64,
    end: Option<Duration>,
}

/// A running shard.
#[derive(Debug)]
pub(super) struct Running {
    pub(super) recorder: Arc<Recorder>,
    thread: JoinHandle<Vec<(ProducerKey, NumberSet)>>,
}

impl Running {
    /// Waits for the shard to end, which blocks the thread. Returns the numbers of each producer's
    /// written records, if they were kept.
    pub(super) fn join(self) -> Vec<(ProducerKey, NumberSet)> {
        self.thread.join().unwrap_or_default()
    }
}

/// Distributes the plan's producers over shards, with at most one shard per CPU. A transactional
/// producer always gets its own shard: its driver writes nothing during a commit, and other
/// producers should not have to wait for that.
pub(super) fn shards(
    plan: &Plan,
    writing: &Writing,
    control: &Arc<RunControl>,
) -> Vec<WriterShard> {
    let producers_per_topic = writing.producers.max(1);
    let topics = (0..producers_per_topic).flat_map(|_| plan.topics.iter().cloned());
    let share = ProducerShare::of_all((producers_per_topic * plan.topics.len()) as u32);
    let producers: Vec<(ProducerShare, TopicName)> = share.zip(topics).collect();
    let cpus = std::thread::available_parallelism().map_or(1, usize::from);
    let shards = match writing.transaction_length {
        Some(_) => producers.len(),
        None => producers.len().clamp(1, cpus),
    };
    let pool = writing.workload.pool();
    let shard = |shard| WriterShard {
        control: Arc::clone(control),
        recorder: Arc::default(),
        run: plan.run,
        writing: writing.clone(),
        cluster: plan.cluster.clone(),
        pool: pool.clone(),
        producers: producers.iter().skip(shard).step_by(shards).cloned().collect(),
        schedule: plan.schedule(writing),
        count: writing.count.unwrap_or(u64::MAX),
        end: plan.end(),
    };
    (0..shards).map(shard).collect()
}

impl WriterShard {
    /// Starts the shard's threads. The shard signals `ready` when it can start writing, and drops
    /// `done` when its work is finished.
    pub(super) fn start(
        self,
        ready: oneshot::Sender<Result<(), Failure>>,
        done: mpsc::Sender<()>,
    ) -> Result<Running, Failure> {
        let recorder = Arc::clone(&self.recorder);
        let thread = Builder::new().name("bench-io".into()).spawn(move || {
            let written = run_to_the_end(self, ready);
            drop(done);
            written
        });
        let thread = thread.map_err(|error| Failure::other("start a thread", &error))?;
        Ok(Running { recorder, thread })
    }
}

fn run_to_the_end(
    shard: WriterShard,
    ready: oneshot::Sender<Result<(), Failure>>,
) -> Vec<(ProducerKey, NumberSet)> {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            let _ = ready.send(Err(Failure::other("start", &error)));
            return Vec::new();
        }
    };
    runtime.block_on(shard.write(ready))
}

impl WriterShard {
    async fn write(
        self,
        ready: oneshot::Sender<Result<(), Failure>>,
    ) -> Vec<(ProducerKey, NumberSet)> {
        let (slots, trackers) = match self.slots().await {
            Ok(made) => made,
            Err(error) => {
                let _ = ready.send(Err(error.into()));
                return Vec::new();
            }
        };
        let driver = Driver {
            control: Arc::clone(&self.control),
            recorder: self.recorder,
            slots,
            schedule: self.schedule,
            count: self.count,
            end: self.end,
            runtime: Handle::current(),
        };
        let (finished, finished_slots) = oneshot::channel();
        let thread = Builder::new().name("bench-driver".into()).spawn(move || {
            let _ = finished.send(driver.run());
        });
        let started = match thread {
            Ok(_) => Ok(()),
            Err(error) => Err(Failure::other("start a thread", &error)),
        };
        let _ = ready.send(started);
        let mut written = Vec::new();
        let producer_key = |producer| ProducerKey { run: self.run, producer };
        for slot in finished_slots.await.unwrap_or_default() {
            if let Some(transactions) = &slot.transactions {
                written.push((producer_key(slot.share.producer), transactions.written()));
            }
            slot.close().await;
        }
        written.extend(trackers.into_iter().filter_map(|(producer, tracker)| {
            let numbers = std::mem::take(&mut *tracker.written.as_ref()?.lock());
            Some((producer_key(producer), numbers))
        }));
        written
    }

    /// Creates a slot for each producer, and connects to the partition leaders, so that the first
    /// record does not wait for a connection.
    async fn slots(&self) -> Result<(Vec<ProducerSlot>, Vec<(u32, Arc<DeliveryTracker>)>), Error> {
        let mut slots = Vec::new();
        let mut trackers = Vec::new();
        let length = self.writing.transaction_length;
        for (share, topic) in &self.producers {
            let cluster = Cluster::lazily(self.cluster.clone());
            // A leader may have died a moment ago. Its successor is known after a few seconds.
            cluster.retrying(|| connect(&cluster, topic)).await?;
            let tracker = Arc::new(DeliveryTracker {
                control: Arc::clone(&self.control),
                recorder: Arc::clone(&self.recorder),
                is_open_loop: self.schedule != SendSchedule::Closed,
                written: (self.writing.is_tagged && length.is_none()).then(Mutex::default),
                in_transaction: length.map(|_| Mutex::default()),
            });
            let options = self.options(share.producer);
            let producer = Producer::with_listener(cluster, options, Arc::clone(&tracker) as _)?;
            if length.is_some() {
                producer.init_transactions().await?;
            }
            let is_tagged = self.writing.is_tagged;
            let of_producer = Arc::clone(&tracker);
            let workload = &self.writing.workload;
            let headers = workload.headers();
            slots.push(ProducerSlot {
                producer: producer.into(),
                source: workload.source(share.producer, &self.pool),
                record: Record { headers, ..Record::tombstone(topic.clone()) },
                tag: is_tagged.then_some(self.run),
                share: *share,
                next: 0,
                transactions: length.map(|len| Transactions::new(len, is_tagged, of_producer)),
            });
            trackers.push((share.producer, tracker));
        }
        Ok((slots, trackers))
    }

    /// Returns the options of a producer. Each has its own `transactional.id`, since two with the
    /// same one would fence each other.
    fn options(&self, producer: u32) -> ProducerOptions {
        let mut options = self.writing.options.clone();
        if self.writing.transaction_length.is_some() {
            let name = options.transactional_id.take();
            let name = name.unwrap_or_else(|| format!("sapwood-bench-{:016x}", self.run));
            options.transactional_id = Some(format!("{name}-{producer}"));
        }
        options
    }
}

async fn connect(cluster: &Cluster, topic: &TopicName) -> Result<(), Error> {
    let view = cluster.require(std::slice::from_ref(topic)).await?;
    let partitions = view.topics.get(topic).map(|topic| topic.partitions.clone());
    let leaders =
        partitions.unwrap_or_default().into_iter().filter_map(|partition| partition.leader);
    let leaders: std::collections::BTreeSet<_> = leaders.collect();
    for leader in leaders {
        cluster.node(leader, ConnectionType::Ordinary).await?;
    }
    Ok(())
}
