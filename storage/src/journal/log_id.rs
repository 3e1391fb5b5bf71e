//! The id under which the journal knows a log.

use std::io;
use std::path::{Path, PathBuf};

use crate::disk::{AnyDisk, Disk, OpenMode, if_exists, is_resource_exhausted};

const SUFFIX: &str = ".journal-id";

/// The id of a replica in the journal. It is valid for as long as the replica's segments only grow.
/// A new replica begins with a random one.
///
/// The id is the name of an empty file in the partition's directory, and a replay applies only the
/// entries whose file it finds. Before a truncation or a compaction, a log therefore *revokes* its
/// entries by renaming that file to the next number. If a copy of the directory still has an
/// earlier file as well, the order of the numbers shows which one is obsolete.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogId(pub u64);

impl LogId {
    /// Returns the id in the name of such a file.
    pub fn parse(name: &str) -> Option<Self> {
        let digits = name.strip_suffix(SUFFIX).filter(|digits| digits.len() == 16)?;
        u64::from_str_radix(digits, 16).ok().map(Self)
    }

    pub(crate) fn next(self) -> Self {
        Self(self.0.wrapping_add(1))
    }

    /// Returns whether this id is a later one of the same replica.
    pub(crate) fn succeeds(self, other: Self) -> bool {
        // The ids of unrelated replicas are random 64-bit numbers, so they are hardly ever this
        // close.
        let distance = self.0.wrapping_sub(other.0);
        (1..1 << 32).contains(&distance)
    }

    pub(crate) fn file_name(self) -> String {
        format!("{:016x}{SUFFIX}", self.0)
    }

    pub(crate) fn path(self, partition_dir: &Path) -> PathBuf {
        partition_dir.join(self.file_name())
    }

    /// Creates the file. The caller must sync the directory.
    pub(crate) fn create(self, disk: &AnyDisk, partition_dir: &Path) -> io::Result<()> {
        disk.open(&self.path(partition_dir), OpenMode::Create).map(drop)
    }

    /// Makes a replay ignore the entries with this id: renames its file to the next id, or removes
    /// it if the disk is too full for that. The caller must sync the directory.
    pub(crate) fn revoke(self, disk: &AnyDisk, partition_dir: &Path) -> io::Result<()> {
        match if_exists(disk.rename(&self.path(partition_dir), &self.next().path(partition_dir))) {
            Err(error) if is_resource_exhausted(&error) => {
                disk.remove_file(&self.path(partition_dir))
            }
            renamed => renamed.map(drop),
        }
    }
}
