//! The flushers: a few threads that sync appended records, so that requests do not wait for a disk on their own threads.
//!
//! A partition with unsynced records is queued only once. A flusher takes it, gets the sync task under the partition's lock, syncs
//! without the lock, and reports what the sync covered: everything that was appended before it began (group commit).
//! If records are appended during a sync, the partition is queued again as soon as that sync is done. There is no timer, and an
//! acknowledgement takes two syncs at most. The threads sync several partitions in parallel, and the file system's journal commits them
//! together. Each log dir has its own threads: a hung disk blocks all threads that write to it.

use std::io;
use std::sync::Arc;

use engine::partition::Following;
use storage::log::SyncError;
use tokio::sync::oneshot;
use tracing::warn;

use crate::node::Broker;
use crate::node::partitions::hosted::HostedPartition;

/// Starts `count` flushers for each log dir. They end after
/// [`FlushQueue::close`](crate::node::partitions::flush_queue::FlushQueue::close). Returns one receiver per flusher, which fires when it ends.
pub(crate) fn start(broker: &Arc<Broker>, count: usize) -> io::Result<Vec<oneshot::Receiver<()>>> {
    let start = |number| {
        let (ended, has_ended) = oneshot::channel();
        let flusher = Flusher { broker: Arc::clone(broker), log_dir: number / count };
        let tell = move |()| {
            let _ = ended.send(());
        };
        broker.platform.workers.spawn_dedicated(
            &format!("flusher-{number}"),
            move || flusher.run(),
            tell,
        )?;
        Ok(has_ended)
    };
    (0..count * broker.partitions.disk_space.len()).map(start).collect()
}

struct Flusher {
    broker: Arc<Broker>,
    log_dir: usize,
}

impl Flusher {
    async fn run(self) {
        let queue = &self.broker.partitions.flush_queue;
        while let Some(hosted) = queue.next(self.log_dir).await {
            self.sync(&hosted).await;
            if hosted.end_sync() {
                queue.push(hosted);
            }
        }
    }

    async fn sync(&self, hosted: &Arc<HostedPartition>) {
        let _guard = hosted.begin_sync().await;
        let Some(task) = hosted.lock_blocking().ok().and_then(|partition| partition.unflushed())
        else {
            return;
        };
        let Broker { platform, partitions, metrics, .. } = &*self.broker;
        let (clock, workers, flush_queue) =
            (platform.clock, &platform.workers, &partitions.flush_queue);
        let began = clock.instant();
        let ran = workers.run_inline(|| task.run()).await;
        metrics.totals.flush_seconds.record(clock.instant().since(began));
        match ran {
            Ok(flushed) => {
                let Ok(mut partition) = hosted.lock_blocking() else { return };
                let (released, following) = (partition.flushed(flushed), partition.following());
                drop(partition);
                flush_queue.wakes().hand_over(released);
                if let Some(Following { leader, .. }) = following {
                    self.broker.replication.following.has_synced(leader, hosted);
                }
            }
            Err(failure) => self.failed(hosted, &failure),
        }
    }

    fn failed(&self, hosted: &Arc<HostedPartition>, failure: &SyncError) {
        self.broker.metrics.totals.flush_failures.increment();
        if let SyncError::NoSpace { .. } = failure {
            // Nothing is lost, but acknowledgements have to wait until there is space. Housekeeping requests the sync again.
            warn!(partition = %hosted.id, %failure, "cannot sync a log until there is more disk space");
            self.broker.partitions.flush_queue.note(hosted);
        } else {
            let why = io::Error::other(failure.to_string());
            self.broker.partitions.fail_log_dir(hosted.log_dir(), "sync", &why);
        }
    }
}
