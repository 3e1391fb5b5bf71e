//! Files and directories: classifies the paths on the command line by their names.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cli::Failure;
use storage::checkpoint::{Checkpoint, partition_metadata};
use storage::dir::{Identity, LOCK_FILE_NAME, Subdir};
use storage::disk::{AnyDisk, Disk, DiskFile, OpenMode};
use storage::log::epoch;
use storage::segment::Batches;
use storage::segment::name::{FileKind, FileName};

/// The kind of a file in a log dir.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Content {
    /// A segment's batches, one of its indexes, or a producer snapshot.
    Segment(FileName),
    /// `leader-epoch-checkpoint`.
    Epochs,
    /// `partition.metadata`, which has the topic's id.
    PartitionMetadata,
    /// `meta.properties`.
    Identity,
    /// A checkpoint file, which holds an offset for each partition of a log dir.
    Checkpoint(Checkpoint),
}

impl Content {
    /// Classifies a file by its name; `None` if the name is unknown.
    pub(super) fn of(path: &Path) -> Option<Self> {
        let name = path.file_name()?.to_str()?;
        let checkpoint = Checkpoint::ALL.into_iter().find(|kind| kind.file_name() == name);
        match name {
            epoch::FILE_NAME => Some(Self::Epochs),
            partition_metadata::FILE_NAME => Some(Self::PartitionMetadata),
            "meta.properties" => Some(Self::Identity),
            _ => checkpoint
                .map(Self::Checkpoint)
                .or_else(|| FileName::parse(name).map(Self::Segment)),
        }
    }
}

/// The kind of a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DirKind {
    /// One partition: its segments and the files that belong to them.
    Partition,
    /// A log dir: partitions, and the files that they share.
    LogDir,
}

impl DirKind {
    /// Returns the kind of this directory.
    pub(super) fn of(dir: &Path) -> Result<Self, Failure> {
        let entries = list(dir)?;
        let is_segment = |path: &PathBuf| {
            let content = Content::of(path);
            matches!(content, Some(Content::Segment(name)) if name.kind == FileKind::Log)
        };
        let is_partition = |path: &PathBuf| partition_name(path).is_some() && path.is_dir();
        let is_shared = |path: &PathBuf| {
            let name = path.file_name().and_then(|name| name.to_str());
            name == Some(LOCK_FILE_NAME) || Content::of(path) == Some(Content::Identity)
        };
        if entries.iter().any(is_segment) || entries.iter().any(|path| is_metadata(path)) {
            Ok(Self::Partition)
        } else if entries.iter().any(|path| is_shared(path) || is_partition(path)) {
            Ok(Self::LogDir)
        } else {
            Err(Failure::missing(format!("{} is not a partition or log dir", dir.display()))
                .advise("pass a directory such as DATA/orders-0, or the log dir"))
        }
    }
}

fn is_metadata(path: &Path) -> bool {
    Content::of(path) == Some(Content::PartitionMetadata)
}

/// Returns the name of the partition, if the directory holds a live partition.
pub(super) fn partition_name(dir: &Path) -> Option<String> {
    match Subdir::parse(dir.file_name()?.to_str()?)? {
        Subdir::Partition(partition) => Some(partition.to_string()),
        _ => None,
    }
}

/// Returns whether a log dir has a journal, because its broker is running or has crashed.
pub(super) fn has_journal(log_dir: &Path) -> bool {
    let identity = std::fs::read(log_dir.join("meta.properties")).unwrap_or_default();
    Identity::parse(&identity).is_ok_and(|identity| identity.journal_salt.is_some())
}

/// Warns once if a path lies in a log dir whose journal has not been replayed since a crash. Only a
/// broker may replay it.
pub(super) fn warn_of_journal(paths: &[PathBuf]) {
    let has_crashed = |dir: &&Path| {
        let is_unlocked = |lock: std::fs::File| lock.try_lock_shared().is_ok();
        has_journal(dir)
            && std::fs::File::open(dir.join(LOCK_FILE_NAME)).ok().is_none_or(is_unlocked)
    };
    let paths: Vec<_> = paths.iter().filter_map(|path| path.canonicalize().ok()).collect();
    if let Some(dir) = paths.iter().flat_map(|path| path.ancestors().take(3)).find(has_crashed) {
        cli::terminal::print_note(format!(
            "warning: {} was not closed cleanly, so its newest records may be only in its journal\n  try: start the broker, which restores them",
            dir.display()
        ));
    }
}

/// Returns the paths in a directory, sorted by name.
pub(super) fn list(dir: &Path) -> Result<Vec<PathBuf>, Failure> {
    let cannot = |error: io::Error| cannot_read(dir, &error);
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(dir).map_err(cannot)? {
        paths.push(entry.map_err(cannot)?.path());
    }
    paths.sort();
    Ok(paths)
}

/// Returns the failure for a path that cannot be read.
pub(super) fn cannot_read(path: &Path, error: &io::Error) -> Failure {
    match error.kind() {
        io::ErrorKind::NotFound => Failure::missing(format!("there is no {}", path.display())),
        _ => Failure::other(&format!("read {}", path.display()), error),
    }
}

/// Returns a reader for the batches in the first `limit` bytes of a `.log` file.
pub(super) fn segment_file(path: &Path, limit: u64) -> io::Result<Batches> {
    let file = AnyDisk::OS.open(path, OpenMode::Read)?;
    let end = file.size()?.min(limit);
    Ok(Batches::new(Arc::new(file), 0, end))
}
