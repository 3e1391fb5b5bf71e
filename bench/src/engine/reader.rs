//! A reading shard: some of the consumers, on one thread.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

use cli::Failure;
use client::consumer::{Consumer, ConsumerOptions, Record};
use client::offsets::OffsetAt;
use client::{Cluster, ClusterOptions, Error};
use futures::future::join_all;
use parking_lot::Mutex;
use protocol::ids::{TopicName, TopicPartition};
use tokio::sync::mpsc;

use super::control::{Recorder, RunControl};
use super::plan::{Plan, Reading, Subscription};
use super::tracker::name;
use crate::measure::Period;
use crate::verify::Verifier;

/// The maximum time that a poll waits.
const POLL: Duration = Duration::from_millis(100);
/// The poll timeout while the consumer has no position yet. It is short because the measurement
/// starts at the beginning of the first poll that returns records.
const POLL_WITHOUT_POSITION: Duration = Duration::from_millis(10);
/// The backoff after an error that will not clear up immediately.
const ERROR_BACKOFF: Duration = Duration::from_millis(250);

/// The verifiers of all subscriptions.
pub(super) type Verifiers = Vec<Arc<Mutex<Verifier>>>;

/// A consumer that is to be created.
#[derive(Debug)]
struct ConsumerSlot {
    options: ConsumerOptions,
    topic: TopicName,
    /// The partitions that it reads, if it has no group.
    assigned: Vec<TopicPartition>,
    /// The verifier of its subscription, if records are verified.
    verifier: Option<Arc<Mutex<Verifier>>>,
}

/// A shard of readers that has not started yet.
#[derive(Debug)]
pub(super) struct ReaderShard {
    control: Arc<RunControl>,
    recorder: Arc<Recorder>,
    cluster: ClusterOptions,
    /// If true, only records that carry this run's verification tag are counted. The tag
    /// is also used to measure the latency.
    only_this_run: bool,
    slots: Vec<ConsumerSlot>,
}

/// A running shard.
#[derive(Debug)]
pub(super) struct Running {
    pub(super) recorder: Arc<Recorder>,
    thread: JoinHandle<()>,
}

impl Running {
    /// Waits for the shard to end. Blocks the thread.
    pub(super) fn join(self) {
        let _ = self.thread.join();
    }
}

/// Distributes the plan's consumers over shards. `partitions` contains the partitions of each
/// topic.
pub(super) fn shards(
    plan: &Plan,
    reading: &Reading,
    partitions: &BTreeMap<TopicName, Vec<TopicPartition>>,
    control: &Arc<RunControl>,
) -> (Vec<ReaderShard>, Verifiers) {
    let only_this_run = reading.is_verified && plan.writing.is_some();
    let verifier = || if only_this_run { Verifier::of_run(plan.run) } else { Verifier::default() };
    let mut slots = Vec::new();
    let mut verifiers = Verifiers::new();
    for subscription in &reading.subscriptions {
        let verifier = reading.is_verified.then(|| Arc::new(Mutex::new(verifier())));
        verifiers.extend(verifier.clone());
        for (topic, partitions) in partitions {
            for number in 0..reading.consumers {
                let own_partitions =
                    partitions.iter().skip(number).step_by(reading.consumers).cloned();
                let (group, assigned) = match subscription {
                    Subscription::Group(group) => (Some(group.clone()), Vec::new()),
                    Subscription::Assigned => (None, own_partitions.collect()),
                };
                let options = ConsumerOptions { group, ..reading.options.clone() };
                let topic = topic.clone();
                let verifier = verifier.clone();
                slots.push(ConsumerSlot { options, topic, assigned, verifier });
            }
        }
    }
    let cpus = std::thread::available_parallelism().map_or(1, usize::from);
    let mut shards: Vec<ReaderShard> = (0..slots.len().clamp(1, cpus))
        .map(|_| ReaderShard {
            control: Arc::clone(control),
            recorder: Arc::default(),
            cluster: plan.cluster.clone(),
            only_this_run,
            slots: Vec::new(),
        })
        .collect();
    let count = shards.len();
    for (at, slot) in slots.into_iter().enumerate() {
        shards[at % count].slots.push(slot);
    }
    (shards, verifiers)
}

impl ReaderShard {
    /// Starts the shard's thread, which drops `done` when its work is finished.
    pub(super) fn start(self, done: mpsc::Sender<()>) -> Result<Running, Failure> {
        let recorder = Arc::clone(&self.recorder);
        let thread = Builder::new().name("bench-reader".into()).spawn(move || {
            match tokio::runtime::Builder::new_current_thread().enable_all().build() {
                Ok(runtime) => runtime.block_on(self.read()),
                Err(error) => self.recorder.record(|stats| stats.failed(&error.to_string(), 1)),
            }
            drop(done);
        });
        let thread = thread.map_err(|error| Failure::other("start a thread", &error))?;
        Ok(Running { recorder, thread })
    }

    async fn read(mut self) {
        let slots = std::mem::take(&mut self.slots);
        let this = &self;
        join_all(slots.into_iter().map(|slot| async move {
            if let Err(error) = this.consume(slot).await {
                this.recorder.record(|stats| stats.failed(&name(&error), 1));
            }
        }))
        .await;
    }

    async fn consume(&self, slot: ConsumerSlot) -> Result<(), Error> {
        let cluster = Cluster::lazily(self.cluster.clone());
        let mut consumer = Consumer::new(cluster, slot.options.clone());
        if slot.options.group.is_some() {
            consumer.subscribe([slot.topic.clone()])?;
        } else {
            consumer.assign(slot.assigned.iter().cloned());
            let start_at = slot.options.reset.unwrap_or(OffsetAt::Start);
            for partition in slot.assigned.iter() {
                consumer.seek_to(partition, start_at);
            }
        }
        let mut positioned = 0;
        let mut lag = 0;
        let mut is_paused = false;
        while !self.control.readers.is_raised() {
            self.pause(&mut consumer, &mut is_paused);
            let began = self.control.elapsed();
            let timeout = if positioned == 0 { POLL_WITHOUT_POSITION } else { POLL };
            tokio::select! {
                polled = consumer.poll(timeout) => match polled {
                    Ok(records) => self.process(began, &records, slot.verifier.as_deref()),
                    Err(error) => {
                        self.recorder.record(|stats| stats.failed(&name(&error), 1));
                        tokio::time::sleep(ERROR_BACKOFF).await;
                    }
                },
                () = self.control.readers.raised() => {}
            }
            positioned = self.report_positions(&consumer, positioned);
            lag = self.report_lag(&consumer, lag);
        }
        consumer.close().await
    }

    /// Processes the records of a poll that started at `began`.
    fn process(&self, began: Duration, records: &[Record], verifier: Option<&Mutex<Verifier>>) {
        if records.is_empty() {
            return;
        }
        let now = self.control.elapsed();
        self.recorder.record(|stats| {
            stats.received(Period { began, ended: now });
            let mut verifier = verifier.map(Mutex::lock);
            for record in records {
                let tag = verifier.as_mut().and_then(|verifier| verifier.read(record));
                match tag.filter(|_| self.only_this_run) {
                    Some(tag) => stats.end_to_end.record(now.saturating_sub(tag.due)),
                    None if self.only_this_run => continue,
                    None => {}
                }
                stats.read.add(size(record));
            }
        });
    }

    /// Pauses or resumes the consumer, as the run requires.
    fn pause(&self, consumer: &mut Consumer, is_paused: &mut bool) {
        let wanted = self.control.are_readers_paused.load(Ordering::Relaxed);
        if wanted == *is_paused {
            return;
        }
        *is_paused = wanted;
        for partition in consumer.assignment() {
            if wanted { consumer.pause(&partition) } else { consumer.resume(&partition) }
        }
    }

    /// Reports the number of partitions that have a position. `reported` is the number reported
    /// before.
    fn report_positions(&self, consumer: &Consumer, reported: usize) -> usize {
        let assignment = consumer.assignment();
        let now = assignment.iter().filter(|p| consumer.position(p).is_some()).count();
        // Subtract first, so that the sum never exceeds the actual number.
        self.recorder.positioned.fetch_sub(reported, Ordering::Relaxed);
        self.recorder.positioned.fetch_add(now, Ordering::Relaxed);
        now
    }

    /// Reports the consumer's lag in records. `reported` is the lag reported before.
    fn report_lag(&self, consumer: &Consumer, reported: u64) -> u64 {
        let left = |partition| match (consumer.end(partition), consumer.position(partition)) {
            (Some(end), Some(at)) => u64::try_from(end.get() - at.get()).unwrap_or(0),
            // Until a fetch response arrives for a partition, assume that it has one unread record.
            _ => 1,
        };
        let now = consumer.assignment().iter().map(left).sum();
        self.recorder.lag.fetch_add(now, Ordering::Relaxed);
        self.recorder.lag.fetch_sub(reported, Ordering::Relaxed);
        now
    }
}

fn size(record: &Record) -> u64 {
    let length = |bytes: &Option<bytes::Bytes>| bytes.as_ref().map_or(0, bytes::Bytes::len) as u64;
    length(&record.key) + length(&record.value)
}

#[cfg(test)]
mod tests {
    use protocol::batch::TimestampType;
    use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs};

    use super::*;
    use crate::verify::VerificationTag;

    fn record(run: u64, sequence: u64) -> Record {
        let topic = TopicName::new("t").expect("a valid name");
        let tag =
            VerificationTag { run, producer: 0, sequence, due: Duration::ZERO, is_aborted: false };
        Record {
            partition: TopicPartition { topic, partition: PartitionIndex(0) },
            offset: Offset(0),
            leader_epoch: LeaderEpoch::NONE,
            timestamp: TimestampMs(0),
            timestamp_type: TimestampType::CreateTime,
            key: None,
            value: Some(tag.put(b"")),
            headers: Vec::new(),
        }
    }

    #[test]
    fn records_of_other_runs_are_neither_read_nor_lost() {
        let shard = ReaderShard {
            control: Arc::default(),
            recorder: Arc::default(),
            cluster: ClusterOptions::new(Vec::new()),
            only_this_run: true,
            slots: Vec::new(),
        };
        let verifier = Mutex::new(Verifier::of_run(1));
        let records = [record(1, 0), record(2, 5), record(2, 7), record(1, 1)];
        shard.process(Duration::ZERO, &records, Some(&verifier));
        let stats = shard.recorder.take();
        assert_eq!((stats.read.records, stats.end_to_end.count()), (2, 2));
        let integrity = verifier.lock().report();
        assert_eq!((integrity.verified, integrity.lost, integrity.foreign), (2, Some(0), 2));
    }
}
