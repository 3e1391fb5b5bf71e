//! The reconciler's work on disks. It runs in the background, so that no change of leader waits for a slow or hung disk.

use std::io;
use std::sync::Arc;

use protocol::ids::{TopicId, TopicPartition};
use storage::dir::Retire;
use storage::disk::AnyDisk;
use storage::log::{Log, LogConfig};
use tokio::sync::Semaphore;
use tracing::warn;

use crate::node::Broker;
use crate::node::partitions::hosted::HostedPartition;

/// One step for one partition.
#[derive(Debug)]
pub(super) enum DiskTask {
    /// Creates a log.
    Create(TopicId, LogConfig),
    /// Adds a log to the checkpoints. That must precede its first record, or a restart could not tell a deleted directory from one
    /// that was never created.
    List,
    /// Deletes the directory or sets it aside. The partition, if it was open, is already retired.
    Remove(Option<Arc<HostedPartition>>, Retire),
}

/// A task that has ended.
#[derive(Debug)]
pub(super) struct Finished {
    pub(super) id: TopicPartition,
    pub(super) task: DiskTask,
    /// The new log and its dir, if the task has created one.
    pub(super) outcome: io::Result<Option<(usize, Log<AnyDisk>)>>,
}

/// Runs tasks for one log dir, once it has a free thread. Does nothing once the broker stops.
pub(super) async fn run(
    broker: Arc<Broker>,
    (log_dir, threads): (usize, Arc<Semaphore>),
    tasks: Vec<(TopicPartition, DiskTask)>,
) -> Vec<Finished> {
    let _thread = threads.acquire().await;
    for (_, task) in &tasks {
        if let DiskTask::Remove(Some(hosted), _) = task {
            // A sync in progress would fail, or write into the directory of a new topic with the same name.
            drop(hosted.pause_syncs().await);
        }
    }
    let work = move |broker: &Arc<Broker>| {
        let may_change = broker.partitions.may_change.read();
        if *may_change { perform(broker, log_dir, tasks) } else { Vec::new() }
    };
    broker.blocking(work).await.unwrap_or_else(|failure| {
        platform::pass_on(failure);
        Vec::new()
    })
}

fn perform(
    broker: &Broker,
    log_dir: usize,
    tasks: Vec<(TopicPartition, DiskTask)>,
) -> Vec<Finished> {
    let logs = &broker.partitions.logs;
    let unlisted = tasks.iter().filter(|(_, task)| matches!(task, DiskTask::List));
    let unlisted: Vec<_> = unlisted.map(|(id, _)| id).collect();
    let unlisted = (!unlisted.is_empty()).then(|| logs.list(log_dir, unlisted).err()).flatten();
    let finish = |(id, task)| {
        let outcome = match (&task, &unlisted) {
            (DiskTask::Create(topic_id, config), _) => {
                let now = broker.platform.clock.wall();
                let created = logs.create(&id, *topic_id, *config, now, log_dir);
                created.map(Some).map_err(io::Error::other)
            }
            (DiskTask::List, Some(error)) => Err(io::Error::other(error.to_string())),
            (DiskTask::List, None) => Ok(None),
            (DiskTask::Remove(hosted, how), _) => {
                let log_dir = hosted.as_ref().map_or(log_dir, |hosted| settle(broker, hosted));
                remove(broker, log_dir, &id, *how).map(|()| None)
            }
        };
        Finished { id, task, outcome }
    };
    tasks.into_iter().map(finish).collect()
}

/// Waits until nothing uses a retired partition, and returns the dir in which it has ended up.
fn settle(broker: &Broker, hosted: &Arc<HostedPartition>) -> usize {
    hosted.finish_retirement();
    if let Some(pending) = broker.partitions.moves.of(hosted) {
        broker.partitions.cancel_move(&pending);
    }
    hosted.log_dir()
}

fn remove(broker: &Broker, log_dir: usize, id: &TopicPartition, how: Retire) -> io::Result<()> {
    let logs = &broker.partitions.logs;
    let dir = logs.dir(log_dir);
    let folder = match dir.retire(id, how, broker.platform.random.uuid()) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        renamed => Some(renamed?),
    };
    logs.forget_unopened(id);
    broker.partitions.retired.lock().remove(id);
    // As long as the checkpoints list this partition, a new one with the same name would count as lost after a crash.
    logs.want_checkpoints(log_dir);
    match folder {
        Some(folder) if how == Retire::Delete => {
            dir.remove(&folder)?;
        }
        Some(folder) => {
            warn!(partition = %id, folder = folder.name(), "set aside a partition on disk that belongs to no topic, or is damaged");
        }
        None => {}
    }
    Ok(())
}
