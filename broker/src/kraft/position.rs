//! A position in Kafka's metadata log.

use protocol::ids::Offset;

const SNAPSHOT_SUFFIX: &str = ".checkpoint";

/// The end of a metadata log or of a snapshot. Positions are ordered as in a Raft election: by epoch, then by offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The leader epoch of the last record.
    pub epoch: i32,
    /// The offset after the last record.
    pub offset: Offset,
}

impl Position {
    /// Parses the name of a snapshot file.
    pub fn of_snapshot(name: &str) -> Option<Self> {
        let (offset, epoch) = name.strip_suffix(SNAPSHOT_SUFFIX)?.split_once('-')?;
        Some(Self { epoch: epoch.parse().ok()?, offset: Offset(offset.parse().ok()?) })
    }

    /// Returns the name of the snapshot file that ends here.
    pub fn snapshot_name(self) -> String {
        format!("{:020}-{:010}{SNAPSHOT_SUFFIX}", self.offset.get(), self.epoch)
    }
}
