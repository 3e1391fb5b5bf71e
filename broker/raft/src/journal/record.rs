//! A journal record: one change to Raft's persistent state.

use engine::metadata::codec::{CodecError, Field, Reader};

use crate::types::{Entry, LogId, Vote};

/// The version in which records are written, and the newest that can be read.
pub(super) const VERSION: u8 = 0;

/// A change to the log or the vote. Replaying the records in order yields the state of the journal.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum JournalRecord {
    /// The first record of every segment: it summarizes the state of the earlier segments, except
    /// for their entries. This allows those segments to be removed once their entries are purged.
    Head {
        /// The last entry before this segment, purged or not. If there is no earlier segment, it
        /// has been purged.
        last: Option<LogId>,
        /// The vote.
        vote: Option<Vote>,
    },
    /// An entry. Its index follows that of the previous entry.
    Entry(Entry),
    /// A vote of this node.
    Vote(Vote),
    /// Removes the entries after `last`, because another leader has replaced them.
    Truncate {
        /// The last remaining entry.
        last: Option<LogId>,
    },
    /// Entries up to this log id are in a snapshot. The id may be beyond the last entry if the
    /// snapshot came from a leader.
    Purge(LogId),
}

impl JournalRecord {
    pub(super) fn kind(&self) -> u8 {
        match self {
            Self::Head { .. } => 1,
            Self::Entry(_) => 2,
            Self::Vote(_) => 3,
            Self::Truncate { .. } => 4,
            Self::Purge(_) => 5,
        }
    }

    pub(super) fn body(&self) -> Vec<u8> {
        let mut out = Vec::new();
        match self {
            Self::Head { last, vote } => {
                last.put(&mut out);
                vote.put(&mut out);
            }
            Self::Entry(entry) => entry.put(&mut out),
            Self::Vote(vote) => vote.put(&mut out),
            Self::Truncate { last } => last.put(&mut out),
            Self::Purge(log_id) => log_id.put(&mut out),
        }
        out
    }

    pub(super) fn take(kind: u8, version: u8, body: &[u8]) -> Result<Self, CodecError> {
        if version > VERSION {
            let what = "a metadata log record";
            return Err(CodecError::UnknownVersion { what, version, known: VERSION });
        }
        let mut input = Reader::new(body);
        let record = match kind {
            1 => Self::Head { last: Field::take(&mut input)?, vote: Field::take(&mut input)? },
            2 => Self::Entry(Field::take(&mut input)?),
            3 => Self::Vote(Field::take(&mut input)?),
            4 => Self::Truncate { last: Field::take(&mut input)? },
            5 => Self::Purge(Field::take(&mut input)?),
            _ => return Err(CodecError::UnknownKind { kind, version }),
        };
        match input.left() {
            0 => Ok(record),
            left => Err(CodecError::Trailing { kind, left }),
        }
    }
}
