//! The reconciler's work on disks. It runs in the background, so that no change of leader waits for
//! a slow or hung disk.

use std::io;
use std::sync::{Arc, OnceLock};

use protocol::ids::{Offset, TimestampMs, TopicId, TopicPartition};
use storage::dir::{RetireReason, TrashedLog};
use storage::log::{Log, LogConfig};
use tokio::sync::Semaphore;
use tracing::warn;

use crate::Broker;
use crate::logs::dirs::{LogDirId, TrashedCopy};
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
    AddToCheckpoints,
    /// Deletes the directory or sets it aside. The partition, if it was open, is already retired.
    Remove(Option<Arc<HostedPartition>>, RetireReason),
    /// Closes the log, and moves it into the trash.
    Trash(Trashing),
    /// Moves a log out of the trash, and opens it.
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

    /// Returns the open partition whose directory the task renames, if there is one.
    fn retired_partition(&self) -> Option<&Arc<HostedPartition>> {
        match self {
            Self::Remove(hosted, _) | Self::Trash(Trashing { hosted, .. }) => hosted.as_ref(),
            Self::Create(..) | Self::AddToCheckpoints | Self::Restore(..) => None,
        }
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

/// Runs a batch of tasks for one log dir, once it gets one of the `permits`. Does nothing once the
/// broker is stopping.
pub(super) async fn run(
    broker: Arc<Broker>,
    log_dir: LogDirId,
    permits: Arc<Semaphore>,
    tasks: Vec<(TopicPartition, DiskTask)>,
) -> Vec<Finished> {
    let _permit = permits.acquire().await;
    for (_, task) in &tasks {
        if let Some(hosted) = task.retired_partition() {
            // A sync in progress would fail, or write into the directory of a new topic with the
            // same name.
            drop(hosted.pause_syncs().await);
        }
    }
    let work = move |broker: &Arc<Broker>| {
        // The lock is held throughout, so that a shutdown waits for the batch.
        let may_change = broker.partitions.may_change.read();
        if *may_change { perform(broker, log_dir, tasks) } else { Vec::new() }
    };
    match broker.blocking(work).await {
        Ok(finished) => finished,
        Err(failure) => {
            platform::propagate_panic(failure);
            Vec::new()
        }
    }
}

fn perform(
    broker: &Broker,
    log_dir: LogDirId,
    tasks: Vec<(TopicPartition, DiskTask)>,
) -> Vec<Finished> {
    let dirs = &broker.partitions.dirs;
    let platform = &broker.node.platform;
    let mut to_checkpoint = Vec::new();
    let mut creations = 0_usize;
    for (id, task) in &tasks {
        match task {
            DiskTask::AddToCheckpoints => to_checkpoint.push(id),
            DiskTask::Create(..) => creations += 1,
            DiskTask::Remove(..) | DiskTask::Trash(_) | DiskTask::Restore(..) => {}
        }
    }
    // One write of the checkpoints serves all of these tasks, so they share its result.
    let mut checkpoint_error = None;
    if !to_checkpoint.is_empty() {
        checkpoint_error = dirs[log_dir].list(&to_checkpoint).err();
    }

    let threads = creations.min(PARALLEL_CREATIONS);
    let outcomes = platform.workers.parallel_map(&tasks, threads, |(id, task)| match task {
        DiskTask::Create(topic_id, config) => {
            let created = dirs.create(id, *topic_id, *config, platform.clock.wall(), log_dir);
            created.map(Some).map_err(io::Error::other)
        }
        DiskTask::Restore(copy, config) => {
            let restored = dirs.restore(copy, id, (*config, platform.clock.wall()));
            restored.map(|log| Some((copy.log_dir, log))).map_err(io::Error::other)
        }
        DiskTask::AddToCheckpoints => match &checkpoint_error {
            Some(error) => Err(io::Error::other(error.to_string())),
            None => Ok(None),
        },
        DiskTask::Trash(trashing) => {
            let log_dir = finish_retirement(broker, task, log_dir);
            trash(broker, log_dir, id, trashing).map(|()| None)
        }
        DiskTask::Remove(_, reason) => {
            let log_dir = finish_retirement(broker, task, log_dir);
            remove(broker, log_dir, id, *reason).map(|()| None)
        }
    });

    let mut finished = Vec::with_capacity(tasks.len());
    for ((id, task), outcome) in tasks.into_iter().zip(outcomes) {
        finished.push(Finished { id, task, queued_in: log_dir, outcome });
    }
    finished
}

/// Waits until nothing uses the partition that a task removes. Returns the log dir that has its
/// directory, which differs from `queued_in` if a move between log dirs has completed meanwhile.
fn finish_retirement(broker: &Broker, task: &DiskTask, queued_in: LogDirId) -> LogDirId {
    let Some(hosted) = task.retired_partition() else { return queued_in };
    assert!(
        hosted.is_retired(),
        "{} must be out of service before its files are removed",
        hosted.id
    );
    hosted.finish_retirement();
    if let Some(pending) = broker.partitions.moves.of(hosted) {
        broker.partitions.cancel_move(&pending);
    }
    hosted.log_dir()
}

/// Closes a log, and moves its directory into the trash.
fn trash(
    broker: &Broker,
    log_dir: LogDirId,
    id: &TopicPartition,
    task: &Trashing,
) -> io::Result<()> {
    let dirs = &broker.partitions.dirs;
    let earlier = dirs.trashed_copy((task.topic_id, id.partition));
    if earlier.is_some_and(|copy| copy.log.complete_at == Some(task.deleted_at)) {
        // The log is in the trash already, so this directory is left over from an earlier copy of
        // the log dir.
        return remove(broker, log_dir, id, RetireReason::Stray);
    }
    let log = task.closed.get_or_init(|| close_for_trash(id, task));
    // A missing directory leaves nothing to move.
    if let Err(error) = dirs.move_to_trash(log_dir, log.clone())
        && error.kind() != io::ErrorKind::NotFound
    {
        return Err(error);
    }
    release_name(broker, log_dir, id);
    Ok(())
}

/// Closes a log, and returns its description for the trash. An undelete trusts the copy only if
/// `complete_at` is set.
fn close_for_trash(id: &TopicPartition, task: &Trashing) -> TrashedLog {
    let mut log = TrashedLog {
        partition: id.clone(),
        topic_id: task.topic_id,
        complete_at: None,
        start: Offset::ZERO,
        high_watermark: Offset::ZERO,
        end: Offset::ZERO,
    };
    // Nothing is known about a log that was never opened, or whose lock is poisoned.
    let Some(hosted) = &task.hosted else { return log };
    let Some((offsets, state)) = hosted.close_retired() else { return log };
    log.start = offsets.local_start;
    log.high_watermark = offsets.high_watermark;
    log.end = offsets.flushed;
    if state != CloseState::Incomplete {
        log.complete_at = Some(task.deleted_at);
    }
    log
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

/// Renames a partition's directory, and then deletes it unless it is only set aside. The rename
/// comes first, so that a crash cannot leave a partly deleted log under the partition's name.
fn remove(
    broker: &Broker,
    log_dir: LogDirId,
    id: &TopicPartition,
    reason: RetireReason,
) -> io::Result<()> {
    let dir = &broker.partitions.dirs[log_dir].store;
    let renamed = match dir.retire(id, reason, broker.node.platform.random.uuid()) {
        Ok(subdir) => Some(subdir),
        // An earlier attempt may have renamed it.
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(error),
    };
    release_name(broker, log_dir, id);
    let Some(subdir) = renamed else { return Ok(()) };
    if reason == RetireReason::Delete {
        dir.remove(&subdir)?;
    } else {
        warn!(
            partition = %id,
            directory = subdir.name(),
            "set aside a partition on disk that belongs to no topic, or is damaged"
        );
    }
    Ok(())
}
