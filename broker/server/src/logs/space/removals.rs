//! Pending removals: files of deleted and rewritten segments. The log no longer refers to them, but readers may still
//! use them. Each log dir has its own list, so that a hung disk does not delay the others.

use engine::machine::Instant;
use parking_lot::Mutex;
use storage::log::Removal;

/// The files to remove, each after `file.delete.delay.ms`. The monotonic clock is used because the
/// wall clock may be set back, which would keep the files longer.
#[derive(Debug, Default)]
pub(crate) struct Removals(Mutex<Vec<Due>>);

#[derive(Debug)]
struct Due {
    at: Instant,
    removal: Removal,
}

impl Removals {
    /// Schedules the removal of files.
    pub(crate) fn note(&self, now: Instant, removal: Removal) {
        self.0.lock().push(Due { at: now.after(removal.delay), removal });
    }

    /// Takes the removals that are due. If space `is_scarce`, all are: a reader whose file is gone tries again.
    pub(crate) fn due(&self, now: Instant, is_scarce: bool) -> Vec<Removal> {
        let mut noted = self.0.lock();
        let due = noted.extract_if(.., |due| is_scarce || due.at <= now);
        due.map(|due| due.removal).collect()
    }
}
