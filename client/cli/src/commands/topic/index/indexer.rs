//! The indexer's loop: it polls records into batches, starts their writes, and commits.
//!
//! **A position is committed only while its partition is in no unfinished batch.** Every record
//! before it is then stored, a dead letter, or filtered out. A partition is paused while its batch
//! is written, so that moment comes after each batch, and no offsets need tracking.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use client::cluster::Cluster;
use client::consumer::{Consumer, ConsumerOptions, RebalanceListener, Record};
use client::error::{Error, Kind};
use client::offsets::Committed;
use client::wording::counted;
use protocol::ids::{Offset, TopicName, TopicPartition};
use schemas::{Decoder, Part};
use tokio::task::{self, JoinError, JoinSet};
use tokio::time::{Instant, timeout, timeout_at};

use super::batch::{Batch, Rejection};
use super::status::StatusLine;
use super::writer::{Writer, describe};
use crate::Signals;
use crate::commands::topic::remaining::{Group, Remaining};
use crate::commands::topic::stall::Stall;
use crate::failure::Failure;
use crate::terminal::{print_error, print_note};
use crate::unprinted::seek_back;

/// The number of batches that are written at once. It limits the memory during an outage.
const BATCHES_MAX: usize = 3;
/// The age at which a batch is sent even if it is not full, and the interval of commits.
const TICK: Duration = Duration::from_secs(1);
/// The time for which a commit may hold up the loop. The next one covers its offsets.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// The time that batches get to finish when the process stops.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// The result of a task that writes a batch.
type Written = Result<(task::Id, Vec<Rejection>), JoinError>;

/// A member of the group.
pub(super) struct Indexer {
    cluster: Cluster,
    consumer: Consumer,
    decoder: Option<Decoder>,
    writer: Arc<Writer>,
    remaining: Remaining,
    /// Set by the consumer when it has given up its partitions.
    is_revoked: Arc<AtomicBool>,
    state: AssignmentState,
}

/// The progress in the assigned partitions. A rebalance discards all of it.
#[derive(Default)]
struct AssignmentState {
    /// The batch that polls fill. It exists only while another task may start.
    open: Option<Batch>,
    /// The tasks that write batches. Dropping them cancels their requests.
    tasks: JoinSet<Vec<Rejection>>,
    /// The batch of each task.
    in_flight: HashMap<task::Id, InFlight>,
    /// The partitions that a rejected record has stopped, each with the record's offset.
    stopped: BTreeMap<TopicPartition, Offset>,
    /// The partitions that have been read to the end of the range.
    ended: BTreeSet<TopicPartition>,
    /// True until the next tick if the schema registry has failed.
    awaits_registry: bool,
    /// The positions before which every record is finished.
    finished: Committed,
    /// The offsets that this member has committed.
    committed: Committed,
}

struct InFlight {
    partitions: BTreeSet<TopicPartition>,
    records: usize,
}

struct Listener {
    group: Option<Group>,
    is_revoked: Arc<AtomicBool>,
}

impl Indexer {
    /// `options` must have a group, eager assignors and no automatic commits.
    pub(super) fn new(
        cluster: Cluster,
        options: ConsumerOptions,
        decoder: Option<Decoder>,
        writer: Writer,
        remaining: Remaining,
    ) -> Self {
        assert!(
            options.auto_commit.is_none(),
            "a poll must not commit records that are not stored"
        );
        let is_revoked = Arc::new(AtomicBool::new(false));
        let mut consumer = Consumer::new(cluster.clone(), options);
        consumer.listen(Listener {
            group: remaining.group.clone(),
            is_revoked: Arc::clone(&is_revoked),
        });
        let state = AssignmentState::default();
        Self { cluster, consumer, decoder, writer: Arc::new(writer), remaining, is_revoked, state }
    }

    /// Indexes the records that match until a signal, an error or the end of the range. Then
    /// commits the finished ones, and leaves the group.
    pub(super) async fn run(
        mut self,
        topics: Vec<TopicName>,
        matches: impl Fn(&Record) -> bool,
    ) -> Result<(), Failure> {
        self.consumer.subscribe(topics)?;
        let result = self.index(&matches).await;

        let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
        while let Ok(Some(written)) =
            timeout_at(deadline, self.state.tasks.join_next_with_id()).await
        {
            self.finish_batch(written);
        }
        let committed = self.commit(self.cluster.options().operation_timeout).await;
        let closed = self.consumer.close().await;
        print_note(self.writer.reporter.totals());
        result?;
        committed?;
        Ok(closed?)
    }

    async fn index(&mut self, matches: &impl Fn(&Record) -> bool) -> Result<(), Failure> {
        let mut signals = Signals::new();
        let mut status = StatusLine::new();
        let stall_timeout = self.cluster.options().operation_timeout;
        let mut stall = Stall::after(stall_timeout);
        let mut tick_at = Instant::now() + TICK;
        loop {
            let send_at = self.state.open.as_ref().map_or(tick_at, |batch| batch.opened_at + TICK);
            let max_wait = tick_at.min(send_at).saturating_duration_since(Instant::now());
            let mut written = None;
            let mut polled = Ok(Vec::new());
            let mut is_stopping = false;
            tokio::select! {
                biased;
                _ = signals.next() => is_stopping = true,
                Some(task) = self.state.tasks.join_next_with_id() => written = Some(task),
                records = self.consumer.poll(max_wait) => polled = records,
            }
            // Even a poll that was cancelled or has failed may have changed the assignment.
            if self.discard_if_revoked() {
                written = None;
            }
            self.check_topics()?;
            if let Some(written) = written {
                self.finish_batch(written);
            }
            if is_stopping {
                return Ok(());
            }
            self.add_records(polled?, matches).await?;

            let is_at_end = self.is_at_end().await?;
            let is_due = |batch: &mut Batch| {
                is_at_end || batch.is_full() || batch.opened_at.elapsed() >= TICK
            };
            if let Some(batch) = self.state.open.take_if(is_due) {
                self.start_batch(batch);
            }
            if is_at_end && self.state.in_flight.is_empty() {
                self.record_finished();
                return self.check_complete();
            }
            if Instant::now() >= tick_at {
                self.tick(&mut status).await?;
                if self.state.in_flight.is_empty() && self.state.stopped.is_empty() {
                    self.check_stall(&mut stall);
                } else {
                    // Paused partitions do not advance either.
                    stall = Stall::after(stall_timeout);
                }
                tick_at = Instant::now() + TICK;
            }
        }
    }

    /// Forgets all unfinished work after a rebalance, and returns whether there was one. The next
    /// owner of each partition reads from its committed offset.
    fn discard_if_revoked(&mut self) -> bool {
        let is_revoked = self.is_revoked.swap(false, Ordering::Relaxed);
        if is_revoked {
            self.state = AssignmentState::default();
        }
        is_revoked
    }

    /// Fails if a topic has been replaced, since its positions would skip records of the new one.
    fn check_topics(&mut self) -> Result<(), Failure> {
        let Some(topic) = self.writer.encoder.recreated_topic(&self.cluster.view()) else {
            return Ok(());
        };
        self.state = AssignmentState::default();
        Err(Failure::failed(format!("topic \"{topic}\" was deleted and created again"))
            .advise("start the command again to index the new topic"))
    }

    /// Adds the records of a poll to the open batch.
    async fn add_records(
        &mut self,
        records: Vec<Record>,
        matches: &impl Fn(&Record) -> bool,
    ) -> Result<(), Failure> {
        if records.is_empty() {
            return Ok(());
        }
        if let Err(failure) = self.check_assignment(&records) {
            seek_back(&mut self.consumer, &records);
            return Err(failure);
        }
        if !self.fetch_schemas(&records).await {
            seek_back(&mut self.consumer, &records);
            self.state.awaits_registry = true;
            self.update_pauses();
            return Ok(());
        }
        assert!(self.state.in_flight.len() < BATCHES_MAX, "all partitions should be paused");
        let batch = self.state.open.get_or_insert_with(Batch::new);
        for record in records {
            if self.remaining.is_beyond_end(&record) {
                if self.state.ended.insert(record.partition.clone()) {
                    self.consumer.read_again(&record);
                    self.consumer.pause(&record.partition);
                }
                continue;
            }
            batch.count_read(&record);
            // A tombstone only tells compaction to delete its key.
            if record.value.is_none() {
                continue;
            }
            let decoded = self.decoder.as_ref().and_then(|decoder| decoder.as_json(&record));
            let is_raw = decoded.as_ref().is_none_or(|decoded| decoded.value == record.value);
            // The filters cannot look at such a value, so they must not leave it out.
            if is_raw
                && let Some(decoder) = &self.decoder
                && let Some(reason) = decoder.why_undecoded(Part::Value, &record)
            {
                batch.reject(record, format!("the value cannot be decoded: {reason}"));
            } else if matches(decoded.as_ref().unwrap_or(&record)) {
                let encoder = self.writer.encoder.topic(&record.partition.topic);
                let value = decoded.as_ref().and_then(|decoded| decoded.value.as_deref());
                batch.add(record, value, encoder);
            }
        }
        Ok(())
    }

    /// Fails if the group's leader has assigned a topic that this member did not subscribe to.
    fn check_assignment(&self, records: &[Record]) -> Result<(), Failure> {
        for run in records.chunk_by(|first, second| first.partition == second.partition) {
            let topic = &run[0].partition.topic;
            if !self.writer.encoder.has_topic(topic) {
                return Err(Failure::failed(format!(
                    "the group has assigned another topic, \"{topic}\""
                ))
                .advise("give this command a group of its own"));
            }
        }
        Ok(())
    }

    /// Returns false if a schema that the records need is unavailable for now.
    async fn fetch_schemas(&mut self, records: &[Record]) -> bool {
        let Some(decoder) = &mut self.decoder else { return true };
        Box::pin(decoder.prepare(records)).await;
        let Some(error) = decoder.failure() else { return true };
        for record in records {
            for part in [Part::Key, Part::Value] {
                if decoder.why_undecoded(part, record).is_some() {
                    self.writer.reporter.warn_of_waiting(&format!("the schema registry: {error}"));
                    return false;
                }
            }
        }
        true
    }

    fn start_batch(&mut self, batch: Batch) {
        if batch.is_empty() {
            return;
        }
        let records = batch.documents.len() + batch.rejections.len();
        let in_flight = InFlight { partitions: batch.partitions.clone(), records };
        let task = self.state.tasks.spawn(Arc::clone(&self.writer).write(batch));
        self.state.in_flight.insert(task.id(), in_flight);
        self.update_pauses();
    }

    fn finish_batch(&mut self, written: Written) {
        let (id, mut rejections) = written.expect("writing a batch does not panic");
        self.state.in_flight.remove(&id);
        // Retries reorder a partition's rejections. Its first one must stop it.
        rejections.sort_by_key(|rejection| rejection.record.offset);
        for Rejection { record, reason } in rejections {
            if self.state.stopped.contains_key(&record.partition) {
                continue;
            }
            self.consumer.read_again(&record);
            self.state.stopped.insert(record.partition.clone(), record.offset);
            print_error(stopped_failure(1, describe(&record, &reason)));
        }
        self.record_finished();
        self.update_pauses();
    }

    /// Records the position of each partition that is in no unfinished batch.
    fn record_finished(&mut self) {
        let state = &mut self.state;
        for (partition, position) in self.consumer.positions() {
            let is_open =
                state.open.as_ref().is_some_and(|batch| batch.partitions.contains(&partition));
            if !is_open && !state.is_in_flight(&partition) {
                state.finished.insert(partition, position);
            }
        }
    }

    fn update_pauses(&mut self) {
        let state = &self.state;
        let pauses_all = state.in_flight.len() == BATCHES_MAX || state.awaits_registry;
        for partition in self.consumer.assignment() {
            let is_done =
                state.stopped.contains_key(&partition) || state.ended.contains(&partition);
            if pauses_all || is_done || state.is_in_flight(&partition) {
                self.consumer.pause(&partition);
            } else {
                self.consumer.resume(&partition);
            }
        }
    }

    async fn tick(&mut self, status: &mut StatusLine) -> Result<(), Failure> {
        if std::mem::take(&mut self.state.awaits_registry) {
            self.update_pauses();
        }
        // Filters, markers and aborted transactions advance positions without any batch.
        self.record_finished();
        if let Err(error) = self.commit(COMMIT_TIMEOUT).await {
            if error.kind() == Kind::Denied {
                return Err(error.into());
            }
            self.writer.reporter.warn_of_waiting(&format!("the group's coordinator: {error}"));
        }
        let unfinished = self.state.in_flight.values().map(|batch| batch.records).sum();
        status.update(&self.writer.reporter, &self.consumer, unfinished, self.state.stopped.len());
        Ok(())
    }

    /// Commits the finished positions that have changed.
    async fn commit(&mut self, limit: Duration) -> Result<(), Error> {
        let mut changed = self.state.finished.clone();
        changed.retain(|partition, position| self.state.committed.get(partition) != Some(position));
        match timeout(limit, self.consumer.commit_offsets(&changed)).await {
            Ok(Ok(())) => self.state.committed.append(&mut changed),
            // The next owners send these records again, and the engine recognizes them.
            Ok(Err(error)) if error.ends_generation() => {}
            Ok(Err(error)) => return Err(error),
            Err(_) => {
                return Err(Error::TimedOut {
                    operation: "committing offsets".into(),
                    after: limit,
                });
            }
        }
        Ok(())
    }

    /// Returns whether each partition has been read to the end of the range, or is stopped.
    async fn is_at_end(&self) -> Result<bool, Failure> {
        if self.state.stopped.is_empty() {
            return self.remaining.is_at_end(&self.consumer).await;
        }
        let Some(mut ends) = self.remaining.ends.clone() else { return Ok(false) };
        ends.extend(self.state.stopped.clone());
        let shortened = Remaining { count: u64::MAX, ends: Some(ends), group: None };
        shortened.is_at_end(&self.consumer).await
    }

    fn check_complete(&self) -> Result<(), Failure> {
        if let Some((partition, offset)) = self.state.stopped.first_key_value() {
            let first = format!("the first is {partition}, at offset {offset}");
            return Err(stopped_failure(self.state.stopped.len(), first));
        }
        self.remaining.check_complete(&self.consumer)
    }

    fn check_stall(&self, stall: &mut Stall) {
        if let Some(reason) = stall.check(&self.consumer, self.remaining.ends.as_ref()) {
            self.writer.reporter.warn_of_waiting(&format!("the brokers: {reason}"));
        }
    }
}

impl AssignmentState {
    fn is_in_flight(&self, partition: &TopicPartition) -> bool {
        self.in_flight.values().any(|batch| batch.partitions.contains(partition))
    }
}

impl RebalanceListener for Listener {
    fn assigned(&mut self, partitions: &[TopicPartition]) {
        if let Some(group) = &mut self.group {
            group.assigned(partitions);
        }
    }

    fn revoked(&mut self, partitions: &[TopicPartition]) {
        self.is_revoked.store(true, Ordering::Relaxed);
        if let Some(group) = &mut self.group {
            group.revoked(partitions);
        }
    }
}

fn stopped_failure(partitions: usize, reason: String) -> Failure {
    Failure::failed(format!("a rejected record has stopped {}", counted(partitions, "partition")))
        .because(reason)
        .advise("start again with --dead-letters, or after a repair of the mapping or the pipeline")
}
