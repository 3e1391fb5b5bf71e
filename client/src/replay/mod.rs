//! A replay, which writes the dead letters of a share group back to their topics (KIP-1191).
//!
//! A job is the original record in a dead letter. A replay reads a batch of dead letters, and then
//! writes their jobs and its new position in one transaction. A repeated replay therefore continues
//! exactly after the last committed batch, and a second replay fences the first.
//!
//! The position passes a dead letter of the group only if it was replayed, or if the user has
//! chosen to [skip failures](Replay::skips_failures).
//!
//! Anyone who may write to the dead letter topic can forge a dead letter. A replay therefore writes
//! only to topics that the group reads.

mod backlog;
mod batch;
mod batch_size;
mod dead_letter;
mod position;
mod reader;
mod writer;

use std::collections::BTreeMap;
use std::io;

use protocol::ErrorCode;
use protocol::ids::{Offset, TopicName, TopicPartition};
use tokio::time::Instant;

use crate::admin::Admin;
use crate::boxed;
use crate::error::Error;
use backlog::dead_letter_topic;
use batch::{Entry, ReplayBatch, Source};
use batch_size::BatchSize;
use writer::Writer;

pub use backlog::{Backlog, TOPIC_KEY};
pub use dead_letter::Partitioning;
pub use position::position_group;
pub(crate) use position::{COPY_SUFFIX, POSITION_SUFFIX};

/// The plan of a replay.
#[derive(Clone, Debug)]
pub struct Replay {
    /// The share group.
    pub group: String,
    /// The rule for the partition of a job.
    pub partitioning: Partitioning,
    /// True if the stored position is ignored.
    pub from_start: bool,
    /// True if nothing is written.
    pub is_dry_run: bool,
    /// The number of replayed dead letters at which it ends.
    pub replayed_max: usize,
    /// True if the position passes the dead letters that cannot be replayed. Otherwise, the replay
    /// ends before the first one.
    pub skips_failures: bool,
    /// The number of skipped failures at which it ends, so that the report can name each one.
    pub failures_max: usize,
    /// Tells the user of a failure before the position passes it, since a crash would lose the
    /// report. An error ends the replay.
    pub announce: fn(&FailedDeadLetter) -> io::Result<()>,
    /// The size of the largest batch that it reads, after decompression. It fails at a larger one.
    pub batch_bytes_max: usize,
    /// The time after which it reads no more dead letters.
    pub deadline: Option<Instant>,
}

/// The outcome of the batches that were committed.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// The number of dead letters that have gone to each topic.
    pub replayed: BTreeMap<TopicName, usize>,
    /// The number of records that are not dead letters of the group.
    pub skipped: usize,
    /// The number of offsets after the stored position that the dead letter topic no longer has.
    pub deleted: i64,
    /// The dead letters that cannot be replayed.
    pub failures: Vec<FailedDeadLetter>,
    /// The number of offsets that are left; `None` if the replay has not begun.
    pub remaining: Option<i64>,
    /// True once the position at the start is stored, so that a repetition can continue from it.
    pub is_position_stored: bool,
}

/// A dead letter that cannot be replayed.
#[derive(Clone, Debug)]
pub struct FailedDeadLetter {
    /// Its partition in the dead letter topic.
    pub partition: TopicPartition,
    /// Its offset there.
    pub offset: Offset,
    /// The reason.
    pub reason: String,
}

impl Replay {
    /// Replays the dead letters that exist now. After an error, the report covers the batches that
    /// were committed.
    #[boxed]
    pub async fn run(&self, admin: &Admin, report: &mut Report) -> Result<(), Error> {
        self.start(admin, report).await?.replay_all().await
    }

    /// Fences any earlier replay and finds the position. A caller that may interrupt the replay
    /// uses this instead of [`Replay::run`].
    #[boxed]
    pub async fn start<'a>(
        &'a self,
        admin: &'a Admin,
        report: &'a mut Report,
    ) -> Result<Run<'a>, Error> {
        let topic = dead_letter_topic(admin, &self.group).await?;
        let source = Source::new(admin, self, &topic).await?;
        // The position is final only after an earlier replay has been fenced.
        let writer =
            if self.is_dry_run { None } else { Some(Writer::fence(admin, &self.group).await?) };
        let mut backlog = Backlog::of(admin, &topic).await?;
        if !self.from_start {
            report.deleted = backlog.resume(admin, &self.group, writer.is_some()).await?;
        }
        Ok(Run { plan: self, source, writer, backlog, report })
    }

    fn is_over(&self, replayed: usize, failures: usize) -> bool {
        let failures_max = if self.skips_failures { self.failures_max } else { 1 };
        replayed >= self.replayed_max
            || failures >= failures_max
            || self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }
}

impl Report {
    /// Returns the number of replayed dead letters.
    pub fn total(&self) -> usize {
        self.replayed.values().sum()
    }

    fn add(&mut self, partition: &TopicPartition, batch: ReplayBatch) {
        self.failures.extend(batch.failures(partition));
        for (_, entry) in batch.entries {
            match entry {
                Entry::Job(job) => *self.replayed.entry(job.topic).or_default() += 1,
                Entry::Foreign => self.skipped += 1,
                Entry::Failed(_) => {}
            }
        }
    }
}

/// A replay that has begun.
#[derive(Debug)]
pub struct Run<'a> {
    plan: &'a Replay,
    source: Source<'a>,
    /// `None` in a dry run.
    writer: Option<Writer<'a>>,
    backlog: Backlog,
    report: &'a mut Report,
}

impl Run<'_> {
    /// Replays the dead letters that existed at the start. If the future is dropped, call
    /// [`Run::abort`].
    #[boxed]
    pub async fn replay_all(&mut self) -> Result<(), Error> {
        self.report.remaining = Some(self.backlog.offsets());
        if let Some(writer) = &self.writer {
            writer.begin(&self.backlog).await?;
            self.report.is_position_stored = true;
        }
        let mut size = BatchSize::FIRST;
        while let Some((partition, offsets)) = self.backlog.next()
            && !self.is_over()
        {
            let batch = self.source.read(&partition, offsets, size, self.report).await?;
            self.announce_failures(&partition, &batch)?;
            let began = Instant::now();
            let committed = self.commit(&partition, &batch).await;
            size = BatchSize::after(batch.bytes(), began.elapsed());
            match committed {
                Ok(()) => self.report.add(&partition, batch),
                Err(error) if is_refusal(&error) => self.commit_singly(&partition, batch).await?,
                Err(error) => return Err(error),
            }
        }
        match &self.writer {
            Some(writer) => writer.end(&self.backlog).await,
            None => Ok(()),
        }
    }

    /// Aborts the open transaction, which would hold back `read_committed` groups. A replay that
    /// has taken over continues.
    pub async fn abort(self) -> Result<(), Error> {
        match self.writer {
            Some(writer) => writer.abort().await,
            None => Ok(()),
        }
    }

    /// Commits each entry in its own transaction, to find the jobs that their topics refuse.
    async fn commit_singly(
        &mut self,
        partition: &TopicPartition,
        batch: ReplayBatch,
    ) -> Result<(), Error> {
        for (offset, entry) in batch.entries {
            if self.is_over() {
                break;
            }
            let mut single = ReplayBatch { entries: vec![(offset, entry)], next: offset.next() };
            match self.commit(partition, &single).await {
                Err(error) if is_refusal(&error) => {
                    single.entries = vec![(offset, Entry::Failed(error.to_string()))];
                    self.announce_failures(partition, &single)?;
                    self.commit(partition, &single).await?;
                }
                committed => committed?,
            }
            self.report.add(partition, single);
        }
        Ok(())
    }

    async fn commit(
        &mut self,
        partition: &TopicPartition,
        batch: &ReplayBatch,
    ) -> Result<(), Error> {
        let mut after = self.backlog.clone();
        // Unless failures are skipped, the position stops at the first one, so that the next
        // replay tries it again.
        let position = match batch.failures(partition).next() {
            Some(failure) if !self.plan.skips_failures => failure.offset,
            _ => batch.next,
        };
        after.advance(partition, position);
        if let Some(writer) = &self.writer {
            let jobs = Vec::from_iter(batch.jobs().cloned());
            writer.commit(jobs, &after).await?;
        }
        self.report.remaining = Some(after.offsets());
        self.backlog = after;
        Ok(())
    }

    fn announce_failures(
        &self,
        partition: &TopicPartition,
        batch: &ReplayBatch,
    ) -> Result<(), Error> {
        for failure in batch.failures(partition) {
            (self.plan.announce)(&failure).map_err(|error| {
                Error::Invalid(format!("cannot report a failed dead letter: {error}"))
            })?;
        }
        Ok(())
    }

    fn is_over(&self) -> bool {
        self.plan.is_over(self.report.total(), self.report.failures.len())
    }
}

/// Returns whether a topic has refused a record because of its content.
fn is_refusal(error: &Error) -> bool {
    use ErrorCode::{InvalidRecord, MessageTooLarge, RecordListTooLarge};
    matches!(error.code(), Some(MessageTooLarge | RecordListTooLarge | InvalidRecord))
}
