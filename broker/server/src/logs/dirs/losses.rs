//! Loss detection: how a broker notices that a log dir or a partition directory has changed since
//! it last used it.
//!
//! | accident | evidence |
//! |---|---|
//! | a dir was replaced by an empty one | its list of siblings (the broker's other dirs) is missing |
//! | a dir was restored from a copy that is older than the last start | it does not name the last [`Process`] |
//! | a dir was restored from a copy made since the last start | its siblings remember a higher [generation](Generations) |
//! | the directory of a partition was deleted | the checkpoint of recovery points still lists the partition |

use std::io;
use std::path::Path;

use storage::dir::{self, Freshness, Generations, LogDir, Process};
use tracing::debug;

use super::{LogDirId, LogDirs, LogsError};

impl LogDirs {
    /// Compares the dirs with their last known state, and records in each one which dirs belong
    /// together, so that a later start notices a missing one. `has_replicas` is true if the
    /// metadata assigns this broker any replica. If not, an empty dir is not a loss.
    pub(crate) fn record_siblings(
        &mut self,
        metadata_log_dir: &Path,
        metadata_id: Option<dir::DirectoryId>,
        process: Process,
        has_replicas: bool,
    ) -> Result<(), LogsError> {
        let stored = self.stores().map(LogDir::generations).collect::<io::Result<Vec<_>>>()?;
        let mut known = Generations::default();
        for stored in stored.iter() {
            known.merge(stored);
        }
        let mut found = Vec::new();
        for (dir, own) in self.stores().zip(&stored) {
            let freshness = dir.freshness(process.registered)?;
            if own.of(dir) < known.of(dir) {
                // A sibling has seen a later generation of this dir, so it was restored from a
                // copy.
                found.push(Freshness::Outdated);
            } else if freshness == Freshness::Blank && !has_replicas {
                found.push(Freshness::Current);
            } else {
                found.push(freshness);
            }
        }
        for (dir, freshness) in self.dirs.iter_mut().zip(found) {
            dir.freshness = freshness;
        }
        self.record_process(process, |freshness| freshness)?;
        // The loss is now recorded, and must not be detected again once the replicas have caught
        // up.
        for (dir, own) in self.stores().zip(&stored) {
            if own.of(dir) < known.of(dir) {
                known = dir.next_generation(known)?;
            }
        }
        let all: Vec<&LogDir> = self.stores().collect();
        known.outdate_others(&all);
        *self.generations.lock() = known;
        // If a broker is unregistered, the controller forgets its last process. Only the
        // generations can then reveal a restored backup.
        self.outdate_copies();
        Ok(dir::record_siblings(&all, metadata_log_dir, metadata_id)?)
    }

    /// Marks the dirs as current for the next start, because the controller now knows which
    /// replicas are incomplete.
    pub(crate) fn mark_dirs_current(&self, process: Process) -> io::Result<()> {
        if self.iter().all(|dir| dir.freshness == Freshness::Current) {
            Ok(())
        } else {
            self.record_process(process, |_| Freshness::Current)
        }
    }

    fn record_process(
        &self,
        process: Process,
        freshness: impl Fn(Freshness) -> Freshness,
    ) -> io::Result<()> {
        for dir in self.iter() {
            dir.store.record_process(process, freshness(dir.freshness))?;
        }
        Ok(())
    }

    /// Begins the next generation of a dir, if it has sibling dirs that can record the generation.
    /// Blocks.
    pub(crate) fn next_generation(&self, log_dir: LogDirId) {
        let dir = &self[log_dir].store;
        if self.dirs.len() == 1 || dir.health().failure().is_some() {
            return;
        }
        let _guard = self[log_dir].lock_checkpoints();
        let known = self.generations.lock().clone();
        match dir.next_generation(known) {
            Ok(written) => self.generations.lock().merge(&written),
            // Full and failing disks are reported where records are written.
            Err(error) => debug!(%error, "cannot write the generation of a log dir"),
        }
    }

    /// Makes every earlier copy of a dir detectable as outdated. Increments each dir's generation
    /// twice, so that in the second pass each dir stores the generations that the others reached in
    /// the first.
    pub(crate) fn outdate_copies(&self) {
        self.outdate_copies_of(self.ids());
    }

    /// Like [`Self::outdate_copies`], for some of the dirs.
    pub(crate) fn outdate_copies_of(&self, dirs: impl Iterator<Item = LogDirId> + Clone) {
        for log_dir in dirs.clone().chain(dirs) {
            self.next_generation(log_dir);
        }
    }

    /// Returns whether at least one dir is current and none was restored, so that the checkpoints
    /// can be trusted.
    pub(crate) fn are_intact(&self) -> bool {
        self.iter().any(|dir| dir.freshness == Freshness::Current)
            && !self.iter().any(|dir| dir.is_outdated())
    }
}
