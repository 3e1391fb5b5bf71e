//! The indexer's loop: it polls records into batches, starts their writes, and commits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use client::bulk::Batch;
use client::cluster::Cluster;
use client::consumer::{Consumer, ConsumerOptions, RebalanceListener, Record};
use client::error::Kind;
use protocol::ids::{TopicName, TopicPartition};
use schemas::{Decoder, Part};
use tokio::time::{Instant, timeout, timeout_at};

use super::assignment::Assignment;
use super::status::StatusLine;
use super::writer::Writer;
use crate::Signals;
use crate::commands::topic::remaining::{Group, Remaining};
use crate::commands::topic::stall::Stall;
use crate::failure::Failure;
use crate::terminal::{print_error, print_note};
use crate::unprinted::seek_back;

/// The age at which a batch is sent even if it is not full, and the interval of commits.
const TICK: Duration = Duration::from_secs(1);
/// The time for which a commit may hold up the loop. The next one covers its offsets.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// The time limit for each step of stopping: finishing the batches, committing, and leaving.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// A member of the group.
pub(super) struct Indexer {
    cluster: Cluster,
    consumer: Consumer,
    decoder: Option<Decoder>,
    writer: Arc<Writer>,
    remaining: Remaining,
    /// Set by the consumer when it has given up its partitions.
    is_revoked: Arc<AtomicBool>,
    assignment: Assignment,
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
        assert!(options.auto_commit.is_none(), "a poll must not commit unfinished records");
        let is_revoked = Arc::new(AtomicBool::new(false));
        let mut consumer = Consumer::new(cluster.clone(), options);
        consumer.listen(Listener {
            group: remaining.group.clone(),
            is_revoked: Arc::clone(&is_revoked),
        });
        let writer = Arc::new(writer);
        let assignment = Assignment::default();
        Self { cluster, consumer, decoder, writer, remaining, is_revoked, assignment }
    }

    /// Indexes the records that match until a signal, an error or the end of the range. Then
    /// commits the finished ones, and leaves the group.
    pub(super) async fn run(
        mut self,
        topics: Vec<TopicName>,
        matches: impl Fn(&Record) -> bool,
    ) -> Result<(), Failure> {
        self.consumer.subscribe(topics.clone())?;
        let status = StatusLine::start(self.cluster.clone(), topics, Arc::clone(&self.writer));
        let result = self.index(&matches, status).await;

        let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
        while let Ok(Some(written)) =
            timeout_at(deadline, self.assignment.tasks.join_next_with_id()).await
        {
            self.assignment.finish_batch(written, &mut self.consumer);
        }
        let committed = self.assignment.commit(&mut self.consumer, SHUTDOWN_TIMEOUT).await;
        // If leaving fails, the coordinator removes the member when its session expires.
        let _ = timeout(SHUTDOWN_TIMEOUT, self.consumer.close()).await;
        print_note(self.writer.reporter.totals());
        result?;
        committed.map_err(|error| {
            Failure::from(error)
                .context("the last offsets are not committed")
                .advise("nothing is lost: the next start sends their records again")
        })
    }

    async fn index(
        &mut self,
        matches: &impl Fn(&Record) -> bool,
        mut status: StatusLine,
    ) -> Result<(), Failure> {
        let mut signals = Signals::new();
        let operation_timeout = self.cluster.options().operation_timeout;
        let mut stall = Stall::after(operation_timeout);
        let mut tick_at = Instant::now() + TICK;
        loop {
            let send_at =
                self.assignment.open.as_ref().map_or(tick_at, |batch| batch.opened_at + TICK);
            let max_wait = tick_at.min(send_at).saturating_duration_since(Instant::now());
            let mut written = None;
            let mut polled = Ok(Vec::new());
            let mut is_stopping = false;
            tokio::select! {
                biased;
                _ = signals.next() => is_stopping = true,
                Some(task) = self.assignment.tasks.join_next_with_id() => written = Some(task),
                records = self.consumer.poll(max_wait) => polled = records,
            }
            // Even a poll that was cancelled or has failed may have changed the assignment. The
            // next owner of each partition reads from its committed offset.
            if self.is_revoked.swap(false, Ordering::Relaxed) {
                self.assignment = Assignment::default();
                written = None;
            }
            self.check_topics()?;
            if let Some(written) = written {
                self.assignment.finish_batch(written, &mut self.consumer);
            }
            if is_stopping {
                return Ok(());
            }
            self.add_records(polled?, matches).await?;

            let is_at_end = self.is_at_end().await?;
            let is_due = |batch: &Batch| batch.is_full() || batch.opened_at.elapsed() >= TICK;
            if is_at_end || self.assignment.open.as_ref().is_some_and(is_due) {
                self.assignment.start_batch(&self.writer, &mut self.consumer);
            }
            if is_at_end && self.assignment.tasks.is_empty() {
                self.warn_of_skipped_records();
                self.assignment.record_finished(&self.consumer);
                self.assignment.commit(&mut self.consumer, operation_timeout).await?;
                self.assignment.check_not_stopped()?;
                return self.remaining.check_complete(&self.consumer);
            }
            if Instant::now() >= tick_at {
                self.tick(&mut stall).await?;
                status.update(&self.assignment, &self.consumer);
                tick_at = Instant::now() + TICK;
            }
        }
    }

    /// Fails if a topic has been replaced, since its positions would skip records of the new one.
    fn check_topics(&mut self) -> Result<(), Failure> {
        let Some(topic) = self.writer.encoder.recreated_topic(&self.cluster.view()) else {
            return Ok(());
        };
        self.assignment = Assignment::default();
        // The group's offsets were deleted with the topic, so `-o end` would apply again.
        Err(Failure::failed(format!("topic \"{topic}\" was deleted and created again"))
            .advise("start the command again, without -o, to index all of the new topic"))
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
        for run in records.chunk_by(|first, second| first.partition == second.partition) {
            // The leader of the group computes the assignment, and may be any program.
            let topic = &run[0].partition.topic;
            if !self.writer.encoder.has_topic(topic) {
                seek_back(&mut self.consumer, &records);
                return Err(Failure::failed(format!("the group has assigned topic \"{topic}\""))
                    .advise("give this command a group of its own"));
            }
            self.assignment.record_start(&run[0]);
        }
        if !self.fetch_schemas(&records).await {
            seek_back(&mut self.consumer, &records);
            self.assignment.set_awaits_registry(true, &mut self.consumer);
            return Ok(());
        }
        for record in records {
            if self.remaining.is_beyond_end(&record) {
                self.assignment.end_before(&record, &mut self.consumer);
            } else {
                self.add_record(record, matches);
            }
        }
        Ok(())
    }

    fn add_record(&mut self, record: Record, matches: &impl Fn(&Record) -> bool) {
        let batch = self.assignment.open_batch();
        batch.count_read(&record);
        // A tombstone only tells compaction to delete its key.
        if record.value.is_none() {
            return;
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

    /// Commits, and reports what holds up the consumer.
    async fn tick(&mut self, stall: &mut Stall) -> Result<(), Failure> {
        self.assignment.set_awaits_registry(false, &mut self.consumer);
        self.warn_of_skipped_records();
        // Filters, markers and aborted transactions advance positions without any batch.
        self.assignment.record_finished(&self.consumer);
        let reporter = &self.writer.reporter;
        match self.assignment.commit(&mut self.consumer, COMMIT_TIMEOUT).await {
            Ok(()) => {}
            Err(error) if error.kind() == Kind::Denied => return Err(error.into()),
            Err(error) => reporter.warn_of_waiting(&format!("the group's coordinator: {error}")),
        }
        // A partition that is paused does not advance, but the brokers are not the cause.
        if !self.assignment.tasks.is_empty() || !self.assignment.stopped.is_empty() {
            *stall = Stall::after(self.cluster.options().operation_timeout);
        } else if let Some(reason) = stall.check(&self.consumer, self.remaining.ends.as_ref()) {
            reporter.warn_of_waiting(&format!("the brokers: {reason}"));
        }
        Ok(())
    }

    fn warn_of_skipped_records(&mut self) {
        for (partition, offset) in self.consumer.take_out_of_range() {
            // This is a loss of data, so --quiet does not hide it.
            print_error(format!(
                "warning: {partition} no longer has offset {offset}, so records from there on may \
                 have been deleted before they were indexed; continuing with its first record"
            ));
        }
    }

    /// Returns whether each partition has been read to the end of the range, or is stopped.
    async fn is_at_end(&self) -> Result<bool, Failure> {
        if self.assignment.stopped.is_empty() {
            return self.remaining.is_at_end(&self.consumer).await;
        }
        let Some(mut ends) = self.remaining.ends.clone() else { return Ok(false) };
        ends.extend(self.assignment.stopped.clone());
        let shortened = Remaining { count: u64::MAX, ends: Some(ends), group: None };
        shortened.is_at_end(&self.consumer).await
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
