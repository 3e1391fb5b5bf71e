//! The mover: copies replicas to other log dirs of this broker, one at a time, and switches them to
//! their copies.
//!
//! A replica keeps its role throughout, and its requests wait only during the switch.
//! `docs/decisions/moves-between-disks.md` explains the design.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use protocol::ErrorCode;
use storage::dir::Subdir;
use storage::log::{CopyStep, LogCopy, RelocateError};
use tokio::time::sleep;
use tracing::{error, info, warn};

use super::LogDirId;
use super::checkpoints::CheckpointGuard;
use super::moves::{MoveGuard, PendingMove, Progress};
use crate::logs::Partitions;
use crate::logs::hosted::{Partition, PartitionGuard};
use crate::scheduling::throttle::Backlog;

/// The maximum number of bytes that one step copies, and that the switch copies under the
/// partition's lock.
const STEP_BYTES_MAX: u64 = 8 << 20;

/// The minimum number of steps per second of a throttled move, so that a new rate takes effect
/// soon.
const STEPS_PER_SECOND: u64 = 4;

/// The delay before a move tries again to begin or to switch.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Runs until it is aborted.
pub(in crate::logs) async fn run(partitions: Arc<Partitions>) {
    loop {
        let pending = partitions.moves.next().await;
        if let Err(error) = execute(&partitions, &pending).await {
            drop(partitions.blocking(move |partitions| abort(partitions, &pending, &error)).await);
        }
    }
}

/// Returns when the move has ended or was cancelled. After an error, the move is still pending.
async fn execute(partitions: &Arc<Partitions>, pending: &Arc<PendingMove>) -> io::Result<()> {
    let is_pending = || partitions.moves.is_pending(pending);
    // A compaction would rewrite segments that are already copied. While moves are paused, a new
    // move leaves the compaction running.
    let _pause = loop {
        if rate(partitions).is_some()
            && let Some(pause) = partitions.compactions.pause(&pending.hosted)
        {
            break pause;
        }
        if !is_pending() {
            return Ok(());
        }
        sleep(RETRY_DELAY).await;
    };
    let job_move = Arc::clone(pending);
    let mut job = partitions.blocking(|partitions| Job::begin(partitions, job_move)).await??;
    while is_pending() {
        let Some(rate) = rate(partitions) else {
            job.backlog.reset();
            sleep(RETRY_DELAY).await;
            continue;
        };
        let step;
        (step, job) = partitions.blocking(move |_| (job.throttled_step(rate), job)).await?;
        let step = step?;
        if step.is_caught_up {
            let paused = pending.hosted.pause_syncs().await;
            let switch = move |_: &Arc<Partitions>| {
                let switched = job.switch();
                drop(paused);
                job.report_sync();
                if let Ok(Some(original)) = &switched {
                    job.remove_original(original);
                }
                (switched, job)
            };
            let switched;
            (switched, job) = partitions.blocking(switch).await?;
            switched?;
            if is_pending() {
                sleep(RETRY_DELAY).await;
            }
        }
        sleep(Duration::from_secs_f64(step.bytes as f64 / rate as f64)).await;
    }
    Ok(())
}

/// Returns the maximum number of bytes to copy per second, or `None` if moves are paused.
fn rate(partitions: &Partitions) -> Option<u64> {
    let limits = &partitions.config().replication;
    let rate = match limits.replica_alter_log_dirs_io_max_bytes_per_second {
        i64::MAX => limits.cluster_moves_max_bytes_per_second,
        rate => rate,
    };
    (!limits.cluster_moves_paused).then(|| rate.unsigned_abs().max(1))
}

/// Cancels a move after an error.
fn abort(partitions: &Partitions, pending: &PendingMove, error: &io::Error) {
    let hosted = &pending.hosted;
    let has_failed = hosted
        .lock_blocking()
        .map(|partition| partition.is_in_service() && partition.log().is_failed());
    if has_failed == Ok(true) {
        partitions.fail_log_dir(hosted.log_dir(), "sync", error);
    }
    // Errors are expected after the move was cancelled or the replica was deleted.
    if partitions.moves.is_pending(pending) && has_failed.is_ok() {
        let log_dir = partitions.dirs[pending.target].store.path().display();
        error!(partition = %hosted.id, %log_dir, %error, "cannot move a replica to another log dir; it stays where it is");
    }
    partitions.cancel_move(pending);
}

/// A move in progress. Its methods block.
struct Job {
    partitions: Arc<Partitions>,
    pending: Arc<PendingMove>,
    /// The log dir that the replica is leaving.
    source: LogDirId,
    copy: LogCopy,
    /// The bytes that it still has to copy.
    backlog: Backlog,
}

impl Job {
    fn begin(partitions: &Arc<Partitions>, pending: Arc<PendingMove>) -> io::Result<Self> {
        let PendingMove { hosted, target, dir_move, .. } = &*pending;
        let dir = &partitions.dirs[*target].store;
        let copy = LogCopy::begin(dir.disk().clone(), dir_move.path(dir))?;
        // Earlier moves may have used up the space since this one was requested.
        let size = lock(partitions, &pending)?.log().size_bytes();
        partitions.check_move(hosted, size, *target)?;
        Ok(Self {
            partitions: Arc::clone(partitions),
            source: hosted.log_dir(),
            pending,
            copy,
            backlog: Backlog::default(),
        })
    }

    /// Copies the next bytes. The result has only those that count against the throttle.
    fn throttled_step(&mut self, rate: u64) -> io::Result<CopyStep> {
        // Kafka's throttle counts new records too.
        if self.partitions.config().replication.replica_alter_log_dirs_io_max_bytes_per_second
            < i64::MAX
        {
            self.backlog.reset();
        }
        let source = lock(&self.partitions, &self.pending)?.log().copy_source();
        let lag = self.copy.missing_bytes(&source)?;
        let max_bytes = (rate / STEPS_PER_SECOND).max(1) + self.backlog.excess_lag(lag);
        let step = self.step(max_bytes.min(STEP_BYTES_MAX))?;
        let bytes = self.backlog.reduce(step.bytes, lag.saturating_sub(step.bytes));
        Ok(CopyStep { bytes, ..step })
    }

    fn step(&mut self, max_bytes: u64) -> io::Result<CopyStep> {
        let source = lock(&self.partitions, &self.pending)?.log().copy_source();
        let step = self.copy.advance(&source, max_bytes)?;
        *self.pending.progress.lock() =
            Progress { bytes: self.copy.size_bytes(), offset: step.offset };
        Ok(step)
    }

    /// Switches the replica to the copy, and returns the directory of the original. Returns `None`
    /// if it did not switch. Syncs must be paused.
    fn switch(&mut self) -> io::Result<Option<Subdir>> {
        let partitions = Arc::clone(&self.partitions);
        let pending = Arc::clone(&self.pending);
        let id = &pending.hosted.id;
        let Some(guard) = partitions.moves.try_lock(&pending) else { return Ok(None) };
        if !partitions.dirs[pending.target].is_responsive() {
            return Ok(None);
        }
        // Do as much as possible before the partition is locked.
        let flush = lock(&partitions, &pending)?.unflushed();
        if let Some(flush) = flush {
            let flushed = flush.run().map_err(io::Error::other)?;
            let released = lock(&partitions, &pending)?.flushed(flushed);
            for waker in released {
                waker.wake();
            }
        }
        // While these locks are held, the log is not truncated and no new log start offset is
        // acknowledged.
        let [source, target] = partitions.dirs.lock_both_checkpoints([self.source, pending.target]);
        let switched = self.switch_locked(&guard, [&source, &target]);
        // Unless the switch has happened or its outcome is unknown, the target must not list the
        // log.
        if pending.hosted.log_dir() != pending.target && !partitions.dirs.is_unopened(id) {
            target.record_gone(id);
        }
        switched
    }

    /// Adds the log to the checkpoints of the target, copies the rest, and renames the directories.
    fn switch_locked(
        &mut self,
        guard: &MoveGuard<'_>,
        [source, target]: [&CheckpointGuard<'_>; 2],
    ) -> io::Result<Option<Subdir>> {
        let partitions = Arc::clone(&self.partitions);
        let pending = Arc::clone(&self.pending);
        let id = &pending.hosted.id;
        let offsets = lock(&partitions, &pending)?.offsets();
        target.copy_from(source, id, &offsets)?;
        self.step(4 * STEP_BYTES_MAX)?;
        let mut partition = lock(&partitions, &pending)?;
        // Requests wait while the rest is copied, so a large rest is left for another attempt.
        if self.copy.missing_bytes(&partition.log().copy_source())? > STEP_BYTES_MAX {
            return Ok(None);
        }
        let relocated = self.relocate(&mut partition);
        drop(partition);
        match relocated {
            Ok(original) => {
                guard.end();
                // If this checkpoint write fails, the next one removes the partition's entries.
                // They are harmless until then.
                drop(source.forget(id));
                // A request to checkpoint a new log start offset may have gone to the old dir.
                partitions.dirs[pending.target].want_checkpoints();
                Ok(original)
            }
            Err(RelocateError::Copy(error)) => Err(error),
            // The broker finds out at its next start whether the move was committed, so both dirs
            // must keep their files and offsets.
            Err(RelocateError::Rename(error)) => {
                guard.end();
                partitions.dirs.mark_unopened(id, pending.target);
                partitions.fail_log_dir(pending.hosted.log_dir(), "rename", &error);
                Ok(None)
            }
        }
    }

    fn relocate(&mut self, partition: &mut Partition) -> Result<Option<Subdir>, RelocateError> {
        let PendingMove { hosted, target, dir_move, .. } = &*self.pending;
        let partitions = &self.partitions;
        let [from, to] = [self.source, *target].map(|dir| &partitions.dirs[dir].store);
        let mut original = None;
        let rename = || {
            original = Some(dir_move.commit(from)?);
            hosted.set_log_dir(*target);
            dir_move.finish(to).map_err(RelocateError::Rename)
        };
        let path = to.partition_path(&hosted.id);
        let relocated = partition.log_mut().relocate(&mut self.copy, &path, rename);
        // The log was flushed, so requests may be ready for their acknowledgement.
        partition.advance_and_wake();
        // If the target dir failed during the switch, this partition was not in it yet, and so was
        // not taken offline with it.
        let has_failed = partitions.dirs[hosted.log_dir()].has_failed();
        if has_failed || matches!(relocated, Err(RelocateError::Rename(_))) {
            partition.go_offline(ErrorCode::KafkaStorageError);
        }
        relocated.map(|()| original)
    }

    /// Passes a follower to the fetcher of its new dir, which tells the leader about the records
    /// that the switch has synced.
    fn report_sync(&self) {
        self.partitions.following.refresh(&self.pending.hosted);
    }

    /// Removes the original after a switch.
    fn remove_original(&self, original: &Subdir) {
        assert_eq!(
            self.pending.hosted.log_dir(),
            self.pending.target,
            "the replica must use its copy before the original is removed"
        );
        let dirs = &self.partitions.dirs;
        let partition = &self.pending.hosted.id;
        let both = [self.source, self.pending.target];
        // A backup of either dir from before the switch must be recognized as outdated.
        dirs.outdate_copies_of(both.into_iter());
        let [from, to] = both.map(|dir| dirs[dir].store.path().display());
        info!(%partition, %from, %to, "moved a replica to another log dir");
        if let Err(error) = dirs[self.source].store.remove(original) {
            warn!(%partition, log_dir = %from, %error, "cannot remove the original of a moved replica; the next start removes it");
        }
    }
}

/// Locks the partition, or returns the reason why its move cannot continue.
fn lock<'a>(partitions: &Partitions, pending: &'a PendingMove) -> io::Result<PartitionGuard<'a>> {
    let hosted = &pending.hosted;
    let partition = hosted.lock_blocking().map_err(io::Error::other)?;
    if partition.log().is_failed() {
        return Err(io::Error::other("the log has failed or is closed"));
    }
    if partitions.dirs[hosted.log_dir()].has_failed()
        || partitions.dirs[pending.target].has_failed()
    {
        return Err(io::Error::other("one of the two log dirs has failed"));
    }
    if !partitions.dirs[pending.target].space.has_space() {
        return Err(io::Error::other("the log dir is low on space"));
    }
    Ok(partition)
}
