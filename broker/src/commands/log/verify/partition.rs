//! Checks a partition: its segments in order, and the files that cover the whole log.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use protocol::ids::Offset;
use storage::checkpoint::{Checkpoint, partition_metadata};
use storage::disk::AnyDisk;
use storage::segment::name::{FileKind, FileName, FileState};

use super::epochs::{self, FirstOffset};
use super::progress::Progress;
use super::report::{PartitionReport, Problem};
use super::scan::{Scan, ScanState, pause};
use super::segment;

/// The time after which the epoch checkpoint is read again, if it does not match the log.
const PAUSE: Duration = Duration::from_millis(200);

/// Checks the partition in `dir`; `None` if it is gone.
pub(super) fn verify(dir: &Path, progress: &mut Progress) -> io::Result<Option<PartitionReport>> {
    let files = match files(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        files => files?,
    };
    let mut report = PartitionReport { dir: dir.to_owned(), ..PartitionReport::default() };
    let bases: Vec<Offset> = of_kind(&files, FileKind::Log).map(|(base, _)| base).collect();
    let mut state = ScanState::default();
    let mut first_offsets = Vec::new();
    let mut previous_end = None;
    for base in &bases {
        // Kafka's compaction may remove the end of a segment. Sapwood's keeps it.
        if let Some(end) = previous_end.take().filter(|end| end < base && !was_compacted(dir)) {
            let what = format!("the offsets from {end} up to this segment are missing");
            report.problems.push(Problem::of(&FileKind::Log.path(dir, *base), what).offset(end));
        }
        let newest = bases.last() == Some(base);
        if let Some(scan) = segment::verify(dir, *base, state, newest, progress)? {
            state = scan.state;
            let end = state.last_offset.map_or(*base, |last| last.next().max(*base));
            previous_end = scan.problems.is_empty().then_some(end);
            first_offsets.extend_from_slice(&scan.epochs);
            report.add(scan);
        }
    }
    if bases.is_empty() {
        report.problems.push(Problem::of(dir, "it has no segments"));
    }
    for (end, path) in of_kind(&files, FileKind::ProducerSnapshot) {
        report.problems.extend(segment::snapshot(path, end)?);
    }
    report.problems.extend(checked_epochs(dir, &first_offsets)?);
    let metadata = dir.join(partition_metadata::FILE_NAME);
    report.problems.extend(segment::check_file(&metadata, partition_metadata::parse)?);
    Ok(Some(report))
}

/// Returns whether the cleaner's checkpoint of the log dir lists the partition.
fn was_compacted(dir: &Path) -> bool {
    let (Ok(dir), disk) = (dir.canonicalize(), AnyDisk::OS) else { return false };
    let points = Checkpoint::Cleaner.read(&disk, &dir.join("..")).unwrap_or_default();
    points.keys().any(|partition| dir.ends_with(partition.to_string()))
}

impl PartitionReport {
    fn add(&mut self, scan: Scan) {
        self.segments += 1;
        self.batches += scan.batches.len() as u64;
        self.records += scan.records;
        self.bytes += scan.bytes;
        self.gaps += scan.gaps;
        self.first = self.first.or(scan.batches.first().map(|seen| seen.base_offset));
        self.last = scan.state.last_offset;
        self.problems.extend(scan.problems);
    }
}

/// Returns the files of all segments, sorted by base offset.
fn files(dir: &Path) -> io::Result<Vec<(FileName, PathBuf)>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str()).and_then(FileName::parse);
        files.extend(name.filter(|name| name.state == FileState::Live).map(|name| (name, path)));
    }
    files.sort_by_key(|(name, _)| name.base);
    Ok(files)
}

fn of_kind(files: &[(FileName, PathBuf)], kind: FileKind) -> impl Iterator<Item = (Offset, &Path)> {
    let files = files.iter().filter(move |(name, _)| name.kind == kind);
    files.map(|(name, path)| (name.base, path.as_path()))
}

/// Checks the epochs, and retries once on a mismatch: a running broker writes the checkpoint
/// shortly after the batch.
fn checked_epochs(dir: &Path, first_offsets: &[FirstOffset]) -> io::Result<Option<Problem>> {
    if epochs::verify(dir, first_offsets)?.is_none() {
        return Ok(None);
    }
    pause(PAUSE);
    epochs::verify(dir, first_offsets)
}
