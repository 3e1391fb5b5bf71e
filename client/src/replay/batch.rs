//! A batch: the dead letters that one transaction replays.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use protocol::batch::Header;
use protocol::ids::{Offset, TopicId, TopicName, TopicPartition};

use super::batch_size::BatchSize;
use super::dead_letter::DeadLetterRecord;
use super::reader::{Read, Reader};
use super::{FailedDeadLetter, Replay, Report};
use crate::admin::Admin;
use crate::boxed;
use crate::consumer::{self, Peek};
use crate::error::Error;
use crate::producer::Record;

/// The number of records at which a batch ends, whatever their size.
const ENTRIES_MAX: usize = 500;

/// Consecutive records of one partition of the dead letter topic.
#[derive(Debug)]
pub(super) struct ReplayBatch {
    pub(super) entries: Vec<(Offset, Entry)>,
    /// The position after them.
    pub(super) next: Offset,
}

/// The classification of one record of the dead letter topic.
#[derive(Debug)]
pub(super) enum Entry {
    Job(Record),
    /// It is not a dead letter of the group.
    Foreign,
    /// It cannot be replayed, for this reason.
    Failed(String),
}

/// Reads batches.
#[derive(Debug)]
pub(super) struct Source<'a> {
    plan: &'a Replay,
    /// The topics that the group reads.
    targets: BTreeMap<TopicName, Target>,
    dead_letters: Reader,
    originals: Reader,
}

/// A topic that may get jobs.
#[derive(Clone, Copy, Debug)]
struct Target {
    id: TopicId,
    partitions: usize,
}

impl ReplayBatch {
    /// Returns the dead letters that cannot be replayed.
    pub(super) fn failures(
        &self,
        partition: &TopicPartition,
    ) -> impl Iterator<Item = FailedDeadLetter> {
        self.entries.iter().filter_map(|(offset, entry)| match entry {
            Entry::Failed(reason) => Some(FailedDeadLetter {
                partition: partition.clone(),
                offset: *offset,
                reason: reason.clone(),
            }),
            Entry::Job(_) | Entry::Foreign => None,
        })
    }

    pub(super) fn jobs(&self) -> impl Iterator<Item = &Record> {
        self.entries.iter().filter_map(|(_, entry)| match entry {
            Entry::Job(job) => Some(job),
            Entry::Foreign | Entry::Failed(_) => None,
        })
    }

    /// Returns the size of its jobs.
    pub(super) fn bytes(&self) -> usize {
        self.jobs().map(size).sum()
    }
}

impl<'a> Source<'a> {
    pub(super) async fn new(
        admin: &Admin,
        plan: &'a Replay,
        dead_letters: &TopicName,
    ) -> Result<Self, Error> {
        let reader = || Reader::new(admin.cluster(), plan.batch_bytes_max);
        let targets = targets(admin, &plan.group, dead_letters).await?;
        Ok(Self { plan, targets, dead_letters: reader(), originals: reader() })
    }

    /// Reads the first of these offsets. `before` has the earlier batches, which count toward the
    /// limits of the replay.
    pub(super) async fn read(
        &mut self,
        partition: &TopicPartition,
        offsets: Range<Offset>,
        limit: BatchSize,
        before: &Report,
    ) -> Result<ReplayBatch, Error> {
        let mut batch = ReplayBatch { entries: Vec::new(), next: offsets.start };
        let mut replayed = before.total();
        let mut failures = before.failures.len();
        let mut bytes = 0;
        while batch.next < offsets.end
            && batch.entries.len() < ENTRIES_MAX
            && !limit.is_reached_by(bytes)
            && !self.plan.is_over(replayed, failures)
        {
            let (entry, next) = match self.step(partition, batch.next..offsets.end).await {
                Ok(step) => step,
                // Commit the entries so far. The next batch begins with this offset, and reports
                // the error.
                Err(_) if batch.next > offsets.start => break,
                Err(error) => return Err(error),
            };
            batch.next = next;
            match &entry {
                Some((_, Entry::Job(job))) => {
                    replayed += 1;
                    bytes += size(job);
                }
                Some((_, Entry::Failed(_))) => failures += 1,
                Some((_, Entry::Foreign)) | None => {}
            }
            batch.entries.extend(entry);
        }
        Ok(batch)
    }

    /// Reads at most one record, and returns the offset after it.
    async fn step(
        &mut self,
        partition: &TopicPartition,
        offsets: Range<Offset>,
    ) -> Result<(Option<(Offset, Entry)>, Offset), Error> {
        match self.dead_letters.read(partition, offsets.start).await? {
            Read::Record(record) if record.offset < offsets.end => {
                let offset = record.offset;
                Ok((Some((offset, self.entry(record).await?)), offset.next()))
            }
            Read::Record(_) => Ok((None, offsets.end)),
            Read::Gap(next) => Ok((None, next)),
            Read::Absent => Err(Error::Invalid(format!(
                "offset {} of {partition} was deleted during the replay: repeat it",
                offsets.start
            ))),
        }
    }

    async fn entry(&mut self, record: consumer::Record) -> Result<Entry, Error> {
        let dead_letter = DeadLetterRecord::parse(record)
            .filter(|dead_letter| dead_letter.group == self.plan.group);
        let Some(mut dead_letter) = dead_letter else { return Ok(Entry::Foreign) };
        let origin = &dead_letter.origin;
        let offset = dead_letter.offset;
        let Some(&target) = self.targets.get(&origin.topic) else {
            return Ok(Entry::Failed(format!(
                "its topic \"{}\" is deleted, is hidden from you, or is not read by the group",
                origin.topic
            )));
        };
        if !usize::try_from(origin.partition.get()).is_ok_and(|index| index < target.partitions) {
            return Ok(Entry::Failed(format!("its partition {origin} does not exist")));
        }
        if !dead_letter.has_content() {
            match self.original(&dead_letter, target.id).await? {
                Ok(original) => dead_letter.record = original,
                Err(reason) => {
                    let reason =
                        format!("it has no content, and offset {offset} of {origin} {reason}");
                    return Ok(Entry::Failed(reason));
                }
            }
        }
        Ok(Entry::Job(dead_letter.into_job(self.plan.partitioning, target.partitions)))
    }

    /// Returns the original record of a dead letter, or the reason why it cannot be used.
    async fn original(
        &mut self,
        dead_letter: &DeadLetterRecord,
        topic: TopicId,
    ) -> Result<Result<consumer::Record, &'static str>, Error> {
        let record = match self.originals.read(&dead_letter.origin, dead_letter.offset).await? {
            Read::Record(record) if record.offset == dead_letter.offset => record,
            _ => return Ok(Err("is gone, or its transaction was aborted")),
        };
        if !dead_letter.refers_to(&record, topic) {
            return Ok(Err("has another record now"));
        }
        let has_all_headers = record.headers.len() < Peek::HEADERS_MAX;
        Ok(if has_all_headers { Ok(record) } else { Err("has too many headers") })
    }
}

/// Returns the topics that may get the jobs of a group.
#[boxed]
async fn targets(
    admin: &Admin,
    group: &str,
    dead_letters: &TopicName,
) -> Result<BTreeMap<TopicName, Target>, Error> {
    let mut names = Vec::from_iter(
        admin.share_offsets(group).await?.into_keys().map(|partition| partition.topic),
    );
    names.dedup();
    names.retain(|name| name != dead_letters && !name.starts_with("__"));
    if names.is_empty() {
        return Err(Error::Invalid(format!(
            "group \"{group}\" reads no topic: its topics are deleted, are hidden from you, or have had no member yet"
        )));
    }
    let view = admin.cluster().require(&names).await?;
    let topics = names.iter().filter_map(|name| view.topics.get(name));
    Ok(topics
        .map(|topic| {
            (topic.name.clone(), Target { id: topic.id, partitions: topic.partitions.len() })
        })
        .collect())
}

/// Returns the memory that a job takes.
fn size(job: &Record) -> usize {
    let len = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let headers = job
        .headers
        .iter()
        .map(|header| size_of::<Header>() + header.key.len() + len(&header.value));
    size_of::<Record>() + len(&job.key) + len(&job.value) + headers.sum::<usize>()
}
