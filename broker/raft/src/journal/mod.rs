//! The journal: Raft's entries and votes on disk.
//!
//! An append-only sequence of [`JournalRecord`]s in one directory, divided into segments.
//! All of Raft's persistent state is in records, including votes and truncations: one file is
//! written and synced, in one order, and nothing is changed in place.
//! (`docs/decisions/quorum.md` explains why it is not a partition's log.)
//!
//! ```text
//! __cluster_metadata-0/00000000000000000000.journal    head, vote, entry, entry, …
//! __cluster_metadata-0/00000000000000004711.journal    head, entry, truncate, entry, …
//! ```
//!
//! Each record is stored in a numbered *frame*. A segment is named after its first frame's number.
//!
//! # Invariants
//!
//! - Replaying the records yields entries with consecutive indexes, starting right after the last
//!   purged one.
//! - A new segment is started only when the previous one is completely durable, so only the last
//!   one can be torn.
//! - A segment gets its name only when its head frame is durable. A segment without a head is
//!   therefore damaged or from a newer release, and is never replaced.
//! - The last frame of the last segment is followed by zeros, so that no abandoned frame can be
//!   mistaken for a new one.
//! - The last segment keeps [`JournalOptions::headroom_bytes`] of preallocated space if the disk
//!   allows it, so that a full disk still has space for votes and for the deletion of topics.
//!
//! # Failure
//!
//! A failed write or sync is final: the journal rejects everything from then on. At startup,
//! unreadable data is dropped if it was never acknowledged. Otherwise startup fails
//! ([`super::journal::OpenError`]).

mod frame;
mod record;
mod recover;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};

use storage::disk::{
    AnyDisk, AnyFile, Disk, DiskFile, OpenMode, WriteFileError, is_resource_exhausted, write_file,
};

use super::types::{DurableState, Entry, LogId, Vote};
use frame::Frame;

pub(crate) use record::JournalRecord;
pub(crate) use recover::OpenError;

/// The disk usage of a journal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JournalOptions {
    /// The size at which a segment is rolled.
    pub(crate) segment_bytes: u64,
    /// The step in which space is allocated.
    pub(crate) step_bytes: u64,
    /// The space that is kept preallocated after the last record.
    pub(crate) headroom_bytes: u64,
}

impl Default for JournalOptions {
    fn default() -> Self {
        // Every startup writes a record for each partition. A full disk must have space for several
        // restarts, since only a running broker can free space.
        Self { segment_bytes: 8 << 20, step_bytes: 1 << 20, headroom_bytes: 4 << 20 }
    }
}

impl JournalOptions {
    /// Returns the length of a new segment. Recovery refuses a shorter one, so a later release must
    /// keep accepting this length.
    fn new_segment_bytes(&self) -> u64 {
        self.headroom_bytes.next_multiple_of(self.step_bytes)
    }
}

/// The state that results from the records of a journal.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Contents {
    /// The latest vote.
    pub(crate) vote: Option<Vote>,
    /// The last purged entry.
    pub(crate) purged: Option<LogId>,
    /// The valid entries, by index.
    pub(crate) entries: BTreeMap<u64, Entry>,
}

impl Contents {
    /// Returns the last entry, which may have been purged.
    pub(crate) fn last(&self) -> Option<LogId> {
        self.entries.last_key_value().map(|(_, entry)| entry.log_id).or(self.purged)
    }

    /// Returns the index of the next entry.
    pub(crate) fn next_index(&self) -> u64 {
        self.last().map_or(0, |last| last.index + 1)
    }

    /// Adds one record. Returns false if it is an entry whose index is out of sequence.
    #[must_use]
    pub(crate) fn add(&mut self, record: JournalRecord) -> bool {
        match record {
            JournalRecord::Head { last, vote, .. } => {
                self.vote = vote;
                // If no entry precedes this record, the segments with the earlier entries were
                // removed, which happens only after a purge.
                if self.purged.is_none() && self.entries.is_empty() {
                    self.purged = last;
                }
            }
            // The entry was later replaced or purged; otherwise the previous segment would still
            // exist.
            JournalRecord::Entry(entry) if self.is_purged(entry.log_id.index) => {}
            JournalRecord::Entry(entry) if entry.log_id.index == self.next_index() => {
                self.entries.insert(entry.log_id.index, entry);
            }
            JournalRecord::Entry(_) => return false,
            JournalRecord::Vote(vote) => self.vote = Some(vote),
            JournalRecord::Truncate { last } => {
                let first_removed = last.map_or(0, |last| last.index + 1);
                self.entries.split_off(&first_removed);
            }
            JournalRecord::Purge(log_id) => self.purge(log_id),
        }
        true
    }

    fn purge(&mut self, upto: LogId) {
        self.purged = later_by_index(self.purged, upto);
        self.entries = self.entries.split_off(&(upto.index + 1));
    }

    fn is_purged(&self, index: u64) -> bool {
        self.purged.is_some_and(|purged| index <= purged.index)
    }
}

/// Returns the log id with the higher index. The terms do not matter: a snapshot of a later term
/// may end before the remaining entries of an earlier leader.
fn later_by_index(one: Option<LogId>, other: LogId) -> Option<LogId> {
    match one {
        Some(one) if one.index >= other.index => Some(one),
        _ => Some(other),
    }
}

/// Raft's entries and votes on disk.
#[derive(Debug)]
pub(crate) struct Journal {
    disk: AnyDisk,
    dir: PathBuf,
    options: JournalOptions,
    /// The full segments, in order.
    full: Vec<Segment>,
    active: ActiveSegment<AnyFile>,
    /// The sequence number of the next frame.
    next_sequence: u64,
    /// Frames below this number are durable.
    synced: u64,
    vote: Option<Vote>,
    /// The last entry, which may have been purged.
    last: Option<LogId>,
    /// The last purged entry.
    purged: Option<LogId>,
    /// True after a failed write or sync, which leaves the content of the disk unknown.
    failed: bool,
}

/// A segment that is no longer written to.
#[derive(Clone, Debug)]
struct Segment {
    path: PathBuf,
    /// The highest index of an entry in this segment or an earlier one.
    last_index: Option<u64>,
}

/// The segment that is written to.
#[derive(Debug)]
struct ActiveSegment<F> {
    segment: Segment,
    file: F,
    /// The position after the last frame.
    end: u64,
    /// The length of the file. It has only zeros from `end` on.
    allocated: u64,
}

impl Journal {
    /// Appends records. They are durable after [`Journal::sync`].
    pub(crate) fn write(&mut self, records: &[JournalRecord]) -> io::Result<()> {
        self.check()?;
        let written = self.try_write(records);
        self.failed |= written.is_err();
        written
    }

    /// Makes all records durable. Starts a new segment if this one is full.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        self.check()?;
        let synced = self.active.file.sync();
        self.failed |= synced.is_err();
        synced?;
        self.synced = self.next_sequence;
        if self.active.end >= self.options.segment_bytes {
            self.roll()?;
        }
        Ok(())
    }

    /// Writes a zero byte to the zeroed space after the last record, to check that the disk
    /// responds.
    pub(crate) fn probe(&mut self) -> io::Result<()> {
        if self.free_bytes() > 0 {
            let written = self.active.file.write_at(&[IoSlice::new(&[0])], self.active.end);
            self.failed |= written.is_err();
            written?;
        }
        self.sync()
    }

    /// Removes segments that contain only purged entries, once the purge is durable. A failed
    /// removal is retried next time.
    pub(crate) fn remove_purged(&mut self) -> io::Result<()> {
        // The purge record may be among the unsynced frames.
        if self.synced < self.next_sequence {
            return Ok(());
        }
        let purged_index = self.purged.map(|purged| purged.index);
        // Oldest first, so that a power failure never leaves a gap between segments.
        while let Some(oldest) = self.full.first() {
            if oldest.last_index > purged_index {
                break;
            }
            // The head record of the next segment repeats the vote, so nothing else is lost.
            assert_ne!(
                oldest.path, self.active.segment.path,
                "the active segment is never removed"
            );
            self.disk.remove_file(&oldest.path)?;
            self.full.remove(0);
        }
        Ok(())
    }

    /// Preallocates `bytes` more bytes plus the headroom, if the disk has space. Returns
    /// [`Journal::free_bytes`].
    pub(crate) fn reserve(&mut self, bytes: u64) -> u64 {
        let wanted = self.active.end + bytes + self.options.headroom_bytes;
        if wanted > self.active.allocated {
            let target = wanted.next_multiple_of(self.options.step_bytes);
            // A full disk is not an error here: the caller learns how much is available, and
            // decides what to write.
            if self.active.file.allocate(target).is_ok() {
                self.active.allocated = target;
            }
        }
        self.free_bytes()
    }

    /// Returns the number of bytes that can be written without allocating space.
    pub(crate) fn free_bytes(&self) -> u64 {
        self.active.allocated - self.active.end
    }

    /// Returns the state of the log, if this node has voted. It is durable after [`Journal::sync`].
    pub(crate) fn state(&self) -> Option<DurableState> {
        self.vote.map(|vote| DurableState::new(&vote, self.last))
    }

    /// Replaces a small file beside the segments. If there is no space, the old file remains.
    pub(crate) fn replace(&mut self, name: &str, content: &[u8]) -> io::Result<()> {
        self.check()?;
        let written = match write_file(&self.disk, &self.dir.join(name), content) {
            Ok(()) => self.disk.sync_dir(&self.dir),
            Err(WriteFileError::Write(_)) => Ok(()),
            Err(WriteFileError::Sync(error)) => Err(error),
        };
        self.failed |= written.is_err();
        written
    }

    /// Returns an error if the journal no longer accepts records.
    pub(crate) fn check(&self) -> io::Result<()> {
        if self.failed {
            Err(io::Error::other("the metadata log has failed and accepts no more writes"))
        } else {
            Ok(())
        }
    }

    fn try_write(&mut self, records: &[JournalRecord]) -> io::Result<()> {
        let mut bytes = Vec::new();
        for record in records {
            put(record, self.next_sequence, self.synced, &mut bytes);
            self.next_sequence += 1;
            self.track_state(record);
        }
        self.reserve(bytes.len() as u64);
        self.active.file.write_at(&[IoSlice::new(&bytes)], self.active.end)?;
        self.active.end += bytes.len() as u64;
        self.active.allocated = self.active.allocated.max(self.active.end);
        Ok(())
    }

    /// Updates the state that will be written to the `Head` record of the next segment.
    fn track_state(&mut self, record: &JournalRecord) {
        match record {
            JournalRecord::Entry(entry) => {
                let segment = &mut self.active.segment;
                segment.last_index = segment.last_index.max(Some(entry.log_id.index));
                self.last = Some(entry.log_id);
            }
            JournalRecord::Vote(vote) => self.vote = Some(*vote),
            JournalRecord::Purge(log_id) => {
                self.purged = later_by_index(self.purged, *log_id);
                self.last = later_by_index(self.last, *log_id);
            }
            JournalRecord::Truncate { last } => self.last = *last,
            JournalRecord::Head { .. } => {}
        }
    }

    /// Starts a new segment. If there is no space or file descriptor for one, the current segment
    /// keeps growing.
    fn roll(&mut self) -> io::Result<()> {
        // Recovery accepts a torn write only in the last segment.
        assert_eq!(self.synced, self.next_sequence, "a segment is durable before the next begins");
        let head = self.head();
        let created =
            create_segment(&self.disk, &self.dir, &self.options, self.next_sequence, &head);
        let mut next = match created {
            Ok(next) => next,
            Err(WriteFileError::Write(error)) if is_resource_exhausted(&error) => return Ok(()),
            Err(error) => {
                self.failed = true;
                return Err(error.into());
            }
        };
        next.segment.last_index = self.active.segment.last_index;
        // The head record has used one sequence number, and is durable.
        self.next_sequence += 1;
        self.synced = self.next_sequence;
        let full = std::mem::replace(&mut self.active, next);
        self.full.push(full.segment);
        Ok(())
    }

    fn head(&self) -> JournalRecord {
        JournalRecord::Head { last: self.last, vote: self.vote }
    }
}

/// Appends the frame of a record to `out`.
fn put(record: &JournalRecord, sequence: u64, synced: u64, out: &mut Vec<u8>) {
    let kind = record.kind();
    let version = record::VERSION;
    let body = record.body();
    Frame { sequence, synced, kind, version, body: &body }.put(out);
}

/// Creates the segment whose first frame has this number. The segment and its name are durable when
/// this returns. After [`WriteFileError::Write`], the segment does not exist.
fn create_segment(
    disk: &AnyDisk,
    dir: &Path,
    options: &JournalOptions,
    sequence: u64,
    head: &JournalRecord,
) -> Result<ActiveSegment<AnyFile>, WriteFileError> {
    let mut bytes = Vec::new();
    put(head, sequence, sequence, &mut bytes);
    let allocated = options.new_segment_bytes();

    // Open the directory first. Once the segment has its name, the previous one cannot continue, so
    // the remaining step must not need a descriptor.
    let sync_dir = disk.open_dir(dir).map_err(WriteFileError::Write)?;
    let unfinished = dir.join(UNFINISHED);
    let file = disk.open(&unfinished, OpenMode::Create).map_err(WriteFileError::Write)?;
    let written = file
        .set_len(0)
        .and_then(|()| file.allocate(allocated))
        .and_then(|()| file.write_at(&[IoSlice::new(&bytes)], 0));
    if let Err(error) = written {
        // The disk may be full, so free the space. If that fails, the next attempt reuses the file.
        let _ = disk.remove_file(&unfinished);
        return Err(WriteFileError::Write(error));
    }
    file.sync().map_err(WriteFileError::Sync)?;

    let path = dir.join(segment_name(sequence));
    disk.rename(&unfinished, &path).map_err(WriteFileError::Write)?;
    sync_dir().map_err(WriteFileError::Sync)?;
    let segment = Segment { path, last_index: None };
    Ok(ActiveSegment { segment, file, end: bytes.len() as u64, allocated })
}

const SUFFIX: &str = ".journal";

/// The name of a new segment until its head frame is durable.
const UNFINISHED: &str = "journal.tmp";

fn segment_name(sequence: u64) -> String {
    format!("{sequence:020}{SUFFIX}")
}

/// Returns whether a directory contains a journal.
pub(crate) fn is_in(disk: &AnyDisk, dir: &Path) -> bool {
    let names = disk.list(dir).unwrap_or_default();
    names.iter().any(|entry| segment_sequence(&entry.name).is_some())
}

/// Returns the number of a segment's first frame from its file name, or `None` for other files.
fn segment_sequence(name: &str) -> Option<u64> {
    let digits = name.strip_suffix(SUFFIX)?;
    if digits.len() != 20 {
        return None;
    }
    digits.parse().ok()
}
