//! The id under which the journal knows a log.

use std::io;
use std::path::{Path, PathBuf};

use crate::disk::{Disk, OpenMode};

const SUFFIX: &str = ".journal-id";

/// A random number that stands for one replica for as long as its segments only grow.
///
/// It is the name of an empty file in the partition's directory, and a replay applies only entries whose file it finds. So it never
/// writes into a recreated topic, or into a log that has removed the file before a truncation or a compaction.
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

    pub(crate) fn path(self, folder: &Path) -> PathBuf {
        folder.join(format!("{:016x}{SUFFIX}", self.0))
    }

    /// Creates the file. The caller must sync the directory.
    pub(crate) fn create<D: Disk>(self, disk: &D, folder: &Path) -> io::Result<()> {
        disk.open(&self.path(folder), OpenMode::Create).map(drop)
    }
}
