//! The reconciler's work on disks. It runs in the background, so that no change of leader waits for
//! a slow or hung disk.

use std::io;
use std::sync::{Arc, OnceLock};

use engine::partition::Offsets;
use protocol::ids::{Offset, TimestampMs, TopicId, TopicPartition};
use storage::dir::{RetireReason, TrashedLog};
use storage::log::{Log, LogConfig};
use tokio::sync::Semaphore;
use tracing::warn;

use crate::Broker;
use crate::logs::dirs::LogDirId;
use crate::logs::dirs::TrashedCopy;
use crate::logs::hosted::{CloseState, HostedPartition};

/// The number of logs that one batch creates in parallel, so that the file system merges their
/// syncs.
const PARALLEL_CREATIONS: usize = 8;

/// One step for one partition.
#[derive(Debug)]
pub(super) enum DiskTask {
    /// Creates a log.
    Create(TopicId, LogConfig),
    /// Adds a log to the checkpoints. That must precede its first record, or a restart could not
    /// tell a deleted directory from one that was never created.
    List,
    /// Deletes the directory or sets it aside. The partition, if it was open, is already retired.
    Remove(Option<Arc<HostedPartition>>, RetireReason),
    /// Closes the log, and moves it into the trash.
    Trash(Trashing),
    /// Takes a log out of the trash, and opens it.
    Restore(TrashedCopy, LogConfig),
}

/// A log on its way to the trash.
#[derive(Debug)]
pub(super) struct Trashing {
    /// The retired partition, if it was open.
    pub(super) hosted: Option<Arc<HostedPartition>>,
    pub(super) topic_id: TopicId,
    pub(super) deleted_at: TimestampMs,
    /// The log as it was closed. A repeated attempt could not close it again.
    pub(super) closed: OnceLock<TrashedLog>,
}

impl DiskTask {
    /// Returns whether the task frees the name of a directory.
    pub(super) fn is_removal(&self) -> bool {
        matches!(self, Self::Remove(..) | Self::Trash(_))
    }

    /// Returns whether the task brings a log into its log dir.
    pub(super) fn adds_a_log(&self) -> bool {
        matches!(self, Self::Create(..) | Self::Restore(..))
    }
}

/// A task that has ended.
#[derive(Debug)]
pub(super) struct Finished {
    pub(super) id: TopicPartition,
    pub(super) task: DiskTask,
    /// The log dir for which it was queued.
    pub(super) queued_in: LogDirId,
    /// The new log and its dir, if the task has created one.
    pub(super) outcome: io::Result<Option<(LogDirId, Log)>>,
}

/// Runs tasks for one log dir, once it has a free thread. Does nothing once the broker stops.
pub(super) async fn run(
    broker: Arc<Broker>,
    (log_dir, threads): (LogDirId, Arc<Semaphore>),
    tasks: Vec<(TopicPartition, DiskTask)>,
) -> Vec<Finished> {
    let _thread = threads.acquire().await;
    for (_, task) in &tasks {
        if let DiskTask::Remove(Some(hosted), _)
        | DiskTask::Trash(Trashing { hosted: Some(hosted), .. }) = task
        {
            // A sync in progress would fail, or write into the directory of a new topic with the
            // same name.
            drop(hosted.pause_syncs().await);
        }
    }
    let work = move |broker: &Arc<Broker>| {
        let may_change = broker.partitions.may_change.read();
        if *may_change { perform(broker, log_dir, tasks) } else { Vec::new() }
    };
    broker.blocking(work).await.unwrap_or_else(|failure| {
        platform::propagate_panic(failure);
        Vec::new()
    })
}

fn perform(
    broker: &Broker,
    log_dir: LogDirId,
    tasks: Vec<(TopicPartition, DiskTask)>,
) -> Vec<Finished> {
    let dirs = &broker.partitions.dirs;
    let unlisted = tasks.iter().filter(|(_, task)| matches!(task, DiskTask::List));
    let unlisted: Vec<_> = unlisted.map(|(id, _)| id).collect();
    let unlisted = (!unlisted.is_empty()).then(|| dirs[log_dir].list(&unlisted).err()).flatten();
    let creations = tasks.iter().filter(|(_, task)| matches!(task, DiskTask::Create(..)));
    let threads = creations.count().min(PARALLEL_CREATIONS);
    let outcomes =
        broker.node.platform.workers.parallel_map(&tasks, threads, |(id, task)| match task {
            DiskTask::Create(topic_id, config) => {
                let now = broker.node.platform.clock.wall();
                let created = dirs.create(id, *topic_id, *config, now, log_dir);
                created.map(Some).map_err(io::Error::other)
            }
            DiskTask::Restore(copy, config) => {
                let restored = dirs.restore(copy, id, (*config, broker.node.platform.clock.wall()));
                restored.map(|log| Some((copy.log_dir, log))).map_err(io::Error::other)
            }
            DiskTask::Trash(trashing) => trash(broker, log_dir, id, trashing).map(|()| None),
            DiskTask::List => match &unlisted {
                Some(error) => Err(io::Error::other(error.to_string())),
                None => Ok(None),
            },
            DiskTask::Remove(hosted, how) => {
                let log_dir = hosted.as_ref().map_or(log_dir, |hosted| settle(broker, hosted));
                remove(broker, log_dir, id, *how).map(|()| None)
            }
        });
    let finish = |((id, task), outcome)| Finished { id, task, queued_in: log_dir, outcome };
    tasks.into_iter().zip(outcomes).map(finish).collect()
}

/// Waits until nothing uses a retired partition, and returns the dir in which it has ended up.
fn settle(broker: &Broker, hosted: &Arc<HostedPartition>) -> LogDirId {
    hosted.finish_retirement();
    if let Some(pending) = broker.partitions.moves.of(hosted) {
        broker.partitions.cancel_move(&pending);
    }
    hosted.log_dir()
}

fn trash(
    broker: &Broker,
    log_dir: LogDirId,
    id: &TopicPartition,
    task: &Trashing,
) -> io::Result<()> {
    let log_dir = task.hosted.as_ref().map_or(log_dir, |hosted| settle(broker, hosted));
    let earlier = broker.partitions.dirs.trashed_copy((task.topic_id, id.partition));
    if earlier.is_some_and(|copy| copy.log.complete_at == Some(task.deleted_at)) {
        // The log is in the trash already, so this directory is left over from an earlier copy of
        // the log dir.
        return remove(broker, log_dir, id, RetireReason::Stray);
    }
    let log = task.closed.get_or_init(|| {
        let closed = task.hosted.as_ref().and_then(|hosted| hosted.close_retired());
        let offset = |get: fn(&Offsets) -> Offset| {
            closed.as_ref().map_or(Offset::ZERO, |(offsets, _)| get(offsets))
        };
        let is_complete = closed.is_some_and(|(_, closure)| closure != CloseState::Incomplete);
        TrashedLog {
            partition: id.clone(),
            topic_id: task.topic_id,
            complete_at: is_complete.then_some(task.deleted_at),
            start: offset(|it| it.local_start),
            high_watermark: offset(|it| it.high_watermark),
            end: offset(|it| it.flushed),
        }
    });
    match broker.partitions.dirs.move_to_trash(log_dir, log.clone()) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => release_name(broker, log_dir, id),
    }
    Ok(())
}

/// Forgets a log whose directory was renamed.
fn release_name(broker: &Broker, log_dir: LogDirId, id: &TopicPartition) {
    broker.partitions.dirs.forget_unopened(id);
    broker.partitions.retired.lock().remove(id);
    // As long as the checkpoints list this partition, a new one with the same name would count as
    // lost after a crash.
    broker.partitions.dirs[log_dir].lock_checkpoints().record_gone(id);
    broker.partitions.dirs[log_dir].want_checkpoints();
}

fn remove(
    broker: &Broker,
    log_dir: LogDirId,
    id: &TopicPartition,
    how: RetireReason,
) -> io::Result<()> {
    let dir = &broker.partitions.dirs[log_dir].store;
    let folder = match dir.retire(id, how, broker.node.platform.random.uuid()) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        renamed => Some(renamed?),
    };
    release_name(broker, log_dir, id);
    match folder {
        Some(folder) if how == RetireReason::Delete => {
            dir.remove(&folder)?;
        }
        Some(folder) => {
            warn!(partition = %id, folder = folder.name(), "set aside a partition on disk that belongs to no topic, or is damaged");
        }
        None => {}
    }
    Ok(())
}
