//! Copies logs from the store in *windows* of a limited size, with double buffering: one window is
//! fetched while the previous one is written.
//!
//! A window has the chunks of many small logs, so that their slices share GETs. A large log spans
//! several windows. Only the last log of a window can continue in the next one.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::join;
use platform::{Store, Workers};
use protocol::ids::{LeaderEpoch, Offset, TopicPartition};

use super::plan::{Chunk, Plan};
use super::reader::BatchReader;
use super::replica::{LogWriter, Replica, RestoreTarget, WrittenLog};
use super::requests::{REQUESTS_MAX, get_all};
use super::{RestoreError, in_parallel};
use crate::logs::hosted::Key;

/// The number of logs that count as one chunk in the size of a window. This limits the number of
/// logs in a window even if they are empty.
const LOGS_PER_CHUNK: u64 = 256;

/// A log to copy from the store, or only to check.
#[derive(Debug)]
pub(super) struct CopyTask {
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

impl CopyTask {
    /// Returns the gaps that are known before any batch is read.
    pub(super) fn planned_gaps(&self) -> Vec<Gap> {
        let reason = "an object is missing, truncated or unreadable";
        self.plan.gaps.iter().map(|offsets| self.gap(offsets.clone(), reason)).collect()
    }

    fn gap(&self, offsets: Range<Offset>, reason: &str) -> Gap {
        let id = &self.id;
        let first = offsets.start;
        let last = offsets.end.plus(-1);
        let description = if !self.plan.skips_gaps {
            format!("{id} lacks its records from offset {first} on: {reason}")
        } else if self.is_compacted {
            format!(
                "{id} lacks its records at the offsets {first} to {last}, so their keys may have older values: {reason}"
            )
        } else {
            format!("{id} lacks its records at the offsets {first} to {last}: {reason}")
        };
        Gap { offsets, description }
    }
}

/// The result of a task.
#[derive(Debug)]
pub(super) struct CopyResult {
    pub(super) key: Key,
    pub(super) written: Option<WrittenLog>,
    pub(super) loss: Option<Loss>,
}

/// The part of a task in one window.
struct TaskPart {
    task: Arc<CopyTask>,
    chunks: Range<usize>,
}

/// The state of a task between two chunks.
struct CopyState {
    reader: BatchReader,
    writer: Option<LogWriter>,
    /// The gaps that damage has caused so far.
    damage: Vec<Gap>,
    /// True after damage: until the end of the extent if the plan skips gaps, and otherwise until
    /// the end of the log.
    is_skipping: bool,
}

/// The state of a task after one of its parts.
enum TaskState {
    Paused(Box<CopyState>),
    Finished(Box<CopyResult>),
}

/// The parameters of the copy.
pub(super) struct Transfer<'a> {
    pub(super) store: &'a dyn Store,
    pub(super) workers: &'a Workers,
    pub(super) target: &'a Arc<RestoreTarget>,
    pub(super) chunk_bytes: u64,
    pub(super) accepts_loss: bool,
}

impl Transfer<'_> {
    /// Performs the tasks. After each window, `report` gets those that it has finished, and its
    /// size.
    pub(super) async fn run(
        &self,
        tasks: Vec<CopyTask>,
        report: &mut (dyn FnMut(Vec<CopyResult>, u64) + Send),
    ) -> Result<(), RestoreError> {
        let mut windows = windows(tasks, self.chunk_bytes).into_iter();
        let mut window = windows.next().unwrap_or_default();
        let mut content = self.fetch(&window).await?;
        let mut paused = None;
        while !window.is_empty() {
            let bytes = content.iter().map(|chunk| chunk.len() as u64).sum();
            let next = windows.next().unwrap_or_default();
            // Unlike `try_join`, this waits for the writers after a failed fetch, so that none of
            // them keeps the dirs locked.
            let (written, fetched) =
                join(self.write(window, content, paused.take()), self.fetch(&next)).await;
            let mut finished = Vec::new();
            for state in written? {
                match state {
                    TaskState::Paused(copy_state) => paused = Some(copy_state),
                    TaskState::Finished(copied) => finished.push(*copied),
                }
            }
            report(finished, bytes);
            window = next;
            content = fetched?;
        }
        Ok(())
    }

    async fn fetch(&self, window: &[TaskPart]) -> Result<Vec<Bytes>, RestoreError> {
        let wanted =
            Vec::from_iter(window.iter().flat_map(TaskPart::chunks).map(|chunk| &chunk.location));
        get_all(self.store, &wanted, self.chunk_bytes).await
    }

    /// `paused` is the state of the first task, if the last window has begun it.
    async fn write(
        &self,
        window: Vec<TaskPart>,
        content: Vec<Bytes>,
        mut paused: Option<Box<CopyState>>,
    ) -> Result<Vec<TaskState>, RestoreError> {
        let mut content = content.into_iter();
        let mut jobs = Vec::new();
        for part in window {
            let content = Vec::from_iter(content.by_ref().take(part.chunks.len()));
            let target = Arc::clone(self.target);
            let copy_state = paused.take();
            let accepts_loss = self.accepts_loss;
            jobs.push(move || part.perform(&target, copy_state, content, accepts_loss));
        }
        in_parallel(self.workers, jobs).await
    }
}

/// Divides tasks into windows that fill all requests in flight.
fn windows(tasks: Vec<CopyTask>, chunk_bytes: u64) -> Vec<Vec<TaskPart>> {
    let bytes_max = chunk_bytes * REQUESTS_MAX as u64;
    let mut windows = Vec::new();
    let mut window = Vec::new();
    let mut bytes = 0;
    for task in tasks.into_iter().map(Arc::new) {
        let mut first = 0;
        for (index, chunk) in task.plan.chunks.iter().enumerate() {
            if bytes >= bytes_max {
                window.push(TaskPart { task: Arc::clone(&task), chunks: first..index });
                windows.push(std::mem::take(&mut window));
                first = index;
                bytes = 0;
            }
            bytes += chunk.location.bytes();
        }
        window.push(TaskPart { chunks: first..task.plan.chunks.len(), task });
        bytes += chunk_bytes / LOGS_PER_CHUNK;
        if bytes >= bytes_max {
            windows.push(std::mem::take(&mut window));
            bytes = 0;
        }
    }
    windows.push(window);
    windows
}

impl TaskPart {
    fn chunks(&self) -> &[Chunk] {
        &self.task.plan.chunks[self.chunks.clone()]
    }

    /// Writes the batches in its chunks, except for the damaged ones. Blocks.
    fn perform(
        &self,
        target: &RestoreTarget,
        copy_state: Option<Box<CopyState>>,
        content: Vec<Bytes>,
        accepts_loss: bool,
    ) -> Result<TaskState, RestoreError> {
        let task = &*self.task;
        assert_eq!(content.len(), self.chunks.len(), "each chunk must have been fetched");
        let is_continuation = self.chunks.start > 0;
        assert_eq!(copy_state.is_some(), is_continuation, "a log must continue where it paused");
        let mut copy_state = match copy_state {
            Some(copy_state) => copy_state,
            None => Box::new(CopyState::new(target, task)?),
        };
        for (chunk, bytes) in self.chunks().iter().zip(content) {
            if !copy_state.is_skipping {
                copy_state.copy(target, task, chunk, bytes)?;
            }
            if chunk.is_last && task.plan.skips_gaps {
                copy_state.is_skipping = false;
            }
        }
        if !accepts_loss && let Some(gap) = copy_state.damage.first() {
            return Err(RestoreError::Incomplete(gap.description.clone()));
        }
        if self.chunks.end < task.plan.chunks.len() {
            Ok(TaskState::Paused(copy_state))
        } else {
            Ok(TaskState::Finished(Box::new(copy_state.finish(target, task)?)))
        }
    }
}

impl CopyState {
    fn new(target: &RestoreTarget, task: &CopyTask) -> Result<Self, RestoreError> {
        let offsets = task.plan.offsets.clone();
        let writer = match &task.replica {
            Some(replica) => Some(LogWriter::create(target, replica, offsets.start)?),
            None => None,
        };
        let reader = BatchReader::new(offsets, task.epoch);
        Ok(Self { reader, writer, damage: Vec::new(), is_skipping: false })
    }

    /// Checks the batches of a chunk, and appends those before any damage.
    fn copy(
        &mut self,
        target: &RestoreTarget,
        task: &CopyTask,
        chunk: &Chunk,
        bytes: Bytes,
    ) -> Result<(), RestoreError> {
        let mut batches = Vec::new();
        if let Err(reason) = self.reader.read(chunk, bytes, &mut batches) {
            let reason = format!("{} is damaged ({reason})", chunk.location.key);
            let first = self.reader.end().max(chunk.offsets.start);
            // The batches after a damaged one cannot be found, so the rest of the extent is lost.
            let end = chunk.offsets.end.min(task.plan.offsets.end);
            self.damage.push(task.gap(first..end, &reason));
            self.reader.end_extent();
            self.is_skipping = true;
        }
        if let Some(writer) = &mut self.writer {
            writer.append(target, &batches)?;
        }
        Ok(())
    }

    /// Closes the log, and returns its losses.
    fn finish(self, target: &RestoreTarget, task: &CopyTask) -> Result<CopyResult, RestoreError> {
        let Self { reader, writer, damage: mut gaps, .. } = self;
        // A log that cannot skip gaps has ended at its damage, before any planned gap.
        if task.plan.skips_gaps || gaps.is_empty() {
            gaps.extend(task.planned_gaps());
        }
        let mut end = task.plan.offsets.end;
        let mut loss = None;
        if !gaps.is_empty() {
            end = reader.end();
            loss = Some(Loss { end, gaps });
        }
        let written = match writer {
            Some(writer) => Some(writer.finish(target, end)?),
            None => None,
        };
        Ok(CopyResult { key: task.key, written, loss })
    }
}
