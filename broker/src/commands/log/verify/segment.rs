//! Checks one segment with its indexes and its snapshot. If anything looks wrong, the segment is
//! read once more before that is reported: a running broker may have replaced it with a compacted
//! one.

use std::fmt::Display;
use std::io;
use std::path::Path;

use protocol::ids::{Offset, TimestampMs};
use storage::producer::snapshot::Snapshot;
use storage::segment::name::FileKind;
use storage::segment::txn_index::TxnIndex;

use super::indexes::Indexes;
use super::progress::Progress;
use super::report::Problem;
use super::scan::{Scan, ScanState, scan};

/// Checks the segment in `dir` with this base offset. Returns `None` if it is gone.
pub(super) fn verify(
    dir: &Path,
    base: Offset,
    state: ScanState,
    newest: bool,
    progress: &mut Progress,
) -> io::Result<Option<Scan>> {
    match attempt(dir, base, state, newest, progress) {
        Ok(found) if found.problems.is_empty() => Ok(Some(found)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
        Ok(found) => match attempt(dir, base, state, newest, progress) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Some(found)),
            second => second.map(Some),
        },
    }
}

fn attempt(
    dir: &Path,
    base: Offset,
    state: ScanState,
    newest: bool,
    progress: &mut Progress,
) -> io::Result<Scan> {
    let path = |kind: FileKind| kind.path(dir, base);
    let offsets = path(FileKind::OffsetIndex);
    let times = path(FileKind::TimeIndex);
    let indexes = Indexes::read(&offsets, &times, base)?;
    let mut read = scan(&path(FileKind::Log), base, state, newest, progress)?;
    let problems = indexes.verify(&offsets, &times, &read);
    read.problems.extend(problems);
    let transactions = path(FileKind::TransactionIndex);
    read.problems.extend(check_file(&transactions, |bytes| TxnIndex::parse(base, bytes))?);
    Ok(read)
}

/// Checks a producer snapshot. Its file name is the offset at which it was taken.
pub(super) fn snapshot(path: &Path, end: Offset) -> io::Result<Option<Problem>> {
    check_file(path, |bytes| Snapshot::load(end, bytes, TimestampMs(0)))
}

/// Checks that a file can be parsed, if it exists.
pub(super) fn check_file<T, E: Display>(
    path: &Path,
    parse: impl Fn(&[u8]) -> Result<T, E>,
) -> io::Result<Option<Problem>> {
    match std::fs::read(path) {
        Ok(bytes) => Ok(parse(&bytes).err().map(|error| Problem::of(path, error.to_string()))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}
