//! Pending removals: files of deleted and rewritten segments. The log no longer refers to them, but
//! readers may still use them. Each log dir has its own list, so that a hung disk does not delay
//! the others.

use engine::machine::Instant;
use parking_lot::Mutex;
use protocol::ids::TopicName;
use storage::log::Removal;

/// The files to remove, each after `file.delete.delay.ms`. The monotonic clock is used because the
/// wall clock may be set back, which would keep the files longer.
#[derive(Debug, Default)]
pub(crate) struct Removals(Mutex<Vec<PendingRemoval>>);

#[derive(Debug)]
struct PendingRemoval {
    at: Instant,
    topic: TopicName,
    removal: Removal,
}

impl Removals {
    /// Schedules the removal of a topic's files.
    pub(crate) fn schedule(&self, now: Instant, topic: &TopicName, removal: Removal) {
        self.0.lock().push(PendingRemoval {
            at: now.after(removal.delay),
            topic: topic.clone(),
            removal,
        });
    }

    /// Returns the space that each pending removal will free, with its topic.
    pub(super) fn pending_bytes(&self) -> Vec<(TopicName, u64)> {
        self.0.lock().iter().map(|due| (due.topic.clone(), due.removal.bytes)).collect()
    }

    /// Takes the removals that are due. If space `is_scarce` for a topic, all its removals are due:
    /// a reader whose file is gone tries again.
    pub(crate) fn due(&self, now: Instant, is_scarce: impl Fn(&TopicName) -> bool) -> Vec<Removal> {
        let mut pending = self.0.lock();
        let due = pending.extract_if(.., |due| is_scarce(&due.topic) || due.at <= now);
        due.map(|due| due.removal).collect()
    }
}
