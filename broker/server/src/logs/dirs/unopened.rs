//! The logs that were found but could not be opened.

use protocol::ids::TopicPartition;
use storage::log::OpenError;

use super::LogDirId;
use super::{FoundLog, LogDirs};

/// The reason why a log that was found is not open.
#[derive(Clone, Copy, Debug)]
pub(super) struct Unopened {
    pub(super) log_dir: LogDirId,
    /// The log dir whose journal may have its entries, or `None` if that could be any.
    journal_dir: Option<LogDirId>,
    /// True if the error came from the disk or the system, so that a retry may succeed. A damaged
    /// log stays damaged.
    is_transient: bool,
    /// True if its files are damaged or missing.
    is_damaged: bool,
}

impl LogDirs {
    pub(super) fn record_unopened(&self, found: &FoundLog, error: &OpenError) {
        let is_transient = matches!(error, OpenError::Io(_) | OpenError::Gone { .. });
        let is_damaged = !matches!(error, OpenError::Io(_) | OpenError::OldFormat { .. });
        let journal_dir = self.journal_dir(&self[found.log_dir], &found.partition).ok();
        let entry = Unopened { log_dir: found.log_dir, journal_dir, is_transient, is_damaged };
        self.unopened.lock().insert(found.partition.clone(), entry);
    }

    /// Returns whether a log that will be retried may need the journal that the last process has
    /// left in this dir.
    pub(super) fn is_replay_pending(&self, log_dir: LogDirId) -> bool {
        if !self[log_dir].journal.is_replaying() {
            return false;
        }
        for entry in self.unopened.lock().values() {
            let may_have_entries = entry.journal_dir.is_none_or(|dir| dir == log_dir);
            if entry.is_transient && (entry.log_dir == log_dir || may_have_entries) {
                return true;
            }
        }
        false
    }

    /// Returns all logs that could not be opened.
    pub(crate) fn unopened(&self) -> Vec<TopicPartition> {
        self.unopened.lock().keys().cloned().collect()
    }

    /// Returns whether a log could not be opened because of its files.
    pub(crate) fn is_damaged(&self, partition: &TopicPartition) -> bool {
        self.unopened.lock().get(partition).is_some_and(|entry| entry.is_damaged)
    }

    /// Returns whether a log was found but could not be opened.
    pub(crate) fn is_unopened(&self, partition: &TopicPartition) -> bool {
        self.unopened.lock().contains_key(partition)
    }

    /// Returns the logs that could not be opened, but are worth retrying.
    pub(crate) fn to_open_again(&self) -> Vec<FoundLog> {
        let unopened = self.unopened.lock();
        let transient = unopened.iter().filter(|(_, entry)| entry.is_transient);
        transient
            .map(|(id, entry)| FoundLog { partition: id.clone(), log_dir: entry.log_dir })
            .collect()
    }

    /// Returns the dirs of the logs that could not be opened, once for each log.
    pub(crate) fn unopened_dirs(&self) -> Vec<LogDirId> {
        self.unopened.lock().values().map(|entry| entry.log_dir).collect()
    }

    /// Returns the dir of a log that could not be opened.
    pub(crate) fn dir_of_unopened(&self, partition: &TopicPartition) -> Option<LogDirId> {
        self.unopened.lock().get(partition).map(|entry| entry.log_dir)
    }

    /// Treats a log in a dir as unopened until the next start, so that the dir's checkpoints keep
    /// its offsets.
    pub(crate) fn mark_unopened(&self, partition: &TopicPartition, log_dir: LogDirId) {
        self.unopened.lock().insert(
            partition.clone(),
            Unopened { log_dir, journal_dir: None, is_transient: false, is_damaged: false },
        );
    }

    /// Forgets an unopened log, because it is hosted now or its directory is gone.
    pub(crate) fn forget_unopened(&self, partition: &TopicPartition) {
        self.unopened.lock().remove(partition);
    }
}
