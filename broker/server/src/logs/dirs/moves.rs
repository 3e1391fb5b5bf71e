//! The replicas that are moving between the log dirs of this broker. The [mover](super::mover)
//! copies them.

use std::collections::HashMap;
use std::sync::Arc;

use indexmap::IndexMap;
use parking_lot::{Mutex, MutexGuard};
use protocol::ids::{Offset, TopicPartition};
use storage::dir::Move;
use tokio::sync::Notify;

use super::LogDirId;
use crate::logs::hosted::HostedPartition;

/// The maximum number of replicas that do not exist yet for which a requested log dir is
/// remembered.
const PREFERENCES_MAX: usize = 100_000;

/// The queue of replicas that are moving between this broker's log dirs.
#[derive(Debug, Default)]
pub(crate) struct Moves {
    /// The moves, in the order in which they were requested.
    pub(super) pending: Mutex<IndexMap<TopicPartition, Arc<PendingMove>>>,
    /// The requested log dirs of replicas that do not exist yet.
    preferences: Mutex<HashMap<TopicPartition, LogDirId>>,
    /// Held while a move begins or ends. It is acquired before any checkpoint lock.
    pub(super) change_lock: Mutex<()>,
    added: Notify,
}

/// A move that is queued or in progress.
#[derive(Debug)]
pub(crate) struct PendingMove {
    pub(crate) hosted: Arc<HostedPartition>,
    /// The target log dir.
    pub(crate) target: LogDirId,
    pub(crate) dir_move: Move,
    pub(crate) progress: Mutex<Progress>,
}

/// The progress of a copy.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Progress {
    pub(crate) bytes: u64,
    /// The copy has all records below this offset.
    pub(crate) offset: Offset,
}

/// Proof that a move is still pending. The move cannot be cancelled until this is dropped.
#[derive(Debug)]
pub(crate) struct MoveGuard<'a> {
    moves: &'a Moves,
    pending: &'a PendingMove,
    _change_guard: MutexGuard<'a, ()>,
}

impl Moves {
    /// Returns the move of a replica, if there is one.
    pub(crate) fn of(&self, hosted: &Arc<HostedPartition>) -> Option<Arc<PendingMove>> {
        self.pending.lock().get(&hosted.id).filter(|one| Arc::ptr_eq(&one.hosted, hosted)).cloned()
    }

    /// Waits until there is a move, and returns the oldest one.
    pub(crate) async fn next(&self) -> Arc<PendingMove> {
        loop {
            if let Some((_, oldest)) = self.pending.lock().first() {
                return Arc::clone(oldest);
            }
            self.added.notified().await;
        }
    }

    /// Returns whether a move is still pending: neither finished nor cancelled.
    pub(crate) fn is_pending(&self, pending: &PendingMove) -> bool {
        self.pending.lock().get(&pending.hosted.id).is_some_and(|one| std::ptr::eq(&**one, pending))
    }

    /// Locks a move in order to end it. Returns `None` if it was cancelled, or if another move is
    /// just beginning or ending.
    pub(crate) fn try_lock<'a>(&'a self, pending: &'a PendingMove) -> Option<MoveGuard<'a>> {
        let change_guard = self.change_lock.try_lock()?;
        self.is_pending(pending).then_some(MoveGuard {
            moves: self,
            pending,
            _change_guard: change_guard,
        })
    }

    /// Remembers the log dir for a replica that does not exist yet.
    pub(super) fn prefer(&self, id: &TopicPartition, target: LogDirId) {
        let mut preferences = self.preferences.lock();
        if preferences.len() >= PREFERENCES_MAX {
            preferences.clear();
        }
        preferences.insert(id.clone(), target);
    }

    /// Returns the log dir that was requested for a new replica, and forgets the request.
    pub(crate) fn take_preference(&self, id: &TopicPartition) -> Option<LogDirId> {
        self.preferences.lock().remove(id)
    }

    pub(super) fn add(&self, hosted: Arc<HostedPartition>, target: LogDirId, dir_move: Move) {
        assert_ne!(hosted.log_dir(), target, "a replica moves to another log dir");
        let id = hosted.id.clone();
        let progress = Mutex::default();
        self.pending
            .lock()
            .insert(id, Arc::new(PendingMove { hosted, target, dir_move, progress }));
        self.added.notify_one();
    }
}

impl MoveGuard<'_> {
    /// Removes the move from the queue.
    pub(crate) fn end(&self) {
        self.moves.pending.lock().shift_remove(&self.pending.hosted.id);
    }
}
