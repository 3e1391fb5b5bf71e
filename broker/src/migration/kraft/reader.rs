//! Reads Kafka's metadata directory: the newest complete snapshot, then the log from its end on.
//! Nothing is written.

use std::path::Path;

use bytes::Bytes;
use protocol::batch::{BatchError, RecordBatch};
use protocol::control::ControlKind;
use protocol::ids::Offset;
use storage::disk::{AnyDisk, Disk, read_file};
use storage::segment::name::{FileKind, FileName, FileState};

use super::error::{Problem, ReadError};
use super::metadata::KafkaMetadata;
use super::position::Position;
use super::replay::Replay;

/// Reads the metadata in `dir`, which is Kafka's `__cluster_metadata-0`. Blocks on the disk.
pub fn read_dir(disk: &AnyDisk, dir: &Path) -> Result<KafkaMetadata, ReadError> {
    let entries = disk.list(dir).map_err(|error| failed(dir, error.into()))?;
    let names = || entries.iter().filter(|entry| !entry.is_dir).map(|entry| entry.name.as_str());
    let snapshots: Vec<Position> = names().filter_map(Position::of_snapshot).collect();
    let segments: Vec<Offset> = names().filter_map(segment_base).collect();
    let (mut replay, snapshot) = newest_snapshot(disk, dir, &snapshots)?;
    let start = snapshot.unwrap_or_default();
    let mut end = start;
    let first = segments.iter().rposition(|base| *base <= start.offset).unwrap_or(0);
    for base in segments.iter().skip(first) {
        let path = FileKind::Log.path(dir, *base);
        let is_last = segments.last() == Some(base);
        let read = load(disk, &path)
            .and_then(|bytes| replay_segment(&mut replay, bytes, is_last, &mut end));
        read.map_err(|problem| failed(&path, problem))?;
    }
    // A skipped snapshot or an empty segment proves that the log once reached its offset.
    let reached = snapshots.iter().map(|at| at.offset).chain(segments.last().copied()).max();
    if let Some(to) = reached.filter(|to| *to > end.offset) {
        return Err(failed(dir, Problem::Gap { from: end.offset, to }));
    }
    let metadata = replay.finish().map_err(|problem| failed(dir, problem))?;
    Ok(KafkaMetadata { snapshot, end, ..metadata })
}

/// Reads a single snapshot. The positions in the result are not set, because only the name of the
/// file has them.
pub fn read_snapshot(bytes: Bytes) -> Result<KafkaMetadata, Problem> {
    replay_snapshot(&snapshot_batches(bytes)?)?.finish()
}

fn newest_snapshot(
    disk: &AnyDisk,
    dir: &Path,
    snapshots: &[Position],
) -> Result<(Replay, Option<Position>), ReadError> {
    for position in snapshots.iter().rev() {
        let path = dir.join(position.snapshot_name());
        let mut batches = match load(disk, &path).and_then(snapshot_batches) {
            Ok(batches) => batches,
            Err(Problem::NoFooter) => continue,
            Err(problem) => return Err(failed(&path, problem)),
        };
        // `kafka-storage.sh format` writes the snapshot at offset 0. Its metadata counts only once
        // a leader has appended it to the log.
        let is_initial = position.offset == Offset::ZERO;
        batches.retain(|batch| !is_initial || batch.header().is_control());
        let replay = replay_snapshot(&batches).map_err(|problem| failed(&path, problem))?;
        return Ok((replay, (!is_initial).then_some(*position)));
    }
    Ok((Replay::default(), None))
}

/// Returns the batches of a snapshot, if it is complete.
fn snapshot_batches(mut bytes: Bytes) -> Result<Vec<RecordBatch>, Problem> {
    let mut batches = Vec::new();
    while !bytes.is_empty() {
        match take_intact(&mut bytes) {
            Ok(batch) => batches.push(batch),
            Err(BatchError::Truncated { .. }) => return Err(Problem::NoFooter),
            Err(error) => return Err(error.into()),
        }
    }
    let last = batches.last().filter(|batch| batch.header().is_control());
    let record = last.ok_or(Problem::NoFooter)?.records()?.last().transpose()?;
    match record.and_then(|record| ControlKind::of_key(record.key.as_deref()?)) {
        Some(ControlKind::SnapshotFooter) => Ok(batches),
        _ => Err(Problem::NoFooter),
    }
}

fn replay_snapshot(batches: &[RecordBatch]) -> Result<Replay, Problem> {
    let mut replay = Replay::default();
    batches.iter().try_for_each(|batch| replay.batch(batch, Offset::ZERO))?;
    Ok(replay)
}

/// Applies the batches after `end`, and advances it.
fn replay_segment(
    replay: &mut Replay,
    mut bytes: Bytes,
    is_last: bool,
    end: &mut Position,
) -> Result<(), Problem> {
    while !bytes.is_empty() {
        let batch = match take_intact(&mut bytes) {
            Ok(batch) => batch,
            // A crash can tear the last write. Kafka drops it too.
            Err(_) if is_last && !has_intact_batch(&bytes) => break,
            Err(error) => return Err(error.into()),
        };
        let header = batch.header();
        let epoch = header.partition_leader_epoch.get();
        let last = header.checked_last_offset().and_then(|last| last.get().checked_add(1));
        let overflow = || Problem::Inconsistent("a batch has an invalid offset".into());
        let offset = Offset(last.ok_or_else(overflow)?);
        // An older epoch belongs to a diverged log: the node stopped after it had fetched a
        // snapshot, and before it dropped that log.
        if offset <= end.offset || epoch < end.epoch {
            continue;
        }
        if header.base_offset > end.offset {
            return Err(Problem::Gap { from: end.offset, to: header.base_offset });
        }
        replay.batch(&batch, end.offset)?;
        *end = Position { epoch, offset };
    }
    Ok(())
}

/// Takes the batch at the front of `bytes`, if its checksum matches. Leaves `bytes` unchanged on
/// failure.
fn take_intact(bytes: &mut Bytes) -> Result<RecordBatch, BatchError> {
    let mut rest = bytes.clone();
    let batch = RecordBatch::take(&mut rest)?;
    batch.verify_crc()?;
    *bytes = rest;
    Ok(batch)
}

fn has_intact_batch(bytes: &Bytes) -> bool {
    (0..bytes.len()).any(|at| take_intact(&mut bytes.slice(at..)).is_ok())
}

fn segment_base(name: &str) -> Option<Offset> {
    let name = FileName::parse(name)?;
    (name.kind == FileKind::Log && name.state == FileState::Live).then_some(name.base)
}

fn load(disk: &AnyDisk, path: &Path) -> Result<Bytes, Problem> {
    Ok(read_file(disk, path)?.into())
}

fn failed(path: &Path, problem: Problem) -> ReadError {
    ReadError { path: path.into(), problem }
}
