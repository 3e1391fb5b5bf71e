//! Loss detection: how a broker notices that a log dir or a partition directory has changed since it last used it.
//!
//! | accident | evidence |
//! |---|---|
//! | a dir was replaced by an empty one | its list of siblings (the broker's other dirs) is missing |
//! | a dir was restored from a copy that is older than the last start | it does not name the last [`Process`] |
//! | a dir was restored from a copy made since the last start | its siblings remember a higher [generation](Generations) |
//! | the directory of a partition was deleted | the checkpoint of recovery points still lists the partition |

use std::io;
use std::path::Path;

use protocol::ids::TopicPartition;
use storage::checkpoint::Checkpoint;
use storage::dir::{self, Freshness, Generations, LogDir, Process};
use storage::disk::AnyDisk;
use tracing::debug;

use super::{Logs, LogsError};

impl Logs {
    /// Compares the dirs with their last known state, and records in each one which dirs belong together, so that a later start notices
    /// a missing one. `has_replicas` is true if the metadata assigns this broker any replica. If not, an empty dir is not a loss.
    pub(crate) fn note_siblings(
        &mut self,
        metadata_log_dir: &Path,
        metadata_id: Option<dir::DirectoryId>,
        process: Process,
        has_replicas: bool,
    ) -> Result<(), LogsError> {
        let stored = self.dirs().map(LogDir::generations).collect::<io::Result<Vec<_>>>()?;
        let mut known = Generations::default();
        stored.iter().for_each(|stored| known.merge(stored));
        let freshness = |(dir, own): (&LogDir<AnyDisk>, &Generations)| match dir
            .freshness(process.registered)?
        {
            _ if own.of(dir) < known.of(dir) => Ok(Freshness::Outdated),
            Freshness::Blank if !has_replicas => Ok(Freshness::Current),
            freshness => io::Result::Ok(freshness),
        };
        self.dir_freshness = self.dirs().zip(&stored).map(freshness).collect::<Result<_, _>>()?;
        self.note_process(process, |freshness| freshness)?;
        // The loss is now recorded, and must not be detected again once the replicas have caught up.
        for (dir, own) in self.dirs().zip(&stored) {
            if own.of(dir) < known.of(dir) {
                known = dir.next_generation(known)?;
            }
        }
        let all: Vec<&LogDir<AnyDisk>> = self.dirs().collect();
        known.outdate_others(&all);
        *self.generations.lock() = known;
        // If a broker is unregistered, the controller forgets its last process. Only the generations can then reveal a restored backup.
        self.outdate_copies();
        Ok(dir::note_siblings(&all, metadata_log_dir, metadata_id)?)
    }

    /// Marks the dirs as current for the next start, because the controller now knows which replicas are incomplete.
    pub(crate) fn mark_dirs_current(&self, process: Process) -> io::Result<()> {
        match self.dir_freshness.iter().all(|freshness| *freshness == Freshness::Current) {
            true => Ok(()),
            false => self.note_process(process, |_| Freshness::Current),
        }
    }

    fn note_process(
        &self,
        process: Process,
        freshness: impl Fn(Freshness) -> Freshness,
    ) -> io::Result<()> {
        let mut each = self.dirs().zip(&self.dir_freshness);
        each.try_for_each(|(dir, known)| dir.note_process(process, freshness(*known)))
    }

    /// Begins the next generation of a dir, if it has sibling dirs that can record the generation. Blocks.
    pub(crate) fn next_generation(&self, log_dir: usize) {
        let dir = self.dir(log_dir);
        if self.dirs.len() == 1 || dir.health().failure().is_some() {
            return;
        }
        let _guard = self.lock_checkpoints(log_dir);
        let known = self.generations.lock().clone();
        match dir.next_generation(known) {
            Ok(written) => self.generations.lock().merge(&written),
            // Full and failing disks are reported where records are written.
            Err(error) => debug!(%error, "cannot write the generation of a log dir"),
        }
    }

    /// Makes every earlier copy of a dir detectable as outdated. Increments each dir's generation twice, so that in the
    /// second round each dir stores the generations that the others reached in the first.
    pub(crate) fn outdate_copies(&self) {
        self.outdate_copies_of(0..self.dirs.len());
    }

    /// Like [`Self::outdate_copies`], for some of the dirs.
    pub(crate) fn outdate_copies_of(&self, dirs: impl Iterator<Item = usize> + Clone) {
        dirs.clone().chain(dirs).for_each(|log_dir| self.next_generation(log_dir));
    }

    /// Returns whether a dir was restored from an older copy, so that its logs may lack acknowledged records.
    pub(crate) fn is_outdated(&self, log_dir: usize) -> bool {
        self.dir_freshness[log_dir] == Freshness::Outdated
    }

    /// Returns whether at least one dir is current and none was restored, so that the checkpoints can be trusted.
    pub(crate) fn are_intact(&self) -> bool {
        self.dir_freshness.contains(&Freshness::Current)
            && !self.dir_freshness.contains(&Freshness::Outdated)
    }

    /// Returns whether the checkpoints of a dir list a partition.
    pub(crate) fn lists(&self, log_dir: usize, partition: &TopicPartition) -> bool {
        self.dirs[log_dir].points.lock().recovery.contains_key(partition)
    }

    /// Returns whether the checkpoints of a dir list any partition.
    pub(crate) fn lists_any(&self, log_dir: usize) -> bool {
        !self.dirs[log_dir].points.lock().recovery.is_empty()
    }

    /// Adds hosted logs to the checkpoint of recovery points. Blocks.
    pub(crate) fn list<'a>(
        &self,
        log_dir: usize,
        partitions: impl IntoIterator<Item = &'a TopicPartition>,
    ) -> io::Result<()> {
        let guard = self.lock_checkpoints(log_dir);
        for partition in partitions {
            self.dirs[log_dir].points.lock().recovery.entry(partition.clone()).or_default();
        }
        self.save(&guard, [Checkpoint::RecoveryPoint])
    }
}
