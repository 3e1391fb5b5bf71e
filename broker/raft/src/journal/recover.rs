//! Recovery: reads a journal after a clean or unclean stop.
//!
//! Segments are read in order, frame by frame. If a frame is unreadable and not just zeros, there
//! are two cases. In the last segment, a power failure may have interrupted a write: its frames
//! were never acknowledged, and are zeroed. Otherwise the disk has lost durable data: then nothing
//! is repaired and the start fails, because a broker whose metadata lacks topics would go on to
//! delete their data.
//!
//! Recovery trusts only the data on the device. After a failed sync, a page looks intact in the
//! page cache but would be lost with the next power failure, although later frames say that it is
//! durable. So the cached pages are dropped before anything is read.

use std::io;
use std::path::{Path, PathBuf};

use engine::metadata::codec::CodecError;
use storage::disk::{self, AnyDisk, AnyFile, Disk, DiskFile, OpenMode};

use super::frame::Frame;
use super::{
    ActiveSegment, Contents, Journal, JournalOptions, JournalRecord, Segment, create_segment,
    segment_sequence,
};

/// The reason why a journal cannot be opened.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OpenError {
    /// An I/O error.
    #[error("{path}: {source}")]
    Io {
        /// The directory or file.
        path: PathBuf,
        /// The error.
        source: io::Error,
    },
    /// Durable data can no longer be read.
    #[error("{path} is damaged at byte {at}: {what}")]
    Damaged {
        /// The segment.
        path: PathBuf,
        /// The byte offset of the damage.
        at: u64,
        /// The kind of damage.
        what: &'static str,
    },
    /// The journal has a newer format than this release can read.
    #[error(
        "{path} has format version {found}, but this release supports up to 1: it comes from a newer release. Run that release or a later \
         one"
    )]
    NewerLayout {
        /// The segment.
        path: PathBuf,
        /// The format version.
        found: char,
    },
    /// A frame is intact, but this release does not understand it.
    #[error("{path}: {source}")]
    Unsupported {
        /// The segment.
        path: PathBuf,
        /// The decoding error.
        source: CodecError,
    },
}

impl Journal {
    /// Opens the journal in `dir`, or creates it, and returns its contents.
    pub(crate) fn open(
        disk: AnyDisk,
        dir: &Path,
        options: JournalOptions,
    ) -> Result<(Self, Contents), OpenError> {
        let mut segments = read_segments(&disk, dir)?;
        let mut replay = Replay::default();
        let mut full = Vec::new();
        let last = segments.pop();
        for segment in segments {
            let end = replay.read(&segment)?;
            segment.check_full(end)?;
            full.push(Segment { path: segment.path, last_index: replay.last_index });
        }
        let active = match last {
            Some(last) => {
                let end = replay.read(&last)?;
                last.check_length(&options)?;
                last.check_torn(end, replay.next_sequence)?;
                reopen(&disk, last, end, replay.last_index)?
            }
            None => {
                let head = JournalRecord::Head { last: None, vote: None };
                // The head record of a new journal is frame 0.
                replay.next_sequence = 1;
                let created = create_segment(&disk, dir, &options, 0, &head);
                created.map_err(io::Error::from).map_err(io_error(dir))?
            }
        };
        // The last process may have ended between the creation of a segment and the sync of its
        // name.
        disk.sync_dir(dir).map_err(io_error(dir))?;
        let Replay { contents, next_sequence, .. } = replay;
        let journal = Self {
            disk,
            dir: dir.into(),
            options,
            full,
            active,
            next_sequence,
            synced: next_sequence,
            vote: contents.vote,
            last: contents.last(),
            purged: contents.purged,
            failed: false,
        };
        Ok((journal, contents))
    }
}

/// A segment as found on disk.
struct SegmentFile {
    sequence: u64,
    path: PathBuf,
    bytes: Vec<u8>,
}

impl SegmentFile {
    /// Checks a segment that has a successor. It was durable before the next one was created.
    fn check_full(&self, end: usize) -> Result<(), OpenError> {
        if is_zero(&self.bytes[end..]) {
            Ok(())
        } else {
            Err(self.damaged(end, "unreadable frame before the last segment"))
        }
    }

    /// Checks that the last segment has at least the length with which it was created. No crash
    /// shortens it, but an interrupted copy does, and its end would pass for a torn write.
    fn check_length(&self, options: &JournalOptions) -> Result<(), OpenError> {
        if (self.bytes.len() as u64) < options.new_segment_bytes() {
            return Err(self.damaged(self.bytes.len(), "the file was truncated"));
        }
        Ok(())
    }

    /// Checks that the unreadable data from position `end` of the last segment on was never
    /// durable. `sequence` is the number of the frame that is missing there.
    fn check_torn(&self, end: usize, sequence: u64) -> Result<(), OpenError> {
        // A power failure may keep any subset of the unsynced frames, so an intact later frame is
        // no damage in itself. It is if it was written after a sync that covered the unreadable
        // one.
        for later in Frame::find_all(&self.bytes[end..]) {
            if later.synced > sequence {
                return Err(self.damaged(end, "unreadable frame that was already synced"));
            }
        }
        Ok(())
    }

    fn no_head(&self) -> OpenError {
        match Frame::newer_layout(&self.bytes) {
            Some(found) => OpenError::NewerLayout { path: self.path.clone(), found },
            None => self.damaged(0, "the segment does not begin with a head frame"),
        }
    }

    fn damaged(&self, at: usize, what: &'static str) -> OpenError {
        OpenError::Damaged { path: self.path.clone(), at: at as u64, what }
    }
}

/// The state after the frames read so far.
#[derive(Default)]
struct Replay {
    contents: Contents,
    /// The number of the next frame.
    next_sequence: u64,
    /// The highest index of an entry so far.
    last_index: Option<u64>,
}

impl Replay {
    /// Reads a segment up to the first invalid frame, and returns the position of that frame.
    fn read(&mut self, segment: &SegmentFile) -> Result<usize, OpenError> {
        let is_first = self.next_sequence == 0;
        if is_first {
            self.next_sequence = segment.sequence;
        }
        if segment.sequence != self.next_sequence {
            return Err(segment.damaged(0, "segments before this one are missing"));
        }
        let mut at = 0;
        while let Some(frame) = Frame::read(&segment.bytes[at..]) {
            if frame.sequence != self.next_sequence {
                break;
            }
            self.add(segment, at, &frame)?;
            at += frame.len();
        }
        match at {
            0 => Err(segment.no_head()),
            end => Ok(end),
        }
    }

    fn add(
        &mut self,
        segment: &SegmentFile,
        at: usize,
        frame: &Frame<'_>,
    ) -> Result<(), OpenError> {
        let unsupported = |source| OpenError::Unsupported { path: segment.path.clone(), source };
        let record =
            JournalRecord::take(frame.kind, frame.version, frame.body).map_err(unsupported)?;
        if (at == 0) != matches!(record, JournalRecord::Head { .. }) {
            return Err(segment.damaged(at, "head frame missing or misplaced"));
        }
        if let JournalRecord::Entry(entry) = &record {
            self.last_index = self.last_index.max(Some(entry.log_id.index));
        }
        if !self.contents.add(record) {
            return Err(segment.damaged(at, "the entries are not consecutive"));
        }
        self.next_sequence += 1;
        Ok(())
    }
}

/// Returns all segments in the directory, in order. Creates the directory if it is missing.
fn read_segments(disk: &AnyDisk, dir: &Path) -> Result<Vec<SegmentFile>, OpenError> {
    disk.create_dir(dir).map_err(io_error(dir))?;
    if let Some(parent) = dir.parent() {
        disk.sync_dir(parent).map_err(io_error(parent))?;
    }
    let mut segments = Vec::new();
    for entry in disk.list(dir).map_err(io_error(dir))? {
        let Some(sequence) = segment_sequence(&entry.name) else {
            continue;
        };
        let path = dir.join(&entry.name);
        let file = disk.open(&path, OpenMode::Read).map_err(io_error(&path))?;
        file.forget_cached(0..u64::MAX).map_err(io_error(&path))?;
        let bytes = disk::read_file(disk, &path).map_err(io_error(&path))?;
        segments.push(SegmentFile { sequence, path, bytes });
    }
    segments.sort_by_key(|segment| segment.sequence);
    Ok(segments)
}

/// Continues with the last segment: zeroes a torn write, and syncs everything that was read.
fn reopen(
    disk: &AnyDisk,
    last: SegmentFile,
    end: usize,
    last_index: Option<u64>,
) -> Result<ActiveSegment<AnyFile>, OpenError> {
    let error = || io_error(&last.path);
    let file = disk.open(&last.path, OpenMode::Write).map_err(error())?;
    let end = end as u64;
    let allocated = last.bytes.len() as u64;
    if !is_zero(&last.bytes[end as usize..]) {
        file.zero(end..allocated).map_err(error())?;
    }
    // If only the process has crashed, frames that it never synced were read from the page cache.
    // The next frames will state that they are durable.
    file.sync().map_err(error())?;
    Ok(ActiveSegment { segment: Segment { path: last.path, last_index }, file, end, allocated })
}

fn is_zero(bytes: &[u8]) -> bool {
    const ZEROS: [u8; 4096] = [0; 4096];
    bytes.chunks(ZEROS.len()).all(|chunk| *chunk == ZEROS[..chunk.len()])
}

fn io_error(path: &Path) -> impl FnOnce(io::Error) -> OpenError + use<'_> {
    |source| OpenError::Io { path: path.into(), source }
}
