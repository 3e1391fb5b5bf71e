//! Pending removals: files of deleted and rewritten segments. The log no longer refers to them, but readers may still
//! use them. Each log dir has its own list, so that a hung disk does not delay the others.

use engine::machine::Instant;
use parking_lot::Mutex;
use storage::disk::AnyDisk;
use storage::log::Removal;

/// The files to remove, each after `file.delete.delay.ms`. The monotonic clock is used because the
/// wall clock may be set back, which would keep the files longer.
#[derive(Debug, Default)]
pub(crate) struct Removals(Mutex<Vec<Due>>);

#[derive(Debug)]
struct Due {
    log_dir: usize,
    at: Instant,
    removal: Removal<AnyDisk>,
}

impl Removals {
    /// Schedules the removal of files in a log dir.
    pub(crate) fn note(&self, log_dir: usize, now: Instant, removal: Removal<AnyDisk>) {
        self.0.lock().push(Due { log_dir, at: now.after(removal.delay), removal });
    }

    /// Takes the removals that are due in a log dir. If space `is_scarce`, all are: a reader whose file is gone tries again.
    pub(crate) fn due(
        &self,
        log_dir: usize,
        now: Instant,
        is_scarce: bool,
    ) -> Vec<Removal<AnyDisk>> {
        let mut noted = self.0.lock();
        let due =
            noted.extract_if(.., |due| due.log_dir == log_dir && (is_scarce || due.at <= now));
        due.map(|due| due.removal).collect()
    }
}
