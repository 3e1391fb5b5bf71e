//! Checks index entries against their batches.

use std::io;
use std::path::Path;

use protocol::ids::{Offset, TimestampMs};
use storage::segment::index::OffsetEntry;
use storage::segment::sparse::Entry;
use storage::segment::time_index::TimeEntry;

use super::report::Problem;
use super::scan::{BatchSummary, Scan};
use crate::commands::log::entries::Entries;

/// The indexes of a segment. They are read before its batches, so that every entry refers to a
/// batch that the scan will see, even if a broker is appending.
#[derive(Debug)]
pub(super) struct Indexes {
    offsets: Option<Entries<OffsetEntry>>,
    times: Option<Entries<TimeEntry>>,
}

impl Indexes {
    pub(super) fn read(offsets: &Path, times: &Path, base: Offset) -> io::Result<Self> {
        Ok(Self {
            offsets: optional(Entries::read(offsets, base))?,
            times: optional(Entries::read(times, base))?,
        })
    }

    /// Returns all problems in the two indexes.
    pub(super) fn verify(&self, offsets: &Path, times: &Path, scan: &Scan) -> Vec<Problem> {
        let mut problems = Vec::new();
        if let Some(index) = &self.offsets {
            problems.extend(structure(index, offsets));
            problems.extend(entries(index, offsets, |entry| offset_entry(entry, scan)));
        }
        if let Some(index) = &self.times {
            problems.extend(structure(index, times));
            let max_timestamps = running_maximum(&scan.batches);
            problems
                .extend(entries(index, times, |entry| time_entry(entry, scan, &max_timestamps)));
        }
        problems
    }
}

/// Returns `None` for a missing index. An index is only created when it has an entry.
fn optional<T>(read: io::Result<T>) -> io::Result<Option<T>> {
    match read {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some),
    }
}

/// Returns what is wrong with the file itself, regardless of its segment.
fn structure<E: Entry>(index: &Entries<E>, path: &Path) -> Vec<Problem> {
    let mut problems = Vec::new();
    if let Some(number) = index.first_invalid {
        let what = format!("entry {number} is invalid");
        problems.push(Problem::of(path, what).at((number * E::LEN) as u64));
    }
    if index.rest > 0 {
        let what = format!("the last entry is truncated after {} bytes", index.rest);
        problems.push(Problem::of(path, what));
    }
    let out_of_order = index.entries.windows(2).position(|two| match two {
        [earlier, later] => !later.follows(*earlier),
        _ => false,
    });
    if let Some(number) = out_of_order {
        let what = format!("entry {} is out of order", number + 1);
        problems.push(Problem::of(path, what).at(((number + 1) * E::LEN) as u64));
    }
    problems
}

/// Reports the first entry that does not match its batch. Later mismatches usually have the same
/// cause, so they are only counted.
fn entries<E: Entry>(
    index: &Entries<E>,
    path: &Path,
    mismatch: impl Fn(&E) -> Option<String>,
) -> Option<Problem> {
    let mut found = index.entries.iter().enumerate();
    let (number, what) = found.find_map(|(number, entry)| Some((number, mismatch(entry)?)))?;
    let others = index.entries.iter().skip(number + 1).filter(|entry| mismatch(entry).is_some());
    let more = match others.count() {
        0 => String::new(),
        count => format!(" (and {count} more)"),
    };
    let what = format!("entry {number}: {what}{more}");
    Some(Problem::of(path, what).at((number * E::LEN) as u64))
}

fn offset_entry(entry: &OffsetEntry, scan: &Scan) -> Option<String> {
    let position = entry.position;
    let offset = entry.last_offset;
    if position >= scan.readable && !scan.problems.is_empty() {
        // The entry points into an unreadable part of the segment, which has already been reported.
        return None;
    }
    let at = scan.batches.binary_search_by_key(&position, |seen| seen.position);
    match at.ok().and_then(|at| scan.batches.get(at)) {
        None => Some(format!("no batch begins at byte {position} of the segment")),
        Some(batch) if batch.last_offset == offset => None,
        Some(batch) => {
            let last = batch.last_offset;
            Some(format!("the batch at byte {position} ends with offset {last}, not {offset}"))
        }
    }
}

/// Returns the running maximum of the batches' timestamps.
fn running_maximum(batches: &[BatchSummary]) -> Vec<TimestampMs> {
    let maximum = |so_far: &mut TimestampMs, seen: &BatchSummary| {
        *so_far = seen.max_timestamp.max(*so_far);
        Some(*so_far)
    };
    batches.iter().scan(TimestampMs::NONE, maximum).collect()
}

fn time_entry(entry: &TimeEntry, scan: &Scan, max_timestamps: &[TimestampMs]) -> Option<String> {
    let offset = entry.offset;
    let indexed = entry.timestamp;
    let last = scan.batches.last().map(|seen| seen.last_offset);
    if last.is_none_or(|last| offset > last) {
        let readable = scan.problems.is_empty();
        return readable.then(|| format!("offset {offset} is after the segment's last record"));
    }
    let until = scan.batches.partition_point(|seen| seen.base_offset <= offset);
    let found = until.checked_sub(1).and_then(|at| max_timestamps.get(at)).copied();
    match found {
        Some(found) if found == indexed => None,
        Some(found) => {
            Some(format!("the latest timestamp up to offset {offset} is {found}, not {indexed}"))
        }
        None => Some(format!("offset {offset} is before the segment's first record")),
    }
}
