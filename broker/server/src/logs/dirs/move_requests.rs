//! Starts, resumes and cancels the [moves](super::moves) of replicas between log dirs.

use std::io;
use std::path::Path;
use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::TopicPartition;
use storage::dir::{Move, RetireReason};
use storage::disk::Disk;
use tracing::{info, warn};
use uuid::Uuid;

use super::LogDirId;
use super::moves::PendingMove;
use crate::logs::Partitions;
use crate::logs::hosted::HostedPartition;

impl Partitions {
    /// Starts to move a replica to the log dir at `path`, and cancels a move to any other dir.
    /// `unique` must be random. Blocks.
    ///
    /// Fails with REPLICA_NOT_AVAILABLE if this broker has no such replica. If the broker is
    /// assigned the replica later, it creates the replica in that dir.
    pub(crate) fn move_replica(
        &self,
        id: &TopicPartition,
        path: &Path,
        unique: Uuid,
    ) -> Result<(), ErrorCode> {
        let dir_move = Move::new(id, unique).ok_or(ErrorCode::InvalidTopicException)?;
        let target = self.dirs.iter().find(|dir| dir.path() == path).map(|dir| dir.id);
        let target = target.ok_or(ErrorCode::LogDirNotFound)?;
        if self.dirs[target].has_failed() {
            return Err(ErrorCode::KafkaStorageError);
        }
        let hosted = self.hosted(id);
        if self.is_cordoned(target) && hosted.as_ref().is_none_or(|one| one.log_dir() != target) {
            return Err(ErrorCode::InvalidReplicaAssignment);
        }
        let Some(hosted) = hosted else {
            if self.dirs.is_unopened(id) {
                return Err(ErrorCode::KafkaStorageError);
            }
            self.moves.prefer(id, target);
            return Err(ErrorCode::ReplicaNotAvailable);
        };
        let _change_guard = loop {
            let change_guard = self.moves.change_lock.lock();
            let Some(earlier) = self.moves.pending.lock().get(id).cloned() else {
                break change_guard;
            };
            if earlier.target == target && Arc::ptr_eq(&earlier.hosted, &hosted) {
                return Ok(());
            }
            drop(change_guard);
            self.cancel_move(&earlier);
        };
        if hosted.log_dir() == target {
            return Ok(());
        }
        let size = hosted.lock()?.log().size_bytes();
        let log_dir = path.display();
        let checked = self.check_move(&hosted, size, target);
        if let Err(error) = checked.and_then(|()| dir_move.begin(&self.dirs[target].store)) {
            warn!(partition = %id, %log_dir, %error, "cannot move a replica to another log dir");
            return Err(ErrorCode::KafkaStorageError);
        }
        info!(partition = %id, %log_dir, size, "moving a replica to another log dir");
        self.moves.add(hosted, target, dir_move);
        Ok(())
    }

    /// Checks that a replica of this size can be copied to a log dir. Blocks.
    pub(crate) fn check_move(
        &self,
        hosted: &HostedPartition,
        size: u64,
        target: LogDirId,
    ) -> io::Result<()> {
        if self.dirs[hosted.log_dir()].has_failed() {
            return Err(io::Error::other("its current log dir has failed"));
        }
        if !self.dirs[target].is_responsive() {
            return Err(io::Error::other("the disk is not responding"));
        }
        let dir = &self.dirs[target].store;
        let headroom = dir.disk().free_bytes(dir.path())?.saturating_sub(self.free_bytes_min());
        if headroom < size {
            let reason =
                format!("the replica has {size} bytes, but the dir has only {headroom} to spare");
            return Err(io::Error::other(reason));
        }
        Ok(())
    }

    /// Queues a move that was left unfinished before the restart. If the original is missing or
    /// cannot be opened, sets the copy aside: it may hold the only remaining records.
    pub(crate) fn resume_move(&self, dir_move: Move, target: LogDirId) -> io::Result<()> {
        let id = dir_move.partition();
        let dir = &self.dirs[target].store;
        match self.hosted(id) {
            Some(hosted)
                if hosted.log_dir() != target && !self.moves.pending.lock().contains_key(id) =>
            {
                self.moves.add(hosted, target, dir_move);
            }
            Some(_) => dir.remove(&dir_move.abandon(dir, RetireReason::Delete)?)?,
            None => {
                let directory = dir_move.abandon(dir, RetireReason::Stray)?.name();
                warn!(partition = %id, directory, "set aside the unfinished copy of a partition whose original is missing or cannot be opened");
            }
        }
        Ok(())
    }

    /// Cancels a move, unless it has already ended, and removes its copy. Blocks.
    pub(crate) fn cancel_move(&self, pending: &PendingMove) {
        let id = &pending.hosted.id;
        let dir = &self.dirs[pending.target].store;
        let change_guard = self.moves.change_lock.lock();
        if !self.moves.is_pending(pending) {
            return;
        }
        self.moves.pending.lock().shift_remove(id);
        drop(change_guard);
        let retired = pending.dir_move.abandon(dir, RetireReason::Delete);
        if let Err(error) = retired.and_then(|subdir| dir.remove(&subdir)) {
            warn!(partition = %id, log_dir = %dir.path().display(), %error, "cannot remove the copy of a cancelled move");
        }
    }

    fn hosted(&self, id: &TopicPartition) -> Option<Arc<HostedPartition>> {
        self.registry.topics().by_name(&id.topic)?.partition(id.partition).cloned()
    }
}
