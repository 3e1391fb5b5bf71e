//! The names of a segment's files: as in Kafka, twenty digits of base offset, and a suffix for the
//! content.

use std::path::{Path, PathBuf};

use protocol::ids::Offset;

/// The content of a file in a partition's directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FileKind {
    /// Record batches: `.log`.
    Log,
    /// Offsets to positions: `.index`.
    OffsetIndex,
    /// Timestamps to offsets: `.timeindex`.
    TimeIndex,
    /// Aborted transactions: `.txnindex`.
    TransactionIndex,
    /// The checksum of the `.txnindex`: `.txnsum`.
    TransactionChecksum,
    /// The producers' state at an offset: `.snapshot`.
    ProducerSnapshot,
}

/// The state of a file, according to its second suffix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileState {
    /// The file is in use.
    Live,
    /// `.deleted`: the file gets no new readers, and will be removed.
    Deleted,
    /// `.cleaned`: the result of an unfinished compaction. The file can be deleted.
    Cleaned,
    /// `.swap`: the result of a finished compaction, which was about to replace its input.
    Swap,
}

/// The name of a segment's file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileName {
    /// The offset of the segment's first record; for a snapshot, the offset after the last record
    /// that it covers.
    pub base: Offset,
    /// The file's content.
    pub kind: FileKind,
    /// The file's state.
    pub state: FileState,
}

/// The number of digits in the base offset: enough for 2^63.
const DIGITS: usize = 20;

impl FileKind {
    /// All kinds, in the order in which files are removed. The `.log` file is removed first, so an
    /// interrupted removal leaves no batches behind.
    pub const ALL: [Self; 6] = [
        Self::Log,
        Self::OffsetIndex,
        Self::TimeIndex,
        Self::TransactionIndex,
        Self::TransactionChecksum,
        Self::ProducerSnapshot,
    ];

    /// Returns the suffix with its dot.
    pub const fn suffix(self) -> &'static str {
        match self {
            Self::Log => ".log",
            Self::OffsetIndex => ".index",
            Self::TimeIndex => ".timeindex",
            Self::TransactionIndex => ".txnindex",
            Self::TransactionChecksum => ".txnsum",
            Self::ProducerSnapshot => ".snapshot",
        }
    }

    /// Returns the path of the live file of this kind.
    pub fn path(self, dir: &Path, base: Offset) -> PathBuf {
        dir.join(format!("{base:0>DIGITS$}{}", self.suffix(), base = base.get()))
    }
}

impl FileName {
    /// Parses a name. Returns `None` if it does not belong to a segment.
    pub fn parse(name: &str) -> Option<Self> {
        let (name, state) = [FileState::Deleted, FileState::Cleaned, FileState::Swap]
            .into_iter()
            .find_map(|state| Some((name.strip_suffix(state.suffix())?, state)))
            .unwrap_or((name, FileState::Live));
        let (digits, rest) = name.split_at_checked(DIGITS)?;
        if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let base = Offset(digits.parse().ok()?);
        let kind = FileKind::ALL.into_iter().find(|kind| kind.suffix() == rest)?;
        Some(Self { base, kind, state })
    }
}

impl FileState {
    /// Returns the suffix with its dot. It is empty for a live file.
    pub const fn suffix(self) -> &'static str {
        match self {
            Self::Live => "",
            Self::Deleted => ".deleted",
            Self::Cleaned => ".cleaned",
            Self::Swap => ".swap",
        }
    }

    /// Returns the path that a live file gets with this suffix.
    pub fn of(self, live: &Path) -> PathBuf {
        let mut path = live.as_os_str().to_owned();
        path.push(self.suffix());
        path.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip_in_kafkas_format() {
        let path = FileKind::TimeIndex.path(Path::new("t-0"), Offset(368_769));
        assert_eq!(path, Path::new("t-0/00000000000000368769.timeindex"));
        let gone = FileState::Deleted.of(&path);
        let name = gone.file_name().and_then(|name| name.to_str()).expect("a name");
        let parsed = FileName::parse(name).expect("ours");
        let expected = FileName {
            base: Offset(368_769),
            kind: FileKind::TimeIndex,
            state: FileState::Deleted,
        };
        assert_eq!(parsed, expected);
    }

    #[test]
    fn other_names_are_ignored() {
        for name in [
            "partition.metadata",
            "leader-epoch-checkpoint",
            "0000000000000000001.log",
            "+0000000000000000001.log",
            "99999999999999999999.log",
            "00000000000000000000.log.bak",
            "00000000000000000000",
            "000000000000000000é0.log",
        ] {
            assert_eq!(FileName::parse(name), None, "{name}");
        }
    }
}
