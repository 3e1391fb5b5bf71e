//! Copies logs from the store in *waves* of a limited size. One wave is fetched while the one
//! before it is written.
//!
//! A wave has the chunks of many small logs, so that their slices share GETs. A large log spans
//! several waves.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::join;
use platform::{Store, Workers};
use protocol::ids::{LeaderEpoch, Offset, TopicPartition};

use super::plan::{Chunk, Plan};
use super::reader::Reader;
use super::replica::{Replica, SharedState, Writer, Written};
use super::requests::{REQUESTS_MAX, get_all};
use super::{RestoreError, in_parallel};
use crate::logs::hosted::Key;

/// A wave has at most this number of logs for each chunk that it has room for, even if they are
/// empty.
const LOGS_PER_CHUNK: u64 = 256;

/// A log to read.
#[derive(Debug)]
pub(super) struct Task {
    pub(super) key: Key,
    pub(super) id: TopicPartition,
    /// The epoch that no batch exceeds.
    pub(super) epoch: LeaderEpoch,
    pub(super) is_compacted: bool,
    pub(super) plan: Plan,
    /// `None` if this node only checks the batches.
    pub(super) replica: Option<Replica>,
}

/// The records that a partition lacks.
#[derive(Debug)]
pub(super) struct Loss {
    /// The end of the restored records.
    pub(super) end: Offset,
    pub(super) gaps: Vec<Gap>,
}

/// Offsets whose object is missing or damaged.
#[derive(Debug)]
pub(super) struct Gap {
    pub(super) offsets: Range<Offset>,
    pub(super) description: String,
}

impl Task {
    /// Returns the gaps that are known before any batch is read.
    pub(super) fn planned_gaps(&self) -> Vec<Gap> {
        let why = "an object is missing, truncated or unreadable";
        self.plan.gaps.iter().map(|offsets| self.gap(offsets.clone(), why)).collect()
    }

    fn gap(&self, offsets: Range<Offset>, why: &str) -> Gap {
        let id = &self.id;
        let first = offsets.start;
        let last = offsets.end.plus(-1);
        let description = if !self.plan.skips_gaps {
            format!("{id} lacks its records from offset {first} on: {why}")
        } else if self.is_compacted {
            format!(
                "{id} lacks its records at the offsets {first} to {last}, so their keys may have older values: {why}"
            )
        } else {
            format!("{id} lacks its records at the offsets {first} to {last}: {why}")
        };
        Gap { offsets, description }
    }
}

/// The result of a task.
#[derive(Debug)]
pub(super) struct Copied {
    pub(super) key: Key,
    pub(super) written: Option<Written>,
    pub(super) loss: Option<Loss>,
}

/// The part of a task in one wave.
struct Step {
    task: Arc<Task>,
    chunks: Range<usize>,
}

/// The state of a task between two chunks.
struct Cursor {
    reader: Reader,
    writer: Option<Writer>,
    /// The gaps that damage has caused so far.
    damage: Vec<Gap>,
    /// True after damage: until the end of the extent if the plan skips gaps, and otherwise for
    /// good.
    is_skipping: bool,
}

/// The state of a task after a step.
enum Advance {
    Paused(Box<Cursor>),
    Finished(Box<Copied>),
}

/// The parameters of the copy.
pub(super) struct Transfer<'a> {
    pub(super) store: &'a dyn Store,
    pub(super) workers: &'a Workers,
    pub(super) site: &'a Arc<SharedState>,
    pub(super) chunk_bytes: u64,
    pub(super) accepts_loss: bool,
}

impl Transfer<'_> {
    /// Performs the tasks. After each wave, `report` gets those that it has finished, and its size.
    pub(super) async fn run(
        &self,
        tasks: Vec<Task>,
        report: &mut (dyn FnMut(Vec<Copied>, u64) + Send),
    ) -> Result<(), RestoreError> {
        let mut waves = waves(tasks, self.chunk_bytes).into_iter();
        let mut wave = waves.next().unwrap_or_default();
        let mut content = self.fetch(&wave).await?;
        let mut paused = None;
        while !wave.is_empty() {
            let bytes = content.iter().map(|chunk| chunk.len() as u64).sum();
            let next = waves.next().unwrap_or_default();
            let (written, fetched) =
                join(self.write(wave, content, paused.take()), self.fetch(&next)).await;
            let mut finished = Vec::new();
            for advance in written? {
                match advance {
                    Advance::Paused(cursor) => paused = Some(cursor),
                    Advance::Finished(copied) => finished.push(*copied),
                }
            }
            report(finished, bytes);
            (wave, content) = (next, fetched?);
        }
        Ok(())
    }

    async fn fetch(&self, wave: &[Step]) -> Result<Vec<Bytes>, RestoreError> {
        let wanted = Vec::from_iter(wave.iter().flat_map(Step::chunks).map(|it| &it.location));
        get_all(self.store, &wanted, self.chunk_bytes).await
    }

    /// `paused` is the state of the first task, if the last wave has begun it.
    async fn write(
        &self,
        wave: Vec<Step>,
        content: Vec<Bytes>,
        mut paused: Option<Box<Cursor>>,
    ) -> Result<Vec<Advance>, RestoreError> {
        let mut content = content.into_iter();
        let mut jobs = Vec::new();
        for step in wave {
            let content = Vec::from_iter(content.by_ref().take(step.chunks.len()));
            let site = Arc::clone(self.site);
            let cursor = paused.take();
            let accepts_loss = self.accepts_loss;
            jobs.push(move || step.perform(&site, cursor, content, accepts_loss));
        }
        in_parallel(self.workers, jobs).await
    }
}

/// Divides tasks into waves that fill all requests in flight.
fn waves(tasks: Vec<Task>, chunk_bytes: u64) -> Vec<Vec<Step>> {
    let bytes_max = chunk_bytes * REQUESTS_MAX as u64;
    let mut waves = Vec::new();
    let mut wave = Vec::new();
    let mut bytes = 0;
    for task in tasks.into_iter().map(Arc::new) {
        let mut first = 0;
        for (at, chunk) in task.plan.chunks.iter().enumerate() {
            if bytes >= bytes_max {
                wave.push(Step { task: Arc::clone(&task), chunks: first..at });
                waves.push(std::mem::take(&mut wave));
                (first, bytes) = (at, 0);
            }
            bytes += chunk.location.bytes();
        }
        wave.push(Step { chunks: first..task.plan.chunks.len(), task });
        bytes += chunk_bytes / LOGS_PER_CHUNK;
        if bytes >= bytes_max {
            waves.push(std::mem::take(&mut wave));
            bytes = 0;
        }
    }
    waves.push(wave);
    waves
}

impl Step {
    fn chunks(&self) -> &[Chunk] {
        &self.task.plan.chunks[self.chunks.clone()]
    }

    /// Writes the batches in its chunks, except for those that damage takes. Blocks.
    fn perform(
        &self,
        site: &SharedState,
        cursor: Option<Box<Cursor>>,
        content: Vec<Bytes>,
        accepts_loss: bool,
    ) -> Result<Advance, RestoreError> {
        let task = &*self.task;
        let mut cursor = match cursor {
            Some(cursor) => cursor,
            None => Box::new(Cursor::new(site, task)?),
        };
        for (chunk, bytes) in self.chunks().iter().zip(content) {
            if !cursor.is_skipping {
                cursor.copy(site, task, chunk, bytes)?;
            }
            if chunk.is_last && task.plan.skips_gaps {
                cursor.is_skipping = false;
            }
        }
        if let Some(gap) = cursor.damage.first().filter(|_| !accepts_loss) {
            return Err(RestoreError::Incomplete(gap.description.clone()));
        }
        if self.chunks.end < task.plan.chunks.len() {
            Ok(Advance::Paused(cursor))
        } else {
            Ok(Advance::Finished(Box::new(cursor.finish(site, task)?)))
        }
    }
}

impl Cursor {
    fn new(site: &SharedState, task: &Task) -> Result<Self, RestoreError> {
        let offsets = task.plan.offsets.clone();
        let writer = task.replica.as_ref().map(|it| Writer::create(site, it, offsets.start));
        let writer = writer.transpose()?;
        let reader = Reader::new(offsets, task.epoch);
        Ok(Self { reader, writer, damage: Vec::new(), is_skipping: false })
    }

    fn copy(
        &mut self,
        site: &SharedState,
        task: &Task,
        chunk: &Chunk,
        bytes: Bytes,
    ) -> Result<(), RestoreError> {
        let mut batches = Vec::new();
        if let Err(why) = self.reader.read(chunk, bytes, &mut batches) {
            let why = format!("{} is damaged ({why})", chunk.location.key);
            let first = self.reader.end().max(chunk.offsets.start);
            self.damage.push(task.gap(first..chunk.offsets.end.min(task.plan.offsets.end), &why));
            self.reader.leave_extent();
            self.is_skipping = true;
        }
        self.writer.as_mut().map_or(Ok(()), |writer| writer.append(site, &batches))
    }

    fn finish(self, site: &SharedState, task: &Task) -> Result<Copied, RestoreError> {
        let Self { reader, writer, damage: mut gaps, .. } = self;
        if task.plan.skips_gaps || gaps.is_empty() {
            gaps.extend(task.planned_gaps());
        }
        let loss = (!gaps.is_empty()).then_some(Loss { end: reader.end(), gaps });
        let end = loss.as_ref().map_or(task.plan.offsets.end, |loss| loss.end);
        let written = writer.map(|writer| writer.finish(site, end)).transpose()?;
        Ok(Copied { key: task.key, written, loss })
    }
}
