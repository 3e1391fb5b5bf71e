//! A partition's directory: its files are listed and cleaned up when a log is opened.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;

use protocol::ids::{Offset, TopicId};

use super::open::OpenContext;
use super::open_error::OpenError;
use super::{Sealed, epoch, suspect};
use crate::checkpoint::partition_metadata;
use crate::compact;
use crate::disk::{AnyDisk, Disk, OpenMode};
use crate::files::OpenFiles;
use crate::journal::LogId;
use crate::segment::Segment;
use crate::segment::index::OffsetEntry;
use crate::segment::name::{FileKind, FileName, FileState};
use crate::segment::sparse::Entry;
use crate::segment::time_index::TimeEntry;

/// The files in a partition's directory.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// The lengths of the segments' files.
    pub(super) logs: BTreeMap<Offset, u64>,
    pub(super) offset_indexes: BTreeMap<Offset, u64>,
    pub(super) time_indexes: BTreeMap<Offset, u64>,
    pub(super) snapshots: Vec<Offset>,
    snapshot_lengths: BTreeMap<Offset, u64>,
    /// The segments that have a transaction index, or its checksum.
    with_txn_files: BTreeSet<Offset>,
    /// The transaction indexes and their checksums whose segment does not exist.
    pub(super) orphaned_txn_files: Vec<FileName>,
    /// The kinds of files that an interrupted compaction was about to swap in.
    swaps: Vec<FileKind>,
    /// Files that are no longer needed.
    pub(super) leftovers: Vec<String>,
    pub(super) has_partition_metadata: bool,
    pub(super) topic_id: Option<TopicId>,
    pub(super) has_epoch_checkpoint: bool,
    /// The log's latest id in the journal.
    pub(super) id: Option<LogId>,
    /// The offsets in the names of the [`suspect`] markers.
    pub(super) suspects: Vec<Offset>,
    /// True if there was no segment, and thus nothing to recover.
    pub(super) is_new: bool,
}

/// A segment that was found in the directory.
#[derive(Debug)]
pub(super) struct FoundSegment {
    pub(super) segment: Arc<Segment>,
    pub(super) len: u64,
}

impl Listing {
    fn read(disk: &AnyDisk, dir: &Path) -> Result<Self, OpenError> {
        let mut listing = Self::default();
        for entry in disk.list(dir)?.into_iter().filter(|entry| !entry.is_dir) {
            let Some(name) = FileName::parse(&entry.name) else {
                listing.add_other_file(entry.name);
                continue;
            };
            let len = || disk.info(&dir.join(&entry.name)).map(|info| info.len);
            match (name.state, name.kind) {
                (FileState::Live, FileKind::Log) => {
                    listing.logs.insert(name.base, len()?);
                }
                (FileState::Live, FileKind::OffsetIndex) => {
                    listing.offset_indexes.insert(name.base, len()?);
                }
                (FileState::Live, FileKind::TimeIndex) => {
                    listing.time_indexes.insert(name.base, len()?);
                }
                (FileState::Live, FileKind::ProducerSnapshot) => {
                    listing.snapshots.push(name.base);
                    // A snapshot that cannot be read is skipped later, and must not fail the
                    // listing.
                    listing.snapshot_lengths.insert(name.base, len().unwrap_or(0));
                }
                (FileState::Live, FileKind::TransactionIndex | FileKind::TransactionChecksum) => {
                    listing.with_txn_files.insert(name.base);
                    listing.orphaned_txn_files.push(name);
                }
                (FileState::Deleted | FileState::Cleaned, _) => listing.leftovers.push(entry.name),
                (FileState::Swap, kind) => listing.swaps.push(kind),
            }
        }
        listing.orphaned_txn_files.retain(|name| !listing.logs.contains_key(&name.base));
        // An interrupted removal of a segment leaves its indexes behind.
        for (kind, indexes) in [
            (FileKind::OffsetIndex, &listing.offset_indexes),
            (FileKind::TimeIndex, &listing.time_indexes),
        ] {
            for base in indexes.keys() {
                if !listing.logs.contains_key(base) {
                    let name = kind.path(Path::new(""), *base);
                    listing.leftovers.push(name.to_string_lossy().into_owned());
                }
            }
        }
        Ok(listing)
    }

    /// Adds a file that belongs to no segment.
    fn add_other_file(&mut self, name: String) {
        self.has_partition_metadata |= name == partition_metadata::FILE_NAME;
        self.has_epoch_checkpoint |= name == epoch::FILE_NAME;
        if let Some(offset) = suspect::parse(&name) {
            self.suspects.push(offset);
        }
        // The names are sorted, so a later id replaces an earlier one.
        if let Some(id) = LogId::parse(&name)
            && let Some(earlier) = self.id.replace(id)
        {
            self.leftovers.push(earlier.file_name());
        }
        if name.ends_with(".tmp") {
            self.leftovers.push(name);
        }
    }

    /// Returns whether there is a segment to open.
    fn has_segment(&self) -> bool {
        !self.logs.is_empty() || self.swaps.contains(&FileKind::Log)
    }

    /// Returns the segments in order.
    pub(super) fn segments(&self, files: &OpenFiles, dir: &Arc<Path>) -> Vec<FoundSegment> {
        let entries = |index: &BTreeMap<Offset, u64>, base: &Offset, len: usize| {
            index.get(base).map_or(0, |bytes| usize::try_from(*bytes).unwrap_or(usize::MAX) / len)
        };
        let segment = |(base, len): (&Offset, &u64)| {
            let offsets = entries(&self.offset_indexes, base, OffsetEntry::LEN);
            let times = entries(&self.time_indexes, base, TimeEntry::LEN);
            let segment = Segment::existing(files, dir, *base, *len, offsets, times);
            segment.set_snapshot_bytes(self.snapshot_lengths.get(base).copied().unwrap_or(0));
            if !self.with_txn_files.contains(base) {
                segment.record_nothing_aborted();
            }
            FoundSegment { segment, len: *len }
        };
        self.logs.iter().map(segment).collect()
    }
}

impl FoundSegment {
    pub(super) fn into_sealed(self) -> Sealed {
        self.segment.mark_trimmed(self.len);
        Sealed { segment: self.segment, size: self.len }
    }
}

/// Creates the directory durably.
fn create_dir(disk: &AnyDisk, dir: &Path) -> io::Result<Listing> {
    disk.create_dir(dir)?;
    if let Some(parent) = dir.parent() {
        disk.sync_dir(parent)?;
    }
    Ok(Listing::default())
}

/// Creates the directory if necessary, removes leftover files, and checks or writes the topic ID. A
/// new log gets the id `new_id`.
pub(super) fn prepare(
    disk: &AnyDisk,
    dir: &Path,
    context: &OpenContext,
    new_id: Option<LogId>,
) -> Result<Listing, OpenError> {
    let found = match Listing::read(disk, dir) {
        Err(OpenError::Io(error)) if error.kind() == io::ErrorKind::NotFound => None,
        result => Some(result?),
    };
    // A log that had records always has a segment, even after deletions and truncations. If a new
    // one were created here, the log would seem to have always been empty.
    let had_records = context.recovery_point > context.log_start_offset;
    if had_records && !found.as_ref().is_some_and(Listing::has_segment) {
        return Err(OpenError::Gone { up_to: context.recovery_point });
    }
    let mut listing = match found {
        Some(listing) if listing.swaps.is_empty() => listing,
        // A compaction was interrupted. It is completed or discarded, and the directory is read
        // again.
        Some(_) => {
            compact::swap::finish(disk, dir)?;
            Listing::read(disk, dir)?
        }
        None => create_dir(disk, dir)?,
    };
    for name in &listing.leftovers {
        disk.remove_file(&dir.join(name))?;
    }
    let found =
        if listing.has_partition_metadata { partition_metadata::read(disk, dir)? } else { None };
    if let (Some(expected), Some(found)) = (context.topic_id, found)
        && expected != found
    {
        return Err(OpenError::TopicId { expected, found });
    }
    listing.topic_id = found.or(context.topic_id);
    listing.is_new = listing.logs.is_empty();
    if listing.is_new {
        let base = context.log_start_offset;
        disk.open(&FileKind::Log.path(dir, base), OpenMode::Create)?;
        listing.logs.insert(base, 0);
        // Without an id, the log merely cannot use the journal until its first flush.
        if listing.id.is_none()
            && let Some(id) = new_id
            && id.create(disk, dir).is_ok()
        {
            listing.id = Some(id);
        }
    }
    if let Some(topic_id) = context.topic_id
        && found.is_none()
    {
        // This also syncs the directory.
        partition_metadata::write(disk, dir, topic_id)?;
    } else if listing.is_new {
        disk.sync_dir(dir)?;
    }
    Ok(listing)
}
