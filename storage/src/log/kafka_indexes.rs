//! Prepares the indexes of a log for its release to Apache Kafka, which trusts the indexes that it
//! finds.
//!
//! Sapwood does not sync indexes, so a power cut may have left them short, or full of zeros. Kafka
//! would take the last entry of such a time index for the segment's largest timestamp, and delete
//! the segment early. It rebuilds both indexes if `.index` is missing.

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::disk::{AnyDisk, Disk, DiskFile, OpenMode, if_exists};
use crate::files::{Budget, OpenFiles};
use crate::segment::index::OffsetEntry;
use crate::segment::name::{FileKind, FileName, FileState};
use crate::segment::sparse::{Entry, read_entries};
use crate::segment::time_index::TimeEntry;
use crate::segment::{Access, Segment, Walk, WalkError, larger};

const INDEXES: [FileKind; 2] = [FileKind::OffsetIndex, FileKind::TimeIndex];

/// Syncs the indexes of a closed log that are complete, and removes the others. Returns the number
/// of segments whose indexes were removed. This blocks.
pub fn remove_incomplete_indexes(disk: &AnyDisk, dir: &Path) -> io::Result<usize> {
    let files = OpenFiles::new(disk.clone(), Budget::default());
    let mut removed = 0;
    for entry in disk.list(dir)? {
        let Some(name) = FileName::parse(&entry.name) else { continue };
        if name.kind != FileKind::Log || name.state != FileState::Live {
            continue;
        }
        let segment = Segment::new(&files, &dir.into(), name.base, 0, 0);
        let mut indexes = Vec::new();
        for kind in INDEXES {
            if let Some(index) = if_exists(disk.open(&segment.path(kind), OpenMode::Write))? {
                indexes.push(index);
            }
        }
        if indexes.is_empty() {
            continue;
        }
        match are_complete(&segment) {
            Ok(true) => {
                for index in &indexes {
                    index.sync()?;
                }
            }
            Err(WalkError::Io(error)) => return Err(error),
            Ok(false) | Err(_) => {
                for kind in INDEXES {
                    segment.remove_file(kind)?;
                }
                removed += 1;
            }
        }
    }
    disk.sync_dir(dir)?;
    Ok(removed)
}

/// Returns whether all entries ascend, and the last ones match their batches. It reads the headers
/// from the largest timestamp on.
fn are_complete(segment: &Arc<Segment>) -> Result<bool, WalkError> {
    let offsets = all_entries::<OffsetEntry>(segment, FileKind::OffsetIndex)?;
    let times = all_entries::<TimeEntry>(segment, FileKind::TimeIndex)?;
    let (Some(offsets), Some(times)) = (offsets, times) else { return Ok(false) };
    let last_time = times.last();
    let from = offsets
        .iter()
        .rfind(|entry| last_time.is_some_and(|time| entry.last_offset <= time.offset));
    let size = segment.log().file()?.size()?;
    let mut walk =
        Walk::new(segment, from.map_or(0, |entry| entry.position), size, Access::Blocking);
    let mut largest = None;
    let mut unseen = offsets.last();
    while let Some(batch) = walk.next()? {
        largest = larger(largest, &batch);
        unseen = unseen.filter(|entry| entry.position != batch.position);
    }
    let largest = largest.map(|entry| entry.timestamp).filter(|timestamp| timestamp.get() >= 0);
    Ok(unseen.is_none() && largest == last_time.map(|entry| entry.timestamp))
}

/// Returns the entries of an index, or `None` if its file has anything else. A missing file has no
/// entries.
fn all_entries<E: Entry>(segment: &Segment, kind: FileKind) -> io::Result<Option<Vec<E>>> {
    let disk = segment.disk();
    let path = segment.path(kind);
    let len = if_exists(disk.info(&path))?.map_or(0, |info| info.len);
    let entries: Vec<E> = read_entries(disk, &path, segment.base(), usize::MAX, |_| true)?;
    Ok(((entries.len() * E::LEN) as u64 == len).then_some(entries))
}
