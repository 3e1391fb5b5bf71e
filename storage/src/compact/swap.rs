//! A swap: replaces a group of segments with the rewritten segment. It is crash-safe at every step.
//!
//! Each step is durable before the next begins:
//!
//! ```text
//!            <base>.log.cleaned, <base>.txnindex.cleaned      written and synced          prepare
//!   1        <base>.txnindex.cleaned ─► .txnindex.swap                                    commit
//!   2        <base>.log.cleaned      ─► .log.swap             the swap is committed
//!   3        remove all files of the old segments             log, indexes, snapshots     install
//!   4        <base>.txnindex.swap    ─► .txnindex
//!   5        <base>.log.swap         ─► .log                  done
//! ```
//!
//! If startup finds `.log.swap`, it completes the swap ([`finish`]). It repeats step 3 only if
//! `.txnindex.swap` still exists, so every swap must write a transaction index, even if the index
//! is empty. Without `.log.swap`, all other `.cleaned` and `.swap` files are discarded. The range
//! of the old segments is not stored: a rewritten segment keeps its last offset, which identifies
//! the segments that it replaces.

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use protocol::ids::Offset;

use super::rewrite::{CompactError, Stats};
use crate::disk::{AnyDisk, DirSync, Disk, DiskFile, OpenMode, if_exists};
use crate::producer::snapshot;
use crate::segment::Batches;
use crate::segment::name::FileKind::{self, Log, OffsetIndex, TimeIndex, TransactionIndex};
use crate::segment::name::FileName;
use crate::segment::name::FileState::{self, Cleaned, Deleted, Live};
use crate::segment::txn_index::AbortedTransaction;

/// The kinds of files that make up a segment, except for its producer snapshot.
const KINDS: [FileKind; 5] =
    [Log, OffsetIndex, TimeIndex, TransactionIndex, FileKind::TransactionChecksum];

/// A rewritten segment that is about to replace a group of segments.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "a rewritten segment has no effect until it is swapped in"]
pub struct Swap {
    dir: PathBuf,
    replaced: Vec<Offset>,
    end: Offset,
    stats: Stats,
}

/// The action to take on the old segments' files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OldFiles {
    /// Rename them to `.deleted`, since readers may still open them by name. They are removed
    /// later.
    Retire,
    /// Remove them at once: nothing reads a log that is being opened.
    Remove,
}

impl Swap {
    /// Writes the transaction index of a rewritten segment. Its log file is already durable, with
    /// the suffix `.cleaned`.
    pub(crate) fn prepare(
        disk: &AnyDisk,
        dir: &Path,
        replaced: Vec<Offset>,
        end: Offset,
        aborted: &[AbortedTransaction],
        stats: Stats,
    ) -> io::Result<Self> {
        assert!(!replaced.is_empty(), "a swap replaces a segment");
        assert!(replaced.is_sorted(), "the new segment is named after the oldest one");
        let swap = Self { dir: dir.into(), replaced, end, stats };
        let file = disk.open(&swap.path(TransactionIndex, Cleaned), OpenMode::Create)?;
        file.set_len(0)?;
        file.write_at(&[IoSlice::new(&AbortedTransaction::to_bytes(aborted))], 0)?;
        file.sync()?;
        disk.sync_dir(dir)?;
        Ok(swap)
    }

    /// Commits the swap durably (steps 1 and 2). The log file is renamed last, because that rename
    /// is the commit point.
    pub fn commit(&self, disk: &AnyDisk, sync_dir: &DirSync) -> io::Result<()> {
        for kind in [TransactionIndex, Log] {
            disk.rename(&self.path(kind, Cleaned), &self.path(kind, FileState::Swap))?;
            sync_dir()?;
        }
        Ok(())
    }

    /// Puts the rewritten segment in place (steps 3 to 5). Call this under the log's lock, and
    /// replace the segments in memory before you release it. This takes only a few file operations,
    /// but each waits for the device.
    pub fn install(&self, disk: &AnyDisk, sync_dir: &DirSync, old: OldFiles) -> io::Result<()> {
        // After step 4, the old files are gone. Repeating step 3 would remove the new transaction
        // index.
        if exists(disk, &self.path(TransactionIndex, FileState::Swap))? {
            self.remove_old_files(disk, old)?;
            sync_dir()?;
            disk.rename(
                &self.path(TransactionIndex, FileState::Swap),
                &self.path(TransactionIndex, Live),
            )?;
            sync_dir()?;
        }
        disk.rename(&self.path(Log, FileState::Swap), &self.path(Log, Live))?;
        sync_dir()
    }

    /// Removes the rewritten segment. Call this only before [`Swap::commit`].
    pub fn discard(&self, disk: &AnyDisk) -> io::Result<()> {
        remove_cleaned(disk, &self.dir, self.base())
    }

    /// Returns the paths of the old segments' files after [`OldFiles::Retire`]. Some of the files
    /// may not exist.
    pub fn retired_paths(&self) -> Vec<PathBuf> {
        let mut paths = Vec::new();
        for base in &self.replaced {
            for kind in KINDS {
                paths.push(path(&self.dir, *base, kind, Deleted));
            }
        }
        paths
    }

    /// Returns the base offset of the rewritten segment.
    pub fn base(&self) -> Offset {
        *self.replaced.first().expect("a swap replaces something")
    }

    /// Returns the base offsets of the segments that it replaces.
    pub fn replaced(&self) -> &[Offset] {
        &self.replaced
    }

    /// Returns the base offset of the next segment.
    pub fn end(&self) -> Offset {
        self.end
    }

    /// Returns the statistics of the rewrite.
    pub fn stats(&self) -> Stats {
        self.stats
    }

    /// Removes or renames the files of the old segments, and removes the producer snapshots at the
    /// boundaries between those segments.
    fn remove_old_files(&self, disk: &AnyDisk, old: OldFiles) -> io::Result<()> {
        for base in &self.replaced {
            for kind in KINDS {
                let live = path(&self.dir, *base, kind, Live);
                if !exists(disk, &live)? {
                    continue;
                }
                match old {
                    OldFiles::Remove => disk.remove_file(&live)?,
                    OldFiles::Retire => {
                        disk.rename(&live, &path(&self.dir, *base, kind, Deleted))?
                    }
                }
            }
        }
        for base in self.replaced.iter().skip(1) {
            let snapshot = self.dir.join(snapshot::file_name(*base));
            if exists(disk, &snapshot)? {
                disk.remove_file(&snapshot)?;
            }
        }
        Ok(())
    }

    fn path(&self, kind: FileKind, state: FileState) -> PathBuf {
        path(&self.dir, self.base(), kind, state)
    }
}

/// Prepares a partition's directory before its log is opened: completes a committed swap, and
/// removes the files of other swaps. Can be repeated after any crash.
pub fn finish(disk: &AnyDisk, dir: &Path) -> Result<(), CompactError> {
    let names: Vec<String> = disk.list(dir)?.into_iter().map(|entry| entry.name).collect();
    let live: Vec<_> = names.iter().filter_map(|name| log_base(name, Live)).collect();
    for base in names.iter().filter_map(|name| log_base(name, FileState::Swap)) {
        // The rewritten segment keeps the last offset of its group, so it replaces each segment
        // that begins before its end. The first one may be gone already.
        let end = end_of(disk, &path(dir, base, Log, FileState::Swap))?.unwrap_or(base.next());
        let mut replaced = vec![base];
        for old_base in &live {
            if base < *old_base && *old_base < end {
                replaced.push(*old_base);
            }
        }
        let swap = Swap { dir: dir.into(), replaced, end, stats: Stats::default() };
        swap.install(disk, &disk.open_dir(dir)?, OldFiles::Remove)?;
    }
    // The remaining files belong to swaps that were not committed.
    let mut has_leftovers = false;
    for entry in disk.list(dir)? {
        if entry.name.ends_with(Cleaned.suffix()) || entry.name.ends_with(FileState::Swap.suffix())
        {
            disk.remove_file(&dir.join(&entry.name))?;
            has_leftovers = true;
        }
    }
    if has_leftovers {
        disk.sync_dir(dir)?;
    }
    Ok(())
}

/// Returns whether a partition's directory has `.swap` files. Kafka swaps segments in different
/// steps, so only the program that wrote these files can complete the swap safely.
pub fn is_unfinished(disk: &AnyDisk, dir: &Path) -> io::Result<bool> {
    Ok(disk.list(dir)?.iter().any(|entry| entry.name.ends_with(FileState::Swap.suffix())))
}

/// Removes the files of an unfinished rewrite, if there are any.
pub(crate) fn remove_cleaned(disk: &AnyDisk, dir: &Path, base: Offset) -> io::Result<()> {
    for kind in [Log, TransactionIndex] {
        let path = path(dir, base, kind, Cleaned);
        if exists(disk, &path)? {
            disk.remove_file(&path)?;
        }
    }
    Ok(())
}

/// Returns the end offset of the segment in this file, or `None` if the segment is empty.
fn end_of(disk: &AnyDisk, path: &Path) -> Result<Option<Offset>, CompactError> {
    let file = disk.open(path, OpenMode::Read)?;
    let size = file.size()?;
    let mut batches = Batches::new(Arc::new(file), 0, size);
    let mut end = None;
    while let Some(batch) = batches.next_intact()? {
        end = Some(batch.header().next_offset());
    }
    Ok(end)
}

pub(super) fn live_path(dir: &Path, base: Offset) -> PathBuf {
    path(dir, base, Log, Live)
}

pub(crate) fn cleaned_path(dir: &Path, base: Offset) -> PathBuf {
    path(dir, base, Log, Cleaned)
}

fn path(dir: &Path, base: Offset, kind: FileKind, state: FileState) -> PathBuf {
    state.of(&kind.path(dir, base))
}

/// Returns the base offset in the name of a `.log` file in this state.
fn log_base(name: &str, state: FileState) -> Option<Offset> {
    FileName::parse(name)
        .filter(|name| name.kind == Log && name.state == state)
        .map(|name| name.base)
}

fn exists(disk: &AnyDisk, path: &Path) -> io::Result<bool> {
    Ok(if_exists(disk.info(path))?.is_some())
}
