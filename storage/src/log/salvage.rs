//! Salvage: distinguishes a torn write from damage, and removes damaged bytes without losing the
//! batches after them.
//!
//! Appends go to space that holds zeros. A write that did not complete therefore leaves a *hole*:
//! zeros up to the end of a sector or of the batch, or the end of the file. An invalid batch
//! without a hole was complete once, so it may have been acknowledged. Damage that looks like a
//! hole is found only by the comparison with other replicas, which follows every crash.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use protocol::batch::{BatchHeader, HEADER_LEN, LOG_OVERHEAD, header};
use protocol::crc32c::crc32c;
use protocol::ids::Offset;

use super::listing::FoundSegment;
use super::scan::{BatchBounds, ScanPoint};
use crate::disk::{AnyFile, Disk, DiskFile, OpenMode, read_exact_at};
use crate::files::OpenFiles;
use crate::segment::name::FileKind;
use crate::segment::{Batches, Segment};

const SECTOR: u64 = 512;
/// The number of bytes that are read at once.
const CHUNK: u64 = 64 << 10;
/// The number of zeros at the end of a batch that indicate an interrupted copy.
const TRAILING_ZEROS: u64 = 8;

/// Damaged bytes in a segment.
#[derive(Debug)]
pub(super) struct DamagedRange {
    pub(super) bytes: Range<u64>,
    /// The base offset of the intact batch that follows them, if there is one.
    pub(super) resumes_at: Option<Offset>,
}

/// Examines an invalid batch. Returns the damaged bytes, or `None` if the batch is a torn write. A
/// batch that `was_durable` cannot be torn.
pub(super) fn find_damage(
    file: &Arc<AnyFile>,
    invalid: ScanPoint,
    was_durable: bool,
) -> io::Result<Option<DamagedRange>> {
    let ScanPoint { position: start, bounds } = invalid;
    let len = file.size()?;
    let hole = first_hole(file, start..len, bounds.expected)?;

    // An intact batch before the first hole proves that the invalid one was written completely.
    // One after the hole does not, because a power cut may keep any subset of the unsynced pages.
    let search_end = if was_durable { len } else { hole };
    if let Some((position, offset)) = next_batch(file, start + 1..search_end, len, bounds)? {
        return Ok(Some(DamagedRange { bytes: start..position, resumes_at: Some(offset) }));
    }

    // No batch follows, so only the invalid batch itself can show whether its write was complete.
    let header = BatchHeader::read(&read(file, start..len.min(start + HEADER_LEN as u64))?);
    let end = start + header.map_or(HEADER_LEN, |header| header.size_in_bytes()) as u64;
    let looks_torn = end > hole || is_zeros(&read(file, end - TRAILING_ZEROS..end)?);
    // A lost sector that ends within the length can clear a single bit of it, too.
    let has_length = hole >= start + LOG_OVERHEAD as u64;
    let is_damage = !looks_torn
        || (was_durable && hole > start)
        || (has_length && has_flipped_length(file, start..len.min(hole + SECTOR))?);
    Ok(is_damage.then_some(DamagedRange { bytes: start..hole, resumes_at: None }))
}

/// Returns whether the range begins with an intact batch that only looks torn, because a bit of its
/// length has flipped.
fn has_flipped_length(file: &AnyFile, range: Range<u64>) -> io::Result<bool> {
    let head = read(file, range.start..range.end.min(range.start + HEADER_LEN as u64))?;
    let Ok(header) = BatchHeader::read(&head) else { return Ok(false) };
    for length in (0..31).map(|bit| header.batch_length.unsigned_abs() ^ (1 << bit)) {
        let end = range.start + LOG_OVERHEAD as u64 + u64::from(length);
        let covered = range.start + header::at::ATTRIBUTES as u64..end;
        if !covered.is_empty() && end <= range.end && crc32c(&read(file, covered)?) == header.crc {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the start of the first sector whose part of the range has only zeros, or else the end of
/// the range.
fn first_hole(file: &AnyFile, range: Range<u64>, expected: Offset) -> io::Result<u64> {
    // A batch begins with its base offset, whose first bytes are zeros anyway.
    let mut at = range.start + u64::from(expected.get().leading_zeros() / 8);
    while at < range.end {
        let end = range.end.min((at + 1).next_multiple_of(SECTOR));
        if is_zeros(&read(file, at..end)?) {
            return Ok(at);
        }
        at = end;
    }
    Ok(range.end)
}

/// Returns the position and the base offset of the first intact batch that begins in a range.
fn next_batch(
    file: &Arc<AnyFile>,
    range: Range<u64>,
    len: u64,
    bounds: BatchBounds,
) -> io::Result<Option<(u64, Offset)>> {
    for start in range.clone().step_by(CHUNK as usize) {
        let end = range.end.min(start + CHUNK);
        let chunk = read(file, start..len.min(end + HEADER_LEN as u64))?;
        for (position, header) in (start..end).zip(chunk.windows(HEADER_LEN)) {
            if let Ok(header) = BatchHeader::read(header)
                && bounds.allow(&header)
                && Batches::new(Arc::clone(file), position, len).next_intact().is_ok()
            {
                return Ok(Some((position, header.base_offset)));
            }
        }
    }
    Ok(None)
}

impl DamagedRange {
    /// Keeps the bytes for the operator, in `<offset>.damaged`.
    pub(super) fn set_aside(&self, segment: &Segment, offset: Offset) -> io::Result<()> {
        let name = format!("{:020}.damaged", offset.get());
        let path = segment.path(FileKind::Log).with_file_name(name);
        copy(segment, std::slice::from_ref(&self.bytes), &path)
    }

    /// Replaces the segment with one that lacks these bytes, and has no indexes yet.
    pub(super) fn remove(
        &self,
        found: &mut FoundSegment,
        files: &OpenFiles,
        dir: &Arc<Path>,
    ) -> io::Result<()> {
        let FoundSegment { segment, len } = found;
        let rest_end = if self.resumes_at.is_some() { *len } else { self.bytes.end };
        let rest = self.bytes.end..rest_end;
        let path = segment.path(FileKind::Log);
        let temporary = path.with_extension("tmp");
        copy(segment, &[0..self.bytes.start, rest.clone()], &temporary)?;
        // The positions change, so the old indexes must be gone before the new file appears.
        segment.remove_file(FileKind::OffsetIndex)?;
        segment.remove_file(FileKind::TimeIndex)?;
        files.disk().sync_dir(dir)?;
        files.disk().rename(&temporary, &path)?;
        *len = self.bytes.start + (rest.end - rest.start);
        *segment = Segment::existing(files, dir, segment.base(), *len, 0, 0);
        files.disk().sync_dir(dir)
    }
}

/// Writes ranges of a segment to another file, and syncs it.
fn copy(segment: &Segment, ranges: &[Range<u64>], to: &Path) -> io::Result<()> {
    let source = segment.log().file()?;
    let target = segment.disk().open(to, OpenMode::Create)?;
    let mut written = 0;
    for range in ranges {
        for start in range.clone().step_by(CHUNK as usize) {
            let chunk = read(&source, start..range.end.min(start + CHUNK))?;
            target.write_at(&[IoSlice::new(&chunk)], written)?;
            written += chunk.len() as u64;
        }
    }
    target.sync()
}

fn read(file: &AnyFile, range: Range<u64>) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; usize::try_from(range.end - range.start).map_err(io::Error::other)?];
    read_exact_at(file, &mut bytes, range.start)?;
    Ok(bytes)
}

fn is_zeros(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}
